//! Shrinks a finding in servers on real time, where a start is dear and a try takes seconds. So many candidates share one cluster, each
//! as an episode of its scenario. The run ends at its first wrong answer, and the time of that answer tells the candidate.
//!
//! ```text
//! the situation or fault at the witness -> fewer settings and steps, as long as time is left -> new clusters confirm them
//! ```

use super::draft::{Draft, REPEATS};
use super::failing::{FailingRun, write_scenario};
use super::scenario::{self, Reliability, obstacle};
use super::starts;
use crate::episode_run::EpisodeRun;
use crate::episodes::{Episode, forget_unused_rate, set_episodes};
use checker::sort::SharedSort;
use harness::duration;
use harness::scenario::{Check, Step, Vocabulary, shrink};
use judge::Results;
use report::StatusLine;
use run::failure::Failure;
use run::folder::RunFolder;
use run::runner::Stop;
use run::trial;
use run::trial::{Order, Pool, Width};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The least time of a try beside its start: for its steps, its final reads and its checks.
const TRY_MIN: Duration = Duration::from_secs(5);
/// The most steps for one cluster.
const STEPS_MAX: usize = 400;
/// The number of clusters among which the smaller candidates are divided, if they can run side by side.
const CLUSTERS: usize = 3;
/// A reader gains little from a shorter scenario.
const STEPS_ENOUGH: usize = 6;

pub(super) struct Task<'a> {
    pub(super) failing: &'a FailingRun<'a>,
    pub(super) end: Instant,
    pub(super) stop: &'a Stop,
    pub(super) width: Width,
    /// The time of a start of the store.
    pub(super) start_up: Duration,
    /// The flag that gives more time.
    pub(super) budget_flag: &'static str,
}

pub(super) struct Shrunk {
    /// A failing run of the scenario.
    pub(super) folder: PathBuf,
    pub(super) results: Results,
    pub(super) steps: usize,
    pub(super) reliability: Reliability,
    pub(super) tries: u64,
}

/// A candidate that has failed.
struct Hit {
    draft: Draft,
    took: Duration,
    /// Whether it was the first episode of its cluster, so that no other one can have helped it.
    was_first: bool,
    folder: PathBuf,
    results: Results,
}

/// The state of a task.
struct Shrinker<'a> {
    task: &'a Task<'a>,
    finding: &'a Results,
    runs: u64,
    status: StatusLine,
}

impl Task<'_> {
    fn left(&self) -> Duration {
        self.end.saturating_duration_since(Instant::now())
    }

    /// Returns `None` if steps cannot stand for such a run.
    ///
    /// # Errors
    /// The reason why there is no scenario.
    pub(super) fn run(&self) -> Result<Option<Shrunk>, Failure> {
        let FailingRun { folder, results: finding, plan } = self.failing;
        let request = plan.request.with(forget_unused_rate);
        if obstacle(&request, finding).is_some() {
            return Ok(None);
        }
        if self.left() < self.start_up + TRY_MIN {
            let start_up = duration::format(Duration::from_secs(self.start_up.as_secs()));
            return Err(Failure::Unknown(format!(
                "no try fits beside a start of {start_up}; raise {}",
                self.budget_flag
            )));
        }
        fs::create_dir_all(folder.join("shrink"))?;
        let trail = RunFolder::at(folder).steps();
        let mut batches = match starts::without_faults(finding, &request) {
            Some(draft) => vec![vec![draft]],
            // A real server mostly needs its load for the failure.
            None => starts::of(finding, &trail, &request, &plan.file)
                .into_iter()
                .rev()
                .map(likeliest_twice)
                .collect(),
        };
        batches.retain(|batch| !batch.is_empty());
        let mut shrinker = Shrinker { task: self, finding, runs: 0, status: StatusLine::default() };
        let mut hits: Vec<Hit> = shrinker.play(batches, self.left().mul_f64(0.7)).into_iter().collect();
        while let Some(plainer) = hits.last().and_then(|best| shrinker.reduce_variables(best)) {
            hits.push(plainer);
        }
        while let Some(smaller) = hits.last().and_then(|best| shrinker.reduce(best)) {
            hits.push(smaller);
        }
        let shrunk = shrinker.conclude(&hits);
        let is_needed = |hit: &&Hit| shrunk.as_ref().is_ok_and(|shrunk| shrunk.folder == hit.folder);
        hits.iter().filter(|hit| !is_needed(hit)).for_each(|hit| trial::remove(&hit.folder));
        StatusLine::clear();
        shrunk.map(Some)
    }
}

