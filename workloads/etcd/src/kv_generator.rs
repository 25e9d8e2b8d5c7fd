//! Generates the operations of the `kv` workload.

use super::kv::only_reads;
use super::kv_seen::Seen;
use super::{Generator, Space, TxnRevisions};
use checker::spec::kv_types::{
    Compare, CompareOp, CompareTarget, DeleteRequest, KeyRange, PutRequest, RangeRequest, Request, Selection,
    SortTarget, TxnRequest,
};
use generator::{Purpose, rng};
use parking_lot::Mutex;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// The keys, without their prefix.
const KEYS: [&str; 10] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
/// Number of unresolved revisions from which the next one to read is chosen at random, so that concurrent clients
/// rarely read the same one.
const LOOKS_AT_ONCE: usize = 32;
/// Maximum number of unresolved revisions that are read at the end.
const LAST_LOOKS_MAX: usize = 256;
/// Maximum nesting depth of transactions. 1 means no nesting.
const DEPTH_MAX: u32 = 3;

/// The generator of the workload. Its choices follow from the seed. Revisions and operands of comparisons are taken
/// from observed data, so that they often match. Unresolved revisions, whose writers got no response, are read before
/// they are compacted, so that the checks need not guess which operation wrote them.
#[derive(Clone, Debug)]
pub struct KvGenerator {
    rng: ChaCha8Rng,
    places: Places,
    seen: Arc<Mutex<Seen>>,
    next_value: u64,
    /// The next operations, chosen before.
    planned: VecDeque<Planned>,
}

/// An operation that follows a deletion. Its revision is chosen when it is due.
#[derive(Clone, Copy, Debug)]
enum Planned {
    /// Compacts at the latest revision, so that only the tombstone's removal is left to do.
    CompactNewest,
    /// Reads all keys at this distance below the compacted revision.
    ReadCompacted(i64),
}

#[derive(Clone, Debug)]
pub(super) struct Places {
    pub space: Space,
    pub alone: bool,
    pub revisions: TxnRevisions,
    /// Whether a transaction may delete a key and put it again.
    pub rewrites: bool,
}

impl Generator for KvGenerator {
    type Op = Request;

    fn next(&mut self) -> Request {
        let seen = self.seen.lock().clone();
        if let Some(planned) = self.planned.pop_front() {
            return self.planned(planned, &seen);
        }
        match self.rng.random_range(0..1000) {
            0..380 => {
                let range = self.range(&seen);
                // Half of the reads at past revisions.
                let choice = self.rng.random_range(0..2 * LOOKS_AT_ONCE);
                let looks = (1..=seen.revision).contains(&range.revision) && choice < LOOKS_AT_ONCE;
                let dark = if looks { seen.dark(choice) } else { None };
                Request::Range(dark.map_or(range, |revision| all(&self.places.space, revision)))
            }
            380..680 => {
                let key = self.key();
                Request::Put(self.put(key))
            }
            680..780 => {
                if self.rng.random_ratio(1, 5) && self.places.alone {
                    self.planned = self.planned_compaction();
                }
                Request::Delete(self.delete())
            }
            780..800 if self.places.rewrites && self.places.alone => {
                self.planned = self.planned_compaction();
                Request::Txn(self.rewrite())
            }
            // One serializable range must not weaken the other.
            800..815 => {
                let success = [true, false].map(|serializable| {
                    Request::Range(RangeRequest { serializable, revision: 0, ..self.range(&seen) })
                });
                Request::Txn(TxnRequest { success: success.into(), ..TxnRequest::default() })
            }
            780..993 => {
                let txn = Request::Txn(self.txn(&seen, 1));
                match self.places.revisions {
                    TxnRevisions::ReadOnly if !only_reads(&txn) => at_newest(txn),
                    TxnRevisions::ReadOnly | TxnRevisions::Any => txn,
                }
            }
            _ => {
                let revision = self.compaction(&seen);
                // If the store has other users, its history must not be compacted.
                if self.places.alone {
                    Request::Compact { revision }
                } else {
                    Request::Range(self.range(&seen))
                }
            }
        }
    }

