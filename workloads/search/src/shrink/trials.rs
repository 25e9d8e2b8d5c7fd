//! Tries candidates. Each run has a new seed, so that no candidate is fitted to one schedule.

use super::draft::{Draft, REPEATS, STEPS_MAX, played_in_turn};
use super::failing::FailingRun;
use super::rate::Reliability;
use crate::doubt::has_doubt;
use crate::episode_run::EpisodeRun;
use cluster::faults::PlanFile;
use evidence::steps::{Executed, Reach};
use judge::{DoubtKind, Results, Signature};
use report::StatusLine;
use run::failure::Failure;
use run::folder::RunFolder;
use run::request::Request;
use run::runner::varied;
use run::trial;
use run::trial::{Order, Pool};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::task::Poll;
use std::time::{Duration, Instant};

const SEEDS: u64 = 3;
/// The last run on virtual time is executed up to three times, and then compared with others.
pub(super) const LAST_EXECUTIONS: u32 = 7;
/// A guess at the time of one play of a candidate. A cluster plays for as long as this number of its starts.
const PLAY: Duration = Duration::from_secs(3);
const STARTS: u32 = 3;

/// What a candidate must do to be kept.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Way {
    /// It fails under three seeds in a row. That needs virtual time, where a try is cheap.
    Reliably,
    /// It fails in one of several plays. Candidates run side by side, and share a cluster whose start is dear.
    Once,
}

/// A run that has ended by itself. Its files go with it, unless it is kept.
pub(super) struct Run {
    pub(super) folder: PathBuf,
    pub(super) results: Results,
    pub(super) trail: Vec<Executed>,
    request: Request,
    is_kept: bool,
}

/// A candidate with the runs in which it has failed.
pub(super) struct Hit {
    pub(super) draft: Draft,
    pub(super) runs: Vec<Run>,
    /// Whether no other candidate can have helped it.
    pub(super) was_alone: bool,
}

impl Run {
    pub(super) fn keep(mut self) -> (PathBuf, Results) {
        self.is_kept = true;
        (self.folder.clone(), std::mem::take(&mut self.results))
    }

    /// Those of its anomalies, with the settings that do not have their defaults.
    pub(super) fn signatures(&self) -> Vec<Signature> {
        let varied = varied(&self.request).unwrap_or_default();
        let settings: BTreeSet<String> =
            varied.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let all = self.results.decisive_signatures().into_iter();
        all.map(|(_, seen)| Signature { settings: settings.clone(), ..seen }).collect()
    }

    /// The line of the step during which the wrong answer came; beyond all lines if there is none.
    pub(super) fn last_needed_line(&self) -> usize {
        let span_s = self.results.clearest_anomaly().and_then(|(.., anomaly)| anomaly.span_s);
        let step = span_s.and_then(|[_, end_s]| self.trail.iter().find(|step| step.ended_s > Some(end_s)));
        step.map_or(usize::MAX, |step| step.line)
    }

    /// Whether it has reached each step at least once. Otherwise a sound store would most likely get `unknown`.
    fn has_reached_all(&self) -> bool {
        let Some(lost) = self.trail.iter().position(|step| step.result == Reach::Unreached) else {
            return true;
        };
        self.trail[..lost].iter().any(|earlier| earlier.line == self.trail[lost].line)
            && self.trail[lost].ended_s.is_some()
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        if !self.is_kept {
            trial::remove(&self.folder);
        }
    }
}

pub(super) struct Trials<'a> {
    finding: &'a Results,
    folder: PathBuf,
    pool: Pool<usize>,
    status: StatusLine,
    pub(super) way: Way,
    /// The end of the time for all tries.
    pub(super) end: Instant,
    /// How often a candidate that must fail once is played, for each of its repetitions.
    pub(super) plays: u32,
    pub(super) on_smaller: Option<fn(&Path)>,
    pub(super) count: u64,
    /// Of the latest run that has shown the finding: the real time of its start, and of all of it.
    pub(super) start_up: Duration,
    pub(super) pace: Duration,
    /// Whether any run has got answers. Until then, the reason why one could not begin.
    pub(super) has_served: bool,
    pub(super) refusal: Option<Failure>,
    /// The anomalies of all runs that have shown the finding, with their settings.
    pub(super) signs: Vec<Signature>,
    /// The candidates that have passed.
    rejected: Vec<Draft>,
}

