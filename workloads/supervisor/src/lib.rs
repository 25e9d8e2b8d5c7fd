//! Runs a tree of unchanged Linux programs on virtual time. A seed decides the clock, all randomness and the order of threads.
//!
//! A part of the program `assay`, and not meant to be used alone. It knows nothing of stores or checks. The supervised command
//! divides its processes into hosts, and breaks their links, disks and clocks, through `Request`s.
#![cfg(target_os = "linux")]
#![cfg_attr(not(target_arch = "x86_64"), expect(dead_code, reason = "only the machine answers requests"))]

#[cfg(target_arch = "x86_64")]
mod crash_point;
#[cfg(target_arch = "x86_64")]
mod failpoint;
mod job;
#[cfg(target_arch = "x86_64")]
mod kernel;
#[cfg(target_arch = "x86_64")]
mod machine;
mod plant;
mod request;
mod trace;
mod untrapped;

pub use job::DiskModel;
pub use job::Job;
pub use job::Outcome;
pub use job::Stopped;
pub use request::Action;
pub use request::Counts;
pub use request::DiskState;
pub use request::Effect;
pub use request::Failpoint;
pub use request::Host;
pub use request::PROBE_PORT;
pub use request::Request;
pub use request::Rule;
pub use request::is_supervised;
use std::io;
use std::path::Path;
use std::process::Command;
pub use trace::Event;
pub use trace::first_difference;
pub use untrapped::Untrapped;

/// Runs `command` until it ends. The caller must have a single thread, and be root in pid and network namespaces of its own,
/// which end with it.
///
/// # Errors
/// If the kernel refuses to trace, or a program cannot run on virtual time. The text has the cause and the remedy.
pub fn supervise(job: &Job, command: Command) -> io::Result<Outcome> {
    #[cfg(target_arch = "x86_64")]
    return machine::Machine::start(job, command)?.run(job);
    #[cfg(not(target_arch = "x86_64"))]
    {
        drop((job, command));
        Err(io::Error::other(format!("it needs an x86-64 processor, not {}", std::env::consts::ARCH)))
    }
}

/// A command that attaches to running processes on real time, and kills or holds the one that makes the call of the failpoint. It
/// writes that call to the file `report`. It has attached when it has been spawned, and SIGTERM detaches it. `None` on other processors
/// than x86-64.
pub fn crash_point(failpoint: &Failpoint, pids: &[u32], report: &Path) -> Option<Command> {
    let pids: Vec<i32> = pids.iter().map(|pid| pid.cast_signed()).collect();
    #[cfg(target_arch = "x86_64")]
    return Some(crash_point::command(failpoint.clone(), pids, report.to_owned()));
    #[cfg(not(target_arch = "x86_64"))]
    {
        drop((failpoint, pids, report));
        None
    }
}
