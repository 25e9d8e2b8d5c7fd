//! Names the anomalies of logs and of sets by element.

use super::context::Context;
use super::linearizable::AnomalyNames;
use super::queue::{asked, describe_takes};
use crate::history::OpId;
use crate::linearizability::{Call, Part};
use crate::spec::log::{Log, LogAction, LogOp};
use crate::spec::members::{Members, MembersAction, MembersOp};
use crate::verdict::{Anomaly, AnomalyKind as Kind};
use crate::witness::Shrunk;

/// Names anomalies with the help of the operations that certainly failed.
pub(super) struct ElementNames<Op> {
    pub(super) failed: Vec<Call<Op>>,
}

impl AnomalyNames<Log> for ElementNames<LogOp> {
    fn broken(&self, context: Context<'_>, part: &Part<LogOp>, shrunk: &Shrunk<Log>) -> Option<Anomaly> {
        let appends = |calls: &[Call<LogOp>], wanted: i64| -> Vec<OpId> {
            let is_one = |call: &&Call<LogOp>| matches!(call.op.action, LogAction::Append { element, .. } if element == wanted);
            calls.iter().filter(is_one).map(|call| call.id).collect()
        };
        let read = |call: &Call<LogOp>| match call.op.action {
            LogAction::Read { offset, found } => Some((offset, found)),
            LogAction::Append { .. } => None,
        };
        for call in &shrunk.calls {
            let Some((offset, found)) = read(call) else { continue };
            let Some(element) = found else {
                // The log ended before the offset of an acknowledged element.
                let there = |other: &&Call<LogOp>| {
                    matches!(other.op.action, LogAction::Append { offset: Some(at), .. } if at >= offset)
                        && other.returned.is_some_and(|at| at < call.invoked)
                };
                let Some(append) = part.calls.iter().find(there) else { continue };
                let LogAction::Append { element, .. } = append.op.action else { continue };
                let later = part.calls.iter().any(|other| {
                    other.invoked > call.invoked
                        && read(other).is_some_and(|(_, found)| found == Some(element))
                });
                return Some(missing(context, element, append.id, call.id, later));
            };
            let writers = appends(&part.calls, element);
            if writers.is_empty() {
                return Some(unwritten(context, call.id, element, appends(&self.failed, element).first()));
            }
            let again = part
                .calls
                .iter()
                .find(|other| read(other).is_some_and(|(at, found)| at != offset && found == Some(element)));
            if let Some(again) = again
                && writers.len() == 1
            {
                let sentence = format!(
                    "duplicate element: {} and {}, and only {} appended {element}",
                    describe_takes(context, call.id),
                    describe_takes(context, again.id),
                    asked(context, writers[0]),
                );
                return Some(context.anomaly(
                    Kind::DuplicateElement,
                    sentence,
                    &[writers[0], call.id, again.id],
                ));
            }
        }
        wrong_offset(context, part)
    }
}

/// Returns two appends whose offsets contradict each other.
fn wrong_offset(context: Context<'_>, part: &Part<LogOp>) -> Option<Anomaly> {
    let mut appends: Vec<(u64, &Call<LogOp>)> = part
        .calls
        .iter()
        .filter_map(|call| match call.op.action {
            LogAction::Append { offset, .. } => Some((offset?, call)),
            LogAction::Read { .. } => None,
        })
        .collect();
    appends.sort_by_key(|(offset, call)| (*offset, call.invoked));
    let tells = |call: &Call<LogOp>| describe_takes(context, call.id);
    if let Some([(_, one), (_, other)]) = appends.windows(2).find(|pair| pair[0].0 == pair[1].0) {
        let sentence = format!("two elements at one offset: {} and {}", tells(one), tells(other));
        return Some(context.anomaly(Kind::DuplicateOffset, sentence, &[one.id, other.id]));
    }
    let went_back = |pair: &&[(u64, &Call<LogOp>)]| {
        pair[1].1.returned.is_some_and(|returned| returned < pair[0].1.invoked)
    };
    let [(_, low), (_, high)] = appends.windows(2).find(went_back)? else { return None };
    let sentence = format!("offset went back: {}, and after that {}", tells(high), tells(low));
    Some(context.anomaly(Kind::OffsetWentBack, sentence, &[high.id, low.id]))
}

impl AnomalyNames<Members> for ElementNames<MembersOp> {
    fn broken(
        &self,
        context: Context<'_>,
        part: &Part<MembersOp>,
        shrunk: &Shrunk<Members>,
    ) -> Option<Anomaly> {
        let element = &part.calls.first()?.op.element;
        let adds = |call: &&Call<MembersOp>| {
            matches!(call.op.action, MembersAction::Add(_)) && call.op.element == *element
        };
        let sees = |call: &Call<MembersOp>, there: bool| match call.op.action {
            MembersAction::Contains(found) | MembersAction::Remove(Some(found)) => found == there,
            MembersAction::Add(Some(new)) => there && !new,
            MembersAction::Add(None) | MembersAction::Remove(None) => false,
        };
        let name = |call: &Call<MembersOp>| context.operation(call.id).value.to_string();
        if !part.calls.iter().any(|call| adds(&call)) {
            let call = shrunk.calls.iter().find(|call| sees(call, true))?;
            let failed = self.failed.iter().find(adds).map(|call| call.id);
            return Some(unwritten(context, call.id, name(call), failed.as_ref()));
        }
        let removes = |call: &Call<MembersOp>| matches!(call.op.action, MembersAction::Remove(removed) if removed != Some(false));
        if part.calls.iter().any(removes) {
            return None;
        }
        // Nothing removed the element, so it must be there after an acknowledged addition.
        let (add, call) = shrunk.calls.iter().filter(|call| sees(call, false)).find_map(|call| {
            let before = |add: &&Call<MembersOp>| add.returned.is_some_and(|at| at < call.invoked);
            Some((part.calls.iter().filter(adds).find(before)?, call))
        })?;
        let later = part.calls.iter().any(|other| other.invoked > call.invoked && sees(other, true));
        Some(missing(context, name(call), add.id, call.id, later))
    }
}

/// An element that was found although only failed operations, or none, would have added it.
fn unwritten(
    context: Context<'_>,
    seen_by: OpId,
    value: impl std::fmt::Display,
    failed: Option<&OpId>,
) -> Anomaly {
    let seen = describe_takes(context, seen_by);
    let Some(writer) = failed else {
        let sentence = format!("phantom element: {seen}, and no operation ever added {value}");
        return context.anomaly(Kind::PhantomElement, sentence, &[seen_by]);
    };
    let sentence = format!(
        "a failed operation took effect: {seen}, and only {} would have added {value}, and that failed",
        asked(context, *writer)
    );
    context.anomaly(Kind::FailedOpObserved, sentence, &[*writer, seen_by])
}

/// An acknowledged element that a later operation did not find; `later` tells whether it was found after that.
fn missing(
    context: Context<'_>,
    element: impl std::fmt::Display,
    added_by: OpId,
    missed_by: OpId,
    later: bool,
) -> Anomaly {
    let (kind, rest) = if later {
        (Kind::StaleElement, ", although a later operation found it")
    } else {
        (Kind::LostElement, "")
    };
    let sentence = format!(
        "missing element: {element} is missing: {} was acknowledged, and then {}{rest}",
        asked(context, added_by),
        describe_takes(context, missed_by),
    );
    context.anomaly(kind, sentence, &[added_by, missed_by])
}
