//! Registers without revisions: runs an exact search, and infers possible initial values.

use std::collections::BTreeSet;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::context::{Context, ResultBuilder, call_of, exchange, not_observed_why};
use super::linearizable::{AnomalyNames, exact_named};
use crate::decode::Decoded;
use crate::history::codes::argument;
use crate::history::{Json, OpId};
use crate::linearizability::{Call, Decision, Part, decide_part};
use crate::render::answer;
use crate::spec::SequentialSpec;
use crate::spec::deletions::{DeletionOp, Deletions};
use crate::spec::register::{Action, Register, RegisterOp, RegisterState};
use crate::spec::starts_at::StartsAt;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Why};
use crate::witness::{Shrunk, when};

/// Maximum number of initial values that are tried if the history does not tell them.
const STARTS_MAX: usize = 4;

/// Decides whether registers are linearizable. `start` is their initial value; `None` if they are absent.
pub(super) fn exact(
    context: Context<'_>,
    versions: bool,
    start: Option<i64>,
    decoded: Decoded<RegisterOp>,
    builder: ResultBuilder,
) -> CheckResult {
    let spec = Register { versions };
    let Decoded { calls, failed, .. } = decoded;
    let mut by_key = ByKey::default();
    failed.into_iter().for_each(|call| by_key.entry(call.op.key.clone()).or_default().push(call));
    let names =
        RegisterCheck { spec, start, failed: &by_key, is_start_known: context.history.is_start_known() };
    match start {
        None => exact_named(context, &spec, calls, builder, &names),
        Some(value) => exact_named(context, &beginning(spec, value), calls, builder, &names),
    }
}

/// Returns the check of the deletions that were answered with `true`, if there are any. The other checks take them for
/// writes.
pub(super) fn deletions<'a>(
    context: Context<'a>,
    start: Option<i64>,
    calls: &[Call<RegisterOp>],
) -> Option<impl FnOnce() -> CheckResult + use<'a>> {
    let found_value = |call: &Call<RegisterOp>| {
        let operation = context.operation(call.id);
        operation.f == "delete" && operation.answer().and_then(Json::as_bool) == Some(true)
    };
    let keys: BTreeSet<&str> =
        calls.iter().filter(|call| found_value(call)).map(|call| &*call.op.key).collect();
    let convert = |call: &Call<RegisterOp>| {
        let op = DeletionOp { op: Register::default().weaken(&call.op), found_value: found_value(call) };
        Call { id: call.id, op, invoked: call.invoked, returned: call.returned }
    };
    let calls: Vec<_> = calls.iter().filter(|call| keys.contains(&*call.op.key)).map(convert).collect();
    (!calls.is_empty()).then_some(move || {
        let spec = Deletions { start, absent: context.history.codes().number(&Value::Null) };
        exact_named(context, &spec, calls, ResultBuilder::new("deletions"), &spec)
    })
}

impl AnomalyNames<Deletions> for Deletions {
    fn doubt(&self, context: Context<'_>, part: &Part<DeletionOp>) -> Option<Why> {
        let filled = Deletions { start: None, ..*self };
        let is_open = !context.history.is_start_known()
            && decide_part(&filled, &part.calls, context.budget).decision == Decision::Legal;
        let name = part.name.as_deref().unwrap_or_default();
        is_open.then(|| {
            not_observed_why(format!(
                "the initial value of register {name}: every answer is right if it had one; set it with --initial"
            ))
        })
    }
}

fn beginning(spec: Register, value: i64) -> StartsAt<Register> {
    StartsAt { spec, state: RegisterState { value: Some(value), ..RegisterState::default() } }
}

type ByKey = FxHashMap<Arc<str>, Vec<Call<RegisterOp>>>;

struct RegisterCheck<'a> {
    spec: Register,
    start: Option<i64>,
    failed: &'a ByKey,
    is_start_known: bool,
}

impl RegisterCheck<'_> {
    fn failed(&self, part: &Part<RegisterOp>) -> &[Call<RegisterOp>] {
        self.failed.get(part.name.as_deref().unwrap_or_default()).map_or(&[], Vec::as_slice)
    }

    /// Returns the values that a register may have had at the start, unless that is known. If a failed write explains
    /// the reads of a value, it is more likely that the write took effect, unless the value is the usual start of 0.
    fn starts(&self, part: &Part<RegisterOp>) -> Vec<i64> {
        if self.is_start_known {
            return Vec::new();
        }
        let values = first_values(&part.calls, self.start).into_iter();
        values
            .filter(|value| *value == 0 || is_found_before(*value, part, self.failed(part)))
            .take(STARTS_MAX)
            .collect()
    }

    /// Returns an anomaly that remains if the register began with a value that no write explains.
    fn despite_start(&self, context: Context<'_>, part: &Part<RegisterOp>) -> Option<Anomaly> {
        let value = self.starts(part).into_iter().find(|value| is_found_before(*value, part, &part.calls))?;
        let names = RegisterCheck { start: Some(value), is_start_known: true, ..*self };
        let builder = ResultBuilder::new("linearizable");
        let result = exact_named(context, &beginning(self.spec, value), part.calls.clone(), builder, &names);
        let mut anomaly = result.verdict.anomalies().first()?.clone();
        anomaly
            .witness
            .because
            .push(format!("{value} counts as the initial value, since it was read before any write of it"));
        Some(anomaly)
    }
}

