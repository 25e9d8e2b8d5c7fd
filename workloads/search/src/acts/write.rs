//! Turns the acts of a situation into steps.

use super::act::{Act, Company, Direction, Late, Messages, Mishap, Side, Stop, Takeover, Victim, Work};
use super::cast::Cast;
use super::script::{BeyondPromise, Script, Written};
use super::stage::Stage;
use crate::calibration::Cause;
use crate::election::Election;
use crate::episodes::Episode;
use crate::point::{self, Event, Role};
use cluster::faults::{DiskTrouble, Fault, PowerLoss};
use cluster::testbed::gate::{Handling, Point};
use harness::scenario::{Await, Break, Nodes, Request, Step};
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

/// Short enough that a node meets the messages for its last process.
const RESTART_MS: u64 = 10;
/// The deadline of a request that is left open. Its client outwaits the situation, so that a late effect has a late answer.
pub(crate) const OPEN_MS: u64 = 30_000;
/// The time for a request or its messages, in moments.
const MOMENTS: u64 = 10;
const RACES: usize = 8;
const STOPPED: &str = "stopped";
const RESTARTED: &str = "restarted";
const SILENCED: &str = "silenced";

struct Writer<'a> {
    stage: &'a Stage<'a>,
    cast: &'a Cast,
    script: Script<'a>,
    key: &'a str,
    /// The role of the node at whose event the latest act has ended.
    stopped: Option<&'a str>,
    /// The side whose actor is known to lead.
    leader: Option<Side>,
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
    let mut writer = Writer { stage, cast, script: Script::new(stage), key, stopped: None, leader: None };
    writer.give_roles(acts);
    acts.iter().try_for_each(|act| writer.act(act)).ok()?;
    writer.ask_majorities(acts.last()?, rng).ok()?;
    let first_actor = cast.actor(Side::First).to_owned();
    Some(Staged { steps: writer.script.finish(), first_actor, shared: cast.shared.clone() })
}

fn is_minority(company: Company) -> bool {
    matches!(company, Company::Minority | Company::OtherMinority)
}

