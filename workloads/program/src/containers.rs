//! Services of a compose file, as the nodes that faults hit.

use crate::{
    complaint::{ComplaintKind, Complaints},
    compose_file,
    node::NodeError,
    servers::{LOOK_EVERY, READY_LIMIT, START_LIMIT},
    system::System,
};
use cluster::{
    ClusterError,
    compose::{Services, free_subnet},
};
use serde_json::{Value, json};
use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Instant,
};
use tokio::{
    net::TcpStream,
    task::JoinHandle,
    time::{sleep, timeout},
};

/// The containers of a run.
pub(crate) struct Containers {
    file: PathBuf,
    /// The system from which the compose file is made; `None` for a compose file of the user.
    system: Option<Arc<System>>,
    /// The services that faults hit, those with an adapter first.
    services: Vec<String>,
    /// Their names in the history.
    ids: Vec<String>,
    /// Number of services with an adapter.
    adapters: usize,
    /// Folder for their logs.
    folder: PathBuf,
    /// The start, which is never interrupted: compose would leave unknown containers behind.
    starting: Option<JoinHandle<Result<Services, ClusterError>>>,
    started: Option<Services>,
    /// The state in which each node is; `None` after its container ended by itself.
    states: Vec<Option<State>>,
    /// The nodes of the current partition.
    cut: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Running,
    Paused,
    Killed,
}

impl Containers {
    /// Prepares the services `nodes`, which are called `ids` and have adapters, and further `targets` of faults.
    pub(crate) fn new(
        file: &Path,
        nodes: &[String],
        ids: &[String],
        targets: &[String],
        folder: &Path,
    ) -> Containers {
        Containers {
            file: file.to_owned(),
            system: None,
            services: [nodes, targets].concat(),
            ids: [ids, targets].concat(),
            adapters: nodes.len(),
            folder: folder.to_owned(),
            starting: None,
            started: None,
            states: vec![Some(State::Running); nodes.len() + targets.len()],
            cut: Vec::new(),
        }
    }

    /// Prepares a container for each node of a system.
    pub(crate) async fn of_system(
        system: Arc<System>,
        ids: &[String],
        folder: &Path,
    ) -> Result<Containers, String> {
        let (file, subnet) = (folder.join("compose.json"), free_subnet().await.map_err(text)?);
        fs::write(&file, compose_file::render(&system, ids, &subnet))
            .map_err(|error| format!("{}: {error}", file.display()))?;
        Ok(Containers { system: Some(system), ..Containers::new(&file, ids, ids, &[], folder) })
    }

    pub(crate) fn ids(&self) -> &[String] {
        &self.ids
    }

    /// Starts the compose file.
    pub(crate) async fn start_all(&mut self) -> Result<(), NodeError> {
        let (file, services) = (self.file.clone(), self.services.clone());
        let start =
            self.starting.insert(tokio::spawn(async move { Services::start(&file, &services).await }));
        let outcome = start.await;
        self.starting = None;
        let started = outcome.map_err(|error| NodeError::Compose(error.to_string()))?;
        self.started = Some(started.map_err(|error| NodeError::Compose(error.to_string()))?);
        self.wait_ready().await.map_err(NodeError::Compose)
    }

    /// The variables of each adapter.
    pub(crate) fn variables(&self) -> Vec<Vec<(&'static str, String)>> {
        let nodes = || self.started.iter().flat_map(Services::nodes).take(self.adapters);
        let all: Vec<String> = nodes().map(|(_, address)| address.to_string()).collect();
        let variables = nodes().zip(&self.ids).zip(1..).map(|(((service, address), id), number)| {
            vec![
                ("NODE", id.clone()),
                ("NUMBER", number.to_string()),
                ("SERVICE", service.to_owned()),
                ("IP", address.to_string()),
                ("IPS", all.join(" ")),
            ]
        });
        variables.collect()
    }

