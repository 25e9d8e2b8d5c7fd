//! Creates the containers of a compose file, and prepares those of the nodes for faults.

use super::super::engine::Engine;
use super::super::host::Project;
use super::blueprint::Blueprint;
use super::config::{Config, Replica};
use super::others::describe_all;
use super::pinning;
use super::volume::{self, Volume};
use checker::sort::SharedSort;
use cluster::{ClusterError, NodeIndex, starting};
use std::fs;
use std::path::PathBuf;

/// Which containers to create.
#[derive(Clone, Debug)]
pub struct Setup {
    /// Compose files; later ones override earlier ones. A folder stands for the files that compose uses in it.
    pub files: Vec<PathBuf>,
    /// The services whose containers are nodes.
    pub services: Vec<String>,
    /// Folder for logs. With an empty path they are not kept.
    pub folder: PathBuf,
    /// Whether compose starts all services, in the order of their dependencies. Otherwise no container is started.
    pub starts: bool,
    /// The services whose containers have their data on disks of their own.
    pub disks: Vec<String>,
    /// The data folder in these containers; `None` for the only writable volume of each.
    pub data: Option<String>,
}

impl Setup {
    /// Starts all services, without disks.
    pub fn new(files: Vec<PathBuf>, services: Vec<String>, folder: PathBuf) -> Setup {
        Setup { files, services, folder, starts: true, disks: Vec::new(), data: None }
    }
}

/// The steps of a setup.
pub(super) struct Builder<'a> {
    pub(super) setup: &'a Setup,
    pub(super) project: &'a Project,
    pub(super) engine: &'a Engine,
    pub(super) config: Config,
}

impl Builder<'_> {
    /// Builds the images that have a name of the user's choice, under names of the project. So they hold the current
    /// sources and are removed with it, and no image of the user is replaced.
    pub(super) async fn build_images(&mut self) -> Result<(), ClusterError> {
        let mut names = Vec::new();
        let mut arguments = vec!["--profile", "*", "build", "--force-rm"];
        for (service, image) in self.config.builds() {
            if names.iter().all(|(old, _)| *old != image) {
                names.push((image, format!("{}-image-{}", self.project.name(), names.len() + 1)));
                if self
                    .config
                    .users(image)
                    .any(|user| !self.config.has_profile(user) || self.setup.services.contains(user))
                {
                    arguments.push(service);
                }
            }
        }
        if names.is_empty() {
            return Ok(());
        }
        let file = self.setup.folder.join("compose.override.json");
        let writing = ClusterError::io(format!("writing {}", file.display()));
        fs::write(&file, format!("{:#}\n", self.config.renaming(&names))).map_err(writing)?;
        let files = [self.config.files.clone(), vec![file]].concat();
        // Compose would first look for these names in a registry.
        if arguments.last() != Some(&"--force-rm") {
            starting::report("waiting for `compose build`".to_owned());
            self.project.compose_files(&files, &arguments).await?;
        }
        self.config.files = files;
        Ok(())
    }

    /// Runs `compose up` for the active services, and for the named ones of other profiles.
    pub(super) async fn up(&self, options: &[&str]) -> Result<(), ClusterError> {
        let mut arguments = [&["up", "--no-recreate"], options].concat();
        starting::report(format!("waiting for `compose up {}`", options.join(" ")));
        match self.project.compose_files(&self.config.files, &arguments).await {
            Err(ClusterError::Tool(tool)) if tool.message.contains("no service selected") => {}
            outcome => drop(outcome?),
        }
        let named = self.setup.services.iter().filter(|service| self.config.has_profile(service));
        let plain = arguments.len();
        arguments.extend(named.map(String::as_str));
        if arguments.len() > plain {
            self.project.compose_files(&self.config.files, &arguments).await?;
        }
        Ok(())
    }

    /// Creates the containers again that compose has created, with changes to those of the nodes.
    pub(super) async fn adapt(
        &self,
        replicas: &[Replica],
    ) -> Result<Vec<(Blueprint, Option<Volume>)>, ClusterError> {
        let described = describe_all(self.engine, self.project.name()).await?;
        let mut all: Vec<Blueprint> = described.iter().map(Blueprint::of).collect();
        for description in &described {
            let id = description["Id"].as_str().unwrap_or_default();
            let name = Blueprint::of(description).name;
            all.iter_mut().for_each(|blueprint| blueprint.refer_by_name(id, &name));
        }
        let places = self.find(replicas, &all)?;
        let mut nodes = Vec::new();
        for (node, &at) in places.iter().enumerate() {
            let mut blueprint = all[at].clone();
            let service = blueprint.service().to_owned();
            blueprint.keep_log();
            if !self.setup.starts {
                blueprint.take_restart_policy();
            }
            // docker-compose connects a container to its further networks only at the start.
            for (network, endpoint) in self.config.endpoints(self.project.name(), &service) {
                blueprint.endpoints.entry(network).or_insert(endpoint);
            }
            let mut volume = None;
            if self.setup.disks.contains(&service) {
                let target = volume::choose(&described[at], &described, self.setup.data.as_deref());
                let target =
                    target.map_err(|why| self.config.mistake(format!("the service `{service}` {why}")))?;
                let folder = self.project.make_folder()?;
                volume = Some(Volume::make(&folder, NodeIndex(node), &mut blueprint, target).await?);
            }
            nodes.push((blueprint, volume));
        }
        let recreate = async {
            for blueprint in all.iter().rev() {
                self.engine.remove_with_volumes(&blueprint.name).await?;
            }
            let mut blueprints: Vec<&mut Blueprint> =
                nodes.iter_mut().map(|(blueprint, _)| blueprint).collect();
            pinning::pin(self.engine, self.project.name(), &self.config, &mut blueprints).await?;
            for (at, other) in all.iter().enumerate() {
                let node = places.iter().position(|place| *place == at);
                node.map_or(other, |node| &nodes[node].0).create(self.engine).await?;
            }
            Ok(())
        };
        let failed =
            |error: super::super::engine::EngineError| error.during("preparing the containers for faults");
        recreate.await.map_err(failed)?;
        Ok(nodes)
    }

    /// The place of each node among the containers.
    fn find(&self, replicas: &[Replica], all: &[Blueprint]) -> Result<Vec<usize>, ClusterError> {
        let mut places = Vec::new();
        for service in &self.setup.services {
            let mut own: Vec<usize> = (0..all.len()).filter(|&at| all[at].service() == service).collect();
            own.shared_sort_by_key(|&at| all[at].number());
            let wanted = replicas.iter().filter(|replica| replica.service == *service).count();
            if own.len() != wanted {
                let text = format!("compose created {} containers of `{service}`, not {wanted}", own.len());
                return Err(self.config.mistake(format!("{text}; a newer compose may understand the file")));
            }
            places.extend(own);
        }
        Ok(places)
    }
}
