//! The operations of a benchmark that an objective is about.

use super::syntax::{Objective, Period};
use crate::interval::{add, histogram};
use crate::summary::{BenchResults, Row};
use hdrhistogram::Histogram;

pub(super) struct Sample<'a> {
    objective: &'a Objective,
    results: &'a BenchResults,
    pub(super) response: Histogram<u64>,
    pub(super) service: Histogram<u64>,
}

/// The counts of a sample's rows.
#[derive(Default)]
pub(super) struct Counts {
    pub(super) ok: u64,
    pub(super) failed: u64,
    /// Without the time after the last due operation.
    pub(super) ok_in_time: u64,
    pub(super) measured_s: f64,
    /// The least and the greatest length of the longest time without a success. A row does not tell when its successes came.
    pub(super) silence_s: [f64; 2],
}

impl<'a> Sample<'a> {
    pub(super) fn new(objective: &'a Objective, results: &'a BenchResults) -> Sample<'a> {
        Sample { objective, results, response: histogram(), service: histogram() }
    }

    /// Takes an interval of the histogram log, if it belongs to the sample.
    pub(super) fn offer(&mut self, tag: &str, start_s: f64, times: &Histogram<u64>) {
        let Some((name, sort)) = tag.rsplit_once('-') else { return };
        let rows = &self.results.rows;
        // The log rounds its times to ms.
        let row = rows.get(rows.partition_point(|row| row.t_s + row.length_s / 2.0 < start_s));
        let is_of_kind =
            self.objective.kind.as_ref().map_or(name != crate::bench::EVENT, |kind| kind == name);
        if is_of_kind && row.is_some_and(|row| self.has(row)) {
            add(if sort == "service" { &mut self.service } else { &mut self.response }, times);
        }
    }

    /// The rows after the load count, since they have the slowest operations.
    fn has(&self, row: &Row) -> bool {
        let is_warm_up =
            self.results.rows.iter().find(|row| !row.outside).is_none_or(|first| row.t_s < first.t_s);
        !is_warm_up
            && match self.objective.period {
                Period::Whole => true,
                Period::DuringFaults => self.is_disturbed(row),
                Period::OutsideFaults => !self.is_disturbed(row),
            }
    }

    /// A fault lasts until the load has recovered from it. It is recorded only after its proof, so the row before it counts too, and so does
    /// a later row with an operation that was due meanwhile.
    fn is_disturbed(&self, row: &Row) -> bool {
        let faults = &self.results.faults;
        faults.iter().any(|fault| {
            let later_starts =
                faults.iter().map(|other| other.start_s).filter(|start_s| *start_s > fault.start_s);
            let until_s = match fault.end_s.zip(fault.recovery_s) {
                Some((end_s, recovery_s)) => end_s + recovery_s,
                None => later_starts.fold(f64::INFINITY, f64::min).max(fault.end_s.unwrap_or(f64::INFINITY)),
            };
            fault.start_s < row.t_s + 2.0 * row.length_s && row.t_s - row.response.max_ms / 1000.0 <= until_s
        })
    }

    pub(super) fn counts(&self) -> Counts {
        let mut counts = Counts::default();
        let mut silent_s = 0.0;
        for row in &self.results.rows {
            if !self.has(row) {
                silent_s = 0.0;
                continue;
            }
            let of_kind = self.objective.kind.as_ref().map(|kind| row.ops.get(kind));
            let [ok, failed] =
                of_kind.map_or([row.ok, row.failed], |op| op.map_or([0; 2], |op| [op.ok, op.failed]));
            counts.ok += ok;
            counts.failed += failed;
            if !row.outside {
                counts.ok_in_time += ok;
                counts.measured_s += row.length_s;
                silent_s = if ok == 0 { silent_s + row.length_s } else { 0.0 };
                let least_s = counts.silence_s[0].max(silent_s);
                counts.silence_s = [least_s, least_s + 2.0 * row.length_s];
            }
        }
        counts
    }
}
