//! `lease`: leases with keys are renewed for a while, and then revoked or left to expire. Their keys are watched all
//! the time.
//!
//! Before that, some keys are written again under the same lease, under another one, or without any. Only keys that
//! are still attached to the lease may end with it. The final read also writes a key of a lease that is not renewed,
//! and asks for its remaining time: neither may keep it alive.
//!
//! The server chooses some of their ids, and the client the others, negative ones too.
//!
//! Some leases are renewed for longer than most faults last, so they exist before and during a fault, and after the
//! recovery.

mod keys;

use super::{
    Completion, Definition, Generator, Invocation, Phase, Space, Workload, operations, request, watch,
};
use crate::driver::{Client, Clock, DriverError, WatchStream};
use crate::read_completion;
use checker::answers::{FinalLeaseRead, LeaseLife, RemainingKeys};
use generator::{Purpose, rng};
use keys::{Keys, Rewrite, ends_with_lease};
use proto::etcdserverpb::{LeaseGrantResponse, LeaseTimeToLiveRequest, PutRequest, RangeRequest};
use rand::RngExt;
use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use strum::VariantArray;
use tokio::sync::watch as watch_channel;

const TTL_S: std::ops::RangeInclusive<i64> = 2..=4;
/// How long a lease is renewed, in ms.
const KEEP_MS: std::ops::Range<u64> = 0..6_000;
/// The same for leases that should outlast a fault: one in [`LONG_ONE_IN`].
const LONG_KEEP_MS: std::ops::Range<u64> = 8_000..20_000;
const LONG_ONE_IN: u32 = 3;
/// Additional wait for the expiry of a lease after its TTL. A new leader extends every lease by its full TTL.
const PATIENCE: Duration = Duration::from_secs(6);
/// Polling interval for the keys after the watch has failed.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Maximum wait of a final read for the deletion of keys, longer than the checker allows.
const FINAL_PATIENCE: Duration = Duration::from_secs(16);

