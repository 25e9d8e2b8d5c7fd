//! The rounds of cells. For servers, the first of them takes the place of a calm run, so that the first faults need only one start.

use super::{Job, Round, Schedule};
use crate::announce::announce;
use crate::cells;
use crate::doubt::{NoVerdict, lacks_evidence, malformed, only_crashed};
use crate::kinds::has_own_pace;
use crate::topics::Topic;
use crate::variants::Variant;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use judge::Conclusion;
use run::failure::Failure;
use run::request::Request;
use run::trial;
use run::trial::{Order, Trial};

/// Rounds of cells have seeds of their own, so that those of the other rounds do not depend on them.
const SEEDS: u64 = 500_000;
/// The time of a round: until each workload has had one and the search knows the store's events, and from then on.
const LENGTH: [Duration; 2] = [Duration::from_secs(15), Duration::from_secs(50)];
const LONG_LENGTH: Duration = Duration::from_secs(60);
/// A round lasts at least as long as this number of starts.
const STARTS: u32 = 6;
/// The most situations in a round on virtual time, which cannot be wound up. The first of servers is only a trial.
const VIRTUAL_SITUATIONS: u32 = 20;
const TRIAL_SITUATIONS: u32 = 4;
/// Nodes that answer each other without end make virtual time crawl, and one such round would take the rest of the search. So a round
/// of short cells gets this multiple of its usual time, and at least the given time. Its cells then play on real time.
const OVERRUN: (u32, Duration) = (3, Duration::from_secs(25));

