//! The objectives that hold where the user has written none.

use super::syntax::{Bound, Objective, Period};
use crate::interval::EVENT;
use crate::summary::BenchResults;

/// The share of each kind of operation that may fail outside faults, if the user has written no objective at all.
const FEW_ERRORS: f64 = 0.01;

/// No operation may fail, in each kind and period that has no limit for errors. Without any objective, a few may.
pub(super) fn errors(written: &[Objective], results: &BenchResults) -> Vec<Objective> {
    if written.is_empty() {
        let period = if results.faults.is_empty() { Period::Whole } else { Period::OutsideFaults };
        let failing = results.ops.iter().filter(|(_, op)| op.failed > 0);
        return failing.map(|(kind, _)| limit_errors(Some(kind), period, FEW_ERRORS)).collect();
    }
    let is_limit = |one: &Objective| matches!(one.bound, Bound::Errors(_)) && one.ambiguity().is_none();
    let has_limits = written.iter().any(is_limit);
    let mut implied = if has_limits { Vec::new() } else { vec![limit_errors(None, Period::Whole, 0.0)] };
    for (kind, _) in results.ops.iter().filter(|(kind, op)| op.failed > 0 && (has_limits || *kind == EVENT)) {
        let within = |period| written.iter().filter(move |one| one.has_kind(kind) && one.covers(period));
        let outside = within(Period::OutsideFaults).any(is_limit);
        // Errors that are limited only outside of faults leave the faults to the limit for outages.
        let during = within(Period::DuringFaults)
            .any(|one| is_limit(one) || outside && matches!(one.bound, Bound::Outage(_)));
        let period = match (outside, during) {
            (true, true) => continue,
            (true, false) => Period::DuringFaults,
            (false, true) => Period::OutsideFaults,
            (false, false) => Period::Whole,
        };
        implied.push(limit_errors(Some(kind), period, 0.0));
    }
    implied
}

fn limit_errors(kind: Option<&str>, period: Period, most: f64) -> Objective {
    let filters = kind.into_iter().chain(period.filter()).collect::<Vec<_>>().join(",");
    let subject = if filters.is_empty() { "errors".to_owned() } else { format!("errors{{{filters}}}") };
    let text = if most > 0.0 { format!("{subject}<={}%", most * 100.0) } else { format!("{subject}<=0") };
    Objective { bound: Bound::Errors(most), kind: kind.map(str::to_owned), period, window_ms: None, text }
}

/// The shortest response time that the objectives allow to all kinds of operations, in ms.
pub(super) fn tolerated_ms(written: &[Objective]) -> f64 {
    let limits = written.iter().filter(|one| one.kind.is_none()).filter_map(|one| match one.bound {
        Bound::Percentile(_, limit_ms) | Bound::Mean(limit_ms) => Some(limit_ms),
        _ => None,
    });
    limits.reduce(f64::min).unwrap_or_default()
}

/// The rate with which an open loop must keep up, unless the objectives name a lower one for all its operations and times.
pub(super) fn rate(written: &[Objective], results: &BenchResults) -> Option<f64> {
    // A store works off its backlog between its slices.
    let due = results.target_per_s.filter(|rate| *rate > 0.0 && !results.is_sliced)?;
    let is_named = |period| {
        let mut of_all = written
            .iter()
            .filter(|one| one.kind.is_none() && one.covers(period) && one.ambiguity().is_none());
        of_all.any(|one| matches!(one.bound, Bound::Rate(least) if least <= due))
    };
    let has_own =
        is_named(Period::OutsideFaults) && (results.faults.is_empty() || is_named(Period::DuringFaults));
    (!has_own).then_some(due)
}
