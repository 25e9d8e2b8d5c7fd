//! The operations of a benchmark that an objective is about.

use super::periods::Periods;
use super::syntax::{Bound, Objective, Period};
use crate::files::Cell;
use crate::http2::Failure;
use crate::summary::{BenchResults, Row};
use crate::times::{Times, shortest, to_ms};
use evidence::timeline::ns;
use std::ops::Range;

pub(super) struct Sample<'a> {
    pub(super) objective: &'a Objective,
    results: &'a BenchResults,
    periods: &'a Periods,
    /// The end of the warm-up.
    first_s: f64,
    /// It has the rows that start in this time.
    pub(super) span_s: Range<f64>,
    /// Number of all operations, of the failed ones, and of those among these that got no answer.
    pub(super) count: u64,
    pub(super) failed: u64,
    pub(super) unanswered: u64,
    /// Number of the operations of the warm-up that failed after it. The table of a bench has them, and the sample does not.
    pub(super) left_out: u64,
    /// Number of the errors that came sooner than the objective's limit for response times. They must not help to meet it.
    pub(super) quick_failures: u64,
    /// Number of those whose outcome is unknown. The store may have needed any time for them.
    pub(super) cut_short: u64,
    /// Number of the errors that came later, and so count as slow.
    pub(super) slow_failures: u64,
    /// Empty unless the objective limits them. The response times lack the quick failures.
    pub(super) response: Times,
    pub(super) service: Times,
}

