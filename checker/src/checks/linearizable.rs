//! Checks linearizability with the exact search, or with stateright's tester.

use std::time::Duration;

use super::context::{Context, REPORTED_MAX, ResultBuilder, call_of};
use super::mistake;
use crate::history::OpId;
use crate::linearizability::{
    Call, DeadEnd, Decided, Decision, Layer, Part, decide_parts, longest_order, search, split, stateright,
};
use crate::options::Engine;
use crate::render::answer;
use crate::spec::SequentialSpec;
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Progress, Verdict, Why, Witness};
use crate::witness::{Shrunk, earliest, shrink, visible_at, when, witness};

const SHRINK_TIME: Duration = Duration::from_secs(3);
/// Maximum number of steps when searching for a longest legal order of a witness.
const ORDER_STEPS: usize = 20_000;
/// Maximum number of calls of a witness for which a longest legal order is searched.
const ORDER_CALLS: usize = 40;
const STATES_TOLD: usize = 5;

/// Workload-specific names and explanations of anomalies.
pub(super) trait AnomalyNames<S: SequentialSpec> {
    /// Returns a reason why a part without a legal order may still be correct, if the history leaves something open.
    fn doubt(&self, _context: Context<'_>, _part: &Part<S::Op>) -> Option<Why> {
        None
    }

    /// Returns a specific anomaly, if the workload has one for this case.
    fn broken(&self, _: Context<'_>, _: &Part<S::Op>, _: &Shrunk<S>) -> Option<Anomaly> {
        None
    }
}

/// An anomaly without its witness, which is built only if the anomaly is reported.
pub(super) struct NamedAnomaly {
    pub(super) kind: AnomalyKind,
    pub(super) sentence: String,
    /// The operations that prove it. They replace those left after shrinking.
    pub(super) ids: Vec<OpId>,
}

/// Reports every anomaly as `not-linearizable`.
pub(super) struct DefaultNames;

impl<S: SequentialSpec> AnomalyNames<S> for DefaultNames {}

/// Decides with the engine selected in the options.
pub(super) fn exact<S: SequentialSpec>(
    context: Context<'_>,
    spec: &S,
    calls: Vec<Call<S::Op>>,
    builder: ResultBuilder,
) -> CheckResult {
    exact_named(context, spec, calls, builder, &DefaultNames)
}

/// Decides with the engine selected in the options; `names` provides specific anomalies.
pub(super) fn exact_named<S: SequentialSpec>(
    context: Context<'_>,
    spec: &S,
    calls: Vec<Call<S::Op>>,
    mut builder: ResultBuilder,
    names: &dyn AnomalyNames<S>,
) -> CheckResult {
    builder.count("operations", calls.len());
    let parts = split(spec, calls);
    builder.count("parts", parts.len());
    match context.options.engine {
        Engine::Assay => {
            let decisions = decide_parts(spec, &parts, context.options.threads, context.budget);
            // The result names the most expensive method that any part needed.
            let by = decisions.iter().map(|decided| decided.by).max().unwrap_or(Layer::Search);
            builder.end(by.name(), verdict(context, spec, &parts, decisions, names))
        }
        Engine::Stateright => {
            let verdicts = parts.iter().map(|part| ask_stateright(context, spec, part, names));
            let verdict = verdicts.fold(Verdict::Valid, Verdict::merge);
            builder.end("stateright", few(context, verdict))
        }
    }
}

/// Decides with this crate's engine whether there is an order.
pub(super) fn order<S: SequentialSpec>(context: Context<'_>, spec: &S, calls: Vec<Call<S::Op>>) -> Verdict {
    let parts = split(spec, calls);
    let decisions = decide_parts(spec, &parts, context.options.threads, context.budget);
    verdict(context, spec, &parts, decisions, &DefaultNames)
}

/// An explanation looks at the whole history, so only the parts that fail first get one.
fn verdict<S: SequentialSpec>(
    context: Context<'_>,
    spec: &S,
    parts: &[Part<S::Op>],
    decisions: Vec<Decided<S::State>>,
    names: &dyn AnomalyNames<S>,
) -> Verdict {
    let budget = context.budget.part(SHRINK_TIME);
    let mut outcomes: Vec<_> =
        parts.iter().zip(decisions.into_iter().map(|decided| decided.decision)).collect();
    outcomes.retain(|(_, decision)| *decision != Decision::Legal);
    if outcomes.len() > REPORTED_MAX {
        outcomes.sort_by_cached_key(|(part, decision)| match decision {
            Decision::Illegal(stuck) => {
                context.operation(earliest(spec, &part.calls, stuck.clone(), &budget).id).ended()
            }
            Decision::Legal | Decision::Undecided { .. } => None,
        });
    }
    let mut verdict = Verdict::Valid;
    for (part, decision) in outcomes {
        verdict = verdict.merge(decide(context, spec, part, decision, names));
        if verdict.anomalies().len() == REPORTED_MAX && !context.options.reports_each_key {
            break;
        }
    }
    few(context, verdict)
}

