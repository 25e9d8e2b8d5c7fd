//! The input of every check, and how a check forms its result.

use std::collections::BTreeMap;
use std::time::Instant;

use crate::budget::Budget;
use crate::decode::Decoded;
use crate::gap::Gap;
use crate::history::lint::{Problem, ProblemKind};
use crate::history::{History, OpId, Operation};
use crate::isolation::levels::Levels;
use crate::options::Options;
use crate::render::{answer, invocation, who};
use crate::verdict::{Anomaly, AnomalyKind, CheckResult, Verdict, Why};
use crate::witness::{aside, circumstances, end, visible_at, witness};

/// Maximum number of reported anomalies of one kind; further ones add little information.
pub(crate) const REPORTED_MAX: usize = 3;

#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) history: &'a History,
    pub(crate) options: &'a Options,
    pub(crate) budget: &'a Budget,
}

impl<'a> Context<'a> {
    pub(crate) fn operation(&self, id: OpId) -> &'a Operation {
        self.history.operation(id)
    }

    /// An anomaly whose witness shows these operations, all as culprits.
    pub(crate) fn anomaly(&self, kind: AnomalyKind, sentence: String, ids: &[OpId]) -> Anomaly {
        Anomaly { kind, sentence, witness: witness(self.history, ids, ids, Vec::new()) }
    }

    /// Adds such an anomaly, unless there are enough earlier ones of its kind. `found` stays in the order of time.
    pub(super) fn report(&self, found: &mut Vec<Anomaly>, kind: AnomalyKind, sentence: String, ids: &[OpId]) {
        let position = ids.iter().map(|id| end(self.operation(*id))).max();
        let at = found.partition_point(|anomaly| visible_at(anomaly) <= position);
        if found[..at].iter().filter(|anomaly| anomaly.kind == kind).count() < REPORTED_MAX {
            found.insert(at, self.anomaly(kind, sentence, ids));
            let mut count = 0;
            found.retain(|anomaly| {
                count += usize::from(anomaly.kind == kind);
                anomaly.kind != kind || count <= REPORTED_MAX
            });
        }
    }

    /// Names an operation in a sentence, with its client and its circumstances.
    pub(super) fn cite(&self, id: OpId) -> String {
        let operation = self.operation(id);
        format!("{id} of {} ({})", who(operation), circumstances(self.history, operation))
    }

    /// Like [`Context::cite`], but without parentheses if the history knows no circumstances.
    pub(super) fn mention(&self, id: OpId) -> String {
        let operation = self.operation(id);
        format!("{id} of {}{}", who(operation), aside(self.history, operation))
    }
}

#[derive(Clone)]
pub(crate) struct ResultBuilder {
    check: &'static str,
    started: Instant,
    counts: BTreeMap<&'static str, u64>,
    gaps: Vec<(Gap, usize)>,
    pub(super) levels: Option<Levels>,
}

impl ResultBuilder {
    pub(crate) fn new(check: &'static str) -> ResultBuilder {
        ResultBuilder {
            check,
            started: Instant::now(),
            counts: BTreeMap::new(),
            gaps: Vec::new(),
            levels: None,
        }
    }

    pub(crate) fn count(&mut self, name: &'static str, count: usize) {
        self.counts.insert(name, count as u64);
    }

    /// `count` is a number of answers.
    pub(crate) fn gap(&mut self, gap: Gap, count: usize) {
        self.gaps.push((gap, count));
    }

    /// `verdict` is that of the answers that the check has compared.
    pub(crate) fn end(self, decided_by: &'static str, verdict: Verdict) -> CheckResult {
        let ResultBuilder { check, started, counts, gaps, levels } = self;
        let mut result = CheckResult {
            check,
            verdict,
            decided_by,
            elapsed: started.elapsed(),
            counts,
            lacking: BTreeMap::new(),
            levels,
        };
        gaps.into_iter().for_each(|(gap, count)| gap.add_to(&mut result, count));
        result
    }
}

pub(super) fn sound<Op>(decoded: Decoded<Op>) -> Result<Decoded<Op>, Vec<Problem>> {
    if decoded.problems.is_empty() { Ok(decoded) } else { Err(decoded.problems) }
}

/// Returns valid if there are no findings, otherwise the first few as anomalies.
pub(crate) fn conclude<T>(found: &[T], anomaly: impl Fn(&T) -> Anomaly) -> Verdict {
    Verdict::of(found.iter().take(REPORTED_MAX).map(anomaly).collect())
}

/// Returns an unknown verdict because some information was not observed.
pub(crate) fn not_observed(what: impl Into<String>) -> Verdict {
    Verdict::unknown(not_observed_why(what))
}

pub(super) fn not_observed_why(what: impl Into<String>) -> Why {
    Why::NotObserved { what: what.into() }
}

pub(super) fn wrong_value(operation: &Operation, why: impl ToString) -> Vec<Problem> {
    vec![Problem { line: None, kind: ProblemKind::WrongValue { op: operation.id, why: why.to_string() } }]
}

pub(super) fn unknown_function(operation: &Operation) -> Vec<Problem> {
    vec![Problem { line: None, kind: ProblemKind::UnknownFunction { f: operation.f.clone() } }]
}

/// The request and the client of an operation, for a sentence.
pub(super) fn call_of(operation: &Operation) -> String {
    format!("`{}` of {}", invocation(operation), who(operation))
}

/// The same with the answer.
pub(super) fn exchange(operation: &Operation) -> String {
    format!("{} was answered `{}`", call_of(operation), answer(operation))
}
