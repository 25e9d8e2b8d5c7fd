//! The rounds of crash images, one at a time.

use super::{Job, Round, Schedule};
use crate::doubt::NoVerdict;
use crate::kinds::has_own_pace;
use crate::topics::Topic;
use judge::Conclusion;
use run::failure::Failure;
use run::request::Request;
use run::setup::rounds::calm;
use run::trial::{Order, Trial};
use std::path::Path;
use std::time::Duration;

const SEEDS: u64 = 900_000;
/// A shorter round would end before its first branch.
const LENGTH_MIN: Duration = Duration::from_secs(30);
const LENGTH_MAX: Duration = Duration::from_secs(120);
/// The rounds with a verdict before the first of images. They show which settings bring snapshots.
const ROUNDS_BEFORE: u64 = 4;

impl Schedule<'_> {
    pub(super) fn round_of_images(&mut self) -> Option<Order<Job>> {
        let user = self.setting.user;
        let is_running =
            self.running.iter().any(|job| matches!(job, Job::Round(round) if round.topic == Topic::Images));
        let is_early = self.outcome.coverage.rounds < ROUNDS_BEFORE;
        if is_running || is_early || has_own_pace(user) || self.budget.left() < LENGTH_MIN {
            return None;
        }
        let round = self.new_round(Topic::Images, SEEDS + self.of_images);
        let workload =
            self.space.workloads.iter().find(|one| self.images.is_possible(self.space, &one.name))?;
        let mut base = calm(user, workload, Duration::ZERO, round.seed);
        self.cells.apply_busiest_settings(self.space, user, &mut base);
        let request = self.images.next_round(self.space, base)?;
        self.of_images += 1;
        Some(Order { limit: LENGTH_MAX.min(self.budget.left()), ..self.order(round, request) })
    }

    /// Returns whether the folder of the run is needed.
    pub(super) fn add_round_of_images(
        &mut self,
        round: Round,
        request: &Request,
        trial: Result<Trial, Failure>,
        out: &Path,
        is_overloaded: bool,
    ) -> bool {
        let results = match trial {
            Ok(trial) => trial.results,
            Err(failure) => return self.add_unknown_images(round, NoVerdict::of_failure(&failure), out),
        };
        let learnt = self.images.learn(self.space, &results, out);
        if learnt.is_void {
            return false;
        }
        if let Some(why) = NoVerdict::of(request, &results, is_overloaded) {
            return self.add_unknown_images(round, why, out);
        }
        self.images.note_verdict();
        // A round ends at the branch that fails.
        let failed = if results.verdict == Conclusion::Anomaly { learnt.branches.last() } else { None };
        for branch in &learnt.branches {
            let is_finding = failed.is_some_and(|failed| failed.label == branch.label);
            self.cells.note_branch(&branch.label, branch.has_arisen, is_finding);
            self.outcome.coverage.situations += 1;
            self.outcome.coverage.reached_situations += u64::from(branch.has_arisen);
        }
        self.outcome.add_round_at(
            &results,
            out,
            round.topic.kind(),
            failed.map(|branch| branch.label.clone()),
        )
    }

    fn add_unknown_images(&mut self, round: Round, why: NoVerdict, out: &Path) -> bool {
        self.images.note_doubt(&why.sentence);
        self.add_unknown(round, why, out)
    }
}
