//! Shrinks a failing run by replaying it with less.
//!
//! A candidate is a run with fewer workloads, faults, operations or processes, or less time. It is executed again,
//! several times if necessary, unless it is on virtual time. It replaces the run if it shows the
//! same mistake. Faults are removed in halves, then in quarters, and so on down to single ones (Zeller and
//! Hildebrandt, delta debugging).

use crate::episodes::{Episode, episodes_of, forget_unused_rate, set_episodes};
use cluster::faults::{PlanFile, PlanLine};
use generator::Rate;
use harness::duration;
use judge::{Conclusion, DoubtKind, Results, WorkloadResult};
use run::failure::Failure;
use run::folder::{RecordedPlan, RunFolder};
use run::request::Concurrency;
use run::runner::Stop;
use run::trial;
use run::trial::{Order, Pool, Width};
use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Lower limits for the duration, the rate and the number of processes.
const TIME_MIN: Duration = Duration::from_secs(2);
const RATE_MIN: u64 = 20;
const PROCESSES_MIN: u64 = 2;
/// Load after the last fault, whose effect may take some time to show.
const AFTERMATH: Duration = Duration::from_secs(2);

/// The parameters of a run to execute.
#[derive(Clone, Debug, PartialEq)]
struct Candidate {
    workloads: Vec<String>,
    lines: Vec<PlanLine>,
    /// The steps, if a search has drawn them.
    episodes: Vec<Episode>,
    time: Duration,
    rate: u64,
    processes: u64,
}

#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Executions of a candidate before it counts as one that does not fail.
    pub tries: u32,
    pub budget: Duration,
    pub width: Width,
}

impl Candidate {
    fn size(&self) -> String {
        let Candidate { lines, episodes, time, rate, processes, .. } = self;
        if episodes.is_empty() {
            format!(
                "under {} faults for {}, {rate} per s by {processes} processes",
                lines.len(),
                duration::format(*time)
            )
        } else {
            format!("with {} steps", self.steps())
        }
    }

    fn steps(&self) -> usize {
        self.episodes.iter().flat_map(Episode::steps).count()
    }
}

/// The original run.
fn whole(results: &Results, RecordedPlan { request, file }: &RecordedPlan) -> Candidate {
    Candidate {
        workloads: results.workloads.iter().map(|workload| workload.name.clone()).collect(),
        lines: file.lines.iter().filter(|line| line.outcome["result"] != "not_reached").cloned().collect(),
        episodes: episodes_of(request),
        time: Duration::from_secs_f64(results.run.time_limit_s),
        rate: results.run.rate_per_s,
        processes: results.run.concurrency as u64,
    }
}

/// The run with a single workload, at that workload's rate, with the duration and the faults of its phase.
fn alone(whole: &Candidate, results: &Results, workload: &WorkloadResult) -> Candidate {
    let phases = results.workloads.iter().map(|workload| workload.phase).max().unwrap_or(1);
    let phases = u32::try_from(phases.max(1)).unwrap_or(u32::MAX);
    let lines = whole.lines.iter().filter(|line| line.phase == workload.phase).cloned();
    let first = |mut line: PlanLine| {
        line.phase = 1;
        line
    };
    Candidate {
        workloads: vec![workload.name.clone()],
        lines: lines.map(first).collect(),
        time: whole.time / phases,
        rate: workload.rate_per_s.max(1),
        ..whole.clone()
    }
}

/// The run without all that began after its anomaly. On virtual time, that leaves the events before it as they were.
fn until_anomaly(whole: &Candidate, results: &Results) -> Option<Candidate> {
    let [_, end_s] = results.clearest_anomaly()?.2.span_s.filter(|_| whole.workloads.len() == 1)?;
    let time = whole.time.min(Duration::from_secs(end_s.ceil() as u64).max(TIME_MIN));
    let lines = whole.lines.iter().filter(|line| (line.planned.start_ms as f64) < end_s * 1e3);
    Some(Candidate { lines: lines.cloned().collect(), time, ..whole.clone() })
}

