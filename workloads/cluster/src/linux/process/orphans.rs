//! Finds what a harness has left on this machine, if it was killed together with the shells that clean up after it.

use super::tree::to_pid;
use super::watchdog::MARK;
use crate::linux::proc;
use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use std::fs;

/// Whether the harness with this mark has ended. A process that is younger than `ticks` has only got the same id.
pub fn has_ended(mark: &str, ticks: u64) -> bool {
    let [pid, time, _] = mark.splitn(3, '-').collect::<Vec<_>>()[..] else { return false };
    let (Ok(pid @ 1..), Ok(_)) = (pid.parse(), u128::from_str_radix(time, 16)) else { return false };
    let pid = Pid::from_raw(pid);
    // `/proc` may hide the processes of other users.
    kill(pid, None) == Err(Errno::ESRCH)
        || proc::stat(pid).is_some_and(|stat| stat.state == 'Z' || stat.starttime > ticks)
}

/// The servers, adapters and scripts whose harness has ended. In another pid namespace, a mark names another process.
pub fn orphans() -> Vec<Pid> {
    let own = fs::read_link("/proc/self/ns/pid").ok();
    let is_orphan = |pid: Pid| {
        let mark = proc::variable(pid, MARK)?;
        Some(
            fs::read_link(format!("/proc/{pid}/ns/pid")).ok() == own
                && has_ended(&mark, proc::stat(pid)?.starttime),
        )
    };
    proc::pids()
        .into_iter()
        .map(to_pid)
        .filter(|pid| *pid != Pid::this() && is_orphan(*pid) == Some(true))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;
    use std::process::{Command, Stdio};

    #[test]
    fn only_a_process_of_an_ended_harness_is_an_orphan() {
        for (harness, is_orphan) in [(Pid::this().as_raw(), false), (i32::MAX, true)] {
            let mut command = Command::new("sh");
            command.args(["-c", "echo; read _"]).env(MARK, format!("{harness}-5f3a-0"));
            let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            server.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
            assert_eq!(orphans().contains(&Pid::from_raw(server.id().cast_signed())), is_orphan);
            server.wait().unwrap();
        }
    }
}
