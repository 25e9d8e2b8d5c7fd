//! A compose project from its creation to its removal.

use super::super::container::{Container, Origin};
use super::super::engine::Engine;
use super::super::host::{Compose, Project, Watchdog, socket};
use super::blueprint::Blueprint;
use super::config::{Config, Replica};
use super::firewall::Firewall;
use super::links::Links;
use super::namespace::DISCARD_PORT;
use super::setup::{Builder, Setup};
use super::volume::{self, Volume};
use super::{lack, others, readiness, scripts};
use async_trait::async_trait;
use cluster::linux::disk::Disk;
use cluster::linux::place::Place;
use cluster::testbed::{Hosts, Launcher, Need, Port, Script, Server};
use cluster::{ClusterError, Hindrance, Lack, Link, Node, NodeIndex, Probe};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::{fs, io};
use tokio::net::TcpStream;
use tokio::process::Child;

/// The containers of a compose project. [`Hosts::remove`] removes them. The watchdog does so if this value is dropped, or
/// this process is killed.
#[derive(Debug)]
pub struct Containers {
    setup: Setup,
    project: Project,
    engine: Engine,
    replicas: Vec<Replica>,
    blueprints: Vec<Mutex<Blueprint>>,
    volumes: Vec<Option<Volume>>,
    links: Arc<Links>,
    /// Starts the clients' processes.
    place: Place,
    /// About the start.
    remarks: Vec<String>,
    watchdog: Mutex<Option<Watchdog>>,
}

impl Containers {
    /// The nodes that these services have; `data` is as in [`Setup`]. Nothing is created.
    ///
    /// # Errors
    /// If docker or compose is missing, a file has a mistake, or a service cannot be a node.
    pub async fn survey(
        files: &[PathBuf],
        services: &[String],
        data: Option<&str>,
    ) -> Result<Vec<Replica>, ClusterError> {
        let config = Config::read(&Project::new(Compose::find().await?), files).await?;
        let mut replicas = config.replicas(services)?;
        let all = config.foresee_mounts(services).await;
        for Replica { service, no_disk, .. } in &mut replicas {
            let own = all.iter().find(|container| container["Name"] == *service);
            let why = own.and_then(|own| volume::choose(own, &all, data).err());
            *no_disk = why.map(|why| format!("the service `{service}` {why}"));
        }
        Ok(replicas)
    }

    /// Why containers on this machine cannot meet a need; `None` if they can, or if it is up to the store. Disks and data
    /// files must also be asked for in [`Setup::disks`].
    pub fn lack(need: Need) -> Option<Lack> {
        lack::lack(need)
    }

    /// Creates all containers. The nodes are those of [`Containers::survey`], with their names and without a
    /// URL for clients.
    ///
    /// # Errors
    /// Those of the survey, or why a container cannot be created or started. Nothing is left behind, also if the future is
    /// dropped.
    pub async fn create(
        mut setup: Setup,
    ) -> Result<(Containers, Vec<Node>, Vec<Box<dyn Server>>), ClusterError> {
        let project = Project::new(Compose::find().await?);
        let engine = Engine::at(socket().await?.into());
        let config = Config::read(&project, &setup.files).await?;
        let replicas = config.replicas(&setup.services)?;
        let watchdog = Mutex::new(Some(Watchdog::post(&project)?));
        if setup.folder.as_os_str().is_empty() {
            setup.folder = project.make_folder()?;
        }
        let making = || ClusterError::io(format!("preparing {}", setup.folder.display()));
        fs::create_dir_all(&setup.folder).map_err(making())?;
        let place = Place::here("clients").map_err(making())?;
        let mut builder = Builder { setup: &setup, project: &project, engine: &engine, config };
        builder.build_images().await?;
        builder.up(&["--no-start"]).await?;
        let (mut blueprints, volumes): (Vec<_>, Vec<_>) = builder.adapt(&replicas).await?.into_iter().unzip();
        if setup.starts
            && let Err(error) = builder.up(&["--detach"]).await
        {
            let all = others::describe_all(&engine, project.name()).await.unwrap_or_default();
            let lines = [vec![error.to_string()], others::troubles(&all).await].concat();
            return Err(ClusterError::Spec(lines.join("\n")));
        }
        let remarks = readiness::settle(&engine, &place, project.name(), &mut blueprints).await?;
        let firewall = |blueprint: &Blueprint| Firewall::new(engine.clone(), project.name(), &blueprint.name);
        let links = Arc::new(Links::new(blueprints.iter().map(firewall)));
        let blueprints = blueprints.into_iter().map(Mutex::new).collect();
        let containers = Containers {
            setup,
            project,
            engine,
            replicas,
            blueprints,
            volumes,
            links,
            place,
            remarks,
            watchdog,
        };
        let (mut nodes, mut servers) = (Vec::new(), Vec::new());
        for index in (0..containers.replicas.len()).map(NodeIndex) {
            let (node, server) = containers.node(index).await?;
            nodes.push(node);
            servers.push(Box::new(server) as Box<dyn Server>);
        }
        Ok((containers, nodes, servers))
    }

