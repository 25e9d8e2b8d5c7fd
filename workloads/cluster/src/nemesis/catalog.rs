//! All faults and their names.

use super::{
    Call, Change, ClockTrouble, DiskTrouble, Effect, Family, Laggard, Moment, Shape, Target, Task, admin,
    client, clock, cpu, disk,
    injection::{Definition, FaultError, Injection, Scene},
    kill,
    kinds::Word,
    lag, member, memory, moment, packet, partition, pause, rolling, stop, syscall, vanish,
};
use crate::{Ability, Kind, Lack, Spec, System};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};
use std::{collections::BTreeSet, fmt, str::FromStr};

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
            /// All faults, grouped by family.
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

            /// The ability that the cluster needs for the fault.
            pub fn needs(self) -> Option<Ability> {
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
            pub(super) async fn inject(self, scene: &mut Scene) -> Result<Option<Injection>, FaultError> {
                match self {
                    $(Fault::$kind $(($detail))? => <$definition>::inject(scene, detail!($($detail)?)).await,)*
                }
            }
        }

        /// The name on the command line, made from the family and the detail: `kill-leader`, `partition-ring`.
        impl fmt::Display for Fault {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let detail = match *self {
                    $(Fault::$kind $(($detail))? => detail!($($detail)?).word(),)*
                };
                write!(f, "{}-{detail}", self.family())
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
}

impl FromStr for Fault {
    type Err = UnknownFault;

    fn from_str(name: &str) -> std::result::Result<Fault, UnknownFault> {
        Fault::all().find(|fault| fault.to_string() == name).ok_or_else(|| UnknownFault(name.to_owned()))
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

/// Number of log entries between two images, whose files get their names by a rename.
const SNAPSHOT_COUNT: u64 = 100;

/// Configures a cluster so that these faults are possible, with adjustable disks and clocks if needed.
pub fn prepare(spec: &mut Spec, faults: impl IntoIterator<Item = Fault>) {
    let faults: Vec<Fault> = faults.into_iter().collect();
    let renames = |fault: &Fault| matches!(fault, Fault::Syscall(Call::FailedRename | Call::KillAtRename));
    // etcd renames a file when it is told to defragment.
    if matches!(spec.system, System::Assay { .. }) && faults.iter().any(renames) {
        spec.tuning.snapshot_count.get_or_insert(SNAPSHOT_COUNT);
    }
    for ability in faults.into_iter().filter_map(Fault::needs) {
        match ability {
            Ability::Disks | Ability::SlowDisks => spec.disks = true,
            Ability::TimeOfDay => spec.clocks = true,
            Ability::ClientLinks
            | Ability::Payload
            | Ability::Packets
            | Ability::Syscalls
            | Ability::Uptime => {}
        }
    }
}

/// A fault that a cluster does not support, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftOut {
    /// The fault.
    pub fault: Fault,
    /// The reason.
    pub lack: Lack,
}

/// The requested faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultSet {
    faults: BTreeSet<Fault>,
}

impl FaultSet {
    /// Every fault.
    pub fn all() -> FaultSet {
        FaultSet { faults: Fault::all().collect() }
    }

