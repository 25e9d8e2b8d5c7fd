//! Notices during a load that an objective can no longer be met, however well the store serves from then on.
//!
//! It counts only what the generator's lag cannot explain. The judge still decides, on the shorter load.

use super::implied;
use super::response_time::{operations_needed, rank};
use super::syntax::{Bound, Objective, Period};
use super::windows::rows_and_step;
use crate::http2::Failure;
use crate::interval::{EVENT, Interval};
use crate::summary::{BenchResults, Row};
use crate::times::to_ms;

/// A load that ends within this time anyway goes on, for the sake of its other figures.
const SAVED_S_MIN: f64 = 10.0;
/// By then, each node has had requests.
const MEASURED_S_MIN: f64 = 1.0;

/// A load as it is planned. Times count from the start of its warm-up.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Extent {
    pub warmup_s: f64,
    pub end_s: f64,
    /// The timeout of a request.
    pub deadline_s: f64,
    /// The number of operations after the warm-up; `None` for a closed loop.
    pub due: Option<f64>,
    pub may_be_extended: bool,
}

/// The operations of an objective's kinds, from the end of the warm-up to the end of a row.
#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    ok: u64,
    count: u64,
    /// The number of those that speak against the objective; for the mean, the sum of their service times in ms.
    cost: f64,
}

pub(crate) struct Lookout {
    /// Each with its sums before the first row, and after each.
    objectives: Vec<(Objective, Vec<Sums>)>,
    /// Until then, a request without an answer may be one of the warm-up, which no objective counts.
    settled_s: f64,
    warmup_s: f64,
    end_s: f64,
    /// The most operations that the whole load can have, if there is such a number.
    total: Option<u64>,
    lag_ms: f64,
    is_closed: bool,
}

impl Lookout {
    pub(crate) fn new(written: &[Objective], extent: Extent) -> Lookout {
        let Extent { warmup_s, end_s, deadline_s, due, may_be_extended } = extent;
        // Random arrivals may exceed their rate.
        let total = if may_be_extended { None } else { due.map(|due| (due + 4.0 * due.sqrt()) as u64) };
        // The failures of a fault are the reason for the bench, so only a written limit ends it.
        let implied =
            if may_be_extended { Vec::new() } else { implied::errors(written, &BenchResults::default()) };
        let all = written
            .iter()
            .chain(&implied)
            .filter(|one| one.period == Period::Whole && one.ambiguity().is_none());
        Lookout {
            objectives: all.map(|one| (one.clone(), vec![Sums::default()])).collect(),
            settled_s: if warmup_s > 0.0 { warmup_s + deadline_s } else { -1.0 },
            warmup_s,
            end_s,
            total,
            lag_ms: 0.0,
            is_closed: due.is_none(),
        }
    }

    /// Takes the next interval, whose tallies have these names. Returns the objective for which the load should end.
    pub(crate) fn add(&mut self, interval: &Interval, names: &[&str], row: &Row) -> Option<&str> {
        if row.outside {
            return None;
        }
        self.lag_ms = self.lag_ms.max(to_ms(interval.lag.max()));
        let names = interval.names.as_deref().unwrap_or(names);
        let is_settled = row.t_s > self.settled_s;
        for (objective, history) in &mut self.objectives {
            let mut sums = history[history.len() - 1];
            for (_, tally) in names.iter().zip(&interval.tallies).filter(|(kind, _)| objective.has_kind(kind))
            {
                let unanswered =
                    [Failure::Deadline, Failure::NotSent].iter().filter_map(|why| tally.errors.get(why));
                let doubtful: u64 = if is_settled { 0 } else { unanswered.sum() };
                let service = &tally.service;
                sums.ok += tally.ok;
                sums.count += tally.ok + tally.failed();
                sums.cost += match objective.bound {
                    Bound::Percentile(_, limit_ms) if to_ms(service.max()) >= limit_ms => {
                        service.count_between((limit_ms * 1e6) as u64, service.max()).saturating_sub(doubtful)
                            as f64
                    }
                    Bound::Mean(_) if doubtful == 0 => service.mean() / 1e6 * service.len() as f64,
                    Bound::Errors(_) => (tally.failed() - doubtful) as f64,
                    Bound::Outage(_) => {
                        f64::from(self.is_closed || row.failed + row.in_flight_max + row.backlog_max > 0)
                    }
                    Bound::Percentile(..) | Bound::Mean(_) | Bound::Rate(_) => 0.0,
                };
            }
            history.push(sums);
        }
        let now_s = row.t_s + row.length_s;
        if now_s - self.warmup_s < MEASURED_S_MIN || self.end_s - now_s < SAVED_S_MIN {
            return None;
        }
        let mut all = self.objectives.iter();
        all.find(|(one, history)| self.is_lost(one, history, row.length_s)).map(|(one, _)| one.text.as_str())
    }

