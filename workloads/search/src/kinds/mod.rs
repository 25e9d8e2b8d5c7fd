//! The kinds of rounds under load. Each begins as the mixed round of its seed, and changes what it is about.

mod dice;

use super::message_profile::MessageProfile;
use crate::acts::Stage;
use crate::episodes::{Episode, set_episodes};
use crate::score::{Claim, best};
use crate::situations::{Instance, RUDE};
use crate::topics::Topic;
use dice::Dice;
use evidence::faults::{CrashPoint, Family, Fault, FaultSet, Shape, Target};
use generator::Rate;
use harness::scenario::Step;
use judge::Results;
use rand::SeedableRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;
use run::request::Request;
use run::setup::rounds::{Choice, Space, VALUE_BYTES, set_load};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

const STREAM: u64 = 0x6b69_6e64;
/// Steps take as long as the store needs, so they are drawn only if this much time is left.
const STEPS_TIME: Duration = Duration::from_secs(20);
/// A shorter round may lose all its situations by chance.
const SITUATIONS_TO_JUDGE: u64 = 8;
const RATE_OF_RUDE: u64 = 40;
const RUDE_EPISODES: usize = 8;
/// Large values, and long transactions beside short ones. A rude round gets some of these settings.
const RUDE_LOAD: [(&str, u32); 2] = [(VALUE_BYTES, 5000), ("steps", 20)];
/// The moment at which a power loss is most likely to lose a write.
const RAPID_POWER_LOSS: Fault = Fault::PowerLossAt(CrashPoint::Sync);
/// A partition of one node has most effects of its pause. Each other family has the share 1.
const SHARE_OF_PAUSES: f64 = 0.33;
/// A long round has this many faults.
const LONG_FAULTS: u32 = 2;
const LONG_FAULT_TIMES_S: [u64; 3] = [20, 45, 90];
const RATE_OF_LONG: u64 = 10;

/// Writes the rounds under load, and remembers what they have tried.
pub(super) struct Planner<'a> {
    user: &'a Request,
    pub(super) profile: MessageProfile,
    pub(super) runs_on_virtual_time: bool,
    /// The seeds of the rounds of cells that were written for the present election; `None` once one has shown that it fits.
    unconfirmed: Option<BTreeSet<u64>>,
    /// Rounds that had only this fault.
    alone: BTreeMap<Fault, u32>,
}

pub(super) fn has_own_pace(user: &Request) -> bool {
    let faults = &user.faults;
    faults.rough.is_some() || faults.fault_time.is_some() || faults.fault_at.is_some() || user.has_steps()
}

/// Takes the numbers of played situations, and of those that arose. About half of them arise if they fit the store.
pub(super) fn were_futile([played, arose]: [u64; 2]) -> bool {
    arose * 8 < played
}

fn dice<'a>(space: &'a Space, round: &Request) -> Dice<'a> {
    let mut rng = ChaCha8Rng::seed_from_u64(round.seed.unwrap_or_default());
    rng.set_stream(STREAM);
    Dice { rng, space, members: space.members_of(round) }
}