    fn final_reads(&self) -> Vec<Request> {
        vec![Request::Range(all(&self.places.space, 0))]
    }

    fn last_looks(&self) -> Vec<Request> {
        let seen = self.seen.lock();
        let dark = seen.all_dark().take(LAST_LOOKS_MAX);
        dark.map(|revision| Request::Range(all(&self.places.space, revision))).collect()
    }
}

/// Reads all keys at a revision; 0 for the latest.
pub(super) fn all(space: &Space, revision: i64) -> RangeRequest {
    let keys = KeyRange { key: space.prefix().to_string(), end: Some(space.end()) };
    RangeRequest { keys, revision, ..RangeRequest::default() }
}

impl KvGenerator {
    pub(super) fn new(seed: u64, places: Places, seen: Arc<Mutex<Seen>>) -> KvGenerator {
        KvGenerator { rng: rng(seed, Purpose::Kv), places, seen, next_value: 0, planned: VecDeque::new() }
    }

    /// A compaction at the latest revision, and reads around it.
    fn planned_compaction(&self) -> VecDeque<Planned> {
        let reads = [0, 1, 0].map(Planned::ReadCompacted);
        [Planned::CompactNewest].into_iter().chain(reads).collect()
    }

    fn planned(&self, planned: Planned, seen: &Seen) -> Request {
        match planned {
            Planned::CompactNewest => Request::Compact { revision: newest_compaction(seen).max(1) },
            Planned::ReadCompacted(below) => {
                Request::Range(all(&self.places.space, (seen.compacted - below).max(1)))
            }
        }
    }

    fn key(&mut self) -> String {
        let key = KEYS.choose(&mut self.rng).expect("there are keys");
        self.places.space.key(key)
    }

    fn keys(&mut self) -> KeyRange {
        match self.rng.random_range(0..100) {
            0..50 => KeyRange { key: self.key(), end: None },
            50..75 => {
                KeyRange { key: self.places.space.prefix().to_string(), end: Some(self.places.space.end()) }
            }
            75..90 => {
                let (a, b) = (self.key(), self.key());
                KeyRange { key: a.clone().min(b.clone()), end: Some(a.max(b)) }
            }
            _ if self.places.alone => KeyRange { key: self.key(), end: Some("\0".to_string()) },
            _ => KeyRange { key: self.key(), end: Some(self.places.space.end()) },
        }
    }

    fn range(&mut self, seen: &Seen) -> RangeRequest {
        let keys = self.keys();
        let limit = if self.rng.random_bool(0.2) { self.rng.random_range(1..4) } else { 0 };
        let revision = if self.rng.random_bool(0.25) { self.revision(seen) } else { 0 };
        let serializable = self.rng.random_bool(0.15);
        let count_only = self.rng.random_bool(0.08);
        let keys_only = self.rng.random_bool(0.08);
        RangeRequest {
            keys,
            limit,
            revision,
            serializable,
            count_only,
            keys_only: keys_only && !count_only,
            selection: self.selection(seen, limit > 0),
        }
    }

    /// Usually none. With a limit, the order must be unique, because it decides which pairs are returned.
    fn selection(&mut self, seen: &Seen, limited: bool) -> Selection {
        let sorted = self.rng.random_bool(0.15);
        let filtered = self.rng.random_bool(0.1);
        let targets = if limited {
            &[SortTarget::Key, SortTarget::Value][..]
        } else {
            &[SortTarget::Key, SortTarget::Value, SortTarget::Version, SortTarget::Create, SortTarget::Mod]
        };
        let target = targets.choose(&mut self.rng).copied();
        let descending = self.rng.random_bool(0.5);
        let limits: [i64; 4] = std::array::from_fn(|_| {
            let pair = seen.pair(&self.key());
            let revision = if self.rng.random() { pair.create_revision } else { pair.mod_revision };
            if filtered && self.rng.random() { revision } else { 0 }
        });
        let [min_mod_revision, max_mod_revision, min_create_revision, max_create_revision] = limits;
        Selection {
            sort: target.filter(|_| sorted),
            descending: sorted && descending,
            min_mod_revision,
            max_mod_revision,
            min_create_revision,
            max_create_revision,
        }
    }

