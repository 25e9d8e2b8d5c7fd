//! The target of `assay bench`: a new cluster, a running store, or any store behind adapters.

use super::{
    args::{BenchArgs, Suite},
    protocol::Protocol,
    started::Started,
};
use crate::{
    cli::{
        Failure,
        access::{access, greet},
    },
    cluster::{
        Cluster, Kind, ProcessState, Spec, System, etcd, etcd_dir,
        faults::{Fault, FaultSet},
        testbed::Testbed,
    },
    load::{self, Adapters, Endpoint, MonitoredServer, Security},
};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// The target of a benchmark.
#[derive(Clone, Debug)]
pub(super) enum Target {
    /// A cluster to start on this machine.
    Start {
        /// The system that its nodes run.
        system: System,
        /// Number of nodes.
        nodes: usize,
    },
    /// A running store.
    Running(Vec<Endpoint>),
    Protocol(Box<Protocol>),
}

impl BenchArgs {
    /// The system of `--vs`.
    pub(super) fn second_target(&self) -> Result<Option<Target>, Failure> {
        let Some(text) = &self.vs else { return Ok(None) };
        Ok(Some(match self.second_flags()? {
            Some(flags) => Target::Protocol(Box::new(self.protocol(&flags)?)),
            None => Target::parse("--vs", text, self.etcd_bin.as_deref(), self.nodes())?,
        }))
    }

    pub(super) fn target(&self) -> Result<Target, Failure> {
        let etcd = |system: &str| system == "etcd" || system.starts_with("etcd:");
        let compares =
            matches!(self.suite, Some(Suite::Etcd | Suite::Large)) || self.vs.as_deref().is_some_and(etcd);
        if self.etcd_bin.is_some() && !etcd(&self.system) && !compares {
            return Err(Failure::Usage("--etcd-bin belongs to --system etcd; add that".into()));
        }
        if self.of_program.subject().is_some() {
            return Ok(Target::Protocol(Box::new(self.protocol(&self.of_program)?)));
        }
        if !self.endpoints.is_empty() {
            return Target::running(&self.endpoints, &self.access.security());
        }
        Target::parse("--system", &self.system, self.etcd_bin.as_deref(), self.nodes())
    }
}

impl Target {
    /// Parses `assay`, `assay:PROGRAM`, `etcd` (with the folder in `etcd_bin`), `etcd:FOLDER` or `endpoints:URL,URL`.
    pub(super) fn parse(
        flag: &str,
        text: &str,
        etcd_bin: Option<&Path>,
        nodes: usize,
    ) -> Result<Target, Failure> {
        if !(1..=9).contains(&nodes) {
            return Err(Failure::Usage(format!("--nodes {nodes}: choose 1 to 9")));
        }
        let (kind, rest) = text.split_once(':').unwrap_or((text, ""));
        let system = match (kind, rest) {
            ("assay", "") => System::Assay { program: std::env::current_exe()?, plant: None },
            ("assay", program) => System::Assay { program: PathBuf::from(program), plant: None },
            ("etcd", "") => match etcd_bin {
                Some(path) => System::Etcd { dir: etcd_dir(path) },
                None => {
                    return Err(Failure::Usage(format!(
                        "{flag} etcd needs --etcd-bin PATH, the folder that holds `etcd`"
                    )));
                }
            },
            ("etcd", folder) => System::Etcd { dir: etcd_dir(Path::new(folder)) },
            ("endpoints", urls) => {
                let urls: Vec<String> = urls.split(',').map(str::to_owned).collect();
                return Target::running(&urls, &Security::default());
            }
            _ => {
                return Err(Failure::Usage(format!(
                    "{flag}: there is no system `{text}`; write assay, etcd, etcd:FOLDER, assay:PROGRAM or \
                     endpoints:URL,URL; --vs also takes system-file:FILE, program:FILE, compose-file:FILE and \
                     env:NAME=VALUE"
                )));
            }
        };
        // Checks the program before any files are created.
        system.version().map_err(|error| Failure::Usage(error.to_string()))?;
        Ok(Target::Start { system, nodes })
    }

