//! Measures how wrong a history is that the steps of a model refuse, so that a small mistake can be told from a large one.
//!
//! A part has one witness, at its first refused answer. To see the others, that operation counts as unanswered, and the search goes on.

use std::collections::BTreeSet;
use std::time::Duration;

use super::difference::Difference;
use super::explain::missed_writes;
use super::guess;
use super::session::{Failure, Session};
use super::steps::{Explored, Steps};
use crate::budget::Budget;
use crate::checks::Context;
use crate::history::{OpId, Operation};
use crate::linearizability::WIDTH_FIRST;

/// The count of the operations that a model's anomalies affect, also those that are not reported. Without it, their harm is unknown.
pub const AFFECTED: &str = "affected operations";
/// The count of the writes that the last answers of the parts have missed, at most.
pub const MISSED_AT_END: &str = "writes missed at the end";

const TIME: Duration = Duration::from_secs(10);
/// Each refused answer costs further searches of its part. This bounds the sum of their lengths, since virtual time does not pass.
const SEARCHED_MAX: usize = 500_000;

#[derive(Default)]
pub(super) struct Harm {
    /// The kinds of the refused answers, such as `old answer to get`.
    pub(super) rules: BTreeSet<String>,
    /// The refused answers, and for each part the most writes that one of them has missed.
    pub(super) affected: usize,
    pub(super) missed_at_end: usize,
}

pub(super) struct Measurement<'a> {
    context: Context<'a>,
    session: Session,
    budget: Budget,
    searched: usize,
    pub(super) harm: Harm,
}

impl<'a> Measurement<'a> {
    pub(super) fn new(context: Context<'a>, session: Session) -> Measurement<'a> {
        Measurement {
            context,
            session,
            budget: context.budget.part(TIME),
            searched: 0,
            harm: Harm::default(),
        }
    }

    /// Returns whether the harm of the part has a bound. It has none if the part ends with an answer that no earlier state explains,
    /// since the store may then have lost anything.
    pub(super) fn add_part(&mut self, name: &str, operations: &[(OpId, bool)]) -> Result<bool, Failure> {
        let Measurement { context, session, budget, searched, harm } = self;
        let (mut steps, mut calls) = Steps::load(session, context.history, name, operations)?;
        let guess = guess::order(context.history, &calls, |class| !steps.is_read_only(class));
        let initial = steps.initial.clone();
        let last = calls.iter().rfind(|call| call.returned.is_some()).map(|call| call.id);
        let mut most_missed = 0;
        let mut missed_at_end = 0;
        loop {
            let (id, states) = match steps.search_with_guess(&initial, &calls, &guess, WIDTH_FIRST, budget)? {
                Explored::Order(_) => break,
                Explored::DeadEnd(id, states) => (id, states),
                Explored::Stopped(..) => return Ok(false),
            };
            let refused = context.operation(id);
            let missed = match Difference::new(refused, &states).only_missing() {
                Some(elements) => Some(elements),
                None => missed_writes(&mut steps, &calls, id, budget)?,
            };
            let is_at_end = context.history.is_final(refused) || last == Some(id);
            *searched += calls.len();
            if is_at_end && missed.is_none() || *searched > SEARCHED_MAX || budget.go_on().is_err() {
                return Ok(false);
            }
            harm.rules.insert(rule(refused, missed.is_some()));
            harm.affected += 1;
            most_missed = most_missed.max(missed.unwrap_or(0));
            if is_at_end {
                missed_at_end = missed_at_end.max(missed.unwrap_or(0));
            }
            let at = calls.partition_point(|call| call.id < id);
            calls[at].returned = None;
        }
        harm.affected += most_missed;
        harm.missed_at_end += missed_at_end;
        Ok(true)
    }
}

fn rule(refused: &Operation, lacks_writes: bool) -> String {
    let flaw = if lacks_writes { "old" } else { "impossible" };
    let outcome = if refused.is_fail() { "refusal of" } else { "answer to" };
    format!("{flaw} {outcome} {}", refused.f)
}
