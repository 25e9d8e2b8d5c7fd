//! Runs drafts on virtual time. Each run has a new seed, so that no draft is fitted to one schedule.

use crate::shrink::draft::Draft;
use cluster::faults::PlanFile;
use harness::scenario::{Executed, Reach};
use judge::{DoubtKind, Results};
use report::StatusLine;
use run::failure::Failure;
use run::folder::RunFolder;
use run::request::Request;
use run::trial;
use run::trial::{Order, Pool};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const SEEDS: u32 = 3;

/// A run that has ended by itself. Its files go with it, unless it is kept.
pub(super) struct Run {
    pub(super) folder: PathBuf,
    pub(super) results: Results,
    pub(super) trail: Vec<Executed>,
    pub(super) is_kept: bool,
}

impl Run {
    pub(super) fn new(folder: &Path, results: Results, is_kept: bool) -> Run {
        let trail = RunFolder::at(folder).steps();
        Run { folder: folder.to_owned(), results, trail, is_kept }
    }

    /// The line of the step during which the wrong answer came; beyond all lines if there is none.
    pub(super) fn last_needed_line(&self) -> usize {
        let span_s = self.results.clearest_anomaly().and_then(|(.., anomaly)| anomaly.span_s);
        let step = span_s.and_then(|[_, end_s]| self.trail.iter().find(|step| step.ended_s > Some(end_s)));
        step.map_or(usize::MAX, |step| step.line)
    }

    /// Whether it has reached each step at least once. Otherwise a sound store would most likely get `unknown`.
    fn is_on_episode_run(&self) -> bool {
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
    pool: Pool<()>,
    status: StatusLine,
    pub(super) count: u64,
    /// The number of consecutive seeds under which a draft must fail.
    pub(super) seeds: u32,
    /// The real time of the latest run that has shown the finding.
    pub(super) pace: Duration,
    /// Why the store seems to need real time; `None` once it has served a run.
    pub(super) obstacle: Option<Failure>,
    /// The texts of the drafts that have passed.
    rejected: BTreeSet<String>,
}

impl<'a> Trials<'a> {
    pub(super) fn new(
        finding: &'a Results,
        request: &Request,
        folder: PathBuf,
        pool: Pool<()>,
    ) -> Result<Trials<'a>, Failure> {
        fs::create_dir_all(&folder)?;
        PlanFile::new(request.command()).write(&folder)?;
        let obstacle = Some(Failure::Unknown(
            "no run on virtual time got an answer within the time for shrinking".to_owned(),
        ));
        let (status, count, pace, rejected) = Default::default();
        Ok(Trials { finding, folder, pool, status, count, seeds: SEEDS, pace, obstacle, rejected })
    }

    /// No run goes on after this time. A later call may give more.
    pub(super) fn end_at(&mut self, end: Instant) {
        self.pool.end_at(end);
    }

    pub(super) fn is_over(&self) -> bool {
        self.pool.is_stopped()
    }

    pub(super) fn shows_finding(&self, run: &Run) -> bool {
        run.results.shares_anomaly(self.finding)
    }

    /// Returns `None` if the run was refused or interrupted.
    pub(super) fn run(&mut self, request: Request) -> Option<Run> {
        if self.is_over() {
            return None;
        }
        self.count += 1;
        let out = self.folder.join(self.count.to_string());
        let mut order = Some(Order { request, out, limit: trial::OVERHEAD, is_alone: false, tag: () });
        let (Order { out, .. }, trial) = self.pool.next(|| order.take())?;
        match trial {
            Ok(trial) => {
                let run = Run::new(&out, trial.results, false);
                if self.shows_finding(&run) {
                    self.pace = trial.took;
                } else if run.results.doubts.iter().any(|doubt| doubt.kind == DoubtKind::Interrupted) {
                    return None;
                }
                if run.results.total().ok > 0 {
                    self.obstacle = None;
                }
                Some(run)
            }
            Err(failure) => {
                trial::remove(&out);
                if self.obstacle.is_some() && !self.is_over() {
                    self.obstacle = Some(failure);
                }
                None
            }
        }
    }

    /// The same without the further executions that examine an anomaly, which a round leaves out when it follows a plan.
    pub(super) fn run_once(&mut self, request: Request) -> Option<Run> {
        self.run(Request { replay: Some(self.folder.clone()), ..request })
    }

    pub(super) fn run_draft(&mut self, draft: &Draft) -> Option<Run> {
        self.status.show(&format!("try {}: {} steps", self.count + 1, draft.steps.len()));
        let run = self.run_once(draft.run("", self.count + 1));
        tracing::debug!(self.count, fails = ?run.as_ref().map(|run| self.shows_finding(run)), "{}", draft.text(""));
        run
    }

    /// Returns the runs of a draft, if all of them show the finding.
    pub(super) fn failures(&mut self, draft: &Draft) -> Option<Vec<Run>> {
        let text = draft.text("");
        if self.rejected.contains(&text) {
            return None;
        }
        let seeds = 0..self.seeds;
        let failure = |_| {
            let run = self.run_draft(draft)?;
            (self.shows_finding(&run) && (draft.is_optional || run.is_on_episode_run())).then_some(run)
        };
        let runs: Option<Vec<Run>> = seeds.map(failure).collect();
        if runs.is_none() && !self.is_over() {
            self.rejected.insert(text);
        }
        runs
    }
}
