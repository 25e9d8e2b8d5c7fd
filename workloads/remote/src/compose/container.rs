//! A container as the server of a node.

use super::engine::{Engine, EngineError, Inspection, State};
use super::follower::Follower;
use super::{daemon, pause};
use async_trait::async_trait;
use cluster::linux::proc;
use cluster::linux::process::log_tail;
use cluster::testbed::{Hosts, Launcher, Server};
use cluster::{ClusterError, Crash, Ended, MemoryLimit, Node, ProcessState};
use serde_json::{Value, json};
use std::fmt::Debug;
use std::time::Duration;
use tokio::time::timeout;

/// Time limit for a container to end after SIGKILL.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);

/// Minimum memory limit that docker accepts, in bytes. Source: docker run's reference.
const MEMORY_MIN: u64 = 6 << 20;
/// Initial difference between a container's memory usage and its limit, in bytes: the unit in which the kernel
/// allocates.
const MEMORY_SPARE: u64 = 256 << 10;
/// Maximum difference, in bytes. If the kernel refuses even this, there is another error.
const MEMORY_SPARE_MAX: u64 = 32 << 20;
/// A limit above the memory of any machine, in bytes. Docker cannot remove a limit, only raise it.
const MEMORY_MAX: u64 = 1 << 50;

/// Creates and removes a container.
#[async_trait]
pub(super) trait Origin: Send + Sync + Debug {
    /// Makes sure that the container exists. Returns what it runs, for the log.
    async fn provide(&mut self, launch: Launcher<'_>) -> Result<String, ClusterError>;

    async fn start(&mut self, engine: &Engine, container: &str) -> Result<(), ClusterError> {
        engine
            .start(container)
            .await
            .map_err(|error| error.during(format!("starting the container {container}")))
    }

    /// Completes a start of the container.
    async fn started(&self) -> Result<(), ClusterError> {
        Ok(())
    }

    /// Removes the container, unless it is removed with its project. Returns whether it is gone.
    async fn remove(&mut self) -> Result<bool, ClusterError>;
}

#[derive(Debug)]
pub(super) struct Container {
    engine: Engine,
    /// Its name, which stays if it is created again.
    name: String,
    origin: Box<dyn Origin>,
    /// The id of its first process when it was last seen to run; 0 after its end.
    pid: u32,
    /// Whether its end is expected.
    killed: bool,
    /// Whether a fault has stopped its processes. Docker then still calls it running.
    paused: bool,
    starts: u32,
    /// Copies its output to the node's log.
    follower: Option<Follower>,
    /// Whether its current end is already in `crashes`.
    noted: bool,
    crashes: Vec<Crash>,
    /// Its own limits for memory, and for memory and swap, in bytes, while a fault has replaced them.
    own_limits: Option<(u64, i64)>,
}

impl Container {
    /// A container that does not run yet.
    pub(super) fn new(engine: Engine, name: String, origin: impl Origin + 'static) -> Container {
        Container {
            engine,
            name,
            origin: Box::new(origin),
            pid: 0,
            killed: true,
            paused: false,
            starts: 0,
            follower: None,
            noted: false,
            crashes: Vec::new(),
            own_limits: None,
        }
    }

    /// Takes over a container that has started after `since` (from 1970), and copies its output.
    pub(super) async fn follow(
        &mut self,
        node: &Node,
        what: &str,
        since: Duration,
    ) -> Result<(), ClusterError> {
        (self.killed, self.paused, self.noted) = (false, false, false);
        self.starts += 1;
        let found = self.inspect("looking at").await?;
        self.pid = found.state.pid;
        let heading = format!("--- start {} of {}: {what}", self.starts, node.name);
        self.follower = Some(Follower::begin(&self.engine, &found, since, &node.log, &heading)?);
        self.origin.started().await
    }

    /// Waits for the rest of the output of a container that has ended.
    async fn drain(&mut self) {
        if let Some(follower) = self.follower.take() {
            follower.end().await;
        }
    }

    /// Converts an error of an action, such as `starting`.
    fn failed(&self, doing: &str) -> impl FnOnce(EngineError) -> ClusterError + use<> {
        let doing = format!("{doing} the container {}", self.name);
        move |error| error.during(doing)
    }

