//! A server or an adapter that is a child of the harness.

use super::{Hosts, Launch, Launcher, Server};
use crate::linux::memory;
use crate::linux::process::{self, Output, SIGNAL_TIMEOUT, TimedLog, Tree, log_tail};
use crate::{ClusterError, Crash, Ended, MemoryLimit, Node, ProcessState};
use async_trait::async_trait;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use serde_json::{Value, json};
use std::io;
use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Time limit for the kernel to remove a killed process that waits for a disk, before a new one starts.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for the last messages of an ended process.
const TALK_TIMEOUT: Duration = Duration::from_millis(100);

/// A process with all that it starts, running or not.
#[derive(Debug, Default)]
pub struct Process {
    tree: Option<Tree>,
    output: Option<Output>,
    talk: JoinSet<()>,
    paused: bool,
    /// Whether it got SIGKILL, but the kernel has not removed it yet.
    killed: bool,
    is_limited: bool,
    starts: u32,
    /// Whether the end of the current process is already in `crashes`.
    noted: bool,
    crashes: Vec<Crash>,
    end_expected: bool,
    expected_end: Option<Ended>,
}

impl Process {
    async fn note_crash(&mut self, node: &Node) {
        if let ProcessState::Exited { status } = self.state().await
            && !self.noted
        {
            self.noted = true;
            self.crashes.push(Crash {
                node: node.name.clone(),
                status,
                log_tail: log_tail(&node.log),
                cause: None,
            });
        }
    }

    /// Reads what an ended process has left in its pipes.
    async fn drain(&mut self) {
        if let Some(output) = self.output.take() {
            output.drain().await;
        }
        let _ = timeout(TALK_TIMEOUT, self.talk.join_next()).await;
        self.talk.shutdown().await;
    }

    async fn end_by(
        &mut self,
        node: &Node,
        signal: Signal,
        limit: Duration,
    ) -> Result<Option<Ended>, ClusterError> {
        self.note_crash(node).await;
        let Some(tree) = self.tree.as_mut().filter(|_| !self.noted) else { return Ok(None) };
        let pid = tree.id();
        // An end after the time limit is no crash either.
        (self.killed, self.end_expected) = (signal == Signal::SIGKILL, true);
        let status = tree.end(signal, limit).await;
        let status = status.map_err(ClusterError::io(format!("ending {}, process {pid}", node.name)))?;
        self.drain().await;
        (self.tree, self.paused, self.killed) = (None, false, false);
        Ok(Some(Ended { pid, status: status.to_string() }))
    }

    fn running(&mut self, doing: &str) -> Result<&Tree, ClusterError> {
        let tree = self.tree.as_mut().and_then(|tree| tree.ended().is_none().then_some(&*tree));
        tree.ok_or_else(|| ClusterError::io(doing)(io::Error::other("it does not run")))
    }
}

#[async_trait]
impl Server for Process {
    async fn start(
        &mut self,
        node: &Node,
        launch: Launcher<'_>,
        hosts: &dyn Hosts,
    ) -> Result<u32, ClusterError> {
        if self.killed {
            self.end_by(node, Signal::SIGKILL, RELEASE_TIMEOUT).await?;
        }
        if let ProcessState::Running { pid } | ProcessState::Paused { pid } = self.state().await {
            self.end_expected = false;
            return Ok(pid);
        }
        self.note_crash(node).await;
        let Launch { mut command, talk, .. } = launch()?;
        self.starts += 1;
        let open = |command: &mut Command| {
            let mut log = TimedLog::open(&node.log)?;
            log.append(
                format!("--- start {} of {}: {}\n", self.starts, node.name, line(command)).as_bytes(),
            )?;
            let (output, pipe) = Output::begin(Some(log))?;
            if talk.is_some() {
                command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(pipe)
            } else {
                command.stdin(Stdio::null()).stdout(pipe.try_clone()?).stderr(pipe)
            };
            Ok(output)
        };
        let output =
            { open }(&mut command).map_err(ClusterError::io(format!("opening {}", node.log.display())))?;
        let program = command.get_program().to_owned();
        let tree = Tree::spawn(command, |command| hosts.spawn(node.index, command)).await;
        let mut tree = tree.map_err(|error| ClusterError::Program {
            program: program.into(),
            message: format!("cannot be run: {error}"),
            remedy: "see that the file and its interpreter are there and may be executed".to_owned(),
        })?;
        if let (Some(talk), Some(input), Some(output)) =
            (talk, tree.child.stdin.take(), tree.child.stdout.take())
        {
            self.talk.spawn(talk(input, output));
        }
        let pid = tree.id();
        (self.tree, self.output, self.expected_end) = (Some(tree), Some(output), None);
        (self.paused, self.noted, self.end_expected) = (false, false, false);
        Ok(pid)
    }

