//! All faults and their names.

use super::connection::ConnectionTrouble;
use super::custom::CustomName;
use super::details::{
    Call, Change, ClockTrouble, CrashPoint, Damage, DiskTrouble, Effect, Laggard, MessageTrouble, Moment,
    PowerLoss, Rudeness, Shape, Switch, Task, Use,
};
use super::words::{Family, Target};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::str::FromStr;

/// Targets that an operator or a single signal would hit. Faults on a whole cluster are limited to kills and pauses.
const SINGLE: &[Target] = &[Target::Leader, Target::One];
const PAUSED: &[Target] =
    &[Target::Leader, Target::Follower, Target::One, Target::Minority, Target::Majority, Target::All];

/// A fault, as named in a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Fault {
    /// Kills processes.
    Kill(Target),
    /// Kills a process at a busy moment.
    KillAt(Moment),
    /// Stops processes with SIGTERM.
    Stop(Target),
    /// Restarts all processes, one after the other.
    Rolling,
    /// Pauses processes.
    Pause(Target),
    /// Disconnects a node, and then kills its process.
    Vanish(Target),
    /// Blocks links.
    Partition(Shape),
    /// Blocks clients from nodes.
    Client(Target),
    /// Disturbs packets.
    Packet(Effect),
    /// Delays the packets to a node by seconds, and then cuts it off.
    Lag(Laggard),
    /// Tampers with system calls.
    Syscall(Call),
    /// Breaks a disk.
    Disk(DiskTrouble),
    /// Limits the CPU time of processes.
    Cpu(Target),
    /// Limits a process to its current memory.
    Memory(Target),
    /// Changes a clock.
    Clock(ClockTrouble),
    /// Changes members.
    Member(Change),
    /// Does maintenance.
    Admin(Task),
    /// Restarts servers with another version.
    Upgrade(Switch),
    /// Cuts the power of all nodes, or in the middle of a write.
    Power(PowerLoss),
    /// Damages the files of a node.
    File(Damage),
    /// Runs scripts of the user.
    Custom(CustomName),
    /// Deletes pods.
    Delete(Target),
    /// Disturbs single messages.
    Message(MessageTrouble),
    /// Cuts the power of a node at a system call.
    PowerLossAt(CrashPoint),
    /// Delays the requests to a node, or cuts them.
    Rude(Rudeness),
    /// Takes a backup, and restores it at its end.
    Backup(Use),
    /// Refuses or resets connections, or disturbs names.
    Connection(ConnectionTrouble),
}

impl Fault {
    pub const BACKUP: Fault = Fault::Backup(Use::Restore);
    pub const FULL_DISK: Fault = Fault::Disk(DiskTrouble::Full);
    pub const KILL: Fault = Fault::Kill(Target::One);
    pub const KILL_ALL: Fault = Fault::Kill(Target::All);
    pub const PARTITION: Fault = Fault::Partition(Shape::One);
    pub const PAUSE: Fault = Fault::Pause(Target::One);
    pub const POWER_LOSS: Fault = Fault::Disk(DiskTrouble::PowerLoss);
    pub const POWER_LOSS_ALL: Fault = Fault::Power(PowerLoss::All);

    /// All faults but the user's own, and those with ports.
    pub fn all() -> impl Iterator<Item = Fault> {
        fn each<T: Copy>(details: &[T], kind: fn(T) -> Fault) -> Vec<Fault> {
            details.iter().copied().map(kind).collect()
        }
        let kinds = [
            each(Target::ALL, Fault::Kill),
            each(Moment::ALL, Fault::KillAt),
            each(SINGLE, Fault::Stop),
            vec![Fault::Rolling],
            each(PAUSED, Fault::Pause),
            each(SINGLE, Fault::Vanish),
            each(Shape::ALL, Fault::Partition),
            each(SINGLE, Fault::Client),
            each(Effect::ALL, Fault::Packet),
            each(Laggard::ALL, Fault::Lag),
            each(Call::ALL, Fault::Syscall),
            each(DiskTrouble::ALL, Fault::Disk),
            each(SINGLE, Fault::Cpu),
            each(SINGLE, Fault::Memory),
            each(ClockTrouble::ALL, Fault::Clock),
            each(Change::ALL, Fault::Member),
            each(Task::ALL, Fault::Admin),
            each(Switch::ALL, Fault::Upgrade),
            each(PowerLoss::ALL, Fault::Power),
            each(Damage::ALL, Fault::File),
            each(&[Target::One, Target::Minority], Fault::Delete),
            each(MessageTrouble::ALL, Fault::Message),
            each(CrashPoint::ALL, Fault::PowerLossAt),
            each(Rudeness::ALL, Fault::Rude),
            each(Use::ALL, Fault::Backup),
            ConnectionTrouble::all().map(Fault::Connection).collect(),
        ];
        kinds.into_iter().flatten()
    }