impl<'a> Trials<'a> {
    pub(super) fn new(
        run: &'a FailingRun,
        way: Way,
        mut pool: Pool<usize>,
        end: Instant,
    ) -> Result<Trials<'a>, Failure> {
        let folder = run.folder.join(if way == Way::Once { "shrink/plays" } else { "shrink/steps" });
        fs::create_dir_all(&folder)?;
        PlanFile::new(run.plan.file.header.args.clone()).write(&folder)?;
        pool.wind_up_late(|_| true);
        Ok(Trials {
            finding: &run.results,
            folder,
            pool,
            status: StatusLine::default(),
            way,
            end,
            plays: 1,
            on_smaller: None,
            count: 0,
            start_up: Duration::ZERO,
            pace: Duration::ZERO,
            has_served: false,
            refusal: None,
            signs: Vec::new(),
            rejected: Vec::new(),
        })
    }

    pub(super) fn left(&self) -> Duration {
        self.end.saturating_duration_since(Instant::now())
    }

    /// No steps go on after this time, but a run on real time still gets its verdict. A later call may give more.
    pub(super) fn end_at(&mut self, end: Instant) {
        self.pool.wind_up_at(Some(end));
        self.pool.end_at(end.max(self.end));
    }

    /// The same after this share of the time that is left.
    pub(super) fn use_share(&mut self, share: f64) {
        self.end_at(Instant::now() + self.left().mul_f64(share));
    }

    pub(super) fn is_over(&self) -> bool {
        self.pool.is_stopped()
    }

    pub(super) fn shows_finding(&self, run: &Run) -> bool {
        run.results.shares_anomaly(self.finding)
    }

    /// Starts the requests as far as there is room, and returns the next one that ends, by its tag. It has no run if it was refused or
    /// interrupted.
    fn next(
        &mut self,
        requests: &mut impl Iterator<Item = (usize, Request)>,
        patience: Duration,
    ) -> Option<(usize, Option<Run>)> {
        let limit = self.left() + trial::OVERHEAD;
        let Trials { pool, folder, count, status, .. } = self;
        let order = || {
            let (tag, request) = requests.next()?;
            *count += 1;
            status.show(&format!("shrinking: try {count}"));
            Some(Order { request, out: folder.join(count.to_string()), limit, is_alone: false, tag })
        };
        let Poll::Ready(Some((Order { request, out, tag, .. }, trial))) = pool.next_within(patience, order)
        else {
            return None;
        };
        let trial = match trial {
            Ok(trial) => trial,
            Err(failure) => {
                trial::remove(&out);
                if !self.has_served && !self.is_over() {
                    self.refusal = Some(failure);
                }
                return Some((tag, None));
            }
        };
        let trail = RunFolder::at(&out).steps();
        let run = Run { folder: out, results: trial.results, trail, request, is_kept: false };
        let fails = self.shows_finding(&run);
        tracing::debug!(fails, took = ?trial.took, "{}", run.request.load.scenario_text.as_deref().unwrap_or_default());
        if fails {
            self.start_up = trial.start_up;
            self.pace = trial.took;
            self.signs.extend(run.signatures());
        }
        if run.results.total().ok > 0 {
            self.has_served = true;
            self.refusal = None;
        }
        // A run that was cut short proves nothing by passing.
        let is_whole = !self.is_over() && !has_doubt(&run.results, DoubtKind::Interrupted);
        Some((tag, (fails || is_whole).then_some(run)))
    }

    pub(super) fn run(&mut self, request: Request) -> Option<Run> {
        self.next(&mut [(0, request)].into_iter(), Duration::MAX)?.1
    }

    /// The same without the further executions that examine an anomaly on virtual time.
    pub(super) fn run_once(&mut self, request: Request) -> Option<Run> {
        self.run(unexamined(request, &self.folder))
    }

    /// Returns a candidate that fails, with its position. Earlier ones are preferred.
    pub(super) fn first_failing(&mut self, candidates: Vec<Draft>) -> Option<(usize, Hit)> {
        let mut open: Vec<(usize, Draft)> = Vec::new();
        for (at, draft) in candidates.into_iter().enumerate() {
            if !self.rejected.contains(&draft) && open.iter().all(|(_, earlier)| *earlier != draft) {
                open.push((at, draft));
            }
        }
        let (at, hit) = match self.way {
            Way::Reliably => open.into_iter().find_map(|(at, draft)| Some((at, self.fails_reliably(draft)?))),
            Way::Once => self.first_to_fail_once(&open),
        }?;
        self.on_smaller.inspect(|notify| notify(&hit.runs[0].folder));
        Some((at, hit))
    }

    fn fails_reliably(&mut self, draft: Draft) -> Option<Hit> {
        let mut runs = Vec::new();
        for _ in 0..SEEDS {
            if self.is_over() {
                return None;
            }
            let run = self.run_once(draft.run("", self.count + 1))?;
            if !self.shows_finding(&run) || !draft.is_optional && !run.has_reached_all() {
                self.rejected.push(draft);
                return None;
            }
            runs.push(run);
        }
        Some(Hit { draft, runs, was_alone: true })
    }

    /// A run ends at its first wrong answer, and the time of that answer tells the candidate.
    fn first_to_fail_once(&mut self, candidates: &[(usize, Draft)]) -> Option<(usize, Hit)> {
        let batches = batches(candidates, self.plays, self.start_up);
        let first_seed = self.count + 1;
        let folder = self.folder.clone();
        let request = |(number, batch): (usize, &&[(usize, Draft)])| {
            let drafts: Vec<&Draft> = batch.iter().map(|(_, draft)| draft).collect();
            let plays = self.plays * drafts[0].repeat;
            (number, unexamined(played_in_turn(&drafts, plays, first_seed + number as u64), &folder))
        };
        let mut waiting = batches.iter().enumerate().map(request).collect::<Vec<_>>().into_iter();
        let mut open: BTreeSet<usize> = (0..batches.len()).collect();
        let mut best: Option<(usize, Hit)> = None;
        let mut grace: Option<Instant> = None;
        let patience = |end: Option<Instant>| {
            end.map_or(Duration::MAX, |end| end.saturating_duration_since(Instant::now()))
        };
        while let Some((number, run)) = self.next(&mut waiting, patience(grace)) {
            open.remove(&number);
            let batch = batches[number];
            match run {
                Some(run) if self.shows_finding(&run) => {
                    let hit = hit_in(batch, run);
                    best = best.into_iter().chain([hit]).min_by_key(|(at, _)| *at);
                    // An earlier candidate may be about to fail too.
                    grace.get_or_insert(Instant::now() + self.pace / 2);
                    waiting = Vec::new().into_iter();
                }
                Some(_) => self.rejected.extend(batch.iter().map(|(_, draft)| draft.clone())),
                None => {}
            }
            if best.as_ref().is_some_and(|(at, _)| open.iter().all(|other| batches[*other][0].0 > *at)) {
                break;
            }
        }
        self.pool.cancel();
        best
    }

    /// Runs a draft under so many new seeds, but ends at the first that passes unless `is_last`. Also returns a run that has failed.
    pub(super) fn tally(&mut self, draft: &Draft, seeds: u64, is_last: bool) -> (Reliability, Option<Run>) {
        let request = |seed| (0, unexamined(draft.run("", self.count + seed), &self.folder));
        let mut waiting = (1..=seeds).map(request).collect::<Vec<_>>().into_iter();
        let mut tally = Reliability::default();
        let mut failing: Option<Run> = None;
        while let Some((_, run)) = self.next(&mut waiting, Duration::MAX) {
            let Some(run) = run else { continue };
            tally.runs += 1;
            if self.shows_finding(&run) {
                tally.failures += 1;
                failing = failing.into_iter().chain([run]).min_by_key(|run| run.results.faults.len());
            } else if !is_last {
                waiting = Vec::new().into_iter();
            }
        }
        (tally, failing)
    }
}

