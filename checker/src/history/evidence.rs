//! Checks that a history contains enough evidence: correct responses prove little if almost nothing was written or
//! read.

use rustc_hash::FxHashSet;

use super::History;
use super::lint::{Problem, ProblemKind};
use super::operation::{Operation, Outcome};
use crate::workloads::Spec;

/// One in this many operations must succeed.
const SHARE: u64 = 20;
/// Required number of successful writes in a history of this project, or a third of `ok_min` if that is less.
const WRITES_MIN: u64 = 10;
/// Workloads whose operations take seconds, so that there are only few of them.
const LASTING: [Spec; 6] =
    [Spec::Api, Spec::Watch, Spec::Lease, Spec::Lock, Spec::LockUnfenced, Spec::Election];
/// Required number of successful operations, and of successful writes among them, for these workloads.
const LASTING_MIN: (u64, u64) = (10, 5);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Effect {
    writes: bool,
    /// Whether its response shows something of the store's state.
    shows: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Count {
    asked: u64,
    ok: u64,
}

impl Count {
    fn add(&mut self, ok: bool) {
        self.asked += 1;
        self.ok += u64::from(ok);
    }

    fn problem(self, what: &str, least: u64) -> Option<Problem> {
        let Count { asked, ok: found } = self;
        let what = match asked {
            0 => format!("{what} were asked for"),
            _ => format!("of {asked} {what} succeeded"),
        };
        (found < least).then_some(Problem { line: None, kind: ProblemKind::TooFew { what, found, least } })
    }
}

/// Returns the kinds of operations of which too few succeeded. A history of this project needs `ok_min` successful
/// operations and a minimum share of all. Every history needs successful writes, and reads that can show them. An
/// `ok_min` of 0 disables these checks.
pub(super) fn missing(history: &History, ok_min: u64) -> Vec<Problem> {
    if ok_min == 0 {
        return Vec::new();
    }
    // A test with its own client may be brief, since it must read all its writes back.
    let share_of_all = (history.operations().len() as u64 / SHARE).max(1);
    let ok_min = if history.has_own_client() { ok_min.min(share_of_all) } else { ok_min };
    let spec = history.spec();
    let mut all = Count::default();
    let mut writes = Count::default();
    let mut shows = Count::default();
    // The invocation of the first write that did not fail, and the latest return of the reads that began before it.
    let (mut first_write, mut early_read) = (None, 0);
    for operation in history.operations() {
        let (ok, effect) = (operation.is_ok(), effect(spec, operation));
        all.add(ok);
        if effect.writes && !refused(operation) && !(spec.is_conditional() && is_mismatch(operation)) {
            writes.add(ok);
            first_write = first_write.or((!operation.is_fail()).then_some(operation.invoked.i));
        }
        if effect.shows {
            if first_write.is_some() {
                shows.add(ok);
            }
            early_read = early_read.max(if ok { operation.returned().map_or(0, |at| at.i) } else { 0 });
        }
    }
    if shows.ok == 0 && first_write.is_some_and(|first| first < early_read) {
        shows.ok = 1;
    }
    if history.origin().is_foreign()
        && writes.ok > 0
        && shows.ok > 0
        && !reads_what_was_written(history, spec)
    {
        return Count::default().problem("reads of an object that was written", 1).into_iter().collect();
    }
    let share = |count: Count| (count.asked / SHARE).max(1);
    let third = ok_min / 3;
    let (all_min, writes_min) = match spec {
        _ if history.origin().is_foreign() => (1, 1),
        lasting if LASTING.contains(&lasting) => {
            (share(all).max(ok_min.min(LASTING_MIN.0)), third.min(LASTING_MIN.1))
        }
        _ => (share(all).max(ok_min), third.min(WRITES_MIN)),
    };
    if let Some(problem) = all.problem("operations", all_min) {
        return vec![problem];
    }
    if let Some(problem) = writes.problem("writes", share(writes).max(writes_min)) {
        return vec![problem];
    }
    let reads = match spec {
        queue if queue.is_queue() => "dequeues after the first enqueue",
        Spec::Stack => "pops after the first push",
        _ => "reads after the first write",
    };
    // Elements that stay in a queue prove nothing about it.
    let shows_min = if reads.starts_with("reads") { 1 } else { share(writes) };
    shows.problem(reads, shows_min).into_iter().collect()
}

/// Returns whether a successful read concerned an object that was also written: a key, or an element of a set.
fn reads_what_was_written(history: &History, spec: Spec) -> bool {
    const WITH_KEYS: [Spec; 10] = [
        Spec::Register,
        Spec::Strings,
        Spec::Log,
        Spec::Members,
        Spec::Append,
        Spec::Txn,
        Spec::RwRegister,
        Spec::MultiRegister,
        Spec::Counter,
        Spec::LinearizableCounter,
    ];
    if !WITH_KEYS.contains(&spec) && !spec.is_conditional() {
        return true;
    }
    let mut read = FxHashSet::<String>::default();
    let mut written = FxHashSet::<String>::default();
    for operation in history.operations().iter().filter(|operation| !operation.is_fail()) {
        let mut add = |name: &str, Effect { writes, shows }: Effect| {
            if writes {
                written.insert(name.to_owned());
            }
            if shows && operation.is_ok() {
                read.insert(name.to_owned());
            }
            writes && read.contains(name) || shows && written.contains(name)
        };
        let found = match steps(operation) {
            Some(steps) => steps.into_iter().any(|[name, key, _]| {
                let shows = name == "\"r\"";
                add(key, Effect { writes: !shows, shows })
            }),
            None if spec == Spec::Members && operation.f == "read" => {
                operation.is_ok() && !written.is_empty()
            }
            None if spec == Spec::Members => add(&operation.value.to_string(), effect(spec, operation)),
            None => add(operation.key.as_deref().unwrap_or_default(), effect(spec, operation)),
        };
        if found {
            return true;
        }
    }
    false
}

/// Returns the steps of a transaction; `None` for another operation.
fn steps(operation: &Operation) -> Option<Vec<[&str; 3]>> {
    operation.value.triples().filter(|_| operation.f == "txn")
}

/// Returns whether a compare-and-set did not match, so that it wrote nothing. Other tools record this as a failure.
fn refused(operation: &Operation) -> bool {
    operation.f == "cas"
        && (operation.is_fail()
            || operation.answer().is_some_and(|answer| {
                answer.mentions("\"swapped\":false") || answer.as_bool() == Some(false)
            }))
}

fn is_mismatch(operation: &Operation) -> bool {
    matches!(&operation.outcome, Outcome::Fail { error, .. } if error.kind == "precondition_failed")
}

fn effect(spec: Spec, operation: &Operation) -> Effect {
    let steps = |write: &str| Effect {
        writes: operation.value.mentions(write),
        shows: operation.value.mentions("[\"r\""),
    };
    let both = Effect { writes: true, shows: true };
    match (spec, operation.f.as_str()) {
        (Spec::Append, _) => steps("[\"append\""),
        (Spec::Txn | Spec::RwRegister | Spec::MultiRegister | Spec::LongFork, _) => steps("[\"w\""),
        (Spec::Kafka, "txn") => {
            let mentions = |step| operation.value.mentions(step);
            Effect { writes: mentions("[\"send\""), shows: mentions("[\"poll\"") }
        }
        (Spec::G2 | Spec::Api | Spec::Echo, _) => both,
        (Spec::ConditionalLog, "append") => both,
        (_, "txn") => Effect { writes: txn_writes(operation), shows: true },
        // The responses may also tell whether the operation changed something, or where.
        (
            Spec::Members | Spec::Log | Spec::Counter | Spec::LinearizableCounter,
            "add" | "remove" | "append",
        ) => {
            let told =
                operation.answer().is_some_and(|answer| !answer.is_null() && *answer != operation.value);
            Effect { writes: true, shows: told }
        }
        (
            Spec::Mutex
            | Spec::TryLock
            | Spec::UniqueIds
            | Spec::Lease
            | Spec::Lock
            | Spec::LockUnfenced
            | Spec::Election,
            _,
        ) => both,
        (Spec::Kafka, "poll" | "poll_to_end") => Effect { writes: false, shows: true },
        (Spec::Kafka, f) if f != "send" => Effect::default(),
        // A written null cannot be distinguished from an absent register.
        (_, "write" | "put" | "send" | "add" | "remove" | "append" | "enqueue" | "push" | "transfer") => {
            Effect { writes: !operation.is_ok() || !operation.value.is_null(), shows: false }
        }
        (_, "cas" | "getset") => both,
        // A deletion has an effect only after a write.
        (_, "compact" | "delete") => Effect::default(),
        _ => Effect { writes: false, shows: true },
    }
}

/// Returns whether a transaction on a store put something, or may have.
fn txn_writes(operation: &Operation) -> bool {
    operation.answer().unwrap_or(&operation.value).mentions("{\"put\":")
}
