//! The process of a node.

use super::{ClusterError, Node};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use serde::Serialize;
use std::{
    fs::{self, OpenOptions},
    io::{self, Read, Seek, SeekFrom, Write},
    process::{Command, Stdio},
    time::{Duration, Instant},
};
use tokio::{
    process::Child,
    time::{sleep, timeout},
};

/// Time limit for a signal to take effect.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(5);

/// Time limit for a process to end after SIGTERM. A leader may transfer its leadership first.
const TERMINATE_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limit for the kernel to remove a killed process that waits for a disk, before a new one starts.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum size of a log excerpt in an error.
const LOG_TAIL_LINES: usize = 20;
const LOG_TAIL_BYTES: u64 = 64 * 1024;

/// The process of a node, running or not.
#[derive(Debug, Default)]
pub(super) struct Process {
    child: Option<Child>,
    /// Process id of the current child, or of the last one.
    pid: u32,
    paused: bool,
    /// Whether it was killed, but the kernel has not removed it yet.
    killed: bool,
    starts: u32,
    /// Whether the end of the current child is already in `crashes`.
    noted: bool,
    crashes: Vec<Crash>,
    /// Whether a fault is about to make the process end by itself.
    end_expected: bool,
    /// How the process ended after that.
    expected_end: Option<Ended>,
}

impl Process {
    /// Starts the process, unless it already runs. Its output is appended to the node's log, after a line with the
    /// number of the start.
    pub(super) async fn start<F: Future<Output = io::Result<Child>>>(
        &mut self,
        node: &Node,
        command: impl FnOnce() -> Result<Command, ClusterError>,
        spawn: impl FnOnce(Command) -> F,
    ) -> Result<u32, ClusterError> {
        if self.killed {
            self.wait_for_end(node, RELEASE_TIMEOUT).await?;
        }
        if let ProcessState::Running { pid } | ProcessState::Paused { pid } = self.state() {
            // The expected end did not happen, and is no longer expected.
            self.end_expected = false;
            return Ok(pid);
        }
        self.note_crash(node);
        let mut command = command()?;
        let opening = || ClusterError::io(format!("opening {}", node.log.display()));
        let mut log = OpenOptions::new().create(true).append(true).open(&node.log).map_err(opening())?;
        self.starts += 1;
        writeln!(log, "--- start {} of {}: {}", self.starts, node.name, line(&command)).map_err(opening())?;
        let errors = log.try_clone().map_err(opening())?;
        command.stdin(Stdio::null()).stdout(log).stderr(errors);
        let program = command.get_program().to_owned();
        let child = spawn(command).await.map_err(|e| ClusterError::Program {
            program: program.into(),
            message: format!("cannot be run: {e}"),
            remedy: "see that the file is there and may be executed".to_owned(),
        })?;
        let pid = child.id().expect("a child that was never waited for has its id");
        self.child = Some(child);
        self.paused = false;
        self.noted = false;
        self.end_expected = false;
        self.expected_end = None;
        self.pid = pid;
        Ok(pid)
    }

    /// All unexpected ends of the process.
    pub(super) fn crashes(&mut self, node: &Node) -> Vec<Crash> {
        self.note_crash(node);
        self.crashes.clone()
    }

    fn note_crash(&mut self, node: &Node) {
        if let ProcessState::Exited { status } = self.state()
            && !self.noted
        {
            self.noted = true;
            self.crashes.push(Crash { node: node.name.clone(), status, log_tail: Process::log_tail(node) });
        }
    }

    /// State of the process. Also records a crash.
    pub(super) fn state(&mut self) -> ProcessState {
        let Some(child) = &mut self.child else { return ProcessState::Killed };
        match child.try_wait() {
            Ok(None) => {
                let pid = child.id().expect("a child that has not ended has its id");
                if self.paused { ProcessState::Paused { pid } } else { ProcessState::Running { pid } }
            }
            Ok(Some(status)) if self.end_expected || self.killed => {
                self.expected_end = Some(Ended { pid: self.pid, status: status.to_string() });
                self.gone();
                ProcessState::Killed
            }
            Ok(Some(status)) => ProcessState::Exited { status: status.to_string() },
            Err(e) => ProcessState::Exited { status: format!("cannot be waited for: {e}") },
        }
    }

