//! The owner (a process) of containers, networks and volumes.

use cluster::ClusterError;
use cluster::linux::proc;
use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use std::{fs, io};

/// A process that created containers, identified by the machine's boot id, the pid namespace, the process id and the
/// start time. Together these are unique, even if a process id is reused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Owner {
    boot: String,
    namespace: String,
    pid: u32,
    start_ticks: u64,
}

impl Owner {
    /// This process.
    pub(super) fn own() -> Result<Owner, ClusterError> {
        Owner::of(std::process::id())
    }

    /// A living process of this pid namespace.
    pub(super) fn of(pid: u32) -> Result<Owner, ClusterError> {
        let read = || -> io::Result<Owner> {
            Ok(Owner {
                boot: fs::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned(),
                namespace: fs::read_link("/proc/self/ns/pid")?.to_string_lossy().into_owned(),
                pid,
                start_ticks: start_ticks(pid).ok_or_else(|| io::Error::other("no start time"))?,
            })
        };
        read().map_err(ClusterError::io("reading /proc"))
    }

    /// Value of the owner label.
    pub(super) fn label(&self) -> String {
        format!("{}/{}/{}/{}", self.boot, self.namespace, self.pid, self.start_ticks)
    }

    pub(super) fn parse(label: &str) -> Option<Owner> {
        let mut parts = label.split('/');
        let owner = Owner {
            boot: parts.next()?.to_owned(),
            namespace: parts.next()?.to_owned(),
            pid: parts.next()?.parse().ok()?,
            start_ticks: parts.next()?.parse().ok()?,
        };
        parts.next().is_none().then_some(owner)
    }

    /// Whether the process has definitely ended. The daemon and its containers are on this machine, so another boot id
    /// means an earlier boot. Nothing is certain for a pid namespace that is not visible here.
    pub(super) fn is_gone(&self, own: &Owner) -> bool {
        // With `hidepid`, /proc lacks the processes of other users.
        let is_hidden = kill(Pid::from_raw(self.pid as i32), None) == Err(Errno::EPERM);
        let has_ended = start_ticks(self.pid).map_or(!is_hidden, |ticks| ticks != self.start_ticks);
        self.boot != own.boot || self.namespace == own.namespace && has_ended
    }
}

/// Start time of a process in ticks since the boot; `None` if no process has this id, or if it is a zombie.
fn start_ticks(pid: u32) -> Option<u64> {
    proc::stat(pid).filter(|stat| !matches!(stat.state, 'Z' | 'X')).map(|stat| stat.starttime)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_is_gone_only_when_that_is_sure() {
        let own = Owner::own().unwrap();
        assert_eq!(Owner::parse(&own.label()), Some(own.clone()));
        assert!(!own.is_gone(&own), "this process is there");
        let other = Owner { start_ticks: own.start_ticks + 1, ..own.clone() };
        assert!(other.is_gone(&own), "its id belongs to another process now");
        assert!(Owner { boot: "earlier".into(), ..own.clone() }.is_gone(&own), "it ended with its boot");
        assert!(!Owner { namespace: "pid:[1]".into(), ..other }.is_gone(&own), "not to be seen from here");
        for label in ["compose", "", "a/b/c/d", "a/b/1/2/3"] {
            assert_eq!(Owner::parse(label), None, "{label}");
        }
    }

    #[test]
    fn zombie_process_counts_as_gone() {
        let mut child = std::process::Command::new("true").spawn().unwrap();
        let pid = child.id();
        let begin = std::time::Instant::now();
        while start_ticks(pid).is_some() {
            assert!(begin.elapsed().as_secs() < 30, "`true` does not end");
            std::thread::yield_now();
        }
        child.wait().unwrap();
        assert_eq!(start_ticks(pid), None);
    }
}
