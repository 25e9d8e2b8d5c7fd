//! The coordinator of a load: divides it among the workers, starts them together, and merges their measurements.

use super::clock::Reading;
use super::crew::{Crew, Failures, first};
use super::history::{self, Seen};
use super::merge::Merge;
use super::protocol::{Assignment, Order, Report, StoreAccess};
use super::site::Site;
use crate::usage::cpu_s;
use checker::history::event::Header;
use load::{self, Bench, BenchResults, End, Interval, Part, PartResults, Row};
use run::failure::Failure;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::thread;
use std::time::{Duration, Instant};

/// Number of readings of each clock. The one with the shortest round trip counts.
const READINGS: usize = 5;
/// Time for the order to start to reach all workers, in addition to their round trips.
const LEAD: Duration = Duration::from_millis(300);
/// A worker that begins later than this after the start makes the result invalid.
const LATE_MAX: Duration = Duration::from_millis(100);
/// Name of the file with each worker's figures.
const FILE: &str = "workers.json";

/// Workers that generate one load after the other.
pub(crate) struct Team {
    crew: Crew,
    is_one_machine: bool,
    clocks: BTreeMap<usize, Reading>,
    /// Number of checked keys of the current load.
    checked_keys: u64,
    /// The workers whose final reads have failed.
    unread: Failures,
    /// Whether a worker has got as far as the store.
    may_have_written: bool,
}

/// The first line of the histories, and the number of checked keys.
pub(crate) type Recording = (Header, u64);

impl Team {
    pub(crate) fn start(site: &Site, stop: &AtomicBool) -> Result<Team, Failure> {
        let crew = Crew::start(site, stop)?;
        Ok(Team {
            crew,
            is_one_machine: site.is_local(),
            clocks: BTreeMap::new(),
            checked_keys: 0,
            unread: Failures::new(),
            may_have_written: false,
        })
    }

    /// Has the workers write the initial keys and get ready. [`Team::measure`] must follow.
    pub(crate) fn prepare(
        &mut self,
        bench: &Bench,
        store: &StoreAccess,
        recording: Option<Recording>,
        stop: &AtomicBool,
    ) -> Result<(), Failure> {
        let (plan, of, (header, keys)) = (&bench.plan, self.crew.len(), recording.unzip());
        let checked_keys = keys.unwrap_or(0);
        self.checked_keys = checked_keys;
        let assign = |index| {
            Some(Order::Assign(Box::new(Assignment {
                part: Part { index, of, checked_keys },
                store: store.clone(),
                header: header.clone().filter(|_| (index as u64) < checked_keys),
                workload: (*plan.workload).clone(),
                load: plan.load.clone(),
                warmup: bench.plan.warmup,
                duration: plan.duration,
                deadline: plan.deadline,
                interval: plan.interval,
                connections: plan.connections,
                threads: plan.workers,
                in_flight_max: plan.in_flight_max,
                seed: plan.seed,
            })))
        };
        // Separate orders: any worker may write a checked key before its owner begins the history.
        first(self.crew.exchange(assign, stop, |_, _, report| {
            self.may_have_written |= !matches!(report, Report::Failed(Failure::Usage(_)));
        }))?;
        self.read_clocks(stop)?;
        first(self.crew.exchange(|_| Some(Order::Arm), stop, |_, _, _| {})).inspect_err(|_| self.disarm())
    }

    /// Ends the wait of the workers that are ready to start.
    fn disarm(&mut self) {
        self.crew.stop();
        let start = |_| Some(Order::Start { at_ns: 0, is_open_ended: false });
        self.crew.exchange(start, &AtomicBool::new(false), |_, _, _| {});
    }

    fn read_clocks(&mut self, stop: &AtomicBool) -> Result<(), Failure> {
        self.clocks.clear();
        for _ in 0..READINGS {
            let asked = Instant::now();
            first(self.crew.exchange(
                |_| Some(Order::Clock),
                stop,
                |worker, arrived, report| {
                    let Report::Clock { now_ns } = report else { return };
                    let new = Reading {
                        asked,
                        round_trip: arrived.saturating_duration_since(asked),
                        worker_ns: *now_ns,
                    };
                    if self.clocks.get(&worker).is_none_or(|best| new.round_trip < best.round_trip) {
                        self.clocks.insert(worker, new);
                    }
                },
            ))?;
        }
        match (0..self.crew.len()).find(|worker| !self.clocks.contains_key(worker)) {
            Some(worker) => {
                Err(Failure::Unknown(format!("{} does not tell its clock", self.crew.name(worker))))
            }
            None => Ok(()),
        }
    }

