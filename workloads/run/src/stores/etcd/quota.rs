//! Keeps a load well below the quota of a running store.
//!
//! At its quota, etcd raises the alarm NOSPACE, and refuses the writes of all its clients until an operator has compacted and
//! defragmented it. Removing the load's keys frees nothing, since their old versions stay.

use super::member::Member;
use cluster::task::WaitFor;
use etcd::driver::Client;
use futures_util::future::join_all;
use load::{WriteBudget, metric};
use std::collections::VecDeque;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};
use std::{io, thread};

/// A load writes only while each member stays below this share of its quota. The rest is for the store's own clients.
const PERCENT_MAX: u64 = 75;
const POLL: Duration = Duration::from_millis(250);
const DEADLINE: Duration = Duration::from_secs(3);
/// The size of a store may lack the writes of this last period: they may be in flight, or wait for etcd's next batch.
const SIZE_LAG: Duration = Duration::from_secs(3);
const STOPPED: &str = "Assay stopped writing, so that the store does not run full";

/// What a member has told.
#[derive(Clone, Copy, Debug, Default)]
struct Reading {
    has_answered: bool,
    size: Option<u64>,
    quota: Option<u64>,
    has_alarm: bool,
}

/// The bytes that may still be written, and the message for a load that needs more.
#[derive(Debug)]
struct Room {
    bytes: u64,
    reason: String,
    /// Whether the size of the store is known. Otherwise all writes of the load count against the room.
    is_measured: bool,
}

pub(crate) struct Guard {
    pub budget: Arc<WriteBudget>,
    /// Why a store that answers can take no write at all.
    pub(super) refusal: Option<String>,
}

impl Guard {
    /// Waits for the first readings, and keeps the budget up to date until it is dropped. `given` is the value of `--quota`. The
    /// room is divided among `parts` processes.
    pub(crate) fn start(members: Vec<Member>, given: Option<u64>, parts: usize) -> io::Result<Guard> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let budget = Arc::<WriteBudget>::default();
        let weak = Arc::downgrade(&budget);
        let (first_tx, first) = mpsc::channel();
        let follow = async move {
            let mut probes: Vec<Probe> = members.iter().map(Probe::new).collect();
            let mut first_tx = Some(first_tx);
            let mut charges = VecDeque::new();
            let mut visible = 0;
            while let Some(budget) = weak.upgrade() {
                let now = Instant::now();
                charges.push_back((now, budget.charged()));
                while let Some(&(_, charged)) = charges.front().filter(|(at, _)| now - *at >= SIZE_LAG) {
                    visible = charged;
                    charges.pop_front();
                }
                let readings = join_all(probes.iter_mut().map(Probe::read)).await;
                let room =
                    room(members.iter().map(|member| member.url.as_str()).zip(readings.clone()), given);
                let has_answer = readings.iter().any(|reading| reading.has_answered);
                // A silent store keeps the rest of its last budget.
                if has_answer || first_tx.is_some() {
                    let base = if room.is_measured { visible } else { 0 };
                    budget.limit(base + room.bytes / parts as u64, format!("{STOPPED}: {}", room.reason));
                }
                if let Some(first_tx) = first_tx.take() {
                    let _ = first_tx.send((has_answer && room.bytes == 0).then_some(room.reason));
                }
                drop(budget);
                tokio::time::sleep(POLL).await;
            }
        };
        thread::Builder::new().name("quota".into()).spawn(move || runtime.wait_for(follow))?;
        Ok(Guard { budget, refusal: first.recv().map_err(io::Error::other)? })
    }
}

struct Probe {
    client: Client,
    quota: Option<u64>,
    /// The number of further readings that may ask the metrics for the quota.
    tries: u32,
}

impl Probe {
    fn new(member: &Member) -> Probe {
        Probe { client: member.client(DEADLINE), quota: None, tries: 3 }
    }

