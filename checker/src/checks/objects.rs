//! Objects that must be linearizable: queues, stacks, locks, counters, sets, logs, strings, and registers with
//! operations on several of them.

use super::context::{Context, ResultBuilder, exchange, not_observed_why, sound};
use super::elements::ElementNames;
use super::linearizable::{AnomalyNames, DefaultNames, exact_named};
use super::queue::Elements;
use super::tokens::Tokens;
use super::{counter, isolation, set};
use crate::decode::{self, Decoded};
use crate::history::OpId;
use crate::history::lint::Problem;
use crate::linearizability::{Call, Decision, Part, decide_part};
use crate::render::who;
use crate::spec::SequentialSpec;
use crate::spec::counter::{Addition, TotalCounter};
use crate::spec::lock::Lock;
use crate::spec::log::Log;
use crate::spec::members::Members;
use crate::spec::multi_register::{MultiRegister, MultiRegisterOp, MultiRegisterStep};
use crate::spec::mutex::{Mutex, MutexAction, MutexOp};
use crate::spec::queue::drains::Drains;
use crate::spec::queue::{Discipline, Queue, QueueAction, QueueOp};
use crate::spec::starts_at::StartsAt;
use crate::spec::strings::Strings;
use crate::spec::whole_set::WholeSet;
use crate::verdict::{Anomaly, AnomalyKind as Kind, CheckResult, Verdict, Why};
use crate::witness::{Shrunk, when};

/// Up to this number of transactions on several registers, the search comes first, since its witnesses show the states.
const SEARCHED_FIRST_MAX: usize = 200;

pub(super) fn members(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let history = context.history;
    if history.operations().iter().any(|operation| operation.f == "read") {
        let result = judged(context, &WholeSet, decode::whole_sets(history))?;
        return Ok(CheckResult { verdict: result.verdict.merge(set::duplicates(context)), ..result });
    }
    let decoded = decode::members(history);
    let names = ElementNames { failed: decoded.failed.clone() };
    named(context, &Members, decoded, &names)
}

pub(super) fn log(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let decoded = decode::log(context.history);
    let names = ElementNames { failed: decoded.failed.clone() };
    named(context, &Log, decoded, &names)
}

pub(super) fn strings(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let decoded = decode::strings(context.history);
    judged(context, &Strings::of(decoded.calls.iter().map(|call| &call.op)), decoded)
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

pub(super) fn multi_register(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let history = context.history;
    let (decoded, start) = decode::multi_register_from(history);
    let steps = || decoded.calls.iter().flat_map(|call| &call.op.0);
    let finds_absent = |step: &MultiRegisterStep| matches!(step, MultiRegisterStep::Read { found: Some(found), .. } if *found == start);
    let is_zero =
        history.conventions().may_start_at_zero && !history.is_start_known() && !steps().any(finds_absent);
    if decoded.calls.len() > SEARCHED_FIRST_MAX
        && decoded.problems.is_empty()
        && !is_zero
        && let Some(result) = by_dependencies(context)
    {
        return Ok(result);
    }
    let start = if is_zero { Some(0) } else { start };
    let state = steps().filter(|_| start.is_some()).map(|step| (step.key().clone(), start)).collect();
    named(context, &StartsAt { spec: MultiRegister::default(), state }, decoded, &UnknownStart)
}

/// Decides registers whose values are written once. A search would keep a state for each outcome of each race that no read has settled yet.
fn by_dependencies(context: Context<'_>) -> Option<CheckResult> {
    let result = isolation::registers(context, decode::registers(context.history).ok()?);
    (!matches!(result.verdict, Verdict::Unknown(_))).then_some(result)
}

/// Detects that registers may have had values at the start.
struct UnknownStart;

impl AnomalyNames<StartsAt<MultiRegister>> for UnknownStart {
    fn doubt(&self, context: Context<'_>, part: &Part<MultiRegisterOp>) -> Option<Why> {
        let spec = MultiRegister { unknown_start: true };
        let is_open = !context.history.is_start_known()
            && decide_part(&spec, &part.calls, context.budget).decision == Decision::Legal;
        is_open.then(|| {
            not_observed_why(format!(
                "the initial values of {}: every answer is right if they were those of the first reads; set them with \
                 --initial, or record a first write of each register",
                part.name.as_deref().unwrap_or_default()
            ))
        })
    }
}

pub(super) fn linearizable_counter(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let decoded = sound(decode::additions(context.history))?;
    let sums = counter::check(context, &decoded)?;
    if !sums.verdict.anomalies().is_empty() {
        return Ok(sums);
    }
    let state = counter::first(context)?;
    let evidence = counter::blindness::verdict(&decoded.calls, state);
    let mut result = named(context, &StartsAt { spec: TotalCounter, state }, decoded, &CounterNames)?;
    if result.verdict.is_valid() {
        result.verdict = evidence;
    }
    Ok(result)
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

pub(super) fn queue(context: Context<'_>, discipline: Discipline) -> Result<CheckResult, Vec<Problem>> {
    let decoded: Decoded<QueueOp> = sound(decode::queue(context.history))?;
    let names = Elements::of(&decoded, Some(discipline));
    let unexplained = names.unexplained_failure(context, &decoded);
    let is_drain = |id: OpId| context.operation(id).f == "drain";
    let takes_any = |call: &Call<QueueOp>| {
        call.op.action == QueueAction::TakeUnknown && (discipline == Discipline::Any || is_drain(call.id))
    };
    let overlap = |pair: &[Call<QueueOp>]| pair[0].id == pair[1].id && pair[0].invoked == pair[1].invoked;
    let spec = Queue { discipline };
    let mut result = if decoded.calls.iter().any(takes_any) || decoded.calls.windows(2).any(overlap) {
        let calls = Drains::calls(decoded.calls, is_drain);
        exact_named(context, &Drains(spec), calls, ResultBuilder::new("linearizable"), &names)
    } else {
        named(context, &spec, decoded, &names)?
    };
    if let Some(why) = unexplained
        && result.verdict.is_valid()
    {
        result.verdict = Verdict::unknown(why);
    }
    Ok(result)
}

pub(super) fn mutex(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let result = named(context, &Mutex, decode::mutex(context.history), &LockNames)?;
    if !result.verdict.is_valid() || !decode::lock::has_tokens(context.history) {
        return Ok(result);
    }
    let calls = decode::lock::fenced(context.history);
    Ok(exact_named(context, &Lock, calls, ResultBuilder::new("linearizable"), &Tokens))
}

struct LockNames;

impl AnomalyNames<Mutex> for LockNames {
    fn broken(&self, context: Context<'_>, _: &Part<MutexOp>, shrunk: &Shrunk<Mutex>) -> Option<Anomaly> {
        let last = context.operation(shrunk.stuck.id);
        let ids: Vec<OpId> = shrunk.calls.iter().map(|call| call.id).collect();
        let seen = exchange(last);
        let at = when(context.history, last);
        if shrunk.calls.iter().any(|call| call.id == last.id && call.op.action == MutexAction::Release) {
            let sentence = format!("release of a free lock: {seen}{at}, and no process held the lock");
            return Some(context.anomaly(Kind::NotLinearizable, sentence, &ids));
        }
        let mut newest_first = shrunk.calls.iter().rev();
        let holder =
            newest_first.find(|call| call.id != last.id && call.op.action == MutexAction::Acquire)?;
        let holder = who(context.operation(holder.id));
        let sentence = format!("two holders of a lock: {seen}{at}, while {holder} held the lock");
        Some(context.anomaly(Kind::TwoHolders, sentence, &ids))
    }
}
