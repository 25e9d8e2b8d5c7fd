//! Objects that must be linearizable: queues, stacks, locks, counters, sets, logs, strings, and registers with
//! operations on several of them.

use super::context::{Context, ResultBuilder, not_observed, not_observed_why, sound};
use super::counter;
use super::elements::ElementNames;
use super::linearizable::{AnomalyNames, DefaultNames, NamedAnomaly, exact_named};
use super::queue::Elements;
use crate::decode::{self, Decoded};
use crate::history::OpId;
use crate::history::lint::{Problem, ProblemKind};
use crate::linearizability::{Call, Decision, Part, decide_part};
use crate::render::{answer, invocation, who};
use crate::spec::SequentialSpec;
use crate::spec::counter::{Addition, TotalCounter};
use crate::spec::log::Log;
use crate::spec::members::Members;
use crate::spec::multi_register::MultiRegister;
use crate::spec::mutex::{Mutex, MutexAction, MutexOp};
use crate::spec::queue::{Discipline, Queue, QueueAction, QueueOp};
use crate::spec::starts_at::StartsAt;
use crate::spec::strings::Strings;
use crate::verdict::{AnomalyKind as Kind, CheckResult, Verdict, Why};
use crate::witness::{Shrunk, when};

/// The workloads that are checked here.
pub(crate) const NAMES: [&str; 9] = [
    "multi-register",
    "fifo-queue",
    "unordered-queue",
    "stack",
    "mutex",
    "linearizable-counter",
    "members",
    "log",
    "strings",
];

/// Runs the check of a workload of [`NAMES`].
pub(super) fn check(context: Context<'_>, scenario: &str) -> Result<CheckResult, Vec<Problem>> {
    let history = context.history;
    match scenario {
        "multi-register" => multi_register(context),
        "fifo-queue" => queue(context, Discipline::Fifo),
        "unordered-queue" => queue(context, Discipline::Any),
        "stack" => queue(context, Discipline::Lifo),
        "mutex" => named(context, &Mutex, decode::mutex(history), &LockNames),
        "linearizable-counter" => linearizable_counter(context),
        "members" if history.operations().iter().any(|operation| operation.f == "read") => {
            let (decoded, state) = decode::whole_sets(history);
            judged(context, &StartsAt { spec: MultiRegister::default(), state }, decoded)
        }
        "members" => {
            let decoded = decode::members(history);
            let names = ElementNames { failed: decoded.failed.clone() };
            named(context, &Members, decoded, &names)
        }
        "log" => {
            let decoded = decode::log(history);
            let names = ElementNames { failed: decoded.failed.clone() };
            named(context, &Log, decoded, &names)
        }
        "strings" => {
            let decoded = decode::strings(history);
            judged(context, &Strings::of(decoded.calls.iter().map(|call| &call.op)), decoded)
        }
        _ => {
            let kind = ProblemKind::UnknownScenario { scenario: scenario.to_owned() };
            Err(vec![Problem { line: Some(1), kind }])
        }
    }
}

fn judged<S: SequentialSpec>(
    context: Context<'_>,
    spec: &S,
    decoded: Decoded<S::Op>,
) -> Result<CheckResult, Vec<Problem>> {
    named(context, spec, decoded, &DefaultNames)
}

fn named<S: SequentialSpec>(
    context: Context<'_>,
    spec: &S,
    decoded: Decoded<S::Op>,
    names: &dyn AnomalyNames<S>,
) -> Result<CheckResult, Vec<Problem>> {
    let decoded = sound(decoded)?;
    Ok(exact_named(context, spec, decoded.calls, ResultBuilder::new("linearizable"), names))
}

fn multi_register(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let (decoded, start) = decode::multi_register_from(context.history);
    // The history does not tell the initial values.
    let spec = MultiRegister { unknown_start: context.history.initial().is_none() };
    let Some(value) = start.filter(|_| !spec.unknown_start) else { return judged(context, &spec, decoded) };
    let steps = decoded.calls.iter().flat_map(|call| &call.op.0);
    let state = steps.map(|step| (step.key().clone(), Some(value))).collect();
    judged(context, &StartsAt { spec, state }, decoded)
}

