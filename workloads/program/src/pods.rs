//! The pods of a StatefulSet that exists, each behind an adapter on this machine.

use cluster::{NodeIndex, kubernetes::StatefulSet, testbed::Hosts};
use std::{path::PathBuf, process::Command, time::Duration};

/// Default length of a fault. A pod needs some seconds to return, and the next fault would wait for that.
pub(crate) const FAULT_TIME: Duration = Duration::from_secs(10);

#[derive(Clone, Debug)]
pub(crate) struct Pods {
    pub(crate) set: StatefulSet,
    pub(crate) adapter: PathBuf,
}

impl Pods {
    /// The command of the adapter for a pod.
    pub(crate) fn adapter(&self, hosts: &dyn Hosts, node: NodeIndex) -> Command {
        let address = |node| hosts.client_address(NodeIndex(node)).to_string();
        let all: Vec<String> = (0..self.set.pods().len()).map(address).collect();
        let mut command = Command::new(&self.adapter);
        command.env("NODE", &self.set.pods()[node.0]).env("NUMBER", node.number().to_string());
        command.env("IP", &all[node.0]).env("IPS", all.join(" "));
        command
    }
}
