//! Tells the user what a search is testing, and whether its time suffices.

use super::{Job, Schedule};
use crate::announce::announce;
use crate::kinds::Kind;
use harness::duration;
use judge::words::counted;
use std::time::Duration;

/// A guess at the number of clusters side by side, and at the time of a round beside its start and its situations.
const LANES: u32 = 2;
const ROUND_EXTRA: Duration = Duration::from_secs(5);

fn in_seconds(time: Duration) -> String {
    duration::format(Duration::from_secs(time.as_secs()))
}

impl Schedule<'_> {
    pub(super) fn progress(&self) -> String {
        let left = match self.budget.left() {
            Duration::ZERO => "ending".to_owned(),
            left => format!("{} left", in_seconds(left)),
        };
        let latest = self.running.iter().rev().find_map(|job| match job {
            Job::Round(round) if round.kind == Kind::Cells => self.cells.describe(round.seed),
            Job::Round(round) => Some(format!("{} faults", round.kind.name())),
            Job::Probe(_) => None,
        });
        let testing = if self.first_start.is_some() {
            "starting the store".to_owned()
        } else {
            let latest = latest.map(|what| format!(", the latest with {what}")).unwrap_or_default();
            format!("{} under way{latest}", counted(self.running.len(), "run"))
        };
        let covered = &self.outcome.coverage;
        format!(
            "{left}; {}, {}, {}; {testing}",
            counted(covered.rounds, "round"),
            counted(covered.reached_situations, "situation"),
            counted(self.outcome.findings.len(), "finding"),
        )
    }

    /// The further time for one round of each workload and one fault of each family that have had none.
    pub(super) fn breadth_needs(&self) -> Duration {
        let covered = &self.outcome.coverage;
        let workloads =
            self.space.workload_names().filter(|name| !covered.workloads.contains_key(name)).count() as u32;
        let families = self.outcome.untested_families().len() as u32;
        let each = self.clocks.each(false) + self.space.failover.unwrap_or_default();
        let lanes = if self.setting.width.runs == Some(1) { 1 } else { LANES };
        let starts = workloads.max(u32::from(families > 0));
        (self.space.start_up + ROUND_EXTRA + each) * starts.div_ceil(lanes) + each * families / lanes
    }

    /// Says once that the time will not suffice for that.
    pub(super) fn check_breadth(&mut self) {
        let needs = self.breadth_needs();
        let left = self.budget.left();
        if !self.space.shows_messages
            && !left.is_zero()
            && needs > left + self.space.start_up
            && !self.has_warned
        {
            self.has_warned = true;
            announce(&format!(
                "the time may not suffice to test each workload and each family of faults once; that needs about --time-limit {}m",
                (self.setting.start.elapsed() + needs).as_secs().div_ceil(60)
            ));
        }
    }
}
