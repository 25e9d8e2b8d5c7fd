//! A compose project from its creation to its removal.

use super::super::container::Container;
use super::super::engine::Engine;
use super::super::host::{Compose, Project, Watchdog, parking, socket};
use super::config::{Config, Replica, Survey};
use super::derived::Derived;
use super::description::Description;
use super::disk_helper::Request;
use super::files::{Files, Variables};
use super::firewall::Firewall;
use super::links::Links;
use super::namespace::DISCARD_PORT;
use super::services::{self, container_name};
use super::setup::{Builder, Replacements, Setup};
use super::shaping::Purpose;
use super::starter::Starter;
use super::volume::Holder;
use super::{lack, others, readiness, reset, route, scripts, volume};
use async_trait::async_trait;
use cluster::linux::disk::Disk;
use cluster::linux::disk::work::Work;
use cluster::linux::place::Place;
use cluster::testbed::{Hosts, Need, Port, Script, Server};
use cluster::{ClusterError, Delays, Disturbed, Hindrance, Lack, Link, Node, NodeIndex, Probe};
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::{fs, io};
use tokio::net::TcpStream;
use tokio::process::Child;

/// The containers of a compose project. [`Hosts::remove`] removes them, or keeps them for the next run of a search. The watchdog does so if this value is dropped, or
/// this process is killed.
#[derive(Debug)]
pub struct Containers {
    pub(super) setup: Setup,
    pub(super) compose: Compose,
    pub(super) derived: Arc<Derived>,
    pub(super) engine: Engine,
    pub(super) survey: Survey,
    pub(super) descriptions: Vec<Mutex<Description>>,
    /// For each node, the folder in its container that has its data, if that is certain.
    data_folders: Vec<Option<String>>,
    /// For each node, the variables that [`Containers::switch`] has changed.
    pub(super) switched: Mutex<BTreeMap<NodeIndex, Variables>>,
    pub(super) own: Replacements,
    links: Arc<Links>,
    /// Starts the clients' processes.
    place: Place,
    /// About the start.
    remarks: Vec<String>,
    watchdog: Mutex<Option<Watchdog>>,
    /// See [`Setup::key`].
    key: u64,
    /// The engine's descriptions of all containers, before this run has changed any.
    first: Vec<Value>,
}

impl Containers {
    /// The nodes that these services have; `data` is as in [`Setup`]. Nothing is created.
    ///
    /// # Errors
    /// If docker or compose is missing, a file has a mistake, or a service cannot be a node.
    pub async fn survey(
        files: &Files,
        services: &[String],
        data: Option<&str>,
    ) -> Result<Survey, ClusterError> {
        let compose = Compose::find().await?;
        let config = Config::read(compose, files, services).await?;
        let mut replicas = config.replicas(services)?;
        services::derive(&config, "", &mut Vec::new())?;
        for Replica { service, no_disk, is_stateless, .. } in &mut replicas {
            let image = config.service(service)["image"].as_str();
            *no_disk = config.data_folder(service, image, data).await.err();
            *is_stateless = no_disk.is_some() && !config.has_writable_volume(service, image).await;
        }
        Ok(config.survey(replicas))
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
        let compose = Compose::find().await?;
        let engine = Engine::at(socket().await?.into());
        let config = Config::read(compose, &setup.files, &setup.services).await?;
        let survey = config.survey(config.replicas(&setup.services)?);
        let key = setup.key(&config);
        let (project, watchdog) = parking::take(compose, key, survey.has_fixed_addresses).await?;
        if setup.folder.as_os_str().is_empty() {
            setup.folder = project.make_folder()?;
        }
        let making = || ClusterError::io(format!("preparing {}", setup.folder.display()));
        fs::create_dir_all(&setup.folder).map_err(making())?;
        let place = Place::here("clients").map_err(making())?;
        let derived =
            Arc::new(Derived::new(project.clone(), config.folder.clone(), setup.files.variables.clone())?);
        let replicas = &survey.replicas;
        let own =
            Builder { setup: &setup, derived: &derived, engine: &engine, config, replicas }.create().await?;
        let first = others::describe_all(&engine, project.name()).await?;
        let mut descriptions = Vec::new();
        let mut data_folders = Vec::new();
        for replica in replicas {
            let name = container_name(project.name(), &replica.name);
            let found =
                engine.describe(&name).await.map_err(|error| error.during(format!("looking at {name}")))?;
            descriptions.push(Description::of(&found));
            data_folders.push(volume::choose(&found, &[], setup.data.as_deref()).ok());
        }
        let firewall = |container: &Description| Firewall::new(engine.clone(), &project, &container.name);
        let links = Arc::new(Links::new(descriptions.iter().map(firewall)));
        route::provide(&project, &links).await?;
        let mut started = descriptions.clone();
        started.retain(|container| setup.starts_at_first(container.service()));
        let remarks = readiness::settle(&engine, &place, &derived, &started, survey.start_limit).await?;
        let containers = Containers {
            setup,
            compose,
            derived,
            engine,
            survey,
            descriptions: descriptions.into_iter().map(Mutex::new).collect(),
            data_folders,
            switched: Mutex::default(),
            own,
            links,
            place,
            remarks,
            watchdog: Mutex::new(Some(watchdog)),
            key,
            first,
        };
        let (mut nodes, mut servers) = (Vec::new(), Vec::new());
        for index in (0..containers.replicas().len()).map(NodeIndex) {
            let (node, server) = containers.node(index).await?;
            nodes.push(node);
            servers.push(Box::new(server) as Box<dyn Server>);
        }
        Ok((containers, nodes, servers))
    }