    /// Waits until the servers of a system are ready. With a compose file of the user, the adapters do that.
    async fn wait_ready(&self) -> Result<(), String> {
        let Some(system) = &self.system else { return Ok(()) };
        let (started, begun) = (self.started()?, Instant::now());
        for (at, (node, address)) in started.nodes().enumerate() {
            let is_ready = async || match &system.ready {
                Some(script) => started.succeeds(at, script).await,
                None => TcpStream::connect((address, system.port)).await.is_ok(),
            };
            while timeout(READY_LIMIT, is_ready()).await != Ok(true) {
                let state = started.state(at).await.map_err(text)?;
                if state != "running" || begun.elapsed() > START_LIMIT {
                    let (seconds, log) = (begun.elapsed().as_secs(), started.log_end(at).await);
                    return Err(format!(
                        "{node} is {state} and not ready after {seconds} s; its log ends: {log}"
                    ));
                }
                sleep(LOOK_EVERY).await;
            }
        }
        Ok(())
    }

    fn started(&self) -> Result<&Services, String> {
        self.started.as_ref().ok_or_else(|| "the compose file is not started".to_owned())
    }

    /// Kills a container. Returns its state.
    pub(crate) async fn kill(&mut self, at: usize) -> Result<String, String> {
        let state = self.started()?.kill(at).await.map_err(text)?;
        self.states[at] = Some(State::Killed);
        Ok(state)
    }

    /// Starts killed containers again.
    pub(crate) async fn start(&mut self, nodes: &[usize]) -> Result<(), String> {
        let started = self.started.as_mut().ok_or("the compose file is not started")?;
        for &at in nodes {
            started.restart(at).await.map_err(text)?;
            self.states[at] = Some(State::Running);
        }
        self.wait_ready().await
    }

    /// Freezes or continues a container. Returns its state.
    pub(crate) async fn pause(&mut self, at: usize, pause: bool) -> Result<String, String> {
        let state = self.started()?.pause(at, pause).await.map_err(text)?;
        self.states[at] = Some(if pause { State::Paused } else { State::Running });
        Ok(state)
    }

    /// Drops all packets between two groups of containers. Returns the proof.
    pub(crate) async fn cut(&mut self, one: &[usize], other: &[usize]) -> Result<Value, String> {
        self.cut = [one, other].concat();
        self.started()?.cut(one, other).await.map_err(text)?;
        Ok(json!({ "rules": "iptables in each container's network namespace" }))
    }

    /// Opens all links. Returns the number of packets that the partition dropped.
    pub(crate) async fn open(&mut self) -> Result<u64, String> {
        let cut = std::mem::take(&mut self.cut);
        self.started()?.open(&cut).await.map_err(text)
    }

    /// Undoes the pause and the partition that a fault may have left.
    pub(crate) async fn heal(&mut self) {
        for at in 0..self.states.len() {
            if self.states[at] == Some(State::Paused) {
                // The final reads show whether the nodes serve again.
                let _ = self.pause(at, false).await;
            }
        }
        let _ = self.open().await;
    }

    /// Complains about each container that ended by itself, and forgets it.
    pub(crate) async fn note_ended(&mut self, complaints: &Complaints) {
        let Some(started) = &self.started else { return };
        for (at, state) in self.states.iter_mut().enumerate() {
            if *state != Some(State::Running) {
                continue;
            }
            let now = started.state(at).await.unwrap_or_else(text);
            if now != "running" && now != "restarting" {
                *state = None;
                let service = &self.services[at];
                complaints.add(&format!("the service {service}"), ComplaintKind::Ended, None, &now);
            }
        }
    }

    /// Describes the other services of the file that failed, were restarted or are unhealthy.
    pub(crate) async fn troubles_of_others(&self) -> Vec<String> {
        let Some(started) = &self.started else { return Vec::new() };
        started.troubles(&self.services).await.unwrap_or_else(|error| vec![text(error)])
    }

    /// Saves the logs, and removes everything that the compose file created.
    pub(crate) async fn end(&mut self) {
        if let Some(starting) = self.starting.take() {
            // After an error, nothing is left.
            self.started = starting.await.ok().and_then(Result::ok);
        }
        let Some(started) = self.started.take() else { return };
        let log = |service: &str| {
            let at = self.services.iter().position(|known| known == service);
            self.folder.join(format!("{}.log", at.map_or(service, |at| &self.ids[at])))
        };
        if let Err(error) = started.save_logs(log).await {
            tracing::warn!(%error, "a container's log is missing");
        }
        if let Err(error) = started.remove().await {
            tracing::warn!(%error, "something of the compose file may be left");
        }
    }
}

fn text(error: ClusterError) -> String {
    error.to_string()
}