pub(crate) const DEFINITION: Definition = Definition {
    name: "lease",
    about: "leases kept alive and left to end; never early, in time, all keys at once",
    judged_as: "lease",
    by_default: true,
    phase: Phase::Streams,
    lasts: true,
    // A lease occupies a process for six seconds on average.
    processes_min: 24,
    online: None,
    operations: |setup| operations(Lease::new(setup.space), setup.seed),
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Lease {
    space: Space,
    /// Set when leases must no longer be renewed.
    ending: Arc<watch_channel::Sender<bool>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseOp {
    /// The whole life of a lease.
    Live {
        /// Number of the lease, used in the names of its keys.
        number: u64,
        /// Requested id; 0 if the server chooses it.
        id: i64,
        ttl_s: i64,
        /// How each of its keys is written again.
        rewrites: Vec<Rewrite>,
        /// How long it is renewed.
        keep: Duration,
        /// Whether it is then revoked, instead of left to expire.
        revoked: bool,
    },
    /// Waits until no lease has any keys.
    Read,
}

#[derive(Clone, Debug)]
pub struct LeaseGenerator {
    rng: ChaCha8Rng,
    ids: ChaCha8Rng,
    leases: u64,
}

impl Lease {
    /// Creates the workload with its keys in `space`.
    pub fn new(space: Space) -> Lease {
        Lease { space, ending: Arc::new(watch_channel::Sender::new(false)) }
    }
}

impl Generator for LeaseGenerator {
    type Op = LeaseOp;

    fn next(&mut self) -> LeaseOp {
        self.leases += 1;
        let keep_ms = if self.rng.random_ratio(1, LONG_ONE_IN) { LONG_KEEP_MS } else { KEEP_MS };
        LeaseOp::Live {
            number: self.leases,
            id: self.id(),
            ttl_s: self.rng.random_range(TTL_S),
            rewrites: self.rewrites(),
            keep: Duration::from_millis(self.rng.random_range(keep_ms)),
            revoked: self.rng.random_ratio(1, 6),
        }
    }

    fn final_reads(&self) -> Vec<LeaseOp> {
        vec![LeaseOp::Read]
    }
}

impl LeaseGenerator {
    /// The server chooses every third id. Half of the others are negative.
    fn id(&mut self) -> i64 {
        let id = self.ids.random();
        if self.ids.random_ratio(1, 3) { 0 } else { id }
    }

    /// For one to three keys, the first of which stays attached: its deletion shows the end of the lease.
    fn rewrites(&mut self) -> Vec<Rewrite> {
        let count = self.rng.random_range(1..4);
        let mut rewrites: Vec<Rewrite> = (0..count)
            .map(|_| {
                if self.rng.random_ratio(1, 2) {
                    *Rewrite::VARIANTS.choose(&mut self.rng).expect("there are some")
                } else {
                    Rewrite::Untouched
                }
            })
            .collect();
        if !rewrites[0].stays() {
            rewrites.insert(0, Rewrite::Untouched);
        }
        rewrites
    }
}

impl Workload for Lease {
    type Op = LeaseOp;
    type Generator = LeaseGenerator;

    fn generator(&self, seed: u64) -> LeaseGenerator {
        LeaseGenerator { rng: rng(seed, Purpose::Lease), ids: rng(seed, Purpose::LeaseId), leases: 0 }
    }

    fn wind_down(&self) {
        self.ending.send_replace(true);
    }

    fn invocation(&self, op: &LeaseOp) -> Invocation {
        match op {
            LeaseOp::Live { number, id, ttl_s, rewrites, keep, revoked } => {
                let keep_ms = u64::try_from(keep.as_millis()).unwrap_or(u64::MAX);
                let rewrites: Vec<&str> = rewrites.iter().map(|rewrite| rewrite.name()).collect();
                let value = json!({"lease": number, "id": id, "ttl_s": ttl_s, "keys": rewrites.len(),
                    "rewrites": rewrites, "keep_ms": keep_ms, "revoked": revoked});
                Invocation { f: "lease", key: None, value }
            }
            LeaseOp::Read => Invocation { f: "read", key: None, value: Value::Null },
        }
    }

    async fn execute(&self, op: &LeaseOp, client: &mut Client) -> Completion {
        match op {
            LeaseOp::Live { number, id, ttl_s, rewrites, keep, revoked } => {
                let keys = Keys::new(self.space.key(&format!("{number}/")), rewrites);
                let plan = LeaseScript { id: *id, ttl_s: *ttl_s, keys, keep: *keep, revoked: *revoked };
                // If the response to a grant is lost, the lease expires by itself.
                read_completion(self.live(plan, client).await.map(|life| json!(life)))
            }
            LeaseOp::Read => read_completion(self.left(client).await.map(|read| json!(read))),
        }
    }
}

struct LeaseScript {
    id: i64,
    ttl_s: i64,
    keys: Keys,
    keep: Duration,
    revoked: bool,
}

struct Living {
    id: i64,
    life: LeaseLife,
    keys: Keys,
    /// Watch for deletions of its keys; `None` after the stream has failed.
    deletions: Option<WatchStream>,
}

/// Current time for results, in ns.
fn now_ns(clock: &Clock) -> u64 {
    u64::try_from(clock.now().as_nanos()).expect("the run is shorter than 584 years")
}

impl Lease {
    async fn live(&self, mut plan: LeaseScript, client: &mut Client) -> Result<LeaseLife, DriverError> {
        let clock = client.clock();
        let mut renewed_ns = now_ns(&clock);
        let LeaseGrantResponse { id, ttl, .. } = client.lease_grant_as(plan.id, plan.ttl_s).await?;
        let rev = plan.keys.write(id, client).await?;
        let prefix = plan.keys.prefix.as_str();
        let deletions =
            watch::deletions(client.start_operation(), prefix, keys::end_of(prefix), rev + 1).await.ok();
        let altered = plan.keys.altered(client).await;
        let told = plan.keys.request_attached(id, client).await;
        // The grant counts as the first renewal.
        let (attached, kept) = (plan.keys.attached(), plan.keys.kept());
        let life =
            LeaseLife { ttl_s: ttl, renewed_ns, attached, told, kept, altered, ..LeaseLife::default() };
        let mut living = Living { id, life, keys: plan.keys, deletions };
        let keep_until = clock.now() + plan.keep;
        let every = Duration::from_secs(u64::try_from(ttl).unwrap_or(1)) / 3;
        let mut ending = self.ending.subscribe();
        while clock.now() < keep_until && !living.is_over() && !*ending.borrow() {
            renewed_ns = now_ns(&clock);
            // A renewal without a response does not count. If the lease has expired, the watch shows it.
            if let Ok(ttl) = client.start_operation().lease_keep_alive(living.id).await
                && ttl > 0
            {
                living.life.renewed_ns = renewed_ns;
                living.life.renewals += 1;
                if ttl != living.life.ttl_s {
                    living.life.other_ttl_s = Some(ttl);
                }
            }
            let until = keep_until.min(clock.now() + every);
            tokio::select! {
                () = self.look(&mut living, until, client) => {}
                _ = ending.wait_for(|&ending| ending) => {}
            }
        }
        if plan.revoked && !living.is_over() {
            living.life.revoked_ns = Some(now_ns(&clock));
            let _ = client.start_operation().lease_revoke(living.id).await;
        }
        let wait = Duration::from_secs(u64::try_from(living.life.ttl_s).unwrap_or(1)) + PATIENCE;
        self.look(&mut living, clock.now() + wait, client).await;
        if living.is_over() {
            living.life.accepted_after_end = living.keys.accepted_after_end(living.id, client).await;
        }
        if !living.life.kept.is_empty() {
            if let Ok(there) = self.keys(&living.keys.prefix, client.start_operation()).await {
                living.life.missing = living.life.kept.clone();
                living.life.missing.retain(|key| !there.contains(key));
            }
            living.keys.delete_kept(client).await;
        }
        Ok(living.life)
    }

    /// Records the deletion of keys until the given time, or until all are deleted.
    async fn look(&self, living: &mut Living, until: Duration, client: &mut Client) {
        let clock = client.clock();
        while !living.is_over() && clock.now() < until {
            let Some(deletions) = &mut living.deletions else {
                clock.sleep_until(until.min(clock.now() + LOOK_EVERY)).await;
                self.look_once(living, client).await;
                continue;
            };
            match clock.timeout_at(until, deletions.next()).await {
                None => return,
                Some(Ok(Some(response))) if !response.canceled => {
                    for event in &response.events {
                        let Some(kv) = &event.kv else { continue };
                        let key = String::from_utf8_lossy(&kv.key).into_owned();
                        living.life.gone.push((key, kv.mod_revision));
                        living.life.gone_ns.get_or_insert(now_ns(&client.clock()));
                    }
                }
                Some(_) => living.deletions = None,
            }
        }
    }

    /// After the watch has failed: checks with a linearizable read whether a key is gone.
    async fn look_once(&self, living: &mut Living, client: &mut Client) {
        if let Ok(there) = self.keys(&living.keys.prefix, client.start_operation()).await
            && there.iter().filter(|key| ends_with_lease(key)).count() < living.life.attached.len()
        {
            living.life.gone_ns.get_or_insert(now_ns(&client.clock()));
        }
    }

    async fn keys(&self, prefix: &str, client: &mut Client) -> Result<Vec<String>, DriverError> {
        let range = RangeRequest { keys_only: true, ..request::range(prefix, keys::end_of(prefix)) };
        let answer = client.range(range).await?;
        Ok(answer.kvs.iter().map(|kv| String::from_utf8_lossy(&kv.key).into_owned()).collect())
    }

    async fn left(&self, client: &mut Client) -> Result<FinalLeaseRead, DriverError> {
        let clock = client.clock();
        let start = clock.now();
        let written = self.written(client).await;
        let mut countdown = Vec::new();
        loop {
            if let Some((lease, key)) = &written {
                let request = LeaseTimeToLiveRequest { id: *lease, keys: false };
                let status = client.start_operation().lease_time_to_live(request).await.ok();
                countdown.extend(status.filter(|it| it.ttl >= 0).map(|it| (it.ttl, it.granted_ttl)));
                let request = PutRequest { ignore_lease: true, ..request::put(key, "y") };
                // It fails once the key is gone.
                let _ = client.start_operation().put(request).await;
            }
            let mut keys = self.keys(self.space.prefix(), client.start_operation()).await?;
            keys.retain(|key| ends_with_lease(key));
            if keys.is_empty() || clock.now() - start >= FINAL_PATIENCE {
                let waited_ms = u64::try_from((clock.now() - start).as_millis()).unwrap_or(u64::MAX);
                let left = RemainingKeys { waited_ms, ttl_s_max: *TTL_S.end(), keys };
                return Ok(FinalLeaseRead { left, countdown });
            }
            clock.sleep(LOOK_EVERY).await;
        }
    }

    /// Puts a key under a new lease, which is not renewed. Returns both, or `None` if that failed.
    async fn written(&self, client: &mut Client) -> Option<(i64, String)> {
        let lease = client.start_operation().lease_grant(*TTL_S.start()).await.ok()?.id;
        let key = self.space.key(&format!("written-{lease}/0"));
        let request = PutRequest { lease, ..request::put(&key, "x") };
        client.start_operation().put(request).await.ok()?;
        Some((lease, key))
    }
}

impl Living {
    /// Whether there is nothing left to observe: all keys are gone, or, after the watch has failed, any key.
    fn is_over(&self) -> bool {
        self.life.gone.len() >= self.life.attached.len()
            || (self.deletions.is_none() && self.life.gone_ns.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_chosen_by_the_server_or_have_any_sign() {
        let mut generator = Lease::new(Space::new("", "lease")).generator(7);
        let ids: Vec<i64> = (0..100)
            .filter_map(|_| match generator.next() {
                LeaseOp::Live { id, .. } => Some(id.signum()),
                LeaseOp::Read => None,
            })
            .collect();
        for sign in [-1, 0, 1] {
            let count = ids.iter().filter(|id| **id == sign).count();
            assert!(count > 15, "{count} with sign {sign}");
        }
    }
}
