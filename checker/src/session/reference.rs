//! The sequential reference for the keys and leases of one session.

use std::collections::{BTreeMap, BTreeSet};

use super::record::{Answer, Event, Pair, Put, Range, Refusal, Request, Txn, ValueOrder};
use crate::spec::kv::covers;
use crate::spec::kv_types::{Compare, CompareOp, CompareTarget, KeyRange};

#[derive(Debug, Default)]
pub(super) struct Reference {
    pairs: BTreeMap<String, Pair>,
    leases: BTreeSet<i64>,
    events: Vec<Event>,
}

impl Reference {
    /// All changes so far, in order.
    pub(super) fn events(&self) -> &[Event] {
        &self.events
    }

    /// Returns all reasons to refuse a request. A store may name any of them.
    pub(super) fn refusals(&self, request: &Request) -> Vec<Refusal> {
        let lacks_lease = |lease| (!self.leases.contains(lease)).then_some(Refusal::LeaseNotFound);
        match request {
            Request::Put(put) => {
                let lacks_key = (put.ignore_value || put.ignore_lease) && !self.pairs.contains_key(&put.key);
                let lease = lacks_lease(&put.lease).filter(|_| put.lease != 0);
                lease.into_iter().chain(lacks_key.then_some(Refusal::KeyNotFound)).collect()
            }
            Request::Txn(txn) if has_duplicate(&txn.success) || has_duplicate(&txn.failure) => {
                vec![Refusal::DuplicateKey]
            }
            // Without duplicates, no request of a branch changes the key of a put in it.
            Request::Txn(txn) => self.branch(txn).1.iter().flat_map(|part| self.refusals(part)).collect(),
            Request::Grant(lease) => {
                Vec::from_iter(self.leases.contains(lease).then_some(Refusal::LeaseExists))
            }
            Request::Revoke(lease) => Vec::from_iter(lacks_lease(lease)),
            Request::Range(_) | Request::Delete(_) => Vec::new(),
        }
    }

    /// Applies a request without [refusals](Self::refusals). Other clients write too, so the store tells the revision
    /// of its changes: `rev`.
    pub(super) fn apply(&mut self, request: &Request, rev: i64) -> Answer {
        match request {
            Request::Range(range) => self.range(range),
            Request::Put(put) => Answer::Put(self.put(put, rev).filter(|_| put.prev_kv)),
            Request::Delete(delete) => {
                let prevs = self.delete(rev, |pair| covers(&delete.keys, &pair.key));
                let deleted = prevs.len() as i64;
                Answer::Delete { deleted, prevs: if delete.prev_kv { prevs } else { Vec::new() } }
            }
            Request::Txn(txn) => {
                let (succeeded, branch) = self.branch(txn);
                Answer::Txn { succeeded, answers: branch.iter().map(|part| self.apply(part, rev)).collect() }
            }
            Request::Grant(lease) => {
                self.leases.insert(*lease);
                Answer::Done
            }
            Request::Revoke(lease) => {
                self.leases.remove(lease);
                self.delete(rev, |pair| pair.lease == *lease);
                Answer::Done
            }
        }
    }

    fn within<'a>(&'a self, keys: &'a KeyRange) -> impl Iterator<Item = &'a Pair> {
        self.pairs.values().filter(|pair| covers(keys, &pair.key))
    }

    fn range(&self, range: &Range) -> Answer {
        let mut pairs: Vec<Pair> = self.within(&range.keys).cloned().collect();
        match range.by_value {
            None => {}
            Some(ValueOrder::None | ValueOrder::Ascend) => pairs.sort_by(|a, b| a.value.cmp(&b.value)),
            Some(ValueOrder::Descend) => pairs.sort_by(|a, b| b.value.cmp(&a.value)),
        }
        let count = pairs.len() as i64;
        let more = range.limit > 0 && pairs.len() > range.limit;
        if more {
            pairs.truncate(range.limit);
        }
        if range.keys_only {
            pairs.iter_mut().for_each(|pair| pair.value.clear());
        }
        Answer::Range { pairs, count, more }
    }

    /// Returns the previous pair.
    fn put(&mut self, put: &Put, rev: i64) -> Option<Pair> {
        let prev = self.pairs.get(&put.key).cloned();
        let old = prev.clone().unwrap_or(Pair { create_revision: rev, ..Pair::default() });
        let pair = Pair {
            key: put.key.clone(),
            value: if put.ignore_value { old.value } else { put.value.clone() },
            create_revision: old.create_revision,
            mod_revision: rev,
            version: old.version + 1,
            lease: if put.ignore_lease { old.lease } else { put.lease },
        };
        self.pairs.insert(put.key.clone(), pair.clone());
        self.events.push(Event { deleted: false, pair, prev: prev.clone() });
        prev
    }

    /// Deletes the selected pairs in the order of their keys, and returns them.
    fn delete(&mut self, rev: i64, selects: impl Fn(&Pair) -> bool) -> Vec<Pair> {
        let prevs: Vec<Pair> = self.pairs.values().filter(|pair| selects(pair)).cloned().collect();
        for prev in &prevs {
            self.pairs.remove(&prev.key);
            let pair = Pair { key: prev.key.clone(), mod_revision: rev, ..Pair::default() };
            self.events.push(Event { deleted: true, pair, prev: Some(prev.clone()) });
        }
        prevs
    }

    /// Returns whether all conditions hold, and the branch that follows from that.
    fn branch<'a>(&self, txn: &'a Txn) -> (bool, &'a [Request]) {
        let succeeded = txn.compare.iter().all(|compare| self.holds(compare));
        (succeeded, if succeeded { &txn.success } else { &txn.failure })
    }

    /// A condition must hold for every key of its range. Without any key, numbers are 0 and no value compares.
    fn holds(&self, compare: &Compare) -> bool {
        let holds_for = |pair: &Pair| {
            let order = match &compare.target {
                CompareTarget::Version(version) => pair.version.cmp(version),
                CompareTarget::CreateRevision(revision) => pair.create_revision.cmp(revision),
                CompareTarget::ModRevision(revision) => pair.mod_revision.cmp(revision),
                CompareTarget::Value(value) => pair.value.cmp(value),
                CompareTarget::Lease(lease) => pair.lease.cmp(lease),
            };
            match compare.op {
                CompareOp::Equal => order.is_eq(),
                CompareOp::NotEqual => order.is_ne(),
                CompareOp::Greater => order.is_gt(),
                CompareOp::Less => order.is_lt(),
            }
        };
        match self.within(&compare.keys).next() {
            Some(_) => self.within(&compare.keys).all(holds_for),
            None => !matches!(compare.target, CompareTarget::Value(_)) && holds_for(&Pair::default()),
        }
    }
}

/// Returns whether a branch puts a key that another of its requests puts or deletes.
fn has_duplicate(branch: &[Request]) -> bool {
    let writes = |request: &Request, key: &str| match request {
        Request::Put(put) => put.key == key,
        Request::Delete(delete) => covers(&delete.keys, key),
        Request::Range(_) | Request::Txn(_) | Request::Grant(_) | Request::Revoke(_) => false,
    };
    let is_duplicate = |put: &Put| branch.iter().filter(|other| writes(other, &put.key)).count() > 1;
    branch.iter().any(|request| matches!(request, Request::Put(put) if is_duplicate(put)))
}
