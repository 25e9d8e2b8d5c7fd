//! A program whose nodes speak the protocol themselves.

use super::channel::{Channel, DIRECT};
use super::parts::{Form, Ground, Inputs, Parts, foreign_lack, setting};
use crate::nodes::programs::{Programs, Routed};
use crate::transport::console;
use crate::{Program, RunError};
use async_trait::async_trait;
use cluster::task::erased;
use cluster::testbed::Need;
use cluster::{Kind, Lack, netns, virtual_time};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// Time limit for a program's answer to `init`. Some languages start slowly.
const INIT_LIMIT: Duration = Duration::from_secs(20);

#[async_trait]
impl Form for Program {
    fn hosts_name(&self) -> String {
        "a simulated network".to_owned()
    }

    fn process_name(&self, node: &str) -> String {
        node.to_owned()
    }

    fn lack(&self, need: Need) -> Option<Lack> {
        match need {
            Need::Pods | Need::Admin => foreign_lack(need),
            Need::Links
            | Need::Leader
            | Need::Messages
            | Need::DataFiles
            | Need::LogFiles
            | Need::ClientLinks
            | Need::Payload => None,
            Need::ClientPackets => Lack::of_client_packets(None),
            Need::Names => Lack::of_names(),
            Need::Packets => {
                Lack::always("programs send no packets; use `message`, --latency, --loss and --duplication")
            }
            Need::Syscalls | Need::Disks | Need::SlowDisks | Need::TimeOfDay | Need::Uptime
                if virtual_time::is_chosen() =>
            {
                Lack::of_hosts(need, Kind::Netns)
            }
            // The mounts must disappear with the run's namespaces.
            Need::Disks | Need::SlowDisks => Lack::of_hosts(need, Kind::Netns).or_else(|| {
                netns::available().err().map(|why| Lack { text: why.to_string(), of_machine: true })
            }),
            Need::Syscalls | Need::Uptime => Lack::of_hosts(need, Kind::Local),
            Need::Drift => Lack::always("a program states no drift; write a system file with `clock-drift`"),
            Need::TimeOfDay
            | Need::Backups
            | Need::Members
            | Need::Spares
            | Need::Upgrade
            | Need::Rollback
            | Need::Custom(_) => {
                Lack::always("the protocol has no request for that; describe the store in a system file")
            }
        }
    }

    fn start_limit(&self) -> Duration {
        INIT_LIMIT
    }

    fn inputs(&self) -> Inputs {
        // The program may be an interpreter.
        let scripts = self.arguments.iter().map(PathBuf::from);
        Inputs {
            files: std::iter::once(self.path.clone()).chain(scripts).collect(),
            // The last value of a name counts.
            settings: BTreeMap::from_iter(self.environment.clone()).into_iter().collect(),
            images: Vec::new(),
        }
    }

    fn channel(&self) -> &'static Channel {
        &DIRECT
    }

    fn routed(&self) -> Option<&Program> {
        Some(self)
    }

    async fn create(&self, ground: &Ground<'_>, background: &mut JoinSet<()>) -> Result<Parts, RunError> {
        let disks = ground.needs_disks();
        let made = cluster::lay_out(Kind::Local, &vec![None; ground.members], ground.folder, disks).await;
        let mut layout = ground.name_nodes(made.map_err(setting)?, false);
        let network = Arc::clone(&ground.connections.network);
        layout.hosts = Arc::new(Routed { hosts: layout.hosts, network, ids: ground.ids.to_vec() });
        for node in &mut layout.nodes {
            if !disks {
                node.data.set_file_name(format!("{}.data", node.name));
            }
            if self.logs_stderr {
                background.spawn(erased(console::follow(node.name.clone(), node.log.clone())));
            }
        }
        let programs = Programs { program: self.clone(), connections: Arc::clone(ground.connections) };
        Ok(Parts::new(layout, Arc::new(programs), Vec::new()))
    }
}
