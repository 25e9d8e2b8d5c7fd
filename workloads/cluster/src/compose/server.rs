//! The server of a node, in its own container that shares its machine's network and disk.

use super::{
    engine::{Engine, EngineError},
    fleet::Machine,
    follower::Follower,
    frames::Frames,
    images::Image,
    labels::PROJECT,
};
use crate::{
    ClusterError, Crash, Ended, MemoryLimit, Node, ProcessState, System,
    process::log_tail,
    system::version_in,
    testbed::{self, Hosts, Launcher, Server as _},
};
use async_trait::async_trait;
use http_body_util::BodyExt;
use serde_json::{Value, json};
use std::{collections::BTreeMap, ffi::OsString, process::Command, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// Time limit for a server to end after a signal.
const END_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limit for freezing a server, and delay between attempts.
const FREEZE_TIMEOUT: Duration = Duration::from_secs(5);
const FREEZE_PAUSE: Duration = Duration::from_millis(50);

/// Minimum memory limit that docker accepts, in bytes. Source: docker run's reference.
const MEMORY_MIN: u64 = 6 << 20;
/// Initial difference between a container's memory usage and its limit, in bytes: the unit in which the kernel
/// allocates.
const MEMORY_SPARE: u64 = 256 << 10;
/// Maximum difference, in bytes. If the kernel refuses even this, there is another error.
const MEMORY_SPARE_MAX: u64 = 32 << 20;
/// A limit above the memory of any machine, in bytes. Docker cannot remove a limit, only raise it.
const MEMORY_MAX: u64 = 1 << 50;

/// The server of a node.
#[derive(Debug)]
pub(crate) struct Server {
    engine: Engine,
    machine: Machine,
    labels: BTreeMap<String, String>,
    image: Image,
    /// Id of the container, if it exists.
    container: Option<String>,
    /// Arguments with which the container was created.
    arguments: Vec<OsString>,
    /// Whether the server's end is expected.
    killed: bool,
    starts: u32,
    /// Copies the server's output to the node's log.
    follower: Option<Follower>,
    /// Whether its current end is already in `crashes`.
    noted: bool,
    crashes: Vec<Crash>,
}

impl Server {
    pub(super) fn new(
        engine: Engine,
        machine: Machine,
        labels: BTreeMap<String, String>,
        system: &System,
    ) -> Server {
        Server {
            engine,
            machine,
            labels,
            image: Image::of(system),
            container: None,
            arguments: Vec::new(),
            killed: true,
            starts: 0,
            follower: None,
            noted: false,
            crashes: Vec::new(),
        }
    }

    async fn create(&self, command: &Command) -> Result<String, ClusterError> {
        let arguments: Vec<_> = command.get_args().map(|argument| argument.to_string_lossy()).collect();
        let container = json!({
            "Image": self.image.name,
            "Entrypoint": [self.image.program],
            "Cmd": arguments,
            "Labels": self.labels,
            "HostConfig": {
                "NetworkMode": format!("container:{}", self.machine.id),
                "VolumesFrom": [self.machine.id],
                "CapDrop": ["ALL"],
                "RestartPolicy": {"Name": "no"},
                // This log driver supports reading logs back, whatever the daemon's default is.
                "LogConfig": {"Type": "json-file", "Config": {"max-size": "64m", "max-file": "2"}},
            },
        });
        let name = format!("{}-server", self.machine.name);
        self.image.create(&self.engine, &name, &container).await
    }

    async fn signal(
        &mut self,
        node: &Node,
        signal: &str,
        limit: Duration,
    ) -> Result<Option<Ended>, ClusterError> {
        let pid = match self.state().await {
            ProcessState::Running { pid } | ProcessState::Paused { pid } => pid,
            ProcessState::Killed => return Ok(None),
            ProcessState::Exited { .. } => {
                self.note_crash(node).await;
                return Ok(None);
            }
        };
        let doing = || format!("ending the server of {}", node.name);
        let container = self.container.as_deref().expect("a server that runs has a container");
        match self.engine.kill(container, signal).await {
            // The server ended by itself just before, so this counts as a crash.
            Err(error) if error.is_conflict() => {
                self.note_crash(node).await;
                return Ok(None);
            }
            outcome => outcome.map_err(|e| e.during(doing()))?,
        }
        // The result of the wait is ignored, as the container's state shows whether it has ended.
        let _ = timeout(limit, self.engine.wait(container)).await;
        let state = self.engine.inspect(container).await.map_err(|e| e.during(doing()))?.state;
        if state.running {
            return Err(ClusterError::Docker {
                doing: doing(),
                message: format!("it does not end within {} s", END_TIMEOUT.as_secs()),
                remedy: "see what the docker daemon logs".to_owned(),
            });
        }
        self.killed = true;
        Ok(Some(ended(pid, &state)))
    }

    /// Freezes a container. A process that waits for its disk cannot be frozen, and docker gives up after a fraction of
    /// a second.
    async fn freeze(&self, container: &str) -> Result<(), EngineError> {
        let begun = Instant::now();
        loop {
            match self.engine.pause(container).await {
                Err(error) if error.cannot_freeze() && begun.elapsed() < FREEZE_TIMEOUT => {
                    sleep(FREEZE_PAUSE).await;
                }
                done => return done,
            }
        }
    }

    async fn note_crash(&mut self, node: &Node) {
        if self.noted {
            return;
        }
        if let ProcessState::Exited { status } = self.state().await {
            self.noted = true;
            if let Some(follower) = self.follower.take() {
                follower.end().await;
            }
            self.crashes.push(Crash { node: node.name.clone(), status, log_tail: log_tail(&node.log) });
        }
    }

    /// Removes the container.
    pub(crate) async fn remove(&mut self) -> Result<(), ClusterError> {
        if let Some(container) = self.container.take() {
            let doing = || format!("removing the server of {}", self.machine.node);
            self.engine.remove(&container).await.map_err(|e| e.during(doing()))?;
        }
        if let Some(follower) = self.follower.take() {
            follower.end().await;
        }
        self.killed = true;
        Ok(())
    }
}

#[async_trait]
impl testbed::Server for Server {
    async fn start(&mut self, node: &Node, launch: Launcher<'_>, _: &dyn Hosts) -> Result<u32, ClusterError> {
        if let ProcessState::Running { pid } | ProcessState::Paused { pid } = self.state().await {
            // The expected end did not happen, and is no longer expected.
            self.killed = false;
            return Ok(pid);
        }
        self.note_crash(node).await;
        let doing = || format!("starting the server of {}", node.name);
        let command = launch()?.command;
        let arguments: Vec<OsString> = command.get_args().map(OsString::from).collect();
        if self.arguments != arguments {
            // A container keeps the arguments with which it was created, but a member that joins again needs different
            // ones.
            self.remove().await?;
            self.arguments = arguments;
        }
        let container = match &self.container {
            Some(container) => container.clone(),
            None => self.create(&command).await?,
        };
        self.container = Some(container.clone());
        self.starts += 1;
        // Before the start, so that the first output is also copied.
        let follower = Follower::begin(&self.engine, &container, node, self.starts, &command)?;
        if let Some(previous) = self.follower.replace(follower) {
            previous.end().await;
        }
        self.engine.start(&container).await.map_err(|e| e.during(doing()))?;
        self.follower.as_ref().expect("it was made above").started();
        (self.killed, self.noted) = (false, false);
        let state = self.engine.inspect(&container).await.map_err(|e| e.during(doing()))?.state;
        Ok(state.pid)
    }

    fn expect_end(&mut self) {
        self.killed = true;
    }

    async fn expected_end(&mut self) -> Option<Ended> {
        let state = self.engine.inspect(self.container.as_deref()?).await.ok()?.state;
        (self.killed && !state.running).then(|| ended(0, &state))
    }

    async fn kill(&mut self, node: &Node) -> Result<Option<Ended>, ClusterError> {
        self.signal(node, "KILL", END_TIMEOUT).await
    }

    async fn terminate(&mut self, node: &Node, limit: Duration) -> Result<Option<Ended>, ClusterError> {
        self.signal(node, "TERM", limit).await
    }

    async fn pause(&mut self) -> Result<ProcessState, ClusterError> {
        let doing = || format!("pausing the server of {}", self.machine.node);
        match &self.container {
            Some(container) => match self.freeze(container).await {
                // The container is already paused, or does not run. Its state shows which.
                Err(error) if !error.is_conflict() => return Err(error.during(doing())),
                Ok(()) | Err(_) => {}
            },
            None => return Err(ClusterError::io(doing())(std::io::Error::other("it does not run"))),
        }
        Ok(self.state().await)
    }

    async fn resume(&mut self) -> Result<ProcessState, ClusterError> {
        if let (ProcessState::Paused { .. }, Some(container)) = (self.state().await, &self.container) {
            let doing = || format!("resuming the server of {}", self.machine.node);
            self.engine.unpause(container).await.map_err(|e| e.during(doing()))?;
        }
        Ok(self.state().await)
    }

    /// Sets the server's memory limit slightly above its current usage, or to docker's minimum if that is higher.
    async fn limit_memory(&mut self) -> Result<MemoryLimit, ClusterError> {
        let doing = || format!("limiting the memory of the server of {}", self.machine.node);
        let Some(container) = &self.container else {
            return Err(ClusterError::io(doing())(std::io::Error::other("it does not run")));
        };
        let mut spare = MEMORY_SPARE;
        let in_use = loop {
            let in_use = self.engine.memory_in_use(container).await.map_err(|e| e.during(doing()))?;
            let limit = (in_use + spare).max(MEMORY_MIN);
            match self.engine.limit_memory(container, limit).await {
                Ok(()) => break in_use,
                // The kernel's own memory for the container counts too, and is unknown in advance.
                Err(EngineError::Refused { .. }) if spare < MEMORY_SPARE_MAX => spare *= 2,
                Err(error) => return Err(error.during(doing())),
            }
        };
        let limit = self.engine.inspect(container).await.map_err(|e| e.during(doing()))?.host_config.memory;
        Ok(MemoryLimit { limit, in_use })
    }

    async fn unlimit_memory(&mut self) -> Result<(), ClusterError> {
        let Some(container) = &self.container else { return Ok(()) };
        let doing = || format!("giving the server of {} its memory back", self.machine.node);
        if self.engine.inspect(container).await.map_err(|e| e.during(doing()))?.host_config.memory == 0 {
            return Ok(());
        }
        self.engine.limit_memory(container, MEMORY_MAX).await.map_err(|e| e.during(doing()))
    }

    async fn state(&mut self) -> ProcessState {
        let Some(container) = &self.container else { return ProcessState::Killed };
        let state = match self.engine.inspect(container).await {
            Ok(inspection) => inspection.state,
            Err(error) => {
                let status = error.during("asking for its state").to_string();
                return ProcessState::Exited { status };
            }
        };
        match (state.running, state.paused) {
            (true, true) => ProcessState::Paused { pid: state.pid },
            (true, false) => ProcessState::Running { pid: state.pid },
            (false, _) if self.killed => ProcessState::Killed,
            (false, _) => {
                let error = if state.error.is_empty() { String::new() } else { format!(", {}", state.error) };
                let status = format!("{}{error}", ended(state.pid, &state).status);
                ProcessState::Exited { status }
            }
        }
    }

    fn evidence(&self, state: &ProcessState) -> Value {
        let (pid, says) = match state {
            ProcessState::Running { pid } => (pid, "running"),
            ProcessState::Paused { pid } => (pid, "paused"),
            ProcessState::Killed | ProcessState::Exited { .. } => return json!({}),
        };
        json!({"container": format!("{}-server", self.machine.name), "pid": pid, "state": says})
    }

    async fn crashes(&mut self, node: &Node) -> Vec<Crash> {
        self.note_crash(node).await;
        self.crashes.clone()
    }

    async fn end(&mut self, _node: &Node) -> Result<(), ClusterError> {
        self.remove().await
    }
}

fn ended(pid: u32, state: &super::engine::State) -> Ended {
    let out_of_memory = if state.out_of_memory { ", out of memory" } else { "" };
    let status = format!("docker: {}, exit status {}{out_of_memory}", state.status, state.exit_code);
    Ended { pid, status }
}

/// Removes the servers that an earlier, aborted run left in a project.
pub(super) async fn remove_leftovers(engine: &Engine, project: &str) -> Result<(), ClusterError> {
    let doing = || format!("removing what an earlier run left in project {project}");
    for container in engine.list(&[format!("{PROJECT}={project}")]).await.map_err(|e| e.during(doing()))? {
        tracing::info!(container, "removing a server of an earlier run");
        engine.remove(&container).await.map_err(|e| e.during(doing()))?;
    }
    Ok(())
}

/// The version that a system's program reports.
pub(super) async fn version(
    engine: &Engine,
    labels: &BTreeMap<String, String>,
    system: &System,
) -> Result<String, ClusterError> {
    let image = Image::of(system);
    let doing = || format!("asking {} for its version", image.name);
    let container = json!({
        "Image": image.name,
        "Entrypoint": [image.program],
        "Cmd": ["--version"],
        "Labels": labels,
        "HostConfig": {
            "NetworkMode": "none", "CapDrop": ["ALL"], "LogConfig": {"Type": "json-file", "Config": {}}
        },
    });
    let project = labels.get(PROJECT).map_or("assay", String::as_str);
    let id = image.create(engine, &format!("{project}-version"), &container).await?;
    let asking = async {
        engine.start(&id).await?;
        engine.wait(&id).await?;
        let said = engine.logs(&id, 0.0, false).await?.collect().await;
        Ok(said.map(|said| said.to_bytes()).unwrap_or_default())
    };
    let said = asking.await;
    engine.remove(&id).await.map_err(|e| e.during(doing()))?;
    let said = Frames::default().take(&said.map_err(|e: EngineError| e.during(doing()))?);
    let text = String::from_utf8_lossy(&said);
    version_in(&text)
        .ok_or_else(|| image.fault(format!("--version says {:?} instead of a version", text.trim())))
}
