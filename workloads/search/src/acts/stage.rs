//! The cluster for which situations are written.

use super::act::{Act, Direction, Messages, Mishap, Stop, Victim};
use crate::calibration::{Cause, Causes};
use crate::election::Election;
use crate::message_profile::MessageProfile;
use crate::point::Point;
use cluster::faults::{Family, Fault, Shape};
use harness::scenario::{Nodes, Request};
use run::setup::rounds::Space;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

/// A step waits for so many elections of a program, within these limits.
const ELECTIONS: u32 = 3;
const PATIENCE: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(20)];
/// A server that names no leader may still elect one.
const PATIENCE_OF_SERVERS: Duration = Duration::from_secs(6);
const CATCH_UP_MOMENTS: u64 = 16;
const RECOVERY_MIN: Duration = Duration::from_secs(30);
const ELECTION_GUESS: Duration = Duration::from_secs(4);

pub(crate) struct Stage<'a> {
    pub(crate) space: &'a Space,
    pub(crate) election: Option<&'a Election>,
    pub(crate) causes: &'a Causes,
    /// The types of a program's messages.
    pub(crate) message_types: &'a BTreeSet<String>,
    /// The first call to the disk of a node that stands for election.
    pub(crate) candidacy: Option<Point>,
    /// False if the store has no failover, or has let a wait for one pass.
    pub(crate) has_failover: bool,
    pub(crate) members: Vec<String>,
    pub(crate) workload: String,
}