    async fn node(&self, index: NodeIndex) -> Result<(Node, Container), ClusterError> {
        self.links.notice(index).await?;
        let name = self.replicas()[index.0].name.clone();
        let node = Node {
            index,
            client_url: String::new(),
            peer_url: String::new(),
            peer_listen_url: String::new(),
            log: self.setup.log(&name),
            data: self.data_folder(index).components().chain(self.setup.subfolder.components()).collect(),
            name,
        };
        let container = self.container(index);
        let what = format!("container {container}");
        let origin = Starter {
            derived: self.setup.starts.then(|| Arc::clone(&self.derived)),
            links: Arc::clone(&self.links),
            node: index,
            service: node.name.clone(),
            what: what.clone(),
            id: self.describe(index).await?["Id"].take(),
            limit: self.survey.start_limit,
        };
        let mut server = Container::new(self.engine.clone(), container, origin);
        if self.setup.starts_at_first(&self.replicas()[index.0].service) {
            server.follow(&node, &what, self.derived.since).await?;
        }
        Ok((node, server))
    }

    /// The place of a node's data on this machine. It exists only if the node has a disk.
    fn data_folder(&self, node: NodeIndex) -> PathBuf {
        let unused = || self.setup.folder.join(format!("{}.data", self.replicas()[node.0].name));
        self.own.disks[node.0].as_ref().map_or_else(unused, |volume| volume.source.clone())
    }

    /// `true` also if docker does not answer.
    pub async fn is_running(&self, node: NodeIndex) -> bool {
        self.links.is_up(node).await.unwrap_or(true)
    }

    /// The service and the name of each node.
    pub fn replicas(&self) -> &[Replica] {
        &self.survey.replicas
    }

    fn description(&self, node: NodeIndex) -> Description {
        self.descriptions[node.0].lock().clone()
    }

    /// Succeeds if a node's container runs, and passes its health check now. Without one that the caller trusts, a node that
    /// `serves` clients must listen on a port.
    ///
    /// # Errors
    /// The reason why the node does not count as healthy.
    pub async fn check_health(
        &self,
        node: NodeIndex,
        serves: bool,
        trusts_check: bool,
    ) -> Result<(), String> {
        readiness::check(&self.engine, &self.place, &self.description(node), serves, trusts_check)
            .await
            .map(drop)
    }

    /// The image that a node's container has, according to docker: its first tag, or else its id. One image always has one name.
    ///
    /// # Errors
    /// Docker's error.
    pub async fn image(&self, node: NodeIndex) -> Result<String, ClusterError> {
        let container = self.describe(node).await?;
        let id = container["Image"].as_str().unwrap_or_default();
        let image =
            self.engine.image(id).await.map_err(|error| error.during(format!("looking at image {id}")))?;
        let tags = image["RepoTags"].as_array().into_iter().flatten().filter_map(Value::as_str);
        Ok(tags.min().unwrap_or(id).to_owned())
    }

    /// Docker's description of a node's container.
    pub async fn describe(&self, node: NodeIndex) -> Result<Value, ClusterError> {
        let name = self.container(node);
        self.engine.describe(&name).await.map_err(|error| error.during(format!("looking at {name}")))
    }

    pub(super) fn project(&self) -> &Project {
        &self.derived.project
    }

    /// The parts that the run has in place of the user's.
    pub fn notes(&self) -> &[String] {
        &self.own.notes
    }

    /// Names the flag that lets the containers reach beyond their project, unless they may.
    pub fn remedy(&self) -> Option<String> {
        self.setup.remedy()
    }

    pub(crate) fn container(&self, node: NodeIndex) -> String {
        self.description(node).name
    }

