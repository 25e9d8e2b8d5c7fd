//! The things that a store does, and in which a cell disturbs it.

use crate::acts::Company::{All, Majority, Minority, OtherMajority, Survivors};
use crate::acts::Side::{First, Second};
use crate::acts::{Act, Direction, Late, Messages, Mishap, Side, Stage, Stop, Takeover, Victim, Work};
use crate::calibration::Cause;
use crate::point::{Event, Role};
use cluster::faults::Fault;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::EnumIter)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Episode {
    Write,
    Read,
    RelayedWrite,
    ConditionalWrite,
    ManyWrites,
    /// Requests of all kinds to all nodes.
    Requests,
    Race,
    /// Requests to a leader that is cut off.
    StrandedRequests,
    Election,
    /// The same while an earlier election, or without a leader an earlier write, stands still.
    Rivals,
    /// A follower asks the leader itself for its vote. Another follower may have campaigned too, and would refuse.
    Challenge,
    Restart,
    CatchUpByLog,
    CatchUpBySnapshot,
    /// A deposed leader comes back with writes of its own.
    Return,
    /// The same after one write of its successor. More writes would often bring a snapshot, which spares it the comparison of logs.
    EarlyReturn,
    /// The same leader is elected again, after a successor with other writes of its own.
    SecondReign,
}

pub(super) fn opening() -> Act {
    Act::new(First, All, Work::Write)
}

impl Episode {
    pub(super) fn name(self) -> &'static str {
        match self {
            Episode::Write => "a write",
            Episode::Read => "a read",
            Episode::RelayedWrite => "a write through a follower",
            Episode::ConditionalWrite => "a conditional write through a follower",
            Episode::ManyWrites => "many writes",
            Episode::Requests => "requests to all nodes",
            Episode::Race => "writes that race",
            Episode::StrandedRequests => "requests to a minority",
            Episode::Election => "an election",
            Episode::Rivals => "two rivals",
            Episode::Challenge => "a campaign against the leader",
            Episode::Restart => "a restart",
            Episode::CatchUpByLog => "a catch-up by log",
            Episode::CatchUpBySnapshot => "a catch-up by snapshot",
            Episode::Return => "the return of a deposed leader",
            Episode::EarlyReturn => "the early return of a deposed leader",
            Episode::SecondReign => "the second reign of a leader",
        }
    }

    /// The episode whose events this one has; `None` if no event can be aimed at.
    pub(super) fn watched_as(self) -> Option<Episode> {
        match self {
            Episode::RelayedWrite | Episode::ConditionalWrite | Episode::Requests => Some(Episode::Write),
            Episode::Rivals => Some(Episode::Election),
            Episode::Race
            | Episode::StrandedRequests
            | Episode::Challenge
            | Episode::EarlyReturn
            | Episode::SecondReign => None,
            own => Some(own),
        }
    }

    pub(super) fn is_return(self) -> bool {
        matches!(self, Episode::Return | Episode::EarlyReturn)
    }

    /// The side that leads afterwards, given that of its last act.
    pub(super) fn leader(self, last: Side) -> Side {
        if self.is_return() { last.other() } else { last }
    }

    /// The kinds of messages that it causes.
    pub(super) fn messages(self, stage: &Stage<'_>) -> Vec<Messages> {
        let own = |is_electoral: bool| {
            stage.own_messages().into_iter().filter(move |kind| kind.is_electoral() == is_electoral)
        };
        let of_requests = || stage.further_messages(&[Cause::Write, Cause::Read, Cause::Time]);
        match self {
            Episode::Write | Episode::Read => own(false).collect(),
            // A leader gets answers only in a minority of several nodes.
            Episode::StrandedRequests if stage.minority() > 1 => stage
                .own_messages()
                .into_iter()
                .filter(|kind| kind.direction != Direction::FromActor)
                .collect(),
            Episode::RelayedWrite | Episode::ConditionalWrite => of_requests(),
            Episode::Election | Episode::Challenge if !stage.space.shows_messages => Vec::new(),
            Episode::Challenge => own(true).collect(),
            Episode::Election => own(true).chain(stage.further_messages(&[Cause::Election])).collect(),
            Episode::Rivals if stage.space.shows_messages => own(false).collect(),
            Episode::CatchUpByLog | Episode::CatchUpBySnapshot => stage.further_messages(&[Cause::Lag]),
            Episode::Restart if stage.space.shows_messages => stage.further_messages(&[Cause::Restart]),
            Episode::Requests if stage.space.shows_messages => stage.messages(),
            Episode::Rivals | Episode::Restart | Episode::Requests | Episode::StrandedRequests => Vec::new(),
            Episode::ManyWrites
            | Episode::Race
            | Episode::Return
            | Episode::EarlyReturn
            | Episode::SecondReign => Vec::new(),
        }
    }

    /// The acts up to this end of the last one; `None` if the store has no such episode.
    pub(super) fn acts(self, stage: &Stage<'_>, stop: Stop) -> Option<Vec<Act>> {
        // Only a bare majority leaves a single witness.
        let bare = if stage.has_witnesses() { Majority } else { All };
        let elected = |side, company, work| Act::new(side, company, work).leading(Takeover::Elected);
        let mut acts = match self {
            Episode::Write => vec![opening(), Act::new(First, bare, Work::Write)],
            Episode::Read => vec![opening(), Act::new(First, All, Work::Read)],
            Episode::RelayedWrite => vec![opening(), Act::new(First, All, Work::Relayed)],
            Episode::ConditionalWrite => vec![opening(), Act::new(First, All, Work::Conditional)],
            Episode::ManyWrites => vec![Act::new(First, bare, Work::ManyWrites)],
            Episode::Requests => vec![opening(), Act::new(First, All, Work::Mixed)],
            Episode::Race => vec![opening(), Act::new(First, All, Work::Race)],
            Episode::StrandedRequests => {
                // A delayed answer misleads only if it reaches beyond the writes of the next leaders.
                let work = if matches!(stop, Stop::Hold(_)) { Work::Burst } else { Work::FewWrites };
                let mut stranded = Act::new(First, Minority, work).until(stop.clone());
                // A leader does not campaign.
                if stage.is_campaign(&stranded) {
                    stranded.mishap = Mishap::Restart(Victim::Actor);
                    // A ballot counts only until the next campaign.
                    if matches!(stop, Stop::Copy(_)) {
                        stranded.late = Late::AfterWork;
                    }
                }
                vec![opening(), stranded]
            }
            Episode::Rivals => rivals(stage, &stop)?,
            Episode::Challenge => {
                let campaign = Act::new(First, Majority, Work::None).until(stop.clone());
                vec![opening(), stage.is_campaign(&campaign).then_some(campaign)?]
            }
            // The step that waits for such a message restarts a node itself.
            Episode::Restart if stage.awaited(&opening().until(stop.clone())).is_some() => {
                vec![opening(), opening()]
            }
            Episode::Restart => {
                vec![opening(), Act::new(First, Survivors, Work::None), Act::new(First, All, Work::Recovery)]
            }
            Episode::CatchUpByLog if !stage.has_leader() => catch_up(stage, Work::Write)?,
            Episode::CatchUpByLog => catch_up(stage, Work::Burst)?,
            Episode::CatchUpBySnapshot => catch_up(stage, Work::ManyWrites)?,
            Episode::Election | Episode::Return | Episode::EarlyReturn | Episode::SecondReign
                if !stage.has_leader() =>
            {
                return None;
            }
            Episode::Election => vec![opening(), elected(Second, Majority, Work::None)],
            Episode::Return => {
                let stranded = [Act::new(First, All, Work::Burst), Act::new(First, Minority, Work::Assorted)];
                let meanwhile = if stage.space.shows_messages {
                    // A node that keeps its own entries misses the first write, so later ones must not replace it.
                    vec![elected(Second, Majority, Work::Write), Act::new(Second, Majority, Work::Burst)]
                } else {
                    // After a short cut, TCP delivers the missed messages one by one, and the node needs no catch-up.
                    let silence = Act::new(Second, Majority, Work::None).after(Mishap::Silence);
                    vec![elected(Second, Majority, Work::ManyWrites), silence]
                };
                [&stranded[..], &meanwhile, &[Act::new(First, All, Work::None)]].concat()
            }
            Episode::EarlyReturn => vec![
                Act::new(First, All, Work::Burst),
                Act::new(First, Minority, Work::FewWrites),
                elected(Second, Majority, Work::Write),
                Act::new(First, All, Work::None),
            ],
            Episode::SecondReign => vec![
                opening(),
                Act::new(First, Minority, Work::Burst),
                elected(Second, Minority, Work::None),
                elected(First, Majority, Work::None),
            ],
        };
        acts.last_mut().expect("an episode has acts").stop = stop;
        Some(acts)
    }
}

