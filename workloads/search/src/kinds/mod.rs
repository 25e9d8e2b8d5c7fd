//! The kinds of rounds. Each begins as the mixed round of its seed, and changes what it is about.

mod crash_points;
mod dice;
mod rude;

use super::message_profile::MessageProfile;
use super::point::Point;
use super::situations::{self, Situations, Stage};
use crate::episode_run::EpisodeRun;
use crate::episodes::{Episode, set_episodes};
use cluster::faults::{Family, Fault, FaultSet};
use crash_points::CrashPoints;
use dice::Dice;
use generator::Rate;
use harness::scenario::Step;
use judge::Results;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::request::{Nodes, Request};
use run::setup::rounds::{Choice, Space, set_load};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

const STREAM: u64 = 0x6b69_6e64;
/// Steps take as long as the store needs, so they are drawn only if this much time is left.
const STEPS_TIME: Duration = Duration::from_secs(20);
/// Number of mixed or rapid rounds that come early, since most bugs need no special order of events.
const EARLY_ROUNDS: u64 = 3;
/// One round of crash points in so many looks for further calls, under other settings.
const WATCH_EVERY: u64 = 3;
/// Most workloads of servers need a light load beside the steps for their verdict.
const RATE_OF_SITUATIONS: u64 = 5;
/// A shorter round may lose all its situations by chance.
const SITUATIONS_TO_JUDGE: u64 = 8;
const RATE_OF_CRASH_POINTS: u64 = 50;
const RATE_OF_RUDE: u64 = 40;
/// The moment at which a power loss is most likely to lose a write.
const RAPID_POWER_LOSS: &str = "disk-power-loss-at-sync";
/// A long round has this many faults.
const LONG_FAULTS: u32 = 2;
const LONG_FAULT_TIMES_S: [u64; 3] = [20, 45, 90];
const RATE_OF_LONG: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Some stops of the tour.
    Tour,
    /// A few families of faults at random times.
    Mixed,
    /// Many short situations, one after the other.
    Situations,
    /// Crashes and cuts at one kind of send, or of call to the disk.
    CrashPoints,
    /// One fault, very short and very often.
    Rapid,
    /// One fault that outlasts the store's leases and timeouts.
    Long,
    /// Slow, cut and abandoned requests, and bursts of large ones.
    Rude,
    /// Restarts from crash images.
    Images,
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Tour => "tour",
            Kind::Mixed => "mixed",
            Kind::Situations => "situation",
            Kind::CrashPoints => "crash-point",
            Kind::Rapid => "rapid",
            Kind::Long => "long",
            Kind::Rude => "rude",
            Kind::Images => "image",
        }
    }
}

/// Chooses the kind of each round, and remembers what the rounds have tried.
pub(super) struct Planner<'a> {
    user: &'a Request,
    profile: MessageProfile,
    runs_on_virtual_time: bool,
    has_virtual_situations: bool,
    /// `None` if the store gets none.
    situations: Option<Situations>,
    /// The seeds of the rounds of situations that were written for the present election; `None` once one has shown that it fits.
    unconfirmed: Option<BTreeSet<u64>>,
    crash_points: CrashPoints,
    rounds: BTreeMap<Kind, u64>,
    /// Rounds that had only this fault.
    alone: BTreeMap<Fault, u64>,
}

pub(super) fn has_own_pace(user: &Request) -> bool {
    let faults = &user.faults;
    faults.rough.is_some() || faults.fault_time.is_some() || faults.fault_at.is_some() || user.has_steps()
}

fn dice<'a>(space: &'a Space, round: &Request) -> Dice<'a> {
    let mut rng = ChaCha8Rng::seed_from_u64(round.seed.unwrap_or_default());
    rng.set_stream(STREAM);
    Dice { rng, space, nodes: space.members_of(round).len() }
}

