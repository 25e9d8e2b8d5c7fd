//! Makes a failing draft smaller, large parts first.

use super::trials::{Run, Trials};
use crate::shrink::draft::{Draft, REPEATS};
use harness::scenario::{Reach, Step, shrink};
use run::request::{Nodes, Request};

/// The settings that a search draws, and that most bugs do not need.
const SETTINGS: [fn(&mut Request); 3] = [
    |run| run.load.overrides = None,
    |run| run.network.latency = None,
    |run| {
        run.load.deadline = None;
        run.load.concurrency = None;
    },
];

pub(super) struct Reducer<'a, 'b> {
    pub(super) trials: &'a mut Trials<'b>,
    /// Each has failed, and is smaller than the one before.
    pub(super) drafts: Vec<Draft>,
}

impl Reducer<'_, '_> {
    pub(super) fn best(&self) -> &Draft {
        self.drafts.last().expect("it begins with one")
    }

    fn attempt(&mut self, draft: Draft) -> bool {
        let fails = draft.text("") != self.best().text("") && self.trials.failures(&draft).is_some();
        self.drafts.extend(fails.then_some(draft));
        fails
    }

    fn attempt_steps(&mut self, steps: Option<Vec<Step>>) -> bool {
        steps.is_some_and(|steps| self.attempt(self.best().with_steps(steps)))
    }

    fn without(&self, is_removed: &dyn Fn(usize) -> bool) -> Option<Vec<Step>> {
        shrink::without(&self.best().steps, is_removed, self.best().repeat > 1)
    }

    /// Demands each step that these runs of the best draft have reached. The others go, or else stay optional. The steps after the
    /// wrong answer go too.
    pub(super) fn make_strict(&mut self, runs: &[Run]) {
        let best = self.best().clone();
        let first_line = best.line_of(0);
        let has = |at: usize, result: Reach| {
            runs.iter()
                .flat_map(|run| &run.trail)
                .any(|step| step.line == first_line + at && step.result == result)
        };
        let is_unsure = |at| has(at, Reach::Skipped) || has(at, Reach::Unreached);
        let relaxed =
            |(at, step): (usize, &Step)| if is_unsure(at) { shrink::as_optional(step) } else { step.clone() };
        let optional: Vec<Step> = best.steps.iter().enumerate().map(relaxed).collect();
        let cannot_stay = |at| is_unsure(at) && matches!(optional[at], Step::End(..) | Step::Recovery(_));
        let last_line =
            runs.iter().map(Run::last_needed_line).max().filter(|_| best.repeat == 1).unwrap_or(usize::MAX);
        let strict = |steps| Draft { steps, is_optional: false, ..best.clone() };
        let shorter =
            [self.without(&|at| is_unsure(at) || first_line + at > last_line), self.without(&is_unsure)];
        for steps in shorter.into_iter().flatten() {
            if steps.len() < best.steps.len() && self.attempt(strict(steps)) {
                return;
            }
        }
        // These steps do what the runs have done, so they need no further try.
        self.drafts.extend(shrink::without(&optional, &cannot_stay, best.repeat > 1).map(strict));
    }

    /// `members` are the nodes of the finding, if the store runs on another number too.
    pub(super) fn fewer_settings(&mut self, members: &[String]) {
        let changed = |best: &Draft, changes: &[fn(&mut Request)]| Draft {
            request: best.request.with(|run| changes.iter().for_each(|change| change(run))),
            ..best.clone()
        };
        if members.len() > 3 {
            let three = changed(self.best(), &[|run| run.hosts.nodes = Some(Nodes::Count(3))]);
            self.attempt(three.with_steps(shrink::on_three_nodes(&three.steps, members)));
        }
        if !self.attempt(changed(self.best(), &SETTINGS)) {
            for change in SETTINGS {
                self.attempt(changed(self.best(), &[change]));
            }
        }
        while self.best().with_fewer_variables().into_iter().any(|draft| self.attempt(draft)) {}
    }

    /// Tries each situation alone, the last one first, and then removes them one by one. A situation ends with a whole cluster.
    pub(super) fn fewer_situations(&mut self) {
        let steps = self.best().steps.clone();
        let is_end = |at: usize| {
            at > 0 && matches!(steps[at], Step::Recovery(_)) && steps[at - 1] == Step::heal("all")
        };
        let situation_of = |at: usize| (0..at).filter(|earlier| is_end(*earlier)).count();
        let count = situation_of(steps.len() - 1) + 1;
        let is_repeated = self.best().repeat > 1;
        let only = |is_kept: &dyn Fn(usize) -> bool| {
            shrink::without(&steps, &|at| !is_kept(situation_of(at)), is_repeated)
        };
        if count == 1 || (0..count).rev().any(|one| self.attempt_steps(only(&|other| other == one))) {
            return;
        }
        let mut removed = Vec::new();
        for one in 0..count {
            if removed.len() + 2 < count
                && self.attempt_steps(only(&|other| other != one && !removed.contains(&other)))
            {
                removed.push(one);
            }
        }
    }

    /// Goes from the end, since later steps use the roles of earlier ones, and may come after the anomaly.
    pub(super) fn fewer_steps(&mut self, mut chunk: usize) {
        while chunk > 0 {
            let mut end = self.best().steps.len();
            while end > 0 && !self.trials.is_over() {
                let start = end.saturating_sub(chunk);
                self.attempt_steps(self.without(&|at| (start..end).contains(&at)));
                end = start.min(self.best().steps.len());
            }
            chunk = if chunk == 2 { 1 } else { chunk / 3 };
        }
    }

    pub(super) fn simpler_steps(&mut self) {
        for at in (0..self.best().steps.len()).rev() {
            while at < self.best().steps.len()
                && shrink::simpler(&self.best().steps, at)
                    .into_iter()
                    .any(|steps| self.attempt_steps(Some(steps)))
            {}
        }
    }

    pub(super) fn fewer_repetitions(&mut self) {
        for repeat in REPEATS {
            if repeat < self.best().repeat {
                self.attempt(Draft { repeat, ..self.best().clone() });
            }
        }
    }

    /// Gives the steps enough time for a store whose timeouts have grown.
    pub(super) fn more_patience(&mut self) {
        let changes = [shrink::with_usual_waits, shrink::with_long_sleeps, shrink::with_usual_deadlines];
        let with_all = changes.iter().fold(self.best().steps.clone(), |steps, change| change(&steps));
        if !self.attempt_steps(Some(with_all)) {
            for change in changes {
                self.attempt_steps(Some(change(&self.best().steps)));
            }
        }
    }
}