    /// Runs the prepared load, like [`Bench::run`]. Also returns the flaws of the workers' generators.
    pub(crate) fn measure(
        &mut self,
        bench: &Bench,
        dir: Option<&Path>,
        results: BenchResults,
        (end, stop): (&End, &AtomicBool),
        each: impl FnMut(&Row),
    ) -> Result<(BenchResults, Vec<load::Flaw>), Failure> {
        let all = 0..self.crew.len();
        let bytes_before: Vec<u64> = all.clone().map(|worker| self.crew.received_bytes(worker)).collect();
        let mut ended = BTreeMap::new();
        let mut failures = Failures::new();
        let cpu_before_s = cpu_s();
        let outcome = bench.record_parts(all.len(), dir, results, (end, stop), each, |take| {
            (ended, failures) = self.drive(bench, end, stop, take)
        });
        let mut results =
            outcome.map_err(|error| Failure::Unknown(error.to_string())).inspect_err(|_| self.disarm())?;
        let parts: Vec<_> = ended.iter().map(|(worker, (part, _))| (self.crew.name(*worker), part)).collect();
        let flaws = results.judge_parts(&parts, self.is_one_machine);
        let late = ended.iter().filter(|(_, (_, late))| *late > LATE_MAX).map(|(worker, (_, late))| {
            let name = self.crew.name(*worker);
            let late_ms = late.as_millis();
            format!("{name}: began {late_ms} ms late; check the load of its machine and its network")
        });
        // First, because a search tells only one reason.
        results.invalid.splice(..0, failures.values().map(ToString::to_string).chain(late));
        if let Some(dir) = dir {
            let ms = |time: Duration| time.as_secs_f64() * 1000.0;
            let figures = |worker: usize| {
                json!({
                    "name": self.crew.name(worker),
                    "round_trip_ms": ms(self.clocks[&worker].round_trip),
                    "late_ms": ended.get(&worker).map(|(_, late)| ms(*late)),
                    "sent_bytes": self.crew.received_bytes(worker) - bytes_before[worker],
                    "generator": ended.get(&worker).map(|(part, _)| &part.generator),
                })
            };
            let file = json!({ "v": 1, "coordinator_cpu_s": cpu_s() - cpu_before_s, "workers": Vec::from_iter(all.map(figures)) });
            let written = secrets::write(dir.join(FILE), format!("{file:#}\n"));
            results.invalid.extend(written.err().map(|error| load::files_not_written(dir, &error)));
        }
        Ok((results, flaws))
    }

    /// Starts the workers, and passes on the sums of their intervals. Returns the results of those that came to the end, each
    /// with the delay of its start.
    fn drive(
        &mut self,
        bench: &Bench,
        end: &End,
        stop: &AtomicBool,
        take: &mut dyn FnMut(Interval),
    ) -> (BTreeMap<usize, (PartResults, Duration)>, Failures) {
        let slowest = self.clocks.values().map(|clock| clock.round_trip).max().unwrap_or_default();
        let start = Instant::now() + LEAD + 2 * slowest;
        let mut merge = Merge::new(self.crew.len(), bench.plan.workload.names().len());
        let mut ended = BTreeMap::new();
        let is_open_ended = end.time().is_none();
        let order = |worker| Some(Order::Start { at_ns: self.clocks[&worker].at(start), is_open_ended });
        let mut tell_end = is_open_ended.then(|| self.crew.interjector());
        let failures = thread::scope(|scope| {
            // The faults wait for it.
            scope.spawn(|| {
                thread::sleep(start.saturating_duration_since(Instant::now()));
                bench.plan.began.set(start)
            });
            self.crew.exchange(order, stop, |worker, _, report| {
                if let Some(after) = end.time()
                    && let Some(tell) = tell_end.take()
                {
                    tell(&Order::End { after });
                }
                if let Report::Interval(interval) = report {
                    merge.add(worker, interval);
                }
                if let Report::Generated { results, late_ns } = report {
                    ended.insert(worker, ((**results).clone(), Duration::from_nanos(*late_ns)));
                }
                if report.is_last() {
                    merge.end(worker);
                }
                std::iter::from_fn(|| merge.pop()).for_each(&mut *take);
            })
        });
        (ended, failures)
    }

    /// Has the workers read their checked keys.
    pub(crate) fn read_final(&mut self, stop: &AtomicBool) {
        let order = |worker| ((worker as u64) < self.checked_keys).then_some(Order::ReadFinal);
        self.unread = self.crew.exchange(order, stop, |_, _, _| {});
    }

    /// Fetches the workers' histories to `dir`, and adds the coordinator's `events`, whose times count from `origin`. Returns
    /// the name of each worker with checked keys, and the path of its history or why there is none.
    pub(crate) fn histories(
        &mut self,
        dir: &Path,
        events: &Path,
        origin: Instant,
    ) -> Vec<(String, Result<PathBuf, Failure>)> {
        let recorded = 0..self.crew.len().min(usize::try_from(self.checked_keys).unwrap_or(usize::MAX));
        let mut failures = std::mem::take(&mut self.unread);
        let has_history = |worker| recorded.contains(&worker) && !failures.contains_key(&worker);
        let unfetched =
            self.crew.fetch(dir, |worker| Vec::from_iter(has_history(worker).then(|| history::FILE.into())));
        failures.extend(unfetched);
        let one = |worker| {
            let name = self.crew.name(worker);
            let path = dir.join(Crew::folder(worker)).join(history::FILE);
            let completed = failures.remove(&worker).map_or(Ok(()), Err).and_then(|()| {
                Seen::read(events, origin)
                    .and_then(|seen| history::complete(&path, &seen, &self.clocks[&worker]))
                    .map_err(|error| Failure::Unknown(format!("{name}: {}: {error}", path.display())))
            });
            (name.to_owned(), completed.map(|()| path))
        };
        recorded.map(one).collect()
    }

    /// Has the first worker that can do it remove the keys below `prefix`.
    pub(crate) fn remove_keys(&mut self, store: &StoreAccess, prefix: &str) -> Result<(), Failure> {
        let mut removed = Ok(());
        if self.may_have_written {
            for chosen in 0..self.crew.len() {
                let order = |worker| {
                    (worker == chosen)
                        .then(|| Order::RemoveKeys { store: store.clone(), prefix: prefix.to_owned() })
                };
                removed = first(self.crew.exchange(order, &AtomicBool::new(false), |_, _, _| {}));
                // A usage error means that this worker cannot reach the store.
                if !self.crew.is_lost(chosen) && !matches!(removed, Err(Failure::Usage(_))) {
                    break;
                }
            }
        }
        removed
    }
}