/// The shared node misses these writes.
fn catch_up(stage: &Stage<'_>, missed: Work) -> Option<Vec<Act>> {
    if stage.members.len() < 3 || !stage.has_failover {
        None
    } else if !stage.space.shows_messages && stage.allows(Fault::KILL) {
        Some(vec![opening(), Act::new(First, Survivors, missed), Act::new(First, All, Work::Recovery)])
    } else {
        // Some protocols notice a gap only at the next write.
        let company = if stage.has_witnesses() { Majority } else { All };
        Some(vec![opening(), Act::new(First, OtherMajority, missed), Act::new(First, company, Work::Write)])
    }
}

/// Both sides try to get a majority, and the first is stopped before it has one.
fn rivals(stage: &Stage<'_>, stop: &Stop) -> Option<Vec<Act>> {
    if stop.event().is_some_and(|event| event.is_electoral) {
        let stands = Event { point: stage.candidacy.clone()?, at: Role::Actor, is_electoral: true };
        let first = Act::new(Second, All, Work::None).after(Mishap::Restart(Victim::Rival));
        return Some(vec![
            opening(),
            first.until(Stop::Freeze(stands)),
            Act::new(First, Majority, Work::None),
        ]);
    }
    let (Stop::Hold(messages) | Stop::Switch(messages)) = stop else { return None };
    let older = stage.election.map_or_else(|| messages.clone(), |election| stage.of_type(&election.campaign));
    // A node that is behind cannot win an election. Without a leader, it has to repair its copy.
    let company = if older.is_electoral() { All } else { Majority };
    let work = if matches!(stop, Stop::Switch(_)) { Work::Write } else { Work::Read };
    Some(vec![
        Act::new(First, company, Work::Write),
        Act::new(First, Majority, Work::Write).until(Stop::Hold(older)),
        Act::new(Second, Majority, work).leading(Takeover::Forced),
    ])
}
