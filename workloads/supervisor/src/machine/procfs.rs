//! Replaces the files of `/proc` and `/sys` that tell real times or the load of the machine. Source: proc(5).

use super::calls::MEMORY;
use super::clock::ZEROS;
use super::state::{Call, Machine, Step};
use crate::Host;
use crate::kernel::sys::{Pid, fail};
use crate::kernel::time::SECOND;
use crate::kernel::tracee::Tracee;
use nix::libc;
use rand::RngExt;
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Runtimes size their heaps by the control group's free memory. The JVM looks for other JVMs in `/tmp`.
const HIDDEN: [&str; 7] = [
    "/tmp/hsperfdata_",
    "/sys/fs/cgroup",
    "/proc/cgroups",
    "/proc/pressure",
    "/proc/vmstat",
    "/proc/diskstats",
    "/proc/sys/fs/file-nr",
];
/// The starts of the lines of `status` and `cpuinfo` that differ between runs.
const VOLATILE: [&str; 10] = [
    "VmRSS",
    "VmHWM",
    "VmPTE",
    "VmSwap",
    "Rss",
    "SigQ",
    "Cpus_allowed",
    "voluntary",
    "nonvoluntary",
    "cpu MHz",
];

fn without_volatile(text: &str) -> String {
    let steady = |line: &str| match line.split_once(':') {
        Some((name, _)) if VOLATILE.iter().any(|start| name.starts_with(start)) => {
            format!("{name}:\t1{}\n", if line.ends_with("kB") { " kB" } else { "" })
        }
        _ => format!("{line}\n"),
    };
    text.lines().map(steady).collect()
}

impl Machine {
    pub(crate) fn open_existing(&mut self, call: &Call, path: &Path, flags: i32) -> io::Result<Step> {
        let path = path.to_str().unwrap_or_default();
        if HIDDEN.iter().any(|hidden| path.starts_with(hidden)) {
            return fail(libc::ENOENT);
        }
        let Some(text) = path.strip_prefix("/proc/").and_then(|name| self.proc_text(call, name)) else {
            return Ok(Step::Pass);
        };
        let flags = if flags & libc::O_CLOEXEC == 0 { 0 } else { libc::MFD_CLOEXEC };
        let descriptor = self.substitute(call, libc::SYS_memfd_create, &[ZEROS, flags.into()])?;
        self.file(call.pid, descriptor)?.write_all_at(text.as_bytes(), 0)?;
        Ok(Step::Return(descriptor as i64))
    }

    fn proc_text(&mut self, call: &Call, name: &str) -> Option<String> {
        Some(match name {
            "loadavg" => "0.00 0.00 0.00 1/1 1\n".to_owned(),
            "uptime" => format!("{}.00 0.00\n", self.clock.read(libc::CLOCK_BOOTTIME) / SECOND),
            "stat" => format!("cpu {0}\ncpu0{0}\nbtime 0\n", " 0".repeat(10)),
            "cpuinfo" => without_volatile(&std::fs::read_to_string("/proc/cpuinfo").ok()?),
            "meminfo" => {
                let unused = ["Buffers", "Cached", "SwapTotal", "SwapFree"]
                    .map(|name| format!("{name}: 0 kB\n"))
                    .concat();
                format!(
                    "MemTotal: {} kB\nMemFree: {1} kB\nMemAvailable: {1} kB\n{unused}",
                    MEMORY >> 10,
                    MEMORY >> 11
                )
            }
            "sys/kernel/random/boot_id" => "00000000-0000-4000-8000-000000000000\n".to_owned(),
            "sys/kernel/random/uuid" => {
                let hex = format!("{:032x}", self.entropy.random::<u128>());
                format!("{}-{}-4{}-8{}-{}\n", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
            }
            _ if name.ends_with("net/tcp") || name.ends_with("net/tcp6") => {
                let owner = name.split('/').next()?.parse().ok().and_then(|pid| self.threads.get(&pid));
                self.tcp_table(owner.map_or(call.host, |thread| thread.host), name.ends_with('6'))
            }
            _ => {
                let (folder, file) = name.rsplit_once('/')?;
                let tid = match folder.rsplit('/').next()? {
                    "self" => call.pid,
                    "thread-self" => call.tid,
                    number => number.parse().ok()?,
                };
                match file {
                    "stat" => self.process_stat(tid)?,
                    "status" => Some(without_volatile(&Tracee(tid).proc_file(file)))
                        .filter(|text| !text.is_empty())?,
                    "statm" => "1 1 1 1 0 1 0\n".to_owned(),
                    "smaps" | "smaps_rollup" | "io" | "schedstat" | "cgroup" => String::new(),
                    _ => return None,
                }
            }
        })
    }

    /// Only the listeners. An address is in words of the machine's byte order.
    fn tcp_table(&mut self, host: Host, is_v6: bool) -> String {
        let mut table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n".to_owned();
        let listeners =
            self.network.ports.listeners(host).into_iter().filter(|(_, address)| address.is_ipv6() == is_v6);
        for (line, (inode, address)) in listeners.enumerate() {
            let octets = match address.ip() {
                IpAddr::V4(ip) => ip.octets().to_vec(),
                IpAddr::V6(ip) => ip.octets().to_vec(),
            };
            let ip: String = octets
                .as_chunks()
                .0
                .iter()
                .map(|word| format!("{:08X}", u32::from_ne_bytes(*word)))
                .collect();
            let any = "0".repeat(ip.len());
            let port = address.port();
            table += &format!(
                "{line:4}: {ip}:{port:04X} {any}:0000 0A 00000000:00000000 00:00000000 00000000     0        0 {inode}\n"
            );
        }
        table
    }

    /// The kernel would give every traced thread the state `t`.
    fn process_stat(&self, tid: Pid) -> Option<String> {
        let real = Tracee(tid).proc_file("stat");
        let (name, rest) = real.trim_end().rsplit_once(") ")?;
        let field = |(number, value): (u32, _)| match number {
            3 if value == "Z" => value,
            3 if self.threads.get(&tid).is_some_and(|thread| thread.is_paused) => "T",
            3 => "S",
            // Parent, group, session, threads, and the addresses of code and stack.
            4..=6 | 20 | 26..=28 => value,
            // Of the flags, only that of a fork without a program of its own: `PF_FORKNOEXEC`.
            9 if str::parse::<u32>(value).is_ok_and(|flags| flags & 0x40 != 0) => "64",
            _ => "0",
        };
        Some(format!("{name}) {}\n", Vec::from_iter((3..).zip(rest.split(' ')).map(field)).join(" ")))
    }
}