impl Writer<'_> {
    /// The first side leads, unless it is the first one to campaign.
    fn give_roles(&mut self, acts: &[Act]) {
        if !self.stage.has_leader() {
            return;
        }
        let campaign = acts.iter().find(|act| self.stage.is_campaign(act) || act.takeover != Takeover::None);
        let is_follower = campaign.is_some_and(|act| act.side == Side::First);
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

    /// Whether the request of an act must succeed, although its actor may have lost the lead. Only the leader of some servers serves.
    fn lacks_leader(&self, act: &Act) -> bool {
        self.stage.has_leader()
            && self.leader != Some(act.side)
            && matches!(act.company, Company::All | Company::Majority)
            && matches!(act.work, Work::Write | Work::Read)
            && !self.script.has_paused(self.cast.actor(act.side))
    }

    fn possible_takeover(&self, act: &Act) -> Takeover {
        let can_force =
            self.stage.election.is_some() && self.stage.allows("message-drop") && self.script.may_overlap();
        match act.takeover {
            _ if !self.stage.has_leader() => Takeover::None,
            _ if act.stop.event().is_some_and(|event| event.is_electoral) => Takeover::None,
            _ if self.stage.is_campaign(act) => {
                let is_own =
                    self.stage.awaited(act).is_some_and(|kind| self.stage.own_messages().contains(&kind));
                if is_own { Takeover::Forced } else { Takeover::Elected }
            }
            Takeover::Forced | Takeover::CaughtUp if !can_force => Takeover::Elected,
            takeover => takeover,
        }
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
        let (fault, step) = match act.mishap {
            Mishap::None => return Ok(()),
            Mishap::Pause => return self.script.pause(node(Victim::Rival)),
            Mishap::Silence => {
                self.script.step(Step::sleep_ms(self.stage.silence_ms()));
                return Ok(());
            }
            Mishap::Damage(fault) => {
                self.script.admit(&fault.to_string())?;
                self.script
                    .step(Break::fault(fault, Some(node(Victim::Shared).into()), None).for_ms(RESTART_MS));
                return Ok(());
            }
            // The wait for a start may outlast the election.
            Mishap::Restart(victim) if victim != Victim::All && self.stage.is_campaign(act) => {
                self.script.take_down(node(victim))?;
                self.script.start();
                return Ok(());
            }
            Mishap::Restart(Victim::All) => ("kill-all", Break::kill("all")),
            Mishap::Restart(victim) => ("kill-one", Break::kill(node(victim))),
            Mishap::PowerLoss(Victim::All) => {
                ("disk-power-loss-all", Break::fault(Fault::Power(PowerLoss::All), None, None))
            }
            Mishap::PowerLoss(victim) => (
                "disk-power-loss",
                Break::fault(Fault::Disk(DiskTrouble::PowerLoss), Some(node(victim).into()), None),
            ),
        };
        self.script.admit(fault)?;
        self.script.step(step.for_ms(RESTART_MS));
        Ok(())
    }

    fn send(&self, name: &str) -> Await {
        Await::message(Point::BeforeSend, Some(name)).within(self.stage.patience())
    }

    /// Waits for the next leader of this company, and makes it the actor.
    fn elect(&mut self, act: &Act, company: Company) {
        let side = act.side;
        let majority = self.cast.company(side, company);
        // These reads wait for the election, and so meet the new leader before its first write.
        if !self.stage.space.shows_messages && act.work == Work::Read {
            self.script.step(self.read(majority.clone()).deadline_ms(OPEN_MS).left_open());
        }
        let event = match self.stage.election {
            Some(election) => {
                // An earlier leader still sends heartbeats when it comes back, so only those after a campaign count.
                self.script.step(self.send(&election.campaign).at(majority.clone()).optional());
                self.send(election.sign_of_leader()).at(majority.clone()).peers(majority)
            }
            None => Await::leader().within(self.stage.patience()),
        };
        self.lead(event, side, company);
    }

    /// Makes the node of an event the actor of this side, and gives the rest of its company their roles anew.
    fn lead(&mut self, event: Await, side: Side, company: Company) {
        let sides = if company == Company::All { &[Side::First, Side::Second][..] } else { &[side] };
        self.script.step(self.cast.bind(event, self.cast.actor(side), sides));
        self.leader = Some(side);
    }

    /// Makes the first node that stands for election the actor, and ends the act at an event of that election.
    fn stop_candidate(&mut self, act: &Act, event: &Event) -> Written {
        let candidacy =
            self.stage.candidacy.as_ref().filter(|_| self.stage.has_leader()).ok_or(BeyondPromise)?;
        let is_first = event.point == *candidacy && event.at == Role::Actor;
        let stands = candidacy.step(is_first && matches!(act.stop, Stop::After(_)));
        let within = Duration::from_millis(self.stage.election_ms() + self.stage.catch_up_ms());
        let stands = stands.at(self.cast.company(act.side, act.company)).within(within);
        if is_first {
            self.lead(self.held(stands, act), act.side, act.company);
            self.stopped = Some(self.cast.actor(act.side));
            self.freeze(act)
        } else {
            self.lead(stands, act.side, act.company);
            self.await_stop(act)
        }
    }

    fn held(&self, step: Await, act: &Act) -> Await {
        if matches!(act.stop, Stop::Stall(_)) { step.held_ms(self.stage.moment_ms()) } else { step }
    }

    fn freeze(&mut self, act: &Act) -> Written {
        if matches!(act.stop, Stop::Freeze(_)) {
            self.script.pause(self.cast.actor(act.side))
        } else {
            Ok(())
        }
    }

    /// Lets a majority elect any of its nodes, and ends the act at a message of that election. Its sender becomes the actor.
    fn stop_winner(&mut self, act: &Act) -> Written {
        let name = self.stage.awaited(act).and_then(|kind| kind.name).ok_or(BeyondPromise)?;
        let majority = self.cast.company(act.side, Company::Majority);
        let step = |handling| Break::intercept(handling, Some(&name), majority.clone(), majority.clone());
        match act.stop {
            Stop::Hold(_) => self.script.keep("message-hold", vec![step(Handling::Hold)], true)?,
            Stop::Copy(_) => {
                self.script.keep("message-repeat", vec![step(Handling::Copy).only_first(1)], false)?
            }
            Stop::Before(_) | Stop::After(_) => {}
            _ => return Err(BeyondPromise),
        }
        let point = if matches!(act.stop, Stop::Before(_)) { Point::BeforeSend } else { Point::AfterSend };
        let event = Await::message(point, Some(&name))
            .at(majority.clone())
            .peers(majority)
            .within(self.stage.patience());
        self.script.step(self.cast.bind(event, self.cast.actor(act.side), &[act.side]));
        self.stopped = Some(self.cast.actor(act.side));
        Ok(())
    }

    /// Gives the messages at which the act ends their cause, unless that is a request or time. `has_lag` tells whether a node is behind already.
    fn provoke(&mut self, act: &Act, has_lag: bool) -> Written {
        let neighbour = self.neighbour(act).to_owned();
        match self.stage.awaited(act).and_then(|kind| kind.cause) {
            Some(Cause::Lag) if !has_lag && act.company == Company::All => {
                self.script.isolate(vec![neighbour])?;
                let missed = Act::new(act.side, Company::Majority, Work::ManyWrites);
                self.work(&missed)?;
                self.script.isolate(Vec::new())
            }
            // A further cut would leave no majority.
            Some(Cause::Lag) if !has_lag => Err(BeyondPromise),
            Some(Cause::Restart) => {
                self.script.admit("kill-one")?;
                self.script.step(Break::kill(&*neighbour).named(RESTARTED));
                self.script.step(Step::start(RESTARTED));
                Ok(())
            }
            Some(Cause::Time | Cause::Write | Cause::Read | Cause::Election | Cause::Lag) | None => Ok(()),
        }
    }

    /// Silences the other nodes until the actor leads, or until its campaign is stopped.
    fn force(&mut self, act: &Act, takeover: Takeover, election: &Election) -> Written {
        let actor = self.cast.actor(act.side);
        if takeover == Takeover::CaughtUp {
            self.script.step(Request::write(actor).until_ok(self.stage.patience()));
        }
        if self.stage.is_campaign(act) {
            self.intercept(act)?;
        }
        self.script.admit("message-drop")?;
        let mut rivals = vec![format!("!{actor}")];
        // The majority keeps its leader. Its rising terms would depose an actor that has wrongly won in a minority.
        if self.stage.is_campaign(act) && is_minority(act.company) && self.stage.minority() > 1 {
            rivals = self.cast.company(act.side, act.company).split_off(1);
        }
        for name in [&election.campaign, &election.heartbeat].into_iter().chain(&election.keep_alive) {
            self.script.step(
                Break::intercept(Handling::Drop, Some(name), rivals.clone(), "all")
                    .named(SILENCED)
                    .optional(),
            );
        }
        if self.stage.is_campaign(act) {
            self.await_stop(act)?;
        } else {
            self.script.step(self.send(&election.campaign).at(actor).optional());
            let leads = self.send(election.sign_of_leader()).at(actor);
            if takeover == Takeover::CaughtUp {
                // The silenced nodes raise their terms too, so this may take several elections.
                self.script.step(leads.within(self.stage.patience() * 3));
                self.script.wait_a_moment();
            } else {
                self.script.step(leads.optional());
            }
        }
        self.script.step(Step::heal(SILENCED));
        Ok(())
    }

    /// A leader sends and receives its further types of messages mostly for the requests of other nodes.
    fn is_relayed(&self, act: &Act) -> bool {
        let is_further = matches!(&act.stop, Stop::Hold(kind) | Stop::Copy(kind) if kind.direction == Direction::Both && !kind.is_of_catch_up());
        matches!(act.work, Work::Relayed | Work::Conditional) || self.stage.has_leader() && is_further
    }

    /// The node through which a write is relayed.
    fn neighbour(&self, act: &Act) -> &str {
        match act.company {
            Company::All | Company::OtherMajority | Company::Survivors => self.cast.actor(act.side.other()),
            Company::Majority | Company::OtherMinority => &self.cast.shared,
            Company::Minority => self.cast.side(act.side).get(1).unwrap_or(&self.cast.shared),
        }
    }

    fn intercept(&mut self, act: &Act) -> Written {
        let (handling, fault, Messages { name, direction, .. }) = match &act.stop {
            Stop::Hold(messages) => (Handling::Hold, "message-hold", messages),
            Stop::Copy(messages) => (Handling::Copy, "message-repeat", messages),
            _ => return Ok(()),
        };
        if self.stage.members.len() < 3 {
            return Err(BeyondPromise);
        }
        if name.is_none() && handling == Handling::Hold {
            let mut ends = [self.cast.actor(act.side), self.neighbour(act)].map(String::from);
            if *direction == Direction::ToActor {
                ends.reverse();
            }
            return self.script.hold_link(&ends[0], &ends[1]);
        }
        let actor = vec![self.cast.actor(act.side).to_owned()];
        let peers = if matches!(act.work, Work::Relayed | Work::Conditional) {
            vec![self.neighbour(act).to_owned()]
        } else {
            self.cast.company(act.side, act.company)
        };
        let links = match direction {
            Direction::FromActor => vec![[actor, peers]],
            Direction::ToActor => vec![[peers, actor]],
            Direction::Both => vec![[actor.clone(), peers.clone()], [peers, actor]],
        };
        let step = |[from, to]: [Vec<String>; 2]| {
            let step = Break::intercept(handling, name.as_deref(), from, to);
            // The copy of a later message would repair the harm of an earlier one.
            if handling == Handling::Copy { step.only_first(1) } else { step }
        };
        self.script.keep(fault, links.into_iter().map(step).collect(), handling == Handling::Hold)
    }

    fn read(&self, to: impl Into<Nodes>) -> Request {
        self.stage.read(self.key, to)
    }

    fn race(&mut self, act: &Act) {
        for _ in 0..RACES {
            self.script.step(self.stage.conditional(self.key, self.cast.actor(act.side)).left_open());
            self.script.step(Step::sleep_ms(1..=self.stage.moment_ms() / 5));
            self.script.step(self.stage.write(self.key, "any"));
            self.script.step(self.read("any"));
        }
    }

    fn request(&self, act: &Act) -> Option<Request> {
        let actor = self.cast.actor(act.side);
        let write = |to: &str| self.stage.write(self.key, to);
        let cause = self.stage.awaited(act).and_then(|kind| kind.cause);
        Some(match act.work {
            // A request would wait for the start, and the messages would be over by then.
            _ if cause == Some(Cause::Restart) => return None,
            Work::None | Work::Race | Work::Recovery => return None,
            Work::Write | Work::Relayed if cause == Some(Cause::Read) => {
                Request::new("any", "all").count(3).burst()
            }
            Work::Read => self.read(actor),
            Work::Conditional => self.stage.conditional(self.key, self.neighbour(act)),
            Work::Write | Work::Relayed if self.is_relayed(act) => write(self.neighbour(act)),
            Work::Write | Work::Relayed => write(actor),
            Work::FewWrites => Request::write(actor).count(2..=5).burst(),
            // Each further key would cost a final read at each node.
            Work::Burst => self.stage.write(&format!("{}-burst", self.key), actor).count(18..=30).burst(),
            Work::ManyWrites => write(actor).count(70..=130).burst(),
            Work::Assorted => Request::new("any", actor).count(16..=24).burst(),
            Work::Mixed => Request::new("any", "all").count(2..=6).burst(),
        })
    }

    fn work(&mut self, act: &Act) -> Written {
        let actor = self.cast.actor(act.side);
        let wakes = self.script.has_paused(actor);
        let has_started = act.company != Company::Survivors && self.script.start();
        let is_open =
            act.stop != Stop::AtEnd || is_minority(act.company) || act.late == Late::AfterWork || wakes;
        let must_succeed = matches!(act.work, Work::Write | Work::Read)
            && !self.script.holds_messages()
            && self.stage.space.has_failover
            && (act.work == Work::Write || self.stage.workload == "lin-kv");
        let deadline_ms = match act.work {
            _ if is_open => OPEN_MS,
            // The last of them wait for all others.
            Work::Burst | Work::ManyWrites => self.stage.moment_ms() * MOMENTS * 4,
            _ => self.stage.moment_ms() * MOMENTS,
        };
        // A request would wait for the start, and the event would be over by then.
        let request = if has_started && act.stop != Stop::AtEnd { None } else { self.request(act) };
        if let Some(request) = request {
            let request = request.deadline_ms(deadline_ms);
            self.script.step(match (is_open, must_succeed) {
                (true, _) => request.left_open(),
                (false, true) => request.until_ok(self.stage.patience()),
                (false, false) => request,
            });
        }
        self.script.resume(actor);
        match act.work {
            Work::Race => self.race(act),
            Work::Recovery if act.stop == Stop::AtEnd => self.script.recover(),
            // A woken node needs time for its connections.
            Work::Read if wakes && !is_minority(act.company) => {
                self.script.step(self.read(actor).deadline_ms(self.stage.moment_ms() * MOMENTS));
            }
            _ => {}
        }
        if is_open && (act.work != Work::None || act.stop != Stop::AtEnd) {
            self.await_stop(act)
        } else {
            Ok(())
        }
    }

    fn await_stop(&mut self, act: &Act) -> Written {
        let cause = self.stage.awaited(act).and_then(|kind| kind.cause);
        // A node that catches up or returns is first noticed by a timer.
        let awaits_timer = matches!(act.work, Work::None | Work::Recovery) && !self.stage.is_campaign(act);
        let soon = match cause {
            None if awaits_timer => Duration::from_millis(self.stage.catch_up_ms()),
            Some(Cause::Write | Cause::Read) | None => {
                Duration::from_millis(self.stage.moment_ms() * MOMENTS)
            }
            Some(Cause::Time | Cause::Election | Cause::Lag | Cause::Restart) => self.stage.patience(),
        };
        let company = self.cast.company(act.side, company_at_work(act));
        let message =
            |point, name| Await::message(point, Some(name)).at(company.clone()).peers(company.clone());
        match &act.stop {
            Stop::AfterAnswers(count) if self.stage.space.shows_messages => {
                let name = self.stage.election.map(|election| &*election.acknowledgement);
                let answer = Await::message(Point::AfterReceive, name).at(self.cast.actor(act.side));
                self.script.step(answer.nth(*count).within(soon).optional());
            }
            Stop::AfterAnswers(count) => self.script.step(Step::sleep_ms(count * 5)),
            Stop::Before(event) | Stop::After(event) | Stop::Stall(event) | Stop::Freeze(event) => {
                let step = self.held(event.point.step(matches!(act.stop, Stop::After(_))).within(soon), act);
                let pair = [self.cast.actor(act.side), &*self.cast.shared];
                let [node, peer] = match event.at {
                    Role::Actor => pair,
                    Role::Shared => [pair[1], pair[0]],
                    Role::Any => [STOPPED; 2],
                };
                self.script.step(match (event.at, &event.point) {
                    (Role::Any, _) => step.named(STOPPED),
                    (_, point::Point::Send(_)) => step.at(node).peers(peer),
                    (_, point::Point::Disk { .. }) => step.at(node),
                });
                self.stopped = Some(node);
                self.freeze(act)?;
            }
            Stop::Watch if act.takeover != Takeover::None => {
                self.script.step(Step::watch_ms(self.stage.election_ms()));
            }
            Stop::Watch if awaits_timer => self.script.step(Step::watch_ms(self.stage.catch_up_ms())),
            Stop::Watch if act.work == Work::ManyWrites => {
                self.script.step(Step::watch_ms(soon.as_millis() as u64));
            }
            Stop::Watch => self.script.step(Step::watch_ms(self.stage.moment_ms() * 3)),
            Stop::Hold(Messages { name: Some(name), .. }) | Stop::Copy(Messages { name: Some(name), .. }) => {
                let mut event = message(Point::AfterSend, name).within(soon);
                if let Some(election) = self.stage.election
                    && self.stage.is_campaign(act)
                {
                    let actor = self.cast.actor(act.side);
                    event = if *name == election.campaign { event.at(actor) } else { event.peers(actor) };
                    event = event.within(self.stage.patience());
                }
                self.script.step(event);
                self.script.wait_a_moment();
            }
            Stop::Switch(Messages { name, .. }) => {
                self.script
                    .step(message(Point::BeforeSend, name.as_ref().ok_or(BeyondPromise)?).within(soon));
                self.script.isolate(self.cast.isolated(act.side, act.company))?;
                // The message for the new majority may have been lost already, and must be repeated.
                self.script.step(Step::sleep_ms(soon.as_millis() as u64 / 2));
            }
            Stop::AtEnd | Stop::Hold(_) | Stop::Copy(_) => self.script.wait_a_moment(),
        }
        Ok(())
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
            && self.stage.allows("partition-one")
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
fn company_at_work(act: &Act) -> Company {
    if matches!(act.stop, Stop::Switch(_)) { Company::OtherMajority } else { act.company }
}
