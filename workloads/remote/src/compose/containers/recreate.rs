//! Replaces the container of a node: with other settings for an upgrade, or with its first data for a wipe.

use super::super::host::{docker, removal};
use super::config::{Config, Replica};
use super::description::Description;
use super::files::Variables;
use super::whole::Containers;
use super::{clocks, mapping, others, volume};
use cluster::{ClusterError, NodeIndex};
use serde_json::Value;
use std::path::Path;

/// The settings of a service that follow a change of its variables.
const SWITCHED_KEYS: [&str; 5] = ["command", "entrypoint", "environment", "healthcheck", "image"];

impl Containers {
    /// Gives a node that does not run another image, or other values of variables. The variables apply to its service in the
    /// files, and to its container. It keeps its addresses and its data.
    ///
    /// # Errors
    /// If the image is missing, or compose fails.
    pub async fn switch(
        &self,
        node: NodeIndex,
        image: Option<&str>,
        variables: &Variables,
    ) -> Result<(), ClusterError> {
        if let Some(new) = image
            && self.engine.image(new).await.is_err()
        {
            // The engine has no logins: the client sends those of `docker login` with each pull.
            docker(["pull", "--quiet", "--", new]).await?;
        }
        let mut files = self.setup.files.clone();
        let mut switched = self.switched.lock().get(&node).cloned().unwrap_or_default();
        files.variables.extend(switched.clone());
        let before = Config::read(self.compose, &files, &self.setup.services).await?;
        switched.extend(variables.clone());
        files.variables.extend(switched.clone());
        let after = Config::read(self.compose, &files, &self.setup.services).await?;
        let Replica { name, service, .. } = &self.replicas()[node.0];
        let old = before.service(service);
        let mut new = after.service(service).clone();
        let changed: Vec<&str> = SWITCHED_KEYS.into_iter().filter(|key| old[key] != new[key]).collect();
        self.own.moves.iter().for_each(|moved| moved.apply(&mut new));
        self.derived.edit(|content| {
            let service = &mut content["services"][name];
            changed.into_iter().for_each(|key| service[key] = new[key].take());
            for (variable, value) in &switched {
                service["environment"][variable] = value.replace('$', "$$").into();
            }
            if self.setup.clocks {
                clocks::set_variables(service, &self.setup.log(name));
            }
            if let Some(image) = image {
                service["image"] = image.into();
            }
        })?;
        self.switched.lock().insert(node, switched);
        // Compose hands anonymous volumes on to the new container. A file of this program has its data elsewhere.
        if !self.setup.starts {
            self.remove_container(node).await?;
        }
        self.create_again(node).await
    }

    /// Gives a node a new container with its first data.
    pub(super) async fn renew(&self, node: NodeIndex) -> Result<(), ClusterError> {
        let description = self.describe(node).await?;
        self.remove_container(node).await?;
        let cleared = match &self.own.disks[node.0] {
            Some(volume) => volume.reset().await,
            None => self.clear_mounts(&description).await,
        };
        self.create_again(node).await.and(cleared)
    }

    async fn remove_container(&self, node: NodeIndex) -> Result<(), ClusterError> {
        removal::remove_with_volumes(&[self.container(node)]).await
    }

    /// Lets compose create a node's container from the present file.
    async fn create_again(&self, node: NodeIndex) -> Result<(), ClusterError> {
        let service = &self.replicas()[node.0].name;
        self.derived.edit(|content| {
            mapping::remove(&mut content["services"][service], &["restart"]);
            if let Some(deploy) = content["services"][service].get_mut("deploy") {
                mapping::remove(deploy, &["restart_policy"]);
            }
        })?;
        let arguments = ["up", "--no-start", "--no-deps", "--force-recreate", service];
        self.derived.compose(&arguments, self.survey.start_limit).await?;
        *self.descriptions[node.0].lock() = Description::of(&self.describe(node).await?);
        Ok(())
    }

    /// Gives the volumes and folders of a node that was removed their first content. Those of several services stay.
    async fn clear_mounts(&self, container: &Value) -> Result<(), ClusterError> {
        let others = others::describe_all(&self.engine, self.project().name()).await?;
        let mounts = others.iter().flat_map(|other| other["Mounts"].as_array()).flatten();
        let shared: Vec<&str> = mounts.filter_map(|mount| mount["Source"].as_str()).collect();
        for source in volume::writable(container).filter_map(|mount| mount["Source"].as_str()) {
            if shared.iter().all(|other| !Path::new(other).starts_with(source)) {
                self.own.copies.renew(Path::new(source), &self.own.moves).await?;
            }
        }
        volume::remove_named(self.project().name(), container).await
    }
}
