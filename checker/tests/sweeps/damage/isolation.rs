//! The brute-force judge of isolation levels: tries every commit order.
//!
//! A level names the transactions that a reader must see. It holds if, in some commit order, every read returns a version
//! at least as new as their writes (Biswas and Enea, "On the Complexity of Checking Transactional Consistency", OOPSLA
//! 2019; Cerone, Bernardi and Gotsman, CONCUR 2015). These definitions are equivalent to Adya's and use no graph.

use serde_json::Value;

use super::execution::UNAVAILABLE;
use super::operation::{Op, Outcome};

/// A set of transactions, as bits of their indexes.
type Set = u32;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Visible {
    /// Reads may return anything that was written.
    Uncommitted,
    Committed,
    /// The writers that earlier reads of the transaction saw.
    Earlier,
    /// The writers that any of its reads saw.
    Read,
    Causes,
    /// The causes, among which are the earlier writers of the keys that it writes.
    CausesAndOverwritten,
    /// All up to the latest transaction that it read from.
    Prefix,
    /// Like `Prefix`, and up to the latest transaction that it overwrites.
    Snapshot,
    All,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Order {
    Any,
    Process,
    RealTime,
    /// Each key is linearizable, with its writes in the commit order.
    Keys,
}

struct Level {
    visible: Visible,
    order: Order,
    /// Whether a transaction must read the latest version of the keys that it writes.
    keeps_updates: bool,
}

impl Level {
    fn named(name: &str) -> Level {
        let prefixes =
            [("strong-session-", Order::Process), ("strong-", Order::RealTime), ("strict-", Order::RealTime)];
        let ordered =
            prefixes.into_iter().find_map(|(prefix, order)| Some((name.strip_prefix(prefix)?, order)));
        let of_keys = name.strip_suffix("-per-key-linearizable").map(|name| (name, Order::Keys));
        let (name, order) = ordered.or(of_keys).unwrap_or((name, Order::Any));
        let visible = match name {
            "read-uncommitted" => Visible::Uncommitted,
            "read-committed" | "cursor-stability" => Visible::Committed,
            "monotonic-atomic-view" => Visible::Earlier,
            "read-atomic" | "update-atomic" => Visible::Read,
            "causal" | "causal-cerone" => Visible::Causes,
            "consistent-view" | "parallel-snapshot-isolation" => Visible::CausesAndOverwritten,
            "prefix" => Visible::Prefix,
            "snapshot-isolation" => Visible::Snapshot,
            "repeatable-read" | "serializable" => Visible::All,
            _ => panic!("the judge has no definition of {name}"),
        };
        Level { visible, order, keeps_updates: matches!(name, "cursor-stability" | "update-atomic") }
    }
}

/// A write: its transaction and its step.
type Write = (usize, usize);

/// A step. A read has the writes whose values it returned: at most one for a register.
#[derive(Clone)]
struct Step<'a> {
    key: &'a str,
    found: Option<Vec<Write>>,
}

#[derive(Clone)]
struct Transactions<'a> {
    ops: &'a [Op],
    steps: Vec<Vec<Step<'a>>>,
    lists: bool,
}

/// Returns whether the transactions have the level. `before` tells by their indexes which other order is known.
pub(crate) fn has_level(ops: &[Op], lists: bool, level: &str, before: impl Fn(usize, usize) -> bool) -> bool {
    let level = Level::named(level);
    let holds = |ops: &[Op]| readings(ops, lists).iter().any(|txns| txns.has_level(&level, &before));
    // A dirty read does not show that its writer has committed.
    let abort = |op: &Op| {
        if op.is_ok() { op.clone() } else { Op { outcome: Outcome::Fail(UNAVAILABLE), ..op.clone() } }
    };
    holds(ops) || level.visible == Visible::Uncommitted && holds(&ops.iter().map(abort).collect::<Vec<_>>())
}

