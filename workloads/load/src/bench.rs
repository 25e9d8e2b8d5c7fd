//! A complete benchmark run: writes the initial keys, drives the store, and records the results.

use super::adapter::{ADAPTER_SUFFIX, Adapters};
use super::compactor::{Compactions, Compactor};
use super::cpu_meter::CpuMeter;
use super::drive::{Load, Plan, drive_part};
use super::end::End;
use super::files::{Journal, write_results};
use super::interval::{EVENT, Interval, Tally};
use super::mix::{Kind, Workload};
use super::objective::{Extent, Lookout};
use super::part::{Part, PartResults};
use super::preload::{PreloadError, preload};
use super::resources::{MachineUse, MonitoredServer, Sampler, Usage};
use super::summary::{ADAPTER_CLIENT, BenchResults, Collected, Machine, Row};
use super::watchers::Watchers;
use super::{store_drive, tasks};
use crate::outage::timeline_of;
use evidence::timeline::Timeline;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime};
use std::{fmt, io};

/// Beside a load in slices, the work on the rows and the readings of the servers would delay the requests of whichever system has its turn.
/// So both are put off for up to this many intervals, and this time.
const HELD_MAX: usize = 256;
const SLICED_SAMPLING: Duration = Duration::from_secs(3600);

/// The client that sends the requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Client {
    /// The raw HTTP/2 client of this crate.
    #[default]
    Raw,
    /// tonic's client, which most Rust programs would use.
    Tonic,
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Client::Raw => "raw",
            Client::Tonic => "tonic",
        })
    }
}

/// Configuration of a benchmark run.
#[derive(Clone, Debug)]
pub struct Bench {
    pub plan: Plan,
    /// The client that sends the requests.
    pub client: Client,
    /// Servers whose resource usage is recorded.
    pub watched: Vec<MonitoredServer>,
}

/// Why a run failed.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    #[error("the keys could not be written before the load: {0}")]
    Preload(#[from] PreloadError),
    /// The watches or the compactions beside the load could not start.
    #[error("{0}")]
    BackgroundTasks(String),
    #[error("the results cannot be written: {0}")]
    Files(io::Error),
}

impl From<io::Error> for BenchError {
    fn from(error: io::Error) -> BenchError {
        BenchError::Files(error)
    }
}