impl<'a> Sample<'a> {
    pub(super) fn new(
        objective: &'a Objective,
        results: &'a BenchResults,
        periods: &'a Periods,
    ) -> Sample<'a> {
        let first_s = results.rows.iter().find(|row| !row.outside).map_or(f64::INFINITY, |row| row.t_s);
        Sample {
            objective,
            results,
            periods,
            first_s,
            span_s: first_s..f64::INFINITY,
            count: 0,
            failed: 0,
            unanswered: 0,
            left_out: 0,
            quick_failures: 0,
            cut_short: 0,
            slow_failures: 0,
            response: Times::default(),
            service: Times::default(),
        }
    }

    /// Takes the operations of a cell that belong to the sample. The rows after the load count, since they have the slowest ones.
    pub(super) fn offer(&mut self, cell: &Cell<'_>) {
        if !self.span_s.contains(&cell.row.t_s) || !self.objective.has_kind(cell.kind) {
            return;
        }
        let Some(op) = cell.row.ops.get(cell.kind) else { return };
        let count = |times: &[(u64, u64)]| times.iter().map(|(_, count)| count).sum::<u64>();
        // An open loop has operations of its own that show a stall of the warm-up. Those of the warm-up would be a biased sample.
        let age_s = cell.row.t_s + cell.row.length_s - self.first_s;
        let oldest_ns = if self.results.target_per_s.is_some() { ns(age_s) } else { u64::MAX };
        let (measured, of_warmup) =
            cell.response.split_at(cell.response.partition_point(|(ns, _)| *ns <= oldest_ns));
        let from_ns = self.periods.disturbed_from_ns(cell.row);
        let (calm, disturbed) = measured.split_at(measured.partition_point(|(ns, _)| *ns < from_ns));
        let response = match self.objective.period {
            Period::Whole => measured,
            Period::DuringFaults => disturbed,
            Period::OutsideFaults => calm,
        };
        // A cell does not tell which of its operations failed. Those that have met a fault are the likeliest.
        let own_part = |failed: u64| match self.objective.period {
            Period::Whole => failed,
            Period::DuringFaults => failed.min(count(disturbed)),
            Period::OutsideFaults => failed.saturating_sub(count(disturbed)),
        };
        let mut refused = 0;
        if op.failed > 0 {
            let unanswered = [Failure::Deadline, Failure::NotSent].map(|why| op.errors.get(&why.kind()));
            let unanswered: u64 = unanswered.into_iter().flatten().sum();
            refused = op.failed - unanswered;
            // Operations without an answer are the oldest ones.
            let earlier = unanswered.min(count(of_warmup));
            self.left_out += earlier;
            self.unanswered += own_part(unanswered - earlier);
            self.failed += own_part((op.failed - earlier).min(count(measured)));
        }
        self.count += count(response);
        if matches!(self.objective.bound, Bound::Percentile(..) | Bound::Mean(_) | Bound::Outage(_)) {
            let quick_before = self.quick_failures;
            self.take_response_times(response, shortest(cell.failed, refused).collect());
            let cut_short = op.errors.iter().filter(|(kind, _)| Failure::is_cut_short(kind));
            self.cut_short +=
                cut_short.map(|(_, count)| count).sum::<u64>().min(self.quick_failures - quick_before);
            // Service times serve as lower bounds, so a part of a cell gets the shortest ones.
            self.service.extend(shortest(cell.service, count(response)));
        }
    }

    fn take_response_times(&mut self, response: &[(u64, u64)], mut refusals: Times) {
        let limit_ms = match self.objective.bound {
            Bound::Percentile(_, limit_ms) | Bound::Mean(limit_ms) => limit_ms,
            Bound::Errors(_) | Bound::Rate(_) | Bound::Outage(_) => 0.0,
        };
        for &(ns, count) in response {
            let refused = refusals.take(ns, count);
            let quick = if to_ms(ns) < limit_ms { refused } else { 0 };
            self.quick_failures += quick;
            self.slow_failures += refused - quick;
            self.response.extend([(ns, count - quick)]);
        }
    }

    /// The rows after the warm-up, each with its successful and failed operations of the sample's kinds; `None` for a row of the
    /// other period.
    pub(super) fn rows(&self) -> impl Iterator<Item = (&'a Row, Option<[u64; 2]>)> {
        let rows = &self.results.rows;
        let [from, to] =
            [self.span_s.start, self.span_s.end].map(|t_s| rows.partition_point(|row| row.t_s < t_s));
        rows[from..to].iter().map(|row| {
            let ops = row.ops.iter().filter(|(kind, _)| self.objective.has_kind(kind));
            let sum = ops.fold([0, 0], |[ok, failed], (_, op)| [ok + op.ok, failed + op.failed]);
            (row, self.is_in_period(row, 0).then_some(sum))
        })
    }

    /// Whether an operation that has ended in this row after this time belongs to the objective's period.
    pub(super) fn is_in_period(&self, row: &Row, ns: u64) -> bool {
        match self.objective.period {
            Period::Whole => true,
            Period::DuringFaults => ns >= self.periods.disturbed_from_ns(row),
            Period::OutsideFaults => ns < self.periods.disturbed_from_ns(row),
        }
    }

    /// The longest time of the period without any request under way, in ms.
    pub(super) fn longest_idle_ms(&self) -> f64 {
        let lengths_s = self.rows().scan(0.0, |idle_s, (row, counts)| {
            let is_idle = counts.is_some() && !row.outside && row.ok + row.failed + row.in_flight_max == 0;
            *idle_s = if is_idle { *idle_s + row.length_s } else { 0.0 };
            Some(*idle_s)
        });
        lengths_s.fold(0.0, f64::max) * 1000.0
    }

    /// For example `500 operations (get, put) outside faults`.
    pub(super) fn describe(&self) -> String {
        let kinds: Vec<&str> = self
            .results
            .ops
            .keys()
            .map(String::as_str)
            .filter(|kind| self.objective.has_kind(kind))
            .collect();
        let period = match self.objective.period {
            Period::Whole => "",
            Period::DuringFaults => " during faults",
            Period::OutsideFaults => " outside faults",
        };
        let noun = if self.count == 1 { "operation" } else { "operations" };
        format!("{} {noun} ({}){period}", self.count, kinds.join(", "))
    }
}