/// Keeps the earliest anomalies.
fn few(context: Context<'_>, mut verdict: Verdict) -> Verdict {
    if let Verdict::Anomaly(anomalies) = &mut verdict {
        anomalies.sort_by_key(visible_at);
        anomalies.truncate(if context.options.reports_each_key { usize::MAX } else { REPORTED_MAX });
    }
    verdict
}

fn decide<S: SequentialSpec>(
    context: Context<'_>,
    spec: &S,
    part: &Part<S::Op>,
    decision: Decision<S::State>,
    names: &dyn AnomalyNames<S>,
) -> Verdict {
    match decision {
        Decision::Legal => Verdict::Valid,
        Decision::Undecided { stop, done } => {
            Verdict::unknown(context.budget.why(stop, progress(part, done)))
        }
        Decision::Illegal(stuck) => match names.doubt(context, part) {
            Some(why) => Verdict::unknown(why),
            None => Verdict::of(vec![explain(context, spec, part, stuck, names)]),
        },
    }
}

fn ask_stateright<S: SequentialSpec>(
    context: Context<'_>,
    spec: &S,
    part: &Part<S::Op>,
    names: &dyn AnomalyNames<S>,
) -> Verdict {
    match stateright::decide(spec, &part.calls, context.budget) {
        Ok(true) => Verdict::Valid,
        Ok(false) => {
            // Stateright's tester does not name the failing operation. This crate's search does, and must agree that
            // there is a failure.
            match search(spec, &part.calls, context.budget) {
                decision @ Decision::Illegal(_) => decide(context, spec, part, decision, names),
                Decision::Legal | Decision::Undecided { .. } => {
                    let name = part.name.as_deref().unwrap_or("the history");
                    let what = format!("stateright's tester finds no order for {name}, the own search does");
                    Verdict::unknown(Why::EngineCannot { what })
                }
            }
        }
        Err(stop) => Verdict::unknown(context.budget.why(stop, progress(part, 0))),
    }
}

fn progress<Op>(part: &Part<Op>, done: u64) -> Progress {
    Progress { part: part.name.clone().unwrap_or_default(), done, of: part.calls.len() as u64 }
}

fn explain<S: SequentialSpec>(
    context: Context<'_>,
    spec: &S,
    part: &Part<S::Op>,
    stuck: DeadEnd<S::State>,
    names: &dyn AnomalyNames<S>,
) -> Anomaly {
    let budget = context.budget.part(SHRINK_TIME);
    let shrunk = shrink(spec, &part.calls, stuck, &budget);
    if let Some(named) = names.broken(context, part, &shrunk) {
        return named;
    }
    let mut ids: Vec<OpId> = shrunk.calls.iter().map(|call| call.id).collect();
    ids.sort();
    ids.dedup();
    let mut longest =
        longest_order(spec, if shrunk.calls.len() <= ORDER_CALLS { &shrunk.calls } else { &[] }, ORDER_STEPS);
    // Of two overlapping operations that contradict each other, either one fits an order without the other.
    if longest.order.contains(&shrunk.stuck.id) {
        let others: Vec<_> = shrunk.calls.iter().filter(|call| call.id != shrunk.stuck.id).cloned().collect();
        longest = longest_order(spec, &others, ORDER_STEPS);
    }
    // With an order at hand, its own result says more than what other orders may lead to.
    let states = if longest.order.is_empty() { shrunk.stuck.states } else { longest.states[..1].to_vec() };
    let states = states.iter().take(STATES_TOLD).map(|state| spec.describe(state)).collect();
    let legal_prefix = longest.order;
    let name = part.name.as_deref().filter(|name| !name.is_empty());
    let mut anomaly = no_order(context, name, part.calls.len(), &ids, shrunk.stuck.id);
    anomaly.witness = Witness { states, legal_prefix, ..anomaly.witness };
    anomaly
}

/// The anomaly of a part with so many operations, of which `ids` have no order that explains the response to `failing`.
fn no_order(context: Context<'_>, part: Option<&str>, of: usize, ids: &[OpId], failing: OpId) -> Anomaly {
    let failing = context.operation(failing);
    let key = part.map(|name| format!(" of key {name}")).unwrap_or_default();
    let when = when(context.history, failing);
    let others: Vec<_> = ids.iter().map(|id| context.operation(*id)).collect();
    let sentence = mistake::name(context.history, &others, failing).unwrap_or_else(|| {
        format!(
            "no valid order{key}: {} returned `{}`{when}, which contradicts the other operations",
            call_of(failing),
            answer(failing)
        )
    });
    let because = vec![format!(
        "{} of {of} operations are enough to show it; {} fits no valid order",
        ids.len(),
        failing.id
    )];
    let witness = witness(context.history, ids, &[failing.id], because);
    Anomaly { kind: AnomalyKind::NotLinearizable, sentence, witness }
}