    /// Usually a recent revision, and sometimes a compacted or a future one.
    fn revision(&mut self, seen: &Seen) -> i64 {
        let revision = match self.rng.random_range(0..100) {
            0..70 => seen.revision - self.rng.random_range(0..30),
            70..90 => seen.compacted - self.rng.random_range(0..3),
            _ => seen.revision + self.rng.random_range(1..40),
        };
        revision.max(1)
    }

    /// Usually a revision that can be compacted, and sometimes an already compacted or a future one.
    fn compaction(&mut self, seen: &Seen) -> i64 {
        let revision = match self.rng.random_range(0..100) {
            // The revision before is also kept, because deleted keys are identified by their earlier values.
            0..84 => (seen.revision - self.rng.random_range(5..60))
                .min(seen.dark(0).map_or(i64::MAX, |revision| revision - 1)),
            84..85 => seen.revision - self.rng.random_range(0..60),
            85..95 => seen.compacted,
            // A revision in the near future could exist by the time the request arrives.
            _ => seen.revision + self.rng.random_range(100_000..200_000),
        };
        revision.max(1)
    }

    fn put(&mut self, key: String) -> PutRequest {
        self.next_value += 1;
        PutRequest { key, value: format!("v{}", self.next_value), prev_kv: self.rng.random_bool(0.4) }
    }

    fn delete(&mut self) -> DeleteRequest {
        // A whole prefix is rarely deleted, because that would leave little data to read.
        let keys = if self.rng.random_bool(0.75) {
            KeyRange { key: self.key(), end: None }
        } else {
            let (a, b) = (self.key(), self.key());
            KeyRange { key: a.clone().min(b.clone()), end: Some(a.max(b)) }
        };
        DeleteRequest { keys, prev_kv: self.rng.random_bool(0.5) }
    }

    /// Deletes a range and puts a key of it, in either order. Only a range without an upper end is accepted for that.
    fn rewrite(&mut self) -> TxnRequest {
        let (a, b) = (self.key(), self.key());
        let keys = KeyRange { key: a.clone().min(b.clone()), end: Some("\0".to_string()) };
        let delete = Request::Delete(DeleteRequest { keys, prev_kv: self.rng.random() });
        let put = Request::Put(self.put(a.max(b)));
        let success = if self.rng.random_ratio(3, 4) { vec![delete, put] } else { vec![put, delete] };
        TxnRequest { compare: Vec::new(), success, failure: Vec::new() }
    }

    fn txn(&mut self, seen: &Seen, depth: u32) -> TxnRequest {
        let compares = self.rng.random_range(0..4);
        TxnRequest {
            compare: (0..compares).map(|_| self.compare(seen)).collect(),
            success: self.branch(seen, depth),
            failure: self.branch(seen, depth),
        }
    }

    /// Generates a branch. A branch must not write a key twice at any depth. So each key is put in one place only, and
    /// a branch with puts has no deletes.
    fn branch(&mut self, seen: &Seen, depth: u32) -> Vec<Request> {
        let deletes = self.rng.random_bool(0.2);
        let mut free: BTreeSet<String> = KEYS.iter().map(|key| self.places.space.key(key)).collect();
        let length = self.rng.random_range(0..4);
        let mut branch = Vec::new();
        for _ in 0..length {
            let part = self.part(seen, depth, deletes, &mut free);
            let keys = match &part {
                Request::Put(put) => Some(KeyRange { key: put.key.clone(), end: None }),
                Request::Delete(delete) => Some(delete.keys.clone()),
                Request::Range(_) | Request::Txn(_) | Request::Compact { .. } => None,
            };
            branch.push(part);
            // A read of the written keys shows the order of the operations within the revision.
            if let Some(keys) = keys
                && self.rng.random_bool(0.3)
            {
                branch.push(Request::Range(RangeRequest { keys, ..RangeRequest::default() }));
            }
        }
        branch
    }