impl Drop for Trials<'_> {
    fn drop(&mut self) {
        StatusLine::clear();
    }
}

/// A round leaves the further executions out when it follows a plan. `folder` has an empty one.
fn unexamined(request: Request, folder: &Path) -> Request {
    Request { replay: request.clock.virtual_time.then(|| folder.to_owned()), ..request }
}

/// The candidates of each cluster.
fn batches(candidates: &[(usize, Draft)], plays: u32, start_up: Duration) -> Vec<&[(usize, Draft)]> {
    let alike =
        candidates.chunk_by(|(_, one), (_, next)| one.request == next.request && one.repeat == next.repeat);
    alike
        .flat_map(|group| {
            let worthwhile = (start_up * STARTS).div_duration_f64(PLAY * plays * group[0].1.repeat) as usize;
            let longest = group.iter().map(|(_, draft)| draft.steps.len()).max().unwrap_or(1);
            group.chunks(worthwhile.min(STEPS_MAX / longest).max(1))
        })
        .collect()
}

/// The candidate that has failed in this run. It gets as many repetitions as it has needed.
fn hit_in(batch: &[(usize, Draft)], run: Run) -> (usize, Hit) {
    let episodes = EpisodeRun::all(&run.request, &run.folder);
    let episode = EpisodeRun::of_anomaly(&episodes, &run.results).unwrap_or(0);
    let (at, draft) = &batch[episode % batch.len()];
    let repeat =
        REPEATS.into_iter().find(|repeat| *repeat as usize > episode / batch.len()).unwrap_or(REPEATS[2]);
    (*at, Hit { draft: Draft { repeat, ..draft.clone() }, runs: vec![run], was_alone: batch.len() == 1 })
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::scenario::Step;

    #[test]
    fn only_a_dear_start_is_shared_and_only_under_the_same_settings() {
        let candidate = |(at, seed)| {
            let request = Request { seed: Some(seed), ..Request::default() };
            (at, Draft::new(&request, vec![Step::sleep_ms(1)], &Results::default()))
        };
        let candidates: Vec<_> = [1, 1, 1, 2].into_iter().enumerate().map(candidate).collect();
        for (start_s, sizes) in [(1, &[1, 1, 1, 1][..]), (4, &[2, 1, 1]), (60, &[3, 1])] {
            let batches = batches(&candidates, 2, Duration::from_secs(start_s));
            assert_eq!(batches.iter().map(|batch| batch.len()).collect::<Vec<_>>(), sizes, "{start_s} s");
        }
    }
}
