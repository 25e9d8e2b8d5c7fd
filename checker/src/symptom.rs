//! What a register has done wrong, judged by all operations on its key.
//!
//! The kind of an anomaly and its witness depend on the request that happened to notice the mistake first. A rollback can show in a read,
//! in a compare-and-set that fails, or in one that succeeds. The symptom is the same in each case, as far as later answers tell it.

use std::fmt;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::history::accesses::{reads, writes};
use crate::history::{History, Operation};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, PERHAPS_LATE};
use crate::workloads::Spec;

/// The most old answers of a key that are examined. Each costs a pass over the key's writes.
const OLD_ANSWERS_MAX: usize = 200;

/// The mistake of a register. Of several on one key, the last one in this order stands for all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Symptom {
    /// The answers contradict each other, and show none of the other symptoms.
    NoOrder,
    /// An answer lacks a write, and no later answer tells whether the store still had that write.
    MissedWrite,
    /// An answer lacks a write that a later answer has.
    StaleRead,
    /// A value came back after another write, which had begun while the write of that value was still open.
    RepeatedWrite,
    /// The store went on from an older value than that of an acknowledged write, or ended with one.
    LostWrite,
    /// A compare-and-set succeeded from a value that no write has stored, and that no read has found. The store may have had that value,
    /// or may not have compared it.
    FalseMatch,
    /// A write took effect although the store had refused it.
    RefusedWrite,
    /// An answer has a value that no client wrote.
    UnwrittenValue,
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Gives each anomaly of a plain register the symptom of its key.
pub(crate) fn add_symptoms(history: &History, results: &mut [CheckResult]) {
    use AnomalyKind::{FailedOpObserved, NotLinearizable, PhantomValue};
    if history.spec() != Spec::Register {
        return;
    }
    let is_behind = results.iter().any(|result| result.counts.contains_key(PERHAPS_LATE));
    let anomalies: Vec<&mut Anomaly> =
        results.iter_mut().filter_map(|result| result.verdict.anomalies_mut()).flatten().collect();
    if anomalies.is_empty() {
        return;
    }
    let key_of = |anomaly: &Anomaly| {
        let first = anomaly.witness.operations.first()?;
        matches!(anomaly.kind, NotLinearizable | FailedOpObserved | PhantomValue).then(|| first.key.clone())
    };
    let mut by_key: FxHashMap<_, Vec<&Operation>> =
        anomalies.iter().filter_map(|anomaly| key_of(anomaly)).map(|key| (key, Vec::new())).collect();
    for operation in history.operations() {
        if let Some(all) = by_key.get_mut(&operation.key) {
            all.push(operation);
        }
    }
    for anomaly in anomalies {
        anomaly.witness.symptom =
            key_of(anomaly).map(|key| Key::of(history, &by_key[&key], is_behind).symptom());
    }
}

/// An answer that tells the value of the register.
struct Answer<'a> {
    by: &'a Operation,
    value: i64,
    /// Whether the store has replaced the value on the strength of this answer.
    is_swap: bool,
}

struct Key<'a> {
    history: &'a History,
    /// Whether the final reads also lack writes that came after all faults. Later reads might then have shown more.
    is_behind: bool,
    /// The value before the first write.
    initial: i64,
    /// These two are in the order of invocation. The writes include those without an answer.
    answers: Vec<Answer<'a>>,
    writes: Vec<(i64, &'a Operation)>,
    writers: FxHashMap<i64, Vec<&'a Operation>>,
    refused: FxHashSet<i64>,
    /// By value, the first event that proves its write.
    proved_at: FxHashMap<i64, u64>,
    /// By value, the start of the last request that found it.
    last_found_at: FxHashMap<i64, u64>,
}

