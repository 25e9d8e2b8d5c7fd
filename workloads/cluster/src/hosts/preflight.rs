//! Finds out which abilities this machine gives to a kind of cluster.

use crate::hosts::netns;
use crate::linux::{clocks, disk};
use crate::{Ability, Kind, Lack, System, virtual_time};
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
}

impl Ability {
    /// Why a cluster of this kind and system lacks the ability on this machine; `None` if it has the ability. For a
    /// `netns` cluster, the process must have entered its namespaces.
    pub fn lack(self, kind: Kind, system: &System) -> Option<Lack> {
        match (self, system) {
            _ if virtual_time::is_chosen() => self.lack_of_hosts(kind),
            (Ability::TimeOfDay, System::Etcd { .. }) if kind != Kind::Compose => {
                Lack::always("libfaketime does not reach a program in Go, such as etcd; clock-monotonic does")
            }
            (Ability::TimeOfDay, System::Assay { .. }) => self.lack_of_hosts(kind).or_else(|| {
                let text = "this program is linked statically, which libfaketime does not reach".to_owned();
                (!clocks::is_dynamic()).then_some(Lack { text, of_machine: true })
            }),
            _ => self.lack_of_hosts(kind),
        }
    }

    /// The same whatever the nodes run.
    pub fn lack_of_hosts(self, kind: Kind) -> Option<Lack> {
        let never = |text: &str| Lack::always(text);
        let not_here = |text: String| Some(Lack { text, of_machine: true });
        match (self, kind) {
            (Ability::SlowDisks, _) if virtual_time::is_chosen() => {
                never("virtual disks have no throttle; use syscall-slow-sync")
            }
            _ if virtual_time::is_chosen() => None,
            (Ability::ClientLinks, Kind::Netns | Kind::Compose) => None,
            (Ability::ClientLinks, Kind::Local) => {
                Lack::of_namespaces("the links of clients need network namespaces")
            }
            (Ability::Payload, Kind::Netns) => netns::payload_available().err().and_then(|error| {
                not_here(format!(
                    "iptables cannot match payload ({error}); it needs the kernel module xt_bpf"
                ))
            }),
            // The proxy supports it, and machines can work without it.
            (Ability::Payload, Kind::Local | Kind::Compose) => None,
            (Ability::Packets, Kind::Netns) => netns::packets_available().err().and_then(|error| {
                not_here(format!("the kernel hands out no packets ({error}); it needs NFQUEUE"))
            }),
            (Ability::Packets, Kind::Local | Kind::Compose) => {
                Lack::of_namespaces("packet faults need network namespaces")
            }
            (Ability::Syscalls, Kind::Netns | Kind::Local) => no_strace().and_then(not_here),
            (Ability::Syscalls, Kind::Compose) => {
                never("strace does not reach into containers; use --cluster netns or local")
            }
            (Ability::Disks, Kind::Netns) => no_loop_devices().and_then(not_here),
            (Ability::SlowDisks, Kind::Netns) => {
                no_loop_devices().or_else(disk::Throttle::lack).and_then(not_here)
            }
            (Ability::Disks | Ability::SlowDisks, Kind::Local | Kind::Compose) => {
                let lack = Lack::of_namespaces("disk faults need namespaces")?;
                if lack.of_machine { Some(lack) } else { never(&format!("{}, as root", lack.text)) }
            }
            (Ability::TimeOfDay | Ability::Uptime, Kind::Compose) => {
                never("clocks are set where the harness starts the processes; use --cluster netns or local")
            }
            (Ability::TimeOfDay, Kind::Netns | Kind::Local) => no_libfaketime().and_then(not_here),
            (Ability::Uptime, Kind::Netns | Kind::Local) => no_time_namespaces(kind),
        }
    }
}

/// The missing requirement for attaching strace to a node's process, if any.
fn no_strace() -> Option<String> {
    if !on_path("strace") {
        return Some("there is no program `strace`; run `sudo apt-get install strace`".into());
    }
    // With 0 and 1, a process may trace its own user's processes or its descendants. Our nodes are not descendants of
    // strace.
    let scope = fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").unwrap_or_default();
    let powerful = nix::unistd::geteuid().is_root();
    match scope.trim() {
        "" | "0" => None,
        "3" => Some("tracing is disabled (kernel.yama.ptrace_scope is 3)".into()),
        _ if powerful => None,
        scope => Some(format!(
            "strace may not attach to processes (kernel.yama.ptrace_scope is {scope}); run \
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
pub(crate) fn no_loop_devices() -> Option<String> {
    for (program, package) in [("mkfs.ext4", "e2fsprogs"), ("mount", "mount"), ("umount", "mount")] {
        if !on_path(program) {
            return Some(format!("there is no program `{program}`; run `sudo apt-get install {package}`"));
        }
    }
    // All user ids are mapped to themselves, so this is the machine's real root.
    let map = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    let own: Vec<&str> = map.split_whitespace().collect();
    if !nix::unistd::geteuid().is_root() || own != ["0", "0", "4294967295"] {
        return Some("disk faults need root; run the command with `sudo`".into());
    }
    if !Path::new("/dev/loop-control").exists() {
        return Some("the kernel has no loop devices; run `sudo modprobe loop`".into());
    }
    None
}

pub(crate) fn on_path(program: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    let usual = ["/usr/sbin", "/sbin"].map(std::path::PathBuf::from);
    env::split_paths(&path).chain(usual).any(|folder| folder.join(program).is_file())
}
