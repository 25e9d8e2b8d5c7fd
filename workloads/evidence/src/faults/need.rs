//! What each fault needs of the hosts and the store.

use super::catalog::Fault;
use super::details::{Change, ClockTrouble, DiskTrouble, Laggard, Moment, PowerLoss, Shape, Switch};
use super::words::Target;

/// A requirement of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// Clients can be blocked from a node.
    ClientLinks,
    /// A link can drop only the packets with payload.
    Payload,
    /// Single packets can be delayed, dropped, duplicated or slowed down.
    Packets,
    /// System calls can be tampered with.
    Syscalls,
    /// A disk can lose power, fill up, or become read-only.
    Disks,
    /// The writes of a process to its disk can be limited.
    SlowDisks,
    /// The time of day of a running process can be changed.
    TimeOfDay,
    /// The store states a drift, and the monotonic clock of a running process can run fast.
    Drift,
    /// A process can start with a different uptime.
    Uptime,
    /// Links between nodes can be cut and probed.
    Links,
    /// The data folders can be read and written from this machine.
    DataFiles,
    /// The store tells which node leads.
    Leader,
    /// The store tells which files are logs.
    LogFiles,
    /// Nodes can leave and join.
    Members,
    /// There is room for nodes beyond the first ones.
    Spares,
    /// The store has an operator's API like etcd's.
    Admin,
    /// There is a second version of the store.
    Upgrade,
    /// A node may go back to the first version.
    Rollback,
    /// The store defines the user's own fault of this name.
    Custom(&'static str),
    /// The nodes are the pods of a StatefulSet.
    Pods,
    /// The hosts carry each message between the nodes.
    Messages,
    /// The hosts can disturb the packets that clients send.
    ClientPackets,
    /// The store can take a backup, and be restored from it.
    Backups,
    /// The nodes find each other through a name server.
    Names,
}

impl Need {
    /// Whether the hosts decide if the need is met. The other needs are up to the kind of store.
    pub fn is_of_hosts(self) -> bool {
        match self {
            Need::ClientLinks
            | Need::Payload
            | Need::Packets
            | Need::Syscalls
            | Need::Disks
            | Need::SlowDisks
            | Need::TimeOfDay
            | Need::Drift
            | Need::Uptime
            | Need::Links
            | Need::DataFiles
            | Need::Names
            | Need::ClientPackets => true,
            Need::Leader
            | Need::LogFiles
            | Need::Members
            | Need::Spares
            | Need::Admin
            | Need::Upgrade
            | Need::Rollback
            | Need::Custom(_)
            | Need::Pods
            | Need::Backups
            | Need::Messages => false,
        }
    }
}

impl Fault {
    /// Minimum number of nodes for which the fault has its intended effect.
    pub fn nodes_min(self) -> usize {
        match self {
            Fault::Partition(Shape::Ring) => 4,
            Fault::Member(Change::Leader) => 2,
            Fault::Partition(Shape::Minority | Shape::Bridge)
            | Fault::KillAt(Moment::Election)
            | Fault::Disk(DiskTrouble::Lost)
            | Fault::Member(_)
            | Fault::File(_) => 3,
            Fault::Partition(_)
            | Fault::Connection(_)
            | Fault::Packet(_)
            | Fault::Lag(_)
            | Fault::Message(_)
            | Fault::KillAt(Moment::Lag)
            | Fault::Clock(ClockTrouble::Slow) => 2,
            _ => match self.target() {
                Some(Target::Minority) => 3,
                Some(Target::Majority | Target::Follower | Target::Lagging) => 2,
                Some(Target::Leader | Target::One | Target::All) | None => 1,
            },
        }
    }

    /// The first one that is not met gives the reason why the fault is left out.
    pub fn needs(self) -> Vec<Need> {
        let own: &[Need] = match self {
            Fault::Kill(_)
            | Fault::KillAt(Moment::Start)
            | Fault::Stop(_)
            | Fault::Rolling
            | Fault::Pause(_)
            | Fault::Cpu(_)
            | Fault::Memory(_) => &[],
            Fault::KillAt(Moment::Election) => &[Need::Leader],
            Fault::KillAt(_)
            | Fault::Admin(_)
            | Fault::Disk(DiskTrouble::Lost)
            | Fault::Member(Change::Leader | Change::Learner) => &[Need::Admin],
            Fault::Partition(Shape::OneWay) => &[Need::Links, Need::Payload],
            Fault::Partition(Shape::Leader) => &[Need::Links, Need::Leader],
            Fault::Partition(_) | Fault::Vanish(_) => &[Need::Links],
            Fault::Client(_) => &[Need::Links, Need::ClientLinks],
            Fault::Lag(Laggard::Leader) => &[Need::Links, Need::Packets, Need::Leader],
            Fault::Connection(trouble) if trouble.hits_names() => &[Need::Names, Need::Links, Need::Packets],
            Fault::Packet(_) | Fault::Lag(Laggard::One) | Fault::Connection(_) => {
                &[Need::Links, Need::Packets]
            }
            Fault::Rude(_) => &[Need::ClientPackets, Need::ClientLinks, Need::Packets],
            Fault::Syscall(_) => &[Need::Syscalls],
            Fault::Disk(DiskTrouble::Slow) => &[Need::SlowDisks],
            Fault::Disk(_) | Fault::Power(_) => &[Need::Disks],
            Fault::PowerLossAt(_) => &[Need::Disks, Need::Syscalls],
            Fault::File(_) => &[Need::DataFiles],
            Fault::Clock(ClockTrouble::Monotonic) => &[Need::Uptime],
            Fault::Clock(ClockTrouble::Forward | ClockTrouble::Back | ClockTrouble::Strobe) => {
                &[Need::TimeOfDay]
            }
            Fault::Clock(ClockTrouble::Fast | ClockTrouble::Slow) => &[Need::Drift],
            Fault::Member(Change::Shrink | Change::Replace) => &[Need::Members],
            Fault::Member(Change::Grow) => &[Need::Members, Need::Spares],
            Fault::Upgrade(Switch::Rolling | Switch::One) => &[Need::Upgrade],
            Fault::Upgrade(Switch::Rollback) => &[Need::Upgrade, Need::Rollback],
            Fault::Custom(name) => &[Need::Custom(name.name())],
            Fault::Delete(_) => &[Need::Pods],
            Fault::Message(_) => &[Need::Messages],
            Fault::Backup(_) => &[Need::Backups],
        };
        let to_find_nodes = match self.target() {
            Some(Target::Leader | Target::Follower) => Some(Need::Leader),
            Some(Target::Lagging) => Some(Need::Admin),
            Some(Target::One | Target::Minority | Target::Majority | Target::All) | None => None,
        };
        own.iter().copied().chain(to_find_nodes).collect()
    }

    /// Whether the fault needs a disk for each node.
    pub fn needs_disks(self) -> bool {
        self.needs().iter().any(|need| matches!(need, Need::Disks | Need::SlowDisks))
    }

    /// Whether it sets the clocks of running nodes apart, by a skew or a drift.
    pub fn parts_clocks(self) -> bool {
        self.needs().iter().any(|need| matches!(need, Need::TimeOfDay | Need::Drift))
    }

    /// Whether a tracer must see a system call of the server.
    pub fn waits_for_call(self) -> bool {
        self.needs().contains(&Need::Syscalls) || self == Fault::Power(PowerLoss::TornWrite)
    }
}
