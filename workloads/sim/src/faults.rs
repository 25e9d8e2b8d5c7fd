//! The faults of a simulation.
//!
//! The reasons for these faults, and for the settings in `plan.rs`:
//!
//! - Some faults come at critical moments, such as just after a vote. The leader is a frequent target, since most bugs concern a
//!   leader that does not know that it was deposed.
//! - Segments, batches, queues and windows are small, so that short runs reach their limits.
//! - A bit flips only where a later record proves the earlier content, since a flaw in the last record looks like a torn write.
//!   Only one member's files are damaged, and that member may refuse to start, unless it has truncated its log too early.
//! - Runs with membership changes have no damaged disks, since Raft does not promise to survive both.

use super::time::Micros;
use std::fmt;

/// A planned fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// Start time.
    pub at_us: Micros,
    /// Duration.
    pub for_us: Micros,
    pub kind: FaultKind,
}

/// Kinds of faults. Members are named by their index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// A member loses power, and restarts at the end.
    Crash(usize),
    /// A member is paused.
    Pause(usize),
    /// No messages pass between these members and the others.
    Partition(Vec<usize>),
    /// No messages pass from the first member to the second.
    OneWay(usize, usize),
    /// Messages on all links take this much longer.
    SlowNetwork(Micros),
    /// A member's flushes fail. It stops, and restarts at the end.
    FlushFails(usize),
    /// A member's disk is full. It stops, and restarts at the end.
    DiskFull(usize),
    /// A bit of a member's log or snapshots is flipped while the member is down.
    BitRot(usize),
    /// A sector of a member's log or snapshots is written to the wrong place, so both places have the same content.
    Misdirected(usize),
    /// A member's disk is replaced by an empty one while the member is down. It restarts under its old name at the end.
    DiskLost(usize),
    /// A new member is added, as a learner or as a future voter. It is started at the end.
    Join {
        /// Index of the new member.
        at: usize,
        /// Whether it remains a learner.
        learner: bool,
    },
    /// A learner is promoted to a voter.
    Promote(usize),
    /// A member is removed.
    Leave(usize),
    /// A member's flushes do not complete before the end.
    SlowFlush(usize),
    /// The current leader is hit. Many bugs show only when a leader does not notice that it has lost its office.
    Leader(LeaderFault),
    /// A member loses power repeatedly, with a quick restart each time.
    RepeatedRestarts(usize),
    /// All members lose power at once, and restart at once.
    Blackout,
    /// The current leader is asked to hand over to this member.
    Transfer(usize),
    /// An operator changes users, roles and attributes of members.
    Administration,
    /// The alarm of a full store is raised, and disarmed after the end. Not with `kv` and `register`: a write that the
    /// alarm refuses has an unknown outcome.
    Alarm,
    /// Members that reach this moment usually lose power shortly afterwards, and restart soon.
    PowerLossAt {
        moment: Moment,
        /// Maximum time from the moment to the power loss.
        after_us: Micros,
        /// Maximum downtime.
        down_us: Micros,
    },
}

/// The effect of a fault on a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderFault {
    PowerLoss,
    /// It is isolated from the other members, except for a few of them in large clusters.
    Isolation,
    Pause,
    StuckFlushes,
}

impl LeaderFault {
    /// All kinds.
    pub const ALL: [LeaderFault; 4] =
        [LeaderFault::PowerLoss, LeaderFault::Isolation, LeaderFault::Pause, LeaderFault::StuckFlushes];
}

impl fmt::Display for LeaderFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LeaderFault::PowerLoss => "loses power",
            LeaderFault::Isolation => "is cut off from the others",
            LeaderFault::Pause => "stands still",
            LeaderFault::StuckFlushes => "has flushes that get stuck",
        })
    }
}

/// A moment at which a member has much in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// It becomes the leader.
    Leads,
    /// It votes for another member.
    Votes,
    /// It acknowledges entries.
    Acknowledges,
    /// It has written a snapshot, or installed one.
    TakesImage,
}

impl Moment {
    pub const ALL: [Moment; 4] = [Moment::Leads, Moment::Votes, Moment::Acknowledges, Moment::TakesImage];
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Moment::Leads => "begins to lead",
            Moment::Votes => "votes",
            Moment::Acknowledges => "acknowledges entries",
            Moment::TakesImage => "has taken an image",
        })
    }
}

impl FaultKind {
    /// The member whose disk content is corrupted or lost, if any.
    pub(super) fn damages_disk_of(&self) -> Option<usize> {
        match self {
            FaultKind::BitRot(at) | FaultKind::Misdirected(at) | FaultKind::DiskLost(at) => Some(*at),
            _ => None,
        }
    }

    pub(super) fn changes_membership(&self) -> bool {
        matches!(self, FaultKind::Join { .. } | FaultKind::Leave(_))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = self.at_us as f64 / 1e6;
        let end = (self.at_us + self.for_us) as f64 / 1e6;
        write!(f, "{at:7.3} s to {end:7.3} s  ")?;
        let name = |node: &usize| format!("n{}", node + 1);
        match &self.kind {
            FaultKind::Crash(node) => write!(f, "{} crashes", name(node)),
            FaultKind::Pause(node) => write!(f, "{} stands still", name(node)),
            FaultKind::Partition(side) => {
                let side: Vec<String> = side.iter().map(name).collect();
                write!(f, "{} cut off from the others", side.join(", "))
            }
            FaultKind::OneWay(from, to) => write!(f, "nothing passes from {} to {}", name(from), name(to)),
            FaultKind::SlowNetwork(extra) => write!(f, "messages take {} ms longer", extra / 1000),
            FaultKind::FlushFails(node) => write!(f, "{}'s disk does not flush", name(node)),
            FaultKind::DiskFull(node) => write!(f, "{}'s disk is full", name(node)),
            FaultKind::BitRot(node) => write!(f, "{} crashes, and a bit of its disk flips", name(node)),
            FaultKind::Misdirected(node) => {
                write!(f, "{} crashes, and a sector of its disk overwrites another", name(node))
            }
            FaultKind::DiskLost(node) => write!(f, "{} crashes, and loses its disk", name(node)),
            FaultKind::Join { at, learner: false } => write!(f, "{} joins", name(at)),
            FaultKind::Join { at, learner: true } => write!(f, "{} joins as a learner", name(at)),
            FaultKind::Promote(node) => write!(f, "{} is promoted", name(node)),
            FaultKind::Leave(node) => write!(f, "{} is removed", name(node)),
            FaultKind::SlowFlush(node) => write!(f, "{}'s flushes get stuck", name(node)),
            FaultKind::Leader(leader_fault) => write!(f, "the leader {leader_fault}"),
            FaultKind::RepeatedRestarts(node) => write!(f, "{} crashes again and again", name(node)),
            FaultKind::Administration => {
                write!(f, "an operator changes users, roles and members' attributes")
            }
            FaultKind::Alarm => write!(f, "the alarm NOSPACE is active"),
            FaultKind::Blackout => write!(f, "all lose power"),
            FaultKind::Transfer(node) => write!(f, "the leader hands over to {}", name(node)),
            FaultKind::PowerLossAt { moment, after_us, down_us } => write!(
                f,
                "a member that {moment} loses power within {} ms, for at most {} ms",
                after_us / 1000,
                down_us / 1000
            ),
        }
    }
}
