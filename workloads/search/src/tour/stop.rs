//! The stops of the tour, and which of them a store's promise allows.

use crate::point::Point;
use cluster::faults::Family;
use run::setup::rounds::Space;
use std::fmt;
use std::time::Duration;

/// Peers count as offline, and leases end, after about 10 to 20 s.
const TIMERS_MIN: Duration = Duration::from_secs(25);
/// Outlasts a lease and its grace period.
pub(super) const IDLE: Duration = Duration::from_secs(60);
/// A guess at the requests, the failover and the recovery of a stop.
const USUAL: Duration = Duration::from_secs(12);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// Records the calls to the disk. Each gets a crash under the same conditions, since many come only in a recovery.
    Watch {
        is_catching_up: bool,
    },
    Failover(Family, Victim),
    /// A paused node wakes after a failover, and gets only reads. They may wait behind a write that lacks its majority.
    Wake(Victim),
    /// The fault lasts longer than the store's timers.
    Outlast(Family, Victim),
    Idle(Family, Victim),
    Crash {
        point: Point,
        is_catching_up: bool,
    },
    FullDisk,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Victim {
    Leader,
    Node(String),
}

/// Stops share a cluster only if they agree in this. The order is that of the tour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Company {
    /// A load runs beside the steps.
    Opening,
    /// A load would release the locks of an idle time.
    Quiet,
    /// A catch-up causes the calls. A load would soon bring a snapshot, which replaces the files that the crash has left.
    CatchUps,
    /// A load causes the calls.
    Crashes,
    /// The store may crash, or never recover.
    Unpromised,
}

impl Stop {
    pub(super) fn company(&self, space: &Space) -> Company {
        match self {
            Stop::Watch { is_catching_up: false } => Company::Opening,
            Stop::Failover(..) if can_crash_at_calls(space) => Company::Opening,
            Stop::Watch { .. } | Stop::Failover(..) | Stop::Wake(_) | Stop::Outlast(..) | Stop::Idle(..) => {
                Company::Quiet
            }
            Stop::Crash { is_catching_up: true, .. } => Company::CatchUps,
            Stop::Crash { is_catching_up: false, .. } => Company::Crashes,
            Stop::FullDisk => Company::Unpromised,
        }
    }

    /// The fault of the catalogue that it stands for, if its steps record another.
    pub(super) fn fault(&self) -> Option<String> {
        match self {
            Stop::Failover(family, Victim::Leader) => Some(format!("{family}-leader")),
            Stop::Crash { point: Point::Disk { call, .. }, .. } => {
                Some(format!("syscall-kill-at-{}", call.name))
            }
            _ => None,
        }
    }

    /// Its likely duration.
    pub(super) fn length(&self, space: &Space) -> Duration {
        let waits = match self {
            Stop::Outlast(..) => timers(space),
            Stop::Idle(..) => IDLE,
            _ => Duration::ZERO,
        };
        USUAL + space.failover.unwrap_or_default() + waits
    }
}

impl fmt::Display for Victim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Victim::Leader => "the leader",
            Victim::Node(name) => name,
        })
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let work = |is_catching_up: &bool| if *is_catching_up { "catches up" } else { "serves" };
        match self {
            Stop::Watch { is_catching_up } => {
                write!(f, "a look at the calls to the disk while a node {}", work(is_catching_up))
            }
            Stop::Failover(family, victim) => write!(f, "a failover by a {family} of {victim}"),
            Stop::Wake(victim) => write!(f, "a read from {victim} as it wakes after a failover"),
            Stop::Outlast(family, victim) => write!(f, "a {family} of {victim} that outlasts the timers"),
            Stop::Idle(family, victim) => write!(f, "an idle minute after a {family} of {victim}"),
            Stop::Crash { point, is_catching_up } => {
                write!(f, "a crash at `{point}` while the node {}", work(is_catching_up))
            }
            Stop::FullDisk => f.write_str("a full disk on a node that leads afterwards"),
        }
    }
}

pub(super) fn timers(space: &Space) -> Duration {
    TIMERS_MIN.max(space.gaps.iter().max().map_or(Duration::ZERO, |gap| *gap * 2))
}

pub(super) fn has_takeover(space: &Space) -> bool {
    space.has_failover && space.members.len() > 1
}

pub(super) fn has_leader(space: &Space) -> bool {
    space.tells_leader && space.members.len() > 1
}

pub(super) fn can_crash_at_calls(space: &Space) -> bool {
    space.shows_calls && (space.allows("kill-one") || space.allows("disk-power-loss"))
}

/// The nodes that a fault of this family may hit so that the others must take over: the leader, or else each member.
fn victims(space: &Space, family: Family) -> Vec<Victim> {
    let hits_any = space.allows(&format!("{family}-one"));
    if has_leader(space) && (hits_any || space.allows(&format!("{family}-leader"))) {
        vec![Victim::Leader]
    } else if hits_any && (family != Family::Partition || space.members.len() > 1) {
        space.members.iter().cloned().map(Victim::Node).collect()
    } else {
        Vec::new()
    }
}

/// The stops that one workload gets for all.
pub(super) fn of_first_workload(space: &Space) -> Vec<Stop> {
    let mut stops = Vec::new();
    if can_crash_at_calls(space) {
        stops.extend([false, true].map(|is_catching_up| Stop::Watch { is_catching_up }));
    }
    for family in [Family::Kill, Family::Pause, Family::Partition] {
        stops.extend(victims(space, family).into_iter().map(|victim| Stop::Failover(family, victim)));
    }
    if has_takeover(space) {
        stops.extend(victims(space, Family::Pause).into_iter().map(Stop::Wake));
    }
    stops.extend(space.may_fill_disk.then_some(Stop::FullDisk));
    stops
}

/// The stops whose outcome depends on the kinds of requests.
pub(super) fn of_each_workload(space: &Space) -> Vec<Stop> {
    let mut stops = Vec::new();
    for family in [Family::Partition, Family::Kill] {
        let of_groups = space.groups.iter().cloned().map(Victim::Node);
        let of_groups = of_groups.take(if space.allows(&format!("{family}-one")) { usize::MAX } else { 0 });
        let all = victims(space, family).into_iter().take(1).chain(of_groups);
        stops.extend(all.map(|victim| Stop::Outlast(family, victim)));
    }
    let idle = |family| Some(Stop::Idle(family, victims(space, family).pop()?));
    stops.extend([Family::Kill, Family::Partition, Family::Pause].into_iter().find_map(idle));
    stops
}