/// Returns whether a call had found a value before any of the `writes` of that value began.
fn is_found_before(value: i64, part: &Part<RegisterOp>, writes: &[Call<RegisterOp>]) -> bool {
    let reads = part.calls.iter().filter(|call| found(call) == Some(Some(value)));
    let first = reads.filter_map(|read| read.returned).min();
    let mut earlier = writes.iter().filter(|call| Some(call.invoked) <= first);
    !earlier.any(|call| written(&call.op) == Some(value))
}

impl<S: SequentialSpec<Op = RegisterOp>> AnomalyNames<S> for RegisterCheck<'_> {
    fn doubt(&self, context: Context<'_>, part: &Part<RegisterOp>) -> Option<Why> {
        let legal = |value: &i64| {
            let spec = beginning(self.spec, *value);
            decide_part(&spec, &part.calls, context.budget).decision == Decision::Legal
        };
        let name = part.name.as_deref().unwrap_or_default();
        let value = self.starts(part).into_iter().find(legal)?;
        Some(not_observed_why(format!(
            "the initial value of register {name}: every answer is right if it was {value}, and some are wrong if the \
             register was absent; record a first write of it or, if all registers began with that value, set it with --initial {}",
            argument(value)
        )))
    }

    fn broken(&self, context: Context<'_>, part: &Part<RegisterOp>, shrunk: &Shrunk<S>) -> Option<Anomaly> {
        if let Some(anomaly) = self.despite_start(context, part) {
            return Some(anomaly);
        }
        let by = |calls: &[Call<RegisterOp>], value: i64| -> Vec<OpId> {
            calls.iter().filter(|call| written(&call.op) == Some(value)).map(|call| call.id).collect()
        };
        let found = shrunk.calls.iter().find_map(|call| match call.op.action {
            Action::Read(Some(found))
                if Some(found.value) != self.start && by(&part.calls, found.value).is_empty() =>
            {
                Some((call, found.value))
            }
            Action::Read(_) | Action::Write { .. } | Action::Cas { .. } => None,
        });
        let (call, value) = found?;
        let reader = context.operation(call.id);
        let seen = format!("{}{}", exchange(reader), when(context.history, reader));
        let failed = by(self.failed(part), value);
        let Some(writer) = failed.first().map(|id| context.operation(*id)) else {
            let sentence = format!("phantom value: {seen}, and no operation ever wrote {value}");
            return Some(context.anomaly(AnomalyKind::PhantomValue, sentence, &[call.id]));
        };
        let sentence = format!(
            "a failed operation took effect: {seen}, which only {} would have written, and that {}",
            call_of(writer),
            answer(writer)
        );
        Some(context.anomaly(AnomalyKind::FailedOpObserved, sentence, &[writer.id, call.id]))
    }
}

/// Returns the value that an operation wrote, or may have written.
pub(super) fn written(op: &RegisterOp) -> Option<i64> {
    match op.action {
        Action::Write { value, .. } => Some(value),
        Action::Cas { new, swapped: Some(true) | None, .. } => Some(new),
        Action::Cas { swapped: Some(false), .. } | Action::Read(_) => None,
    }
}

/// Returns the state that an answered call found, if it tells one.
pub(super) fn found(call: &Call<RegisterOp>) -> Option<Option<i64>> {
    call.returned?;
    match call.op.action {
        Action::Read(found) => Some(found.map(|found| found.value)),
        Action::Cas { old, swapped: Some(true), .. } => Some(old),
        Action::Cas { .. } | Action::Write { .. } => None,
    }
}

/// Returns possible initial values of a register: the values found before the first write had certainly returned.
/// Returns none if the register was found absent and cannot become absent again; otherwise `absent` stands for that.
fn first_values(calls: &[Call<RegisterOp>], absent: Option<i64>) -> BTreeSet<i64> {
    let wrote = |call: &&Call<RegisterOp>| {
        matches!(call.op.action, Action::Write { .. } | Action::Cas { swapped: Some(true), .. })
    };
    let first = calls.iter().filter(wrote).filter_map(|call| call.returned).min().unwrap_or(u64::MAX);
    let mut values = BTreeSet::new();
    for call in calls {
        let Some(found) = found(call) else { continue };
        match found {
            None => return BTreeSet::new(),
            Some(value) if call.invoked <= first && Some(value) != absent => {
                values.insert(value);
            }
            Some(_) => {}
        }
    }
    values
}