    async fn inspect(&self, doing: &str) -> Result<Inspection, ClusterError> {
        self.engine.inspect(&self.name).await.map_err(self.failed(doing))
    }

    async fn signal(
        &mut self,
        node: &Node,
        signal: &str,
        limit: Duration,
    ) -> Result<Option<Ended>, ClusterError> {
        let (ProcessState::Running { pid } | ProcessState::Paused { pid }) = self.state().await else {
            self.note_crash(node).await;
            return Ok(None);
        };
        if let Err(error) = self.engine.kill(&self.name, signal).await {
            // Docker has several errors for a container that has ended by itself just before.
            let _ = timeout(KILL_TIMEOUT, self.engine.wait(&self.name)).await;
            if self.inspect("ending").await?.state.running {
                return Err(self.failed("ending")(error));
            }
            self.note_crash(node).await;
            return Ok(None);
        }
        self.killed = true;
        // The result of the wait is ignored, as the container's state shows whether it has ended.
        let _ = timeout(limit, self.engine.wait(&self.name)).await;
        let state = self.inspect("ending").await?.state;
        if state.running {
            return Err(ClusterError::Docker {
                doing: format!("ending the server of {}", node.name),
                message: format!("it does not end within {} s", limit.as_secs()),
                remedy: "see what it and the docker daemon log".to_owned(),
            });
        }
        self.pid = 0;
        Ok(Some(ended(pid, &state)))
    }

    async fn set_paused(&mut self, paused: bool) -> Result<ProcessState, ClusterError> {
        let mut outcome = Ok(());
        if let ProcessState::Running { pid } | ProcessState::Paused { pid } = self.state().await {
            // After an error, some processes may be stopped.
            self.paused = true;
            outcome = pause::set(&self.engine, &self.name, pid, paused).await;
            self.paused = paused || outcome.is_err();
        }
        match self.state().await {
            // That explains an error.
            ended @ (ProcessState::Killed | ProcessState::Exited { .. }) => Ok(ended),
            state => outcome.map(|()| state),
        }
    }

    async fn note_crash(&mut self, node: &Node) {
        if self.noted {
            return;
        }
        if let ProcessState::Exited { status } = self.state().await {
            self.noted = true;
            self.drain().await;
            self.crashes.push(Crash {
                node: node.name.clone(),
                status,
                log_tail: log_tail(&node.log),
                cause: None,
            });
        }
    }
}

#[async_trait]
impl Server for Container {
    async fn start(&mut self, node: &Node, launch: Launcher<'_>, _: &dyn Hosts) -> Result<u32, ClusterError> {
        if let ProcessState::Running { pid } | ProcessState::Paused { pid } = self.state().await {
            // The expected end did not happen, and is no longer expected.
            self.killed = false;
            return Ok(pid);
        }
        self.note_crash(node).await;
        self.drain().await;
        let what = self.origin.provide(launch).await?;
        let since = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        self.origin.start(&self.engine, &self.name).await?;
        self.follow(node, &what, since).await?;
        Ok(self.pid)
    }

    async fn state(&mut self) -> ProcessState {
        let state = match self.engine.inspect(&self.name).await {
            Ok(inspection) => inspection.state,
            Err(error) if error.is_missing() && (self.killed || self.noted) => return ProcessState::Killed,
            Err(error) => {
                return ProcessState::Exited { status: self.failed("looking at")(error).to_string() };
            }
        };
        self.pid = state.pid;
        match (state.running, state.paused || self.paused) {
            (true, true) => ProcessState::Paused { pid: state.pid },
            (true, false) => ProcessState::Running { pid: state.pid },
            (false, _) if self.killed => ProcessState::Killed,
            (false, _) => {
                let error = if state.error.is_empty() { String::new() } else { format!(", {}", state.error) };
                ProcessState::Exited { status: format!("{}{error}", ended(state.pid, &state).status) }
            }
        }
    }

