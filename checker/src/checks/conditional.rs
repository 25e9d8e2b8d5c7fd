//! Writes at an expected version or offset. Stores count differently, so a history may follow any one of the usual ways.

use rustc_hash::FxHashMap;

use super::context::{Context, ResultBuilder, call_of, not_observed, not_observed_why, sound};
use super::linearizable::{AnomalyNames, exact_named};
use crate::decode;
use crate::history::codes::argument;
use crate::history::lint::Problem;
use crate::linearizability::{Call, Decision, Layer, Part, decide_part, decide_parts, split};
use crate::options::Engine;
use crate::render::answer;
use crate::spec::SequentialSpec;
use crate::spec::conditional::{Action, ConditionalLog, ConditionalOp, Expected, VersionedRegister};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict, Why};
use crate::witness::{Shrunk, when};

type Calls = [Call<ConditionalOp>];

pub(super) fn register(context: Context<'_>, counts: bool) -> Result<CheckResult, Vec<Problem>> {
    let history = context.history;
    let mut calls = sound(decode::conditional(history))?.calls;

    let initial =
        history.initial().filter(|value| !value.is_null()).map(|value| history.codes().number(value));
    let untold = if counts { None } else { link_versions(&mut calls) };
    if counts {
        settle_counted(&mut calls)
    } else {
        settle_opaque(&mut calls, initial)
    }
    let specs = [1, 0].map(|first| VersionedRegister { counts, first, initial });
    let has_zero = counts
        || calls.iter().any(|call| call.op.answered == Some(0) && call.op.action != Action::Read(None));
    let mut result = any_of(context, &specs[..1 + usize::from(has_zero)], calls);
    if let Some(version) = untold
        && result.verdict.is_valid()
    {
        result.verdict = not_observed(format!(
            "an answer with the version {version}, at which a write succeeded; record the versions in answers"
        ));
    }
    Ok(result)
}

pub(super) fn log(context: Context<'_>) -> Result<CheckResult, Vec<Problem>> {
    let calls = sound(decode::conditional(context.history))?.calls;
    let specs =
        [(0, 0), (0, 1), (-1, 0), (-1, 1)].map(|(expected, answered)| ConditionalLog { expected, answered });
    let is_last = |call: &Call<ConditionalOp>| call.op.expected == Expected::Version(-1);
    Ok(any_of(context, if calls.iter().any(is_last) { &specs[2..] } else { &specs[..2] }, calls))
}

/// Judges by the first spec that explains the calls, or else by the one that explains the longest prefix.
fn any_of<S: SequentialSpec + AnomalyNames<S>>(
    context: Context<'_>,
    specs: &[S],
    calls: Vec<Call<S::Op>>,
) -> CheckResult {
    let mut builder = ResultBuilder::new("linearizable");
    let parts = split(&specs[0], calls.clone());
    builder.count("operations", calls.len());
    builder.count("parts", parts.len());
    let mut best = (&specs[0], None);
    for spec in specs.iter().filter(|_| specs.len() > 1) {
        let decisions = decide_parts(spec, &parts, context.options.threads, context.budget);
        if context.options.engine == Engine::Assay
            && decisions.iter().all(|part| part.decision == Decision::Legal)
        {
            return builder.end(Layer::Search.name(), Verdict::Valid);
        }
        let ends = decisions.iter().filter_map(|part| match &part.decision {
            Decision::Illegal(end) => context.operation(end.id).returned(),
            Decision::Legal | Decision::Undecided { .. } => None,
        });
        match ends.min() {
            None => return exact_named(context, spec, calls, builder, spec),
            end if end > best.1 => best = (spec, end),
            Some(_) => {}
        }
    }
    exact_named(context, best.0, calls, builder, best.0)
}

/// A counted version is known from the first answer that tells it.
fn settle_counted(calls: &mut Calls) {
    let mut known = FxHashMap::default();
    for Call { op, invoked, returned, .. } in calls {
        let since = known.entry(op.key.clone()).or_insert(u64::MAX);
        op.is_settled = *since < *invoked;
        if op.answered.is_some()
            || matches!((&op.action, op.expected), (Action::Write(_), Expected::Version(_)))
        {
            *since = returned.unwrap_or(u64::MAX).min(*since);
        }
    }
}

/// Gives the only write of a value the version that the reads of this value tell.
fn settle_opaque(calls: &mut Calls, initial: Option<i64>) {
    let mut by_value: FxHashMap<_, Vec<usize>> = FxHashMap::default();
    for (at, Call { op, .. }) in calls.iter().enumerate() {
        if let Action::Write(value) | Action::Read(Some(value)) = op.action
            && Some(value) != initial
        {
            by_value.entry((op.key.clone(), value)).or_default().push(at);
        }
    }
    by_value.retain(|_, group| {
        let mut writes = group.iter().filter(|at| matches!(calls[**at].op.action, Action::Write(_)));
        let Some(&write) = writes.next().filter(|_| writes.next().is_none()) else { return false };
        let version = group.iter().find_map(|at| calls[*at].op.answered);
        let fits = |call: &Call<ConditionalOp>| {
            call.op.answered.or(version) == version
                && call.returned.is_none_or(|at| at >= calls[write].invoked)
        };
        let is_unique = group.iter().all(|at| fits(&calls[*at]));
        if is_unique {
            calls[write].op.answered = version;
        }
        is_unique
    });
    for Call { op, .. } in calls {
        let value = if let Action::Read(found) = op.action { found } else { op.expected_value };
        op.is_settled = match value {
            Some(value) => by_value.contains_key(&(op.key.clone(), value)),
            None => {
                op.action == Action::Read(None)
                    || matches!(op.expected, Expected::Absent | Expected::Version(0))
            }
        };
    }
}

