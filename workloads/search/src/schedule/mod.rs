//! Starts the probes and rounds of a search side by side, and adds their results to its outcome.

mod cell_rounds;
mod clocks;
mod image_rounds;
mod probes;
mod progress;
mod turns;

use super::announce::announce;
use super::attempts::{self, Failed};
use super::budget::{Budget, KEPT_LIMIT_MIN, last_moment};
use super::capacity::Capacity;
use super::cells::Cells;
use super::doubt::{NoVerdict, OVERLOADED_MACHINE, has_doubt, lacks_evidence};
use super::images::Images;
use super::kinds::{Planner, has_own_pace};
use super::message_profile::MessageProfile;
use super::outcome::Outcome;
use super::survey::{CALM, Calm};
use super::topics::{Accounts, Topic};
use super::variants::{self, Variant};
use clocks::Clocks;
use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::task::Poll;
use std::time::{Duration, Instant};
use turns::{Due, Turns};

use judge::{Conclusion, DoubtKind, Results};
use report::StatusLine;
use run::failure::Failure;
use run::request::Request;
use run::runner::Stop;
use run::setup::rounds::{Draw, Space};
use run::trial;
use run::trial::{Ended, Order, Pool, Trial, Width};

/// A shorter search of servers opens with a calm run and with random faults, which give a verdict sooner.
pub(super) const CELLS_FIRST_MIN: Duration = Duration::from_secs(25);
/// A round without a verdict is run again so often, each time more gently.
const EASE_MAX: u32 = 3;
/// The search gives up after this number of rounds in a row without a verdict.
const UNKNOWN_MAX: u32 = 5;
/// The shares of the time limit after which the rounds end their faults: at the earliest, and at the latest.
const WIND_UP: [f64; 2] = [0.5, 1.02];
/// The least time for their end: to heal, to elect a leader, to read everything back, and to check.
const ENDING_MIN: Duration = Duration::from_secs(5);
/// The time between two updates of the progress.
const TICK: Duration = Duration::from_secs(1);
/// A shorter search would not win back the time of the probe: for a program, and for a server.
const VIRTUAL_TIME_MIN: [Duration; 2] = [Duration::from_secs(12), Duration::from_secs(240)];
/// The same if some of the promised faults need virtual time.
const VIRTUAL_FAULTS_MIN: Duration = Duration::from_secs(90);

pub(super) struct Schedule<'a> {
    setting: Setting<'a>,
    space: &'a mut Space,
    outcome: &'a mut Outcome,
    planner: Planner<'a>,
    budget: Budget,
    capacity: Capacity,
    cells: &'a mut Cells,
    accounts: Accounts,
    clocks: Clocks,
    images: Images,
    calm: Calm,
    /// Whether any run has had answers. Until then, the folder and the beginning of the run whose cluster is starting.
    has_served: bool,
    first_start: Option<(PathBuf, Instant)>,
    /// Why the store cannot be searched.
    failure: Option<Failure>,
    unprobed: VecDeque<Variant>,
    probes: u64,
    rare_probes: u64,
    running: Vec<Job>,
    /// The situations that have arisen in the rounds in progress, by their folders.
    arisen: BTreeMap<PathBuf, u64>,
    /// The numbers of rounds that have begun, without their retries.
    of_cells: u64,
    of_images: u64,
    under_load: u64,
    turns: Turns,
    /// Whether the time is over, so that the rounds end early.
    is_winding_up: bool,
    again: Vec<Round>,
    /// Rounds after which the store did not recover on a busy machine.
    unconfirmed: Vec<Order<Job>>,
    /// The families for which no cell fitted since the last run ended. Asking again would only cost CPU time.
    exhausted: Vec<Topic>,
    has_warned: bool,
    has_doubted_recovery: bool,
    unknown_in_a_row: u32,
}

