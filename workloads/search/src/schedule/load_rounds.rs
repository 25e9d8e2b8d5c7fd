//! The rounds with faults under load, and their retries.

use super::turns::Due;
use super::{Job, Round, Schedule};
use crate::doubt::{NoVerdict, has_doubt, lacks_evidence};
use crate::topics::Topic;
use judge::DoubtKind;
use run::failure::Failure;
use run::request::Request;
use run::setup::rounds::Draw;
use run::trial::{Order, Trial};
use std::path::Path;
use std::time::Duration;

impl Schedule<'_> {
    pub(super) fn retry(&mut self) -> Option<Order<Job>> {
        let longest = self.budget.longest_round(self.owes_round())?;
        let retry = self.again.pop()?;
        Some(self.round_under_load(retry, longest, &self.due_again(retry)))
    }

    pub(super) fn round(&mut self, topic: Topic) -> Option<Order<Job>> {
        let longest = self.budget.longest_round(self.under_load + self.of_cells == 0)?;
        if !self.planner.is_possible(topic, self.space, self.budget.left()) {
            return None;
        }
        let round = self.new_round_under_load(topic);
        Some(self.round_under_load(round, longest, &Due::default()))
    }

    pub(super) fn new_round_under_load(&mut self, topic: Topic) -> Round {
        let round = self.new_round(topic, self.under_load + 1);
        self.under_load += 1;
        round
    }

    pub(super) fn round_under_load(&mut self, mut round: Round, longest: Duration, due: &Due) -> Order<Job> {
        let narrowed = if round.met_no_fault {
            self.space.with_sure_faults()
        } else {
            round.gives_turns.then(|| due.narrow(self.space, longest))
        };
        let space = narrowed.as_ref().unwrap_or(self.space);
        let Round { seed, ease, .. } = round;
        let due: Vec<&str> = due.names.iter().map(String::as_str).collect();
        let mut request = space.draw(self.setting.user, Draw { seed, ease, longest, due: &due });
        self.outcome.accepted.keep_apart(&mut request);
        round.topic = self.planner.specialise(round.topic, self.space, &mut request, self.budget.left());
        self.budget.lengthen(&mut request, longest);
        self.order(round, request)
    }

    /// Returns whether the folder of the run is needed.
    pub(super) fn add_round(
        &mut self,
        round: Round,
        request: &Request,
        trial: Result<Trial, Failure>,
        out: &Path,
        is_overloaded: bool,
    ) -> bool {
        let Trial { results, took, .. } = match trial {
            Ok(trial) => trial,
            Err(failure) => return self.add_unknown(round, NoVerdict::of_failure(&failure), out),
        };
        self.has_served |= results.total().ok > 0;
        if round.topic == Topic::Mixed {
            self.budget.note(took, request.time_limit());
        }
        self.planner.profile.add_types(&results);
        if lacks_evidence(&results) {
            self.budget.note_too_short(request);
        }
        if let Some(why) = NoVerdict::of(request, &results, is_overloaded) {
            self.confirm_alone(round, request, &why, took);
            let met_no_fault =
                results.faults.is_empty() && has_doubt(&results, DoubtKind::FaultWithoutEffect);
            return self.add_unknown(
                Round { met_no_fault: round.met_no_fault || met_no_fault, ..round },
                why,
                out,
            );
        }
        self.add_verdict(round, &results, out)
    }
}
