//! The times during faults, and whether the store has recovered from each of them.

use super::decision::{Decision, Measurement, Outcome};
use super::syntax::{Bound, Objective, Period};
use crate::summary::Row;
use evidence::timeline::{NORMAL, Timeline, ns};

/// A store has missed if it has not recovered after this time without faults, unless an objective allows a longer outage.
const PATIENCE_S: f64 = 5.0;
/// Some faults have an effect before the moment that they record as their cause.
const LEAD_S: f64 = 0.25;
/// The least share of the due operations that an objective can ask of a recovered store.
const EXPECTED_MIN: f64 = 0.01;

/// A fault with its recovery. Times are in s from the start of the load.
#[derive(Clone)]
struct Span {
    name: String,
    /// When the fault may have had its first effect.
    start_s: f64,
    /// The recovery, or else the next fault.
    until_s: f64,
    /// Both without their margins.
    core_s: [f64; 2],
    /// The time without faults in which the store did not recover; `None` if it did.
    in_vain_s: Option<f64>,
}

#[derive(Clone)]
pub(super) struct Periods {
    /// In the order of their starts.
    spans: Vec<Span>,
    patience_s: f64,
    /// The time from which a store failed again, if it had recovered from the last fault.
    relapse_s: Option<f64>,
}

impl Periods {
    pub(super) fn new(written: &[Objective], measurement: Measurement<'_>) -> Periods {
        let results = measurement.results;
        let mut timeline = measurement.timeline.clone();
        let expected = expected_share(written, results.target_per_s);
        timeline.demands.iter_mut().for_each(|demand| demand.due *= expected);
        let starts_s: Vec<f64> = results.faults.iter().map(|fault| fault.start_s).collect();
        let load_end_s = timeline.end_ns as f64 / 1e9;
        let spans = results.faults.iter().map(|fault| {
            let later = starts_s.iter().copied().filter(|start_s| *start_s > fault.start_s);
            let next_s = later.fold(f64::INFINITY, f64::min);
            let end_s = fault.end_s.unwrap_or(f64::INFINITY);
            let horizon_s = next_s.min(load_end_s);
            let recovery_s = timeline.outage(fault.start_s, fault.end_s, &starts_s).recovery_s;
            let by_rate_s =
                recovery_s.map(|recovery_s| end_of_normal_row(&timeline, &results.rows, end_s + recovery_s));
            let by_successes_s = match results.target_per_s {
                // The rate of a closed loop may change for good, for example with the leader.
                None => only_successes_from_s(&results.rows, end_s, horizon_s),
                Some(_) => None,
            };
            let recovered_s = by_rate_s.into_iter().chain(by_successes_s).reduce(f64::min);
            let until_s = match (recovered_s, results.target_per_s) {
                (Some(recovered_s), Some(_)) => {
                    end_of_backlog_s(measurement.timeline, &results.rows, recovered_s)
                }
                (Some(recovered_s), None) => recovered_s,
                (None, _) => next_s.max(end_s),
            };
            Span {
                name: format!("the {} at {:.1} s", fault.fault, fault.start_s),
                start_s: fault.start_s - measurement.proofs_s.get(&fault.number).unwrap_or(&0.0) - LEAD_S,
                until_s,
                core_s: [
                    fault.start_s,
                    recovery_s.map_or(until_s, |recovery_s| until_s.min(end_s + recovery_s)),
                ],
                in_vain_s: recovered_s.is_none().then(|| (horizon_s - end_s).max(0.0)),
            }
        });
        let mut spans: Vec<Span> = spans.collect();
        spans.sort_by(|one, other| one.start_s.total_cmp(&other.start_s));
        // A burst of late answers can pass for a normal second, so the later half of the remaining time must confirm it.
        let recovered_s = spans.last().filter(|span| span.in_vain_s.is_none()).map(|span| span.until_s);
        let relapse_s = recovered_s
            .map(|recovered_s| recovered_s.midpoint(load_end_s))
            .filter(|from_s| fails_from(*from_s, &timeline, &results.rows, expected));
        Periods { spans, patience_s: patience_s(written), relapse_s }
    }

    /// The margins keep a fault's effects out of the other period, but their healthy operations dilute a short fault.
    pub(super) fn without_margins(&self) -> Periods {
        let mut narrow = self.clone();
        for span in &mut narrow.spans {
            [span.start_s, span.until_s] = span.core_s;
        }
        narrow
    }

    /// An operation that ends in this row has met a fault if it took at least this time, in ns. That is 0 for a row during a fault.
    pub(super) fn disturbed_from_ns(&self, row: &Row) -> u64 {
        let begun = self.spans.iter().filter(|span| span.start_s < row.t_s + row.length_s);
        begun.map(|span| ns((row.t_s - span.until_s).max(0.0))).min().unwrap_or(u64::MAX)
    }

    /// `None` for a load without faults.
    pub(super) fn recovery(&self) -> Option<Decision> {
        let last = self.spans.last()?;
        let in_vain_s = |spans: &[Span]| spans.iter().filter_map(|span| span.in_vain_s).sum::<f64>();
        let series = || self.spans.split(|span| span.in_vain_s.is_none());
        let describe = |spans: &[Span]| {
            format!(
                "the store did not recover from {} in {:.1} s without faults",
                spans[0].name,
                in_vain_s(spans)
            )
        };
        let (outcome, figure, remark) = if let Some(spans) =
            series().find(|spans| in_vain_s(spans) >= self.patience_s)
        {
            (Outcome::Missed, describe(spans), Some("if it is only slow, raise the limit for `outage`"))
        } else if last.in_vain_s.is_some()
            && let Some(spans) = series().next_back()
        {
            (Outcome::Undecided, describe(spans), Some("then the load ended, so raise --time-limit"))
        } else if let Some(relapse_s) = self.relapse_s {
            let figure =
                format!("the store served again after {}, but failed after {relapse_s:.1} s", last.name);
            (Outcome::Undecided, figure, Some("a limit for `errors{outside-faults}` judges these failures"))
        } else {
            let recovered = self.spans.iter().filter(|span| span.in_vain_s.is_none()).count();
            let all = self.spans.len();
            (
                Outcome::Met,
                format!("the store recovered from {recovered} of {all} faults before the next one"),
                None,
            )
        };
        Some(Decision {
            remarks: remark.map(str::to_owned).into_iter().collect(),
            ..Decision::new(outcome, figure)
        })
    }
}