pub struct Shrinker {
    tries: u32,
    /// If it is set, each try is printed too.
    pub(super) on_smaller: Option<fn(&Path)>,
    folder: PathBuf,
    header: Vec<String>,
    finding: Results,
    end: Instant,
    pub(super) trials: u32,
    /// Each run is tagged with the index of its candidate.
    pool: Pool<usize>,
    whole: Candidate,
    /// Each failing workload alone, and the run up to its anomaly.
    starts: Vec<Candidate>,
    /// The smallest failing candidate, and the folder and results of its run.
    best: Candidate,
    pub(super) smallest: Option<(PathBuf, Results)>,
}

impl Shrinker {
    /// The runs go into `folder`.
    pub fn new(
        results: &Results,
        plan: &RecordedPlan,
        folder: PathBuf,
        limits: Limits,
        stop: &Stop,
    ) -> Shrinker {
        let whole = whole(results, plan);
        let is_exact = results.is_virtual() && results.exactness().is_none_or(|(is_exact, _)| is_exact);
        let failing = results.workloads.iter().filter(|workload| workload.verdict == Conclusion::Anomaly);
        Shrinker {
            tries: if is_exact { 1 } else { limits.tries },
            on_smaller: None,
            folder,
            header: plan.file.header.args.clone(),
            finding: results.clone(),
            end: Instant::now() + limits.budget,
            trials: 0,
            pool: Pool::new(limits.width, stop),
            starts: failing
                .map(|workload| alone(&whole, results, workload))
                .chain(until_anomaly(&whole, results).filter(|_| is_exact))
                .filter(|one| *one != whole && whole.episodes.is_empty())
                .collect(),
            best: whole.clone(),
            whole,
            smallest: None,
        }
    }

    /// Replays the run up to `most` times, within a third of the budget. Returns the numbers of failures and of replays. A
    /// rare failure gives each candidate more tries.
    pub fn count_failures(&mut self, most: u32) -> Result<(u32, u32), Failure> {
        let until = Instant::now() + self.end.saturating_duration_since(Instant::now()) / 3;
        let mut orders = self.orders(std::slice::from_ref(&self.whole), most, until)?;
        let (mut failures, mut replays) = (0, 0);
        while let Some((order, trial)) = self.pool.next(|| orders.next()) {
            if let Ok(trial) = trial
                && trial.results.doubts.iter().all(|doubt| doubt.kind != DoubtKind::Interrupted)
            {
                replays += 1;
                failures += u32::from(trial.results.shares_anomaly(&self.finding));
            }
            trial::remove(&order.out);
        }
        self.tries = self.tries.max(replays / failures.max(1));
        Ok((failures, replays))
    }

    /// Also interrupts the runs in progress when the budget ends.
    pub(super) fn keep_time(&mut self) {
        self.pool.end_at(self.end);
    }

    /// Tries the likely parts of the run. Returns whether one fails.
    pub(super) fn try_parts(&mut self) -> Result<bool, Failure> {
        self.try_each(&self.starts.clone())
    }

    /// The same for a run that is not known to fail again.
    pub(super) fn try_parts_and_whole(&mut self) -> Result<bool, Failure> {
        self.try_each(&[self.starts.clone(), vec![self.whole.clone()]].concat())
    }

    pub(super) fn reduce(&mut self) -> Result<(), Failure> {
        if !self.best.episodes.is_empty() {
            return self.fewer_episodes();
        }
        self.fewer_faults()?;
        self.less_of_the_rest()
    }

    /// Removes episodes as long as the run still fails. The first one stays, since it gives the roles.
    fn fewer_episodes(&mut self) -> Result<(), Failure> {
        let mut chunk = self.best.episodes.len() / 2;
        while chunk > 0 && !self.is_over() {
            let (opening, episodes) = self.best.episodes.split_at(1);
            let candidate =
                |rest: Vec<Episode>| Candidate { episodes: [opening, &rest].concat(), ..self.best.clone() };
            let candidates: Vec<Candidate> = without_each(episodes, chunk).map(candidate).collect();
            if !self.try_each(&candidates)? {
                chunk /= 2;
            }
        }
        Ok(())
    }

