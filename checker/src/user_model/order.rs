//! Decides with the steps of a model whether each part of a history is linearizable.

use std::collections::VecDeque;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Duration;

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::explain::explain;
use super::guess;
use super::harm::{AFFECTED, Harm, MISSED_AT_END, Measurement};
use super::session::{Failure, Session};
use super::shown::plain;
use super::steps::{Explored, Steps};
use crate::budget::Budget;
use crate::checks::{Context, REPORTED_MAX, ResultBuilder};
use crate::history::OpId;
use crate::history::event::CLOCK_SESSIONS;
use crate::linearizability::WIDTH_FIRST;
use crate::verdict::{CheckResult, Progress, Verdict, Why};
use crate::witness::{cut_at, fold_repeats, visible_at};

pub(super) const METHOD: &str = "exact search with the model";
/// Number of operations that pay for the start of another process.
const OPERATIONS_PER_PROCESS: usize = 2000;
/// A part that needs more time than this and 1 ms for each operation waits until the end, since others may show an anomaly at once.
const FIRST_TRY: Duration = Duration::from_secs(1);
/// Time for the search for an earlier anomaly, after the verdict is certain.
const EARLIER_TIME: Duration = Duration::from_secs(3);
/// Among so many operations, a model must find some answer impossible in some state.
const REFUSAL_WITHIN: usize = 100;

pub(super) type Connect<'a> = dyn Fn() -> Result<Session, Failure> + Sync + 'a;

pub(super) struct Part {
    pub(super) name: Value,
    /// Each with whether it is a read.
    pub(super) operations: Vec<(OpId, bool)>,
}

pub(super) fn check(
    context: Context<'_>,
    parts: &[Part],
    session: Session,
    connect: &Connect<'_>,
) -> Result<CheckResult, Failure> {
    if context.history.header().clock == CLOCK_SESSIONS {
        return Err(Failure(
            "`step` needs real time, and the history has only sessions; use `judge`".to_owned(),
        ));
    }
    let mut builder = ResultBuilder::new("linearizable");
    let operations: usize = parts.iter().map(|part| part.operations.len()).sum();
    let has_judge = session.can("judge");
    let [next, anomalies, steps, refused] = [0; 4].map(AtomicUsize::new);
    let work = |mut session: Session| {
        let mut verdicts = Vec::new();
        let mut hard = VecDeque::new();
        while anomalies.load(Relaxed) < REPORTED_MAX {
            let fresh = Some(next.fetch_add(1, Relaxed)).filter(|number| *number < parts.len());
            let Some(number) = fresh.or_else(|| hard.pop_front().filter(|_| anomalies.load(Relaxed) == 0))
            else {
                break;
            };
            let part = &parts[number];
            let first_try = FIRST_TRY + Duration::from_millis(part.operations.len() as u64);
            let short = fresh
                .filter(|_| parts.len() > 1 && first_try < context.options.time_limit / 4)
                .map(|_| context.budget.part(first_try));
            let verdict = decide(context, part, None, &mut session, short.as_ref().unwrap_or(context.budget))
                .inspect_err(|_| next.store(parts.len(), Relaxed))?;
            anomalies.fetch_add(verdict.anomalies().len(), Relaxed);
            match verdict {
                Verdict::Unknown(_) if context.budget.go_on().is_err() => {
                    verdicts.push((number, verdict));
                    break;
                }
                Verdict::Unknown(_) if short.is_some() => hard.push_back(number),
                verdict => verdicts.push((number, verdict)),
            }
        }
        // Enough anomalies are known, but another part may have an earlier one.
        let budget = context.budget.part(EARLIER_TIME);
        let mut until =
            verdicts.iter().flat_map(|(_, verdict)| verdict.anomalies()).filter_map(visible_at).min();
        while until.is_some() && budget.go_on().is_ok() {
            let number = next.fetch_add(1, Relaxed);
            let Some(part) = parts.get(number) else { break };
            let Ok(verdict) = decide(context, part, until, &mut session, &budget) else { break };
            if let Some(anomaly) = verdict.anomalies().first() {
                until = visible_at(anomaly);
                verdicts.push((number, verdict));
            }
        }
        steps.fetch_add(session.steps, Relaxed);
        refused.fetch_add(session.refused, Relaxed);
        Ok::<_, Failure>(verdicts)
    };
    let processes = context.options.threads.min(parts.len()).min(operations / OPERATIONS_PER_PROCESS);
    let mut verdicts = thread::scope(|scope| {
        let others: Vec<_> = (1..processes).map(|_| scope.spawn(|| work(connect()?))).collect();
        let mut verdicts = work(session)?;
        for other in others {
            verdicts.extend(other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?);
        }
        Ok::<_, Failure>(verdicts)
    })?;
    verdicts.sort_by_key(|(number, _)| *number);
    let valid: FxHashSet<usize> =
        verdicts.iter().filter(|(_, verdict)| verdict.is_valid()).map(|(number, _)| *number).collect();
    let mut verdict = verdicts.into_iter().fold(Verdict::Valid, |all, (_, verdict)| all.merge(verdict));
    if let Verdict::Anomaly(anomalies) = &mut verdict {
        anomalies.sort_by_key(visible_at);
        anomalies.truncate(REPORTED_MAX);
        fold_repeats(context.history, anomalies);
        let suspects = parts.iter().enumerate().filter(|(number, _)| !valid.contains(number));
        if context.options.measures_harm
            && let Some(harm) = measure(context, suspects.map(|(_, part)| part), connect)
        {
            anomalies.iter_mut().for_each(|anomaly| anomaly.witness.rules.clone_from(&harm.rules));
            builder.count(AFFECTED, harm.affected);
            builder.count(MISSED_AT_END, harm.missed_at_end);
        }
    }
    if verdict.is_valid() && refused.into_inner() == 0 && operations >= REFUSAL_WITHIN && !has_judge {
        let what =
            "a state in which the model refuses an answer; `step` must give no next state for a wrong one";
        verdict = Verdict::unknown(Why::NotObserved { what: what.to_owned() });
    }
    builder.count("operations", operations);
    builder.count("parts", parts.len());
    builder.count("steps", steps.into_inner());
    Ok(builder.end(METHOD, verdict))
}