    async fn state(&mut self) -> ProcessState {
        let Some(tree) = &mut self.tree else { return ProcessState::Killed };
        let pid = tree.id();
        let Some(status) = tree.ended().map(|status| status.to_string()) else {
            return if self.paused { ProcessState::Paused { pid } } else { ProcessState::Running { pid } };
        };
        self.drain().await;
        if self.noted || !self.end_expected {
            return ProcessState::Exited { status };
        }
        self.expected_end = Some(Ended { pid, status });
        (self.tree, self.paused, self.killed) = (None, false, false);
        ProcessState::Killed
    }

    fn evidence(&self, state: &ProcessState) -> Value {
        match state {
            ProcessState::Running { pid } | ProcessState::Paused { pid } => {
                json!({"pid": pid, "state": process::state(Pid::from_raw(pid.cast_signed())).map(String::from)})
            }
            ProcessState::Killed | ProcessState::Exited { .. } => json!({}),
        }
    }

    fn pids(&self) -> Vec<u32> {
        self.tree.as_ref().map(Tree::pids).unwrap_or_default()
    }

    async fn owns_listener(&mut self, address: SocketAddr) -> Option<bool> {
        process::owns_listener(&self.pids(), address)
    }

    async fn kill(&mut self, node: &Node) -> Result<Option<Ended>, ClusterError> {
        self.end_by(node, Signal::SIGKILL, SIGNAL_TIMEOUT).await
    }

    async fn terminate(&mut self, node: &Node, limit: Duration) -> Result<Option<Ended>, ClusterError> {
        self.end_by(node, Signal::SIGTERM, limit).await
    }

    async fn pause(&mut self) -> Result<ProcessState, ClusterError> {
        let paused = self.running("pausing a process")?.pause(true).await;
        self.paused = true;
        paused.map_err(ClusterError::io("pausing a process"))?;
        Ok(self.state().await)
    }

    async fn resume(&mut self) -> Result<ProcessState, ClusterError> {
        if let (ProcessState::Paused { .. }, Some(tree)) = (self.state().await, &self.tree) {
            tree.pause(false).await.map_err(ClusterError::io("resuming a process"))?;
            self.paused = false;
        }
        Ok(self.state().await)
    }

    fn expect_end(&mut self) {
        self.end_expected = true;
    }

    async fn expected_end(&mut self) -> Option<Ended> {
        self.state().await;
        self.expected_end.clone()
    }

    async fn crashes(&mut self, node: &Node) -> Vec<Crash> {
        self.note_crash(node).await;
        self.crashes.clone()
    }

    async fn limit_memory(&mut self) -> Result<MemoryLimit, ClusterError> {
        let pids = self.running("limiting the memory of a process")?.pids();
        let first = memory::limit(pids[0])?;
        self.is_limited = true;
        // The others may have ended since.
        let others = pids[1..].iter().filter_map(|pid| memory::limit(*pid).ok());
        Ok(others.fold(first, |sum, one| MemoryLimit {
            limit: sum.limit + one.limit,
            in_use: sum.in_use + one.in_use,
        }))
    }

    async fn unlimit_memory(&mut self) -> Result<(), ClusterError> {
        // Even reading the limits of another user's process needs a capability.
        if !std::mem::take(&mut self.is_limited) {
            return Ok(());
        }
        self.running("").map(Tree::pids).unwrap_or_default().into_iter().try_for_each(memory::unlimit)
    }
}

/// Formats a command for the log, in one line.
fn line(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ").replace('\n', "; ")
}