    /// The number of steps of the best candidate, if it has any.
    pub(super) fn steps(&self) -> Option<usize> {
        (!self.best.episodes.is_empty()).then(|| self.best.steps())
    }

    /// Removes faults as long as the run still fails: all, all of one name, or a part of the plan.
    fn fewer_faults(&mut self) -> Result<(), Failure> {
        let mut parts = 2;
        let mut none = Some(Vec::new());
        while !self.best.lines.is_empty() && !self.is_over() {
            let lines = &self.best.lines;
            let chunk = lines.len().div_ceil(parts);
            let without_part = without_each(lines, chunk);
            let names: BTreeSet<_> =
                lines.iter().map(|line| line.planned.fault).filter(|_| parts == 2).collect();
            let without_name = names
                .into_iter()
                .map(|name| lines.iter().filter(|line| line.planned.fault != name).cloned().collect());
            let mut candidates = Vec::new();
            for lines in none
                .take()
                .into_iter()
                .chain(without_part.chain(without_name).filter(|lines| !lines.is_empty()))
            {
                let candidate = Candidate { lines, ..self.best.clone() };
                if !candidates.contains(&candidate) {
                    candidates.push(candidate);
                }
            }
            if self.try_each(&candidates)? {
                parts = parts.saturating_sub(1).max(2);
            } else if chunk == 1 {
                break;
            } else {
                parts *= 2;
            }
        }
        Ok(())
    }

    /// Reduces time, rate and processes as long as the run still fails.
    fn less_of_the_rest(&mut self) -> Result<(), Failure> {
        let last_ms = self.best.lines.iter().map(|line| line.planned.end_ms()).max();
        let needed = (Duration::from_millis(last_ms.unwrap_or(0)) + AFTERMATH).max(TIME_MIN);
        let steps: [&dyn Fn(Candidate) -> Candidate; 4] = [
            &|c| Candidate { time: needed.min(c.time), ..c },
            &|c| Candidate { time: whole_seconds(c.time / 2).max(needed).min(c.time), ..c },
            &|c| Candidate { rate: (c.rate / 2).max(RATE_MIN).min(c.rate), ..c },
            &|c| Candidate { processes: (c.processes / 2).max(PROCESSES_MIN).min(c.processes), ..c },
        ];
        for step in steps {
            while let Some(smaller) = Some(step(self.best.clone())).filter(|next| *next != self.best) {
                if !self.try_each(&[smaller])? {
                    break;
                }
            }
        }
        Ok(())
    }

    fn is_over(&self) -> bool {
        Instant::now() >= self.end
    }

    /// Executes the candidates until one shows the same mistake, and makes that the best one.
    fn try_each(&mut self, candidates: &[Candidate]) -> Result<bool, Failure> {
        let mut orders = self.orders(candidates, self.tries, self.end)?;
        while let Some((order, trial)) = self.pool.next(|| orders.next()) {
            self.trials += 1;
            let results = match trial {
                Ok(trial) => trial.results,
                Err(usage @ Failure::Usage(_)) => return Err(usage),
                Err(Failure::Unknown(_)) => Results { verdict: Conclusion::Unknown, ..Results::default() },
            };
            let failed = results.shares_anomaly(&self.finding);
            if self.on_smaller.is_some() {
                self.tell(&candidates[order.tag], &results, failed)?;
            }
            if !failed {
                trial::remove(&order.out);
                continue;
            }
            self.pool.cancel();
            self.on_smaller.inspect(|notify| notify(&order.out));
            self.best = candidates[order.tag].clone();
            if let Some((previous, _)) = self.smallest.replace((order.out, results)) {
                trial::remove(&previous);
            }
            return Ok(true);
        }
        Ok(false)
    }