    /// Describes the services that failed, were restarted or are unhealthy, with the end of their logs.
    pub(crate) async fn troubles(&self, except: &[String]) -> Result<Vec<String>, ClusterError> {
        let mut all = others::describe_all(&self.engine, self.project().name()).await?;
        all.retain(|container| !except.iter().any(|service| service == Description::of(container).service()));
        Ok(others::troubles(&all, self.derived.since).await)
    }

    /// Appends the output of each container to the file of its service, if that has one.
    pub(crate) async fn save_logs(&self, file: impl Fn(&str) -> Option<PathBuf>) -> Result<(), ClusterError> {
        for container in others::describe_all(&self.engine, self.project().name()).await? {
            let container = Description::of(&container);
            if let Some(path) = file(container.service()) {
                others::save_log(&container.name, self.derived.since, &path).await?;
            }
        }
        Ok(())
    }

    /// Keeps the project for a later run if there may be one, and removes it otherwise.
    async fn release(&self) -> Result<(), ClusterError> {
        let Some(watchdog) = self.watchdog.lock().take() else { return Ok(()) };
        let project = self.project();
        if self.setup.is_reusable()
            && parking::is_available()
            && project.vacate(reset::stop(&self.engine, project, &self.first)).await.is_ok()
        {
            parking::keep(project.clone(), watchdog, self.key);
            return Ok(());
        }
        project.stop_compose();
        let removed = project.remove().await;
        watchdog.dismiss();
        removed
    }
}

#[async_trait]
impl Hosts for Containers {
    fn address(&self, node: NodeIndex) -> IpAddr {
        self.links.address(node).unwrap_or(Ipv4Addr::UNSPECIFIED.into())
    }

    async fn spawn(&self, _node: NodeIndex, command: Command) -> io::Result<Child> {
        self.place.spawn(command).await
    }

    async fn run(&self, node: NodeIndex, script: &Script) -> Result<String, String> {
        let container = self.description(node);
        let command = if self.links.is_up(node).await.map_err(|error| error.to_string())? {
            scripts::inside(&container, script)
        } else {
            scripts::beside(self.project().name(), &container, script)
        };
        script.run_as(command, |command| self.place.spawn(command)).await
    }

    async fn apply(&self, all: &Hindrance) -> Result<(), ClusterError> {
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

    fn disturbed(&self) -> BTreeMap<Link, Disturbed> {
        self.links.disturbed(Purpose::Faults)
    }

    async fn delay(&self, delays: &Delays, includes_probes: bool) -> Option<Result<(), ClusterError>> {
        Some(self.links.delay(delays, includes_probes).await)
    }

    fn delayed(&self) -> BTreeMap<Link, Disturbed> {
        self.links.disturbed(Purpose::Latency)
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

    fn traced_data_folder(&self, node: &Node) -> PathBuf {
        match (&self.data_folders[node.index.0], node.data.strip_prefix(self.data_folder(node.index))) {
            (Some(folder), Ok(below)) => Path::new(folder).components().chain(below.components()).collect(),
            _ => node.data.clone(),
        }
    }

    fn disk(&self, node: NodeIndex) -> Option<&Disk> {
        match &self.own.disks[node.0].as_ref()?.holder {
            Holder::Own(disk) => Some(disk),
            Holder::Helper(_) => None,
        }
    }

    fn has_disk(&self, node: NodeIndex) -> bool {
        self.own.disks[node.0].is_some()
    }

    async fn delegate(&self, node: NodeIndex, work: &Work) -> Option<Result<Value, ClusterError>> {
        let Holder::Helper(helper) = &self.own.disks[node.0].as_ref()?.holder else { return None };
        let state = self.engine.inspect(&self.container(node)).await.ok().map(|found| found.state);
        let pid = state.filter(|state| state.running).map(|state| state.pid);
        Some(helper.ask(&Request::Work { work: work.clone(), pid }).await)
    }

    async fn wipe(&self, node: &Node) -> Result<(), ClusterError> {
        self.renew(node.index).await
    }

    async fn remove(&self) -> Vec<String> {
        let (nodes, folder): (_, &Path) = (&self.setup.services, &self.setup.folder);
        let mut remarks = self.remarks.clone();
        remarks.extend(self.troubles(nodes).await.unwrap_or_else(|error| vec![error.to_string()]));
        if !remarks.is_empty() {
            remarks.extend(self.remedy());
        }
        let log = |service: &str| {
            nodes.iter().all(|node| node != service).then(|| folder.join(format!("{service}.log")))
        };
        if let Err(error) = self.save_logs(log).await {
            remarks.push(format!("a container's log is missing: {error}"));
        }
        if let Err(error) = self.release().await {
            remarks.push(format!(
                "something of the compose project {} may be left: {error}",
                self.project().name()
            ));
        }
        remarks
    }
}
