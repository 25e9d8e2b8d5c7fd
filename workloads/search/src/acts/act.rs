//! The parts of a situation.
//!
//! A cluster is divided into two minorities, the sides, and the shared nodes between them. Each side has a majority together with the
//! shared nodes. A situation is a few acts, in each of which one node of a side gets requests.

use crate::calibration::Cause;
use crate::point::Event;
use cluster::faults::Fault;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    #[default]
    First,
    Second,
}

impl Side {
    pub(crate) fn other(self) -> Side {
        match self {
            Side::First => Side::Second,
            Side::Second => Side::First,
        }
    }
}

/// The nodes that the actor reaches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Company {
    #[default]
    All,
    /// Its side and the shared nodes.
    Majority,
    /// Both sides.
    OtherMajority,
    /// Its side.
    Minority,
    /// A shared node, if two nodes are a minority.
    OtherMinority,
    /// Both sides, while the shared node is down. After a cut, TCP would still deliver the writes that it has missed.
    Survivors,
}

/// A fault at the start of an act, and so at the event that has stopped the act before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mishap {
    #[default]
    None,
    Restart(Victim),
    PowerLoss(Victim),
    /// The shared node restarts on damaged files.
    Damage(Fault),
    /// The other side's actor is frozen until its next act.
    Pause,
    /// Nothing happens for longer than the store's usual timeouts.
    Silence,
    /// Some activities begin at the stopped node, while its call or its next sync is held. It is killed once it serves again.
    Activities {
        at_next_sync: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Victim {
    Shared,
    Actor,
    Rival,
    /// The node of the event that has stopped the act before; without one, any node.
    Stopped,
    All,
}

/// How the actor becomes the leader, in a store that has one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Takeover {
    /// It acts as it is: as the leader, as a deposed one, or as a follower.
    #[default]
    None,
    /// The next leader of its majority becomes the actor.
    Elected,
    /// No other node may campaign. The actor should lose if it is behind.
    Forced,
    /// The same after it has caught up. The wrong state of a follower shows only when it leads.
    CaughtUp,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Work {
    #[default]
    None,
    Read,
    Write,
    /// A write through another node, which may forward it.
    Relayed,
    /// The same with a condition, so that a second execution has another answer.
    Conditional,
    /// Pairs of writes to one key through two nodes, a few ms apart.
    Race,
    FewWrites,
    /// More concurrent writes than one message usually carries.
    Burst,
    /// Enough writes for a snapshot.
    ManyWrites,
    /// Concurrent requests of all kinds. Unlike writes, they have answers that tell them apart.
    Assorted,
    /// The same, to all nodes.
    Mixed,
    /// A wait until each node serves again.
    Recovery,
}

/// Some messages of the actor.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Messages {
    /// Their type; `None` for all bytes of one link of a server.
    pub(crate) name: Option<String>,
    pub(crate) direction: Direction,
    /// `None` if no calibration has shown them.
    pub(crate) cause: Option<Cause>,
}

impl Messages {
    pub(crate) fn is_electoral(&self) -> bool {
        self.cause == Some(Cause::Election)
    }

    /// Whether a node that has fallen behind may provoke them.
    pub(crate) fn is_of_catch_up(&self) -> bool {
        matches!(self.cause, Some(Cause::Lag | Cause::Restart))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    FromActor,
    ToActor,
    Both,
}

/// Where an act ends.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stop {
    /// When its requests have their answers, if they can get any.
    #[default]
    AtEnd,
    /// When the actor has received this number of messages.
    AfterAnswers(u64),
    Before(Event),
    After(Event),
    /// Before the event, and only after the node's other threads have gone on for a moment.
    Stall(Event),
    /// Before the event. The actor is then frozen until its next act.
    Freeze(Event),
    /// After a time in which the events are recorded.
    Watch,
    /// At these messages, which stay in the network.
    Hold(Messages),
    /// The same for copies of the first ones.
    Copy(Messages),
    /// At its end; but up to these messages, the actor has the other majority.
    Switch(Messages),
}

impl Stop {
    pub(crate) fn event(&self) -> Option<&Event> {
        match self {
            Stop::Before(event) | Stop::After(event) | Stop::Stall(event) | Stop::Freeze(event) => {
                Some(event)
            }
            Stop::AtEnd | Stop::AfterAnswers(_) | Stop::Watch => None,
            Stop::Hold(_) | Stop::Copy(_) | Stop::Switch(_) => None,
        }
    }
}

/// When the oldest held messages or copies arrive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Late {
    #[default]
    NotYet,
    BeforeWork,
    AfterWork,
}

/// The fields are in the order of their steps.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Act {
    pub(crate) side: Side,
    pub(crate) company: Company,
    pub(crate) mishap: Mishap,
    pub(crate) takeover: Takeover,
    pub(crate) work: Work,
    pub(crate) stop: Stop,
    pub(crate) late: Late,
}

impl Act {
    pub(crate) fn new(side: Side, company: Company, work: Work) -> Act {
        Act { side, company, work, ..Act::default() }
    }

    pub(crate) fn after(self, mishap: Mishap) -> Act {
        Act { mishap, ..self }
    }

    pub(crate) fn leading(self, takeover: Takeover) -> Act {
        Act { takeover, ..self }
    }

    pub(crate) fn until(self, stop: Stop) -> Act {
        Act { stop, ..self }
    }

    pub(crate) fn releasing(self, late: Late) -> Act {
        Act { late, ..self }
    }
}
