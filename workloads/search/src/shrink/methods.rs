//! Chooses the methods that shrink a failing run, and divides the time among them.
//!
//! ```text
//! servers: steps on real time -> steps on virtual time -> if neither gave a scenario: replays with fewer faults and less load
//! ```

use super::exact::{self, Situations};
use super::failing::FailingRun;
use super::replays::{Limits, Shrinker};
use super::scenario::{self, Reliability};
use super::{exact_replay, real_time};
use crate::announce::announce;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use judge::Results;
use run::failure::Failure;
use run::folder::RunFolder;
use run::runner::{OwnFindings, Stop};
use run::trial;
use run::trial::{Pool, Width};

/// The number of replays from which a search learns how often its finding comes again.
const REPLAYS: u32 = 8;

pub struct Effort<'a> {
    /// For all methods together.
    pub budget: Duration,
    /// Replays of a candidate before it counts as one that does not fail.
    pub tries: u32,
    pub width: Width,
    pub stop: &'a Stop,
    /// Gets the folder of each smaller replay that fails. If it is set, each replay is printed too.
    pub on_smaller: Option<fn(&Path)>,
    /// If it is set, the replays are counted, and the time that is left goes to finding an exact one.
    pub search: Option<FromSearch<'a>>,
}

/// What the search that found the failure knows about the store.
pub struct FromSearch<'a> {
    pub(crate) may_use_virtual_time: bool,
    /// The time of a start of the store.
    pub(crate) start_up: Duration,
    pub(crate) runs_on_three_nodes: bool,
    pub(crate) situations: Situations<'a>,
}

pub struct Shrunk {
    /// The folder and the results of the smallest run that fails like the original; `None` if there is no other.
    pub smallest: Option<(PathBuf, Results)>,
    /// How often the scenario in the folder of the original run has failed, or why there is none.
    pub scenario: Result<Reliability, String>,
    /// The number of steps of the smallest run, if it follows steps.
    pub steps: Option<usize>,
    pub tries: u64,
    /// Replays of the smallest run, or else of the original one, and those among them that failed.
    pub replays: u32,
    pub came_again: u32,
    /// The folder of a failing run that repeats exactly.
    pub exact: Option<PathBuf>,
    /// The outcome of looking for such a run among replays, as a sentence.
    pub(crate) exactness: Option<String>,
}

/// Looks for the smallest run that fails like the one in `folder`, and writes a scenario for it into that folder.
///
/// # Errors
/// If the folder cannot be read, or its flags are refused.
pub fn shrink(folder: &Path, effort: Effort<'_>) -> Result<Shrunk, Failure> {
    let end = Instant::now() + effort.budget;
    if folder.join(run::runner::IMAGE).is_dir() {
        let why =
            "the run begins at a crash image, so it is short already; repeat it with `assay run --replay`";
        return Err(Failure::Usage(why.to_owned()));
    }
    let stored = RunFolder::at(folder);
    let mut results = stored.results()?;
    let scratch = folder.join("shrink/0");
    let limit = Duration::from_secs_f64(results.run.time_limit_s) + trial::OVERHEAD;
    let plan = stored.plan_with_faults(&scratch, |request| trial::run(request, &scratch, limit).map(drop))?;
    // The tries get today's entries, which the run may not have had.
    OwnFindings::of(&plan.request)?.iter().for_each(|own| own.judge(folder, &mut results));
    let shrunk = Shrunk {
        smallest: None,
        scenario: Err(String::new()),
        steps: None,
        tries: 0,
        replays: 0,
        came_again: 0,
        exact: None,
        exactness: None,
    };
    Methods { run: FailingRun { folder, results, plan }, effort, end, shrunk }.apply()
}

struct Methods<'a, 'b> {
    run: FailingRun<'a>,
    effort: Effort<'b>,
    end: Instant,
    shrunk: Shrunk,
}

impl Methods<'_, '_> {
    fn left(&self) -> Duration {
        self.end.saturating_duration_since(Instant::now())
    }

    fn has_share_left(&self, share: f64) -> bool {
        self.left() > self.effort.budget.mul_f64(share) && !self.effort.stop.is_stopped()
    }