    /// Parses the value of `--faults`: faults, families, `all` or `none`, separated by commas.
    ///
    /// # Errors
    /// The first unknown name.
    pub fn parse(text: &str) -> std::result::Result<FaultSet, UnknownFault> {
        let mut faults = BTreeSet::new();
        for name in text.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let before = faults.len();
            let matches =
                |fault: &Fault| name == "all" || name == fault.family().name() || fault.to_string() == name;
            faults.extend(Fault::all().filter(matches));
            let known = name == "none" || faults.len() > before || Fault::all().any(|fault| matches(&fault));
            if !known {
                return Err(UnknownFault(name.to_owned()));
            }
        }
        Ok(FaultSet { faults })
    }

    /// Splits the faults into those for which `nodes` nodes suffice, and those that need more.
    pub fn for_nodes(self, nodes: usize) -> (FaultSet, Vec<Fault>) {
        let (fit, rest): (BTreeSet<_>, BTreeSet<_>) =
            self.faults.into_iter().partition(|fault| fault.nodes_min() <= nodes);
        (FaultSet { faults: fit }, rest.into_iter().collect())
    }

    /// Splits the faults into those that a cluster of this kind and system supports on this machine, and those that it
    /// does not. For a `netns` cluster, the process must have entered it.
    pub fn for_cluster(self, kind: Kind, system: &System) -> (FaultSet, Vec<LeftOut>) {
        // Each ability is checked at most once, and only if needed.
        let lacks: Vec<(Ability, Option<Lack>)> = Ability::ALL
            .into_iter()
            .filter(|ability| self.iter().any(|fault| fault.needs() == Some(*ability)))
            .map(|ability| (ability, ability.lack(kind, system)))
            .collect();
        let (mut possible, mut left_out) = (BTreeSet::new(), Vec::new());
        for fault in self.faults {
            let lack = lacks.iter().find(|(ability, _)| Some(*ability) == fault.needs());
            match lack.and_then(|(_, lack)| lack.clone()) {
                Some(lack) => left_out.push(LeftOut { fault, lack }),
                None => {
                    possible.insert(fault);
                }
            }
        }
        (FaultSet { faults: possible }, left_out)
    }

    /// The faults without those that compact the history.
    #[must_use]
    pub fn without_compaction(&self) -> FaultSet {
        FaultSet { faults: self.iter().filter(|fault| !fault.compacts()).collect() }
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.faults.is_empty()
    }

    /// The faults, in order.
    pub fn iter(&self) -> impl Iterator<Item = Fault> {
        self.faults.iter().copied()
    }

    /// The families of the faults, in order.
    pub fn families(&self) -> BTreeSet<Family> {
        self.iter().map(Fault::family).collect()
    }
}

impl FromIterator<Fault> for FaultSet {
    fn from_iter<I: IntoIterator<Item = Fault>>(faults: I) -> FaultSet {
        FaultSet { faults: faults.into_iter().collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_lead_to_faults_and_back() {
        for fault in Fault::all() {
            let set = FaultSet::parse(&fault.to_string()).expect("a fault's own name");
            assert_eq!(set.iter().collect::<Vec<_>>(), [fault]);
            assert_eq!(fault.to_string().parse(), Ok(fault));
        }
        let every = Fault::all().count();
        for (text, count, why) in [
            ("none", 0, "none is a name"),
            ("", 0, "nothing asked for"),
            ("kill", 13, "a family is all of it"),
            ("kill, kill-one", 13, "named twice is there once"),
            ("all", every, "all"),
        ] {
            assert_eq!(FaultSet::parse(text).expect(text).iter().count(), count, "{why}");
        }
        assert_eq!(FaultSet::all().families().len(), Family::ALL.len(), "no family without a fault");
    }

    #[test]
    fn an_unknown_name_is_answered_with_the_known_ones() {
        let error = FaultSet::parse("kill,earthquake").expect_err("no such fault");
        let text = error.to_string();
        assert!(text.contains("earthquake") && text.contains("partition-one-way"), "{text}");
    }

    #[test]
    fn small_cluster_leaves_out_unsuitable_faults() {
        let (possible, left_out) = FaultSet::parse("kill,partition").expect("known").for_nodes(3);
        assert_eq!(left_out, [Fault::Partition(Shape::Ring)]);
        assert!(possible.iter().all(|fault| fault.nodes_min() <= 3));
        let (alone, _) = FaultSet::all().for_nodes(1);
        assert!(!alone.families().contains(&Family::Partition) && alone.families().contains(&Family::Disk));
    }

    #[test]
    fn unsupported_faults_are_left_out_with_a_reason() {
        let asked = FaultSet::parse("kill-one,packet-delay,client-one").expect("known");
        let system = System::Etcd { dir: "/nowhere".into() };
        let (possible, left_out) = asked.for_cluster(Kind::Local, &system);
        assert_eq!(possible.iter().collect::<Vec<_>>(), [Fault::Kill(Target::One)]);
        assert_eq!(left_out.len(), 2);
        assert!(left_out.iter().all(|out| !out.lack.of_machine && out.lack.text.contains("--cluster netns")));
    }
}