impl<'a> Planner<'a> {
    pub(super) fn new(user: &'a Request, profile: MessageProfile) -> Planner<'a> {
        Planner {
            user,
            profile,
            runs_on_virtual_time: user.clock.virtual_time,
            unconfirmed: Some(BTreeSet::new()),
            alone: BTreeMap::new(),
        }
    }

    pub(super) fn note_round_of_cells(&mut self, seed: u64) {
        self.unconfirmed.iter_mut().for_each(|seeds| _ = seeds.insert(seed));
    }

    /// Situations find their leader by the messages that it sent under load. If hardly any arose, the next ones use the messages of an
    /// idle leader, or else no leader.
    pub(super) fn revise_election(&mut self, seed: u64, counts: [u64; 2], results: &Results, folder: &Path) {
        if counts[0] < SITUATIONS_TO_JUDGE
            || !self.unconfirmed.as_ref().is_some_and(|seeds| seeds.contains(&seed))
        {
            return;
        }
        self.unconfirmed = None;
        if were_futile(counts)
            && let Some(election) = self.profile.election.take()
        {
            if election.keep_alive.is_none() {
                let (journal, nodes) = self.profile.read_traffic(folder, results);
                self.profile.election = election.with_keep_alive(&journal, &nodes);
            }
            tracing::debug!(?self.profile.election, "after a round of situations in vain");
            self.unconfirmed = Some(BTreeSet::new());
        }
    }

    /// Turns a mixed round into one of this family, which must end within `left`. It stays mixed if its nodes are too few for that.
    pub(super) fn specialise(
        &mut self,
        topic: Topic,
        space: &Space,
        round: &mut Request,
        left: Duration,
    ) -> Topic {
        let mut dice = dice(space, round);
        match topic {
            _ if !self.fits(topic, &dice, left) => return Topic::Mixed,
            Topic::Rapid => self.rapid(round, &mut dice),
            Topic::Long => self.long(round, &mut dice, left),
            Topic::Rude => self.rude(round, &mut dice),
            _ => {}
        }
        topic
    }

    pub(super) fn is_possible(&self, topic: Topic, space: &Space, left: Duration) -> bool {
        self.fits(topic, &dice(space, self.user), left)
    }

    fn fits(&self, topic: Topic, dice: &Dice<'_>, left: Duration) -> bool {
        match topic {
            Topic::Mixed => true,
            _ if has_own_pace(self.user) => false,
            Topic::Rude => left >= STEPS_TIME && !self.rudenesses(dice).is_empty(),
            Topic::Rapid => Self::simple_faults(dice).next().is_some(),
            Topic::Long => Self::simple_faults(dice).next().is_some() && !self.long_times(left).is_empty(),
            _ => false,
        }
    }

    fn rude(&self, round: &mut Request, dice: &mut Dice<'_>) {
        let open = dice.space.workloads.iter().filter(|workload| workload.name == round.workload());
        let open: Vec<&str> = open.flat_map(|workload| workload.open.clone()).collect();
        for (name, value) in RUDE_LOAD {
            if open.contains(&name) && dice.chance(0.5) {
                set_load(round, name, value);
            }
        }
        let impatient = Duration::from_millis(dice.choose(&[5, 30, 200]));
        round.load.impatient = self.user.load.impatient.or(Some(impatient));
        Choice::Deadline(Duration::from_secs(3)).apply(self.user, round);
        round.load.rate = self.user.load.rate.or(Rate::new(dice.space.fitting(RATE_OF_RUDE)));
        one_workload(round, dice);
        let stage = self.stage(dice);
        let all = self.rudenesses(dice);
        let mut episodes = vec![Episode::of(Step::sleep_ms(500))];
        for _ in 0..dice.episodes(RUDE_EPISODES) {
            episodes.extend(all.choose(&mut dice.rng).map(|one| Episode::of_all(one.steps(&stage, ""))));
        }
        set_episodes(round, &episodes);
    }

    /// For steps that suit every workload.
    fn stage<'b>(&'b self, dice: &Dice<'b>) -> Stage<'b> {
        Stage::new(dice.space, &self.profile, dice.members.clone(), "")
    }

    fn rudenesses(&self, dice: &Dice<'_>) -> Vec<Instance> {
        RUDE.instances(&self.stage(dice)).into_iter().flatten().collect()
    }

    /// The faults that need no special moment, and take no time to begin or to end.
    fn simple_faults(dice: &Dice<'_>) -> impl Iterator<Item = Fault> {
        let nodes = dice.members.len();
        let all = &dice.space.faults;
        // A minority of a small cluster is one node.
        let is_repeat = move |fault: &Fault| match fault {
            _ if nodes >= 5 => false,
            Fault::Kill(Target::Minority) => all.contains(Fault::KILL),
            Fault::Pause(Target::Minority) => all.contains(Fault::PAUSE),
            Fault::Partition(Shape::Minority) => all.contains(Fault::PARTITION),
            _ => false,
        };
        all.iter().filter(move |fault| {
            let is_simple = matches!(fault.family(), Family::Kill | Family::Pause | Family::Partition);
            let needs_moment = matches!(fault, Fault::KillAt(_))
                || matches!(fault, Fault::Connection(trouble) if trouble.hits_only_new_connections());
            is_simple && fault.nodes_min() <= nodes && !needs_moment && !is_repeat(fault)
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
        let mut faults: Vec<Fault> = faults.iter().collect();
        faults.shuffle(&mut dice.rng);
        let of_family = |family: &Family| {
            let rounds =
                self.alone.iter().filter(|(fault, _)| fault.family() == *family).map(|(_, rounds)| rounds);
            Claim::after(rounds.sum::<u32>(), if *family == Family::Pause { SHARE_OF_PAUSES } else { 1.0 })
        };
        let family = best(faults.iter().map(|fault| fault.family()), of_family);
        faults.retain(|fault| Some(fault.family()) == family);
        let fault = best(faults, |fault| Claim::after(self.alone.get(fault).copied().unwrap_or(0), 1.0));
        *self.alone.entry(fault.expect("the kind has a fault")).or_default() += 1;
        round.faults.names = fault.map(|fault| fault.to_string());
        round.faults.overlap = Some(1);
        round.faults.rough = Some(gap);
        round.faults.fault_time = Some(time);
    }

    fn rapid(&mut self, round: &mut Request, dice: &mut Dice<'_>) {
        let [gap, time] =
            [dice.choose(&[300, 600]), dice.choose(&[50, 200, 200, 400])].map(Duration::from_millis);
        let power_loss = dice.space.faults.iter().filter(|fault| *fault == RAPID_POWER_LOSS);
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
    use harness::scenario::{Check, Vocabulary};
    use run::setup::rounds::{Draw, Workload};
    use run::setup::scenario_file::ScenarioFile;
    use std::sync::Arc;

    fn election() -> Election {
        let [campaign, ballot, heartbeat, acknowledgement] = ["a\"", "b", "c", "d"].map(String::from);
        Election { campaign, ballot, heartbeat, acknowledgement, keep_alive: None, took: Duration::ZERO }
    }

    /// The kinds of some rounds, whose steps must be well formed and within the promise.
    fn kinds(promise: &str, user: &Request) -> BTreeSet<Topic> {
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
        let draw = |seed| {
            let mut round = space.draw(user, Draw::of(seed));
            let kind = planner.specialise(
                Topic::ALL[seed as usize % Topic::ALL.len()],
                &space,
                &mut round,
                Duration::MAX,
            );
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
            }
            kind
        };
        (0..70).map(draw).collect()
    }

    #[test]
    fn rounds_keep_to_the_promise_and_to_the_pace_of_the_user() {
        let user = Request::default();
        assert_eq!(kinds("kill-*,partition-*,message,disk-power-loss,client-*", &user).len(), 4);
        assert!(!kinds("cpu-one", &user).contains(&Topic::Rapid));
        let paced = user.with(|user| user.faults.rough = Some(Duration::from_secs(5)));
        assert_eq!(kinds("kill-*,partition-*", &paced), [Topic::Mixed].into());
    }
}
