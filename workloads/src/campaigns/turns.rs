//! The scenarios that a search draws. They consist of turns, each of which makes sense without the others.

use crate::request::{Faults, Request, ScenarioName};
use crate::run::setup::scenario_draft::ScenarioDraft;
use crate::run::setup::scenario_file::ScenarioFile;
use harness::scenario::Step;

const NAME: &str = "drawn-steps";

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Turn(Vec<Step>);

impl Turn {
    pub(crate) fn of(step: impl Into<Step>) -> Turn {
        Turn(vec![step.into()])
    }

    pub(crate) fn step(&mut self, step: impl Into<Step>) {
        self.0.push(step.into());
    }

    pub(crate) fn steps(&self) -> &[Step] {
        &self.0
    }
}

impl Request {
    /// Replaces the faults and the time of the load by these turns. Shrinking keeps the first one, since it gave the roles in
    /// the rounds of release 6aae6425.
    pub(crate) fn set_turns(&mut self, turns: &[Turn]) {
        let mut draft = ScenarioDraft::default();
        draft.set("optional", true);
        draft.set("rate", self.load.rate.map_or(0, |rate| rate.per_s()));
        self.set_steps(NAME, draft.text(turns.iter().map(Turn::steps)));
    }

    /// Replaces the faults and the time of the load by the scenario of a file with this text.
    pub(crate) fn set_steps(&mut self, name: &str, text: String) {
        self.load.scenario = Some(ScenarioName::File(name.into()));
        self.load.scenario_text = Some(text);
        self.load.time_limit = None;
        self.faults = Faults::default();
    }

    /// Removes the rate of a recorded run whose drawn steps had no load beside them. Every record has one.
    pub(crate) fn forget_unused_rate(&mut self) {
        if self.drawn_file().is_some_and(|file| !file.has_load()) {
            self.load.rate = None;
        }
    }

    /// Empty unless a search has drawn the steps.
    pub(crate) fn turns(&self) -> Vec<Turn> {
        self.drawn_file().iter().flat_map(ScenarioFile::paragraphs).map(Turn).collect()
    }

    fn drawn_file(&self) -> Option<ScenarioFile> {
        if self.load.scenario != Some(ScenarioName::File(NAME.into())) {
            return None;
        }
        ScenarioFile::parse(NAME, self.load.scenario_text.as_ref()?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::testbed::gate::Handling;
    use harness::scenario::Break;

    #[test]
    fn turns_are_read_back() {
        let mut turns = vec![Turn::of(Step::sleep_ms(1)); 2];
        turns[1].step(Break::intercept(Handling::Hold, Some("a\n\n]\x7f"), "n1", "all"));
        assert_eq!(Request::default().turns(), []);
        assert_eq!(Request::default().with(|round| round.set_turns(&turns)).turns(), turns);
    }
}
