//! Turns the acts of a situation into steps.

use super::act::{Act, Company, Late, Mishap, Side, Stop, Takeover, Victim, Work};
use super::cast::Cast;
use super::script::{BeyondPromise, Script, Written};
use super::stage::Stage;
use crate::episodes::Episode;
use cluster::events::DiskCall;
use cluster::faults::Fault;
use harness::activity::SEED_MAX;
use harness::scenario::{Activity, Await, Break, Step};
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

/// Short enough that a node meets the messages for its last process.
const RESTART_MS: u64 = 10;
/// The number of activities that meet a held call. Each has a few moments before the next begins.
const ACTIVITIES: usize = 3;
const ACTIVITY_MOMENTS: u64 = 3;
/// The deadline of a request that is left open. Its client outwaits the situation, so that a late effect has a late answer.
pub(super) const OPEN_MS: u64 = 30_000;

pub(super) struct Writer<'a> {
    pub(super) stage: &'a Stage<'a>,
    pub(super) cast: &'a Cast,
    pub(super) script: Script<'a>,
    pub(super) key: &'a str,
    /// The role of the node at whose event the latest act has ended.
    pub(super) stopped: Option<&'a str>,
    /// The side whose actor is known to lead.
    pub(super) leader: Option<Side>,
    /// Their names and seeds.
    activities: Vec<(&'a String, u32)>,
}

/// The steps of a situation, with the words for two of its nodes.
pub(crate) struct Staged {
    pub(crate) steps: Episode,
    pub(crate) first_actor: String,
    pub(crate) shared: String,
}

/// Returns `None` if the situation is beyond the store's promise. `key` is a new name for its key.
pub(crate) fn steps(stage: &Stage<'_>, acts: &[Act], key: &str, rng: &mut ChaCha8Rng) -> Option<Staged> {
    let cast = &Cast::new(stage, rng);
    let has_activities = acts.iter().any(|act| matches!(act.mishap, Mishap::Activities { .. }));
    let names = has_activities.then(|| stage.space.activities.sample(rng, ACTIVITIES)).into_iter().flatten();
    let activities = names.map(|name| (name, rng.random_range(0..=SEED_MAX))).collect();
    let script = Script::new(stage);
    let mut writer = Writer { stage, cast, script, key, stopped: None, leader: None, activities };
    writer.give_roles(acts);
    acts.iter().try_for_each(|act| writer.act(act)).ok()?;
    writer.ask_majorities(acts.last()?, rng).ok()?;
    let first_actor = cast.actor(Side::First).to_owned();
    Some(Staged { steps: writer.script.finish(), first_actor, shared: cast.shared.clone() })
}

pub(super) fn is_minority(company: Company) -> bool {
    matches!(company, Company::Minority | Company::OtherMinority)
}

