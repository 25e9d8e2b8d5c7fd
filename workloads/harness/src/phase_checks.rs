//! The parts of a phase that ask the store itself: the comparisons of its `state`, and the user's own check at the end.

use crate::activity::{Progress, Recovery, Runner, Surroundings, is_restart};
use crate::ordered::Orders;
use crate::phase::{Phase, PhaseResult};
use crate::scenario::command;
use crate::{Completion, Gap, GapKind};
use cluster::NodeIndex;
use cluster::faults::ordered::{Aim, Nemesis, Order};
use cluster::faults::{Fault, FaultSet, Planned};
use cluster::testbed::Testbed;
use evidence::duration;
use std::sync::Arc;
use std::time::Duration;

/// Time limit for one try of the user's own check.
const CHECK_LIMIT: Duration = Duration::from_secs(30);

impl Phase<'_> {
    /// `None` if the store has no activities.
    pub(crate) fn runner(&self, orders: Option<Arc<dyn Orders>>) -> Option<Arc<Runner>> {
        let testbed = Arc::clone(self.driver.testbed()?);
        let members = Box::new(move || {
            testbed
                .current_members()
                .into_iter()
                .map(|node| (node, testbed.node(node).name.clone()))
                .collect()
        });
        let waits = self.jobs[0].waits();
        let around =
            Surroundings { members, recorders: self.recorders(), orders, waits, stop: self.stop.clone() };
        Some(Runner::new(self.driver.activities()?, around))
    }

    /// Whether the store has healed and served as it should. Any other outcome has its own report.
    pub(crate) async fn is_whole(&self, outcome: &PhaseResult) -> bool {
        outcome.gaps.iter().all(|gap| gap.kind == GapKind::FaultFailed) && self.crashed().await.is_empty()
    }

    /// Repeats the harshest restart of the plan on the quiet store.
    pub(crate) async fn compare_across_restart(&self, runner: &Runner, outcome: &mut PhaseResult) {
        let records = &outcome.faults.outcomes;
        let planned = records.iter().map(|record| &record.planned).filter(|planned| !planned.is_ordered);
        let harshest = planned.filter(|planned| is_restart(planned.fault)).max_by_key(|planned| {
            (
                planned.fault.needs_disks(),
                matches!(planned.fault, Fault::Kill(_)),
                planned.fault.to_string().ends_with("-all"),
            )
        });
        let (Some(testbed), Some(&Planned { fault, choice, .. })) = (self.driver.testbed(), harshest) else {
            return;
        };
        if !runner.can_compare() || self.stop.is_cancelled() || !self.is_whole(outcome).await {
            return;
        }
        let first = records.iter().map(|record| record.planned.number + 1).max().unwrap_or(0);
        let crashes = Arc::default();
        let faults: FaultSet = [fault].into_iter().collect();
        let nemesis = Arc::new(Nemesis::new(testbed, self.sink(Arc::clone(&crashes)), faults, first).await);
        let recovery: Recovery<'_> = &|| Box::pin(async { self.driver.recovered().await.err() });
        runner.exercise().await;
        let mut progress = runner.begin_comparison(recovery).await;
        let mut nodes = Vec::new();
        while let Progress::Restart(comparison) = progress {
            let order = Order { fault, aim: Aim::Nodes(nodes), lasts: Duration::ZERO, choice, at: None };
            // The summary of the nemesis has a fault that fails.
            let Ok(in_force) = nemesis.start(order).await else { break };
            nodes = in_force.nodes.clone();
            if nemesis.end(in_force).await.is_err() {
                break;
            }
            let names: Vec<String> = nodes.iter().map(|node| testbed.node(*node).name.clone()).collect();
            progress = runner.compare_after(comparison, (fault, &names), recovery).await;
        }
        let mut summary = std::mem::take(&mut outcome.faults);
        summary.merge(nemesis.finish().await);
        outcome.gaps.retain(|gap| gap.kind != GapKind::FaultFailed);
        self.note_faults(summary, outcome);
        outcome.crashes_in_faults.append(&mut crashes.lock());
    }

    pub(crate) async fn ask_store_at_end(
        &self,
        runner: Option<&Runner>,
        limit: Duration,
        outcome: &mut PhaseResult,
    ) {
        if let Some(runner) = runner
            && self.is_whole(outcome).await
        {
            runner.compare_nodes().await;
        }
        let is_excuse =
            |gap: &Gap| matches!(gap.kind, GapKind::NotServed | GapKind::NotHealed | GapKind::Harness);
        if let (Some(testbed), Some(check)) = (self.driver.testbed(), self.driver.final_check())
            && !outcome.gaps.iter().any(is_excuse)
            && self.crashed().await.is_empty()
        {
            let limit = limit.max(self.driver.recovery_limit().unwrap_or_default());
            for node in testbed.current_members() {
                if !self.await_check(testbed, node, check, limit, outcome).await {
                    break;
                }
            }
        }
    }

    /// Repeats the user's check on a node until it succeeds. Returns whether it has.
    async fn await_check(
        &self,
        testbed: &Testbed,
        node: NodeIndex,
        check: &str,
        limit: Duration,
        outcome: &mut PhaseResult,
    ) -> bool {
        let name = &testbed.node(node).name;
        let begun = tokio::time::Instant::now();
        let mut wait = self.jobs[0].waits().service(limit, self.stop);
        loop {
            let completion = command::run(testbed, node, check, CHECK_LIMIT).await;
            if let Some(why) = command::obstacle(&completion) {
                let sentence = format!(
                    "`final-check` could not run on {name}: {why}; correct it, or install what it needs"
                );
                outcome.gaps.push(Gap::new(GapKind::Harness, sentence));
                return false;
            }
            let (Completion::Fail(error) | Completion::Info(error)) = completion else { return true };
            if !wait.goes_on(&format!("`final-check` fails on {name}"), true).await {
                let waited = duration::format(Duration::from_secs(begun.elapsed().as_secs()));
                let sentence = format!(
                    "`final-check` still fails on {name} after {waited}: {}; if the store needs longer, raise `recovery` in [time-limits]",
                    error.text
                );
                outcome.failed_check = (!wait.is_cut_short()).then_some(sentence);
                return false;
            }
        }
    }
}
