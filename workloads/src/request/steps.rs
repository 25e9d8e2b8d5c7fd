//! Tells the scenarios with steps from the built-in ones.

use super::{Request, ScenarioName};
use crate::scenario::Scenario;

impl Request {
    pub(crate) fn built_in_scenario(&self) -> Option<Scenario> {
        match self.load.scenario {
            Some(ScenarioName::BuiltIn(scenario)) => Some(scenario),
            Some(ScenarioName::File(_) | ScenarioName::Test) | None => None,
        }
    }

    /// Whether the run begins with steps, from a file or a test.
    pub(crate) fn has_steps(&self) -> bool {
        self.load.scenario.is_some() && self.built_in_scenario().is_none()
    }

    pub(crate) fn is_driven_by_test(&self) -> bool {
        self.load.scenario == Some(ScenarioName::Test)
    }

    /// The same without the steps of its scenario.
    pub(crate) fn remove_steps(&mut self) {
        if self.has_steps() {
            self.load.scenario = None;
            self.load.scenario_text = None;
        }
    }
}