impl<'a> Key<'a> {
    fn of(history: &'a History, operations: &[&'a Operation], is_behind: bool) -> Key<'a> {
        let number = |value: &Value| history.codes().number(value);
        let mut key = Key {
            history,
            is_behind,
            initial: number(history.initial().unwrap_or(&Value::Null)),
            answers: Vec::new(),
            writes: Vec::new(),
            writers: FxHashMap::default(),
            refused: FxHashSet::default(),
            proved_at: FxHashMap::default(),
            last_found_at: FxHashMap::default(),
        };
        for &by in operations {
            let swap = (by.f == "cas").then(|| [0, 1].map(|at| number(&by.value.read()[at])));
            match (writes(by).pop().map(|(_, value)| number(&value)), swap) {
                (Some(value), _) if by.is_fail() => _ = key.refused.insert(value),
                (None, Some([_, to])) => _ = key.refused.insert(to),
                (Some(value), swap) => {
                    key.writes.push((value, by));
                    key.writers.entry(value).or_default().push(by);
                    key.prove(value, by);
                    if let Some([from, to]) = swap
                        && by.is_ok()
                    {
                        key.add_answer(Answer { by, value: from, is_swap: from != to });
                    }
                }
                (None, None) => {
                    if let Some((_, found)) = reads(by).pop() {
                        key.add_answer(Answer { by, value: number(&found), is_swap: false });
                    }
                }
            }
        }
        key
    }

    fn prove(&mut self, value: i64, by: &Operation) {
        if let Some(at) = by.returned() {
            self.proved_at.entry(value).and_modify(|first| *first = at.i.min(*first)).or_insert(at.i);
        }
    }

    fn add_answer(&mut self, answer: Answer<'a>) {
        self.prove(answer.value, answer.by);
        self.last_found_at.insert(answer.value, answer.by.invoked.i);
        self.answers.push(answer);
    }

    fn symptom(&self) -> Symptom {
        let of_values = self.answers.iter().filter_map(|answer| self.without_write(answer));
        let mut replaced_at = FxHashMap::default();
        let is_old = |answer: &&Answer<'_>| {
            let at = replaced_at.entry(answer.value).or_insert_with(|| self.replaced_at(answer.value));
            at.is_some_and(|at| at < answer.by.invoked.i)
        };
        // The last answers tell whether a write is gone for good.
        let old = self.answers.iter().rev().filter(is_old).take(OLD_ANSWERS_MAX);
        let of_forks = self.has_fork().then_some(Symptom::LostWrite);
        let all = of_values.chain(old.map(|answer| self.of_old_answer(answer))).chain(of_forks);
        all.max().unwrap_or(Symptom::NoOrder)
    }

    fn without_write(&self, &Answer { by, value, .. }: &Answer<'_>) -> Option<Symptom> {
        let is_absence = value == self.history.codes().number(&Value::Null);
        if value == self.initial || is_absence || self.writers.contains_key(&value) {
            return None;
        }
        // The client has chosen this value, so it may be a refused one by mere chance.
        if by.f == "cas" {
            return Some(Symptom::FalseMatch);
        }
        Some(if self.refused.contains(&value) { Symptom::RefusedWrite } else { Symptom::UnwrittenValue })
    }

    /// `None` for the initial value, and for one that several writes have.
    fn sole_writer(&self, value: i64) -> Option<&'a Operation> {
        match self.writers.get(&value)?[..] {
            [writer] if value != self.initial => Some(writer),
            _ => None,
        }
    }

    /// The writes that certainly came after the only write of this value, each with the event that proves it.
    fn successors(&self, value: i64) -> impl Iterator<Item = (i64, &'a Operation, Option<u64>)> {
        let first = match self.proved_at.get(&value) {
            _ if value == self.initial && !self.writers.contains_key(&value) => 0,
            Some(at) if self.sole_writer(value).is_some() => {
                self.writes.partition_point(|(_, write)| write.invoked.i < *at)
            }
            Some(_) | None => self.writes.len(),
        };
        self.writes[first..].iter().filter(move |(other, _)| *other != value).map(|&(other, write)| {
            let proof = match self.sole_writer(other) {
                Some(_) => self.proved_at.get(&other).copied(),
                None => write.returned().map(|at| at.i),
            };
            (other, write, proof)
        })
    }

    /// The event from which on no request may find this value.
    fn replaced_at(&self, value: i64) -> Option<u64> {
        let mut first: Option<u64> = None;
        for (_, write, proof) in self.successors(value) {
            if first.is_some_and(|first| first < write.invoked.i) {
                break;
            }
            first = first.into_iter().chain(proof).min();
        }
        first
    }

    fn of_old_answer(&self, &Answer { by, value, is_swap }: &Answer<'_>) -> Symptom {
        let earlier = self.successors(value).take_while(|(_, write, _)| write.invoked.i < by.invoked.i);
        let missed: Vec<_> =
            earlier.filter(|(.., proof)| proof.is_some_and(|at| at < by.invoked.i)).collect();
        let comes_back = missed.iter().any(|(other, ..)| {
            self.sole_writer(*other).is_some() && self.last_found_at.get(other) > Some(&by.invoked.i)
        });
        // A write without an answer may have taken effect again at any time, so it can explain a missing write too.
        let Some(open_until) = self.sole_writer(value).map_or(Some(0), |own| Some(own.returned()?.i)) else {
            return if comes_back { Symptom::StaleRead } else { Symptom::MissedWrite };
        };
        let is_loss = missed.iter().any(|(_, write, _)| write.is_ok() && write.invoked.i >= open_until);
        if is_loss && (is_swap || !self.is_behind && self.ends_with(value)) {
            Symptom::LostWrite
        } else if comes_back {
            Symptom::StaleRead
        } else if missed.iter().all(|(_, write, _)| write.invoked.i < open_until) {
            Symptom::RepeatedWrite
        } else {
            Symptom::MissedWrite
        }
    }

    /// Whether the key has final reads, and all of them found this value.
    fn ends_with(&self, value: i64) -> bool {
        let mut finals = self.answers.iter().rev().take_while(|one| self.history.is_final(one.by)).peekable();
        finals.peek().is_some() && finals.all(|read| read.value == value)
    }

    /// Whether two compare-and-sets have replaced one value, so that one of them has overwritten the other unseen. A repetition of the
    /// value's write explains that too, unless it was acknowledged before both.
    fn has_fork(&self) -> bool {
        let is_after_write = |swap: &&Answer<'_>| {
            let acknowledged = self.sole_writer(swap.value).and_then(Operation::returned);
            swap.is_swap && acknowledged.is_some_and(|at| at.i < swap.by.invoked.i)
        };
        let mut replaced = FxHashSet::default();
        self.answers.iter().filter(is_after_write).any(|swap| !replaced.insert(swap.value))
    }
}