    fn is_lost(&self, objective: &Objective, history: &[Sums], row_s: f64) -> bool {
        let rows = history.len() - 1;
        let since = |earlier: usize| {
            let [then, now] = [history[rows - earlier], history[rows]];
            Sums { ok: now.ok - then.ok, count: now.count - then.count, cost: now.cost - then.cost }
        };
        let whole = since(rows);
        // A store that has served nothing gets another verdict.
        if whole.ok == 0 {
            return false;
        }
        let (sums, total) = match objective.window_ms.map(|ms| rows_and_step(ms, row_s)) {
            Some([length, step]) if rows >= length && (rows - length).is_multiple_of(step) => {
                (since(length), Some(since(length).count))
            }
            Some(_) => return false,
            // Each operation may have many events.
            None if objective.has_kind(EVENT) => (whole, None),
            None => (whole, self.total),
        };
        match objective.bound {
            Bound::Percentile(100.0, _) | Bound::Errors(0.0) => sums.cost > 0.0,
            Bound::Percentile(percent, _) => {
                sums.count >= operations_needed(percent)
                    && total.is_some_and(|total| sums.cost > (total - rank(percent, total)) as f64)
            }
            Bound::Mean(most) | Bound::Errors(most) => {
                total.is_some_and(|total| sums.cost > most * total as f64)
            }
            Bound::Rate(least) => match objective.window_ms {
                Some(window_ms) => (sums.ok as f64) < least * (window_ms - self.lag_ms) / 1000.0,
                None => total.is_some_and(|total| {
                    let needed = least * (self.end_s - self.warmup_s);
                    needed <= total as f64 && (total.saturating_sub(sums.count - sums.ok) as f64) < needed
                }),
            },
            // A rare kind may not have been asked for.
            Bound::Outage(limit_ms) => {
                let silent = ((limit_ms + self.lag_ms) / 1000.0 / row_s).ceil() as usize + 1;
                objective.kind.is_none()
                    && rows >= silent
                    && since(silent).ok == 0
                    && since(silent).cost > since(silent - 1).cost
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::parse;
    use super::*;

    const MS: u64 = 1_000_000;

    /// A load of 100 puts per second for 100 s. From the second 10 on, `count` of them end in each second, with these times in ms, and
    /// `failed` of those fail. Returns the second in which the load ends early.
    fn stop_of(text: &str, [count, lag, service, failed]: [u64; 4]) -> Option<u64> {
        let extent = Extent {
            warmup_s: 0.0,
            end_s: 100.0,
            deadline_s: 5.0,
            due: Some(10_000.0),
            may_be_extended: false,
        };
        let mut lookout = Lookout::new(&parse(text).unwrap(), extent);
        (0..20).find(|second| {
            let [count, lag, service, failed] =
                if *second < 10 { [100, 0, 1, 0] } else { [count, lag, service, failed] };
            let mut interval = Interval::new(*second, 1);
            for number in 0..count {
                let outcome =
                    if number < failed { Err(Failure::of_adapter(11)) } else { Ok(Default::default()) };
                interval.record(0, 0, Some(lag * MS), (lag + service) * MS, &outcome);
            }
            let row = Row { t_s: *second as f64, length_s: 1.0, in_flight_max: 1, ..Row::default() };
            lookout.add(&interval, &["put"], &row).is_some()
        })
    }

    #[test]
    fn load_ends_when_no_later_service_can_meet_the_objective() {
        let slow = [100, 0, 50, 0];
        for (text, trouble, second) in [
            ("max<10ms", slow, Some(10)),
            ("p95<10ms", slow, Some(15)),
            ("p50<10ms", slow, None),
            ("p50{every=4s}<10ms", slow, Some(12)),
            ("mean<2ms", slow, Some(13)),
            ("max<10ms", [100, 50, 1, 0], None),
            ("p50<1s", [100, 0, 1, 1], Some(10)),
            ("errors<1%", [100, 0, 1, 30], Some(13)),
            ("errors<5%", [100, 0, 1, 30], None),
            ("outage<3s", [0; 4], Some(13)),
            ("rate{every=2s}>40", [0; 4], Some(11)),
        ] {
            assert_eq!(stop_of(text, trouble), second, "{text}");
        }
    }
}
