//! The verdict on one run or on many. Many runs are weighed as [`Results`] too, with the parts of all runs or a check for each.

use super::run::{Conclusion, Results, Run};

impl Results {
    /// Sets the verdict to the worst one of all workloads and checks. A doubt rules out `valid`, and so does the lack of any part.
    pub fn weigh(&mut self) {
        let checks = self.workloads.iter().flat_map(|workload| &workload.checks).chain(&self.checks);
        let parts = self.workloads.iter().map(|workload| workload.verdict);
        let doubts = self.doubts.iter().map(|_| Conclusion::Unknown);
        self.verdict =
            parts.chain(checks.map(|check| check.verdict)).chain(doubts).max().unwrap_or(Conclusion::Unknown);
    }

    /// Adds the parts of another run, and weighs all.
    pub fn add_run(&mut self, run: Results) {
        let duration_s = self.run.duration_s + run.run.duration_s;
        self.run = Run { duration_s, ..run.run };
        self.workloads.extend(run.workloads);
        self.checks.extend(run.checks);
        self.doubts.extend(run.doubts);
        self.reasons.extend(run.reasons);
        self.faults.extend(run.faults);
        self.left_out.extend(run.left_out);
        self.weigh();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Check, Doubt, DoubtKind, WorkloadResult};
    use Conclusion::{Anomaly, Unknown, Valid};

    /// A run for each place in which a verdict can stand.
    fn runs() -> Vec<(Conclusion, Results)> {
        let doubts = vec![Doubt::new(DoubtKind::NotHealed, "")];
        let mut all = vec![(Unknown, Results { doubts, ..Results::default() })];
        for verdict in [Valid, Unknown, Anomaly] {
            let checks = vec![Check { verdict, ..Check::default() }];
            for workload in [
                WorkloadResult { verdict, ..WorkloadResult::default() },
                WorkloadResult { checks: checks.clone(), ..WorkloadResult::default() },
            ] {
                all.push((verdict, Results { workloads: vec![workload], ..Results::default() }));
            }
            all.push((verdict, Results { checks, ..Results::default() }));
        }
        all
    }

    #[test]
    fn worst_part_of_any_run_decides() {
        let mut nothing = Results::default();
        nothing.weigh();
        assert_eq!(nothing.verdict, Unknown);
        for (first_verdict, first) in runs() {
            for (second_verdict, second) in runs() {
                let mut all = Results::default();
                all.add_run(first.clone());
                assert_eq!(all.verdict, first_verdict);
                all.add_run(second);
                assert_eq!(all.verdict, first_verdict.max(second_verdict));
            }
        }
    }
}
