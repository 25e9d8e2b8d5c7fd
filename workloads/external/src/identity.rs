//! Observes which versions, images, files and settings a store runs with.

use crate::form::Inputs;
use crate::{Model, Source, Store};
use cluster::NodeIndex;
use futures_util::future::join_all;
use remote::compose::Containers;
use std::path::PathBuf;

/// The facts about a store that has started. The pairs of `versions` and `images` begin with the name of a node.
#[derive(Clone, Debug, Default)]
pub struct Identity {
    pub versions: Vec<(String, String)>,
    pub images: Vec<(String, String)>,
    /// The files that the user has named.
    pub files: Vec<PathBuf>,
    /// Names and values, which may be secrets.
    pub settings: Vec<(String, String)>,
    /// Why a fact is missing.
    pub failures: Vec<String>,
}

impl Store {
    pub async fn identity(&self) -> Identity {
        let Inputs { files, settings, images } = self.subject.form.inputs();
        let mut identity = Identity { files, settings, images, ..Identity::default() };
        self.add_versions(&mut identity).await;
        for workload in &self.workloads {
            identity.files.extend(workload.model.iter().flat_map(Model::files));
            if let Source::Model(_, generator) = &workload.source {
                identity.files.extend(generator.files());
            }
        }
        if let Some(containers) = &self.containers {
            self.add_containers(containers, &mut identity).await;
        }
        identity
    }

    /// Runs the system file's `version`. Other machines may each have their own.
    async fn add_versions(&self, identity: &mut Identity) {
        if let Some(version) = self.endpoint_version.get() {
            return identity
                .versions
                .extend((!version.is_empty()).then(|| (self.subject.ids[0].clone(), version.clone())));
        }
        let Some(scripts) = &self.scripts else { return };
        let Some(text) = &scripts.file.version else { return };
        let nodes = (0..if self.subject.is_remote() { self.subject.members } else { 1 }).map(NodeIndex);
        let ask = |node| async move { scripts.run(node, "version", &scripts.script(node, text)).await };
        for (node, output) in self.subject.ids.iter().zip(join_all(nodes.map(ask)).await) {
            match output.as_ref().map(|output| output.lines().map(str::trim).find(|line| !line.is_empty())) {
                Ok(Some(line)) => identity.versions.push((node.clone(), line.to_owned())),
                Ok(None) => identity.failures.push(format!("`version` printed nothing on {node}")),
                Err(why) => identity.failures.push(why.clone()),
            }
        }
    }

    async fn add_containers(&self, containers: &Containers, identity: &mut Identity) {
        for node in self.testbed.nodes() {
            let container = match containers.describe(node.index).await {
                Ok(container) => container,
                Err(error) => return identity.failures.push(error.to_string()),
            };
            let [name, id] = [&container["Config"]["Image"], &container["Image"]]
                .map(|text| text.as_str().unwrap_or_default());
            identity.images.push((node.name.clone(), format!("{name} ({id})")));
            if self.scripts.as_ref().is_none_or(|scripts| scripts.file.compose.is_some()) {
                let variables = container["Config"]["Env"].as_array().into_iter().flatten();
                let pairs = variables.filter_map(|variable| variable.as_str()?.split_once('='));
                let own = pairs.filter(|(name, _)| *name != "PATH");
                identity.settings.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
            }
        }
    }
}