    /// Until the next start, an end of the process is no crash.
    pub(super) fn expect_end(&mut self) {
        self.end_expected = true;
    }

    /// How the process ended, if its end was expected.
    pub(super) fn expected_end(&mut self) -> Option<Ended> {
        self.state();
        self.expected_end.clone()
    }

    /// Ends the process with SIGKILL, and waits until it has ended.
    pub(super) async fn kill(&mut self, node: &Node) -> Result<Option<Ended>, ClusterError> {
        self.end(node, Signal::SIGKILL, SIGNAL_TIMEOUT).await
    }

    /// Ends the process with SIGTERM, and waits until it has ended.
    pub(super) async fn terminate(&mut self, node: &Node) -> Result<Option<Ended>, ClusterError> {
        self.end(node, Signal::SIGTERM, TERMINATE_TIMEOUT).await
    }

    async fn end(
        &mut self,
        node: &Node,
        by: Signal,
        within: Duration,
    ) -> Result<Option<Ended>, ClusterError> {
        let pid = match self.state() {
            ProcessState::Running { pid } | ProcessState::Paused { pid } => pid,
            ProcessState::Killed => return Ok(None),
            ProcessState::Exited { .. } => {
                self.note_crash(node);
                return Ok(None);
            }
        };
        signal(pid, by)?;
        self.killed = by == Signal::SIGKILL;
        self.wait_for_end(node, within).await
    }

    async fn wait_for_end(&mut self, node: &Node, within: Duration) -> Result<Option<Ended>, ClusterError> {
        let Some(child) = &mut self.child else { return Ok(None) };
        let doing = || ClusterError::io(format!("ending {}, process {}", node.name, self.pid));
        let status = match timeout(within, child.wait()).await {
            Ok(status) => status.map_err(doing())?,
            Err(_) => return Err(doing()(timed_out())),
        };
        self.gone();
        Ok(Some(Ended { pid: self.pid, status: status.to_string() }))
    }

    fn gone(&mut self) {
        (self.child, self.paused, self.killed) = (None, false, false);
    }

    /// Pauses the process with SIGSTOP.
    pub(super) async fn pause(&mut self) -> Result<ProcessState, ClusterError> {
        match self.state() {
            ProcessState::Running { pid } => {
                signal(pid, Signal::SIGSTOP)?;
                self.paused = true;
                wait_until(pid, |state| state == 'T').await?;
            }
            ProcessState::Paused { .. } => {}
            ProcessState::Killed | ProcessState::Exited { .. } => {
                return Err(ClusterError::io("pausing a process")(std::io::Error::other("it does not run")));
            }
        }
        Ok(self.state())
    }

    /// Resumes a paused process.
    pub(super) async fn resume(&mut self) -> Result<ProcessState, ClusterError> {
        if let ProcessState::Paused { pid } = self.state() {
            signal(pid, Signal::SIGCONT)?;
            wait_until(pid, |state| state != 'T').await?;
            self.paused = false;
        }
        Ok(self.state())
    }

    /// The last lines of a node's log.
    pub(super) fn log_tail(node: &Node) -> String {
        let read = || -> std::io::Result<String> {
            let mut file = fs::File::open(&node.log)?;
            let length = file.metadata()?.len();
            file.seek(SeekFrom::Start(length.saturating_sub(LOG_TAIL_BYTES)))?;
            let mut bytes = Vec::new();
            file.take(LOG_TAIL_BYTES).read_to_end(&mut bytes)?;
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        };
        match read() {
            Ok(text) => last_words(&text),
            Err(e) => format!("({}: {e})", node.log.display()),
        }
    }
}