pub(crate) fn steps(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Returns each way to attribute the values that were read to writes. A null is an absent register or a written null.
fn readings(ops: &[Op], lists: bool) -> Vec<Transactions<'_>> {
    let writer = |key: &Value, value: &Value| {
        let wrote = |step: &Value| step[0] != "r" && step[1] == *key && step[2] == *value;
        ops.iter()
            .enumerate()
            .find_map(|(txn, op)| Some((txn, steps(&op.request.value).iter().position(wrote)?)))
    };
    let sources = |key: &Value, value: &Value| {
        let written = writer(key, value).filter(|_| !lists).map(|write| vec![write]);
        written.into_iter().chain(value.is_null().then(Vec::new)).map(Some).collect()
    };
    let mut all = vec![Transactions { ops, steps: vec![Vec::new(); ops.len()], lists }];
    for (txn, op) in ops.iter().enumerate() {
        let asked = steps(&op.request.value);
        // A completion without a result repeats its request.
        let answer = op.answer().map(|answer| if answer.is_null() { &op.request.value } else { answer });
        if answer.is_some_and(|answer| steps(answer).len() != asked.len()) {
            return Vec::new();
        }
        for (at, step) in asked.iter().enumerate() {
            let (key, answer) = (&step[1], answer.map(|answer| steps(&answer[at])));
            let choices: Vec<Option<Vec<Write>>> = match answer {
                None if step[0] == "r" => vec![Some(Vec::new())],
                None => vec![None],
                Some([name, same, _]) if (name, same) != (&step[0], key) => Vec::new(),
                Some([name, _, value]) if name != "r" => {
                    (*value == step[2]).then_some(None).into_iter().collect()
                }
                Some([_, _, Value::Array(elements)]) if lists => {
                    let writers = elements.iter().map(|element| writer(key, element)).collect::<Option<_>>();
                    writers.map(Some).into_iter().collect()
                }
                Some([_, _, value]) => sources(key, value),
                // Other tools may leave out the null of a read.
                Some([name, same]) if name == "r" && (name, same) == (&step[0], key) => {
                    sources(key, &Value::Null)
                }
                Some(_) => Vec::new(),
            };
            let key = key.as_str().expect("the reference names its keys");
            all = all
                .iter()
                .flat_map(|txns| {
                    choices.iter().map(|found| {
                        let mut txns = txns.clone();
                        txns.steps[txn].push(Step { key, found: found.clone() });
                        txns
                    })
                })
                .collect();
        }
    }
    all
}

fn members(set: Set) -> impl Iterator<Item = usize> {
    (0..Set::BITS as usize).filter(move |txn| set >> txn & 1 == 1)
}

fn set(txns: impl IntoIterator<Item = usize>) -> Set {
    txns.into_iter().fold(0, |set, txn| set | 1 << txn)
}