impl<'a> Planner<'a> {
    pub(super) fn new(user: &'a Request, profile: MessageProfile) -> Planner<'a> {
        let (crash_points, rounds, alone) = Default::default();
        Planner {
            user,
            profile,
            runs_on_virtual_time: user.clock.virtual_time,
            has_virtual_situations: user.clock.virtual_time,
            situations: (!has_own_pace(user)).then(Situations::default),
            unconfirmed: Some(BTreeSet::new()),
            crash_points,
            rounds,
            alone,
        }
    }

    pub(super) fn allow_virtual_time(&mut self, also_for_situations: bool) {
        self.runs_on_virtual_time = true;
        self.has_virtual_situations = also_for_situations;
    }

    pub(super) fn has_virtual_situations(&self) -> bool {
        self.has_virtual_situations
    }

    pub(super) fn learn(&mut self, round: &Request, results: &Results, folder: &Path) {
        self.profile.add_types(results);
        self.crash_points.learn_calls(round, folder);
        self.crash_points.learn_sends(round, results);
        if let Some((situations, seed)) = self.situations.as_mut().zip(round.seed) {
            // The first episode only waits for the store.
            situations.learn(seed, EpisodeRun::all(round, folder).get(1..).unwrap_or_default());
        }
    }

    /// Situations find their leader by the messages that it sent under load. If hardly any got through, the textbook begins anew: with the
    /// messages of an idle leader, or else without a leader.
    pub(super) fn revise_election(&mut self, seed: u64, results: &Results, folder: &Path) {
        let [played, reached] = situations::counts(results);
        if played < SITUATIONS_TO_JUDGE
            || !self.unconfirmed.as_ref().is_some_and(|seeds| seeds.contains(&seed))
        {
            return;
        }
        self.unconfirmed = None;
        if situations::were_futile([played, reached])
            && let Some(election) = self.profile.election.take()
        {
            if election.keep_alive.is_none() {
                let (journal, nodes) = self.profile.read_traffic(folder, results);
                self.profile.election = election.with_keep_alive(&journal, &nodes);
            }
            tracing::debug!(?self.profile.election, "after a round of situations in vain");
            self.situations = Some(Situations::default());
            self.unconfirmed = Some(BTreeSet::new());
        }
    }

    pub(super) fn into_profile(self) -> MessageProfile {
        self.profile
    }

    /// The number of nodes whose textbook has made the least progress, if one has situations left.
    fn open_textbook(&self, space: &Space) -> Option<usize> {
        let situations = self.situations.as_ref()?;
        let sizes = [space.members.len()].into_iter().chain(space.sizes.contains(&5).then_some(5));
        sizes.filter_map(|nodes| Some((situations.progress(nodes)?, nodes))).min().map(|(_, nodes)| nodes)
    }

    pub(super) fn is_textbook_open(&self, space: &Space) -> bool {
        !space.faults.is_empty() && self.open_textbook(space).is_some()
    }

    /// Turns a mixed round into one of at most so many situations, and returns their number; `None` if the store gets none.
    pub(super) fn set_situations(
        &mut self,
        space: &Space,
        round: &mut Request,
        most: usize,
    ) -> Option<usize> {
        if !space.sizes.is_empty() {
            let drawn = round.given_nodes().filter(|nodes| *nodes == 5).unwrap_or(space.members.len());
            round.hosts.nodes = Some(Nodes::Count(self.open_textbook(space).unwrap_or(drawn)));
        }
        let dice = &mut dice(space, round);
        one_workload(round, dice);
        let mut points: BTreeSet<Point> =
            self.profile.message_types.iter().map(|name| Point::Send(Some(name.clone()))).collect();
        if space.shows_calls {
            points.extend(self.crash_points.points().filter(|point| point.is_of_disk()).cloned());
            points.extend((!space.shows_messages).then_some(Point::Send(None)));
        }
        let stage = Stage {
            space,
            election: self.profile.election.as_ref(),
            causes: &self.profile.causes,
            points: points.into_iter().collect(),
            members: space.members_of(round),
            workload: round.workload().to_owned(),
        };
        // Any other write changes a situation: a node that has missed it is no longer up to date.
        let needs_load = stage.workload != "lin-kv" && !stage.workload.starts_with("txn-");
        let has_load =
            !space.shows_messages && (needs_load || !self.is_textbook_open(space) && dice.chance(0.5));
        let situations =
            self.situations.as_mut()?.next_round(&stage, round.seed.unwrap_or_default(), most, &mut dice.rng);
        if situations.is_empty() {
            self.situations = None;
            return None;
        }
        round.clock.virtual_time |= self.has_virtual_situations;
        // The steps decide the order of the messages.
        round.network.latency.clone_from(&self.user.network.latency);
        round.load.rate = self.user.load.rate.or(Rate::new(if has_load { RATE_OF_SITUATIONS } else { 0 }));
        set_episodes(
            round,
            &[&[Episode::of(Step::recovery())], &situations[..], &[Episode::of(Step::abort("all"))]].concat(),
        );
        if let Some(seeds) = &mut self.unconfirmed {
            seeds.extend(round.seed);
        }
        Some(situations.len())
    }

    /// Turns a mixed round into one of a drawn kind with a load, which must end within `left`.
    pub(super) fn specialise(&mut self, space: &Space, round: &mut Request, left: Duration) -> Kind {
        let mut dice = dice(space, round);
        let kinds = [Kind::Mixed, Kind::CrashPoints, Kind::Rapid, Kind::Long, Kind::Rude];
        let possible: Vec<Kind> =
            kinds.into_iter().filter(|kind| self.is_possible(*kind, &dice, left)).collect();
        let kind = *possible
            .choose_weighted(&mut dice.rng, |kind| self.weight(*kind, space))
            .expect("a round can be mixed");
        match kind {
            Kind::Tour | Kind::Mixed | Kind::Situations | Kind::Images => {}
            Kind::CrashPoints => self.crash_points(round, &mut dice),
            Kind::Rapid => self.rapid(round, &mut dice),
            Kind::Long => self.long(round, &mut dice, left),
            Kind::Rude => self.rude(round, &mut dice),
        }
        *self.rounds.entry(kind).or_default() += 1;
        kind
    }

    /// A kind that has had no round comes soon.
    fn weight(&self, kind: Kind, space: &Space) -> u32 {
        let knows_leader = self.profile.election.is_some() || space.tells_leader;
        // Little happens during a fault unless another node takes over, so the number of faults counts.
        let needs_many_faults = !space.has_failover || !knows_leader;
        let is_early = self.rounds.get(&kind).is_none_or(|rounds| *rounds < EARLY_ROUNDS);
        match kind {
            Kind::Tour | Kind::Situations | Kind::Images => 0,
            Kind::Rapid if needs_many_faults && is_early => 50,
            Kind::Rapid if needs_many_faults => 24,
            Kind::Mixed if !needs_many_faults && is_early => 50,
            Kind::CrashPoints if !self.rounds.contains_key(&kind) => 50,
            Kind::Rude if !space.faults.families().contains(&Family::Client) => 1,
            _ if !self.rounds.contains_key(&kind) => 8,
            Kind::Mixed => 12,
            Kind::CrashPoints => 10,
            Kind::Rapid | Kind::Rude => 4,
            Kind::Long => 1,
        }
    }

    fn is_possible(&self, kind: Kind, dice: &Dice<'_>, left: Duration) -> bool {
        match kind {
            Kind::Tour | Kind::Mixed | Kind::Situations | Kind::Images => true,
            _ if has_own_pace(self.user) => false,
            Kind::CrashPoints => {
                left >= STEPS_TIME && dice.space.shows_calls && crash_points::are_possible(dice)
            }
            Kind::Rude => left >= STEPS_TIME && rude::faults(dice).next().is_some(),
            Kind::Rapid => Self::simple_faults(dice).next().is_some(),
            Kind::Long => Self::simple_faults(dice).next().is_some() && !self.long_times(left).is_empty(),
        }
    }

    fn crash_points(&mut self, round: &mut Request, dice: &mut Dice<'_>) {
        let only_watches = self.rounds.get(&Kind::CrashPoints).unwrap_or(&0).is_multiple_of(WATCH_EVERY);
        let point = if only_watches { None } else { self.crash_points.next() };
        if let Some((_, earlier)) = &point {
            *round = earlier.with(|again| again.seed = round.seed);
            dice.nodes = dice.space.members_of(round).len();
        }
        round.load.rate = round.load.rate.or(Rate::new(dice.space.fitting(RATE_OF_CRASH_POINTS)));
        one_workload(round, dice);
        set_episodes(
            round,
            &match point {
                Some((point, _)) => crash_points::episodes(dice, &point),
                None => crash_points::tour(dice),
            },
        );
    }

    fn rude(&self, round: &mut Request, dice: &mut Dice<'_>) {
        let open = dice.space.workloads.iter().filter(|workload| workload.name == round.workload());
        let open: Vec<&str> = open.flat_map(|workload| workload.open.clone()).collect();
        for (name, value) in rude::LOAD {
            if open.contains(&name) && dice.chance(0.5) {
                set_load(round, name, value);
            }
        }
        let impatient = Duration::from_millis(dice.choose(&[5, 30, 200]));
        round.load.impatient = self.user.load.impatient.or(Some(impatient));
        Choice::Deadline(Duration::from_secs(3)).apply(self.user, round);
        round.load.rate = self.user.load.rate.or(Rate::new(dice.space.fitting(RATE_OF_RUDE)));
        one_workload(round, dice);
        set_episodes(round, &rude::episodes(dice));
    }

    /// The faults that need no special moment, and take no time to begin or to end.
    fn simple_faults(dice: &Dice<'_>) -> impl Iterator<Item = Fault> {
        let nodes = dice.nodes;
        let all = &dice.space.faults;
        // A minority of a small cluster is one node.
        let is_repeat = move |fault: &Fault| {
            let alike = fault.to_string().strip_suffix("-minority").map(|family| format!("{family}-one"));
            nodes < 5 && alike.and_then(|name| name.parse().ok()).is_some_and(|one| all.contains(one))
        };
        all.iter().filter(move |fault| {
            let is_simple = matches!(fault.family(), Family::Kill | Family::Pause | Family::Partition);
            is_simple && fault.nodes_min() <= nodes && !matches!(fault, Fault::KillAt(_)) && !is_repeat(fault)
        })
    }

    /// Gives the round one fault. The families alternate, and so do the faults of each.
    fn one_fault(
        &mut self,
        round: &mut Request,
        dice: &mut Dice<'_>,
        faults: &FaultSet,
        [gap, time]: [Duration; 2],
    ) {
        let share = |family: Family| {
            let rounds =
                self.alone.iter().filter(|(fault, _)| fault.family() == family).map(|(_, rounds)| rounds);
            // A partition of one node has most effects of its pause.
            (rounds.sum::<u64>() + 1) * if family == Family::Pause { 3 } else { 1 }
        };
        let family =
            faults.families().into_iter().min_by_key(|family| (share(*family), dice.rng.random::<u32>()));
        let family = family.expect("the kind has a fault");
        let candidates = faults.iter().filter(|fault| fault.family() == family);
        let fault = candidates.min_by_key(|fault| (self.alone.get(fault).copied(), dice.rng.random::<u32>()));
        *self.alone.entry(fault.expect("a family has a fault")).or_default() += 1;
        round.faults.names = fault.map(|fault| fault.to_string());
        round.faults.overlap = Some(1);
        round.faults.rough = Some(gap);
        round.faults.fault_time = Some(time);
    }

    fn rapid(&mut self, round: &mut Request, dice: &mut Dice<'_>) {
        let [gap, time] =
            [dice.choose(&[300, 600]), dice.choose(&[50, 200, 200, 400])].map(Duration::from_millis);
        let power_loss = dice.space.faults.iter().filter(|fault| fault.to_string() == RAPID_POWER_LOSS);
        let faults: FaultSet = Self::simple_faults(dice).chain(power_loss).collect();
        self.one_fault(round, dice, &faults, [gap, time]);
        // The answers that a fault has delayed must still count.
        Choice::Deadline(Duration::from_secs(3)).apply(self.user, round);
    }

    /// The durations of faults for which there is time. Waiting is nearly free on virtual time.
    fn long_times(&self, left: Duration) -> Vec<Duration> {
        let speed = if self.runs_on_virtual_time { 5 } else { 1 };
        let times = LONG_FAULT_TIMES_S.map(Duration::from_secs).into_iter();
        times.filter(|time| *time * (LONG_FAULTS + 2) <= left.saturating_mul(speed)).collect()
    }

    fn long(&mut self, round: &mut Request, dice: &mut Dice<'_>, left: Duration) {
        let time = dice.choose(&self.long_times(left));
        let faults: FaultSet = Self::simple_faults(dice).collect();
        self.one_fault(round, dice, &faults, [time / 4, time]);
        round.clock.virtual_time |= self.runs_on_virtual_time;
        round.load.time_limit = Some(time * LONG_FAULTS + time / 2);
        round.load.rate = self.user.load.rate.or(Rate::new(RATE_OF_LONG));
        Choice::Deadline(dice.choose(&[Duration::from_secs(3), time])).apply(self.user, round);
    }
}

/// Steps have a single workload.
fn one_workload(round: &mut Request, dice: &mut Dice<'_>) {
    let names: Vec<&str> = round.workload().split([',', '+']).collect();
    round.load.workload = Some(dice.choose(&names).to_owned());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::election::Election;
    use crate::episodes::episodes_of;
    use cluster::events::DiskCall;
    use harness::scenario::{Check, Vocabulary};
    use run::setup::rounds::{Draw, Workload};
    use run::setup::scenario_file::ScenarioFile;
    use std::sync::Arc;

    fn election() -> Election {
        let [campaign, ballot, heartbeat, acknowledgement] = ["a\"", "b", "c", "d"].map(String::from);
        Election { campaign, ballot, heartbeat, acknowledgement, keep_alive: None, took: Duration::ZERO }
    }

    /// The kinds of some rounds, whose steps must be well formed and within the promise.
    fn kinds(promise: &str, user: &Request) -> BTreeSet<Kind> {
        let space = Space {
            workloads: vec![Workload { name: "lin-kv".into(), ..Workload::default() }],
            faults: FaultSet::parse(promise, &[], |_| None).unwrap(),
            sizes: vec![3, 5],
            overlap_max: 3,
            gaps: vec![Duration::from_secs(1)],
            members: ["n1", "n2", "n3"].map(String::from).into(),
            shows_calls: true,
            shows_messages: true,
            ..Space::default()
        };
        let election = Some(election());
        let mut planner = Planner::new(
            user,
            MessageProfile {
                election,
                message_types: ["a\"", "b", "c", "d"].map(String::from).into(),
                ..MessageProfile::default()
            },
        );
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("disk-calls.txt"), "sync wal.*\nsync (the data folder)\n").unwrap();
        let draw = |seed| {
            let mut round = space.draw(user, Draw::of(seed));
            let has_situations = seed % 4 == 0 && planner.set_situations(&space, &mut round, 5).is_some();
            let kind = if has_situations {
                Kind::Situations
            } else {
                planner.specialise(&space, &mut round, Duration::MAX)
            };
            if let Some(text) = &round.load.scenario_text {
                let members = round.nodes();
                let nodes = (1..=members).map(|number| format!("n{number}")).collect();
                let vocabulary =
                    Vocabulary { nodes, members, lack: Arc::new(|_| None), has_own_client: false };
                let mut check = Check::new(&vocabulary);
                for line in ScenarioFile::parse("drawn", text).expect(text).lines {
                    check.step(&line.step).expect(text);
                }
                assert!(check.faults.iter().all(|fault| space.faults.contains(fault)), "seed {seed}: {text}");
                planner.learn(&round, &Results::default(), folder.path());
            }
            kind
        };
        (0..200).map(draw).collect()
    }

