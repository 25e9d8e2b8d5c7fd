//! Objectives that must hold in every window of time, such as `p99{every=10s}<50ms`. An operation belongs to the windows in which it ends.

use super::decision::{Decision, Measurement, Outcome};
use super::periods::Periods;
use super::response_time::rank;
use super::sample::Sample;
use super::syntax::{Bound, Objective};
use crate::files::Cell;
use crate::summary::Row;
use evidence::timeline::ns;
use std::collections::VecDeque;

/// So many windows overlap, so that no border halves a bad spell.
const OVERLAP: usize = 4;

/// Decides on the operations of one sample.
type Decide = fn(&Sample<'_>, Measurement<'_>) -> Decision;

/// The number of rows in a window, and from the start of one window to that of the next.
pub(super) fn rows_and_step(window_ms: f64, row_s: f64) -> [usize; 2] {
    let rows = (window_ms / 1000.0 / row_s).round().max(1.0) as usize;
    [rows, rows.div_ceil(OVERLAP)]
}

pub(super) struct Windows<'a> {
    measurement: Measurement<'a>,
    decide: Decide,
    /// In the order of time, each with the end of its last row. Each is decided once the cells have passed it, which bounds the memory.
    open: VecDeque<(Sample<'a>, f64)>,
    decided: usize,
    /// With the figure by which it is the worst.
    worst: Option<(Decision, f64)>,
}

impl<'a> Windows<'a> {
    /// `None` for an objective without windows.
    pub(super) fn new(
        objective: &'a Objective,
        measurement: Measurement<'a>,
        periods: &'a Periods,
        decide: Decide,
    ) -> Option<Windows<'a>> {
        let window_ms = objective.window_ms?;
        let rows: Vec<&Row> = measurement.results.rows.iter().filter(|row| !row.outside).collect();
        let [length, step] = rows_and_step(window_ms, rows.first()?.length_s);
        let window = |first: usize| {
            let mut sample = Sample::new(objective, measurement.results, periods);
            // The last window has the operations that end after the load.
            sample.span_s = rows[first].t_s..rows.get(first + length).map_or(f64::INFINITY, |row| row.t_s);
            (sample, rows[first].t_s + length as f64 * rows[first].length_s)
        };
        let firsts =
            rows.len().checked_sub(length).into_iter().flat_map(|last| (0..last).step_by(step).chain([last]));
        Some(Windows { measurement, decide, open: firsts.map(window).collect(), decided: 0, worst: None })
    }

    /// The cells come in the order of time.
    pub(super) fn offer(&mut self, cell: &Cell<'_>) {
        self.close_before(cell.row.t_s);
        let begun = self.open.iter_mut().take_while(|(sample, _)| sample.span_s.start <= cell.row.t_s);
        begun.for_each(|(sample, _)| sample.offer(cell));
    }

    fn close_before(&mut self, t_s: f64) {
        while let Some((sample, end_s)) = self.open.pop_front_if(|(sample, _)| sample.span_s.end <= t_s) {
            let is_whole = sample.rows().all(|(_, counts)| counts.is_some());
            let (mut decision, badness) = match sample.objective.bound {
                Bound::Rate(least) if is_whole => rate(least, &sample, end_s, self.measurement),
                Bound::Rate(_) => continue,
                // The operations of a stall count where they end.
                _ if sample.count == 0 => continue,
                _ => ((self.decide)(&sample, self.measurement), badness(&sample)),
            };
            // The rest of a window that a fault cuts may be too short to decide.
            if !is_whole && decision.outcome == Outcome::Undecided {
                continue;
            }
            self.decided += 1;
            if self
                .worst
                .as_ref()
                .is_none_or(|(worst, most)| (decision.outcome, badness) > (worst.outcome, *most))
            {
                decision.figure += &format!(", from {:.1} to {end_s:.1} s", sample.span_s.start);
                self.worst = Some((decision, badness));
            }
        }
    }

    /// The decision on the worst window.
    pub(super) fn finish(mut self) -> Decision {
        self.close_before(f64::INFINITY);
        let Some((worst, _)) = self.worst else {
            return Decision::new(
                Outcome::Undecided,
                "the run had no such window with operations; raise --time-limit",
            );
        };
        Decision { figure: format!("in the worst of {} windows, {}", self.decided, worst.figure), ..worst }
    }
}

fn badness(sample: &Sample<'_>) -> f64 {
    match sample.objective.bound {
        Bound::Percentile(percent, _) => sample.response.at_ms(rank(percent, sample.response.len())),
        Bound::Mean(_) => sample.response.mean_ms(),
        Bound::Errors(_) | Bound::Rate(_) | Bound::Outage(_) => sample.failed as f64 / sample.count as f64,
    }
}

/// Unlike the whole load, a window may end far fewer operations than were due in it.
fn rate(least: f64, sample: &Sample<'_>, end_s: f64, measurement: Measurement<'_>) -> (Decision, f64) {
    let results = measurement.results;
    let length_s = end_s - sample.span_s.start;
    let ok: u64 =
        sample.rows().filter(|(row, _)| !row.outside).filter_map(|(_, counts)| Some(counts?[0])).sum();
    let per_s = ok as f64 / length_s;
    let of_kinds = results.ops.iter().filter(|(kind, _)| sample.objective.has_kind(kind));
    let share = of_kinds.map(|(_, op)| op.ok + op.failed).sum::<u64>() as f64
        / (results.all.ok + results.all.failed).max(1) as f64;
    let due_per_s = share * measurement.timeline.between(ns(sample.span_s.start), ns(end_s)).due / length_s;
    let lag_ms = results.generator.lag.max_ms;
    let doubt = if let Some(remedy) = sample.objective.ambiguity() {
        Some(remedy.to_owned())
    } else if per_s >= least || results.target_per_s.is_none() {
        None
    } else if due_per_s < least {
        Some(format!("only {due_per_s:.1} were due per second, so raise --rate"))
    } else {
        let delayed_per_s = due_per_s * lag_ms / 1000.0 / length_s;
        (per_s + delayed_per_s >= least).then(|| format!("the generator was up to {lag_ms:.0} ms late"))
    };
    let outcome = match doubt {
        Some(_) => Outcome::Undecided,
        None if per_s >= least => Outcome::Met,
        None => Outcome::Missed,
    };
    let decision = Decision::new(outcome, format!("{per_s:.1} operations succeeded per second"));
    (Decision { remarks: doubt.into_iter().collect(), ..decision }, -per_s)
}
