//! Finds out which needs a kind of hosts meets on this machine.

use crate::hosts::netns;
use crate::linux::{clocks, disk};
use crate::testbed::Need;
use crate::{Kind, Lack, virtual_time};
use std::path::Path;
use std::{env, fs};

impl Lack {
    /// The lack of hosts other than network namespaces. The remedy is `--cluster netns`
    /// only if this machine would accept that.
    pub fn of_namespaces(need: &str) -> Option<Lack> {
        match netns::available() {
            Ok(()) => Lack::always(format!("{need}; use --cluster netns")),
            Err(why) => Some(Lack { text: format!("{need}, but {why}"), of_machine: true }),
        }
    }

    /// Why hosts of this kind do not meet the need on this machine, whatever the nodes run. For `netns`, the process must
    /// have entered its namespaces.
    pub fn of_hosts(need: Need, kind: Kind) -> Option<Lack> {
        let never = |text: &str| Lack::always(text);
        let not_here = |text: String| Some(Lack { text, of_machine: true });
        match (need, kind) {
            (Need::SlowDisks, _) if virtual_time::is_chosen() => {
                never("virtual disks have no throttle; use syscall-slow-sync")
            }
            (Need::ClientPackets, _) => Lack::of_client_packets(Some(kind)),
            (Need::Names, _) => Lack::of_names(),
            _ if virtual_time::is_chosen() => None,
            (Need::ClientLinks, Kind::Netns | Kind::Compose) => None,
            (Need::ClientLinks, Kind::Local) => {
                Lack::of_namespaces("the links of clients need network namespaces")
            }
            (Need::Payload, Kind::Netns) => netns::payload_available().err().and_then(|error| {
                not_here(format!(
                    "iptables cannot match payload ({error}); it needs the kernel module xt_bpf"
                ))
            }),
            // The proxy supports it, and machines can work without it.
            (Need::Payload, Kind::Local | Kind::Compose) => None,
            (Need::Packets, Kind::Netns) => netns::packets_available().err().and_then(|error| {
                not_here(format!("the kernel hands out no packets ({error}); it needs NFQUEUE"))
            }),
            (Need::Packets, Kind::Local | Kind::Compose) => {
                Lack::of_namespaces("faults on packets and connections need network namespaces")
            }
            (Need::Syscalls, Kind::Netns | Kind::Local) => no_tracer().and_then(not_here),
            (Need::Syscalls, Kind::Compose) => {
                never("a tracer does not reach from one container into another; use --cluster netns or local")
            }
            (Need::Disks, Kind::Netns) => no_loop_devices().and_then(not_here),
            (Need::SlowDisks, Kind::Netns) => {
                no_loop_devices().or_else(disk::Throttle::lack).and_then(not_here)
            }
            (Need::Disks | Need::SlowDisks, Kind::Local | Kind::Compose) => {
                let lack = Lack::of_namespaces("disk faults need namespaces")?;
                if lack.of_machine { Some(lack) } else { never(&format!("{}, as root", lack.text)) }
            }
            (Need::TimeOfDay | Need::Uptime, Kind::Compose) => {
                never("clocks are set where the harness starts the processes; use --cluster netns or local")
            }
            (Need::TimeOfDay, Kind::Netns | Kind::Local) => no_libfaketime().and_then(not_here),
            (Need::Drift, _) => not_here("only virtual time can change the rate of a clock".to_owned()),
            (Need::Uptime, Kind::Netns | Kind::Local) => no_time_namespaces(kind),
            // The answer depends on the kind of store.
            (
                Need::Links
                | Need::DataFiles
                | Need::Leader
                | Need::LogFiles
                | Need::Members
                | Need::Spares
                | Need::Admin
                | Need::Upgrade
                | Need::Rollback
                | Need::Custom(_)
                | Need::Pods
                | Need::Backups
                | Need::Messages,
                _,
            ) => None,
        }
    }
}

/// The missing requirement for attaching a tracer to a node's process, if any.
fn no_tracer() -> Option<String> {
    if !crate::testbed::HAS_OWN_TRACER && !on_path("strace") {
        return Some("there is no program `strace`; run `sudo apt-get install strace`".into());
    }
    // With 0 and 1, a process may trace its own user's processes or its descendants. Our nodes are not descendants of
    // the tracer.
    let scope = fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").unwrap_or_default();
    let powerful = nix::unistd::geteuid().is_root();
    match scope.trim() {
        "" | "0" => None,
        "3" => Some("tracing is disabled (kernel.yama.ptrace_scope is 3)".into()),
        _ if powerful => None,
        scope => Some(format!(
            "a tracer may not attach to processes (kernel.yama.ptrace_scope is {scope}); run \
             `sudo sysctl -w kernel.yama.ptrace_scope=0`"
        )),
    }
}

/// The missing requirement for changing a server's time of day, if any.
fn no_libfaketime() -> Option<String> {
    clocks::library()
        .is_none()
        .then(|| "there is no libfaketime; run `sudo apt-get install libfaketime`".into())
}

/// The missing requirement for processes with their own uptime, if any.
fn no_time_namespaces(kind: Kind) -> Option<Lack> {
    if !Path::new("/proc/self/timens_offsets").exists() {
        return Some(Lack {
            text: "the kernel has no time namespaces (CONFIG_TIME_NS)".into(),
            of_machine: true,
        });
    }
    // In a `netns` cluster, the process is root of its user namespace.
    let powerful = kind == Kind::Netns || nix::unistd::geteuid().is_root();
    if powerful {
        None
    } else {
        Lack::of_namespaces("without root, a jump of the uptime needs user namespaces")
    }
}

/// The missing requirement for nodes with their own disks, if any.
pub fn no_loop_devices() -> Option<String> {
    // All user ids are mapped to themselves, so this is the machine's real root.
    let map = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    let own: Vec<&str> = map.split_whitespace().collect();
    if !nix::unistd::geteuid().is_root() || own != ["0", "0", "4294967295"] {
        return Some("disk faults need root; run the command with `sudo`".into());
    }
    no_disks_for_root()
}

/// The same for a process that has root.
pub fn no_disks_for_root() -> Option<String> {
    for (program, package) in [("mkfs.ext4", "e2fsprogs"), ("mount", "mount"), ("umount", "mount")] {
        if !on_path(program) {
            return Some(format!("there is no program `{program}`; run `sudo apt-get install {package}`"));
        }
    }
    if !Path::new("/dev/loop-control").exists() {
        return Some("the kernel has no loop devices; run `sudo modprobe loop`".into());
    }
    None
}

pub fn on_path(program: &str) -> bool {
    env::split_paths(&crate::linux::tool::tool_path()).any(|folder| folder.join(program).is_file())
}