/// `None` if the harm has no bound. A failure of the model leaves it unknown too, and the anomalies stand.
fn measure<'a>(
    context: Context<'_>,
    mut parts: impl Iterator<Item = &'a Part>,
    connect: &Connect<'_>,
) -> Option<Harm> {
    let mut measurement = Measurement::new(context, connect().ok()?);
    let is_bounded =
        parts.all(|part| measurement.add_part(&part.name.to_string(), &part.operations) == Ok(true));
    is_bounded.then_some(measurement.harm)
}

/// Judges the answers of a part, or only those up to the position `until`.
fn decide(
    context: Context<'_>,
    part: &Part,
    until: Option<u64>,
    session: &mut Session,
    budget: &Budget,
) -> Result<Verdict, Failure> {
    let (mut steps, calls) = Steps::load(session, context.history, &part.name.to_string(), &part.operations)?;
    let early = until.map(|until| cut_at(&calls, until));
    let judged = early.as_ref().unwrap_or(&calls);
    let guess = guess::order(context.history, judged, |class| !steps.is_read_only(class));
    let found = steps.search_with_guess(&steps.initial.clone(), judged, &guess, WIDTH_FIRST, budget)?;
    steps.repeat(matches!(found, Explored::DeadEnd(..)), context.budget)?;
    let name = if part.name.is_null() || part.name == "" { String::new() } else { plain(&part.name) };
    Ok(match found {
        Explored::Order(_) => Verdict::Valid,
        Explored::DeadEnd(id, states) => {
            Verdict::of(vec![explain(context, &mut steps, &name, &calls, id, states)?])
        }
        Explored::Stopped(stop, done) => {
            Verdict::unknown(context.budget.why(stop, Progress { part: name, done, of: calls.len() as u64 }))
        }
    })
}
