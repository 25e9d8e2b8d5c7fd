//! The service that the rows of a benchmark show.

use super::summary::Row;
use evidence::timeline::{Demand, STEP_NS, Timeline, ns};

/// Maximum number of response times that stand for the responses of a row.
const ANSWERS_PER_ROW: u64 = 100;

/// Spreads the counts of each row evenly over its time. `due` gives the number of operations that were due in a row.
pub(super) fn timeline_of<'a>(
    rows: impl IntoIterator<Item = &'a Row>,
    due: impl Fn(&Row) -> f64,
) -> Timeline {
    let mut timeline = Timeline::default();
    for row in rows {
        let spread = |count: u64| (0..count).map(move |n| ns(row.t_s) + ns(row.length_s) * n / count);
        let due = due(row);
        // An excess that chance does not explain comes from the backlog, and must not hide the outage before it.
        let served = (row.ok as f64).min(due + 3.0 * due.sqrt());
        let steps = (ns(row.length_s) / STEP_NS).max(1);
        let demand = |at_ns| Demand { at_ns, due: due / steps as f64, served: served / steps as f64 };
        timeline.demands.extend(spread(steps).map(demand));
        timeline.answers.extend(spread(row.ok.min(ANSWERS_PER_ROW)));
        timeline.end_ns = ns(row.t_s + row.length_s);
    }
    timeline
}

#[cfg(test)]
mod tests {
    use super::*;
    use evidence::timeline::Outage;

    /// Rows of a quarter of a second.
    fn rows(ok: &[u64]) -> Vec<Row> {
        let row =
            |(at, ok): (usize, &u64)| Row { t_s: at as f64 / 4.0, length_s: 0.25, ok: *ok, ..Row::default() };
        ok.iter().enumerate().map(row).collect()
    }

    fn outage(start_s: f64, end_s: f64, ok: &[u64]) -> Outage {
        timeline_of(&rows(ok), |_| 100.0).outage(start_s, Some(end_s), &[])
    }

    #[test]
    fn outage_counts_operations_lost_until_recovery() {
        let outage = outage(1.0, 2.0, &[100, 100, 100, 100, 50, 0, 0, 0, 0, 80, 100, 100, 100, 100]);
        assert_eq!((outage.silence_s, outage.recovery_s, outage.lost), (1.005, Some(0.2), 430.0));
    }

    #[test]
    fn burst_from_the_backlog_does_not_hide_a_late_recovery() {
        let outage = outage(0.5, 1.0, &[100, 100, 0, 0, 0, 0, 0, 600, 100, 100, 100, 100]);
        assert_eq!(outage.recovery_s, Some(0.6));
    }

    #[test]
    fn outage_without_recovery_has_no_recovery_time() {
        let never = outage(0.5, 1.0, &[100, 100, 0, 0, 0, 0, 50, 50]);
        assert_eq!((never.recovery_s, never.silence_s), (None, 1.0));
        let untouched = outage(1.0, 1.5, &[100; 12]);
        assert_eq!((untouched.recovery_s, untouched.lost, untouched.silence_s), (Some(0.0), 0.0, 0.0025));
    }
}