/// Leaves out the drafts without a fault, and repeats the others, since a failure may need luck.
fn likeliest_twice(mut drafts: Vec<Draft>) -> Vec<Draft> {
    drafts.retain(|draft| draft.steps.iter().any(|step| matches!(step, Step::Break(_))));
    drafts.dedup_by(|one, other| one.steps == other.steps);
    let first = drafts.iter().take(1);
    first.chain(&drafts).chain(&drafts).chain(&drafts).cloned().collect()
}

/// The next episode, or a repetition, must find a whole cluster.
fn with_recovery(steps: &[Step]) -> Vec<Step> {
    let has_faults = steps.iter().any(|step| matches!(step, Step::Break(_)));
    let is_open = has_faults && !matches!(steps.last(), Some(Step::Recovery(_)));
    steps
        .iter()
        .cloned()
        .chain([Step::heal("all"), Step::recovery()].into_iter().take(2 * usize::from(is_open)))
        .collect()
}

impl Shrinker<'_> {
    fn pool<T>(&self) -> Pool<T> {
        let mut pool = Pool::new(self.task.width, self.task.stop);
        pool.wind_up_late(|_| true);
        pool.end_at(self.task.end);
        pool
    }

    /// Gives each batch of candidates a cluster, for this time in all. Returns the first candidate that fails.
    fn play(&mut self, batches: Vec<Vec<Draft>>, time: Duration) -> Option<Hit> {
        let end = Instant::now() + time;
        let mut pool = self.pool();
        let mut waiting = batches.into_iter();
        let mut next_order = || {
            let left =
                end.checked_duration_since(Instant::now()).filter(|left| *left > self.task.start_up)?;
            let is_alone = self.task.width.runs == Some(1);
            let limit = if is_alone { left / waiting.len().max(1) as u32 } else { left };
            let mut drafts = waiting.next()?;
            drafts.truncate((STEPS_MAX / drafts.iter().map(|draft| draft.steps.len()).max()?).max(1));
            self.runs += 1;
            self.status.show(&format!("playing {} shorter scenarios on cluster {}", drafts.len(), self.runs));
            let episodes: Vec<Episode> =
                drafts.iter().map(|draft| Episode::of_all(with_recovery(&draft.steps))).collect();
            let request = drafts[0].run("", self.runs).with(|run| set_episodes(run, &episodes));
            Some(Order {
                request,
                out: self.task.failing.folder.join(format!("shrink/batch-{}", self.runs)),
                limit,
                is_alone: false,
                tag: drafts,
            })
        };
        while let Some((Order { request, out, tag: mut drafts, .. }, trial)) = pool.next(&mut next_order) {
            let episode_runs = EpisodeRun::all(&request, &out);
            if let Ok(trial) = trial
                && trial.results.shares_anomaly(self.finding)
                && let Some(episode) = EpisodeRun::of_anomaly(&episode_runs, &trial.results)
            {
                let played = episode_runs[episode..].iter().skip(1).map(EpisodeRun::took_s).sum::<f64>();
                let before = episode_runs[..episode].iter().map(EpisodeRun::took_s).sum::<f64>();
                let took =
                    trial.took.saturating_sub(trial.start_up + Duration::from_secs_f64(before + played));
                let draft = drafts.swap_remove(episode);
                return Some(Hit {
                    draft,
                    took,
                    was_first: episode == 0,
                    folder: out,
                    results: trial.results,
                });
            }
            trial::remove(&out);
        }
        None
    }

    /// The time for further candidates; `None` if the time that is left would not confirm one.
    fn spare_time(&self, best: &Hit) -> Option<Duration> {
        let one_try = self.task.start_up + best.took.max(TRY_MIN);
        self.task.left().checked_sub(one_try * 2).filter(|time| *time >= one_try * 2)
    }

    /// Plays the draft with more of the store's defaults, since an entry of `findings.toml` demands the settings that remain. Each
    /// candidate needs a cluster of its own.
    fn reduce_variables(&mut self, best: &Hit) -> Option<Hit> {
        let time = self.spare_time(best)? / 2;
        self.play(best.draft.with_fewer_variables().into_iter().map(|draft| vec![draft; 2]).collect(), time)
    }

    /// Plays the drafts with fewer steps, the shortest first. Returns `None` if none fails, or if the time that is left would not confirm one.
    fn reduce(&mut self, best: &Hit) -> Option<Hit> {
        let time = self.spare_time(best)?;
        let steps = &best.draft.steps;
        if steps.len() <= STEPS_ENOUGH {
            return None;
        }
        let mut smaller = Vec::new();
        for chunk in [steps.len().div_ceil(2), steps.len().div_ceil(4), 2, 1] {
            for start in (0..steps.len()).step_by(chunk).rev() {
                let rest = shrink::without(steps, &|at| (start..start + chunk).contains(&at), true);
                smaller.extend(rest.filter(|rest| self.is_candidate(rest, steps) && !smaller.contains(rest)));
            }
        }
        smaller.shared_sort_by_key(Vec::len);
        let clusters = self.task.width.runs.unwrap_or(CLUSTERS).min(smaller.len());
        let batch = |first| {
            smaller
                .iter()
                .skip(first)
                .step_by(clusters)
                .map(|rest| best.draft.with_steps(rest.clone()))
                .collect()
        };
        self.play((0..clusters).map(batch).collect(), time)
    }

    /// Whether the steps still have a fault, give each role that they use, and stay shorter with their recovery.
    fn is_candidate(&self, rest: &[Step], whole: &[Step]) -> bool {
        let nodes: Vec<String> = self.finding.nodes.iter().map(|node| node.name.clone()).collect();
        let vocabulary =
            Vocabulary { members: nodes.len(), nodes, lack: Arc::new(|_| None), has_own_client: false };
        let first_mistake = |steps: &[Step]| {
            let mut check = Check::new(&vocabulary);
            steps.iter().position(|step| check.step(step).is_err())
        };
        // The results do not list the nodes of further groups, so a step that names one is wrong in both.
        rest.iter().any(|step| matches!(step, Step::Break(_)))
            && with_recovery(rest).len() < with_recovery(whole).len()
            && first_mistake(rest)
                .is_none_or(|at| first_mistake(whole).is_some_and(|other| whole[other] == rest[at]))
    }

    /// Writes the smallest draft that fails on a cluster of its own.
    fn conclude(&mut self, hits: &[Hit]) -> Result<Shrunk, Failure> {
        for (number, hit) in hits.iter().enumerate().rev() {
            let is_last_chance = number == 0;
            // A run ends at its first wrong answer, so repetitions cost nothing unless they are needed.
            let repeat = if hit.was_first { REPEATS[0] } else { REPEATS[1] };
            let mut draft = Draft { repeat, ..hit.draft.with_steps(with_recovery(&hit.draft.steps)) };
            self.status.show(&format!("running the scenario of {} steps on new clusters", draft.steps.len()));
            let mut pool = self.pool();
            let has_time = self.task.left() > self.task.start_up + hit.took;
            let folder = self.task.failing.folder.join(format!("shrink/scenario-{number}"));
            let (mut reliability, failing) = if has_time {
                scenario::try_out(&draft, self.finding, &folder, &mut pool, self.task.left())
            } else {
                Default::default()
            };
            reliability.runs += u32::from(hit.was_first);
            reliability.failures += u32::from(hit.was_first);
            if reliability.failures > 0 || is_last_chance {
                let (folder, results) = failing.unwrap_or_else(|| (hit.folder.clone(), hit.results.clone()));
                let about = results.clearest_anomaly().map_or("", |(.., anomaly)| &anomaly.sentence);
                reliability.make_up(&mut draft);
                write_scenario(self.task.failing.folder, &draft.text(about))?;
                return Ok(Shrunk {
                    folder,
                    results,
                    steps: draft.steps.len(),
                    reliability,
                    tries: self.runs,
                });
            }
        }
        Err(Failure::Unknown(format!("no part of it failed again in time; raise {}", self.task.budget_flag)))
    }
}
