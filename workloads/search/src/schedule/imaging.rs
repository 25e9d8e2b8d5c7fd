//! The rounds of crash images, one at a time.

use super::{Job, Round, Schedule};
use crate::kinds::{Kind, has_own_pace};
use run::failure::Failure;
use run::setup::rounds::{Choice, calm};
use run::trial::{Order, Trial};
use std::path::Path;
use std::time::Duration;

const SEEDS: u64 = 900_000;
/// A shorter round would end before its first branch.
const LENGTH_MIN: Duration = Duration::from_secs(30);
const LENGTH_MAX: Duration = Duration::from_secs(120);

impl Schedule<'_> {
    pub(super) fn round_of_images(&mut self) -> Option<Order<Job>> {
        let user = self.setting.user;
        let is_running =
            self.running.iter().any(|job| matches!(job, Job::Round(round) if round.kind == Kind::Images));
        let is_due = self.of_images < self.toured + self.under_load;
        if is_running || !is_due || !self.has_served || has_own_pace(user) || self.budget.left() < LENGTH_MIN
        {
            return None;
        }
        let round = Round { kind: Kind::Images, ..self.new_round(SEEDS + self.of_images) };
        let workload =
            self.space.workloads.iter().find(|one| self.images.is_possible(self.space, &one.name))?;
        let mut base = calm(user, workload, Duration::ZERO, round.seed);
        for choice in self.space.choices.iter().filter_map(|values| values.last()) {
            if matches!(choice, Choice::Variable(..)) {
                choice.apply(user, &mut base);
            }
        }
        let request = self.images.next_round(self.space, base)?;
        self.of_images += 1;
        Some(Order { limit: LENGTH_MAX.min(self.budget.left()), ..self.order(round, request) })
    }

    pub(super) fn is_void_image_round(&mut self, trial: &Result<Trial, Failure>, out: &Path) -> bool {
        let Ok(Trial { results, .. }) = trial else { return false };
        let learnt = self.images.learn(self.space, results, out);
        tracing::debug!(?learnt.branches, "after a round of crash images");
        learnt.is_void
    }
}