fn linearizable_counter(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let decoded = sound(decode::additions(context.history))?;
    let sums = counter::check(context, &decoded)?;
    if !sums.verdict.anomalies().is_empty() {
        return Ok(sums);
    }
    let state = counter::first(context)?;
    named(context, &StartsAt { spec: TotalCounter, state }, decoded, &CounterNames)
}

/// Detects that a counter may have started with another value than 0.
struct CounterNames;

impl AnomalyNames<StartsAt<TotalCounter>> for CounterNames {
    fn doubt(&self, context: Context<'_>, part: &Part<Addition>) -> Option<Why> {
        let history = context.history;
        let is_legal = |state: i64, calls: &[Call<Addition>]| {
            let spec = StartsAt { spec: TotalCounter, state };
            decide_part(&spec, calls, context.budget).decision == Decision::Legal
        };
        let adds = || part.calls.iter().filter(|call| call.op.amount != 0);
        if history.is_start_known() {
            return None;
        }
        let first_add = adds().map(|call| call.invoked).min().unwrap_or(u64::MAX);
        let read = part
            .calls
            .iter()
            .find(|call| call.op.amount == 0 && call.returned.is_some_and(|at| at < first_add));
        let state = read?.op.total?;
        is_legal(state, &part.calls).then(|| {
            not_observed_why(format!(
                "the initial value of the counter: every answer is right if it was {state}; set it with --initial {state}"
            ))
        })
    }
}

fn queue(context: Context<'_>, discipline: Discipline) -> Result<CheckResult, Vec<Problem>> {
    let mut decoded: Decoded<QueueOp> = sound(decode::queue(context.history))?;
    let names = Elements::of(&decoded, Some(discipline));
    let unexplained = names.unexplained_failure(context, &decoded);
    let unknown = |call: &&Call<QueueOp>| call.op.action == QueueAction::TakeUnknown;
    let unknown_takes: Vec<OpId> = decoded.calls.iter().filter(unknown).map(|call| call.id).collect();
    let drained = unknown_takes.iter().any(|id| context.operation(*id).f == "drain");
    if discipline == Discipline::Any {
        decoded.calls = names.with_likely_takes(context, decoded.calls);
    }
    let mut result = named(context, &Queue { discipline }, decoded, &names)?;
    let certain = |kind| match kind {
        Kind::PhantomElement | Kind::DuplicateElement | Kind::FailedOpObserved => true,
        Kind::LostElement => !names.lost(context, true).is_empty(),
        _ => false,
    };
    // An unknown take removes a likely element from a bag, and a drain a single one. That can only produce false
    // failures for calls that found nothing or another element.
    if (drained || discipline == Discipline::Any && !unknown_takes.is_empty())
        && !result.verdict.anomalies().iter().any(|anomaly| certain(anomaly.kind))
        && !result.verdict.is_valid()
    {
        result.verdict = not_observed("which elements were taken by operations without an answer");
    }
    if let Some(why) = unexplained.filter(|_| result.verdict.is_valid()) {
        result.verdict = Verdict::unknown(why);
    }
    Ok(result)
}

/// Provides the specific anomalies of locks.
struct LockNames;

impl AnomalyNames<Mutex> for LockNames {
    fn broken(
        &self,
        context: Context<'_>,
        _part: &Part<MutexOp>,
        shrunk: &Shrunk<Mutex>,
    ) -> Option<NamedAnomaly> {
        let last = context.operation(shrunk.stuck.id);
        let ids: Vec<OpId> = shrunk.calls.iter().map(|call| call.id).collect();
        let seen = format!("`{}` of {} was answered `{}`", invocation(last), who(last), answer(last));
        let at = when(context.history, last);
        if shrunk.calls.iter().any(|call| call.id == last.id && call.op.action == MutexAction::Release) {
            let sentence =
                format!("only a lock that is held is released, but {seen}{at}, and no process held the lock");
            return Some(NamedAnomaly { kind: Kind::NotLinearizable, sentence, ids });
        }
        let holder = shrunk
            .calls
            .iter()
            .rev()
            .find(|call| call.id != last.id && call.op.action == MutexAction::Acquire)?;
        let holder = who(context.operation(holder.id));
        let sentence =
            format!("a lock has one holder at a time, but {seen}{at}, while {holder} held the lock");
        Some(NamedAnomaly { kind: Kind::TwoHolders, sentence, ids })
    }
}
