//! The user's choices of workload and initial value. Both change how an imported history is read.

use serde_json::Value;

use super::super::{History, Operation};
use super::hints::Hints;
use super::normalize::normalize;
use super::{maelstrom, readings, results, totals};
use crate::workloads::{ALIASES, Spec};

impl History {
    /// Sets the workload, if the history names none or the wrong one.
    ///
    /// The names of all workloads of `assay run` are accepted. Those of Maelstrom also say that the store was empty at the
    /// start.
    #[must_use]
    pub fn with_scenario(mut self, name: &str) -> History {
        let scenario = judged_as(name, self.operations());
        // These names do not switch the conditions off.
        if self.spec().is_conditional()
            && matches!(Spec::named(scenario), Spec::Register | Spec::Strings | Spec::Log)
        {
            return self;
        }
        self.origin_mut().start_known |= matches!(name, "lin-kv" | "txn-rw-register");
        self.origin_mut().assumptions.retain(|assumed| !assumed.starts_with(maelstrom::MAY_LAG));
        scenario.clone_into(&mut self.header.scenario);
        "it was asked for".clone_into(&mut self.origin_mut().workload_reason);
        if self.origin().is_foreign() {
            let spec = self.spec();
            self.operations_mut().iter_mut().for_each(|operation| normalize(operation, spec));
            Hints::edit(&mut self, |hints, history| {
                hints.workload_given = true;
                results::settle(history.operations_mut(), spec, hints);
                hints.rewrites.report(history.origin_mut());
            });
            self.conventions.totals = totals::infer(&self);
            maelstrom::mark_final_reads(&mut self);
        }
        self
    }

    /// Sets the initial `value` of every register or counter. By default, registers are absent and counters are 0.
    ///
    /// For the sets and queues of another tool, it is a list of the initial elements, or `"any"` for all that no call has added.
    #[must_use]
    pub fn with_initial(mut self, value: Value) -> History {
        if let Some(other) =
            self.origin().is_foreign().then(|| readings::with_elements(&self, &value)).flatten()
        {
            return other;
        }
        self.initial = Some(value);
        if self.origin().is_foreign() {
            self.conventions.totals = totals::infer(&self);
        }
        self
    }
}

/// Returns the workload that a name stands for. `lock` is the name of etcd's fenced locks, and of a workload for programs.
fn judged_as<'a>(name: &'a str, operations: &[Operation]) -> &'a str {
    let mut acquisitions = operations.iter().filter(|operation| operation.f == "acquire").peekable();
    if name == "lock"
        && acquisitions.peek().is_some()
        && operations.iter().all(|operation| matches!(operation.f.as_str(), "acquire" | "release"))
    {
        return if acquisitions.any(|acquire| acquire.value.is_null()) { "mutex" } else { "try-lock" };
    }
    ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, workload)| workload)
}
