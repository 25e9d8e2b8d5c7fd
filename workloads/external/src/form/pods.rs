//! The pods of a StatefulSet, with adapters on this machine.

use super::parts::{Form, Ground, Inputs, Parts, setting};
use crate::RunError;
use async_trait::async_trait;
use cluster::testbed::{Hosts, Need};
use cluster::{Lack, NodeIndex};
use remote::kubernetes::StatefulSet;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// Default length of a fault. A pod needs some seconds to return, and the next fault would wait for that.
const FAULT_TIME: Duration = Duration::from_secs(10);

/// Time limit for an adapter to answer `init`.
const START_LIMIT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub(crate) struct Pods {
    pub(crate) set: StatefulSet,
    pub(crate) adapter: PathBuf,
}

impl Pods {
    /// The command of the adapter for a pod.
    fn adapter(&self, hosts: &dyn Hosts, node: NodeIndex) -> Command {
        let address = |node| hosts.client_address(NodeIndex(node)).to_string();
        let all: Vec<String> = (0..self.set.pods().len()).map(address).collect();
        let mut command = Command::new(&self.adapter);
        command.env("NODE", &self.set.pods()[node.0]).env("NUMBER", node.number().to_string());
        command.env("IP", &all[node.0]).env("IPS", all.join(" ")).envs(cluster::proxies::bypass(&all));
        command
    }
}

#[async_trait]
impl Form for Pods {
    fn hosts_name(&self) -> String {
        "kubernetes".to_owned()
    }

    fn process_name(&self, node: &str) -> String {
        format!("the store in {node}")
    }

    fn lack(&self, need: Need) -> Option<Lack> {
        self.set.lack(need)
    }

    fn start_limit(&self) -> Duration {
        START_LIMIT
    }

    fn inputs(&self) -> Inputs {
        Inputs { images: self.set.images().to_vec(), ..Inputs::default() }
    }

    fn fault_time(&self) -> Option<Duration> {
        Some(FAULT_TIME)
    }

    fn stateful_set(&self) -> Option<&StatefulSet> {
        Some(&self.set)
    }

    async fn create(&self, ground: &Ground<'_>, _: &mut JoinSet<()>) -> Result<Parts, RunError> {
        let (layout, database) = self.set.lay_out(ground.faults, ground.folder).await.map_err(setting)?;
        let layout = ground.name_nodes(layout, false);
        let pods = self.clone();
        let hosts = Arc::clone(&layout.hosts);
        let adapters = ground.adapters(&layout, false, Arc::new(move |node| pods.adapter(&*hosts, node)));
        Ok(Parts::new(layout, database, adapters))
    }
}