    fn budget_flag(&self) -> &'static str {
        if self.effort.search.is_some() { "--shrink-time" } else { "--budget" }
    }

    fn apply(mut self) -> Result<Shrunk, Failure> {
        let request = &self.run.plan.request;
        let is_virtual = request.clock.virtual_time;
        let may_be_exact =
            is_virtual || self.effort.search.as_ref().is_none_or(|search| search.may_use_virtual_time);
        // Most servers are slow on virtual time, or do not run on it.
        let has_servers = request.store.program.is_none() && !is_virtual;
        let is_played = has_servers && self.on_real_time();
        if may_be_exact && self.has_share_left(0.25) {
            match self.on_virtual_time() {
                Ok(()) => return Ok(self.shrunk),
                Err(_) if is_played => {}
                Err(why) => announce(&format!("{}; replaying the whole run", first_line(&why))),
            }
        }
        if !is_played || self.shrunk.scenario.is_err() && self.has_share_left(0.5) {
            self.by_replays()?;
        } else if self.shrunk.smallest.is_none() && self.effort.search.is_some() {
            self.count_replays()?;
        }
        if self.effort.stop.is_stopped() && self.shrunk.scenario.is_err() {
            self.shrunk.scenario = Err("the search was interrupted".to_owned());
        }
        Ok(self.shrunk)
    }

    /// Returns false if steps cannot stand for the run.
    fn on_real_time(&mut self) -> bool {
        let task = real_time::Task {
            failing: &self.run,
            end: self.end,
            stop: self.effort.stop,
            width: self.effort.width,
            start_up: self.effort.search.as_ref().map_or(Duration::ZERO, |search| search.start_up),
            budget_flag: self.budget_flag(),
        };
        match task.run() {
            Ok(Some(real_time::Shrunk { folder, results, steps, reliability, tries })) => {
                // The failing cluster may have played many other candidates first.
                if results.faults.len() <= self.run.results.faults.len() {
                    self.shrunk.smallest = Some((folder, results));
                    self.shrunk.came_again = reliability.failures;
                    self.shrunk.replays = reliability.runs;
                }
                self.shrunk.scenario = Ok(reliability);
                self.shrunk.steps = Some(steps);
                self.shrunk.tries += tries;
            }
            Ok(None) => return false,
            Err(why) => self.shrunk.scenario = Err(why.to_string()),
        }
        true
    }

    fn on_virtual_time(&mut self) -> Result<(), Failure> {
        let search = self.effort.search.as_mut();
        let runs_on_three_nodes = search.as_ref().is_some_and(|search| search.runs_on_three_nodes);
        let task =
            exact::Task { failing: &self.run, end: self.end, stop: self.effort.stop, runs_on_three_nodes };
        let exact::Shrunk { folder, results, steps, reliability, tries } = match search {
            Some(search) => task.run(search.situations),
            None => task.run(&mut |_| None),
        }?;
        self.shrunk.exact = results.exactness().is_some_and(|(is_exact, _)| is_exact).then(|| folder.clone());
        self.shrunk.smallest = Some((folder, results));
        // The counts of real time say nothing about this run.
        (self.shrunk.came_again, self.shrunk.replays) =
            if self.shrunk.exact.is_some() { (0, 0) } else { (reliability.failures, reliability.runs) };
        self.shrunk.scenario = Ok(reliability);
        self.shrunk.steps = Some(steps);
        self.shrunk.tries += tries;
        Ok(())
    }

    /// Shrinks the plan, writes its scenario, and looks for an exact run. Each part may use the time that the earlier ones have left.
    fn by_replays(&mut self) -> Result<(), Failure> {
        let fails_again = self.reduce_plan()?;
        let Effort { width, stop, .. } = self.effort;
        let original = self.run.folder;
        let (smallest, results) = match &self.shrunk.smallest {
            Some((folder, results)) => (folder.as_path(), results),
            None => (original, &self.run.results),
        };
        let seeks_exact_replay =
            self.effort.search.as_ref().is_some_and(|search| search.may_use_virtual_time)
                && results.exactness().or(self.run.results.exactness()).is_none();
        let kind = results.clearest_anomaly().map_or("the failure", |(.., anomaly)| &anomaly.kind);
        if !fails_again {
            let also = if self.effort.search.is_some() { "" } else { " or --tries" };
            let flag = self.budget_flag();
            self.shrunk.scenario =
                Err(format!("no replay showed the finding again in time; raise {flag}{also}"));
        } else if !stop.is_stopped() {
            announce(&format!("writing {kind} as a scenario, and trying that"));
            let share = if seeks_exact_replay { self.left() / 2 } else { self.left() };
            let written = scenario::write(smallest, original, Pool::new(width, stop), share);
            self.shrunk.scenario = written.map_err(|why| why.to_string());
        }
        if seeks_exact_replay && !stop.is_stopped() {
            announce(&format!("looking for {kind} on virtual time, where it would repeat exactly"));
            let mut pool = Pool::new(width.on_virtual_time(), stop);
            pool.end_at(self.end);
            match exact_replay::find(results, smallest, original, pool) {
                Ok(exact_replay::Found { folder, sentence }) => {
                    self.shrunk.exact = folder;
                    self.shrunk.exactness = sentence;
                }
                Err(why) => {
                    let why = first_line(&why);
                    self.shrunk.exactness =
                        Some(format!("not exact, since virtual time cannot run it: {why}"));
                }
            }
        }
        Ok(())
    }

    /// Uses the time that is left to learn how often the original run fails again.
    fn count_replays(&mut self) -> Result<(), Failure> {
        let FailingRun { folder, results, plan } = &self.run;
        let limits = Limits { tries: self.effort.tries, budget: self.left(), width: self.effort.width };
        let mut shrinker = Shrinker::new(results, plan, folder.join("shrink"), limits, self.effort.stop);
        shrinker.keep_time();
        (self.shrunk.came_again, self.shrunk.replays) = shrinker.count_failures(REPLAYS)?;
        Ok(())
    }

    /// Uses up to half of the time that is left. Returns whether any replay has failed.
    fn reduce_plan(&mut self) -> Result<bool, Failure> {
        let FailingRun { folder, results, plan } = &self.run;
        let limits = Limits { tries: self.effort.tries, budget: self.left() / 2, width: self.effort.width };
        let mut shrinker = Shrinker::new(results, plan, folder.join("shrink"), limits, self.effort.stop);
        shrinker.keep_time();
        shrinker.on_smaller = self.effort.on_smaller;
        let fails_again = if self.effort.search.is_some() {
            (self.shrunk.came_again, self.shrunk.replays) = match results.exactness() {
                // The round has replayed itself.
                Some((true, _)) => (1, 1),
                Some((false, _)) | None => shrinker.count_failures(REPLAYS)?,
            };
            if self.shrunk.came_again > 0 {
                shrinker.try_parts()?;
            }
            self.shrunk.came_again > 0
        } else {
            shrinker.try_parts_and_whole()?
        };
        if fails_again {
            shrinker.reduce()?;
        }
        self.shrunk.steps = shrinker.steps();
        self.shrunk.tries += u64::from(shrinker.trials);
        self.shrunk.smallest = shrinker.smallest;
        Ok(fails_again)
    }
}

fn first_line(failure: &Failure) -> String {
    failure.to_string().lines().next().unwrap_or_default().to_owned()
}