/// Sets the value that belongs to each expected version. Returns a version that a write matched and no answer told.
fn link_versions(calls: &mut Calls) -> Option<i64> {
    let mut values = FxHashMap::default();
    for Call { op, .. } in calls.iter() {
        if let Action::Write(value) | Action::Read(Some(value)) = &op.action
            && let Some(version) = op.answered
        {
            let known = values.entry((op.key.clone(), version)).or_insert(Some(*value));
            *known = known.filter(|known| known == value);
        }
    }
    // Numbers may begin again after a deletion. Other versions have negative codes.
    let has_deletions = calls.iter().any(|call| call.op.action == Action::Delete);
    let mut untold = None;
    for Call { op, returned, .. } in calls {
        let Expected::Version(version) = op.expected else { continue };
        let has_won = returned.is_some() && matches!(op.action, Action::Write(_) | Action::Delete);
        match values.get(&(op.key.clone(), version)) {
            Some(value) => op.expected_value = value.filter(|_| !has_deletions || version < 0),
            None if version != 0 && has_won => untold = untold.or(Some(version)),
            None => {}
        }
    }
    untold
}

impl AnomalyNames<VersionedRegister> for VersionedRegister {
    fn doubt(&self, context: Context<'_>, part: &Part<ConditionalOp>) -> Option<Why> {
        let has = |action| {
            part.calls
                .iter()
                .any(|call| call.op.action == action && (call.returned.is_some() || action == Action::Delete))
        };
        if context.history.is_start_known() || has(Action::Read(None)) && !has(Action::Delete) {
            return None;
        }
        let found = part
            .calls
            .iter()
            .find_map(|call| if let Action::Read(found) = call.op.action { found } else { None });
        let spec = VersionedRegister { initial: found.or(Some(0)), first: 0, ..*self };
        (!matches!(decide_part(&spec, &part.calls, context.budget).decision, Decision::Illegal(_))).then(|| {
            not_observed_why(format!(
                "the initial state of register {}: every answer is right if it existed; say so with --initial {}, or deny it \
                 with --initial null",
                part.name.as_deref().unwrap_or_default(),
                argument(found.unwrap_or(0))
            ))
        })
    }

    fn broken(
        &self,
        context: Context<'_>,
        _: &Part<ConditionalOp>,
        shrunk: &Shrunk<Self>,
    ) -> Option<Anomaly> {
        outdated(context, shrunk, self.counts)
    }
}

impl AnomalyNames<ConditionalLog> for ConditionalLog {
    fn doubt(&self, context: Context<'_>, part: &Part<ConditionalOp>) -> Option<Why> {
        let is_legal = |(expected, answered)| {
            decide_part(&ConditionalLog { expected, answered }, &part.calls, context.budget).decision
                == Decision::Legal
        };
        let others = [(0, 0), (0, 1), (-1, 0), (1, 1)].into_iter();
        let (first, _) = others
            .filter(|(first, _)| *first != self.expected && !context.history.is_start_known())
            .find(|other| is_legal(*other))?;
        Some(not_observed_why(format!(
            "how the log counts: every answer is right if the first append expects {first}; record the expected length, or use --model"
        )))
    }

    fn broken(
        &self,
        context: Context<'_>,
        _: &Part<ConditionalOp>,
        shrunk: &Shrunk<Self>,
    ) -> Option<Anomaly> {
        outdated(context, shrunk, true)
    }
}

/// Names the write that had replaced the version of the failing call. Each write depends on all earlier ones, so the general
/// witness is long.
fn outdated<S: SequentialSpec<Op = ConditionalOp>>(
    context: Context<'_>,
    shrunk: &Shrunk<S>,
    counts: bool,
) -> Option<Anomaly> {
    let last = shrunk.calls.iter().find(|call| call.id == shrunk.stuck.id)?;
    let (finding, version, before) = match (&last.op.action, last.op.expected) {
        (Action::Write(_), Expected::Version(version)) => ("two writes won at", version, u64::MAX),
        (Action::Read(Some(_)), _) => ("stale read of", last.op.answered?, last.invoked),
        _ => return None,
    };
    let writes = || {
        shrunk.calls.iter().filter(|call| call.id != last.id && matches!(call.op.action, Action::Write(_)))
    };
    let winner = writes().rfind(|call| {
        call.op.expected == Expected::Version(version) && call.returned.is_some_and(|at| at < before)
    })?;
    let repeats_value = !counts
        && writes()
            .filter(|call| Some(&call.op.action) == winner.op.expected_value.map(Action::Write).as_ref())
            .count()
            > 1;
    if repeats_value || shrunk.calls.iter().any(|call| call.op.action == Action::Delete) {
        return None;
    }
    let [winner, last] = [winner.id, last.id].map(|id| context.operation(id));
    let sentence = format!(
        "{finding} version {version}: {} returned `{}`{}, but {} had replaced that version",
        call_of(last),
        answer(last),
        when(context.history, last),
        call_of(winner)
    );
    Some(context.anomaly(AnomalyKind::NotLinearizable, sentence, &[winner.id, last.id]))
}
