//! A search for bugs: many short and rough runs, each drawn from its seed.
//!
//! ```text
//! calm run -> probes and rounds side by side, until a finding or the time limit -> shrink each finding to a scenario
//! ```

mod budget;
mod doubt;
mod election;
mod growth;
mod handover;
mod kinds;
mod named;
mod novelty;
mod outcome;
mod page;
mod point;
mod render;
mod schedule;
mod situations;
mod survey;
mod untested;
mod variants;
mod work_out;

use crate::failure::Failure;
use crate::report::StatusLine;
use crate::request::Request;
use crate::run::runner::Stop;
use crate::run::setup::rounds::Space;
use crate::run::trial::Width;
use kinds::{Kind, Planner};
use named::Named;
pub(crate) use outcome::Outcome;
use schedule::{Schedule, Setting};
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use survey::Survey;

pub(crate) struct Search {
    /// The user's settings, which hold for every round.
    pub(crate) request: Request,
    pub(crate) space: Space,
    pub(crate) time_limit: Duration,
    /// For all findings together.
    pub(crate) shrink_time: Duration,
    pub(crate) keeps_going: bool,
    /// Whether a search on real time may use virtual time too: for situations and long rounds, and to repeat a finding exactly.
    pub(crate) tries_virtual_time: bool,
    pub(crate) width: Width,
    pub(crate) out: PathBuf,
    pub(crate) stop: Stop,
}

impl Search {
    /// # Errors
    /// If the flags or the store's files need a change. Other failures are in the outcome.
    pub(crate) fn run(mut self, outcome: &mut Outcome) -> Result<(), Failure> {
        let start = Instant::now();
        say("trying the store without faults");
        let surveyed = Survey {
            request: &self.request,
            space: &mut self.space,
            outcome,
            out: &self.out,
            width: self.width,
            stop: &self.stop,
            end: start + self.time_limit,
        }
        .run();
        self.space.demand_restart();
        outcome.named = Named::of(&self.space);
        let mut habits = surveyed.as_ref().map(|(_, habits)| habits.clone()).unwrap_or_default();
        match surveyed {
            Ok((calm, _)) if outcome.new_findings() == 0 || self.keeps_going => {
                let Search { time_limit, keeps_going, tries_virtual_time, .. } = self;
                let user = &self.request;
                let setting = Setting {
                    user,
                    out: &self.out,
                    stop: &self.stop,
                    start,
                    time_limit,
                    keeps_going,
                    tries_virtual_time,
                };
                habits = Schedule::new(setting, &mut self.space, outcome, Planner::new(user, habits), calm)
                    .run(self.width);
                // A probe may have shown that the store cannot get a family.
                outcome.named = Named::of(&self.space);
            }
            Ok(_) => {}
            Err(Failure::Unknown(why)) => outcome.doubt(why),
            Err(usage @ Failure::Usage(_)) => return Err(usage),
        }
        self.tries_virtual_time &= !outcome.needs_real_time;
        let budget = self.shrink_time / outcome.new_findings().max(1) as u32;
        for finding in outcome.findings.iter_mut().filter(|finding| finding.is_new() && !budget.is_zero()) {
            self.work_out(finding, &habits, budget);
        }
        self.note_gaps(outcome);
        outcome.left_out = self.space.left_out;
        Ok(())
    }

    /// Names the faults and workloads that the store could have got, and did not.
    fn note_gaps(&mut self, outcome: &mut Outcome) {
        let mut missed: Vec<String> = self.space.workload_names().chain(self.space.faults.names()).collect();
        missed.retain(|name| !outcome.coverage.has(name));

        for name in missed {
            self.space
                .leave_out(name, "not drawn in this time, or without effect in a round that got a verdict");
        }
        let covered = &mut outcome.coverage;
        covered.left_out.extend(self.space.gaps_of_promise.iter().map(|gap| (gap.clone(), covered.rounds)));
        if situations::were_futile([covered.situations, covered.reached_situations]) {
            let gap = "faults in a chosen order: nearly all situations waited in vain for the store; write a scenario, see docs/scenarios.md";
            covered.left_out.insert(gap.to_owned(), 1);
        }
        let has_own_length = self.request.faults.fault_time.or(self.request.faults.rough).is_some();
        if !has_own_length
            && !self.space.faults.is_empty()
            && !outcome.coverage.kinds.contains_key(Kind::Long.name())
        {
            self.space.leave_out(
                "long faults",
                "faults of 20 s or more had no round; raise --time-limit, or give --fault-time 30s",
            );
        }
        if self.stop.is_stopped() {
            outcome.doubt("the search was interrupted");
        }
    }
}

/// Prints a line in place of the progress line. There is no way to report a failure to print.
fn say(line: &str) {
    StatusLine::clear();
    let _ = writeln!(io::stderr(), "{}", crate::report::inert_line(line));
}
