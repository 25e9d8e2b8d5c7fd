//! Starts the probes and rounds of a search side by side, and adds their results to its outcome.

mod imaging;
mod probes;
mod touring;

use super::budget::Budget;
use super::capacity::Capacity;
use super::doubt::{NoVerdict, has_doubt, lacks_evidence};
use super::images::Images;
use super::kinds::{Kind, Planner};
use super::message_profile::MessageProfile;
use super::novelty::Tried;
use super::outcome::Outcome;
use super::survey::{CALM, Calm};
use super::tour::Tour;
use super::variants::{self, Variant};
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use judge::{Conclusion, DoubtKind, Results};
use report::StatusLine;
use run::failure::Failure;
use run::request::Request;
use run::runner::Stop;
use run::setup::rounds::{Draw, Space};
use run::trial;
use run::trial::{Order, Pool, Trial, Width};

/// A round without a verdict is run again so often, each time more gently.
const EASE_MAX: u32 = 3;
/// The search gives up after this number of rounds in a row without a verdict.
const UNKNOWN_MAX: u32 = 5;
/// The share of the time limit by which rounds may exceed it.
const OVERTIME: f64 = 0.05;
/// A shorter search would not win back the time of the probe: for a program, and for a server.
const VIRTUAL_TIME_MIN: [Duration; 2] = [Duration::from_secs(12), Duration::from_secs(100)];
/// A round under load begins at least so often, however slow the store is on virtual time.
const LOAD_PAUSE_MAX: Duration = Duration::from_secs(30);
/// With less time left, several rounds at once may get the missing faults.
const LAST_CHANCE: Duration = Duration::from_secs(60);
/// Rounds of situations have consecutive seeds of their own, so that they too get each workload in turn.
const SEEDS_OF_SITUATIONS: u64 = 500_000;

pub(super) struct Schedule<'a> {
    setting: Setting<'a>,
    space: &'a mut Space,
    outcome: &'a mut Outcome,
    planner: Planner<'a>,
    budget: Budget,
    tried: Tried,
    images: Images,
    of_images: u64,
    capacity: Capacity,
    /// `None` if the search is too short for it.
    tour: Option<&'a mut Tour>,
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
    /// The numbers of rounds that have begun, without their retries.
    toured: u64,
    of_situations: u64,
    under_load: u64,
    rounds_for_named: usize,
    last_under_load: Instant,
    has_drawn_verdict: bool,
    /// Whether the time is over, so that the rounds end early.
    is_winding_up: bool,
    again: Vec<Round>,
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
    /// See [`Draw::candidate`].
    candidate: u64,
    ease: u32,
    /// Whether an earlier attempt had no fault at all. The same seed would draw the same futile ones first.
    met_no_fault: bool,
    kind: Kind,
    situations: usize,
    is_textbook: bool,
    /// Whether it has the named faults that were still missing at its start.
    has_due_faults: bool,
}