    #[test]
    fn drawn_steps_are_read_back_as_they_were_printed() {
        let faults = FaultSet::parse("kill-*,partition-*,message,disk-*,client-*", &[], |_| None).unwrap();
        let space = Space { faults, overlap_max: 3, ..Space::default() };
        let points = [
            Point::Send(None),
            Point::Send(Some("\\".to_owned())),
            Point::Disk { call: DiskCall::ALL[1], file: "wal.*".to_owned() },
        ];
        for seed in 0..48 {
            let dice = &mut Dice { rng: ChaCha8Rng::seed_from_u64(seed), space: &space, nodes: 5 };
            let mut episodes = crash_points::episodes(dice, &points[seed as usize % points.len()]);
            episodes.extend(crash_points::tour(dice));
            episodes.extend(rude::episodes(dice));
            assert_eq!(
                episodes_of(&Request::default().with(|round| set_episodes(round, &episodes))),
                episodes,
                "seed {seed}"
            );
        }
    }

    #[test]
    fn rounds_keep_to_the_promise_and_to_the_pace_of_the_user() {
        let user = Request::default();
        assert_eq!(kinds("kill-*,partition-*,message,disk-power-loss,client-*", &user).len(), 6);
        assert!(!kinds("partition-one", &user).contains(&Kind::CrashPoints));
        assert!(!kinds("cpu-one", &user).contains(&Kind::Situations));
        let paced = user.with(|user| user.faults.rough = Some(Duration::from_secs(5)));
        assert_eq!(kinds("kill-*,partition-*", &paced), [Kind::Mixed].into());
    }
}
