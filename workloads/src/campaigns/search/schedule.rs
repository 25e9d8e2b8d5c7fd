//! Starts the probes and rounds of a search side by side, and adds their results to its outcome.

use super::budget::Budget;
use super::doubt::{NoVerdict, has_doubt, lacks_evidence};
use super::kinds::{Habits, Kind, Planner};
use super::novelty::Tried;
use super::outcome::Outcome;
use super::survey::{Calm, calm_run};
use super::variants::{self, Variant};
use crate::failure::Failure;
use crate::report::{Conclusion, DoubtKind, StatusLine};
use crate::request::Request;
use crate::run::runner::Stop;
use crate::run::setup::rounds::{Draw, Space};
use crate::run::trial::{self, Order, Pool, Trial, Width};
use std::collections::VecDeque;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

/// A round without a verdict is run again so often, each time more gently.
const EASE_MAX: u32 = 3;
/// The search gives up after this number of rounds in a row without a verdict.
const UNKNOWN_MAX: u32 = 5;
/// The share of the time limit by which rounds may exceed it.
const OVERTIME: f64 = 0.05;
/// A probe gets three times as long as the first calm run, and this.
const PROBE_EXTRA: Duration = Duration::from_secs(20);
/// The number of rounds before each probe of a rare variant.
const ROUNDS_PER_RARE_PROBE: u64 = 12;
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
    calm: Calm,
    unprobed: VecDeque<Variant>,
    rare_probes: u64,
    running: Vec<Job>,
    /// The numbers of rounds that have begun, without their retries.
    of_situations: u64,
    under_load: u64,
    last_under_load: Instant,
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
        planner: Planner<'a>,
        calm: Calm,
    ) -> Schedule<'a> {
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
            planner,
            budget,
            tried: Tried::default(),
            calm,
            unprobed,
            rare_probes: 0,
            running: Vec::new(),
            of_situations: 0,
            under_load: 0,
            last_under_load: Instant::now(),
            again: Vec::new(),
            unknown_in_a_row: 0,
        }
    }

    /// Returns at the time limit, or at the first new finding, with all that the rounds have shown of the messages.
    pub(super) fn run(mut self, width: Width) -> Habits {
        let Setting { stop, start, time_limit, keeps_going, .. } = self.setting;
        let mut pool = Pool::new(width, stop);
        pool.await_accusations();
        let mut has_unchecked_round = false;
        let mut lacks_textbook = false;
        let mut status = StatusLine::default();
        while let Some((Order { request, out, tag: job, .. }, trial)) = pool.next(|| self.next_order()) {
            self.running.retain(|other| *other != job);
            self.outcome.duration_s = start.elapsed().as_secs_f64();
            let is_cut_off = pool.is_stopped()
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
                    has_unchecked_round = true;
                    false
                }
                Job::Probe(variant) => self.add_probe(variant, trial, &out),
                Job::Round(round) => self.add_round(round, &request, trial, &out, pool.is_overloaded()),
            };
            if !is_kept {
                trial::remove(&out);
            }
            if self.outcome.coverage.rounds > 0
                && !self.running.iter().any(|job| matches!(job, Job::Probe(_)))
            {
                pool.end_at(start + time_limit.mul_f64(1.0 + OVERTIME));
            }
            status.show(&format!("{}; findings: {}", self.outcome.totals(), self.outcome.findings.len()));
            if self.unknown_in_a_row == UNKNOWN_MAX || !keeps_going && self.outcome.new_findings() > 0 {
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
        self.planner.into_habits()
    }

    fn next_order(&mut self) -> Option<Order<Job>> {
        let order = self.probe().or_else(|| self.round())?;
        self.running.push(order.tag);
        Some(order)
    }

    fn probe(&mut self) -> Option<Order<Job>> {
        let limit = self.calm.took * 3 + PROBE_EXTRA;
        if self.unprobed.front()?.is_rare() {
            if self.outcome.coverage.rounds < (self.rare_probes + 1) * ROUNDS_PER_RARE_PROBE
                || self.budget.left() < limit
            {
                return None;
            }
            self.rare_probes += 1;
        }
        let variant = self.unprobed.pop_front()?;
        let mut request =
            calm_run(self.setting.user, self.space, variant.workload(), self.calm.length, self.outcome.seed);
        let name = variant.probe(self.space, &mut request);
        Some(Order {
            request,
            out: self.setting.out.join(format!("calm-{name}")),
            limit,
            tag: Job::Probe(variant),
        })
    }

    /// Returns whether the folder of the run is needed.
    fn add_probe(&mut self, variant: Variant, trial: Result<Trial, Failure>, out: &Path) -> bool {
        match trial {
            Ok(Trial { results, took }) if results.verdict == Conclusion::Valid => {
                if variant == Variant::VirtualTime {
                    // The supervisor costs a server more than its waits, unless even this run was faster.
                    self.planner.allow_virtual_time(self.space.shows_messages || took < self.calm.took);
                }
                variant.allow(self.space);
                return false;
            }
            Ok(Trial { results, .. }) if variant.is_finding(self.space, &results) => {
                variant.allow(self.space);
                return self.outcome.add_finding(&results, out);
            }
            Ok(Trial { results, .. }) => {
                let why = format!(
                    "a calm run with that was {}: {}; see {}",
                    results.verdict,
                    results.sentence(),
                    out.display()
                );
                variant.leave_out(self.space, &why, Some(&results));
            }
            Err(failure) => variant.leave_out(self.space, &failure.to_string(), None),
        }
        self.outcome.needs_real_time |= variant == Variant::VirtualTime;
        variant != Variant::VirtualTime
    }

    fn round(&mut self) -> Option<Order<Job>> {
        // Until a round has a verdict, the time limit holds back no retry.
        let is_needed = self.outcome.coverage.rounds == 0 && !self.again.is_empty();
        let longest =
            if is_needed { Some(Duration::MAX) } else { self.budget.longest_round(self.under_load == 0) };
        if let Some(longest) = longest
            && let Some(retry) = self.again.pop()
        {
            return Some(self.round_under_load(retry, longest));
        }
        if longest.is_none() || self.are_situations_due() {
            if self.must_situations_wait() {
                return None;
            }
            if let Some(order) = self.round_of_situations() {
                return Some(order);
            }
        }
        let longest = longest?;
        let round = self.new_round(self.under_load + 1);
        self.under_load += 1;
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
            number: self.of_situations + self.under_load + 1,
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
        let mut request = self.space.draw(self.setting.user, Draw::of(round.seed));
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
            self.outcome.named.due(ordinal, &self.outcome.coverage.faults)
        };
        round.has_due_faults = !due.is_empty();
        let draw =
            |candidate| space.draw(self.setting.user, Draw { candidate, ease, longest, due: &due, seed });
        if ease == 0 {
            round.candidate = self.tried.choose(draw);
        }
        let mut request = draw(round.candidate);
        // The first round gives the search a result, however little time it has.
        if round.number > 1 && ease == 0 && due.is_empty() {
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
        let Trial { results, took } = match trial {
            Ok(trial) => trial,
            Err(failure) => {
                let why = NoVerdict {
                    kind: DoubtKind::NoStore.name(),
                    sentence: failure.to_string(),
                    may_repeat: true,
                };
                return self.add_unknown(round, why, out);
            }
        };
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
        self.unknown_in_a_row = 0;
        if round.kind == Kind::Situations {
            self.outcome.coverage.add_situations(&results);
        }
        self.outcome.add_round(&results, out, round.kind.name())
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
        } else {
            self.again.push(Round { ease: round.ease + 1, kind: Kind::Mixed, situations: 0, ..round });
        }
        self.outcome.add_unknown(kind, sentence, out, is_last)
    }
}
