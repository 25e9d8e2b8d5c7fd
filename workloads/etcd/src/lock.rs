//! `lock` and `lock-unfenced`: critical sections under a lock with a lease. Some pauses are longer than the lease.
//!
//! A holder takes the lock by creating its key with a lease of two seconds, which it never renews. Then it reads the
//! list that the lock protects, sleeps, writes the list with one more element, and releases the lock. So it behaves
//! like a program that is paused while it holds a lock. With fencing, the write is guarded by the revision at which the
//! lock was created, so a holder that has lost the lock has no effect. Without fencing, the write is a plain put, and a
//! late holder overwrites the changes of the next one, with any store. `lock-unfenced` demonstrates this, and is
//! therefore expected to fail.

use super::list::{self, List};
use super::{Completion, Definition, Generator, Invocation, Phase, Space, Workload, operations, request};
use crate::driver::{Client, DriverError};
use checker::answers::LockHold;
use generator::{KeyPool, Purpose, rng};
use proto::etcdserverpb::compare::TargetUnion;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::{Compare, PutRequest};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// Number of locks in use at the same time.
const LOCKS: usize = 6;
/// Number of sections after which a lock retires.
const USES_PER_LOCK: u64 = 60;
/// TTL of a lock's lease, in s: etcd's minimum with its default election timeout.
const TTL_S: i64 = 2;
/// Number of attempts to take a lock that is held, and the delay between them.
const TRIES: u32 = 8;
const TRY_EVERY: Duration = Duration::from_millis(150);

pub(crate) const DEFINITION: Definition = Definition {
    name: "lock",
    about: "sections under a lock of a lease, with fenced writes; mutual exclusion",
    judged_as: "lock",
    by_default: true,
    phase: Phase::Streams,
    lasts: true,
    processes_min: 1,
    online: None,
    operations: |setup| operations(Lock::new(setup.space, true), setup.seed),
};

