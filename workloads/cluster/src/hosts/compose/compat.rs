//! The first interface to the containers of a user's compose file.
#![expect(deprecated, reason = "this module defines it")]

use super::containers::{Containers, Setup};
use crate::linux::tool::run;
use crate::testbed::{Hosts, Need, Script};
use crate::{Block, ClusterError, Hindrance, Link, NodeIndex};
use std::net::{IpAddr, Ipv4Addr};
use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tokio::sync::Mutex;

/// A started compose project. [`Services::remove`] removes it; the watchdog does so if this process is killed.
#[deprecated = "use `Containers`"]
#[derive(Debug)]
pub struct Services {
    containers: AssertUnwindSafe<Containers>,
    /// The present partitions, and the packets that earlier ones have dropped.
    cuts: AssertUnwindSafe<Mutex<(Hindrance, u64)>>,
}

impl Services {
    /// Starts all services of the file. Faults can hit `nodes`, which need one container each.
    ///
    /// # Errors
    /// If docker or compose is missing, the file cannot be started, or a service is unknown. Nothing is left behind.
    pub async fn start(file: &Path, nodes: &[String]) -> Result<Services, ClusterError> {
        let (containers, ..) =
            Containers::create(Setup::new(vec![file.to_owned()], nodes.to_vec(), PathBuf::new())).await?;
        if let Some(copy) = containers.replicas().iter().find(|replica| replica.name != replica.service) {
            let text =
                format!("the service `{}` has several containers; name services with one each", copy.service);
            return Err(ClusterError::Spec(format!("{}: {text}", file.display())));
        }
        Ok(Services { containers: AssertUnwindSafe(containers), cuts: AssertUnwindSafe(Mutex::default()) })
    }

    /// Describes the services that failed, were restarted or are unhealthy, with the end of their logs.
    ///
    /// # Errors
    /// Docker's error, as for all that follow.
    pub async fn troubles(&self, except: &[String]) -> Result<Vec<String>, ClusterError> {
        self.containers.troubles(except).await
    }

    /// The service and the first address of each node.
    pub fn nodes(&self) -> impl Iterator<Item = (&str, Ipv4Addr)> {
        self.containers.replicas().iter().enumerate().map(|(node, replica)| {
            match self.containers.address(NodeIndex(node)) {
                IpAddr::V4(address) => (&*replica.service, address),
                IpAddr::V6(_) => (&*replica.service, Ipv4Addr::UNSPECIFIED),
            }
        })
    }

    async fn docker(&self, words: &[&str], node: usize) -> Result<String, ClusterError> {
        run(Command::new("docker").args(words).arg(self.containers.container(NodeIndex(node))), "").await
    }

    /// Kills a node's container. Returns its state as docker shows it.
    ///
    /// # Errors
    /// As above.
    pub async fn kill(&self, node: usize) -> Result<String, ClusterError> {
        self.docker(&["kill"], node).await?;
        self.docker(&["wait"], node).await?;
        self.state(node).await
    }

    /// Starts a killed container again.
    ///
    /// # Errors
    /// As above.
    pub async fn restart(&mut self, node: usize) -> Result<(), ClusterError> {
        self.docker(&["start"], node).await?;
        self.containers.apply(&self.cuts.lock().await.0).await
    }

    /// Returns whether a script for `sh` succeeds in a node's container.
    pub async fn succeeds(&self, node: usize, script: &str) -> bool {
        let script = Script { text: script.to_owned(), limit: Duration::MAX, ..Script::default() };
        self.state(node).await.is_ok_and(|state| state == "running")
            && self.containers.run(NodeIndex(node), &script).await.is_ok()
    }

    /// The last lines of a node's log, in one line.
    pub async fn log_end(&self, node: usize) -> String {
        self.containers.log_end(NodeIndex(node)).await
    }

    /// Freezes or continues a node's container. Returns its state as docker shows it.
    ///
    /// # Errors
    /// As above.
    pub async fn pause(&self, node: usize, pause: bool) -> Result<String, ClusterError> {
        self.docker(&[if pause { "pause" } else { "unpause" }], node).await?;
        self.state(node).await
    }

    /// The state of a node's container: `running`, `paused`, or `exited` with its status.
    ///
    /// # Errors
    /// As above.
    pub async fn state(&self, node: usize) -> Result<String, ClusterError> {
        let format = r#"{{with .State}}{{.Status}}{{if eq .Status "exited" "dead"}} with status {{.ExitCode}}{{end}}{{end}}"#;
        Ok(self.docker(&["container", "inspect", "--format", format], node).await?.trim().to_owned())
    }

    /// Checks that this user can cut links.
    ///
    /// # Errors
    /// If the user is not root, and the image with iptables is missing.
    pub async fn check_partitions() -> Result<(), ClusterError> {
        Containers::lack(Need::Links).map_or(Ok(()), |lack| Err(ClusterError::Spec(lack.text)))
    }

    /// Drops all packets between two groups of nodes.
    ///
    /// # Errors
    /// If a namespace cannot be entered.
    pub async fn cut(&self, one: &[usize], other: &[usize]) -> Result<(), ClusterError> {
        let cuts = &mut self.cuts.lock().await.0;
        for (a, b) in one.iter().flat_map(|&a| other.iter().map(move |&b| (NodeIndex(a), NodeIndex(b)))) {
            cuts.links.extend([(Link::new(a, b), Block::Packets), (Link::new(b, a), Block::Packets)]);
        }
        self.containers.apply(cuts).await
    }

    /// Opens all links between these nodes. Returns the number of dropped packets.
    ///
    /// # Errors
    /// The first error. The other nodes are still opened.
    pub async fn open(&self, nodes: &[usize]) -> Result<u64, ClusterError> {
        let (cuts, before) = &mut *self.cuts.lock().await;
        cuts.links.retain(|link, _| !nodes.contains(&link.to.0));
        self.containers.apply(cuts).await?;
        let total = self.containers.dropped().await?.values().sum();
        Ok(total - std::mem::replace(before, total))
    }

    /// Appends the output of each container to the file of its service.
    ///
    /// # Errors
    /// Docker's error, or that of the file.
    pub async fn save_logs(&self, file: impl Fn(&str) -> PathBuf) -> Result<(), ClusterError> {
        self.containers.save_logs(move |service| Some(file(service))).await
    }

    /// Removes all containers, networks and volumes of the project.
    ///
    /// # Errors
    /// If something is left.
    pub async fn remove(self) -> Result<(), ClusterError> {
        self.containers.discard().await
    }
}
