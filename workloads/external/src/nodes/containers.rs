//! Containers as nodes: those of the user's compose files, or those made for a system file with an image.

use super::adapter::Adapter;
use crate::system_file::compose_file;
use crate::transport::connections::Connections;
use crate::{ComplaintKind, SystemFile};
use async_trait::async_trait;
use cluster::testbed::{Database, Hosts, Launch, Layout, Limits};
use cluster::{ClusterError, Node, NodeIndex};
use remote::compose::{Containers, Setup, free_subnet};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Time limit for a container to be healthy, and for an adapter to answer `init`.
pub(crate) const START_LIMIT: Duration = Duration::from_secs(60);
/// Time between two looks at the addresses of the members.
const ADDRESS_POLL: Duration = Duration::from_millis(100);

pub(crate) async fn create(setup: Setup) -> Result<(Arc<Containers>, Layout), String> {
    let (containers, nodes, servers) = Containers::create(setup).await.map_err(|error| error.to_string())?;
    let containers = Arc::new(containers);
    Ok((Arc::clone(&containers), Layout::new(containers, nodes, servers)))
}

/// Creates a container for each node of a system file, and starts none.
pub(crate) async fn of_system(
    file: &SystemFile,
    (ids, members): (&[String], usize),
    folder: &Path,
    disks: bool,
) -> Result<(Arc<Containers>, Layout), String> {
    let path = folder.join("compose.json");
    let subnet = free_subnet().await.map_err(|error| error.to_string())?;
    let written = fs::create_dir_all(folder)
        .and_then(|()| fs::write(&path, compose_file::render(file, members, &subnet)));
    written.map_err(|error| format!("{}: {error}", path.display()))?;
    let mut setup = Setup::new(vec![path], ids.to_vec(), folder.to_owned());
    (setup.starts, setup.data) = (false, Some(compose_file::VOLUME.to_owned()));
    setup.disks = if disks { ids[..members].to_vec() } else { Vec::new() };
    let (containers, mut layout) = create(setup).await?;
    for (node, role) in layout.nodes.iter_mut().zip(file.roles(members)) {
        let address = containers.address(node.index);
        node.client_url = role.port.map(|port| format!("tcp://{address}:{port}")).unwrap_or_default();
        if containers.disk(node.index).is_some() {
            node.data.extend(Path::new(compose_file::DATA).file_name());
        }
    }
    Ok((containers, layout))
}

/// The services of compose files as a store. Their containers know how to start.
#[derive(Debug)]
pub(crate) struct Services {
    pub(crate) containers: Arc<Containers>,
    /// The nodes that have an adapter.
    pub(crate) members: Vec<Node>,
}

impl Services {
    pub(crate) fn addresses(&self) -> Vec<String> {
        self.members.iter().map(|node| self.containers.address(node.index).to_string()).collect()
    }

    pub(crate) fn adapter(&self, program: &Path, node: NodeIndex) -> Command {
        let (all, mut command) = (self.addresses(), Command::new(program));
        command.env("NODE", &self.members[node.0].name).env("NUMBER", node.number().to_string());
        command.env("SERVICE", &self.containers.replicas()[node.0].service);
        command.env("IP", &all[node.0]).env("IPS", all.join(" ")).envs(cluster::proxies::bypass(&all));
        command
    }

    /// Starts the running adapters again whenever a member has got another address, as it may on an external network.
    pub(crate) async fn follow_addresses(
        self: Arc<Self>,
        adapters: Vec<Adapter>,
        connections: Arc<Connections>,
    ) {
        let mut known = self.addresses();
        loop {
            sleep(ADDRESS_POLL).await;
            if std::mem::replace(&mut known, self.addresses()) == known {
                continue;
            }
            for (at, Adapter { node, command, process }) in adapters.iter().enumerate() {
                let mut process = process.lock().await;
                let launch = || Ok(connections.launch(at, command(), &node.data));
                if let Ok(Some(_)) = process.kill(node).await
                    && let Err(error) = process.start(node, &launch, &*self.containers).await
                {
                    let reason = error.to_string();
                    connections.network.complaints.add(&node.name, ComplaintKind::Ended, None, &reason);
                }
            }
        }
    }
}

#[async_trait]
impl Database for Services {
    fn launch(&self, node: &Node) -> Result<Launch, ClusterError> {
        Ok(Command::new(&node.name).into())
    }

    async fn answers(&self, node: &Node) -> Result<(), String> {
        self.containers.check_health(node.index, node.index.0 < self.members.len()).await
    }

    fn limits(&self) -> Limits {
        Limits::of_any_store(START_LIMIT)
    }
}
