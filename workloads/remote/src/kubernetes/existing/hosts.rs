//! The pods of a StatefulSet as the hosts and the store of a testbed.

use super::super::waiting::text;
use super::StatefulSet;
use super::ephemeral::Role;
use super::follower::{Follower, REPORT_LIMIT, watch};
use super::healing::heal;
use super::pod::{Known, Pod};
use super::server::PodServer;
use super::status::{container_status, ends, lasting_uid, running_container};
use crate::agents::{Host, Network};
use async_trait::async_trait;
use cluster::faults::Fault;
use cluster::hosts::layout::make_folder;
use cluster::linux::place::Place;
use cluster::task::erased;
use cluster::testbed::{Database, Hosts, Launch, Layout, Limits, Port, Server};
use cluster::{ClusterError, Hindrance, Link, Node, NodeIndex, Probe};
use futures_util::future::{join_all, select_all, try_join_all};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::IpAddr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};
use tokio::process::Child;
use tokio::sync::Mutex;
use tokio::task::JoinSet;

/// Time limit for a container that has started to pass its readiness probe. Charts delay the first one by up to a minute.
const READY_LIMIT: Duration = Duration::from_secs(120);

struct SetHosts {
    pods: Vec<Arc<Pod>>,
    network: Network,
    cuts_links: bool,
    here: Arc<Place>,
    followers: Mutex<JoinSet<()>>,
}

impl StatefulSet {
    /// Starts the agents that these faults need. The pods' logs are copied to `dir`.
    ///
    /// # Errors
    /// If the cluster refuses the run, or an agent does not start. Ephemeral containers end by themselves then.
    pub async fn lay_out(
        &self,
        faults: &[Fault],
        dir: &Path,
    ) -> Result<(Layout, Arc<dyn Database>), ClusterError> {
        self.check_rights(faults).await?;
        make_folder(dir)?;
        let here = Arc::new(Place::here("pods").map_err(ClusterError::io("starting a thread"))?);
        let set = Arc::new(self.clone());
        let roles = Role::for_faults(faults);
        let mut followers = JoinSet::new();
        let pod = |name: &String| {
            let log = dir.join(format!("{name}.log"));
            Arc::new(Pod { set: Arc::clone(&set), name: name.clone(), log, known: Default::default() })
        };
        let pods: Vec<Arc<Pod>> = self.pods.iter().map(pod).collect();
        followers.spawn(erased(watch(pods.clone(), Arc::clone(&here))));
        let mut all = Vec::new();
        // A container with a wrong image stays in its pod, so one pod tries the image first.
        for group in <[_; 2]>::from(pods.split_at(pods.len().min(1))) {
            all.extend(try_join_all(group.iter().map(|pod| first_agent(pod, roles, &here))).await?);
        }
        let hosts = all.iter().map(|follower| Arc::clone(&follower.host)).collect();
        let network = Network::open(hosts, vec![self.ports.clone(); pods.len()]).await?;
        for follower in all {
            followers.spawn(erased(follower.run()));
        }
        let node = |(index, pod): (usize, &Arc<Pod>)| {
            let (client_url, peer_url, peer_listen_url) = Default::default();
            let name = pod.name.clone();
            let log = pod.log.clone();
            let data = dir.join(format!("{}.data", pod.name));
            Node { index: NodeIndex(index), name, client_url, peer_url, peer_listen_url, log, data }
        };
        let nodes = pods.iter().enumerate().map(node).collect();
        let servers =
            pods.iter().map(|pod| Box::new(PodServer::new(Arc::clone(pod))) as Box<dyn Server>).collect();
        let pods = Arc::new(SetHosts {
            pods,
            network,
            cuts_links: roles.0 == Role::Links,
            here,
            followers: Mutex::new(followers),
        });
        Ok((Layout::new(pods.clone(), nodes, servers), pods))
    }
}

/// Starts the agent for a pod's network.
async fn first_agent(
    pod: &Arc<Pod>,
    roles: (Role, Option<Role>),
    here: &Arc<Place>,
) -> Result<Follower, ClusterError> {
    let runs = |known: &Known| {
        running_container(&known.object, &pod.set.container).map(|_| Arc::clone(&known.object))
    };
    let object = pod.wait(REPORT_LIMIT, "the store does not run", runs).await?;
    let earlier = ends(&object, &pod.set.container).map(|end| text(&end["containerID"]).to_owned());
    pod.known.send_modify(|known| known.accounted.extend(earlier));
    let host = Arc::new(Host::new(pod.start_agent(roles.0).await?, pod.address(&object)?));
    let uid = text(&object["metadata"]["uid"]).to_owned();
    Ok(Follower { pod: Arc::clone(pod), host, uid, roles, here: Arc::clone(here), log_copies: Vec::new() })
}