#[derive(Clone, Copy)]
pub(super) struct Setting<'a> {
    /// The user's settings, which hold for every round.
    pub(super) user: &'a Request,
    pub(super) out: &'a Path,
    pub(super) stop: &'a Stop,
    pub(super) start: Instant,
    pub(super) time_limit: Duration,
    /// The further time of a round that waits for its store, and so may become a finding.
    pub(super) patience: Duration,
    pub(super) keeps_going: bool,
    pub(super) tries_virtual_time: bool,
    pub(super) width: Width,
}

/// The results of the calm runs before the rounds.
#[derive(Default)]
pub(super) struct Surveyed {
    /// `None` if there were none.
    pub(super) calm: Option<Calm>,
    pub(super) profile: MessageProfile,
    pub(super) capacity: Capacity,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Job {
    Probe(Variant),
    Round(Round),
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Round {
    /// Counted from 1.
    number: u64,
    seed: u64,
    ease: u32,
    /// Whether an earlier attempt had no fault at all. The same seed would draw the same futile ones first.
    met_no_fault: bool,
    topic: Topic,
    is_virtual: bool,
    /// Whether it repeats an earlier round, with no other beside it.
    is_confirmation: bool,
    /// Whether it has the faults or the workload that the verdict still lacked at its start.
    gives_turns: bool,
}

impl<'a> Schedule<'a> {
    pub(super) fn new(
        setting: Setting<'a>,
        space: &'a mut Space,
        outcome: &'a mut Outcome,
        cells: &'a mut Cells,
        Surveyed { calm, profile, capacity }: Surveyed,
    ) -> Schedule<'a> {
        let has_served = calm.is_some();
        let calm = calm.unwrap_or(Calm::after(Duration::ZERO));
        space.rate_max = capacity.rate_max();
        let budget = Budget::new(setting.start + setting.time_limit, calm.pace);
        let mut unprobed = variants::withhold(space);
        let least = if space.virtual_faults.is_empty() {
            VIRTUAL_TIME_MIN[usize::from(!space.shows_messages)]
        } else {
            VIRTUAL_FAULTS_MIN
        };
        if setting.tries_virtual_time && budget.left() >= least {
            unprobed.push_front(Variant::VirtualTime);
        }
        let mut accounts = Accounts::open(cells.balances());
        accounts.needs_many_faults = !space.has_failover || profile.election.is_none() && !space.tells_leader;
        outcome.time.counts_cpu = setting.width.is_bound_by_cpu();
        Schedule {
            setting,
            space,
            outcome,
            planner: Planner::new(setting.user, profile),
            budget,
            capacity,
            cells,
            accounts,
            clocks: Clocks::default(),
            images: Images::default(),
            calm,
            has_served,
            first_start: None,
            failure: None,
            unprobed,
            probes: 0,
            rare_probes: 0,
            running: Vec::new(),
            arisen: BTreeMap::new(),
            of_cells: 0,
            of_images: 0,
            under_load: 0,
            turns: Turns::default(),
            is_winding_up: false,
            again: Vec::new(),
            unconfirmed: Vec::new(),
            exhausted: Vec::new(),
            has_warned: false,
            has_doubted_recovery: false,
            unknown_in_a_row: 0,
        }
    }

    /// Returns at the time limit, or at the first new finding, with all that the rounds have shown of the messages.
    ///
    /// # Errors
    /// If the store has had no calm run, and does not serve.
    pub(super) fn run(mut self) -> Result<MessageProfile, Failure> {
        let Setting { stop, start, time_limit, patience, keeps_going, width, .. } = self.setting;
        let mut pool = Pool::new(width, stop);
        if time_limit >= KEPT_LIMIT_MIN {
            pool.end_at(last_moment(start, time_limit));
            pool.spare_waiting_rounds(patience);
        }
        pool.wind_up_late(|job| matches!(job, Job::Round(_)));
        let mut has_unchecked_round = false;
        let mut takes_turns = false;
        let mut status = StatusLine::default();
        loop {
            match pool.next_within(TICK, || self.next_order()) {
                Poll::Pending => {}
                Poll::Ready(None) => break,
                Poll::Ready(Some(ended)) => {
                    self.is_winding_up = pool.is_stopped();
                    has_unchecked_round |= self.add(ended, pool.is_overloaded());
                }
            }
            pool.wind_up_at((!self.owes_round()).then(|| self.wind_up_time()));
            if !takes_turns && let Some(file) = trial::shared_file() {
                takes_turns = true;
                announce(&format!(
                    "the nodes of all rounds write to {}, so one round runs at a time; keep that file in the node's data folder",
                    file.display()
                ));
            }
            // A pool without room asks for no order.
            self.notice_first_start();
            self.check_breadth();
            status.show_steadily(&self.progress());
            if self.failure.is_some()
                || self.unknown_in_a_row == UNKNOWN_MAX
                || !keeps_going && self.outcome.new_findings() > 0
            {
                break;
            }
        }
        StatusLine::clear();
        let reason = "there was no time for that; raise --time-limit";
        self.unprobed.iter().for_each(|variant| variant.leave_out(self.space, reason, None));
        if has_unchecked_round {
            self.space.leave_out("the answers of the last rounds", "time ran out before their checks");
        }
        self.accounts.close(self.cells.balances());
        if (self.has_warned || self.lacks_turn())
            && !self.breadth_needs().is_zero()
            && self.outcome.failing_finding().is_none()
            && self.failure.is_none()
            && !stop.is_stopped()
        {
            self.outcome.cells.breadth_needs_s = Some((start.elapsed() + self.breadth_needs()).as_secs());
        }
        self.failure.map_or(Ok(self.planner.profile), Err)
    }

    /// Takes the results of a run. Returns whether the time limit has kept its faults from being judged.
    fn add(
        &mut self,
        (Order { request, out, limit, tag: job, .. }, trial): Ended<Job>,
        is_overloaded: bool,
    ) -> bool {
        self.running.retain(|other| *other != job);
        self.arisen.remove(&out);
        self.exhausted.clear();
        self.outcome.duration_s = self.setting.start.elapsed().as_secs_f64();
        if let Job::Round(round) = job {
            let cost_s = trial.as_ref().ok().map(|trial| self.cost(trial).as_secs_f64());
            self.accounts.end(round.topic, cost_s);
            *self.outcome.time.families_s.entry(round.topic.name().to_owned()).or_default() +=
                cost_s.unwrap_or(0.0);
        }
        if let Ok(trial) = &trial {
            self.account(job, &request, trial, &out);
            if has_doubt(&trial.results, DoubtKind::StoreFull) {
                self.failure = Some(Failure::Unknown(trial.results.sentence()));
            }
        }
        let is_interrupted = trial.as_ref().ok().map(|Trial { results, .. }| {
            results.verdict != Conclusion::Anomaly && has_doubt(results, DoubtKind::Interrupted)
        });
        let is_cut_off = self.is_winding_up && is_interrupted != Some(false);
        let had_faults = trial.as_ref().is_ok_and(|trial| !trial.results.faults.is_empty());
        if let Job::Round(Round { is_confirmation: false, .. }) = job
            && let Ok(trial) = &trial
            && is_interrupted == Some(false)
        {
            self.note_failures(&trial.results, &out);
        }
        let is_kept = match job {
            Job::Probe(variant) if is_cut_off => {
                self.unprobed.push_back(variant);
                false
            }
            Job::Round(round) if is_cut_off => {
                self.cells.take_back(round.seed);
                trial.is_ok_and(|trial| self.doubt_recovery(&trial.results, &out))
            }
            _ if is_interrupted == Some(true) && self.take_back_overrun(job, limit, &out) => true,
            Job::Probe(variant) => self.add_probe(variant, trial, &out),
            Job::Round(round) if round.is_confirmation => trial.is_ok_and(|Trial { results, .. }| {
                // Other programs may still overload the machine.
                results.verdict == Conclusion::Anomaly
                    && NoVerdict::of(&request, &results, is_overloaded).is_none()
                    && self.add_verdict(round, &results, &out)
            }),
            Job::Round(round) if round.topic.has_cells() => {
                self.add_round_of_cells(round, &request, trial, &out, is_overloaded)
            }
            Job::Round(round) if round.topic == Topic::Images => {
                self.add_round_of_images(round, &request, trial, &out, is_overloaded)
            }
            Job::Round(round) => self.add_round(round, &request, trial, &out, is_overloaded),
        };
        if !is_kept {
            trial::remove(&out);
        }
        if let Job::Round(Round { seed, .. }) = job
            && self.again.iter().all(|retry| retry.seed != seed)
        {
            self.end_turns(seed);
        }
        is_cut_off && had_faults && matches!(job, Job::Round(_))
    }

    /// A store that may be stuck must not pass because the time is over. Returns whether the round in this folder leaves that doubt.
    fn doubt_recovery(&mut self, results: &Results, out: &Path) -> bool {
        // A server that does not come back holds its round up before any wait.
        let changes_s = results.faults.iter().map(|fault| fault.end_s.unwrap_or(fault.start_s));
        let is_overdue = changes_s.reduce(f64::max).is_some_and(|last_s| {
            !results.is_virtual() && results.run.duration_s - last_s >= 2.0 * self.ending().as_secs_f64()
        });
        let is_stuck = trial::has_waited(out) || is_overdue;
        let is_first = is_stuck && !self.setting.stop.is_stopped() && !self.has_doubted_recovery;
        if is_first {
            self.has_doubted_recovery = true;
            self.outcome.doubt(format!(
                "the time ended while a round waited for the store to recover; see whether it does with `assay run --replay {}`",
                out.display()
            ));
        }
        is_first
    }

    /// Takes note of the promised faults and the workloads that a round has tried in vain.
    fn note_failures(&mut self, results: &Results, out: &Path) {
        if results.verdict == Conclusion::Anomaly {
            return;
        }
        let covered = &mut self.outcome.coverage;
        for (fault, sentence) in attempts::failures(results, out) {
            if self.space.faults.contains(fault) {
                covered.add_failure(fault.to_string(), Failed { tries: 1, sentence });
            }
        }
        if results.verdict == Conclusion::Unknown && !self.is_winding_up {
            covered.unjudged.extend(results.workloads.iter().map(|workload| workload.name.clone()));
        }
    }

    fn cost(&self, trial: &Trial) -> Duration {
        if self.setting.width.is_bound_by_cpu() { trial.cpu } else { trial.took }
    }

    /// Takes note of the time and the speed of any run.
    fn account(&mut self, job: Job, request: &Request, trial: &Trial, out: &Path) {
        let kind = match job {
            Job::Probe(_) => CALM,
            Job::Round(round) => round.topic.kind(),
        };
        self.outcome.time.add_run(kind, request, trial, out);
        self.capacity.learn(&trial.results);
        self.cells.note_failovers(&trial.results.facts);
        self.space.rate_max = self.capacity.rate_max();
        if !self.space.shows_messages && !request.clock.virtual_time && trial.results.total().ok > 0 {
            let is_first = self.outcome.time.runs.len() == 1 || self.space.start_up.is_zero();
            self.note_start_up(if is_first {
                trial.start_up
            } else {
                (self.space.start_up + trial.start_up) / 2
            });
        }
    }

    fn note_start_up(&mut self, start_up: Duration) {
        self.space.start_up = start_up;
        self.budget.note_start_up(start_up);
        self.calm.took = self.calm.took.max(Calm::after(start_up).took);
    }

    /// A search without a round has no result. So its first round under load is not wound up, and the shortest searches may retry it.
    fn owes_round(&self) -> bool {
        let is_first =
            |job: &Job| matches!(job, Job::Round(round) if round.number == 1 && round.topic.is_under_load());
        let may_retry = !self.again.is_empty() && self.setting.start.elapsed() < CELLS_FIRST_MIN;
        self.outcome.coverage.rounds == 0
            && (self.under_load + self.of_cells == 0 || may_retry || self.running.iter().any(is_first))
    }

    /// The usual time from the end of a round's faults to its verdict.
    fn ending(&self) -> Duration {
        let ending = self.budget.overhead() + self.space.failover.unwrap_or_default();
        if self.setting.time_limit < KEPT_LIMIT_MIN { ending } else { ending.max(ENDING_MIN) }
    }

    /// A slow store needs its time to recover from the last faults, so these end before the limit.
    fn wind_up_time(&self) -> Instant {
        let Setting { start, time_limit, .. } = self.setting;
        let [earliest, latest] = WIND_UP.map(|share| time_limit.mul_f64(share));
        start + (last_moment(start, time_limit) - start).saturating_sub(self.ending()).clamp(earliest, latest)
    }

    fn next_order(&mut self) -> Option<Order<Job>> {
        self.notice_first_start();
        if self.first_start.is_some() {
            return None;
        }
        let order = self.unconfirmed.pop().or_else(|| self.opening()).or_else(|| self.next_in_turn())?;
        if let Job::Round(round) = order.tag {
            self.accounts.begin(round.topic);
            self.arisen.insert(order.out.clone(), 0);
        }
        self.running.push(order.tag);
        Some(order)
    }

    /// The runs that come before the shares: breadth first, on as few starts as possible.
    fn opening(&mut self) -> Option<Order<Job>> {
        let opens_with_cells = !self.space.shows_messages && self.setting.time_limit >= CELLS_FIRST_MIN;
        if opens_with_cells
            && self.cells.lacks_workload(self.space)
            && let Some(order) = self.round_of_cells(Topic::Core, false)
        {
            return Some(order);
        }
        if (self.has_served && self.does_probe_bring_faults()
            || self.unprobed.front() == Some(&Variant::VirtualTime) && !opens_with_cells)
            && let Some(order) = self.probe()
        {
            return Some(order);
        }
        if let Some(order) = self.retry().or_else(|| self.round_for_turns(opens_with_cells)) {
            return Some(order);
        }
        // The first round gives the search a result, however little time it has.
        if self.under_load + self.of_cells == 0 {
            return self.round(Topic::Mixed);
        }
        // A probe injects no fault, so servers get one only for every second round.
        if !opens_with_cells || 2 * self.probes + 2 < self.of_cells + self.under_load {
            self.probe()
        } else {
            None
        }
    }

    fn next_in_turn(&mut self) -> Option<Order<Job>> {
        for topic in self.accounts.in_order() {
            let order = match topic {
                Topic::Images => self.round_of_images(),
                Topic::Core if self.must_cells_wait() && !has_own_pace(self.setting.user) => return None,
                Topic::Clocks if !self.planner.runs_on_virtual_time => None,
                _ if topic.has_cells() => self.round_of_cells(topic, false),
                _ => self.round(topic),
            };
            if order.is_some() {
                return order;
            }
        }
        None
    }

    fn retry(&mut self) -> Option<Order<Job>> {
        let longest = self.budget.longest_round(self.owes_round())?;
        let retry = self.again.pop()?;
        Some(self.round_under_load(retry, longest, &self.due_again(retry)))
    }

    fn round(&mut self, topic: Topic) -> Option<Order<Job>> {
        let longest = self.budget.longest_round(self.under_load + self.of_cells == 0)?;
        if !self.planner.is_possible(topic, self.space, self.budget.left()) {
            return None;
        }
        let round = self.new_round_under_load(topic);
        Some(self.round_under_load(round, longest, &Due::default()))
    }

    fn new_round(&self, topic: Topic, seed_offset: u64) -> Round {
        Round {
            number: self.of_cells + self.of_images + self.under_load + 1,
            seed: self.outcome.seed.wrapping_add(seed_offset),
            ease: 0,
            met_no_fault: false,
            topic,
            is_virtual: false,
            is_confirmation: false,
            gives_turns: false,
        }
    }

    fn new_round_under_load(&mut self, topic: Topic) -> Round {
        let round = self.new_round(topic, self.under_load + 1);
        self.under_load += 1;
        round
    }

    fn round_under_load(&mut self, mut round: Round, longest: Duration, due: &Due) -> Order<Job> {
        let narrowed = if round.met_no_fault {
            self.space.with_sure_faults()
        } else {
            round.gives_turns.then(|| due.narrow(self.space, longest))
        };
        let space = narrowed.as_ref().unwrap_or(self.space);
        let Round { seed, ease, .. } = round;
        let due: Vec<&str> = due.names.iter().map(String::as_str).collect();
        let mut request = space.draw(self.setting.user, Draw { seed, ease, longest, due: &due });
        self.outcome.accepted.keep_apart(&mut request);
        round.topic = self.planner.specialise(round.topic, self.space, &mut request, self.budget.left());
        self.budget.lengthen(&mut request, longest);
        self.order(round, request)
    }

    fn order(&self, round: Round, request: Request) -> Order<Job> {
        let attempt = if round.ease > 0 { format!("-{}", round.ease + 1) } else { String::new() };
        let out = self.setting.out.join(format!("round-{:04}{attempt}", round.number));
        Order {
            limit: request.time_limit() + trial::OVERHEAD,
            request,
            out,
            is_alone: false,
            tag: Job::Round(round),
        }
    }

    /// Returns whether the folder of the run is needed.
    fn add_round(
        &mut self,
        round: Round,
        request: &Request,
        trial: Result<Trial, Failure>,
        out: &Path,
        is_overloaded: bool,
    ) -> bool {
        let Trial { results, took, .. } = match trial {
            Ok(trial) => trial,
            Err(failure) => return self.add_unknown(round, NoVerdict::of_failure(&failure), out),
        };
        self.has_served |= results.total().ok > 0;
        if round.topic == Topic::Mixed {
            self.budget.note(took, request.time_limit());
        }
        self.planner.profile.add_types(&results);
        if lacks_evidence(&results) {
            self.budget.note_too_short(request);
        }
        if let Some(why) = NoVerdict::of(request, &results, is_overloaded) {
            self.confirm_alone(round, request, &why, took);
            let met_no_fault =
                results.faults.is_empty() && has_doubt(&results, DoubtKind::FaultWithoutEffect);
            return self.add_unknown(
                Round { met_no_fault: round.met_no_fault || met_no_fault, ..round },
                why,
                out,
            );
        }
        self.add_verdict(round, &results, out)
    }

    /// Repeats a round alone if a busy machine may have kept its store from recovering. Its doubt stays unless that shows a finding.
    fn confirm_alone(&mut self, round: Round, request: &Request, why: &NoVerdict, took: Duration) {
        if why.kind == OVERLOADED_MACHINE && took < self.budget.left() {
            let mut order = self.order(Round { is_confirmation: true, ..round }, request.clone());
            order.out.as_mut_os_string().push("-alone");
            order.limit += took;
            self.unconfirmed.push(Order { is_alone: true, ..order });
        }
    }

    fn add_verdict(&mut self, round: Round, results: &Results, out: &Path) -> bool {
        self.unknown_in_a_row = 0;
        if self.is_winding_up {
            self.outcome.add_wound_up_round(results, out, round.topic.kind())
        } else {
            self.outcome.add_round(results, out, round.topic.kind())
        }
    }

    fn add_unknown(
        &mut self,
        round: Round,
        NoVerdict { kind, sentence, may_repeat }: NoVerdict,
        out: &Path,
    ) -> bool {
        if self.setting.stop.is_stopped() {
            return false;
        }
        let is_last = !may_repeat || round.ease == EASE_MAX;
        if is_last {
            self.unknown_in_a_row += 1;
        } else if round.topic.is_under_load() {
            self.again.push(Round { ease: round.ease + 1, topic: Topic::Mixed, ..round });
        }
        self.outcome.add_unknown(kind, sentence, out, is_last)
    }
}
