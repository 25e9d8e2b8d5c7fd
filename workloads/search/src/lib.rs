//! A search for bugs: many short and rough runs, each drawn from its seed.
//!
//! ```text
//! calm run or first round of cells -> probes and rounds side by side, until a finding or the time limit
//!   -> experiments on findings that resemble accepted ones -> shrink each other finding to a scenario
//! ```

mod accepted;
mod acts;
mod announce;
mod attempts;
mod budget;
mod bug;
mod calibration;
mod capacity;
mod cells;
mod coverage;
mod doubt;
mod earlier;
mod election;
mod episode_run;
mod episodes;
pub mod events;
mod experiments;
mod finding;
mod growth;
mod images;
mod kinds;
mod known_bugs;
mod memory;
mod message_profile;
mod outcome;
mod page;
mod point;
mod remembered;
mod render;
mod required;
mod schedule;
mod score;
pub mod shrink;
mod shrink_findings;
mod situations;
mod standing;
mod survey;
mod time_use;
mod topics;
mod untested;
mod variants;
mod wrapper_type;

use crate::announce::announce;
use accepted::Accepted;
use cells::Cells;
use kinds::{has_own_pace, were_futile};
pub use memory::open_ledger;
use message_profile::MessageProfile;
pub use outcome::Outcome;
use remembered::Remembered;
use required::Required;
use schedule::{CELLS_FIRST_MIN, Schedule, Setting, Surveyed};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use run::failure::Failure;
use run::request::Request;
use run::runner::Stop;
use run::setup::rounds::Space;
use run::trial::{Pool, Width};

use survey::Survey;
use topics::Topic;

pub struct Search {
    /// The user's settings, which hold for every round.
    pub request: Request,
    pub space: Space,
    pub time_limit: Duration,
    /// For all findings together.
    pub shrink_time: Duration,
    pub keeps_going: bool,
    /// Whether a search on real time may use virtual time too: for situations and long rounds, and to repeat a finding exactly.
    pub tries_virtual_time: bool,
    pub width: Width,
    pub out: PathBuf,
    /// The folder of the store's ledger.
    pub memory: Option<PathBuf>,
    pub stop: Stop,
}

impl Search {
    /// # Errors
    /// If the flags or the store's files need a change. Other failures are in the outcome.
    pub fn run(mut self, outcome: &mut Outcome) -> Result<(), Failure> {
        let start = Instant::now();
        self.keep_known_bugs_out_of_rounds();
        outcome.accepted = Accepted::of(&self.request)?;
        outcome.accepted.note_gap(&mut self.space);
        let memory = self.memory.as_deref();
        let mut cells = Cells::resume(outcome.seed, memory, &mut self.space);
        cells.add_own(&mut self.space, &self.request)?;
        let mut remembered =
            Remembered::open(memory, &self.request, &self.space, &self.out, self.tries_virtual_time);
        let mut pool = Pool::new(self.width, &self.stop);
        pool.end_at(start + self.time_limit / 2);
        remembered.replay_all(pool, outcome);
        let profile = match self.find(outcome, &mut cells, start) {
            Ok(profile) => profile,
            Err(Failure::Unknown(why)) => {
                outcome.doubt(why);
                MessageProfile::default()
            }
            Err(usage @ Failure::Usage(_)) => return Err(usage),
        };
        let overrun = budget::last_moment(start, self.time_limit).elapsed();
        if self.time_limit >= budget::KEPT_LIMIT_MIN {
            self.shrink_time = self.shrink_time.saturating_sub(overrun);
        }
        self.test_known_bugs(outcome);
        outcome.reach = run::code_reach::end(&self.out, &format!("{}-{}", outcome.seed, std::process::id()));
        // A probe may have shown that the store cannot get a family.
        outcome.named = Required::of(&self.space);
        cells.note_unplayed(&mut self.space, &profile);
        outcome.learnt = profile.describe();
        let breadth_needs_s = outcome.cells.breadth_needs_s;
        outcome.cells = cells.take_map(&self.space, &profile);
        outcome.cells.breadth_needs_s = breadth_needs_s;
        if let Some(folder) = &self.memory
            && outcome.coverage.situations > 0
            && let Err(error) = cells.save(folder, &format!("{}-{}", outcome.seed, std::process::id()))
        {
            announce(&format!(
                "{}: {error}; so the next search cannot go on from this one",
                folder.display()
            ));
        }
        self.tries_virtual_time &= !outcome.needs_real_time;
        remembered.save(outcome);
        outcome.write_early();
        let begun = Instant::now();
        let budget = if outcome.new_findings() > 0 { self.shrink_time / 2 } else { self.shrink_time };
        remembered.forget(&self.explain_findings(outcome, budget));
        self.shrink_time = self.shrink_time.saturating_sub(begun.elapsed());
        self.shrink_findings(&mut outcome.findings, &cells, &profile);
        remembered.save(outcome);
        self.note_gaps(outcome, &cells);
        outcome.left_out = self.space.left_out;
        Ok(())
    }

