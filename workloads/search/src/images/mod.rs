//! Rounds that take crash images of one follower, and restart the cluster from each. `docs/rounds.md` describes them.

mod cast;

use crate::episodes::set_steps;
use cluster::faults::Fault;
use judge::{Conclusion, Results};
use run::request::Request;
use run::runner::{Branches, PlayedBranch};
use run::setup::rounds::Space;
use run::setup::scenario_draft::DRAWN;
use std::path::Path;

/// Their clients hold no state in the store, such as a lock or a position in a queue, which an image would lack.
const WORKLOADS: [&str; 4] = ["lin-kv", "txn-list-append", "txn-rw-register", "g-set"];

#[derive(Default)]
pub(crate) struct Images {
    /// Whether a round has restarted the store from an image of its healthy state.
    has_passed_control: bool,
    has_given_up: bool,
    has_verdict: bool,
    /// Why the latest round had no verdict.
    doubt: Option<String>,
}

pub(crate) struct Learnt {
    pub(crate) branches: Vec<PlayedBranch>,
    /// Whether the round has only shown that images do not suit the store. Its verdict must not count.
    pub(crate) is_void: bool,
}

impl Images {
    pub(crate) fn is_possible(&self, space: &Space, workload: &str) -> bool {
        space.takes_images
            && (space.allows(Fault::KILL_ALL) || space.members.len() == 1 && space.allows(Fault::KILL))
            && WORKLOADS.contains(&workload)
            && !self.has_given_up
    }

    /// `round` has the seed, the settings and one workload. It plays branches until it is wound up.
    pub(crate) fn next_round(&self, space: &Space, mut round: Request) -> Option<Request> {
        if !self.is_possible(space, round.workload()) {
            return None;
        }
        let text =
            cast::text(space, &space.members_of(&round), round.workload(), round.seed.unwrap_or_default());
        set_steps(&mut round, DRAWN, text);
        round.load.rate = None;
        round.checks.must_recover = true;
        Some(round)
    }

    /// Takes note of the round that has ended in this folder.
    pub(crate) fn learn(&mut self, space: &mut Space, results: &Results, folder: &Path) -> Learnt {
        let Branches { has_passed_control, obstacle, played } = Branches::read(folder);
        self.has_passed_control |= has_passed_control;
        let mut is_void = false;
        if let Some(why) = obstacle
            && !self.has_passed_control
            && results.verdict != Conclusion::Anomaly
        {
            space.leave_out("crash images", why);
            self.has_given_up = true;
            is_void = true;
        }
        Learnt { branches: played, is_void }
    }

    pub(crate) fn note_verdict(&mut self) {
        self.has_verdict = true;
    }

    pub(crate) fn note_doubt(&mut self, sentence: &str) {
        self.doubt = Some(sentence.to_owned());
    }

    /// Lists crash images as not tested if all their rounds have failed.
    pub(crate) fn close(self, space: &mut Space) {
        if let Some(doubt) = self.doubt.filter(|_| !self.has_verdict && !self.has_given_up) {
            space.leave_out("crash images", format!("none of their rounds had a verdict: {doubt}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::faults::FaultSet;

    #[test]
    fn images_are_not_tested_unless_a_round_has_a_verdict() {
        for has_verdict in [false, true] {
            let (mut space, mut images) = (Space::default(), Images::default());
            if has_verdict {
                images.note_verdict();
            }
            images.note_doubt("the copy failed");
            images.close(&mut space);
            assert_eq!(space.left_out.is_empty(), has_verdict);
        }
    }

    #[test]
    fn only_a_store_that_never_passed_its_control_loses_its_images() {
        let faults = FaultSet::parse("kill-all", &[], |_| None).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let results = Results { verdict: Conclusion::Unknown, ..Results::default() };
        for has_passed_control in [false, true] {
            let mut space = Space { takes_images: true, faults: faults.clone(), ..Space::default() };
            let mut images = Images::default();
            let first = Branches { has_passed_control, ..Branches::default() };
            let second = Branches { obstacle: Some("it failed".to_owned()), ..Branches::default() };
            let are_void = [first, second].map(|branches| {
                let json = serde_json::to_vec(&branches).unwrap();
                std::fs::write(folder.path().join("branches.json"), json).unwrap();
                images.learn(&mut space, &results, folder.path()).is_void
            });
            assert_eq!(are_void, [false, !has_passed_control]);
            assert_eq!(images.is_possible(&space, "lin-kv"), has_passed_control);
            assert_eq!(space.left_out.is_empty(), has_passed_control);
            assert!(!images.is_possible(&space, "lock"));
        }
    }
}