    fn part(&mut self, seen: &Seen, depth: u32, deletes: bool, free: &mut BTreeSet<String>) -> Request {
        match self.rng.random_range(0..100) {
            0..45 if deletes => Request::Delete(self.delete()),
            // Nested transactions may have used all keys.
            0..45 if !free.is_empty() => {
                let index = self.rng.random_range(0..free.len());
                let key = free.iter().nth(index).expect("there is one").clone();
                free.remove(&key);
                Request::Put(self.put(key))
            }
            45..60 if depth < DEPTH_MAX => {
                let nested = self.txn(seen, depth + 1);
                Request::Txn(if deletes { without_puts(nested) } else { only_free(nested, free) })
            }
            _ => {
                let range = self.range(seen);
                // Stores differ in whether a nested transaction can be serializable.
                Request::Range(RangeRequest { serializable: range.serializable && depth == 1, ..range })
            }
        }
    }

    fn compare(&mut self, seen: &Seen) -> Compare {
        let keys =
            if self.rng.random_bool(0.85) { KeyRange { key: self.key(), end: None } } else { self.keys() };
        let pair = seen.pair(&keys.key);
        let op =
            *[CompareOp::Equal, CompareOp::Equal, CompareOp::NotEqual, CompareOp::Greater, CompareOp::Less]
                .choose(&mut self.rng)
                .expect("there are operators");
        let off: i64 = if self.rng.random_bool(0.6) { 0 } else { self.rng.random_range(-2..=2) };
        let target = match self.rng.random_range(0..100) {
            0..25 => CompareTarget::Version((pair.version + off).max(0)),
            25..45 => CompareTarget::CreateRevision((pair.create_revision + off).max(0)),
            45..70 => CompareTarget::ModRevision((pair.mod_revision + off).max(0)),
            70..92 => CompareTarget::Value(pair.value),
            _ => CompareTarget::Lease(0),
        };
        Compare { keys, op, target }
    }
}

/// The latest revision, or the one before the oldest unresolved revision, which must stay readable. The state before it
/// is also kept, because deleted keys are identified by their earlier values.
fn newest_compaction(seen: &Seen) -> i64 {
    seen.revision.min(seen.dark(0).map_or(i64::MAX, |revision| revision - 1))
}

/// The request with all its ranges at the latest revision.
fn at_newest(request: Request) -> Request {
    let all = |requests: Vec<Request>| requests.into_iter().map(at_newest).collect();
    match request {
        Request::Range(range) => Request::Range(RangeRequest { revision: 0, ..range }),
        Request::Txn(txn) => {
            Request::Txn(TxnRequest { success: all(txn.success), failure: all(txn.failure), ..txn })
        }
        Request::Put(_) | Request::Delete(_) | Request::Compact { .. } => request,
    }
}

/// The transaction without its puts, for a branch that deletes keys.
fn without_puts(txn: TxnRequest) -> TxnRequest {
    only_free(txn, &mut BTreeSet::new())
}