    /// The runs of the candidates in turn, as far as they begin in time.
    fn orders(
        &self,
        candidates: &[Candidate],
        tries: u32,
        until: Instant,
    ) -> Result<impl Iterator<Item = Order<usize>> + use<>, Failure> {
        let mut all = Vec::new();
        for (at, candidate) in candidates.iter().enumerate() {
            let plan = self.folder.join("plans").join(at.to_string());
            fs::create_dir_all(&plan)?;
            let mut file = PlanFile::new(self.header.clone());
            file.lines.clone_from(&candidate.lines);
            file.write(&plan)?;
            let mut request = RunFolder::at(&plan).replay()?;
            request.series.is_of_search = true;
            request.load.workload = Some(candidate.workloads.join("+"));
            request.load.time_limit = Some(candidate.time);
            request.load.rate = Some(Rate::new(candidate.rate).unwrap_or(Rate::ZERO));
            request.load.concurrency = Some(Concurrency::InAll(candidate.processes as usize));
            if !candidate.episodes.is_empty() {
                forget_unused_rate(&mut request);
                set_episodes(&mut request, &candidate.episodes);
            }
            all.push((at, request, candidate.time + trial::OVERHEAD));
        }
        let (folder, earlier) = (self.folder.clone(), self.trials);
        let runs = all
            .into_iter()
            .cycle()
            .take(candidates.len() * tries as usize)
            .take_while(move |_| Instant::now() < until);
        Ok(runs.zip(1..).map(move |((tag, request, limit), number)| Order {
            request,
            out: folder.join(format!("{earlier}-{number}")),
            limit,
            is_alone: false,
            tag,
        }))
    }

    fn tell(&self, candidate: &Candidate, outcome: &Results, failed: bool) -> io::Result<()> {
        let line = format!(
            "try {}: {} {}: {}",
            self.trials,
            candidate.workloads.join(","),
            candidate.size(),
            if failed { "fails".to_string() } else { format!("{}, not as before", outcome.verdict) }
        );
        writeln!(secrets::stderr(), "{line}")
    }
}

/// The items without each chunk. Later ones are left out first, because the anomaly often happens before them.
fn without_each<T: Clone>(items: &[T], chunk: usize) -> impl Iterator<Item = Vec<T>> {
    let starts = (0..items.len()).step_by(chunk).rev();
    starts.map(move |start| [&items[..start], &items[items.len().min(start + chunk)..]].concat())
}

fn whole_seconds(time: Duration) -> Duration {
    Duration::from_secs(time.as_secs())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(phase: usize, start_ms: u64) -> PlanLine {
        let line = serde_json::json!({
            "phase": phase, "number": 0, "fault": "kill-one", "start_ms": start_ms, "duration_ms": 500, "choice": 1,
        });
        serde_json::from_value(line).unwrap()
    }

    fn workload(name: &str, phase: usize, rate_per_s: u64) -> WorkloadResult {
        WorkloadResult { name: name.into(), phase, rate_per_s, ..WorkloadResult::default() }
    }

    #[test]
    fn single_workload_keeps_its_faults_and_rate() {
        let results = Results {
            workloads: vec![workload("kv", 1, 300), workload("set", 2, 100)],
            ..Results::default()
        };
        let whole = Candidate {
            workloads: vec!["kv".into(), "set".into()],
            lines: vec![line(1, 5), line(2, 7), line(2, 9)],
            episodes: Vec::new(),
            time: Duration::from_secs(30),
            rate: 300,
            processes: 9,
        };
        let set = alone(&whole, &results, &results.workloads[1]);
        assert_eq!(set.workloads, vec!["set".to_string()]);
        assert_eq!(set.rate, 100);
        assert_eq!(set.time, Duration::from_secs(15));
        assert_eq!(set.lines, [line(1, 7), line(1, 9)]);
        assert_eq!(alone(&whole, &results, &results.workloads[0]).lines, [line(1, 5)]);
    }
}
