//! The cluster for which situations are written.

use super::act::{Act, Direction, Messages, Mishap, Stop, Victim};
use crate::calibration::{Cause, Causes};
use crate::election::Election;
use crate::point::Point;
use cluster::faults::{Family, Fault};
use run::setup::rounds::Space;
use std::ops::RangeInclusive;
use std::time::Duration;

/// A step waits for so many elections of a program, within these limits.
const ELECTIONS: u32 = 3;
const PATIENCE: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(20)];
/// A server that names no leader may still elect one.
const PATIENCE_OF_SERVERS: Duration = Duration::from_secs(6);

pub(crate) struct Stage<'a> {
    pub(crate) space: &'a Space,
    pub(crate) election: Option<&'a Election>,
    pub(crate) causes: &'a Causes,
    /// The sends and the calls to the disk that runs have shown.
    pub(crate) points: Vec<Point>,
    pub(crate) members: Vec<String>,
    pub(crate) workload: String,
}

impl Stage<'_> {
    pub(super) fn allows(&self, fault: &str) -> bool {
        self.space.allows(fault)
    }

    pub(super) fn has_leader(&self) -> bool {
        self.members.len() >= 3 && (self.election.is_some() || self.space.tells_leader)
    }

    /// The number of nodes on each side.
    pub(super) fn minority(&self) -> usize {
        if self.allows("partition-minority") { (self.members.len().saturating_sub(1) / 2).max(1) } else { 1 }
    }

    /// The harshest crash that the store must survive.
    pub(super) fn crash(&self, victim: Victim) -> Mishap {
        let power_loss = if victim == Victim::All { "disk-power-loss-all" } else { "disk-power-loss" };
        if self.allows(power_loss) { Mishap::PowerLoss(victim) } else { Mishap::Restart(victim) }
    }

    /// Each kind of message that a step can hold back.
    pub(super) fn messages(&self) -> Vec<Messages> {
        if !self.space.shows_messages {
            let bytes = |direction| Messages { name: None, direction, cause: None };
            return [Direction::FromActor, Direction::ToActor].map(bytes).into();
        }
        let names = self.points.iter().filter_map(|point| match point {
            Point::Send(name) => name.as_deref(),
            Point::Disk { .. } => None,
        });
        names.map(|name| self.of_type(name)).collect()
    }

    /// The kinds that the actor's own requests and campaigns cause.
    pub(super) fn own_messages(&self) -> Vec<Messages> {
        let Some(Election { campaign, ballot, heartbeat, acknowledgement, .. }) = self.election else {
            return self.messages();
        };
        [ballot, heartbeat, acknowledgement, campaign].map(|name| self.of_type(name)).into()
    }

    /// The kinds beside those of an election and of the leader's own requests, as far as they have one of these causes or an unknown one.
    pub(super) fn further_messages(&self, causes: &[Cause]) -> Vec<Messages> {
        let mut all = self.messages();
        all.retain(|kind| self.election.is_none() || !self.own_messages().contains(kind));
        all.retain(|kind| {
            kind.cause.map_or(!causes.contains(&Cause::Election), |cause| causes.contains(&cause))
        });
        all
    }

    pub(super) fn of_type(&self, name: &str) -> Messages {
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
    pub(super) fn awaited(&self, act: &Act) -> Option<Messages> {
        match &act.stop {
            Stop::Hold(messages) | Stop::Copy(messages) | Stop::Switch(messages) => Some(messages.clone()),
            Stop::Before(Point::Send(Some(name))) | Stop::After(Point::Send(Some(name))) => {
                Some(self.of_type(name))
            }
            Stop::AtEnd | Stop::AfterAnswers(_) | Stop::Before(_) | Stop::After(_) => None,
        }
    }

    /// Whether an act ends in an election, before any request.
    pub(super) fn is_campaign(&self, act: &Act) -> bool {
        !matches!(act.stop, Stop::Switch(_)) && self.awaited(act).is_some_and(|kind| kind.is_electoral())
    }

    /// The damage of files that the store must survive.
    pub(super) fn damages(&self) -> impl Iterator<Item = Mishap> {
        let is_possible =
            |fault: &Fault| fault.family() == Family::File && fault.nodes_min() <= self.members.len();
        self.space.faults.iter().filter(is_possible).map(Mishap::Damage)
    }

    /// The time in which a majority should serve again, in whole seconds.
    pub(super) fn patience(&self) -> Duration {
        let patience = match self.election {
            Some(election) => election.took * ELECTIONS,
            None if self.space.tells_leader => PATIENCE[1],
            None if self.space.shows_messages => PATIENCE[0],
            None => PATIENCE_OF_SERVERS,
        };
        let of_failover = self.space.failover.unwrap_or_default() * 2;
        Duration::from_secs(patience.clamp(PATIENCE[0], PATIENCE[1]).max(of_failover).as_secs())
    }

    /// The time of a few messages and syncs.
    pub(super) fn moment_ms(&self) -> u64 {
        if self.space.shows_messages { 30 } else { 150 }
    }

    /// The longest gap between random faults lies around the store's timeouts.
    pub(super) fn silence_ms(&self) -> RangeInclusive<u64> {
        let gap = self.space.gaps.iter().max().map_or(0, |gap| gap.as_millis() as u64);
        gap..=2 * gap
    }
}