impl<'a> Stage<'a> {
    /// The stage before any cell has shown something of the store.
    pub(crate) fn new(
        space: &'a Space,
        profile: &'a MessageProfile,
        members: Vec<String>,
        workload: &str,
    ) -> Stage<'a> {
        Stage {
            space,
            election: profile.election.as_ref(),
            causes: &profile.causes,
            message_types: &profile.message_types,
            candidacy: None,
            has_failover: space.has_failover,
            members,
            workload: workload.to_owned(),
        }
    }

    pub(crate) fn allows(&self, fault: Fault) -> bool {
        self.space.allows(fault)
    }

    pub(crate) fn has_leader(&self) -> bool {
        self.members.len() >= 3 && (self.election.is_some() || self.space.tells_leader)
    }

    /// Whether the promise allows a crash beside a cut, so that a crashed node can be the only witness of a write.
    pub(crate) fn has_witnesses(&self) -> bool {
        self.members.len() >= 3
            && self.has_failover
            && self.space.overlap_max > 1
            && self.allows(Fault::PARTITION)
    }

    /// The number of nodes on each side.
    pub(crate) fn minority(&self) -> usize {
        if self.allows(Fault::Partition(Shape::Minority)) {
            (self.members.len().saturating_sub(1) / 2).max(1)
        } else {
            1
        }
    }

    /// The harshest crash that the store must survive.
    pub(crate) fn crash(&self, victim: Victim) -> Mishap {
        let power_loss = if victim == Victim::All { Fault::POWER_LOSS_ALL } else { Fault::POWER_LOSS };
        if self.allows(power_loss) { Mishap::PowerLoss(victim) } else { Mishap::Restart(victim) }
    }

    /// Each kind of message that a step can hold back.
    pub(crate) fn messages(&self) -> Vec<Messages> {
        if !self.space.shows_messages {
            let bytes = |direction| Messages { name: None, direction, cause: None };
            return [Direction::FromActor, Direction::ToActor].map(bytes).into();
        }
        self.message_types.iter().map(|name| self.of_type(name)).collect()
    }

    /// The kinds that the actor's own requests and campaigns cause.
    pub(crate) fn own_messages(&self) -> Vec<Messages> {
        let Some(Election { campaign, ballot, heartbeat, acknowledgement, .. }) = self.election else {
            return self.messages();
        };
        [ballot, heartbeat, acknowledgement, campaign].map(|name| self.of_type(name)).into()
    }

    /// The kinds beside those of an election and of the leader's own requests, as far as they have one of these causes or an unknown one.
    pub(crate) fn further_messages(&self, causes: &[Cause]) -> Vec<Messages> {
        let mut all = self.messages();
        all.retain(|kind| self.election.is_none() || !self.own_messages().contains(kind));
        all.retain(|kind| {
            kind.cause.map_or(!causes.contains(&Cause::Election), |cause| causes.contains(&cause))
        });
        all
    }

    pub(crate) fn of_type(&self, name: &str) -> Messages {
        let (direction, cause) = match (self.election, self.causes.get(name)) {
            (Some(election), _) if name == election.campaign => (Direction::FromActor, Some(Cause::Election)),
            (Some(election), _) if name == election.ballot => (Direction::ToActor, Some(Cause::Election)),
            (Some(election), _) if name == election.heartbeat || name == election.sign_of_leader() => {
                (Direction::FromActor, Some(Cause::Write))
            }
            (Some(election), _) if name == election.acknowledgement => {
                (Direction::ToActor, Some(Cause::Write))
            }
            (None, Some(learnt)) if learnt.cause == Cause::Election => (Direction::Both, None),
            (_, Some(learnt)) if learnt.is_of_winner => (Direction::FromActor, Some(learnt.cause)),
            (_, learnt) => (Direction::Both, learnt.map(|learnt| learnt.cause)),
        };
        Messages { name: Some(name.to_owned()), direction, cause }
    }

    /// The messages at which an act ends.
    pub(crate) fn awaited(&self, act: &Act) -> Option<Messages> {
        match &act.stop {
            Stop::Hold(messages) | Stop::Copy(messages) | Stop::Switch(messages) => Some(messages.clone()),
            stop => match &stop.event()?.point {
                Point::Send(name) => Some(self.of_type(name.as_ref()?)),
                Point::Disk { .. } => None,
            },
        }
    }

    /// Whether an act ends in an election, before any request.
    pub(crate) fn is_campaign(&self, act: &Act) -> bool {
        act.stop.event().is_some_and(|event| event.is_electoral)
            || !matches!(act.stop, Stop::Switch(_))
                && self.awaited(act).is_some_and(|kind| kind.is_electoral())
    }

    /// The damage of files that the store must survive.
    pub(crate) fn damages(&self) -> impl Iterator<Item = Fault> {
        let is_possible =
            |fault: &Fault| fault.family() == Family::File && fault.nodes_min() <= self.members.len();
        self.space.faults.iter().filter(is_possible)
    }

    /// The time in which a majority should serve again, in whole seconds.
    pub(crate) fn patience(&self) -> Duration {
        let patience = match self.election {
            Some(election) => election.took * ELECTIONS,
            None if self.space.tells_leader => PATIENCE[1],
            None if self.space.shows_messages => PATIENCE[0],
            None => PATIENCE_OF_SERVERS,
        };
        let of_failover = self.space.failover.unwrap_or_default() * 2;
        Duration::from_secs(patience.clamp(PATIENCE[0], PATIENCE[1]).max(of_failover).as_secs())
    }

    /// The time for all nodes to serve again. A store that needs longer ends the steps of its round, and gets the wait of any run.
    pub(crate) fn recovery(&self) -> Duration {
        let of_store = self.space.start_up.max(self.space.failover.unwrap_or_default()) * 3;
        Duration::from_secs(of_store.max(RECOVERY_MIN).as_secs())
    }

    /// The time in which an election should pass.
    pub(crate) fn election_ms(&self) -> u64 {
        let took = self.election.map(|election| election.took).or(self.space.failover);
        took.map_or(ELECTION_GUESS, |took| took * 2).min(self.patience()).as_millis() as u64
            + self.moment_ms()
    }

    /// The time in which a node that has come back should have caught up.
    pub(crate) fn catch_up_ms(&self) -> u64 {
        (self.space.start_up.as_millis() as u64).next_multiple_of(100) + self.moment_ms() * CATCH_UP_MOMENTS
    }

    pub(crate) fn has_keys(&self) -> bool {
        self.workload == "lin-kv" || self.workload.starts_with("txn")
    }

    pub(crate) fn lacks_cas(&self) -> bool {
        self.space.workloads.iter().any(|one| one.name == self.workload && one.lacks_cas)
    }

    /// A write that [`Stage::read`] asks for, as far as the workload has keys. In a workload of transactions, a write with a key is a drawn
    /// transaction, and so has several keys.
    pub(crate) fn write(&self, key: &str, to: impl Into<Nodes>) -> Request {
        if self.has_keys() { Request::write(to).key(key) } else { Request::write(to) }
    }

    pub(crate) fn conditional(&self, key: &str, to: impl Into<Nodes>) -> Request {
        if self.workload != "lin-kv" {
            Request::new("any", to)
        } else if self.lacks_cas() {
            self.write(key, to)
        } else {
            Request::new("cas", to).key(key)
        }
    }

    pub(crate) fn read(&self, key: &str, to: impl Into<Nodes>) -> Request {
        if self.workload == "lin-kv" {
            Request::new("read", to).key(key)
        } else {
            Request::new("any", to).count(4).burst()
        }
    }

    /// The time of a few messages and syncs.
    pub(crate) fn moment_ms(&self) -> u64 {
        if self.space.shows_messages { 30 } else { 150 }
    }

    /// The longest gap between random faults lies around the store's timeouts.
    pub(crate) fn silence_ms(&self) -> RangeInclusive<u64> {
        let gap = self.space.gaps.iter().max().map_or(0, |gap| gap.as_millis() as u64);
        gap..=2 * gap
    }
}
