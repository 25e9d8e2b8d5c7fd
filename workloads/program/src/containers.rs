//! Containers as nodes: those of the user's compose files, or those made for a system file with an image.

use crate::{SystemFile, compose_file, subject::Compose};
use async_trait::async_trait;
use cluster::{
    ClusterError, Node,
    compose::{Containers, Setup, free_subnet},
    testbed::{Database, Hosts, Launch, Layout, Limits},
};
use std::{fs, path::Path, process::Command, sync::Arc, time::Duration};

/// Time limit for a container to be healthy, and for an adapter to answer `init`.
pub(crate) const START_LIMIT: Duration = Duration::from_secs(60);

async fn create(setup: Setup) -> Result<(Arc<Containers>, Layout), String> {
    let (containers, nodes, servers) = Containers::create(setup).await.map_err(|error| error.to_string())?;
    let containers = Arc::new(containers);
    Ok((Arc::clone(&containers), Layout::new(containers, nodes, servers)))
}

/// Starts all services of the files.
pub(crate) async fn of_compose(
    compose: &Compose,
    folder: &Path,
    disks: bool,
) -> Result<(Arc<Containers>, Layout), String> {
    let services = [&compose.served[..], &compose.targets].concat();
    let mut setup = Setup::new(compose.files.clone(), services, folder.to_owned());
    setup.disks = if disks { compose.served.clone() } else { Vec::new() };
    create(setup).await
}

/// Creates a container for each node of a system file, and starts none.
pub(crate) async fn of_system(
    file: &SystemFile,
    (ids, members): (&[String], usize),
    folder: &Path,
    disks: bool,
) -> Result<(Arc<Containers>, Layout), String> {
    let (path, subnet) =
        (folder.join("compose.json"), free_subnet().await.map_err(|error| error.to_string())?);
    let written = fs::write(&path, compose_file::render(file, members, &subnet));
    written.map_err(|error| format!("{}: {error}", path.display()))?;
    let mut setup = Setup::new(vec![path], ids.to_vec(), folder.to_owned());
    (setup.port, setup.starts, setup.data) = (Some(file.port), false, Some(compose_file::DATA.to_owned()));
    setup.disks = if disks { ids[..members].to_vec() } else { Vec::new() };
    let (containers, mut layout) = create(setup).await?;
    for (node, role) in layout.nodes.iter_mut().zip(file.roles(members)) {
        let address = containers.address(node.index);
        node.client_url = role.port.map(|port| format!("tcp://{address}:{port}")).unwrap_or_default();
    }
    Ok((containers, layout))
}

/// The services of compose files as a store. Their containers know how to start.
#[derive(Debug)]
pub(crate) struct Services(pub(crate) Arc<Containers>);

impl Services {
    /// The command of the adapter for a node, of which the first `members` have one.
    pub(crate) fn adapter(&self, program: &Path, node: &Node, members: &[Node]) -> Command {
        let all: Vec<String> = members.iter().map(|node| self.0.address(node.index).to_string()).collect();
        let mut command = Command::new(program);
        command.env("NODE", &node.name).env("NUMBER", node.index.number().to_string());
        command.env("SERVICE", &self.0.replicas()[node.index.0].service);
        command.env("IP", &all[node.index.0]).env("IPS", all.join(" "));
        command
    }
}

#[async_trait]
impl Database for Services {
    fn launch(&self, node: &Node) -> Result<Launch, ClusterError> {
        Ok(Command::new(&node.name).into())
    }

    async fn answers(&self, node: &Node) -> Result<(), String> {
        self.0.check_health(node.index).await
    }

    fn limits(&self) -> Limits {
        Limits::of_any_store(START_LIMIT)
    }
}