impl Writer<'_> {
    /// The first side leads, unless it is the first one to campaign. One that restarts before it takes over may lead until then.
    fn give_roles(&mut self, acts: &[Act]) {
        if !self.stage.has_leader() {
            return;
        }
        let campaign = acts.iter().find(|act| self.stage.is_campaign(act) || act.takeover != Takeover::None);
        let leads_until =
            |act: &Act| act.mishap == Mishap::Restart(Victim::Actor) && !self.stage.is_campaign(act);
        let is_follower = campaign.is_some_and(|act| act.side == Side::First && !leads_until(act));
        let leader = if is_follower { &self.cast.shared } else { self.cast.actor(Side::First) };
        self.leader = (!is_follower).then_some(Side::First);
        let event = match self.stage.election {
            Some(election) => self.send(election.sign_of_leader()),
            None => Await::leader().within(self.stage.patience()),
        };
        self.script.step(self.cast.bind(event, leader, &[Side::First, Side::Second]));
    }

    fn act(&mut self, act: &Act) -> Written {
        let takeover = self.possible_takeover(act);
        let has_lag = self.script.has_isolated() || self.script.holds_messages();
        let first_company = match takeover {
            Takeover::Elected => Company::Majority,
            Takeover::CaughtUp => Company::All,
            Takeover::Forced if is_minority(act.company) && !self.stage.is_campaign(act) => Company::Majority,
            Takeover::Forced | Takeover::None => company_at_work(act),
        };
        if takeover != Takeover::None && !self.stage.has_failover {
            return Err(BeyondPromise);
        }
        if act.mishap != Mishap::None || takeover != Takeover::None {
            self.script.resume(self.cast.actor(act.side));
        }
        self.connect(act.side, first_company)?;
        self.mishap(act)?;
        if act.late == Late::BeforeWork {
            self.script.release();
        }
        if let Some(event) = act.stop.event().filter(|event| event.is_electoral) {
            return self.stop_candidate(act, event);
        }
        match (takeover, self.stage.election) {
            _ if act.stop == Stop::Watch => {}
            (Takeover::None, None) if self.lacks_leader(act) => self.elect(act, act.company),
            (Takeover::None, _) => {}
            (Takeover::Forced | Takeover::CaughtUp, Some(election)) => self.force(act, takeover, election)?,
            (Takeover::Elected, Some(_)) if self.stage.is_campaign(act) => self.stop_winner(act)?,
            (Takeover::Elected, _) | (_, None) => self.elect(act, Company::Majority),
        }
        if !self.stage.is_campaign(act) {
            self.connect(act.side, company_at_work(act))?;
            self.intercept(act)?;
            self.provoke(act, has_lag)?;
            self.work(act)?;
        }
        if act.late == Late::AfterWork {
            self.script.release();
        }
        Ok(())
    }

    fn connect(&mut self, side: Side, company: Company) -> Written {
        let isolated = self.cast.isolated(side, company);
        self.leader.take_if(|leader| isolated.iter().any(|node| node == self.cast.actor(*leader)));
        self.script.isolate(isolated)?;
        if company == Company::Survivors { self.script.take_down(&self.cast.shared) } else { Ok(()) }
    }

    fn mishap(&mut self, act: &Act) -> Written {
        let cast = self.cast;
        let stopped = self.stopped.take();
        let node = |victim| match victim {
            Victim::Shared => &cast.shared,
            Victim::Actor => cast.actor(act.side),
            Victim::Rival => cast.actor(act.side.other()),
            Victim::Stopped => stopped.unwrap_or("any"),
            Victim::All => "all",
        };
        if let Mishap::Restart(victim) | Mishap::PowerLoss(victim) = act.mishap
            && node(victim) != cast.shared
        {
            self.script.resume("all");
            self.leader = None;
        }
        let (fault, victim) = match act.mishap {
            Mishap::None => return Ok(()),
            Mishap::Pause => return self.script.pause(node(Victim::Rival)),
            Mishap::Silence => {
                self.script.step(Step::sleep_ms(self.stage.silence_ms()));
                return Ok(());
            }
            Mishap::Damage(fault) => (fault, Some(Victim::Shared)),
            Mishap::Activities { at_next_sync } => {
                self.disturb(node(Victim::Stopped), at_next_sync);
                (Fault::KILL, Some(Victim::Stopped))
            }
            // The wait for a start may outlast the election.
            Mishap::Restart(victim) if victim != Victim::All && self.stage.is_campaign(act) => {
                self.script.take_down(node(victim))?;
                self.script.start();
                return Ok(());
            }
            Mishap::Restart(Victim::All) => (Fault::KILL_ALL, None),
            Mishap::Restart(victim) => (Fault::KILL, Some(victim)),
            Mishap::PowerLoss(Victim::All) => (Fault::POWER_LOSS_ALL, None),
            Mishap::PowerLoss(victim) => (Fault::POWER_LOSS, Some(victim)),
        };
        self.script.admit(fault)?;
        self.script
            .step(Break::fault(fault, victim.map(|victim| node(victim).into()), None).for_ms(RESTART_MS));
        Ok(())
    }

    /// Their harm may show only in the writes that follow, and only after a restart.
    fn disturb(&mut self, node: &str, at_next_sync: bool) {
        let moments_ms = self.stage.moment_ms() * ACTIVITY_MOMENTS;
        if at_next_sync {
            let sync = Await::disk(false, DiskCall::named("sync").expect("it is a call"), "*");
            self.script
                .step(sync.at(node).nth(1..=2).within(Duration::from_millis(self.stage.catch_up_ms())));
        }
        for (name, seed) in &self.activities {
            self.script.step(Activity::new(name, node, *seed).detached_ms(moments_ms).optional());
        }
        self.leader = None;
        self.script.step(self.stage.write(self.key, node).until_ok(self.stage.recovery()));
        self.script.step(Step::sleep_ms(moments_ms));
    }

    /// Reads through the majorities before the nodes can repair each other. With a leader each would cost an election, so only the
    /// majority that the last act has left out is asked.
    fn ask_majorities(&mut self, last: &Act, rng: &mut ChaCha8Rng) -> Written {
        self.script.resume("all");
        while self.script.release() {}
        if self.stage.has_leader() {
            if is_minority(last.company) {
                let rival = Act::new(last.side.other(), Company::Majority, Work::Read);
                // The majority of a server may not have a leader yet.
                if self.stage.election.is_none() && self.lacks_leader(&rival) {
                    self.elect(&rival, Company::Majority);
                }
                self.work(&rival)?;
            }
        } else if self.stage.space.shows_messages
            && self.stage.members.len() >= 3
            && self.stage.allows(Fault::PARTITION)
        {
            let mut majorities = [
                (Side::First, Company::Majority),
                (Side::Second, Company::Majority),
                (last.side, Company::OtherMajority),
            ];
            majorities.shuffle(rng);
            for (side, company) in majorities {
                self.act(&Act::new(side, company, Work::Read))?;
            }
        }
        Ok(())
    }
}

/// The company in which the requests of an act are sent.
pub(super) fn company_at_work(act: &Act) -> Company {
    if matches!(act.stop, Stop::Switch(_)) { Company::OtherMajority } else { act.company }
}