    async fn node(&self, index: NodeIndex) -> Result<(Node, Container), ClusterError> {
        self.links.notice(index).await?;
        let name = self.replicas[index.0].name.clone();
        let folder = &self.setup.folder;
        let node = Node {
            index,
            client_url: String::new(),
            peer_url: String::new(),
            peer_listen_url: String::new(),
            log: folder.join(format!("{name}.log")),
            data: self.disk(index).map_or_else(|| folder.join(format!("{name}.data")), Disk::data),
            name,
        };
        let container = self.container(index);
        let what = format!("container {container}");
        let origin = Composed { links: Arc::clone(&self.links), node: index, what: what.clone() };
        let mut server = Container::new(self.engine.clone(), container, origin);
        if self.setup.starts {
            server.adopt(&node, &what).await?;
        }
        Ok((node, server))
    }

    /// The service and the name of each node.
    pub fn replicas(&self) -> &[Replica] {
        &self.replicas
    }

    fn blueprint(&self, node: NodeIndex) -> Blueprint {
        self.blueprints[node.0].lock().clone()
    }

    /// Succeeds if a node's container runs, and passes its health check now. Without one, a node that `serves` clients
    /// must listen on a port.
    ///
    /// # Errors
    /// What was observed instead.
    pub async fn check_health(&self, node: NodeIndex, serves: bool) -> Result<(), String> {
        readiness::check(&self.engine, &self.place, &self.blueprint(node), serves).await.map(drop)
    }

    /// The id of the image that a node's container has, according to docker.
    ///
    /// # Errors
    /// Docker's error.
    pub async fn image(&self, node: NodeIndex) -> Result<String, ClusterError> {
        Ok(self.describe(node).await?["Image"].as_str().unwrap_or_default().to_owned())
    }

    /// Docker's description of a node's container.
    pub async fn describe(&self, node: NodeIndex) -> Result<serde_json::Value, ClusterError> {
        let name = self.container(node);
        self.engine.describe(&name).await.map_err(|error| error.during(format!("looking at {name}")))
    }

    /// Gives a node that does not run another image, or other values of variables. It keeps its addresses, its disk, and
    /// its volumes that have a name.
    ///
    /// # Errors
    /// If the image is missing, or docker fails.
    pub async fn switch(
        &self,
        node: NodeIndex,
        image: Option<&str>,
        variables: &BTreeMap<String, String>,
    ) -> Result<(), ClusterError> {
        let mut blueprint = self.blueprint(node);
        if let Some(new) = image {
            if self.engine.image(new).await.is_err() {
                self.engine.pull(new).await.map_err(|error| error.during(format!("fetching image {new}")))?;
            }
            let old = self.engine.image(&self.image(node).await?).await;
            blueprint.set_image(&old.map_err(|error| error.during("looking at the old image"))?, new);
        }
        for (name, value) in variables {
            blueprint.set_variable(name, value);
        }
        self.recreate(node, blueprint, async { Ok(()) }).await
    }

    /// Removes a node's container, and creates it from `blueprint` after `between`.
    async fn recreate(
        &self,
        node: NodeIndex,
        blueprint: Blueprint,
        between: impl Future<Output = Result<(), ClusterError>>,
    ) -> Result<(), ClusterError> {
        let doing = || format!("creating {} again", blueprint.name);
        self.engine.remove_with_volumes(&blueprint.name).await.map_err(|error| error.during(doing()))?;
        let outcome = between.await;
        blueprint.create(&self.engine).await.map_err(|error| error.during(doing()))?;
        *self.blueprints[node.0].lock() = blueprint;
        outcome
    }

    pub(crate) fn container(&self, node: NodeIndex) -> String {
        self.blueprint(node).name
    }

    /// Describes the services that failed, were restarted or are unhealthy, with the end of their logs.
    pub(crate) async fn troubles(&self, except: &[String]) -> Result<Vec<String>, ClusterError> {
        let mut all = others::describe_all(&self.engine, self.project.name()).await?;
        all.retain(|container| !except.iter().any(|service| service == Blueprint::of(container).service()));
        Ok(others::troubles(&all).await)
    }