impl Bench {
    fn names(&self, adapters: Option<&Adapters>) -> Vec<&'static str> {
        let mut names = adapters.map_or_else(|| self.plan.workload.names(), |all| all.names(&self.plan));
        names.extend(self.plan.workload.watching.map(|_| EVENT));
        names
    }

    /// Runs the benchmark. If `dir` is given, the output files are written there. `results` contains the values that
    /// are known beforehand. Each row is passed on as soon as it is complete.
    ///
    /// # Errors
    /// See [`BenchError`]. Errors of the load itself are in the results instead.
    pub fn run(
        &self,
        dir: Option<&Path>,
        results: BenchResults,
        stop: &AtomicBool,
        each: impl FnMut(&Row),
    ) -> Result<(BenchResults, Interval), BenchError> {
        self.run_until(&self.plan.end(), None, dir, results, stop, each)
    }

    /// Like [`Bench::run`], with an end in place of the plan's duration, and through `adapters` if they are given.
    pub fn run_until(
        &self,
        end: &End,
        adapters: Option<&Adapters>,
        dir: Option<&Path>,
        results: BenchResults,
        stop: &AtomicBool,
        each: impl FnMut(&Row),
    ) -> Result<(BenchResults, Interval), BenchError> {
        let mut prepared = self.clone();
        prepared.prepare_through(adapters, stop)?;
        prepared.measure(adapters, dir, results, (end, stop), each, |due_events, take| match adapters {
            Some(adapters) => adapters.measure(&prepared.plan, end, stop, take),
            None => prepared.drive(due_events, end, stop, take),
        })
    }

    /// Writes the initial keys. A later [`Bench::run`] does not write them again.
    pub fn prepare(&mut self, stop: &AtomicBool) -> Result<(), BenchError> {
        self.prepare_through(None, stop)
    }

    /// Like [`Bench::prepare`], but through `adapters` if they are given. Then the plan's trace records the writes.
    pub fn prepare_through(
        &mut self,
        adapters: Option<&Adapters>,
        stop: &AtomicBool,
    ) -> Result<(), BenchError> {
        if self.plan.workload.preload {
            preload(&self.plan, adapters, Part::WHOLE, stop)?;
            let workload = Workload { preload: false, ..(*self.plan.workload).clone() };
            self.plan.workload = Arc::new(workload);
            self.plan.is_preloaded = true;
        }
        Ok(())
    }

    /// Writes one part of the initial keys, if the workload has any.
    pub fn prepare_part(&self, part: Part, stop: &AtomicBool) -> Result<(), BenchError> {
        let workload = &self.plan.workload;
        if !workload.preload || workload.key_count <= part.index as u64 {
            return Ok(());
        }
        Ok(preload(&self.plan, None, Part { checked_keys: 0, ..part }, stop)?)
    }

    /// Generates one part of a load of [`Kind::Calls`], without watches. `begin` waits for time 0 of the schedule, and
    /// returns it. The first part does the compactions.
    pub fn run_part(
        &self,
        part: Part,
        begin: impl FnOnce() -> Instant,
        (end, stop): (&End, &AtomicBool),
        mut each: impl FnMut(Interval),
    ) -> Result<PartResults, BenchError> {
        let background = (part.index == 0).then(|| BackgroundTasks::start(&self.plan)).transpose()?;
        let mut collected = self.collector(self.names(None));
        let plan =
            Plan { is_preloaded: self.plan.is_preloaded || self.plan.workload.preload, ..self.plan.clone() };
        drive_part(&plan, part, Box::new(begin), &Arc::default(), end, stop, &mut |interval| {
            collected.count(&interval);
            each(interval);
        });
        let results = BenchResults { machine: Machine::here(), ..BenchResults::default() };
        Ok(PartResults {
            compactions: background.map(|background| background.stop(0).1).unwrap_or_default(),
            stopped_for_quota: self.plan.refusal(),
            generator: collected.finish(results, &self.client.to_string()).generator,
        })
    }

    /// Like [`Bench::run`], for a load that other processes generate in `parts` parts. `drive` passes on the sums of
    /// their intervals, in order.
    pub fn record_parts(
        &self,
        parts: usize,
        dir: Option<&Path>,
        results: BenchResults,
        until: (&End, &AtomicBool),
        each: impl FnMut(&Row),
        drive: impl FnOnce(&mut dyn FnMut(Interval)),
    ) -> Result<BenchResults, BenchError> {
        let mut all = self.clone();
        all.plan.workers *= parts;
        Arc::make_mut(&mut all.plan.workload).compact_every = None;
        Ok(all.measure(None, dir, results, until, each, |_, take| drive(take))?.0)
    }

    /// The service during the measured rows. A closed loop is expected to go on at its median rate.
    pub fn timeline(&self, rows: &[Row]) -> Timeline {
        let measured = || rows.iter().filter(|row| !row.outside);
        // Clients that are answered together leave short rows empty, so the median is that of seconds.
        let rows_per_s = (1.0 / self.plan.interval.as_secs_f64()).round().max(1.0) as usize;
        let served: Vec<u64> = measured().map(|row| row.ok).collect();
        let means =
            served.chunks(rows_per_s).map(|second| second.iter().sum::<u64>() as f64 / second.len() as f64);
        let mut counts: Vec<f64> = means.filter(|mean| *mean > 0.0).collect();
        counts.sort_unstable_by(f64::total_cmp);
        timeline_of(measured(), |row| match &self.plan.load {
            Load::Open { shape, .. } => shape.count_at(row.t_s + row.length_s) - shape.count_at(row.t_s),
            Load::Closed { .. } => counts.get(counts.len() / 2).copied().unwrap_or_default(),
        })
    }

    fn extent(&self) -> Extent {
        let Plan { load, warmup, duration, deadline, may_be_extended, .. } = &self.plan;
        let [warmup_s, end_s, deadline_s] = [warmup, duration, deadline].map(Duration::as_secs_f64);
        let due = match load {
            Load::Open { shape, .. } => Some(shape.count_at(end_s) - shape.count_at(warmup_s)),
            Load::Closed { .. } => None,
        };
        Extent { warmup_s, end_s, deadline_s, due, may_be_extended: *may_be_extended }
    }

    fn collector(&self, names: Vec<&'static str>) -> Collected {
        let length_s = self.plan.interval.as_secs_f64();
        let first = (self.plan.warmup.as_secs_f64() / length_s).ceil() as u64;
        let end = (self.plan.duration.as_secs_f64() / length_s) as u64;
        Collected::new(names, length_s, first, end, self.plan.workers)
    }

    fn measure(
        &self,
        adapters: Option<&Adapters>,
        dir: Option<&Path>,
        results: BenchResults,
        (end, stop): (&End, &AtomicBool),
        mut each: impl FnMut(&Row),
        drive: impl FnOnce(&Arc<AtomicU64>, &mut dyn FnMut(Interval)),
    ) -> Result<(BenchResults, Interval), BenchError> {
        let names = self.names(adapters);
        let journal = dir.map(|dir| Journal::create(dir, names.clone(), SystemTime::now(), &results.started));
        let mut journal = journal.transpose()?;
        let mut collected = self.collector(names.clone());
        let mut written = Ok(());
        let due_events = Arc::default();
        let background = BackgroundTasks::start(&self.plan)?;
        let is_sliced = self.plan.slices.is_some();
        let find = adapters.map(Adapters::find_process);
        let mut meter = is_sliced.then(|| CpuMeter::new(&self.watched, find.as_ref()));
        let period = if is_sliced { SLICED_SAMPLING } else { Sampler::PERIOD };
        let sampler = Sampler::follow(self.watched.clone(), find, period);
        let mut lookout = self.plan.objective.as_ref().map(|slo| Lookout::new(slo.parts(), self.extent()));
        let mut stopped_for_objective = None;
        let machine = MachineUse::now();
        let mut add = |collected: &mut Collected, interval: Interval| {
            collected.end_at(end.seconds());
            let row = collected.add(&interval);
            each(row);
            if stopped_for_objective.is_none()
                && let Some(missed) = lookout.as_mut().and_then(|lookout| lookout.add(&interval, &names, row))
            {
                stopped_for_objective = Some(missed.to_owned());
                // The next interval has begun, and is completed.
                end.set(Duration::from_secs_f64(row.t_s + 2.0 * row.length_s) + Duration::from_micros(1));
            }
            if let Some(journal) = &mut journal
                && written.is_ok()
            {
                written = journal.add(&interval, row);
            }
        };
        let mut held = Vec::new();
        drive(&due_events, &mut |mut interval| {
            if let Some(watchers) = &background.watchers {
                interval.push_watch_tally(watchers.take());
            }
            interval.cpu = meter.as_mut().and_then(CpuMeter::read);
            held.push(interval);
            if !is_sliced || held.len() == HELD_MAX {
                held.drain(..).for_each(|interval| add(&mut collected, interval));
            }
        });
        let machine = machine.since();
        let mut servers = sampler.stop();
        held.into_iter().for_each(|interval| add(&mut collected, interval));
        if is_sliced {
            servers.values_mut().for_each(|seen| stretch(seen, end.seconds()));
        }
        let due_events = if stop.load(Ordering::Relaxed) { 0 } else { due_events.load(Ordering::Relaxed) };
        let (last_events, compactions, error) = background.stop(due_events);
        if let Some(events) = last_events.filter(|events| !events.response.is_empty()) {
            let now_s = self.plan.began.get().map_or(0.0, |began| began.elapsed().as_secs_f64());
            let mut interval = Interval::new(collected.index_after_load(now_s), names.len() - 1);
            interval.push_watch_tally(events);
            add(&mut collected, interval);
        }
        let sum = collected.sum.clone();
        let names = collected.names.clone();
        let client = match adapters {
            Some(adapters) if adapters.has_driver() => "driver".to_owned(),
            Some(_) => ADAPTER_CLIENT.to_owned(),
            None => self.client.to_string(),
        };
        let mut results = collected.finish(results, &client);
        results.invalid.extend(error);
        results.add_compactions(&compactions);
        results.is_sliced = is_sliced;
        results.stopped_for_objective = stopped_for_objective;
        results.stopped_for_quota = self.plan.refusal();
        results.partial = stop.load(Ordering::Relaxed) || results.stopped_for_quota.is_some();
        results.target_per_s = match &self.plan.load {
            Load::Open { shape, .. } => {
                let from = self.plan.warmup.as_secs_f64();
                let to = end.seconds();
                Some((shape.count_at(to) - shape.count_at(from)) / (to - from).max(f64::EPSILON))
            }
            Load::Closed { .. } => None,
        };
        let done = results.rows.iter().map(|row| row.ok + row.failed).sum::<u64>();
        results.server_cpu_us_per_op = cpu_us_per_op(&servers, done);
        let servers_s: f64 = servers.values().map(|seen| Usage::grown(seen, |usage| usage.cpu_s)).sum();
        results.others_share = machine.others(servers_s);
        results.servers = servers;
        if let Some(dir) = dir {
            let written = written.and_then(|()| write_results(dir, &results, &sum, &names));
            results.invalid.extend(written.err().map(|error| files_not_written(dir, &error)));
        }
        Ok((results, sum))
    }

    /// Not generic, so that the generator is optimised with this crate.
    fn drive(
        &self,
        due_events: &Arc<AtomicU64>,
        end: &End,
        stop: &AtomicBool,
        take: &mut dyn FnMut(Interval),
    ) {
        match (self.plan.workload.kind, self.client) {
            (Kind::Calls, Client::Raw) => {
                drive_part(&self.plan, Part::WHOLE, Box::new(Instant::now), due_events, end, stop, take);
            }
            (Kind::Calls, Client::Tonic) | (Kind::KeepAlive | Kind::Replay { .. }, _) => {
                tasks::drive(&self.plan, due_events, end, stop, take);
            }
            (Kind::Store, _) => store_drive::drive(&self.plan, stop, take),
        }
    }
}