    /// The status has the quota only since etcd 3.6, and a store with users may tell it only to root. The metrics fill the gaps.
    async fn read(&mut self) -> Reading {
        let positive = |bytes: i64| u64::try_from(bytes).ok().filter(|bytes| *bytes > 0);
        let mut reading = Reading::default();
        let status = self.client.status().await;
        if let Ok(status) = &status {
            reading.has_answered = true;
            reading.size = positive(status.db_size);
            reading.has_alarm = status.errors.iter().any(|error| error.contains("NOSPACE"));
            self.quota = positive(status.db_size_quota).or(self.quota);
        }
        let is_denied = status.is_err_and(|error| error.denial().is_some());
        reading.has_answered |= is_denied;
        if is_denied || reading.has_answered && self.quota.is_none() && self.tries > 0 {
            self.tries = self.tries.saturating_sub(1);
            let page = self.client.metrics().await.unwrap_or_default();
            let bytes = |name| metric(&page, name).and_then(|bytes| positive(bytes as i64));
            reading.size = reading.size.or(bytes("etcd_mvcc_db_total_size_in_bytes"));
            self.quota = self.quota.or(bytes("etcd_server_quota_backend_bytes"));
        }
        Reading { quota: self.quota, ..reading }
    }
}

/// The room of the fullest member. A member that does not tell its quota is taken to have the smallest one of the others.
fn room<'a>(members: impl Iterator<Item = (&'a str, Reading)> + Clone, given: Option<u64>) -> Room {
    let none = |reason| Room { bytes: 0, reason, is_measured: false };
    if let Some((url, _)) = members.clone().find(|(_, reading)| reading.has_alarm) {
        return none(format!(
            "{url} is full, and has raised the alarm NOSPACE; compact and defragment the store, and run `etcdctl alarm disarm`"
        ));
    }
    let Some(smallest) = members.clone().filter_map(|(_, reading)| reading.quota).chain(given).min() else {
        return none(
            "the store tells no quota, neither in its status nor at /metrics; name the size that it can take with --quota BYTES"
                .to_owned(),
        );
    };
    let limit = |quota: u64| (u128::from(quota) * u128::from(PERCENT_MAX) / 100) as u64;
    let mb = |bytes: u64| format!("{:.1} MB", bytes as f64 / 1e6);
    let of_member = |(url, reading): (&str, Reading)| {
        let size = reading.size?;
        let quota = reading.quota.unwrap_or(smallest).min(given.unwrap_or(u64::MAX));
        let reason = format!(
            "further writes could take {url} beyond {PERCENT_MAX} % of its quota of {}, from {} at the last reading; compact and \
             defragment the store, raise its quota, or choose a smaller load",
            mb(quota),
            mb(size)
        );
        Some(Room { bytes: limit(quota).saturating_sub(size), reason, is_measured: true })
    };
    members.filter_map(of_member).min_by_key(|room| room.bytes).unwrap_or_else(|| match given {
        Some(_) => Room {
            bytes: limit(smallest),
            reason: format!(
                "the store does not tell its size, and further writes could add more than {PERCENT_MAX} % of {}; raise --quota, or \
                 choose a smaller load",
                mb(smallest)
            ),
            is_measured: false,
        },
        None => none("the store does not tell its size; name the bytes that it can still take with --quota".to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn room_is_that_of_the_fullest_member() {
        let told = |size, quota| Reading { has_answered: true, size, quota, has_alarm: false };
        let empty = told(Some(100), Some(1000));
        for (readings, given, bytes, reason) in [
            ([empty, told(Some(700), Some(1000))], None, 50, "take b"),
            ([empty, told(Some(800), None)], None, 0, "take b"),
            ([empty, Reading::default()], None, 650, "take a"),
            ([empty, empty], Some(400), 200, "take a"),
            ([empty, empty], Some(u64::MAX), 650, "take a"),
            ([empty, Reading { has_alarm: true, ..empty }], None, 0, "b is full"),
            ([told(Some(100), None); 2], None, 0, "tells no quota"),
            ([told(Some(100), None); 2], Some(400), 200, "take a"),
            ([told(None, Some(1000)); 2], None, 0, "does not tell its size"),
            ([told(None, None); 2], Some(400), 300, "does not tell its size"),
        ] {
            let room = room(["a", "b"].into_iter().zip(readings), given);
            assert!(room.bytes == bytes && room.reason.contains(reason), "{readings:?} {given:?}: {room:?}");
        }
    }
}
