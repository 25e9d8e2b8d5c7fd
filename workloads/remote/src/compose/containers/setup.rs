//! Derives the project of a run from the user's files, and lets compose create it.

use super::super::engine::Engine;
use super::super::host::{docker, parent, socket, used_subnets};
use super::super::labels::{PROJECT, SERVICE};
use super::config::{Config, Replica};
use super::copies::Copies;
use super::derived::Derived;
use super::files::Files;
use super::mounts::{self, Mount};
use super::networks::{self, Move};
use super::volume::Volume;
use super::{builds, clocks, disk_helper, isolation, mapping, others, reset, resolved, services};
use cluster::{ClusterError, NodeIndex, starting};
use serde_json::Value;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Time limit for building all images, and for pulling them.
const IMAGES_TIMEOUT: Duration = Duration::from_secs(3600);
/// Number of attempts if other programs take a subnet between its choice and its use.
const ATTEMPTS: u64 = 4;

/// Which containers to create.
#[derive(Clone, Debug)]
pub struct Setup {
    pub files: Files,
    /// The services whose containers are nodes.
    pub services: Vec<String>,
    /// Folder for logs. With an empty path they are not kept.
    pub folder: PathBuf,
    /// Whether the files are the user's, so that compose starts the containers. Otherwise no container is started at first.
    pub starts: bool,
    /// The services that start only when they join the cluster. Those that are not among `services` get no containers.
    pub spares: Vec<String>,
    /// The services whose containers have their data on disks of their own.
    pub disks: Vec<String>,
    /// The data folder in these containers; `None` for the only writable volume of each.
    pub data: Option<String>,
    /// The folder below that one in which a server has its files; mostly empty.
    pub subfolder: PathBuf,
    /// Whether each node has a time of day of its own.
    pub clocks: bool,
    /// The address that the first node has had in another run. It gets that again if the subnet is free.
    pub first_address: Option<IpAddr>,
}

impl Setup {
    /// Starts all services, without disks.
    pub fn new(files: Files, services: Vec<String>, folder: PathBuf) -> Setup {
        Setup {
            files,
            services,
            folder,
            starts: true,
            spares: Vec::new(),
            disks: Vec::new(),
            data: None,
            subfolder: PathBuf::new(),
            clocks: false,
            first_address: None,
        }
    }

    /// Runs with equal keys can use the same containers, one after the other.
    pub(super) fn key(&self, config: &Config) -> u64 {
        let Setup {
            files,
            services,
            folder: _,
            starts,
            spares,
            disks,
            data,
            subfolder: _,
            clocks,
            first_address,
        } = self;
        resolved::key(&(
            &config.merged,
            (&files.variables, files.allows_outside),
            services,
            starts,
            spares,
            disks,
            data,
            clocks,
            first_address,
        ))
    }

    /// Whether a later run could have the same key. The file for an `image` has a subnet of the run, and clocks mount its folder.
    pub(super) fn is_reusable(&self) -> bool {
        self.starts && !self.clocks
    }

    /// Whether compose starts the containers of this service at the beginning.
    pub(super) fn starts_at_first(&self, service: &str) -> bool {
        self.starts && self.spares.iter().all(|spare| spare != service)
    }

    /// Names the flag that opens the project, for a service that has failed.
    pub(super) fn remedy(&self) -> Option<String> {
        (!self.files.allows_outside).then(|| isolation::REMEDY.to_owned())
    }

    pub(super) fn log(&self, node: &str) -> PathBuf {
        self.folder.join(format!("{node}.log"))
    }
}

/// The parts that a run has in place of the user's.
#[derive(Debug, Default)]
pub(super) struct Replacements {
    pub(super) copies: Copies,
    pub(super) moves: Vec<Move>,
    /// For each node.
    pub(super) disks: Vec<Option<Volume>>,
    /// They tell the user about the others.
    pub(super) notes: Vec<String>,
}

/// The steps of a setup.
pub(super) struct Builder<'a> {
    pub(super) setup: &'a Setup,
    pub(super) derived: &'a Derived,
    pub(super) engine: &'a Engine,
    pub(super) config: Config,
    pub(super) replicas: &'a [Replica],
}

