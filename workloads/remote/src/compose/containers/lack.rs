//! What containers cannot do.

use super::super::daemon;
use super::super::images::Image;
use cluster::Kind;
use cluster::Lack;
use cluster::hosts::preflight::{no_disks_for_root, no_loop_devices, on_path};
use cluster::linux::disk::Throttle;
use cluster::linux::tool::tool_path;
use cluster::testbed::Need;
use std::path::Path;
use std::process::{Command, Stdio};

const OUTSIDE: &str = "Assay runs in a container, and cannot enter those of the docker daemon outside";

pub(super) fn lack(need: Need) -> Option<Lack> {
    let never = |text: &str| Some(Lack { text: text.to_owned(), of_machine: false });
    let not_here = |text: String| Lack { text, of_machine: true };
    match need {
        Need::Links | Need::ClientLinks => no_iptables().map(not_here),
        Need::Payload
        | Need::Packets
        | Need::DataFiles
        | Need::Disks
        | Need::SlowDisks
        | Need::Syscalls
        | Need::TimeOfDay
            if daemon::is_outside() =>
        {
            Some(not_here(format!("{OUTSIDE}; run Assay on the daemon's machine")))
        }
        Need::Payload | Need::Packets if !daemon::can_enter() => {
            Some(not_here("only root can look at the packets of containers; use sudo".to_owned()))
        }
        Need::Payload => no_iptables().or_else(no_payload).map(not_here),
        Need::Packets => no_iptables().map(not_here).or_else(|| Lack::of_hosts(need, Kind::Netns)),
        Need::DataFiles | Need::Disks => no_disks().map(not_here),
        Need::SlowDisks if !Path::new("/sys/fs/cgroup/blkio").exists() => Some(not_here(
            "with cgroup v2, a process cannot be throttled without leaving its container".to_owned(),
        )),
        Need::SlowDisks => no_loop_devices().or_else(Throttle::lack).map(not_here),
        Need::Syscalls if !daemon::can_signal() => {
            Some(not_here("only root can trace the processes of containers; use sudo".to_owned()))
        }
        Need::Syscalls | Need::TimeOfDay => Lack::of_hosts(need, Kind::Local),
        Need::Drift | Need::Uptime => never(
            "containers share the monotonic clock of this machine; use a system file with --cluster netns or local",
        ),
        Need::Names => None,
        Need::ClientPackets => Lack::of_client_packets(None),
        Need::Messages => never("only a --program has single messages"),
        Need::Pods => never("only the pods of a --statefulset can be deleted"),
        // These are up to the store.
        Need::Leader
        | Need::LogFiles
        | Need::Members
        | Need::Spares
        | Need::Admin
        | Need::Backups
        | Need::Upgrade
        | Need::Rollback
        | Need::Custom(_) => None,
    }
}

fn succeeds(command: &mut Command) -> bool {
    let status = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status();
    status.is_ok_and(|status| status.success())
}

fn no_iptables() -> Option<String> {
    let lacks =
        |program: &str| (!on_path(program)).then(|| format!("there is no program `{program}`; install it"));
    if daemon::can_enter() {
        return lacks("iptables");
    }
    if let Some(image) = Image::named_helper() {
        return (!succeeds(Command::new("docker").args(["image", "inspect", &image])))
            .then(|| format!("the image {image} of HARNESS_IMAGE is not here; run `docker pull {image}`"));
    }
    // Only a helper can look at the programs of another machine. Without them, the fault has no proof.
    if daemon::is_outside() { None } else { lacks("iptables").or_else(|| lacks("bash")) }
}

fn no_disks() -> Option<String> {
    if !daemon::lends_root() {
        return no_loop_devices();
    }
    no_disks_for_root().or_else(|| {
        (!on_path("nsenter")).then(|| "there is no program `nsenter`; install util-linux".to_owned())
    })
}

/// Tries a rule in a new network namespace, which ends with the command.
fn no_payload() -> Option<String> {
    let rule = ["iptables", "-w", "-A", "INPUT", "-m", "bpf", "--bytecode", "1,6 0 0 0"];
    (!succeeds(Command::new("unshare").env("PATH", tool_path()).arg("--net").args(rule)))
        .then(|| "iptables cannot match payload; it needs the kernel module xt_bpf".to_owned())
}
