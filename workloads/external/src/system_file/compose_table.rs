//! `[compose]`: the user's compose files as the hosts of a system file.

use cluster::testbed::SPARES;
use cluster::{Lack, NodeIndex};
use remote::compose::{Replica, Survey};
use serde::Deserialize;
use std::path::PathBuf;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct ComposeTable {
    /// Relative to the system file. Without any, those that compose uses in its folder.
    #[serde(default)]
    pub(super) files: Vec<PathBuf>,
    /// The services with an adapter.
    pub(crate) nodes: Vec<String>,
    /// Further services that faults hit.
    #[serde(default)]
    targets: Vec<String>,
    /// The services that start only when they join the cluster.
    #[serde(default)]
    pub(crate) spares: Vec<String>,
    pub(crate) data_folder: Option<String>,
    #[serde(default)]
    pub(super) allow_outside: bool,
    /// Empty until compose has read the files.
    #[serde(skip)]
    pub(crate) survey: Survey,
    /// The containers of `spares`. They move to `survey` if the cluster may grow in this run.
    #[serde(skip)]
    spare_replicas: Vec<Replica>,
}

impl ComposeTable {
    /// Those of `nodes` first.
    pub(crate) fn services(&self) -> Vec<String> {
        [&self.nodes[..], &self.targets].concat()
    }

    /// `survey` has the containers of [`ComposeTable::services`] and of `spares`.
    pub(crate) fn set_survey(&mut self, mut survey: Survey) {
        self.spare_replicas =
            survey.replicas.extract_if(.., |replica| self.spares.contains(&replica.service)).collect();
        self.survey = survey;
    }

    /// Makes the spare services the last nodes.
    pub(crate) fn enlist_spares(&mut self) {
        self.nodes.extend_from_slice(&self.spares);
        self.survey.replicas.append(&mut self.spare_replicas);
    }

    /// Why the cluster cannot grow.
    pub(super) fn lack_of_spares(&self) -> Option<Lack> {
        let first = &self.survey.replicas;
        let mut names = (first.len()..).take(SPARES).map(|at| NodeIndex(at).to_string());
        if !self.targets.is_empty() {
            Lack::always("a store with `targets` in [compose] cannot grow")
        } else if self.spare_replicas.len() != SPARES {
            Lack::always(format!("name services with {SPARES} containers in all as `spares` in [compose]"))
        } else {
            let name = names.find(|name| first.iter().any(|replica| replica.name == *name))?;
            Lack::always(format!("a node that joins is called {name}; rename the service of that name"))
        }
    }
}
