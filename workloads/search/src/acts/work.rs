//! The requests of an act, and the event or the messages at which it ends.

use super::act::{Act, Company, Direction, Late, Messages, Stop, Takeover, Work};
use super::script::{BeyondPromise, Written};
use super::write::{OPEN_MS, Writer, company_at_work, is_minority};
use crate::calibration::Cause;
use crate::point::{self, Role};
use cluster::faults::Fault;
use cluster::testbed::gate::{Handling, Point};
use harness::scenario::{Await, Break, Nodes, Request, Step};
use std::time::Duration;

/// The time for a request or its messages, in moments.
const MOMENTS: u64 = 10;
const RACES: usize = 8;
const STOPPED: &str = "stopped";
const RESTARTED: &str = "restarted";

impl Writer<'_> {
    pub(super) fn held(&self, step: Await, act: &Act) -> Await {
        if matches!(act.stop, Stop::Stall(_)) { step.held_ms(self.stage.moment_ms()) } else { step }
    }

    pub(super) fn freeze(&mut self, act: &Act) -> Written {
        if matches!(act.stop, Stop::Freeze(_)) {
            self.script.pause(self.cast.actor(act.side))
        } else {
            Ok(())
        }
    }

    /// Gives the messages at which the act ends their cause, unless that is a request or time. `has_lag` tells whether a node is behind already.
    pub(super) fn provoke(&mut self, act: &Act, has_lag: bool) -> Written {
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
                self.script.admit(Fault::KILL)?;
                self.script.step(Break::kill(&*neighbour).named(RESTARTED));
                self.script.step(Step::start(RESTARTED));
                Ok(())
            }
            Some(Cause::Time | Cause::Write | Cause::Read | Cause::Election | Cause::Lag) | None => Ok(()),
        }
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

    pub(super) fn intercept(&mut self, act: &Act) -> Written {
        let (handling, Messages { name, direction, .. }) = match &act.stop {
            Stop::Hold(messages) => (Handling::Hold, messages),
            Stop::Copy(messages) => (Handling::Copy, messages),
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
            // Most types go only one way. The wait for such a message shows whether it came.
            let step = if *direction == Direction::Both { step.optional() } else { step };
            // The copy of a later message would repair the harm of an earlier one.
            if handling == Handling::Copy { step.only_first(1) } else { step }
        };
        self.script.keep(handling.fault(), links.into_iter().map(step).collect(), handling == Handling::Hold)
    }

    pub(super) fn read(&self, to: impl Into<Nodes>) -> Request {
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

    pub(super) fn work(&mut self, act: &Act) -> Written {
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

    /// TCP doubles its wait after each lost packet, so a server notices the end of a cut up to as late as that has lasted.
    fn catch_up_ms(&self, act: &Act) -> u64 {
        let follows_cut = act.work == Work::None && !self.stage.space.shows_messages;
        let cut_ms = self.stage.election_ms() + self.stage.silence_ms().end();
        self.stage.catch_up_ms() + if follows_cut { cut_ms } else { 0 }
    }

    pub(super) fn await_stop(&mut self, act: &Act) -> Written {
        let cause = self.stage.awaited(act).and_then(|kind| kind.cause);
        // A node that catches up or returns is first noticed by a timer.
        let awaits_timer = matches!(act.work, Work::None | Work::Recovery) && !self.stage.is_campaign(act);
        let soon = match cause {
            None if awaits_timer => Duration::from_millis(self.catch_up_ms(act)),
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
            Stop::Watch if awaits_timer => self.script.step(Step::watch_ms(self.catch_up_ms(act))),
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
}
