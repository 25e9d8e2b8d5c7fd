//! Tells the user what a search is testing, and whether its time suffices.

use super::{Job, Schedule};
use crate::announce::announce;
use crate::render::words;
use evidence::duration;
use harness::scenario::situations_so_far;
use judge::words::counted;
use std::time::Duration;

/// A guess at the number of clusters side by side, and at the time of a round beside its start and its situations.
const LANES: u32 = 2;
const ROUND_EXTRA: Duration = Duration::from_secs(5);
/// A guess at the time of an operation, in short situations.
const OPERATION: u32 = 4;

fn in_seconds(time: Duration) -> String {
    duration::format(Duration::from_secs(time.as_secs()))
}

impl Schedule<'_> {
    pub(super) fn progress(&mut self) -> String {
        for (folder, arisen) in &mut self.arisen {
            *arisen = situations_so_far(folder).unwrap_or(*arisen);
        }
        let left = match self.budget.left() {
            Duration::ZERO => "ending".to_owned(),
            left => format!("{} left", in_seconds(left)),
        };
        let latest = self.running.iter().rev().find_map(|job| match job {
            Job::Round(round) if round.topic.has_cells() => {
                self.cells.describe(round.seed).as_deref().map(words::of_situation)
            }
            Job::Round(round) => Some(words::of_round(round.topic.kind()).to_owned()),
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
            counted(covered.reached_situations + self.arisen.values().sum::<u64>(), "situation"),
            counted(self.outcome.findings.len(), "finding"),
        )
    }

    /// While the first cluster starts, this is the time that it has taken so far.
    fn start_up(&self) -> Duration {
        self.first_start.as_ref().map_or(self.space.start_up, |(_, begun)| begun.elapsed())
    }

    /// The time of a round with one cell of an operation.
    pub(super) fn time_of_operation(&self) -> Duration {
        self.start_up() + ROUND_EXTRA + self.clocks.each(false) * OPERATION
    }

    /// The further time for one round of each workload and one fault of each family that have had none.
    pub(super) fn breadth_needs(&self) -> Duration {
        let covered = &self.outcome.coverage;
        let workloads =
            self.space.workload_names().filter(|name| !covered.workloads.contains_key(name)).count() as u32;
        let operations = self.lacking_operations().len() as u32;
        let faults = self.lacking_faults().len() as u32 - operations;
        let each = self.clocks.each(false) + self.space.failover.unwrap_or_default();
        let lanes = if self.setting.width.runs == Some(1) { 1 } else { LANES };
        let starts = workloads.max(u32::from(faults > 0));
        (self.start_up() + ROUND_EXTRA + each) * starts.div_ceil(lanes)
            + (each * faults + self.time_of_operation() * operations) / lanes
    }

    /// Says once, and as soon as it shows, that the time will not suffice for that.
    pub(super) fn check_breadth(&mut self) {
        let left = self.budget.left();
        if self.has_warned || self.space.shows_messages || left.is_zero() || self.outcome.coverage.rounds > 0
        {
            return;
        }
        let needs = self.breadth_needs();
        if needs > self.setting.time_limit {
            self.has_warned = true;
            let verdict = if self.lacks_turn() { ", and the verdict is then `unknown`" } else { "" };
            announce(&format!(
                "the time may not suffice to test each workload and each family of faults once{verdict}; that needs about --time-limit {}m",
                needs.as_secs().div_ceil(60)
            ));
        }
    }
}
