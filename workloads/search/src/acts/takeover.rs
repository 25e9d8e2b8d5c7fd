//! The steps that make the actor of an act the leader, or stop it on its way there.

use super::act::{Act, Company, Mishap, Side, Stop, Takeover, Work};
use super::script::{BeyondPromise, Written};
use super::write::{OPEN_MS, Writer, is_minority};
use crate::election::Election;
use crate::point::{Event, Role};
use cluster::testbed::gate::{Handling, Point};
use harness::scenario::{Await, Break, Request, Step};
use std::time::Duration;

const SILENCED: &str = "silenced";

impl Writer<'_> {
    /// Whether the request of an act must succeed, although its actor may have lost the lead. Only the leader of some servers serves.
    pub(super) fn lacks_leader(&self, act: &Act) -> bool {
        self.stage.has_leader()
            && self.leader != Some(act.side)
            && matches!(act.company, Company::All | Company::Majority)
            && matches!(act.work, Work::Write | Work::Read)
            && !self.script.has_paused(self.cast.actor(act.side))
    }

    pub(super) fn possible_takeover(&self, act: &Act) -> Takeover {
        let can_force = self.stage.election.is_some()
            && self.stage.allows(Handling::Drop.fault())
            && self.script.may_overlap();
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

    pub(super) fn send(&self, name: &str) -> Await {
        Await::message(Point::BeforeSend, Some(name)).within(self.stage.patience())
    }

    /// Waits for the next leader of this company, and makes it the actor.
    pub(super) fn elect(&mut self, act: &Act, company: Company) {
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
    pub(super) fn stop_candidate(&mut self, act: &Act, event: &Event) -> Written {
        if !self.stage.has_leader() {
            return Err(BeyondPromise);
        }
        let candidacy = self.stage.candidacy.as_ref().ok_or(BeyondPromise)?;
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

    /// Lets a majority elect any of its nodes, and ends the act at a message of that election. Its sender becomes the actor.
    pub(super) fn stop_winner(&mut self, act: &Act) -> Written {
        let name = self.stage.awaited(act).and_then(|kind| kind.name).ok_or(BeyondPromise)?;
        let majority = self.cast.company(act.side, Company::Majority);
        let step = |handling| Break::intercept(handling, Some(&name), majority.clone(), majority.clone());
        match act.stop {
            Stop::Hold(_) => self.script.keep(Handling::Hold.fault(), vec![step(Handling::Hold)], true)?,
            Stop::Copy(_) => {
                self.script.keep(Handling::Copy.fault(), vec![step(Handling::Copy).only_first(1)], false)?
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

    /// Silences the other nodes until the actor leads, or until its campaign is stopped.
    pub(super) fn force(&mut self, act: &Act, takeover: Takeover, election: &Election) -> Written {
        let actor = self.cast.actor(act.side);
        if takeover == Takeover::CaughtUp {
            self.script.step(Request::write(actor).until_ok(self.stage.patience()));
            // A node passes writes on while it still catches up from its restart. Once the leader is silenced, it could never win.
            if act.mishap != Mishap::None {
                self.script.step(Step::sleep_ms(self.stage.catch_up_ms()));
            }
        }
        if self.stage.is_campaign(act) {
            self.intercept(act)?;
        }
        self.script.admit(Handling::Drop.fault())?;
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
}