    pub fn family(self) -> Family {
        self.parts().0
    }

    /// Its family, and the word that follows that in its name.
    fn parts(self) -> (Family, &'static str) {
        match self {
            Fault::Kill(target) => (Family::Kill, target.name()),
            Fault::KillAt(moment) => (Family::Kill, moment.name()),
            Fault::Stop(target) => (Family::Stop, target.name()),
            Fault::Rolling => (Family::Stop, "rolling"),
            Fault::Pause(target) => (Family::Pause, target.name()),
            Fault::Vanish(target) => (Family::Vanish, target.name()),
            Fault::Partition(shape) => (Family::Partition, shape.name()),
            Fault::Client(target) => (Family::Client, target.name()),
            Fault::Packet(effect) => (Family::Packet, effect.name()),
            Fault::Lag(laggard) => (Family::Packet, laggard.name()),
            Fault::Syscall(call) => (Family::Syscall, call.name()),
            Fault::Disk(trouble) => (Family::Disk, trouble.name()),
            Fault::Cpu(target) => (Family::Cpu, target.name()),
            Fault::Memory(target) => (Family::Memory, target.name()),
            Fault::Clock(trouble) => (Family::Clock, trouble.name()),
            Fault::Member(change) => (Family::Member, change.name()),
            Fault::Admin(task) => (Family::Admin, task.name()),
            Fault::Upgrade(switch) => (Family::Upgrade, switch.name()),
            Fault::Power(loss) => (Family::Disk, loss.name()),
            Fault::File(damage) => (Family::File, damage.name()),
            Fault::Custom(name) => (Family::Custom, name.name()),
            Fault::Delete(target) => (Family::Delete, target.name()),
            Fault::Message(trouble) => (Family::Message, trouble.name()),
            Fault::PowerLossAt(point) => (Family::Disk, point.name()),
            Fault::Rude(rudeness) => (Family::Client, rudeness.name()),
            Fault::Backup(usage) => (Family::Backup, usage.name()),
            Fault::Connection(trouble) => (Family::Partition, trouble.failure.name()),
        }
    }

    /// `None` unless the faults of its kind differ only in the nodes that they hit.
    pub(super) fn target(self) -> Option<Target> {
        match self {
            Fault::Kill(target)
            | Fault::Stop(target)
            | Fault::Pause(target)
            | Fault::Vanish(target)
            | Fault::Client(target)
            | Fault::Cpu(target)
            | Fault::Memory(target)
            | Fault::Delete(target) => Some(target),
            _ => None,
        }
    }

    /// Whether the fault compacts the store's history. Workloads that account for every revision must know of that.
    pub fn compacts(self) -> bool {
        matches!(self, Fault::Admin(Task::Compact) | Fault::KillAt(Moment::Compaction))
    }

