//! The target of a benchmark: a new cluster, a running store, or any store behind adapters.

use super::{
    running::leader,
    started::{Protocol, Started},
};
use crate::{
    cluster::{
        Cluster, Kind, ProcessState, Spec, System, etcd,
        faults::{Fault, FaultSet},
        remote::Site,
        testbed::Testbed,
    },
    failure::Failure,
    load::{Adapters, Endpoint, MonitoredServer},
};
use futures_util::FutureExt;
use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// The target of a benchmark.
#[derive(Clone, Debug)]
pub(crate) enum Target {
    /// A cluster to start.
    Start {
        /// The system that its nodes run.
        system: System,
        /// Number of nodes.
        nodes: usize,
        /// Their hosts; `None` for this machine.
        site: Option<Arc<dyn Site>>,
    },
    /// A running store.
    Running(Vec<Endpoint>),
    /// The URLs of a running store that only the workers need to reach.
    Distant(Vec<String>),
    Protocol(Box<Protocol>),
}

/// A running target.
pub(crate) enum Place {
    /// A cluster that this program started, with the name of its site if it is on other machines.
    Cluster(Arc<Cluster>, Option<&'static str>),
    /// A store that was already running.
    Running(Vec<Endpoint>),
    /// See [`Target::Distant`].
    Distant(Vec<String>),
    Started(Box<Started>),
}

impl Place {
    /// Starts the target, if necessary, with its files below `dir`. With faults, it gets a network that supports them.
    /// Otherwise its nodes are connected directly.
    pub(crate) async fn make(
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
        let (system, nodes, site) = match target {
            Target::Running(endpoints) => return Ok(Place::Running(endpoints.clone())),
            Target::Distant(urls) => return Ok(Place::Distant(urls.clone())),
            Target::Protocol(protocol) => {
                return Ok(Place::Started(Box::new(
                    Started::start(protocol, &all, &nodes_dir, stopped).await?,
                )));
            }
            Target::Start { system, nodes, site } => (system, *nodes, site.as_deref()),
        };
        let kind = faults.map_or(Kind::Local, |(kind, _)| kind);
        let mut spec = Spec { direct: faults.is_none(), ..Spec::new(kind, system.clone(), nodes, nodes_dir) };
        etcd::prepare(&mut spec, all);
        let cluster = tokio::select! {
            cluster = Cluster::start_on(site, spec, system.clone()) => cluster,
            failure = stopped => return Err(failure),
        };
        let cluster = cluster.map_err(|error| Failure::Unknown(error.to_string()))?;
        Ok(Place::Cluster(Arc::new(cluster), site.map(Site::name)))
    }

    /// The cluster, if this program started it.
    pub(crate) fn cluster(&self) -> Result<&Cluster, Failure> {
        match self {
            Place::Cluster(cluster, _) => Ok(cluster),
            Place::Running(_) | Place::Distant(_) | Place::Started(_) => {
                Err(Failure::Unknown("this measurement needs a cluster of its own".into()))
            }
        }
    }

    /// Whether the load is a guest in a store that was already running.
    pub(crate) fn is_guest(&self) -> bool {
        matches!(self, Place::Running(_) | Place::Distant(_)) && !self.urls(false).is_empty()
    }

    /// The hosts and servers that faults hit.
    pub(crate) fn testbed(&self) -> Option<&Arc<Testbed>> {
        match self {
            Place::Cluster(cluster, _) => Some(cluster.testbed()),
            Place::Started(started) => Some(started.testbed()),
            Place::Running(_) | Place::Distant(_) => None,
        }
    }

    pub(crate) fn adapters(&self) -> Option<&Adapters> {
        match self {
            Place::Started(started) => Some(&started.adapters),
            Place::Cluster(..) | Place::Running(_) | Place::Distant(_) => None,
        }
    }

    /// A description for users.
    pub(crate) fn name(&self) -> String {
        match self {
            Place::Started(started) => started.name.clone(),
            Place::Cluster(cluster, site) => {
                let hosts = site.map_or("this machine".to_owned(), |site| format!("other machines ({site})"));
                let (system, nodes) = (&cluster.spec().system, cluster.spec().nodes);
                format!("{system} {}, {nodes} node(s) on {hosts}", cluster.version())
            }
            Place::Running(_) | Place::Distant(_) => self.urls(false).join(","),
        }
    }

    /// The URLs of all nodes with etcd's API: for this machine, which may take a tunnel, or `for_others`.
    pub(crate) fn urls(&self, for_others: bool) -> Vec<String> {
        match self {
            Place::Started(_) => Vec::new(),
            Place::Cluster(cluster, Some(_)) if for_others => cluster.listen_urls().to_vec(),
            Place::Cluster(cluster, _) => {
                cluster.nodes().iter().map(|node| node.client_url.clone()).collect()
            }
            Place::Running(endpoints) => endpoints.iter().map(|endpoint| endpoint.url.clone()).collect(),
            Place::Distant(urls) => urls.clone(),
        }
    }

    /// The endpoints for the load: all nodes, or only the leader.
    pub(crate) async fn endpoints(&self, leader_only: bool) -> Result<Vec<Endpoint>, Failure> {
        let all: Vec<Endpoint> = match self {
            Place::Started(_) | Place::Distant(_) => Vec::new(),
            Place::Running(endpoints) => endpoints.clone(),
            Place::Cluster(cluster, _) => {
                let parsed = cluster.nodes().iter().map(|node| Endpoint::parse(&node.client_url));
                parsed.collect::<Result<_, _>>().map_err(Failure::Unknown)?
            }
        };
        Ok(if leader_only { vec![leader(&all).await?] } else { all })
    }

    /// Servers whose resource usage is visible.
    pub(crate) async fn watched(&self) -> Vec<MonitoredServer> {
        match self {
            Place::Started(started) => started.watched(),
            Place::Distant(_) => Vec::new(),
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
            Place::Cluster(cluster, site) => {
                let mut watched = Vec::new();
                for node in cluster.nodes() {
                    let pid = match cluster.state(node.index).await {
                        ProcessState::Running { pid } | ProcessState::Paused { pid } => Some(pid),
                        ProcessState::Killed | ProcessState::Exited { .. } => None,
                    };
                    watched.push(MonitoredServer {
                        name: node.name.clone(),
                        pid: pid.filter(|_| site.is_none()),
                        address: Endpoint::parse(&node.client_url).ok().map(|endpoint| endpoint.address),
                        data: site.is_none().then(|| node.data.clone()),
                    });
                }
                watched
            }
        }
    }

    /// Why a host of the store is lost, if one is.
    pub(crate) async fn lost_host(&self) -> Option<String> {
        self.testbed()?.hosts().lost().now_or_never().map(|loss| format!("a host was lost: {loss}"))
    }

    /// Stops the cluster, if this program started it. Returns its crashes and violations of the protocol.
    pub(crate) async fn end(self) -> Vec<String> {
        match self {
            Place::Running(_) | Place::Distant(_) => Vec::new(),
            Place::Started(started) => started.end().await,
            Place::Cluster(cluster, _) => {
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
