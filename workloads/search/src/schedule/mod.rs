//! Starts the probes and rounds of a search side by side, and adds their results to its outcome.

mod cell_rounds;
mod clocks;
mod ended;
mod image_rounds;
mod job;
mod limit;
mod load_rounds;
mod next;
mod probes;
mod progress;
mod turns;

use super::announce::announce;
use super::budget::{Budget, KEPT_LIMIT_MIN, last_moment};
use super::capacity::Capacity;
use super::cells::Cells;
use super::images::Images;
use super::kinds::Planner;
use super::message_profile::MessageProfile;
use super::outcome::Outcome;
use super::survey::Calm;
use super::topics::{Accounts, Topic};
use super::variants::{self, Variant};
use clocks::Clocks;
use job::{Job, Round};
use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::task::Poll;
use std::time::{Duration, Instant};
use turns::Turns;

use report::StatusLine;
use run::failure::Failure;
use run::request::Request;
use run::runner::Stop;
use run::setup::rounds::Space;
use run::trial;
use run::trial::{Order, Pool, Width};

/// A shorter search of servers opens with a calm run and with random faults, which give a verdict sooner.
pub(super) const CELLS_FIRST_MIN: Duration = Duration::from_secs(25);
/// The search gives up after this number of rounds in a row without a verdict.
const UNKNOWN_MAX: u32 = 5;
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
                    "{} changes while the rounds run, so one round runs at a time; if the nodes write that file, keep it in their data folders",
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
        self.images.close(self.space);
        self.failure.map_or(Ok(self.planner.profile), Err)
    }
}