    /// Appends the output of each container to the file of its service, if that has one.
    pub(crate) async fn save_logs(&self, file: impl Fn(&str) -> Option<PathBuf>) -> Result<(), ClusterError> {
        for container in others::describe_all(&self.engine, self.project.name()).await? {
            let container = Blueprint::of(&container);
            if let Some(path) = file(container.service()) {
                others::save_log(&container.name, &path).await?;
            }
        }
        Ok(())
    }

    /// Removes everything, without saving logs.
    pub(crate) async fn discard(&self) -> Result<(), ClusterError> {
        let removed = self.project.remove().await;
        if let Some(watchdog) = self.watchdog.lock().take() {
            watchdog.dismiss();
        }
        removed
    }
}

#[async_trait]
impl Hosts for Containers {
    /// An address that is not fixed is unspecified until the first start.
    fn address(&self, node: NodeIndex) -> IpAddr {
        self.links.address(node).unwrap_or(Ipv4Addr::UNSPECIFIED.into())
    }

    async fn spawn(&self, _node: NodeIndex, command: Command) -> io::Result<Child> {
        self.place.spawn(command).await
    }

    async fn run(&self, node: NodeIndex, script: &Script) -> Result<String, String> {
        let container = self.blueprint(node);
        let command = if self.links.is_up(node).await.map_err(|error| error.to_string())? {
            scripts::inside(&container, script)
        } else {
            scripts::beside(self.project.name(), &container, script)
        };
        script.run_as(command, |command| self.place.spawn(command)).await
    }

    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
        if !all.disturbed.is_empty() {
            return Err(ClusterError::Spec(
                "packets between containers cannot be delayed or lost".to_owned(),
            ));
        }
        self.links.apply(all).await
    }

    async fn probe(&self, link: Link) -> Result<Probe, ClusterError> {
        self.links.probe(link).await
    }

    async fn has_link(&self, link: Link) -> Result<bool, ClusterError> {
        self.links.exists(link).await
    }

    async fn dropped(&self) -> Result<BTreeMap<Link, u64>, ClusterError> {
        self.links.dropped().await
    }

    /// Without a known port, this only shows whether the container's kernel answers.
    async fn knock(&self, node: &Node) -> Port {
        // The address of a container that has ended may belong to another one.
        if let Ok(false) = self.links.is_up(node.index).await {
            return Port::Gone;
        }
        let port = node.client_url.rsplit(':').next().and_then(|port| port.parse().ok());
        Port::of(TcpStream::connect((self.address(node.index), port.unwrap_or(DISCARD_PORT)))).await
    }

    fn disk(&self, node: NodeIndex) -> Option<&Disk> {
        self.volumes[node.0].as_ref().map(|volume| &volume.disk)
    }

    /// The container is as it was before its first start.
    async fn wipe(&self, node: &Node) -> Result<(), ClusterError> {
        let description = self.describe(node.index).await?;
        let empty = async {
            match &self.volumes[node.index.0] {
                Some(volume) => volume.reset().await,
                None => volume::renew(self.project.name(), &description).await,
            }
        };
        self.recreate(node.index, self.blueprint(node.index), empty).await
    }

    async fn remove(&self) -> Vec<String> {
        let (nodes, folder): (_, &Path) = (&self.setup.services, &self.setup.folder);
        let mut remarks = self.remarks.clone();
        remarks.extend(self.troubles(nodes).await.unwrap_or_else(|error| vec![error.to_string()]));
        let log = |service: &str| {
            nodes.iter().all(|node| node != service).then(|| folder.join(format!("{service}.log")))
        };
        if let Err(error) = self.save_logs(log).await {
            remarks.push(format!("a container's log is missing: {error}"));
        }
        if let Err(error) = self.discard().await {
            remarks.push(format!(
                "something of the compose project {} may be left: {error}",
                self.project.name()
            ));
        }
        remarks
    }
}

/// The origin of a container that exists from the creation of its project on.
#[derive(Debug)]
struct Composed {
    links: Arc<Links>,
    node: NodeIndex,
    what: String,
}

#[async_trait]
impl Origin for Composed {
    async fn provide(&mut self, _launch: Launcher<'_>) -> Result<String, ClusterError> {
        Ok(self.what.clone())
    }

    async fn started(&self) -> Result<(), ClusterError> {
        self.links.notice(self.node).await
    }

    /// Other services might fail without the node, and would then be reported.
    async fn remove(&mut self) -> Result<bool, ClusterError> {
        Ok(false)
    }
}
