//! All faults and their names.

use super::injection::{Definition, FaultError, Injection, Scene};
use super::kinds::connection::ConnectionTrouble;
use super::kinds::{
    admin, backup, client, clock, connection, cpu, crash_point, custom, delete, disk, file, kill, lag,
    member, memory, message, moment, packet, partition, pause, power, rolling, rude_client, stop, syscall,
    vanish,
};
use super::words::Word;
use super::{
    Call, Change, ClockTrouble, CrashPoint, CustomName, Damage, DiskTrouble, Effect, Family, Laggard,
    MessageTrouble, Moment, PowerLoss, Rudeness, Shape, Switch, Target, Task, Use,
};
use crate::testbed::Need;
use futures_util::future::BoxFuture;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::str::FromStr;

/// Stands for the detail of a fault, or for `()` if its kind has none.
macro_rules! detail {
    () => {
        ()
    };
    ($detail:ident) => {
        $detail
    };
}

/// Declares the kinds of faults, each with its detail and its definition.
macro_rules! faults {
    ($($(#[$about:meta])* $kind:ident $(($detail:ident: $type:ty))? = $definition:ty,)*) => {
        /// A fault, as named in a plan.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Fault {
            $($(#[$about])* $kind $(($type))?,)*
        }

        impl Fault {
            /// All faults but the user's own, and those with ports.
            pub fn all() -> impl Iterator<Item = Fault> {
                let mut all = Vec::new();
                $(all.extend(<$definition>::DETAILS.iter().map(|&detail!($($detail)?)| Fault::$kind $(($detail))?));)*
                all.into_iter()
            }

            /// The family of the fault.
            pub fn family(self) -> Family {
                match self {
                    $(Fault::$kind { .. } => <$definition>::FAMILY,)*
                }
            }

            /// Minimum number of nodes for which the fault has its intended effect.
            pub fn nodes_min(self) -> usize {
                match self {
                    $(Fault::$kind $(($detail))? => <$definition>::nodes_min(detail!($($detail)?)),)*
                }
            }

            /// What the fault needs of the hosts and the store.
            pub fn needs(self) -> Vec<Need> {
                match self {
                    $(Fault::$kind $(($detail))? => <$definition>::needs(detail!($($detail)?)),)*
                }
            }

            /// Whether the fault compacts the store's history. Workloads that account for every revision must know of that.
            pub fn compacts(self) -> bool {
                match self {
                    $(Fault::$kind $(($detail))? => <$definition>::compacts(detail!($($detail)?)),)*
                }
            }

            /// Starts the fault. Returns `None` if no node is available, or if there was no suitable moment.
            pub(super) fn inject(self, scene: &mut Scene) -> BoxFuture<'_, Result<Option<Injection>, FaultError>> {
                match self {
                    $(Fault::$kind $(($detail))? => Box::pin(<$definition>::inject(scene, detail!($($detail)?))),)*
                }
            }
        }

        /// The name on the command line, made from the family and the detail: `kill-leader`, `partition-ring`.
        impl fmt::Display for Fault {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let (word, ending) = match *self {
                    $(Fault::$kind $(($detail))? => (detail!($($detail)?).word(), detail!($($detail)?).ending()),)*
                };
                write!(f, "{}-{word}{ending}", self.family())
            }
        }
    };
}

faults! {
    /// Kills processes.
    Kill(target: Target) = kill::Kill,
    /// Kills a process at a busy moment.
    KillAt(moment: Moment) = moment::KillAt,
    /// Stops processes with SIGTERM.
    Stop(target: Target) = stop::Stop,
    /// Restarts all processes, one after the other.
    Rolling = rolling::Rolling,
    /// Pauses processes.
    Pause(target: Target) = pause::Pause,
    /// Disconnects a node, and then kills its process.
    Vanish(target: Target) = vanish::Vanish,
    /// Blocks links.
    Partition(shape: Shape) = partition::Partition,
    /// Blocks clients from nodes.
    Client(target: Target) = client::Client,
    /// Disturbs packets.
    Packet(effect: Effect) = packet::Packet,
    /// Delays the packets to a node by seconds, and then cuts it off.
    Lag(laggard: Laggard) = lag::Lag,
    /// Tampers with system calls.
    Syscall(call: Call) = syscall::Syscall,
    /// Breaks a disk.
    Disk(trouble: DiskTrouble) = disk::Disk,
    /// Limits the CPU time of processes.
    Cpu(target: Target) = cpu::Cpu,
    /// Limits a process to its current memory.
    Memory(target: Target) = memory::Memory,
    /// Changes a clock.
    Clock(trouble: ClockTrouble) = clock::ClockChange,
    /// Changes members.
    Member(change: Change) = member::Member,
    /// Does maintenance.
    Admin(task: Task) = admin::Maintenance,
    /// Restarts servers with another version.
    Upgrade(switch: Switch) = rolling::Upgrade,
    /// Cuts the power of all nodes, or in the middle of a write.
    Power(loss: PowerLoss) = power::Power,
    /// Damages the files of a node.
    File(damage: Damage) = file::File,
    /// Runs scripts of the user.
    Custom(name: CustomName) = custom::Scripted,
    /// Deletes pods.
    Delete(target: Target) = delete::Delete,
    /// Disturbs single messages.
    Message(trouble: MessageTrouble) = message::Message,
    /// Cuts the power of a node at a system call.
    PowerLossAt(point: CrashPoint) = crash_point::PowerLossAt,
    /// Delays the requests to a node, or cuts them.
    Rude(rudeness: Rudeness) = rude_client::RudeClient,
    /// Takes a backup, and restores it at its end.
    Backup(usage: Use) = backup::Backup,
    /// Refuses or resets connections, or disturbs names.
    Connection(trouble: ConnectionTrouble) = connection::Connection,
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

    /// Whether the fault needs a disk for each node.
    pub fn needs_disks(self) -> bool {
        self.needs().iter().any(|need| matches!(need, Need::Disks | Need::SlowDisks))
    }

    /// Whether it sets the clocks of running nodes apart, by a skew or a drift.
    pub fn parts_clocks(self) -> bool {
        self.needs().iter().any(|need| matches!(need, Need::TimeOfDay | Need::Drift))
    }

    /// Whether a store can be expected to survive it only if it says so, apart from the rest of its family.
    pub fn needs_own_promise(self) -> bool {
        matches!(self, Fault::Syscall(Call::FailedSync | Call::FailedOpen | Call::FailedRead))
    }

    /// Whether a tracer must see a system call of the server.
    pub fn waits_for_call(self) -> bool {
        self.needs().contains(&Need::Syscalls) || self == Fault::Power(PowerLoss::TornWrite)
    }

    /// Whether no other fault may be active at the same time.
    pub(super) fn runs_alone(self) -> bool {
        matches!(self.family(), Family::File | Family::Delete | Family::Backup)
    }

    /// Whether the fault cannot end while others keep the store from serving.
    pub(super) fn needs_quorum(self) -> bool {
        self.runs_alone()
            || matches!(
                self,
                Fault::Member(_) | Fault::Rolling | Fault::Upgrade(_) | Fault::Disk(DiskTrouble::Lost)
            )
    }

    pub(super) fn hits_any_node(self) -> bool {
        self.to_string().ends_with("-one") && !matches!(self, Fault::Custom(_) | Fault::Upgrade(_))
            || self.family() == Family::Syscall
            || matches!(
                self,
                Fault::PowerLossAt(_)
                    | Fault::Connection(_)
                    | Fault::Disk(DiskTrouble::PowerLoss)
                    | Fault::Power(PowerLoss::TornWrite)
            )
    }

    /// Whether the fault hits a minority of a random size.
    pub(super) fn hits_minority(self) -> bool {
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
    pub(super) fn is_outage(self) -> bool {
        self.to_string().ends_with("-all")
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
