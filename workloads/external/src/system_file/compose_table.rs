//! `[compose]`: the user's compose files as the hosts of a system file.

use super::compose_caveat::Caveat;
use super::compose_source::Sources;
use cluster::testbed::SPARES;
use cluster::{Lack, NodeIndex};
use remote::compose::{Outline, Replica, Survey};
use serde::Deserialize;
use std::collections::BTreeMap;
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
    /// For each service whose port is not the file's `port`.
    #[serde(default)]
    pub(super) ports: BTreeMap<String, u16>,
    /// Variables for the clients, from the settings of the nodes and of the targets. Compose does not get them.
    #[serde(default)]
    variables: BTreeMap<String, Sources>,
    #[serde(default)]
    target_variables: BTreeMap<String, Sources>,
    /// The variable that gets the addresses of the targets with a port.
    target_addresses: Option<String>,
    /// Runs on this machine, as the first node's adapter does, until it succeeds.
    pub(crate) client_setup: Option<String>,
    #[serde(default)]
    caveats: Vec<Caveat>,
    /// Empty until compose has read the files.
    #[serde(skip)]
    outlines: Vec<Outline>,
    #[serde(skip)]
    pub(super) values: BTreeMap<String, String>,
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

    /// The number of nodes. Until compose has read the files, each service counts as one.
    pub(super) fn size(&self) -> usize {
        let containers = self.survey.replicas.iter().filter(|replica| self.nodes.contains(&replica.service));
        containers.count().max(self.nodes.len())
    }

    /// Gives the variables their values.
    pub(crate) fn set_outlines(&mut self, outlines: Vec<Outline>) {
        self.outlines = outlines;
        let mut values = BTreeMap::new();
        for (variables, services) in [(&self.variables, &self.nodes), (&self.target_variables, &self.targets)]
        {
            for (name, sources) in variables {
                let value = sources.find(self.outlines_of(services)).unwrap_or_default();
                secrets::learn_variable(name, &value);
                values.insert(name.clone(), value);
            }
        }
        self.values = values;
    }

    fn outlines_of(&self, services: &[String]) -> Vec<&Outline> {
        self.outlines.iter().filter(|outline| services.contains(&outline.name)).collect()
    }

    pub(crate) fn has_variable(&self, name: &str) -> bool {
        self.variables.contains_key(name) || self.target_variables.contains_key(name)
    }

    /// Those that the settings of the nodes make true.
    pub(super) fn caveats(&self) -> Vec<Caveat> {
        let nodes = self.outlines_of(&self.nodes);
        self.caveats.iter().filter(|caveat| caveat.applies_to(&nodes)).cloned().collect()
    }

    /// The variables that tell clients where the containers are. `addresses` are those of all nodes and targets.
    pub(super) fn addresses(&self, addresses: &[String]) -> Vec<(String, String)> {
        let mut hosts = BTreeMap::new();
        let mut of_targets = Vec::new();
        for (Replica { name, service, .. }, address) in self.survey.replicas.iter().zip(addresses) {
            let outlines = self.outlines.iter().filter(|outline| outline.name == *service);
            for alias in outlines.flat_map(|outline| &outline.aliases).chain([name]) {
                hosts.entry(alias).or_insert_with(|| format!("{alias}={address}"));
            }
            if self.targets.contains(service) {
                of_targets.extend(self.ports.get(service).map(|port| format!("{address}:{port}")));
            }
        }
        let hosts = ("HOSTS".to_owned(), hosts.into_values().collect::<Vec<_>>().join(" "));
        self.target_addresses.iter().map(|name| (name.clone(), of_targets.join(" "))).chain([hosts]).collect()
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
