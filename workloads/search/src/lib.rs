//! A search for bugs: many short and rough runs, each drawn from its seed.
//!
//! ```text
//! calm run or first round of the tour -> probes and rounds side by side, until a finding or the time limit -> shrink each finding to a scenario
//! ```

mod announce;
mod budget;
mod calibration;
mod capacity;
mod coverage;
mod doubt;
mod election;
mod episode_run;
mod episodes;
pub mod events;
mod finding;
mod growth;
mod images;
mod kinds;
mod message_profile;
mod novelty;
mod outcome;
mod page;
mod point;
mod render;
mod required;
mod schedule;
pub mod shrink;
mod shrink_findings;
mod situations;
mod survey;
mod time_use;
mod tour;
mod untested;
mod variants;
mod wrapper_type;

use crate::announce::announce;
use kinds::Kind;
use message_profile::MessageProfile;
pub use outcome::Outcome;
use required::Required;
use schedule::{Schedule, Setting, Surveyed};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use run::failure::Failure;
use run::request::Request;
use run::runner::Stop;
use run::setup::rounds::Space;
use run::trial::Width;

use survey::Survey;
use tour::Tour;

/// In a shorter search, the tour would leave no time for the faults that the verdict needs.
const TOUR_TIME_MIN: Duration = Duration::from_secs(45);
/// A guess at the number of clusters side by side, for the time that a tour needs.
const LANES: u32 = 3;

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
    pub stop: Stop,
}

impl Search {
    /// # Errors
    /// If the flags or the store's files need a change. Other failures are in the outcome.
    pub fn run(mut self, outcome: &mut Outcome) -> Result<(), Failure> {
        let start = Instant::now();
        let mut tour = Tour::new(&self.space, &self.request);
        let profile = match self.find(outcome, &mut tour, start) {
            Ok(profile) => profile,
            Err(Failure::Unknown(why)) => {
                outcome.doubt(why);
                MessageProfile::default()
            }
            Err(usage @ Failure::Usage(_)) => return Err(usage),
        };
        // A probe may have shown that the store cannot get a family.
        outcome.named = Required::of(&self.space);
        outcome.learnt = profile.describe();
        outcome.tour =
            tour.checklist(&self.space, start.elapsed(), if self.width.runs == Some(1) { 1 } else { LANES });
        let has_ended_early = outcome.new_findings() > 0 && !self.keeps_going || self.stop.is_stopped();
        outcome.tour.needs_s.take_if(|_| has_ended_early || outcome.coverage.rounds == 0);
        self.tries_virtual_time &= !outcome.needs_real_time;
        self.shrink_findings(&mut outcome.findings, &profile);
        self.note_gaps(outcome, &tour);
        outcome.left_out = self.space.left_out;
        Ok(())
    }

    /// Makes the calm runs and the rounds.
    fn find(
        &mut self,
        outcome: &mut Outcome,
        tour: &mut Tour,
        start: Instant,
    ) -> Result<MessageProfile, Failure> {
        let Search {
            request: user,
            time_limit,
            keeps_going,
            tries_virtual_time,
            width,
            out,
            stop,
            space,
            ..
        } = self;
        let tour = (tour.is_open() && *time_limit >= TOUR_TIME_MIN).then_some(tour);
        let mut surveyed = Surveyed::default();
        // On virtual time, only a calm run tells how long a round will take.
        if tour.is_none() || user.clock.virtual_time {
            announce("trying the store without faults");
            let capacity = &mut surveyed.capacity;
            let end = start + *time_limit;
            let (calm, profile) =
                Survey { request: user, space, outcome, capacity, out, width: *width, stop, end }.run()?;
            surveyed.calm = Some(calm);
            surveyed.profile = profile;
        } else {
            announce("starting the store for the tour");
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
            keeps_going: *keeps_going,
            tries_virtual_time: *tries_virtual_time,
            width: *width,
        };
        Schedule::new(setting, space, outcome, tour, surveyed).run()
    }

    /// Names the faults and workloads that the store could have got, and did not.
    fn note_gaps(&mut self, outcome: &mut Outcome, tour: &Tour) {
        outcome.coverage.toured = tour.faults();
        let mut missed: Vec<String> = self.space.workload_names().chain(self.space.faults.names()).collect();
        missed.retain(|name| !outcome.coverage.has(name));

        for name in missed {
            self.space
                .leave_out(name, "not drawn in this time, or without effect in a round that got a verdict");
        }
        let covered = &mut outcome.coverage;
        covered.left_out.extend(self.space.gaps_of_promise.iter().map(|gap| (gap.clone(), covered.rounds)));
        covered.impossible_faults.extend(self.space.impossible_faults.iter().cloned());
        if situations::were_futile([covered.situations, covered.reached_situations]) {
            let gap = "faults in a chosen order: nearly all situations waited in vain for the store; write a scenario, see docs/scenarios.md";
            covered.left_out.insert(gap.to_owned(), 1);
        }
        let has_own_length = self.request.faults.fault_time.or(self.request.faults.rough).is_some();
        if !has_own_length
            && !self.space.faults.is_empty()
            && !tour.has_outlasted_timers()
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
