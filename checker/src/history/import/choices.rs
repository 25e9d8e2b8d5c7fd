//! The user's choices of workload and initial value. Both change how an imported history is read.

use serde_json::Value;

use super::super::History;
use super::hints::Hints;
use super::normalize::normalize;
use super::{results, totals};

impl History {
    /// Sets the workload, if the history names none or the wrong one.
    #[must_use]
    pub fn with_scenario(mut self, scenario: &str) -> History {
        scenario.clone_into(&mut self.header.scenario);
        "it was asked for".clone_into(&mut self.origin_mut().workload_reason);
        if self.origin().is_foreign() {
            Hints { workload_given: true, ..Hints::of(&self).clone() }.attach(&mut self);
            self.operations_mut().iter_mut().for_each(|operation| normalize(operation, scenario, false));
            results::settle(self.operations_mut(), scenario);
            self.conventions.totals = totals::infer(&self);
        }
        self
    }

    /// Sets the initial `value` of every register or counter. By default, registers are absent and counters are 0.
    #[must_use]
    pub fn with_initial(mut self, value: Value) -> History {
        self.initial = Some(value);
        if self.origin().is_foreign() {
            self.conventions.totals = totals::infer(&self);
        }
        self
    }
}