    /// A running store.
    pub(super) fn running(urls: &[String], security: &Security) -> Result<Target, Failure> {
        let endpoints: Result<Vec<Endpoint>, String> =
            urls.iter().map(|url| Endpoint::secure(url, security)).collect();
        let endpoints = endpoints.map_err(|error| Failure::Usage(format!("--endpoints: {error}")))?;
        reach(&endpoints)?;
        Ok(Target::Running(endpoints))
    }

    /// The flags that select this target.
    pub(super) fn config(&self) -> BTreeMap<String, String> {
        let pairs = match self {
            Target::Protocol(protocol) => return protocol.config.clone(),
            Target::Start { system: System::Etcd { dir }, nodes } => {
                vec![("system", format!("etcd:{}", dir.display())), ("nodes", nodes.to_string())]
            }
            Target::Start { system: System::Assay { program, .. }, nodes } => {
                let own = std::env::current_exe().is_ok_and(|own| own == *program);
                let system = if own { "assay".to_owned() } else { format!("assay:{}", program.display()) };
                vec![("system", system), ("nodes", nodes.to_string())]
            }
            Target::Running(endpoints) => {
                let urls: Vec<&str> = endpoints.iter().map(|endpoint| &*endpoint.url).collect();
                vec![("endpoints", urls.join(","))]
            }
        };
        pairs.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }
}

/// A running target.
pub(super) enum Place {
    /// A cluster that this program started.
    Cluster(Arc<Cluster>),
    /// A store that was already running.
    Running(Vec<Endpoint>),
    Started(Box<Started>),
}