impl Builder<'_> {
    pub(super) async fn create(mut self) -> Result<Replacements, ClusterError> {
        let earlier = self.derived.earlier();
        self.provide_images().await?;
        let Builder { config, derived, .. } = &self;
        let mut own = Replacements::default();
        let mut content = config.merged.clone();
        mapping::remove(&mut content, &["name"]);
        content["services"] = services::derive(config, derived.project.name(), &mut own.notes)?;
        for spare in &self.setup.spares {
            let is_node = self.setup.services.contains(spare);
            services::hold_back(&mut content["services"], spare, is_node);
        }
        if !config.allows_outside {
            let empty = derived.project.make_lasting_folder()?.join("empty");
            fs::create_dir_all(&empty).map_err(ClusterError::io(format!("making {}", empty.display())))?;
            isolation::close_services(&mut content, Path::new(&socket().await?), &empty, &mut own.notes);
        }
        let folder = derived.project.copies();
        own.copies = Copies::make(folder, &mounts::paths_to_copy(&content), &mut own.notes).await?;
        mounts::use_copies(&mut content, &own.copies)
            .map_err(ClusterError::io("preparing the mounted folders"))?;
        for (node, replica) in self.replicas.iter().enumerate() {
            let service = &mut content["services"][&replica.name];
            own.disks.push(self.add_disk(NodeIndex(node), service).await?);
            if self.setup.clocks {
                clocks::mount(service, &self.setup.log(&replica.name), &derived.project.make_folder()?)?;
            }
        }
        if own.disks.iter().any(Option::is_some) {
            own.notes.extend(disk_helper::note());
        }
        mounts::replace_volumes(&mut content, &config.name, &mut own.notes);
        if let Err(error) = self.up(&content, earlier, &mut own).await {
            let all = others::describe_all(self.engine, derived.project.name()).await.unwrap_or_default();
            let troubles = others::troubles(&all, derived.since).await;
            let remedy = if troubles.is_empty() { None } else { self.setup.remedy() };
            let mut lines = [vec![error.to_string()], troubles, own.notes].concat();
            lines.extend(remedy);
            return Err(ClusterError::Spec(lines.join("\n")));
        }
        Ok(own)
    }

    /// Builds the images that have sources, and pulls the missing ones.
    async fn provide_images(&mut self) -> Result<(), ClusterError> {
        if self.config.builds_images() {
            starting::report("waiting for `compose build`".to_owned());
            let (owner, _lock) = parent::lock_images(&self.derived.project).await?;
            let builders = builds::rename(&mut self.config, owner.name());
            self.for_missing_images(&["build", "--force-rm"], builders).await?;
        }
        let users = builds::finish(&mut self.config);
        self.for_missing_images(&["pull", "--quiet"], users).await
    }

    /// Runs a command of compose for the services whose image is missing. It must create no container, network or volume.
    async fn for_missing_images(&self, command: &[&str], services: Vec<String>) -> Result<(), ClusterError> {
        let mut missing = Vec::new();
        for service in &services {
            let image = self.config.service(service)["image"].as_str().unwrap_or_default();
            if self.engine.image(image).await.is_err_and(|error| error.is_missing()) {
                missing.push(service.as_str());
            }
        }
        if missing.is_empty() {
            return Ok(());
        }
        starting::report(format!("waiting for `compose {}`", command[0]));
        self.derived.edit(|content| {
            content.clone_from(&self.config.merged);
            let services = content["services"].as_object_mut().into_iter().flatten();
            services.for_each(|(_, service)| mapping::remove(service, &["profiles"]));
        })?;
        self.derived.compose(&[command, &missing].concat(), IMAGES_TIMEOUT).await
    }

    /// Puts the data folder of a node on a disk, if the setup asks for that.
    async fn add_disk(&self, node: NodeIndex, service: &mut Value) -> Result<Option<Volume>, ClusterError> {
        let name = &self.replicas[node.0].service;
        if !self.setup.disks.contains(name) {
            return Ok(None);
        }
        let image = service["image"].as_str().unwrap_or_default();
        let target = self.config.data_folder(name, Some(image), self.setup.data.as_deref()).await;
        let target = target.map_err(|why| self.config.mistake(why))?;
        let project = &self.derived.project;
        let archive = project.make_lasting_folder()?.join(format!("{node}.tar"));
        if !archive.exists() {
            let container = self.create_sample(service).await?;
            Volume::save_first_content((&container, name), &target, &archive).await?;
            docker(["rm", "--volumes", &container]).await?;
        }
        let volume = Volume::make(project, node, target, &self.setup.subfolder, archive).await?;
        mounts::bind(service, &volume.source, &volume.target);
        Ok(Some(volume))
    }

    /// Creates a container that never starts, and only shows the first content of a service's folders. Returns its id.
    async fn create_sample(&self, service: &Value) -> Result<String, ClusterError> {
        let image = service["image"].as_str().unwrap_or_default();
        let mut arguments =
            vec!["create".to_owned(), format!("--label={PROJECT}={}", self.derived.project.name())];
        arguments.extend(Mount::all_of(service).map(|mount| match mount.path() {
            Some(path) => format!("--volume={path}:{}:ro", mount.target),
            None => format!("--volume={}", mount.target),
        }));
        arguments.extend(["--network=none", image, "none"].map(str::to_owned));
        Ok(docker(arguments).await?.trim().to_owned())
    }

    /// Adds the networks, and runs `compose up`. `earlier` is the file of the project's last run, if it has had one.
    async fn up(
        &self,
        content: &Value,
        mut earlier: Option<Value>,
        own: &mut Replacements,
    ) -> Result<(), ClusterError> {
        let project = &self.derived.project;
        let nodes: Vec<&str> = self.replicas.iter().map(|replica| replica.name.as_str()).collect();
        let choice = match self.setup.first_address {
            Some(IpAddr::V4(address)) => address.octets()[2].into(),
            Some(IpAddr::V6(_)) | None => u64::from(project.creator()),
        };
        starting::report("waiting for `compose up`".to_owned());
        for attempt in 1.. {
            let mut complete = content.clone();
            let kept = earlier.as_ref().map(networks::subnets).unwrap_or_default();
            let mut used = used_subnets().await?;
            used.retain(|subnet| !kept.contains(subnet));
            let moves = networks::derive(&mut complete, &nodes, used, choice * attempt);
            own.moves = moves.map_err(|why| self.config.mistake(why))?;
            if !self.config.allows_outside {
                networks::close(&mut complete).map_err(|why| self.config.mistake(why))?;
            }
            own.copies.move_addresses(&own.moves)?;
            match earlier.take() {
                Some(earlier) if earlier == complete => reset::resume(self.engine, project).await?,
                Some(_) => project.remove_labelled().await?,
                None => {}
            }
            self.derived.edit(|content| *content = complete)?;
            match self.create_and_start(content).await {
                Err(error) if error.to_string().contains("overlap") && attempt < ATTEMPTS => {
                    project.remove_labelled().await?;
                }
                outcome => {
                    own.notes.extend(own.moves.iter().map(Move::note));
                    return outcome;
                }
            }
        }
        unreachable!("the last attempt returns")
    }

    async fn create_and_start(&self, content: &Value) -> Result<(), ClusterError> {
        let mut started = Vec::new();
        let mut idle = Vec::new();
        for (name, service) in mapping::entries(&content["services"]) {
            if self.setup.starts_at_first(service["labels"][SERVICE].as_str().unwrap_or_default()) {
                started.push(name.as_str());
            } else {
                idle.push(name.as_str());
            }
        }
        for (command, services) in
            [(&["up", "--detach"][..], started), (&["up", "--no-start", "--no-deps"], idle)]
        {
            if !services.is_empty() {
                self.derived.compose(&[command, &services].concat(), self.config.up_limit()).await?;
            }
        }
        Ok(())
    }
}
