//! The faults that a cluster of etcd or of our server can have.

use crate::faults::{Call, CrashPoint, Family, Fault, Shape, Switch};
use crate::linux::clocks;
use crate::testbed::{Need, SPARES};
use crate::{Kind, Lack, Spec, System, virtual_time};

/// Number of log entries between two images, whose files get their names by a rename.
const SNAPSHOT_COUNT: u64 = 100;

/// The families that etcd promises to survive. It may serve the contents of a damaged file.
const PROMISED: [Family; 14] = [
    Family::Kill,
    Family::Stop,
    Family::Pause,
    Family::Vanish,
    Family::Partition,
    Family::Client,
    Family::Packet,
    Family::Syscall,
    Family::Disk,
    Family::Cpu,
    Family::Memory,
    Family::Clock,
    Family::Member,
    Family::Admin,
];

/// For a store with etcd's API, `all`, `clock` and `syscall` stand only for the faults of its promise. That has a failed sync, but no drift
/// and no failed read. `partition` stands for the cuts that all hosts have. A rollback is tried only if it is named.
pub fn fault_names(name: &str) -> Option<Vec<Fault>> {
    let families: &[Family] = match name {
        "all" => &PROMISED,
        "clock" => &[Family::Clock],
        "syscall" => &[Family::Syscall],
        "partition" => return Some(Shape::ALL.iter().copied().map(Fault::Partition).collect()),
        "upgrade" => return Some(vec![Fault::Upgrade(Switch::Rolling)]),
        _ => return None,
    };
    let is_promised = |fault: &Fault| {
        families.contains(&fault.family())
            && !fault.needs().iter().any(|need| matches!(need, Need::Drift | Need::Names))
            && (!fault.needs_own_promise() || *fault == Fault::Syscall(Call::FailedSync))
    };
    Some(Fault::all().filter(is_promised).collect())
}

/// Why a cluster cannot meet a need on this machine. For a `netns` cluster, the process must have entered its namespaces.
pub fn lack(need: Need, kind: Kind, system: &System, upgrades: bool) -> Option<Lack> {
    match need {
        Need::TimeOfDay if !virtual_time::is_chosen() => lack_of_time_of_day(kind, system),
        Need::Drift => {
            Lack::always("this store promises no drift, since the leader's clock measures its leases")
        }
        Need::DataFiles if kind == Kind::Compose => {
            Lack::always("the data of containers is out of reach; use --cluster netns or local")
        }
        Need::Upgrade if !upgrades => Lack::always("name the older version with --upgrade-from"),
        Need::Spares if kind == Kind::Compose => Lack::always(
            "these containers are a fixed number; use --cluster netns or local, or a system file with `image`",
        ),
        Need::Custom(_) => Lack::always("faults of your own need a system file"),
        Need::Messages => {
            Lack::always("only a --program has single messages; servers get the faults `packet`")
        }
        Need::ClientLinks
        | Need::Payload
        | Need::Packets
        | Need::Syscalls
        | Need::Disks
        | Need::SlowDisks
        | Need::TimeOfDay
        | Need::Uptime
        | Need::Names
        | Need::ClientPackets => Lack::of_hosts(need, kind),
        Need::Backups => Lack::always("backups need a system file; `assay init --store NAME` writes one"),
        Need::Pods => Lack::always("only the pods of a --statefulset can be deleted"),
        Need::Links
        | Need::DataFiles
        | Need::Leader
        | Need::LogFiles
        | Need::Members
        | Need::Spares
        | Need::Admin
        | Need::Upgrade
        | Need::Rollback => None,
    }
}

fn lack_of_time_of_day(kind: Kind, system: &System) -> Option<Lack> {
    match system {
        System::Etcd { .. } if kind != Kind::Compose => {
            Lack::always("libfaketime does not reach a program in Go, such as etcd; use clock-monotonic")
        }
        System::Etcd { .. } => Lack::of_hosts(Need::TimeOfDay, kind),
        System::Assay { .. } => Lack::of_hosts(Need::TimeOfDay, kind).or_else(|| {
            let text = "this program is linked statically, which libfaketime does not reach".to_owned();
            (!clocks::is_dynamic()).then_some(Lack { text, of_machine: true })
        }),
    }
}

/// Configures a cluster so that these faults are possible, with adjustable disks and clocks if needed.
pub fn prepare(spec: &mut Spec, faults: impl IntoIterator<Item = Fault>) {
    for fault in faults {
        let needs_images = matches!(
            fault,
            Fault::Syscall(Call::FailedRename | Call::KillAtRename | Call::KillAtUnlink | Call::KillAtCreate)
                | Fault::PowerLossAt(CrashPoint::Rename | CrashPoint::Unlink | CrashPoint::Create)
        );
        // etcd renames a file when it is told to defragment.
        if needs_images && matches!(spec.system, System::Assay { .. }) {
            spec.tuning.snapshot_count.get_or_insert(SNAPSHOT_COUNT);
        }
        if fault.needs().contains(&Need::Spares) {
            spec.spares = SPARES;
        }
        spec.disks |= fault.needs_disks();
        spec.clocks |= fault.needs().contains(&Need::TimeOfDay);
    }
}