impl Place {
    /// Starts the target, if necessary, with its files below `dir`. With faults, it gets a network that supports them.
    /// Otherwise its nodes are connected directly.
    pub(super) async fn make(
        target: &Target,
        dir: &Path,
        faults: Option<(Kind, &FaultSet)>,
        stop: &AtomicBool,
    ) -> Result<Place, Failure> {
        let nodes_dir = dir.join("nodes");
        let nodes_dir = std::path::absolute(&nodes_dir).unwrap_or(nodes_dir);
        let all: Vec<Fault> = faults.iter().flat_map(|(_, faults)| faults.iter()).collect();
        let stopped = async {
            while !stop.load(Ordering::Relaxed) {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            Failure::Unknown("interrupted before the cluster had started".into())
        };
        let (system, nodes) = match target {
            Target::Running(endpoints) => return Ok(Place::Running(endpoints.clone())),
            Target::Protocol(protocol) => {
                return Ok(Place::Started(Box::new(
                    Started::start(protocol, &all, &nodes_dir, stopped).await?,
                )));
            }
            Target::Start { system, nodes } => (system, *nodes),
        };
        let kind = faults.map_or(Kind::Local, |(kind, _)| kind);
        let mut spec = Spec { direct: faults.is_none(), ..Spec::new(kind, system.clone(), nodes, nodes_dir) };
        etcd::prepare(&mut spec, all);
        let cluster = tokio::select! {
            cluster = Cluster::start(spec) => cluster,
            failure = stopped => return Err(failure),
        };
        let cluster = cluster.map_err(|error| Failure::Unknown(error.to_string()))?;
        Ok(Place::Cluster(Arc::new(cluster)))
    }

    /// The cluster, if this program started it.
    pub(super) fn cluster(&self) -> Result<&Cluster, Failure> {
        match self {
            Place::Cluster(cluster) => Ok(cluster),
            Place::Running(_) | Place::Started(_) => {
                Err(Failure::Unknown("this measurement needs a cluster of its own".into()))
            }
        }
    }

    /// The hosts and servers that faults hit.
    pub(super) fn testbed(&self) -> Option<&Arc<Testbed>> {
        match self {
            Place::Cluster(cluster) => Some(cluster.testbed()),
            Place::Started(started) => Some(started.testbed()),
            Place::Running(_) => None,
        }
    }

    pub(super) fn adapters(&self) -> Option<&Adapters> {
        match self {
            Place::Started(started) => Some(&started.adapters),
            Place::Cluster(_) | Place::Running(_) => None,
        }
    }

    /// A description for users.
    pub(super) fn name(&self) -> String {
        match self {
            Place::Started(started) => started.name.clone(),
            Place::Cluster(cluster) => {
                let (system, nodes) = (&cluster.spec().system, cluster.spec().nodes);
                format!("{system} {}, {nodes} node(s) on this machine", cluster.version())
            }
            Place::Running(endpoints) => {
                endpoints.iter().map(|endpoint| &*endpoint.url).collect::<Vec<_>>().join(",")
            }
        }
    }

    /// The endpoints for the load: all nodes, or only the leader.
    pub(super) async fn endpoints(&self, leader_only: bool) -> Result<Vec<Endpoint>, Failure> {
        let all: Vec<Endpoint> = match self {
            Place::Started(_) => Vec::new(),
            Place::Running(endpoints) => endpoints.clone(),
            Place::Cluster(cluster) => {
                let parsed = cluster.nodes().iter().map(|node| Endpoint::parse(&node.client_url));
                parsed.collect::<Result<_, _>>().map_err(Failure::Unknown)?
            }
        };
        if !leader_only {
            return Ok(all);
        }
        let mut found = None;
        for endpoint in &all {
            if endpoint.is_leader().await {
                found = Some(endpoint.clone());
            }
        }
        found
            .map(|leader| vec![leader])
            .ok_or_else(|| Failure::Unknown("--target-leader: no endpoint says that it is the leader".into()))
    }

    /// Servers whose resource usage is visible.
    pub(super) async fn watched(&self) -> Vec<MonitoredServer> {
        match self {
            Place::Started(started) => started.watched(),
            Place::Running(endpoints) => endpoints
                .iter()
                .map(|endpoint| MonitoredServer {
                    name: endpoint.url.clone(),
                    pid: None,
                    // The sampler does not support TLS.
                    address: Some(endpoint.address).filter(|_| endpoint.encryption.is_none()),
                    data: None,
                })
                .collect(),
            Place::Cluster(cluster) => {
                let mut watched = Vec::new();
                for node in cluster.nodes() {
                    let pid = match cluster.state(node.index).await {
                        ProcessState::Running { pid } | ProcessState::Paused { pid } => Some(pid),
                        ProcessState::Killed | ProcessState::Exited { .. } => None,
                    };
                    watched.push(MonitoredServer {
                        name: node.name.clone(),
                        pid,
                        address: Endpoint::parse(&node.client_url).ok().map(|endpoint| endpoint.address),
                        data: Some(node.data.clone()),
                    });
                }
                watched
            }
        }
    }

    /// Stops the cluster, if this program started it. Returns its crashes and violations of the protocol.
    pub(super) async fn end(self) -> Vec<String> {
        match self {
            Place::Running(_) => Vec::new(),
            Place::Started(started) => started.end().await,
            Place::Cluster(cluster) => {
                let crashes = cluster.crashes().await;
                // The faults, which also held a reference, have ended by now.
                if let Some(cluster) = Arc::into_inner(cluster) {
                    cluster.stop().await;
                }
                let tell = |crash: crate::cluster::Crash| {
                    format!("node {} ended by itself: {}\n{}", crash.node, crash.status, crash.log_tail)
                };
                crashes.into_iter().map(tell).collect()
            }
        }
    }
}

/// Checks that each endpoint accepts connections, and that the TLS flags match it.
pub(super) fn reach(endpoints: &[Endpoint]) -> Result<(), Failure> {
    load::check_reachable(endpoints)
        .map_err(|error| Failure::Usage(format!("{error}; is the store running there?")))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    for endpoint in endpoints {
        let access = access(endpoint).map_err(Failure::Usage)?;
        let greeted = runtime.block_on(greet(&endpoint.url, &access));
        greeted.map_err(|error| Failure::Usage(format!("--endpoints: {error}")))?;
    }
    Ok(())
}
