//! The scenarios that a search draws. They consist of turns, each of which makes sense without the others.

use crate::request::{Faults, Request, ScenarioName};

const NAME: &str = "drawn-steps";
const OPENING: &str = "steps = [\n";
const CLOSING: &str = "]\n";

/// Some steps, a line each.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Turn(String);

impl Turn {
    /// `fields` is the content of the step's table.
    pub(crate) fn step(&mut self, fields: impl AsRef<str>) {
        self.0 += &format!("  {{ {} }},\n", fields.as_ref());
    }

    pub(crate) fn steps(&self) -> impl Iterator<Item = &str> {
        self.0.lines().filter_map(|line| line.strip_prefix("  { ")?.strip_suffix(" },"))
    }
}

impl Request {
    /// Replaces the faults and the time of the load by these turns. The first one gives the roles that the others use.
    pub(crate) fn set_turns(&mut self, turns: &[Turn]) {
        let rate = self.load.rate.map_or(0, |rate| rate.per_s());
        let paragraphs: Vec<&str> = turns.iter().map(|turn| &*turn.0).collect();
        self.load.scenario = Some(ScenarioName::File(NAME.into()));
        self.load.scenario_text =
            Some(format!("optional = true\nrate = {rate}\n{OPENING}{}{CLOSING}", paragraphs.join("\n")));
        self.load.time_limit = None;
        self.faults = Faults::default();
    }

    /// Removes the rate of a recorded run whose drawn steps had no load beside them. Every record has one.
    pub(crate) fn forget_unused_rate(&mut self) {
        if self.load.scenario_text.as_ref().is_some_and(|text| text.contains("\nrate = 0\n")) {
            self.load.rate = None;
        }
    }

    /// Empty unless a search has drawn the steps.
    pub(crate) fn turns(&self) -> Vec<Turn> {
        let is_drawn = self.load.scenario == Some(ScenarioName::File(NAME.into()));
        let text = self.load.scenario_text.as_deref().filter(|_| is_drawn);
        let steps = text.and_then(|text| text.split_once(OPENING)?.1.strip_suffix(CLOSING));
        let paragraphs = steps.unwrap_or_default().split_terminator("\n\n");
        paragraphs.map(|lines| Turn(format!("{}\n", lines.trim_end()))).collect()
    }
}

/// JSON's strings are also those of TOML.
pub(crate) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn turns_are_read_back() {
        let mut turns = vec![Turn::default(); 2];
        turns[0].step("sleep = 1");
        turns[1].step(format!("hold = {}", quoted("a\n\n]")));
        turns[1].step("sleep = 2");
        assert_eq!(Request::default().turns(), []);
        assert_eq!(Request::default().with(|round| round.set_turns(&turns)).turns(), turns);
    }
}