/// The transaction without writes that are not allowed in its place: puts of keys that are not in `free`, and deletes,
/// which could conflict with a put elsewhere. Its own puts are removed from `free`.
fn only_free(txn: TxnRequest, free: &mut BTreeSet<String>) -> TxnRequest {
    let keep = |requests: Vec<Request>, free: &mut BTreeSet<String>| -> Vec<Request> {
        requests
            .into_iter()
            .filter_map(|request| match request {
                Request::Put(put) => free.remove(&put.key).then_some(Request::Put(put)),
                Request::Delete(_) => None,
                Request::Txn(inner) => Some(Request::Txn(only_free(inner, free))),
                Request::Range(_) | Request::Compact { .. } => Some(request),
            })
            .collect()
    };
    // Only one branch is executed, so both may put the same key.
    let mut free_in_failure = free.clone();
    let success = keep(txn.success, free);
    let failure = keep(txn.failure, &mut free_in_failure);
    free.retain(|key| free_in_failure.contains(key));
    TxnRequest { compare: txn.compare, success, failure }
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::spec::kv::{Store, covers};

    fn generator(seed: u64) -> KvGenerator {
        let (space, revisions) = (Space::new("", "kv"), TxnRevisions::Any);
        let places = Places { space, alone: true, revisions, rewrites: false };
        KvGenerator::new(seed, places, Arc::new(Mutex::new(Seen::at(50))))
    }

    fn ops(seed: u64, n: usize) -> Vec<Request> {
        let mut generator = generator(seed);
        (0..n).map(|_| generator.next()).collect()
    }

    #[test]
    fn operations_follow_from_the_seed() {
        assert_eq!(ops(7, 500), ops(7, 500));
        assert_ne!(ops(7, 500), ops(8, 500));
    }

    /// Observed data changes operands, but never the kinds of operations.
    #[test]
    fn observations_do_not_change_the_kinds_of_operations() {
        let kinds = |seen: Seen| -> Vec<std::mem::Discriminant<Request>> {
            let mut generator = generator(7);
            generator.seen = Arc::new(Mutex::new(seen));
            (0..500).map(|_| std::mem::discriminant(&generator.next())).collect()
        };
        assert_eq!(kinds(Seen::at(1)), kinds(Seen::at(5000)));
    }

    #[test]
    fn a_rewrite_is_valid_and_puts_a_deleted_key() {
        let mut generator = generator(7);
        for _ in 0..100 {
            let txn = generator.rewrite();
            let keys = |request: &Request| match request {
                Request::Delete(delete) => Some(delete.keys.clone()),
                _ => None,
            };
            let deleted = txn.success.iter().find_map(keys).expect("it deletes");
            let puts = |request: &Request| matches!(request, Request::Put(put) if covers(&deleted, &put.key));
            assert!(txn.success.iter().any(puts), "{txn:?}");
            assert!(Store::new().apply(&Request::Txn(txn)).is_ok());
        }
    }

    #[test]
    fn keys_are_rewritten_only_if_asked_for() {
        let rewrites = |allowed| {
            let mut generator = generator(7);
            generator.places.rewrites = allowed;
            let rewrites = |request: &Request| match request {
                Request::Txn(txn) => {
                    txn.success.iter().any(|part| matches!(part, Request::Put(_)))
                        && txn.success.iter().any(|part| matches!(part, Request::Delete(_)))
                }
                _ => false,
            };
            (0..2000).filter(|_| rewrites(&generator.next())).count()
        };
        assert_eq!(rewrites(false), 0);
        assert!(rewrites(true) > 10);
    }

    /// Collects the put keys and the number of deletes anywhere in a branch.
    fn writes<'a>(branch: &'a [Request], puts: &mut Vec<&'a str>, deletes: &mut usize) {
        for request in branch {
            match request {
                Request::Put(put) => puts.push(&put.key),
                Request::Delete(_) => *deletes += 1,
                Request::Txn(txn) => {
                    let (mut success, mut failure) = (Vec::new(), Vec::new());
                    writes(&txn.success, &mut success, deletes);
                    writes(&txn.failure, &mut failure, deletes);
                    // Only one of the branches is executed.
                    failure.retain(|key| !success.contains(key));
                    puts.extend(success.into_iter().chain(failure));
                }
                Request::Range(_) | Request::Compact { .. } => {}
            }
        }
    }

    #[test]
    fn no_branch_writes_a_key_twice() {
        let mut nested = 0;
        for op in ops(7, 5000) {
            let Request::Txn(txn) = &op else { continue };
            for branch in [&txn.success, &txn.failure] {
                let (mut puts, mut deletes) = (Vec::new(), 0);
                writes(branch, &mut puts, &mut deletes);
                let distinct: BTreeSet<&str> = puts.iter().copied().collect();
                assert_eq!(distinct.len(), puts.len(), "{op:?}");
                assert!(deletes == 0 || puts.is_empty(), "{op:?}");
                nested += usize::from(branch.iter().any(|part| matches!(part, Request::Txn(_))));
            }
        }
        assert!(nested > 100, "{nested} branches nest");
    }

    #[test]
    fn a_branch_whose_keys_are_used_up_puts_nothing_more() {
        let (mut generator, seen) = (generator(7), Seen::at(50));
        for _ in 0..1000 {
            let part = generator.part(&seen, 1, false, &mut BTreeSet::new());
            let (mut puts, mut deletes) = (Vec::new(), 0);
            writes(std::slice::from_ref(&part), &mut puts, &mut deletes);
            assert!(puts.is_empty() && deletes == 0, "{part:?}");
        }
    }

    /// On a store with other data, the workload must not read outside its keys, and must not compact.
    #[test]
    fn shared_store_is_only_used_within_the_key_space() {
        fn ends<'a>(request: &'a Request, found: &mut Vec<&'a str>) {
            let keys = match request {
                Request::Range(range) => &range.keys,
                Request::Delete(delete) => &delete.keys,
                Request::Txn(txn) => {
                    found.extend(txn.compare.iter().filter_map(|compare| compare.keys.end.as_deref()));
                    txn.success.iter().chain(&txn.failure).for_each(|part| ends(part, found));
                    return;
                }
                Request::Put(_) => return,
                Request::Compact { .. } => panic!("a compaction"),
            };
            found.extend(keys.end.as_deref());
        }
        let mut generator = generator(7);
        generator.places.alone = false;
        let ops: Vec<Request> = (0..5000).map(|_| generator.next()).collect();
        let mut found = Vec::new();
        ops.iter().for_each(|op| ends(op, &mut found));
        assert!(found.len() > 1000 && found.iter().all(|end| end.starts_with("kv")), "{found:?}");
    }

    #[test]
    fn ranges_at_revisions_can_be_limited_to_reading_txns() {
        fn ranges_at_revision(request: &Request) -> bool {
            match request {
                Request::Range(range) => range.revision != 0,
                Request::Txn(txn) => txn.success.iter().chain(&txn.failure).any(ranges_at_revision),
                Request::Put(_) | Request::Delete(_) | Request::Compact { .. } => false,
            }
        }
        let mut generator = generator(7);
        generator.places.revisions = TxnRevisions::ReadOnly;
        let ops: Vec<Request> = (0..5000).map(|_| generator.next()).collect();
        let txns = || ops.iter().filter(|op| matches!(op, Request::Txn(_)) && ranges_at_revision(op));
        assert!(txns().count() > 20 && txns().all(only_reads));
    }

    #[test]
    fn the_unusual_is_asked_for_too() {
        let ops = ops(7, 5000);
        let count = |wanted: fn(&Request) -> bool| ops.iter().filter(|op| wanted(op)).count();
        assert!(count(|op| matches!(op, Request::Compact { .. })) > 10);
        assert!(count(|op| matches!(op, Request::Range(range) if range.revision > 50)) > 20);
        assert!(count(|op| matches!(op, Request::Range(range) if range.serializable)) > 100);
        let historic = |op: &Request| match op {
            Request::Txn(txn) => {
                txn.success.iter().any(|part| matches!(part, Request::Range(range) if range.revision > 0))
            }
            _ => false,
        };
        assert!(ops.iter().filter(|op| historic(op)).count() > 50);
        let targets: BTreeSet<String> = ops
            .iter()
            .filter_map(|op| if let Request::Txn(txn) = op { Some(&txn.compare) } else { None })
            .flatten()
            .map(|compare| format!("{:?}", compare.target).split('(').next().unwrap().to_string())
            .collect();
        assert_eq!(targets.len(), 5, "{targets:?}");
    }
}