/// The time without faults after which a store that has not recovered has missed.
pub(crate) fn patience_s(written: &[Objective]) -> f64 {
    let outages_s = written.iter().filter_map(|one| match one.bound {
        Bound::Outage(limit_ms) => Some(limit_ms / 1000.0),
        _ => None,
    });
    outages_s.fold(PATIENCE_S, f64::max)
}

/// The share of the due operations that the objectives ask for outside of faults.
fn expected_share(written: &[Objective], due_per_s: Option<f64>) -> f64 {
    let shares =
        written.iter().filter(|one| one.period != Period::DuringFaults).filter_map(|one| match one.bound {
            _ if one.ambiguity().is_some() => None,
            Bound::Errors(most) => Some(1.0 - most),
            Bound::Rate(least) if one.kind.is_none() => Some(least / due_per_s?),
            _ => None,
        });
    shares.fold(1.0, f64::min).max(EXPECTED_MIN)
}

/// A recovery is the start of a second that is normal as a whole, so the store may still stall in its first rows.
fn end_of_normal_row(timeline: &Timeline, rows: &[Row], recovered_s: f64) -> f64 {
    let end_s = |row: &Row| row.t_s + row.length_s;
    let is_normal = |row: &&Row| {
        let demand = timeline.between(ns(row.t_s), ns(end_s(row)));
        demand.served > 0.0 && demand.served >= NORMAL * demand.due
    };
    let later = &rows[rows.partition_point(|row| end_s(row) <= recovered_s)..];
    later.iter().find(is_normal).map_or(recovered_s, |row| end_s(row).min(recovered_s + 1.0))
}

/// A store that serves clearly more in each second than is due still works off the backlog of the fault.
fn end_of_backlog_s(timeline: &Timeline, rows: &[Row], recovered_s: f64) -> f64 {
    let is_catching_up = |at: &usize| {
        let from_s = rows[*at].t_s;
        let second = rows[*at..].iter().take_while(|row| !row.outside && ns(row.t_s) < ns(from_s + 1.0));
        let ok: u64 = second.map(|row| row.ok).sum();
        // Requests that end in a second were not all due in it.
        ok as f64 * NORMAL > timeline.between(ns(from_s), ns(from_s + 1.0)).due + 1.0
    };
    let later = rows.partition_point(|row| ns(row.t_s) < ns(recovered_s))..rows.len();
    later.take_while(is_catching_up).last().map_or(recovered_s, |at| rows[at].t_s + rows[at].length_s)
}

/// Whether too many of the operations from this time on have failed. Successes after the end of the load count, so a stall is harmless.
fn fails_from(from_s: f64, timeline: &Timeline, rows: &[Row], expected_share: f64) -> bool {
    let rows = &rows[rows.partition_point(|row| row.t_s + row.length_s <= from_s)..];
    let Some(first) = rows.first().filter(|row| !row.outside) else { return false };
    let [ok, failed] =
        rows.iter().fold([0.0; 2], |[ok, failed], row| [ok + row.ok as f64, failed + row.failed as f64]);
    // The failures alone prove nothing: those of the fault itself end as late as the deadline.
    let due = timeline.between(ns(first.t_s), timeline.end_ns).due;
    ok < NORMAL * due.min(expected_share * (ok + failed))
}

/// When a store has begun to serve without any failure up to the end of a time, for at least a second. The second after its first
/// success still belongs to the fault. The successes must go on, but those of a slow store may be far apart.
fn only_successes_from_s(rows: &[Row], from_s: f64, to_s: f64) -> Option<f64> {
    let rows = rows.iter().filter(|row| row.t_s >= from_s && row.t_s + row.length_s <= to_s);
    let failed_s = rows.clone().rfind(|row| row.failed > 0).map_or(0.0, |row| row.t_s + row.length_s);
    let served = rows.filter(|row| row.ok > 0 && row.t_s + row.length_s > failed_s);
    let served_s: Vec<f64> = served.map(|row| row.t_s + row.length_s).collect();
    let pause_s = served_s.array_windows().map(|[one, next]| next - one).fold(1.0, f64::max);
    let goes_on = to_s - failed_s >= 1.0 && to_s - served_s.last()? <= pause_s;
    goes_on.then(|| to_s.min(served_s[0] + 1.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One row a second: `s` has a success, `f` a failure, and `.` nothing.
    fn recovered_s(seconds: &str) -> Option<f64> {
        let rows = seconds.bytes().zip(0..).map(|(mark, second)| Row {
            t_s: f64::from(second),
            length_s: 1.0,
            ok: u64::from(mark == b's'),
            failed: u64::from(mark == b'f'),
            ..Row::default()
        });
        only_successes_from_s(&rows.collect::<Vec<_>>(), 0.0, seconds.len() as f64)
    }

    #[test]
    fn slow_closed_loop_is_outside_faults_once_it_only_succeeds() {
        assert_eq!(
            ["ffssss", "sf.s..s..", "sssssf", "fss...", "f....."].map(recovered_s),
            [Some(4.0), Some(5.0), None, None, None]
        );
    }
}