/// Message for results that could not be saved. The measurements are still printed.
pub fn files_not_written(dir: &Path, error: &io::Error) -> String {
    format!("the files in {} are not whole: {error}", dir.display())
}

struct BackgroundTasks {
    watchers: Option<Watchers>,
    compactor: Option<Compactor>,
}

impl BackgroundTasks {
    fn start(plan: &Plan) -> Result<BackgroundTasks, BenchError> {
        let workload = &plan.workload;
        let watchers = workload.watching.map(|watching| Watchers::start(&plan.endpoints, workload, watching));
        let watchers = watchers.transpose().map_err(BenchError::BackgroundTasks)?;
        let compactor =
            workload.compact_every.map(|every| Compactor::start(plan.endpoints[0].clone(), every));
        let compactor = compactor.transpose().map_err(BenchError::BackgroundTasks)?;
        Ok(BackgroundTasks { watchers, compactor })
    }

    /// Waits for the events that are due. Returns the late and missing ones, the compactions, and the error if the watches failed.
    fn stop(self, due_events: u64) -> (Option<Tally>, Compactions, Option<String>) {
        let compactions = self.compactor.map(Compactor::stop).unwrap_or_default();
        let Some(watchers) = self.watchers else { return (None, compactions, None) };
        (Some(watchers.take_last(due_events)), compactions, watchers.error())
    }
}

/// Puts the readings on the clock of a load in slices, which has ended at `end_s`.
fn stretch(seen: &mut [Usage], end_s: f64) {
    let factor = seen.last().map_or(1.0, |last| end_s / last.t_s);
    seen.iter_mut().for_each(|usage| usage.t_s *= factor);
}

/// CPU time of all servers, without adapters, per operation, in µs; `None` if it is unknown.
fn cpu_us_per_op(servers: &BTreeMap<String, Vec<Usage>>, done: u64) -> Option<f64> {
    let servers = servers.iter().filter(|(name, _)| !name.ends_with(ADAPTER_SUFFIX));
    let used_s: f64 = servers.map(|(_, seen)| Usage::grown(seen, |usage| usage.cpu_s)).sum();
    (used_s > 0.0 && done > 0).then(|| used_s * 1e6 / done as f64)
}