    fn evidence(&self, state: &ProcessState) -> Value {
        let (pid, says) = match state {
            ProcessState::Running { pid } => (pid, "running"),
            ProcessState::Paused { pid } => (pid, "paused"),
            ProcessState::Killed | ProcessState::Exited { .. } => return json!({}),
        };
        json!({"container": self.name, "pid": pid, "state": says})
    }

    /// The first process and its descendants. Orphans are among them, because it adopts them.
    fn pids(&self) -> Vec<u32> {
        if self.pid == 0 || !daemon::can_signal() { Vec::new() } else { proc::family(self.pid, drop) }
    }

    fn is_started_by_daemon(&self) -> bool {
        true
    }

    async fn kill(&mut self, node: &Node) -> Result<Option<Ended>, ClusterError> {
        self.signal(node, "KILL", KILL_TIMEOUT).await
    }

    /// Sends the signal that `docker stop` would send.
    async fn terminate(&mut self, node: &Node, limit: Duration) -> Result<Option<Ended>, ClusterError> {
        let own = self.engine.inspect(&self.name).await.ok().and_then(|found| found.config.stop_signal);
        self.signal(node, own.as_deref().filter(|own| !own.is_empty()).unwrap_or("TERM"), limit).await
    }

    async fn pause(&mut self) -> Result<ProcessState, ClusterError> {
        self.set_paused(true).await
    }

    async fn resume(&mut self) -> Result<ProcessState, ClusterError> {
        if self.paused { self.set_paused(false).await } else { Ok(self.state().await) }
    }

    fn expect_end(&mut self) {
        self.killed = true;
    }

    async fn expected_end(&mut self) -> Option<Ended> {
        let state = self.engine.inspect(&self.name).await.ok()?.state;
        (self.killed && !state.running).then(|| ended(0, &state))
    }

    async fn crashes(&mut self, node: &Node) -> Vec<Crash> {
        self.note_crash(node).await;
        self.crashes.clone()
    }

    /// Sets the limit slightly above the current usage, or to docker's minimum if that is higher.
    async fn limit_memory(&mut self) -> Result<MemoryLimit, ClusterError> {
        let doing = "limiting the memory of";
        let own = self.inspect(doing).await?.host_config;
        self.own_limits.get_or_insert((own.memory, own.memory_swap));
        let (mut spare, mut in_use) = (MEMORY_SPARE, 0);
        loop {
            match self.engine.memory_in_use(&self.name).await.map_err(self.failed(doing))? {
                // The last limit has ended the container, although docker reported a refusal.
                0 if in_use > 0 => {
                    return Ok(MemoryLimit { limit: (in_use + spare / 2).max(MEMORY_MIN), in_use });
                }
                now => in_use = now,
            }
            let limit = (in_use + spare).max(MEMORY_MIN);
            match self.engine.limit_memory(&self.name, limit, limit.cast_signed()).await {
                Ok(()) => break,
                // The kernel's own memory for the container counts too, and is unknown in advance.
                Err(EngineError::Refused { .. }) if spare < MEMORY_SPARE_MAX => spare *= 2,
                Err(error) => return Err(self.failed(doing)(error)),
            }
        }
        Ok(MemoryLimit { limit: self.inspect(doing).await?.host_config.memory, in_use })
    }

    async fn unlimit_memory(&mut self) -> Result<(), ClusterError> {
        let (memory, with_swap) = match self.own_limits {
            None => return Ok(()),
            Some((0, _)) => (MEMORY_MAX, MEMORY_MAX.cast_signed()),
            Some(own) => own,
        };
        let raised = self.engine.limit_memory(&self.name, memory, with_swap).await;
        raised.map_err(self.failed("raising the memory limit of"))?;
        self.own_limits = None;
        Ok(())
    }

    async fn end(&mut self, _node: &Node) -> Result<(), ClusterError> {
        self.killed = true;
        if self.origin.remove().await? {
            self.drain().await;
        }
        Ok(())
    }
}

fn ended(pid: u32, state: &State) -> Ended {
    let out_of_memory = if state.out_of_memory { ", out of memory" } else { "" };
    let status = format!("docker: {}, exit status {}{out_of_memory}", state.status, state.exit_code);
    Ended { pid, status }
}