/// The last lines of a log. If there was an earlier panic, its message and the next line are put before them, because a
/// long stack trace may separate them.
fn last_words(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    let (before, last) = lines.split_at(lines.len().saturating_sub(LOG_TAIL_LINES));
    let panic = before.iter().rposition(|line| is_panic(line));
    let told = panic.map_or(&[][..], |at| &before[at..before.len().min(at + 2)]);
    [told, last].concat().join("\n")
}

/// Whether this line reports a panic of a Rust or Go program.
pub fn is_panic(line: &str) -> bool {
    line.contains("panicked at") || line.starts_with("panic:")
}

/// Formats a command as typed in a shell. None of our arguments needs quotes.
fn line(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}

/// State of a process according to /proc: `R`, `S`, `T` (stopped), `Z`, ...; `None` if it does not exist.
pub(super) fn proc_state(pid: u32) -> Option<char> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The state follows the program's name, which is in parentheses and may contain any character.
    stat.rsplit_once(") ")?.1.chars().next()
}

async fn wait_until(pid: u32, reached: impl Fn(char) -> bool) -> Result<(), ClusterError> {
    let start = Instant::now();
    loop {
        match proc_state(pid) {
            Some(state) if reached(state) => return Ok(()),
            Some(_) if start.elapsed() < SIGNAL_TIMEOUT => sleep(Duration::from_millis(2)).await,
            Some(_) => return Err(ClusterError::io(format!("signalling process {pid}"))(timed_out())),
            None => {
                return Err(ClusterError::io(format!("signalling process {pid}"))(std::io::Error::other(
                    "it has ended",
                )));
            }
        }
    }
}

fn signal(pid: u32, signal: Signal) -> Result<(), ClusterError> {
    let pid = i32::try_from(pid).expect("the kernel's process ids fit");
    kill(Pid::from_raw(pid), signal)
        .map_err(|e| ClusterError::io(format!("sending {signal} to {pid}"))(e.into()))
}

fn timed_out() -> std::io::Error {
    std::io::Error::new(std::io::ErrorKind::TimedOut, "no effect in time")
}

/// State of a node's process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessState {
    /// The process runs.
    Running {
        /// Process id.
        pid: u32,
    },
    /// The process is stopped by [`Cluster::pause`](crate::Cluster::pause).
    Paused {
        /// Process id.
        pid: u32,
    },
    /// The process was ended by [`Cluster::kill`](crate::Cluster::kill).
    Killed,
    /// The process ended by itself, without a request of the harness.
    Exited {
        /// Exit status or signal.
        status: String,
    },
}

/// A process that the harness ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Ended {
    /// Process id.
    pub pid: u32,
    /// Exit status or signal, as the kernel reports it to the parent process.
    pub status: String,
}

/// A process that ended by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Crash {
    /// Name of the node.
    pub node: String,
    /// Exit status or signal.
    pub status: String,
    /// Last lines of the process's log when the crash was noticed.
    pub log_tail: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_words_of_a_process_hold_its_panic() {
        let trace: String = (0..100).map(|n| format!("{n}: at main.rs\n")).collect();
        let words =
            last_words(&format!("started\nthread 'main' panicked at main.rs:1:\nout of luck\n{trace}"));
        let lines: Vec<&str> = words.lines().collect();
        assert_eq!(lines[..2], ["thread 'main' panicked at main.rs:1:", "out of luck"]);
        assert_eq!(lines.len(), 2 + LOG_TAIL_LINES);
        assert_eq!(lines.last(), Some(&"99: at main.rs"));
        assert_eq!(last_words("one\ntwo"), "one\ntwo");
        assert_eq!(last_words(""), "");
    }

    #[test]
    fn the_kernel_tells_the_state_of_this_process() {
        assert!(matches!(proc_state(std::process::id()), Some('R' | 'S')));
        assert_eq!(proc_state(u32::MAX), None);
    }
}