impl<'a> Schedule<'a> {
    pub(super) fn new(
        setting: Setting<'a>,
        space: &'a mut Space,
        outcome: &'a mut Outcome,
        tour: Option<&'a mut Tour>,
        Surveyed { calm, profile, capacity }: Surveyed,
    ) -> Schedule<'a> {
        let has_served = calm.is_some();
        let calm = calm.unwrap_or(Calm::after(Duration::ZERO));
        space.rate_max = capacity.rate_max();
        let budget = Budget::new(setting.start + setting.time_limit, calm.pace);
        let mut unprobed = variants::withhold(space);
        if setting.tries_virtual_time && budget.left() >= VIRTUAL_TIME_MIN[usize::from(!space.shows_messages)]
        {
            unprobed.push_front(Variant::VirtualTime);
        }
        Schedule {
            setting,
            space,
            outcome,
            planner: Planner::new(setting.user, profile),
            budget,
            tried: Tried::default(),
            images: Images::default(),
            of_images: 0,
            capacity,
            tour,
            calm,
            has_served,
            first_start: None,
            failure: None,
            unprobed,
            probes: 0,
            rare_probes: 0,
            running: Vec::new(),
            toured: 0,
            of_situations: 0,
            under_load: 0,
            rounds_for_named: 0,
            last_under_load: Instant::now(),
            has_drawn_verdict: false,
            is_winding_up: false,
            again: Vec::new(),
            unknown_in_a_row: 0,
        }
    }

    /// Returns at the time limit, or at the first new finding, with all that the rounds have shown of the messages.
    ///
    /// # Errors
    /// If the store has had no calm run, and does not serve.
    pub(super) fn run(mut self) -> Result<MessageProfile, Failure> {
        let Setting { stop, start, time_limit, keeps_going, width, .. } = self.setting;
        let mut pool = Pool::new(width, stop);
        pool.wind_up_late(|job| matches!(job, Job::Round(_)));
        let mut has_unchecked_round = false;
        let mut lacks_textbook = false;
        let mut status = StatusLine::default();
        while let Some((Order { request, out, tag: job, .. }, trial)) = pool.next(|| self.next_order()) {
            self.running.retain(|other| *other != job);
            self.outcome.duration_s = start.elapsed().as_secs_f64();
            if let Ok(trial) = &trial {
                self.account(job, &request, trial, &out);
                if has_doubt(&trial.results, DoubtKind::StoreFull) {
                    self.failure = Some(Failure::Unknown(trial.results.sentence()));
                }
            }
            self.is_winding_up = pool.is_stopped();
            let is_cut_off = self.is_winding_up
                && trial.as_ref().ok().is_none_or(|Trial { results, .. }| {
                    results.verdict != Conclusion::Anomaly && has_doubt(results, DoubtKind::Interrupted)
                });
            let is_kept = match job {
                Job::Probe(variant) if is_cut_off => {
                    self.unprobed.push_back(variant);
                    false
                }
                Job::Round(round) if is_cut_off => {
                    lacks_textbook |= round.is_textbook;
                    has_unchecked_round |= trial.is_ok_and(|trial| !trial.results.faults.is_empty());
                    self.tour.iter_mut().for_each(|tour| tour.take_back(round.number));
                    false
                }
                Job::Probe(variant) => self.add_probe(variant, trial, &out),
                Job::Round(round) if round.kind == Kind::Tour => {
                    self.add_tour_round(round, &request, trial, &out, pool.is_overloaded())
                }
                Job::Round(round) if round.kind == Kind::Images && self.is_void_image_round(&trial, &out) => {
                    false
                }
                Job::Round(round) => self.add_round(round, &request, trial, &out, pool.is_overloaded()),
            };
            if !is_kept {
                trial::remove(&out);
            }
            if !self.owes_round() && !self.running.iter().any(|job| matches!(job, Job::Probe(_))) {
                pool.wind_up_at(start + time_limit.mul_f64(1.0 + OVERTIME));
            }
            status.show(&format!("{}; findings: {}", self.outcome.totals(), self.outcome.findings.len()));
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
        if lacks_textbook || self.planner.is_textbook_open(self.space) {
            self.space.leave_out("some basic situations", reason);
        }
        if has_unchecked_round {
            self.space.leave_out("the answers of the last rounds", "time ran out before their checks");
        }
        self.failure.map_or(Ok(self.planner.into_profile()), Err)
    }

    /// Takes note of the time and the speed of any run.
    fn account(&mut self, job: Job, request: &Request, trial: &Trial, out: &Path) {
        let kind = match job {
            Job::Probe(_) => CALM,
            Job::Round(round) => round.kind.name(),
        };
        self.outcome.time.add_run(kind, request, trial, out);
        self.capacity.learn(&trial.results);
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

    /// Whether a fault or a workload that the user has named has had no round.
    fn lacks_named(&self) -> bool {
        let covered = &self.outcome.coverage;
        !self.outcome.named.doubts(&covered.faults, &covered.workloads).is_empty()
    }

    /// Whether a round for the named faults and workloads comes before all other runs, since the verdict needs them. A store may never
    /// give a fault its moment, so this holds only for one round for each name.
    fn is_named_due(&self) -> bool {
        let Outcome { named, coverage, .. } = &*self.outcome;
        let lacks_fault = !named.missing_faults(&coverage.faults).is_empty();
        let may_have_it = |job: &Job| match job {
            Job::Round(round) if lacks_fault => round.has_due_faults,
            Job::Round(round) => !matches!(round.kind, Kind::Tour | Kind::Situations),
            Job::Probe(_) => false,
        };
        self.lacks_named()
            && self.rounds_for_named < named.faults.len() + named.workloads.len()
            && !self.running.iter().any(may_have_it)
    }

    /// Whether the verdict needs a drawn round, however late that is.
    fn owes_round(&self) -> bool {
        !self.has_drawn_verdict && (self.outcome.coverage.rounds == 0 || self.lacks_named())
    }

    fn next_order(&mut self) -> Option<Order<Job>> {
        if self.awaits_first_start() {
            return None;
        }
        let is_touring = self.tour.as_ref().is_some_and(|tour| tour.is_open());
        let mut order = if self.is_tour_due() { self.round_of_tour() } else { None };
        order = order.or_else(|| self.round_of_images());
        let is_probe_due = !is_touring || !self.is_named_due() && self.probes < self.under_load;
        if order.is_none() && is_probe_due {
            order = self.probe();
        }
        let order = order.or_else(|| self.round(is_touring)).or_else(|| self.round_of_tour())?;
        self.running.push(order.tag);
        Some(order)
    }

    fn round(&mut self, is_touring: bool) -> Option<Order<Job>> {
        // Until a round has a verdict, the time limit holds back no retry.
        let is_needed = self.owes_round() && !self.again.is_empty();
        let longest = if is_needed {
            Some(Duration::MAX)
        } else {
            self.budget.longest_round(self.under_load == 0 && self.owes_round())
        };
        if let Some(longest) = longest
            && let Some(retry) = self.again.pop()
        {
            return Some(self.round_under_load(retry, longest));
        }
        let is_for_named = self.is_named_due();
        if longest.is_none() || !is_touring && !is_for_named && self.are_situations_due() {
            if self.must_situations_wait() {
                return None;
            }
            if let Some(order) = self.round_of_situations() {
                return Some(order);
            }
        }
        let longest = longest?;
        let round = Round { has_due_faults: is_for_named, ..self.new_round(self.under_load + 1) };
        self.under_load += 1;
        self.rounds_for_named += usize::from(is_for_named);
        self.last_under_load = Instant::now();
        Some(self.round_under_load(round, longest))
    }

    /// On virtual time, situations get three of five rounds, and the textbook comes first. On real time each takes seconds, and they get
    /// every third round after the textbook.
    fn are_situations_due(&self) -> bool {
        let [situations, others] =
            match (self.planner.has_virtual_situations(), self.planner.is_textbook_open(self.space)) {
                (true, _) if self.last_under_load.elapsed() >= LOAD_PAUSE_MAX => return false,
                (true, true) => [3, 1],
                (true, false) => [3, 2],
                (false, true) => [1, 1],
                (false, false) => [1, 2],
            };
        self.of_situations * others < self.under_load * situations
    }

    /// A round on virtual time never waits, so two on one core would only delay each other.
    fn must_situations_wait(&self) -> bool {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let running =
            self.running.iter().filter(|job| matches!(job, Job::Round(round) if round.situations > 0));
        self.space.shows_messages && self.running.contains(&Job::Probe(Variant::VirtualTime))
            || self.planner.has_virtual_situations() && running.count() >= cores
    }

    fn new_round(&self, seed_offset: u64) -> Round {
        Round {
            number: self.toured + self.of_situations + self.of_images + self.under_load + 1,
            seed: self.outcome.seed.wrapping_add(seed_offset),
            candidate: 0,
            ease: 0,
            met_no_fault: false,
            kind: Kind::Mixed,
            situations: 0,
            is_textbook: false,
            has_due_faults: false,
        }
    }

    fn round_of_situations(&mut self) -> Option<Order<Job>> {
        let most = self.budget.situations(self.planner.has_virtual_situations())?;
        let round = self.new_round(SEEDS_OF_SITUATIONS + self.of_situations);
        let draw = |candidate| self.space.draw(self.setting.user, Draw { candidate, ..Draw::of(round.seed) });
        // The steps take the place of the drawn faults.
        let mut request = draw(
            self.tried.avoid_findings(|candidate| draw(candidate).with(|round| round.faults.names = None)),
        );
        let is_textbook = self.planner.is_textbook_open(self.space);
        let situations = self.planner.set_situations(self.space, &mut request, most)?;
        self.of_situations += 1;
        self.budget.lengthen(&mut request, self.budget.left());
        Some(self.order(Round { kind: Kind::Situations, situations, is_textbook, ..round }, request))
    }

    fn round_under_load(&mut self, mut round: Round, longest: Duration) -> Order<Job> {
        let narrowed = if round.met_no_fault { self.space.with_sure_faults() } else { None };
        let space = narrowed.as_ref().unwrap_or(self.space);
        let Round { seed, ease, .. } = round;
        let ordinal = seed.wrapping_sub(self.outcome.seed);
        let are_under_way =
            self.running.iter().any(|job| matches!(job, Job::Round(other) if other.has_due_faults));
        let due = if round.met_no_fault || are_under_way && self.budget.left() > LAST_CHANCE {
            Vec::new()
        } else {
            self.outcome.named.due(ordinal, round.has_due_faults, &self.outcome.coverage.faults)
        };
        round.has_due_faults = !due.is_empty();
        let draw =
            |candidate| space.draw(self.setting.user, Draw { candidate, ease, longest, due: &due, seed });
        if ease == 0 {
            round.candidate = self.tried.choose(draw);
        }
        let mut request = draw(round.candidate);
        // The first round gives the search a result, however little time it has.
        if ordinal > 1 && ease == 0 && due.is_empty() {
            round.kind = self.planner.specialise(self.space, &mut request, self.budget.left());
        }
        self.budget.lengthen(&mut request, longest);
        self.tried.add(&request);
        self.order(round, request)
    }

    fn order(&self, round: Round, request: Request) -> Order<Job> {
        let attempt = if round.ease > 0 { format!("-{}", round.ease + 1) } else { String::new() };
        let out = self.setting.out.join(format!("round-{:04}{attempt}", round.number));
        Order { limit: request.time_limit() + trial::OVERHEAD, request, out, tag: Job::Round(round) }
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
        if round.kind == Kind::Mixed {
            self.budget.note(took, request.time_limit());
        } else if round.kind == Kind::Situations {
            self.budget.note_situations(took, round.situations);
            self.planner.revise_election(round.seed, &results, out);
        }
        self.planner.learn(request, &results, out);
        if lacks_evidence(&results) {
            self.budget.note_too_short(request);
        }
        if let Some(why) = NoVerdict::of(request, &results, is_overloaded) {
            let met_no_fault =
                results.faults.is_empty() && has_doubt(&results, DoubtKind::FaultWithoutEffect);
            return self.add_unknown(
                Round { met_no_fault: round.met_no_fault || met_no_fault, ..round },
                why,
                out,
            );
        }
        self.has_drawn_verdict = true;
        self.add_verdict(round, request, &results, out)
    }

    fn add_verdict(&mut self, round: Round, request: &Request, results: &Results, out: &Path) -> bool {
        self.unknown_in_a_row = 0;
        self.tried.add_verdict(request, results.verdict == Conclusion::Anomaly);
        if matches!(round.kind, Kind::Situations | Kind::Tour) {
            self.outcome.coverage.add_situations(results);
        }
        if self.is_winding_up {
            self.outcome.add_wound_up_round(results, out, round.kind.name())
        } else {
            self.outcome.add_round(results, out, round.kind.name())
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
        } else if round.kind != Kind::Tour {
            self.again.push(Round { ease: round.ease + 1, kind: Kind::Mixed, situations: 0, ..round });
        }
        self.outcome.add_unknown(kind, sentence, out, is_last)
    }
}
