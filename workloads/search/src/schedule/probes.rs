//! The calm runs beside the rounds, which show whether the store supports a variant.

use super::{Job, Schedule};
use crate::survey::calm_run;
use crate::variants::Variant;
use std::path::Path;
use std::time::Duration;

use judge::Conclusion;
use run::failure::Failure;
use run::trial::{Order, Trial};

/// A probe gets three times as long as the first calm run, and this.
const PROBE_EXTRA: Duration = Duration::from_secs(20);
/// The number of rounds before each probe of a rare variant.
const ROUNDS_PER_RARE_PROBE: u64 = 12;
/// A probe injects no fault, so it is worth its start only if the time left allows this number of starts.
const STARTS_PER_PROBE: u32 = 15;

impl Schedule<'_> {
    /// Whether promised faults wait for the next probe.
    pub(super) fn does_probe_bring_faults(&self) -> bool {
        !self.space.virtual_faults.is_empty() && self.unprobed.front() == Some(&Variant::VirtualTime)
    }

    pub(super) fn probe(&mut self) -> Option<Order<Job>> {
        let limit = self.calm.took * 3 + PROBE_EXTRA;
        let is_dear =
            self.space.start_up * STARTS_PER_PROBE > self.budget.left() && !self.does_probe_bring_faults();
        if is_dear || self.budget.left() < self.calm.took {
            return None;
        }
        if self.unprobed.front()?.is_rare() {
            if self.outcome.coverage.rounds < (self.rare_probes + 1) * ROUNDS_PER_RARE_PROBE
                || self.budget.left() < limit
            {
                return None;
            }
            self.rare_probes += 1;
        }
        let variant = self.unprobed.pop_front()?;
        self.probes += 1;
        let mut request =
            calm_run(self.setting.user, self.space, variant.workload(), self.calm.length, self.outcome.seed);
        let name = variant.probe(self.space, &mut request);
        Some(Order {
            request,
            out: self.setting.out.join(format!("calm-{name}")),
            limit,
            is_alone: false,
            tag: Job::Probe(variant),
        })
    }

    /// Returns whether the folder of the run is needed.
    pub(super) fn add_probe(&mut self, variant: Variant, trial: Result<Trial, Failure>, out: &Path) -> bool {
        match trial {
            Ok(Trial { results, .. }) if results.verdict == Conclusion::Valid => {
                self.planner.runs_on_virtual_time |= variant == Variant::VirtualTime;
                variant.allow(self.space);
                return false;
            }
            Ok(Trial { results, .. }) if variant.is_finding(self.space, &results) => {
                variant.allow(self.space);
                return self.outcome.add_finding(&results, out);
            }
            Ok(Trial { results, .. }) if variant.has_changed_strings(&results) => {
                let why =
                    format!("strings came back changed, as from a store for integers; see {}", out.display());
                variant.leave_out(self.space, &why, Some(&results));
            }
            Ok(Trial { results, .. }) => {
                let why = format!(
                    "a run with that, and without faults, was {}: {}; see {}",
                    results.verdict,
                    results.sentence(),
                    out.display()
                );
                variant.leave_out(self.space, &why, Some(&results));
            }
            Err(failure) => variant.leave_out(self.space, &failure.to_string(), None),
        }
        self.outcome.needs_real_time |= variant == Variant::VirtualTime;
        variant != Variant::VirtualTime
    }
}