impl Schedule<'_> {
    /// The start of the first cluster tells how long the rounds should be.
    pub(super) fn notice_first_start(&mut self) {
        if let Some((_, begun)) = self.first_start.take_if(|(out, _)| trial::has_started(out)) {
            let start_up = begun.elapsed();
            announce(&format!("the store has started in {} s; its faults begin now", start_up.as_secs()));
            self.note_start_up(start_up);
        }
    }

    /// A round on virtual time never waits, so two on one core would only delay each other.
    pub(super) fn must_cells_wait(&self) -> bool {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let is_virtual =
            |job: &&Job| matches!(job, Job::Round(round) if round.topic.has_cells() && round.is_virtual);
        self.space.shows_messages
            && (self.running.contains(&Job::Probe(Variant::VirtualTime))
                || self.running.iter().filter(is_virtual).count() >= cores)
    }

    /// A round that is `only_for_turn` has just the cells that the verdict needs.
    pub(super) fn round_of_cells(&mut self, topic: Topic, only_for_turn: bool) -> Option<Order<Job>> {
        if has_own_pace(self.setting.user)
            || self.exhausted.contains(&topic)
            || !self.cells.may_have(topic, self.space)
        {
            return None;
        }
        let order = self.fill_round(topic, only_for_turn);
        self.exhausted.extend(order.is_none().then_some(topic));
        order
    }

    /// The most time for the steps of a round. The core leaves some to the operations that lack their turn, since the machine may
    /// have no room for them beside it.
    fn time_for_cells(&self, topic: Topic, each: Duration) -> Duration {
        let most = if self.has_served { self.budget.time_for_steps() } else { self.budget.left().max(each) };
        let operations = if topic == Topic::Core { self.lacking_operations().len() as u32 } else { 0 };
        most.saturating_sub(self.time_of_operation() * operations).max(most / 2)
    }

    fn fill_round(&mut self, topic: Topic, only_for_turn: bool) -> Option<Order<Job>> {
        let is_core = topic == Topic::Core;
        let is_virtual = self.setting.user.clock.virtual_time
            || topic == Topic::Clocks
            || self.planner.runs_on_virtual_time
                && !(is_core && self.clocks.take_real_round())
                && (self.space.shows_messages || is_core && self.clocks.choose_virtual_time());
        let each = self.clocks.each(is_virtual);
        let left = self.budget.left();
        let most = self.time_for_cells(topic, each);
        let usual = match topic {
            _ if is_virtual && (self.space.shows_messages || self.clocks.has_measured_virtual_time()) => {
                each * VIRTUAL_SITUATIONS
            }
            _ if is_virtual => each * TRIAL_SITUATIONS,
            Topic::Core if self.cells.lacks_workload(self.space) => LENGTH[0],
            Topic::Core => LENGTH[usize::from(self.cells.knows_events() || !self.space.shows_calls)],
            Topic::Upgrades | Topic::Members => LENGTH[1],
            Topic::Backups | Topic::Activities => LENGTH[0],
            Topic::Quiet | Topic::Loaded => LONG_LENGTH + each * 2,
            _ => each,
        };
        let length = if only_for_turn { Duration::ZERO } else { usual.max(self.space.start_up * STARTS) };
        let round = self.new_round(topic, SEEDS + self.of_cells);
        let due = self.lacking_faults();
        let mut request = self.cells.next_round(&cells::Order {
            space: self.space,
            profile: &self.planner.profile,
            user: self.setting.user,
            seed: round.seed,
            topic,
            may_use_virtual_time: self.planner.runs_on_virtual_time,
            length: [length.min(most), most],
            each,
            due,
            welcome: self.outcome.named.implied_without_turn(&self.outcome.coverage.faults),
        })?;
        request.clock.virtual_time |= is_virtual;
        let is_virtual = request.clock.virtual_time;
        self.budget.lengthen(&mut request, left);
        self.planner.note_round_of_cells(round.seed);
        self.of_cells += 1;
        let mut order = self.order(Round { is_virtual, ..round }, request);
        // On real time the round is wound up then. On virtual time it would be lost.
        order.limit = if is_virtual { left + trial::OVERHEAD } else { left };
        if is_virtual && is_core && self.may_leave_virtual_time() {
            order.limit = order.limit.min((usual * OVERRUN.0).max(OVERRUN.1));
        }
        if !self.has_served && round.number == 1 {
            self.first_start = Some((order.out.clone(), Instant::now()));
        }
        Some(order)
    }

    /// The start of a server may take longer than all its cells, and one trial round has chosen its clock.
    fn may_leave_virtual_time(&self) -> bool {
        self.space.shows_messages && !self.setting.user.clock.virtual_time
    }

    /// Whether a run that the search has interrupted was a round that has [overrun](OVERRUN). Its cells are then due again, and the result
    /// names its folder, since the next round may not meet the same storm.
    pub(super) fn take_back_overrun(&mut self, job: Job, limit: Duration, out: &Path) -> bool {
        let Job::Round(round) = job else { return false };
        let has_overrun = round.topic == Topic::Core && round.is_virtual && self.may_leave_virtual_time();
        if has_overrun {
            self.cells.take_back(round.seed);
            self.clocks.note_overrun(VIRTUAL_SITUATIONS, limit);
            let why = "virtual time crawled, as it does if nodes answer each other without end; see the messages in its folder";
            self.space.leave_out(format!("the end of {}", out.display()), why);
        }
        has_overrun
    }

    /// Returns whether the folder of the run is needed.
    pub(super) fn add_round_of_cells(
        &mut self,
        round: Round,
        request: &Request,
        trial: Result<Trial, Failure>,
        out: &Path,
        is_overloaded: bool,
    ) -> bool {
        self.first_start.take_if(|(first, _)| first == out);
        self.has_served |= trial.as_ref().is_ok_and(|Trial { results, .. }| {
            results.verdict == Conclusion::Anomaly && !results.workloads.is_empty()
                || results.total().ok > 0 && malformed(results).is_none()
        });
        let has_failed_first = !self.has_served && round.number == 1;
        let trial = match trial {
            Err(failure) if has_failed_first => {
                self.failure = Some(failure);
                return true;
            }
            Ok(Trial { results, .. }) if has_failed_first => {
                let why =
                    format!("the first run got no verdict: {}\nSee {}", results.sentence(), out.display());
                self.failure = Some(Failure::Unknown(why));
                return true;
            }
            Err(failure) => {
                return self.add_unknown_cells(round, NoVerdict::of_failure(&failure), false, out);
            }
            Ok(trial) => trial,
        };
        let results = &trial.results;
        self.planner.profile.add_types(results);
        if self.cells.fills_disk(round.seed) && only_crashed(results) {
            self.cells.note_tolerated(round.seed);
            return false;
        }
        if let Some(why) = NoVerdict::of(request, results, is_overloaded) {
            if lacks_evidence(results) && request.load.rate.is_some() {
                self.budget.note_too_short(request);
            }
            self.confirm_alone(round, request, &why, trial.took);
            return self.add_unknown_cells(round, why, lacks_evidence(results), out);
        }
        let lesson = self.cells.learn(self.space, &self.planner.profile, request, results, out);
        let counts = [lesson.played, lesson.arose];
        if round.topic == Topic::Core && results.verdict == Conclusion::Valid && !self.is_winding_up {
            let served = trial.took.saturating_sub(trial.start_up);
            self.clocks.note(round.is_virtual, counts, served, self.cost(&trial));
        }
        self.planner.revise_election(round.seed, counts, results, out);
        self.outcome.coverage.situations += lesson.played;
        self.outcome.coverage.reached_situations += lesson.arose;
        self.unknown_in_a_row = 0;
        self.outcome.coverage.stood_for.clone_from(&self.cells.stood_for);
        self.outcome.add_round_of_cells(results, out, lesson.at_anomaly, self.is_winding_up)
    }

    /// The cells are not repeated as they were, since the next round of their settings takes their place.
    fn add_unknown_cells(&mut self, round: Round, why: NoVerdict, lacks_evidence: bool, out: &Path) -> bool {
        let is_last = self.cells.note_failure(round.seed, lacks_evidence) || !why.may_repeat;
        if self.setting.stop.is_stopped() {
            return false;
        }
        self.unknown_in_a_row += u32::from(is_last);
        self.outcome.add_unknown(why.kind, why.sentence, out, is_last)
    }
}