impl Transactions<'_> {
    /// Returns the step, the key and the result of each read of a transaction that was answered.
    fn reads(&self, txn: usize) -> impl Iterator<Item = (usize, &str, &[Write])> {
        let steps = self.steps[txn].iter().enumerate().filter(move |_| self.ops[txn].is_ok());
        steps.filter_map(|(at, step)| Some((at, step.key, step.found.as_deref()?)))
    }

    fn all_reads(&self) -> impl Iterator<Item = (usize, usize, &str, &[Write])> {
        (0..self.ops.len()).flat_map(|txn| self.reads(txn).map(move |(at, key, found)| (txn, at, key, found)))
    }

    fn writes(&self, txn: usize, key: &str) -> Vec<Write> {
        let is_write = |at: &usize| self.steps[txn][*at].key == key && self.steps[txn][*at].found.is_none();
        (0..self.steps[txn].len()).filter(is_write).map(|at| (txn, at)).collect()
    }

    fn is_last(&self, write: Write, key: &str) -> bool {
        self.writes(write.0, key).last() == Some(&write)
    }

    /// Returns the longest read of a list. As in Elle, it gives the order of the appends.
    fn longest(&self, list: &str) -> &[Write] {
        let reads = self.all_reads().filter(|(_, _, key, _)| *key == list).map(|(.., found)| found);
        reads.max_by_key(|found| found.len()).unwrap_or(&[])
    }

    /// Returns the transactions that were acknowledged, or that did not fail and whose writes were read.
    fn committed(&self) -> Set {
        let shown = self.all_reads().flat_map(|(.., found)| found);
        let shown = set(shown.map(|(txn, _)| *txn));
        set((0..self.ops.len())
            .filter(|txn| self.ops[*txn].is_ok() || !self.ops[*txn].is_fail() && shown >> txn & 1 == 1))
    }

    /// Returns whether no transaction reads its own future, and lists have each transaction's appends once and in order.
    fn is_possible(&self) -> bool {
        self.all_reads().all(|(txn, at, key, found)| {
            let live = |write: &&Write| !self.ops[write.0].is_fail();
            let once = |write: &Write| found.iter().filter(|other| *other == write).count() == 1;
            let in_order = |(writer, _): &Write| {
                let own: Vec<Write> =
                    self.longest(key).iter().copied().filter(|write| write.0 == *writer).collect();
                !self.lists || self.writes(*writer, key).starts_with(&own)
            };
            found.iter().all(once)
                && found.iter().filter(live).all(|write| (write.0 != txn || write.1 < at) && in_order(write))
        })
    }

    /// Returns whether every read returns a version that a committed transaction left, and the reader's own writes.
    fn reads_committed(&self, committed: Set) -> bool {
        self.all_reads().all(|(txn, _, key, found)| {
            (!self.lists || self.longest(key).starts_with(found))
                && found.iter().all(|(writer, _)| committed >> writer & 1 == 1)
                && found
                    .iter()
                    .rfind(|(writer, _)| *writer != txn)
                    .is_none_or(|write| self.is_last(*write, key))
        })
    }

    /// Returns whether every read agrees with the earlier steps of its transaction.
    fn is_internally_consistent(&self) -> bool {
        self.all_reads().all(|(txn, at, key, found)| {
            let earlier = self.reads(txn).filter(|read| read.0 < at && read.1 == key).last();
            let since = earlier.map_or(0, |(at, ..)| at)..at;
            let own: Vec<Write> =
                self.writes(txn, key).into_iter().filter(|write| since.contains(&write.1)).collect();
            match (earlier, own.last()) {
                (_, Some(last)) if !self.lists => found == [*last],
                (Some((_, _, before)), _) => found == [before, &own].concat(),
                (None, _) => found.ends_with(&own),
            }
        })
    }

    /// Returns the transactions whose writes are known to precede those of a transaction.
    fn overwritten(&self, txn: usize) -> Set {
        let mut before = 0;
        for (at, step) in self.steps[txn].iter().enumerate() {
            let is_first = self.steps[txn][..at].iter().all(|earlier| earlier.key != step.key);
            match &step.found {
                None if self.lists => {
                    // An append follows those before it in any read. If no read has it, it follows the longest one.
                    let earlier = self.all_reads().filter_map(|(.., found)| {
                        Some(&found[..found.iter().position(|write| *write == (txn, at))?])
                    });
                    let earlier = earlier.map(<[Write]>::to_vec).reduce(|one, other| [one, other].concat());
                    before |= set(earlier
                        .as_deref()
                        .unwrap_or(self.longest(step.key))
                        .iter()
                        .map(|(writer, _)| *writer));
                }
                // Writes follow reads, as Maelstrom assumes.
                Some(found) if !self.lists && is_first && !self.writes(txn, step.key).is_empty() => {
                    before |= set(found
                        .iter()
                        .filter(|write| self.is_last(**write, step.key))
                        .map(|write| write.0));
                }
                _ => {}
            }
        }
        before
    }

    /// Returns whether the serial order of each key's users agrees with real time, once the readers of each version are
    /// sorted among themselves.
    fn has_linearizable_keys(&self, order: &[usize]) -> bool {
        self.steps.iter().flatten().all(|Step { key, .. }| {
            let writes = |txn: &usize| !self.writes(*txn, key).is_empty();
            let uses = |txn: &usize| writes(txn) || self.reads(*txn).any(|read| read.1 == *key);
            let mut users: Vec<usize> = order.iter().copied().filter(uses).collect();
            users.split_mut(writes).for_each(|readers| readers.sort_by_key(|txn| self.ops[*txn].invoked));
            (0..users.len())
                .all(|at| users[at..].iter().all(|later| !self.ops[*later].precedes(&self.ops[users[at]])))
        })
    }

    fn has_level(&self, level: &Level, known: &impl Fn(usize, usize) -> bool) -> bool {
        let committed = self.committed();
        let is_atomic =
            !matches!(level.visible, Visible::Uncommitted | Visible::Committed | Visible::Earlier);
        if !self.is_possible()
            || level.visible != Visible::Uncommitted && !self.reads_committed(committed)
            || is_atomic && !self.is_internally_consistent()
        {
            return false;
        }
        let others = |txn: usize| members(committed).filter(move |other| *other != txn);
        let writers =
            |txn: usize, key: &str| set(others(txn).filter(|other| !self.writes(*other, key).is_empty()));
        let summary = |txn: usize| {
            let op = &self.ops[txn];
            let follows = set(others(txn).filter(|other| match level.order {
                Order::Any | Order::Keys => false,
                Order::Process => self.ops[*other].precedes(op) && self.ops[*other].process == op.process,
                Order::RealTime => self.ops[*other].precedes(op),
            }));
            let read = |(_, key, found): (usize, &str, &[Write])| {
                let seen = found.iter().map(|(writer, _)| *writer).filter(|writer| *writer != txn);
                let is_own = seen.clone().next().is_none() && !found.is_empty() && !self.lists;
                (!is_own && level.visible != Visible::Uncommitted).then(|| Read {
                    from: seen.clone().next_back(),
                    seen: set(seen),
                    writers: writers(txn, key),
                    is_update: !self.writes(txn, key).is_empty(),
                })
            };
            let reads: Vec<Read> = self.reads(txn).filter_map(read).collect();
            let written = || self.steps[txn].iter().filter(|step| step.found.is_none());
            let seen = reads.iter().fold(0, |seen, read| seen | read.seen);
            let ordered = set(others(txn).filter(|other| known(*other, txn)));
            Summary {
                after: (follows | seen | ordered | self.overwritten(txn)) & set(others(txn)),
                direct: follows | seen,
                conflicts: written().fold(0, |all, step| all | writers(txn, step.key)),
                writes: written().next().is_some(),
                reads,
            }
        };
        let txns: Vec<Summary> = (0..self.ops.len()).map(summary).collect();
        let accepts = &|order: &[usize]| level.order != Order::Keys || self.has_linearizable_keys(order);
        Search { level, accepts, txns: &txns, order: Vec::new(), causes: vec![0; txns.len()] }
            .completes(committed)
    }
}

