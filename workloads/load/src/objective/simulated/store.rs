//! A store whose behaviour follows from a seed, and the measurement of a load on it.

use crate::files::Cell;
use crate::http2::Failure;
use crate::interval::EVENT;
use crate::objective::judge::judge;
use crate::objective::{Judged, Measurement, Objective};
use crate::outage::timeline_of;
use crate::summary::{BenchResults, OpSummary, Quantiles, Row};
use crate::watchers::LAST_EVENTS_LIMIT;
use evidence::timeline::Outage;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::time::Duration;

// All times are in ms.
pub(super) const ROW: u64 = 250;
pub(super) const WARMUP: u64 = 1000;
pub(super) const END: u64 = 13_000;
/// The time between two requests.
pub(super) const EVERY: u64 = 50;
pub(super) const NEVER: u64 = u64::MAX / 4;
const MS: u64 = 1_000_000;

/// A request, or the event of a put.
#[derive(Clone, Copy, Debug)]
pub(super) struct Operation {
    pub(super) kind: &'static str,
    pub(super) due: u64,
    pub(super) lag: u64,
    /// The time that the store takes, whenever the client gives up.
    pub(super) takes: u64,
    pub(super) is_refused: bool,
    pub(super) deadline: u64,
}

impl Operation {
    pub(super) fn is_answered(&self) -> bool {
        self.takes < self.deadline
    }

    pub(super) fn is_ok(&self) -> bool {
        self.is_answered() && !self.is_refused
    }

    pub(super) fn service(&self) -> u64 {
        self.takes.min(self.deadline)
    }

    pub(super) fn end(&self) -> u64 {
        self.due + self.lag + self.service()
    }
}

/// A time in which the store misbehaves.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trouble {
    pub(super) from: u64,
    pub(super) until: u64,
    /// The start and the end of the fault that causes it.
    pub(super) fault: Option<[u64; 2]>,
    /// The share of the requests that it hits, in tenths.
    pub(super) tenths: u64,
    effect: Effect,
}

#[derive(Clone, Copy, Debug)]
enum Effect {
    Stall,
    Refusal,
    Loss,
}

#[derive(Clone, Debug)]
pub(super) struct Store {
    pub(super) operations: Vec<Operation>,
    pub(super) troubles: Vec<Trouble>,
    /// Whether it answers every request quickly, apart from its faults.
    pub(super) is_sound: bool,
    deadline: u64,
}

fn pick<T: Copy>(rng: &mut ChaCha8Rng, all: &[T]) -> T {
    *all.choose(rng).expect("there are some")
}

fn draw_trouble(rng: &mut ChaCha8Rng, from: u64, is_fault: bool) -> Trouble {
    let end = from + rng.random_range(200..1500);
    Trouble {
        from,
        until: end + pick(rng, &[0, 0, 0, 300, 1200, NEVER]),
        fault: is_fault.then_some([from, end]),
        tenths: pick(rng, &[3, 5, 10, 10]),
        effect: pick(rng, &[Effect::Stall, Effect::Refusal, Effect::Loss]),
    }
}

impl Store {
    pub(super) fn draw(rng: &mut ChaCha8Rng) -> Store {
        let mut troubles = Vec::new();
        for earliest in [2500, 7500].into_iter().take(rng.random_range(0..=2)) {
            let from = earliest + rng.random_range(0..2000);
            troubles.push(draw_trouble(rng, from, true));
        }
        let is_sound = rng.random_bool(0.4);
        if !is_sound && rng.random() {
            let from = rng.random_range(0..END);
            troubles.push(draw_trouble(rng, from, false));
        }
        let mut share = || if is_sound { 0.0 } else { pick(rng, &[0.0, 0.0, 0.01, 0.1]) };
        let [slow, refused, lost, lost_events] = [share(), share(), share(), share()];
        let lag_max = if is_sound { 0 } else { pick(rng, &[0, 0, 0, 30]) };
        let deadline = pick(rng, &[1000, 5000]);
        let has_watch = rng.random_bool(0.3);
        let mut operations = Vec::new();
        // A row does not tell whether its operations were due in the row before it.
        for number in (0..END / EVERY).filter(|number| !(WARMUP - ROW..WARMUP).contains(&(number * EVERY))) {
            let mut one = Operation {
                kind: pick(rng, &["put", "get"]),
                due: number * EVERY,
                lag: rng.random_range(0..=lag_max),
                takes: if rng.random_bool(slow) {
                    rng.random_range(50..3000)
                } else {
                    rng.random_range(1..20)
                },
                is_refused: rng.random_bool(refused),
                deadline,
            };
            let hits = |trouble: &&Trouble| {
                (trouble.from..trouble.until).contains(&(number * EVERY)) && number * 3 % 10 < trouble.tenths
            };
            for trouble in troubles.iter().filter(hits) {
                match trouble.effect {
                    Effect::Stall => one.takes += trouble.until - one.due,
                    Effect::Refusal => one.is_refused = true,
                    Effect::Loss => one.takes = NEVER,
                }
            }
            if rng.random_bool(lost) {
                one.takes = NEVER;
            }
            // Nor does it tell which of its operations were refused.
            one.is_refused &= one.due >= WARMUP;
            operations.push(one);
            if has_watch && one.kind == "put" && one.is_ok() {
                let takes = if rng.random_bool(lost_events) { NEVER } else { one.takes + 5 };
                operations.push(Operation {
                    kind: EVENT,
                    takes,
                    deadline: LAST_EVENTS_LIMIT.as_millis() as u64,
                    ..one
                });
            }
        }
        Store { operations, troubles, is_sound, deadline }
    }