    /// The faults whose whole effect it has too, the mildest first. A bug that one of them shows does not need this fault.
    pub fn milder(self) -> &'static [Fault] {
        match self {
            Fault::Power(PowerLoss::All) => &[Fault::KILL, Fault::KILL_ALL, Fault::POWER_LOSS],
            Fault::Power(PowerLoss::TornWrite) => &[Fault::KILL, Fault::POWER_LOSS],
            Fault::Kill(Target::All | Target::Majority | Target::Lagging)
            | Fault::KillAt(_)
            | Fault::Vanish(_)
            | Fault::Disk(DiskTrouble::PowerLoss)
            | Fault::PowerLossAt(_)
            | Fault::File(_) => &[Fault::KILL],
            // Its peers cannot tell a paused node from one that is cut off.
            Fault::Pause(Target::Leader | Target::Follower | Target::One | Target::Minority) => {
                &[Fault::PARTITION]
            }
            _ => &[],
        }
    }

    /// Whether a store can be expected to survive it only if it says so, apart from the rest of its family.
    pub fn needs_own_promise(self) -> bool {
        matches!(self, Fault::Syscall(Call::FailedSync | Call::FailedOpen | Call::FailedRead))
    }

    /// Whether no other fault may be active at the same time.
    pub fn runs_alone(self) -> bool {
        matches!(self.family(), Family::File | Family::Delete | Family::Backup)
    }

    /// Whether the fault cannot end while others keep the store from serving.
    pub fn needs_quorum(self) -> bool {
        self.runs_alone()
            || matches!(
                self,
                Fault::Member(_) | Fault::Rolling | Fault::Upgrade(_) | Fault::Disk(DiskTrouble::Lost)
            )
    }

    /// Whether it hits one node, which may be any.
    pub fn hits_any_node(self) -> bool {
        self.target() == Some(Target::One)
            || matches!(
                self,
                Fault::Partition(Shape::One)
                    | Fault::Lag(Laggard::One)
                    | Fault::Syscall(_)
                    | Fault::PowerLossAt(_)
                    | Fault::Connection(_)
                    | Fault::Disk(DiskTrouble::PowerLoss)
                    | Fault::Power(PowerLoss::TornWrite)
            )
    }

    /// Whether the fault hits a minority of a random size.
    pub fn hits_minority(self) -> bool {
        matches!(
            self,
            Fault::Kill(Target::Minority)
                | Fault::Pause(Target::Minority)
                | Fault::Partition(Shape::Minority)
        )
    }

    /// Whether the fault takes effect without any work of the store, so that an event can wait for it.
    pub fn is_prompt(self) -> bool {
        matches!(
            self,
            Fault::Kill(_)
                | Fault::Pause(_)
                | Fault::Vanish(_)
                | Fault::Partition(_)
                | Fault::Connection(_)
                | Fault::Client(_)
                | Fault::Cpu(_)
                | Fault::Custom(_)
                | Fault::Power(PowerLoss::All)
                | Fault::Disk(DiskTrouble::PowerLoss)
        )
    }

    /// Whether no store can serve during the fault.
    pub fn is_outage(self) -> bool {
        self.target() == Some(Target::All) || self == Fault::POWER_LOSS_ALL
    }
}

/// The name on the command line, made from the family and the detail: `kill-leader`, `partition-ring`.
impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (family, word) = self.parts();
        match self {
            Fault::Connection(trouble) => write!(f, "{family}-{trouble}"),
            _ => write!(f, "{family}-{word}"),
        }
    }
}

impl FromStr for Fault {
    type Err = UnknownFault;

    fn from_str(name: &str) -> std::result::Result<Fault, UnknownFault> {
        let custom = || name.strip_prefix("custom-").and_then(CustomName::new).map(Fault::Custom);
        Fault::all()
            .find(|fault| fault.to_string() == name)
            .or_else(custom)
            .or_else(|| ConnectionTrouble::with_ports(name).map(Fault::Connection))
            .ok_or_else(|| UnknownFault(name.to_owned()))
    }
}

impl Serialize for Fault {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Fault {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> std::result::Result<Fault, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

/// An unknown fault name. The error text lists the known ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownFault(pub String);

impl fmt::Display for UnknownFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let families: Vec<&str> = Family::ALL.iter().map(|family| family.name()).collect();
        let faults: Vec<String> = Fault::all().map(|fault| fault.to_string()).collect();
        write!(
            f,
            "unknown fault {:?}; known are all, none, the families {}, and {}",
            self.0,
            families.join(", "),
            faults.join(", ")
        )
    }
}

impl std::error::Error for UnknownFault {}
