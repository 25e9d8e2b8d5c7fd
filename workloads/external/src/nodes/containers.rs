//! Containers as nodes: those of the user's compose files, or those made for a system file with an image.

use crate::system_file::compose_file;
use crate::{RunError, SystemFile};
use async_trait::async_trait;
use cluster::testbed::{Database, Hosts, Launch, Layout, Limits};
use cluster::{ClusterError, Node, NodeIndex};
use remote::compose::{Containers, Files, Setup, free_subnet};
use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

pub(crate) async fn create(setup: Setup) -> Result<(Arc<Containers>, Layout), RunError> {
    let (containers, nodes, servers) =
        Containers::create(setup).await.map_err(|error| RunError::Setting(error.to_string()))?;
    let containers = Arc::new(containers);
    Ok((Arc::clone(&containers), Layout::new(containers, nodes, servers)))
}

/// The needs of a run's faults and steps. See the fields of [`Setup`].
pub(crate) struct Equipment {
    pub(crate) disks: bool,
    pub(crate) clocks: bool,
    pub(crate) first_address: Option<IpAddr>,
}

/// Starts the services of a system file with `[compose]`. For one with `image`, creates a container for each node, and starts none.
pub(crate) async fn of_system(
    file: &SystemFile,
    (ids, members): (&[String], usize),
    folder: &Path,
    Equipment { disks, clocks, first_address }: Equipment,
) -> Result<(Arc<Containers>, Layout), RunError> {
    let mut setup = match file.compose_setup(folder, disks) {
        Some(setup) => setup,
        None => setup_of_image(file, (ids, members), folder, disks).await?,
    };
    setup.clocks = clocks;
    setup.first_address = first_address;
    let (containers, mut layout) = create(setup).await?;
    for (node, role) in layout.nodes.iter_mut().zip(file.roles(members)) {
        let address = containers.address(node.index);
        node.client_url = role.port.map(|port| format!("tcp://{address}:{port}")).unwrap_or_default();
    }
    Ok((containers, layout))
}

async fn setup_of_image(
    file: &SystemFile,
    (ids, members): (&[String], usize),
    folder: &Path,
    disks: bool,
) -> Result<Setup, RunError> {
    let path = folder.join("compose.json");
    let subnet = free_subnet().await.map_err(|error| RunError::Setting(error.to_string()))?;
    let written = fs::create_dir_all(folder)
        .and_then(|()| fs::write(&path, compose_file::render(file, members, &subnet)));
    written.map_err(|error| RunError::Setting(format!("{}: {error}", path.display())))?;
    let mut setup = Setup::new(
        Files { paths: vec![path], allows_outside: true, ..Files::default() },
        ids.to_vec(),
        folder.to_owned(),
    );
    (setup.starts, setup.data) = (false, Some(compose_file::VOLUME.to_owned()));
    setup.subfolder.extend(Path::new(compose_file::DATA).file_name());
    setup.disks = if disks { ids[..members].to_vec() } else { Vec::new() };
    Ok(setup)
}

/// The services of compose files as a store. Their containers know how to start.
#[derive(Debug)]
pub(crate) struct Services {
    pub(crate) containers: Arc<Containers>,
    /// The nodes that have an adapter.
    pub(crate) members: Vec<Node>,
    pub(crate) start_limit: Duration,
}

impl Services {
    fn addresses(&self) -> Vec<String> {
        self.members.iter().map(|node| self.containers.address(node.index).to_string()).collect()
    }

    pub(crate) fn adapter(&self, program: &Path, node: NodeIndex) -> Command {
        let (all, mut command) = (self.addresses(), Command::new(program));
        command.env("NODE", &self.members[node.0].name).env("NUMBER", node.number().to_string());
        command.env("SERVICE", &self.containers.replicas()[node.0].service);
        command.env("IP", &all[node.0]).env("IPS", all.join(" ")).envs(cluster::proxies::bypass(&all));
        command
    }
}

#[async_trait]
impl Database for Services {
    fn launch(&self, node: &Node) -> Result<Launch, ClusterError> {
        Ok(Command::new(&node.name).into())
    }

    async fn answers(&self, node: &Node) -> Result<(), String> {
        self.containers.check_health(node.index, node.index.0 < self.members.len(), true).await
    }

    fn limits(&self) -> Limits {
        Limits::of_any_store(self.start_limit)
    }
}