    pub(super) fn judge(&self, objectives: &[Objective]) -> Vec<Judged> {
        let mut cells: BTreeMap<(usize, &str), Vec<Operation>> = BTreeMap::new();
        for one in &self.operations {
            cells.entry(((one.end() / ROW) as usize, one.kind)).or_default().push(*one);
        }
        let results = self.results(&cells);
        let timeline = timeline_of(results.rows.iter().filter(|row| !row.outside), |_| (ROW / EVERY) as f64);
        let deadline = Duration::from_millis(self.deadline);
        let measurement = Measurement {
            results: &results,
            proofs_s: &BTreeMap::new(),
            timeline: &timeline,
            flaws: &[],
            deadline,
        };
        let judged = judge(objectives, measurement, |offer| {
            for ((at, kind), ended) in &cells {
                let sorted = |time: fn(&Operation) -> u64| {
                    let mut times: Vec<_> = ended.iter().map(|one| (time(one) * MS, 1)).collect();
                    times.sort_unstable();
                    times
                };
                let [response, service] = [sorted(|one| one.end() - one.due), sorted(Operation::service)];
                let failures = ended.iter().filter(|one| !one.is_ok());
                let mut failed: Vec<_> = failures.map(|one| ((one.end() - one.due) * MS, 1)).collect();
                failed.sort_unstable();
                offer(&Cell {
                    row: &results.rows[*at],
                    kind,
                    response: &response,
                    service: &service,
                    failed: &failed,
                });
            }
            Ok(())
        });
        judged.expect("no file is read")
    }

    fn results(&self, cells: &BTreeMap<(usize, &str), Vec<Operation>>) -> BenchResults {
        let seconds = |ms: u64| ms as f64 / 1000.0;
        let last = self.operations.iter().map(Operation::end).fold(END - 1, u64::max);
        let row = |t| Row {
            t_s: seconds(t),
            length_s: seconds(ROW),
            outside: !(WARMUP..END).contains(&t),
            in_flight_max: 1,
            ..Row::default()
        };
        let mut results = BenchResults {
            rows: (0..=last).step_by(ROW as usize).map(row).collect(),
            measured_s: seconds(END - WARMUP),
            target_per_s: Some(1.0 / seconds(EVERY)),
            ..BenchResults::default()
        };
        for ((at, kind), ended) in cells {
            let row = &mut results.rows[*at];
            let is_measured = *at as u64 * ROW >= WARMUP;
            let sum = results.ops.entry((*kind).to_owned()).or_default();
            add(row.ops.entry((*kind).to_owned()).or_default(), ended);
            add(sum, if is_measured { ended } else { &[] });
            if *kind != EVENT {
                row.ok += row.ops[*kind].ok;
                row.failed += row.ops[*kind].failed;
                add(&mut results.all, if is_measured { ended } else { &[] });
            }
        }
        let measured = self.operations.iter().filter(|one| one.kind != EVENT && one.end() >= WARMUP);
        results.generator.lag = lag(measured.map(|one| one.lag).collect());
        let outage = |[start, end]: [u64; 2]| Outage {
            start_s: seconds(start),
            end_s: Some(seconds(end)),
            ..Outage::default()
        };
        results.faults = self.troubles.iter().filter_map(|trouble| trouble.fault).map(outage).collect();
        results
    }
}

fn add(sum: &mut OpSummary, ended: &[Operation]) {
    for one in ended {
        *if one.is_ok() { &mut sum.ok } else { &mut sum.failed } += 1;
        if !one.is_answered() {
            *sum.errors.entry(Failure::Deadline.kind()).or_default() += 1;
        }
    }
}

fn lag(mut all: Vec<u64>) -> Quantiles {
    all.sort_unstable();
    let at = |share: f64| all[(share * all.len() as f64).ceil() as usize - 1] as f64;
    Quantiles {
        count: all.len() as u64,
        mean_ms: all.iter().sum::<u64>() as f64 / all.len() as f64,
        p50_ms: at(0.5),
        p90_ms: at(0.9),
        p99_ms: at(0.99),
        p999_ms: at(0.999),
        p9999_ms: at(0.9999),
        max_ms: at(1.0),
    }
}
