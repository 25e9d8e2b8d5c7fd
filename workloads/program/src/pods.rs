//! Stores in pods: a StatefulSet with adapters on this machine, and the rights for a system file.

use crate::SystemFile;
use cluster::NodeIndex;
use cluster::faults::{Family, FaultSet};
use cluster::kubernetes::{Rights, StatefulSet};
use cluster::testbed::Hosts;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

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

impl SystemFile {
    /// The least rights for the store's pods under a value of `--faults`.
    #[doc(hidden)]
    pub fn rights_of_pods(&self, names: &str) -> Rights {
        let changes_user = self.roles(1).any(|role| role.user.is_some_and(|user| user != "nobody"));
        let own = self.own_faults();
        let custom = |name: &str| {
            let name = format!("{}-{name}", Family::Custom);
            own.iter().find(|fault| fault.to_string() == name).map(|fault| vec![*fault])
        };
        Rights {
            changes_user,
            ..Rights::for_faults(&FaultSet::parse(names, &own, custom).unwrap_or_default())
        }
    }
}