/// A read of other transactions' writes.
struct Read {
    /// The writer of the version; `None` for the initial one.
    from: Option<usize>,
    seen: Set,
    /// The other writers of the key.
    writers: Set,
    is_update: bool,
}

struct Summary {
    /// The transactions that must commit earlier.
    after: Set,
    /// Those that it read from, or follows in the level's order.
    direct: Set,
    /// Those that write one of its keys.
    conflicts: Set,
    writes: bool,
    reads: Vec<Read>,
}

struct Search<'a> {
    level: &'a Level,
    /// A further condition for each prefix of the order.
    accepts: &'a dyn Fn(&[usize]) -> bool,
    txns: &'a [Summary],
    order: Vec<usize>,
    causes: Vec<Set>,
}

impl Search<'_> {
    /// Returns whether the transactions that are `left` can follow the order so far.
    fn completes(&mut self, left: Set) -> bool {
        let is_ready = |txn: &usize| self.txns[*txn].after & left == 0 && self.reads_fit(*txn);
        let ready: Vec<usize> = members(left).filter(is_ready).collect();
        // A reader changes nothing, so waiting cannot help it. Without demands on reads, the same holds for writers.
        let is_free = matches!(self.level.visible, Visible::Uncommitted | Visible::Committed)
            && !self.level.keeps_updates;
        let safe = ready.iter().find(|txn| is_free || !self.txns[**txn].writes);
        left == 0
            || safe.map_or(&ready[..], std::slice::from_ref).iter().any(|txn| {
                self.causes[*txn] = self.visible(*txn);
                self.order.push(*txn);
                let completes = (self.accepts)(&self.order) && self.completes(left & !(1 << txn));
                self.order.pop();
                completes
            })
    }

    /// Returns the transactions that all reads of the next transaction must see.
    fn visible(&self, txn: usize) -> Set {
        let (Summary { direct, conflicts, .. }, done) = (&self.txns[txn], set(self.order.iter().copied()));
        let with_causes = |txns: Set| members(txns).fold(txns, |all, cause| all | self.causes[cause]);
        let prefix = |txns: Set| set(self.order.iter().copied().rev().skip_while(|txn| txns >> txn & 1 == 0));
        match self.level.visible {
            Visible::Uncommitted | Visible::Committed | Visible::Earlier => 0,
            Visible::Read => *direct,
            Visible::Causes => with_causes(*direct),
            Visible::CausesAndOverwritten => with_causes(direct | conflicts & done),
            Visible::Prefix => prefix(*direct),
            Visible::Snapshot => prefix(direct | conflicts),
            Visible::All => done,
        }
    }

    fn reads_fit(&self, txn: usize) -> bool {
        let mut visible = self.visible(txn);
        self.txns[txn].reads.iter().all(|read| {
            let newer = set(self.order.iter().copied().rev().take_while(|writer| Some(*writer) != read.from));
            let must_see = if self.level.keeps_updates && read.is_update { Set::MAX } else { visible };
            visible |= if self.level.visible == Visible::Earlier { read.seen } else { 0 };
            newer & read.writers & must_see == 0
        })
    }
}