impl SetHosts {
    /// Ends the agent for a pod's network, or removes the rules of one that is lost. Returns a remark on the latter.
    async fn end_agent(&self, node: NodeIndex) -> Option<String> {
        let pod = &self.pods[node.0];
        let is_confirmed = self.network.host(node).agent().end().await.is_ok();
        if is_confirmed || !self.cuts_links || lasting_uid(&pod.object()).is_none() {
            return None;
        }
        let Err(error) = heal(&pod.set.kubectl, &pod.name, &pod.set.image).await else {
            return Some(format!(
                "the agent in pod {} was lost; a new one has made sure that no rule is left",
                pod.name
            ));
        };
        let flags = pod.set.kubectl.flags();
        Some(format!(
            "iptables rules may be left in pod {}; remove them with `assay clean {flags}`, or delete the pod: {error}",
            pod.name
        ))
    }
}

impl fmt::Debug for SetHosts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.network.fmt(f)
    }
}

#[async_trait]
impl Hosts for SetHosts {
    fn address(&self, node: NodeIndex) -> IpAddr {
        self.network.host(node).address()
    }

    fn client_address(&self, node: NodeIndex) -> IpAddr {
        self.network.client_address(node)
    }

    async fn spawn(&self, _: NodeIndex, command: Command) -> io::Result<Child> {
        self.here.spawn(command).await
    }

    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        for pod in &self.pods {
            pod.known.send_modify(|known| known.partitions.set_active(!all.links.is_empty()));
        }
        self.network.apply(all).await
    }

    async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        self.network.probe(link).await
    }

    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        self.network.dropped().await
    }

    /// The port proves nothing after a kill, since the kubelet may have started the next container already.
    async fn knock(&self, _: &Node) -> Port {
        Port::Unknown
    }

    async fn wipe(&self, node: &Node) -> Result<(), ClusterError> {
        Err(ClusterError::Spec(format!("Assay does not remove the data of pod {}", node.name)))
    }

    async fn lost(&self) -> ClusterError {
        let loss = async |pod: &Arc<Pod>| {
            let Err(error) = pod.wait(Duration::MAX, "it is not lost", |_| None::<Infallible>).await;
            error
        };
        select_all(self.pods.iter().map(|pod| Box::pin(loss(pod)))).await.0
    }

    async fn remove(&self) -> Vec<String> {
        self.followers.lock().await.shutdown().await;
        let ends = join_all((0..self.pods.len()).map(|node| self.end_agent(NodeIndex(node)))).await;
        let mut remarks: Vec<String> = ends.into_iter().flatten().collect();
        let mut agents = Vec::new();
        for pod in &self.pods {
            let Known { attached, probe_restarts, inferred_restarts, .. } = pod.known.borrow().clone();
            agents.extend(attached.and_then(|attached| attached.agent));
            remarks.extend((probe_restarts > 0).then(|| {
                let inferred = match inferred_restarts {
                    0 => String::new(),
                    count => format!(" ({count} inferred from time and exit code, since events are missing)"),
                };
                format!(
                    "restarts of {} by the kubelet after a failed liveness probe: {probe_restarts}{inferred}",
                    pod.name
                )
            }));
        }
        // An agent that is lost has let its processes go too.
        join_all(agents.iter().map(|agent| agent.end())).await;
        remarks
    }
}

#[async_trait]
impl Database for SetHosts {
    fn launch(&self, node: &Node) -> Result<Launch, ClusterError> {
        Err(ClusterError::Spec(format!("only Kubernetes starts pod {}", node.name)))
    }

    async fn answers(&self, node: &Node) -> Result<(), String> {
        let pod = &self.pods[node.index.0];
        match container_status(&pod.object(), &pod.set.container)["ready"].as_bool() {
            Some(true) => Ok(()),
            Some(false) | None => Err("its readiness probe has not passed".to_owned()),
        }
    }

    fn limits(&self) -> Limits {
        Limits { start: READY_LIMIT, ..Limits::default() }
    }
}