/// The same without fencing. It fails with any store, since a lease ends while its holder sleeps.
pub(crate) const UNFENCED: Definition = Definition {
    name: "lock-unfenced",
    about: "the same with unfenced writes: fails with any store, since a lease ends while its holder sleeps",
    judged_as: "lock-unfenced",
    by_default: false,
    operations: |setup| operations(Lock::new(setup.space, false), setup.seed),
    ..DEFINITION
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Lock {
    space: Space,
    fenced: bool,
    /// Time 0 of the results.
    start: Instant,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockOp {
    lock: String,
    act: LockAct,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum LockAct {
    Hold { element: u64, sleep: Duration },
    Read,
}

#[derive(Clone, Debug)]
pub struct LockGenerator {
    rng: ChaCha8Rng,
    /// The state of a lock is the last element generated for it.
    locks: KeyPool<u64>,
}

impl Lock {
    /// Creates the workload with its keys in `space`. `fenced` tells whether writes are guarded.
    pub fn new(space: Space, fenced: bool) -> Lock {
        Lock { space, fenced, start: Instant::now() }
    }
}

impl Generator for LockGenerator {
    type Op = LockOp;

    fn next(&mut self) -> LockOp {
        // Most holders are fast. Some sleep for about the duration of the lease, or longer.
        let sleep_ms = match self.rng.random_range(0..10) {
            0..8 => self.rng.random_range(0..300),
            _ => self.rng.random_range(1_500..3_500),
        };
        let read = self.rng.random_ratio(1, 5);
        let (number, newest) = self.locks.pick(&mut self.rng);
        let lock = format!("l{number}");
        if read {
            return LockOp { lock, act: LockAct::Read };
        }
        *newest += 1;
        LockOp { lock, act: LockAct::Hold { element: *newest, sleep: Duration::from_millis(sleep_ms) } }
    }

    fn final_reads(&self) -> Vec<LockOp> {
        (0..self.locks.used()).map(|lock| LockOp { lock: format!("l{lock}"), act: LockAct::Read }).collect()
    }
}

impl Workload for Lock {
    type Op = LockOp;
    type Generator = LockGenerator;

    fn generator(&self, seed: u64) -> LockGenerator {
        LockGenerator { rng: rng(seed, Purpose::Lock), locks: KeyPool::new(LOCKS, USES_PER_LOCK) }
    }

    fn invocation(&self, op: &LockOp) -> Invocation {
        let (f, value) = match op.act {
            LockAct::Hold { element, .. } => ("hold", json!(element)),
            LockAct::Read => ("read", Value::Null),
        };
        Invocation { f, key: Some(op.lock.clone()), value }
    }

    async fn execute(&self, op: &LockOp, client: &mut Client) -> Completion {
        match op.act {
            LockAct::Read => match self.read(&op.lock, client).await {
                Ok((List { items, .. }, rev)) => Completion::Ok(json!(items), Some(rev)),
                Err(error) => error.of_read(),
            },
            LockAct::Hold { element, sleep } => self.hold(&op.lock, element, sleep, client).await,
        }
    }
}

fn created_at(key: &str, revision: i64) -> Compare {
    request::equals(key, TargetUnion::CreateRevision(revision))
}

/// Creates a key with a lease, if the key is absent. Returns its create revision, or `None` if the key exists.
pub(super) async fn make_under_lease(
    client: &mut Client,
    key: &str,
    value: &str,
    lease: i64,
) -> Result<Option<i64>, DriverError> {
    let put = PutRequest { lease, ..request::put(key, value) };
    request::put_if(client, vec![created_at(key, 0)], vec![put]).await
}

/// Deletes a key if it still has the given create revision.
pub(super) async fn release(client: &mut Client, key: &str, made_at: i64) -> Result<(), DriverError> {
    let delete = Request::RequestDeleteRange(request::delete(key));
    client.txn(request::txn(vec![created_at(key, made_at)], [delete])).await.map(drop)
}

impl Lock {
    fn lock_key(&self, lock: &str) -> String {
        self.space.key(&format!("{lock}/lock"))
    }

    fn list_key(lock: &str) -> String {
        format!("{lock}/list")
    }

    fn now_ns(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).expect("the run is shorter than 584 years")
    }

    async fn read(&self, lock: &str, client: &mut Client) -> Result<(List, i64), DriverError> {
        let answer = client.range(request::get(&self.space.key(&Lock::list_key(lock)))).await?;
        List::of_range(&answer)
    }

    async fn hold(&self, lock: &str, element: u64, sleep: Duration, client: &mut Client) -> Completion {
        // Until the list is written, the operation has no effect, so all errors up to there are definite. If the lock
        // was taken but the response was lost, the lock expires with its lease.
        let fence = match self.take(lock, element, client).await {
            Ok(Some(fence)) => fence,
            Ok(None) => return Completion::failed("taken", "others held the lock all the time"),
            Err(error) => return error.of_read(),
        };
        let from_ns = self.now_ns();
        let mut items = match self.read(lock, client.start_operation()).await {
            Ok((list, _)) => list.items,
            Err(error) => return error.of_read(),
        };
        tokio::time::sleep(sleep).await;
        items.push(element);
        let compare = Vec::from_iter(self.fenced.then(|| created_at(&self.lock_key(lock), fence)));
        let put = list::put(&self.space, &Lock::list_key(lock), &items);
        let written = request::put_if(client.start_operation(), compare, vec![put]).await;
        let to_ns = self.now_ns();
        // If the request fails, the lock expires with its lease.
        let _ = release(client.start_operation(), &self.lock_key(lock), fence).await;
        match written {
            Ok(Some(wrote)) => Completion::Ok(json!(LockHold { fence, from_ns, to_ns, wrote }), Some(wrote)),
            Ok(None) => Completion::failed("lost", "the lock was lost before the list was written"),
            Err(error) => error.of_write(),
        }
    }

    /// Takes the lock, and returns its fencing token; `None` if others held it during all attempts.
    async fn take(&self, lock: &str, element: u64, client: &mut Client) -> Result<Option<i64>, DriverError> {
        for _ in 0..TRIES {
            let lease = client.start_operation().lease_grant(TTL_S).await?.id;
            let key = self.lock_key(lock);
            let made = make_under_lease(client.start_operation(), &key, &element.to_string(), lease).await?;
            if made.is_some() {
                return Ok(made);
            }
            tokio::time::sleep(TRY_EVERY).await;
        }
        Ok(None)
    }
}