    /// Makes the calm runs and the rounds.
    fn find(
        &mut self,
        outcome: &mut Outcome,
        cells: &mut Cells,
        start: Instant,
    ) -> Result<MessageProfile, Failure> {
        if outcome.new_findings() > 0 && !self.keeps_going {
            return Ok(MessageProfile::default());
        }
        let Search {
            request: user,
            time_limit,
            shrink_time,
            keeps_going,
            tries_virtual_time,
            width,
            out,
            stop,
            space,
            ..
        } = self;
        let opens_with_cells = !space.shows_messages
            && !space.faults.is_empty()
            && !has_own_pace(user)
            && *time_limit >= CELLS_FIRST_MIN;
        let mut surveyed = Surveyed::default();
        // On virtual time, only a calm run tells how long a round will take.
        if !opens_with_cells || user.clock.virtual_time {
            announce("trying the store without faults");
            let capacity = &mut surveyed.capacity;
            let end = start + *time_limit;
            let cut_off =
                (*time_limit >= budget::KEPT_LIMIT_MIN).then(|| budget::last_moment(start, *time_limit));
            let (calm, profile) =
                Survey { request: user, space, outcome, capacity, out, width: *width, stop, end, cut_off }
                    .run()?;
            surveyed.calm = Some(calm);
            surveyed.profile = profile;
        } else {
            announce("starting the store");
        }
        space.demand_restart();
        outcome.named = Required::of(space);
        if outcome.new_findings() > 0 && !*keeps_going {
            return Ok(surveyed.profile);
        }
        let setting = Setting {
            user,
            out,
            stop,
            start,
            time_limit: *time_limit,
            patience: *shrink_time,
            keeps_going: *keeps_going,
            tries_virtual_time: *tries_virtual_time,
            width: *width,
        };
        Schedule::new(setting, space, outcome, cells, surveyed).run()
    }

    /// Names the faults and workloads that the store could have got, and did not.
    fn note_gaps(&mut self, outcome: &mut Outcome, cells: &Cells) {
        let mut missed: Vec<String> = self.space.workload_names().chain(self.space.faults.names()).collect();
        missed.retain(|name| !outcome.coverage.has(name));

        for name in missed {
            self.space
                .leave_out(name, "not drawn in this time, or without effect in a round that got a verdict");
        }
        let covered = &mut outcome.coverage;
        covered.left_out.extend(self.space.gaps_of_promise.iter().map(|gap| (gap.clone(), covered.rounds)));
        covered.impossible_faults.extend(self.space.impossible_faults.iter().cloned());
        if were_futile([covered.situations, covered.reached_situations]) {
            let gap = "faults in a chosen order: nearly all situations waited in vain for the store; write a scenario, see `assay manual scenarios`";
            covered.left_out.insert(gap.to_owned(), 1);
        }
        if !self.space.activities.is_empty() && !cells.has_played_activities {
            self.space.leave_out("activities", "none of their situations was reached; raise --time-limit");
        }
        let has_own_length = self.request.faults.fault_time.or(self.request.faults.rough).is_some();
        if !has_own_length
            && !self.space.faults.is_empty()
            && !cells.has_outlasted_timers
            && !outcome.coverage.kinds.contains_key(Topic::Long.kind())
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
