//! Finds a known store among the services of compose files, and writes its system file.

mod known;
mod render;

pub use known::KnownStore;

use crate::SystemError;
use known::Signs;
use remote::compose::Outline;
use std::path::PathBuf;

/// The user's answers to what Assay would otherwise have to find out.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Hints {
    /// As in the key `files` of `[compose]`.
    pub files: Vec<PathBuf>,
    pub store: Option<String>,
    pub nodes: Vec<String>,
    pub targets: Vec<String>,
    pub data_folder: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Recognised {
    pub store: &'static KnownStore,
    pub system_file: String,
    /// The store with its services and ports, for the user to check.
    pub summary: String,
    /// What Assay adds or leaves out.
    pub remarks: Vec<String>,
}

/// A store, with the services that look like its parts.
struct Candidate<'a> {
    store: &'static KnownStore,
    signs: Signs,
    nodes: Vec<&'a Outline>,
    helpers: Vec<&'a Outline>,
}

/// `None` if no service looks like a known store, and the hints name none.
///
/// # Errors
/// If several stores or clusters are possible. The text names the flag that decides.
pub fn recognise(
    stores: &'static [KnownStore],
    services: &[Outline],
    hints: &Hints,
) -> Result<Option<Recognised>, SystemError> {
    let named = hints.nodes.iter().map(|name| {
        let unknown = || SystemError(format!("there is no service `{name}`; there are {}", names(services)));
        services.iter().find(|service| service.name == *name).ok_or_else(unknown)
    });
    let named = named.collect::<Result<Vec<&Outline>, SystemError>>()?;
    let all = stores.iter().map(|store| Candidate::of(store, services, &named));
    let mut all: Vec<Candidate<'_>> = all.collect();
    if let Some(wanted) = &hints.store {
        all.retain(|one| one.store.name == wanted || one.signs.refines.as_ref() == Some(wanted));
    }
    let found: Vec<&Candidate<'_>> = all.iter().filter(|one| !one.nodes.is_empty()).collect();
    let is_own = |one: &&Candidate<'_>| !found.iter().any(|other| other.includes(one));
    let found: Vec<&Candidate<'_>> = found.iter().copied().filter(is_own).collect();
    let is_wanted = |one: &&Candidate<'_>| hints.store.as_deref() == Some(one.store.name);
    let (chosen, nodes) = match (&found[..], &hints.store) {
        ([], None) => return Ok(None),
        ([], Some(wanted)) => {
            let chosen = all.iter().find(is_wanted).ok_or_else(|| unknown_store(stores, wanted))?;
            if named.is_empty() {
                return Err(SystemError(format!(
                    "none of the services {} looks like {wanted}; name its servers with --nodes-from",
                    names(services)
                )));
            }
            (chosen, named)
        }
        ([only], _) => (*only, only.nodes.clone()),
        (several, _) => {
            let chosen = several.iter().copied().find(is_wanted).ok_or_else(|| ambiguous(several, hints))?;
            (chosen, chosen.nodes.clone())
        }
    };
    if hints.nodes.is_empty() && !chosen.is_one_cluster(services) {
        return Err(SystemError(format!(
            "{} run {}, but the files do not make them one cluster; name one server, or the members of one cluster, with \
             --nodes-from",
            names(nodes),
            chosen.store.name
        )));
    }
    Ok(Some(render::system_file(chosen, &nodes, services, hints)))
}

impl<'a> Candidate<'a> {
    /// It takes the `named` nodes if one of them looks like its server.
    fn of(store: &'static KnownStore, services: &'a [Outline], named: &[&'a Outline]) -> Candidate<'a> {
        let signs = store.signs();
        let usable = || services.iter().filter(|service| service.has_address);
        let is_helper = |service: &&Outline| {
            signs.helpers.as_ref().is_some_and(|helpers| helpers.run_in(service))
                && named.iter().all(|node| node.name != service.name)
        };
        let helpers: Vec<&Outline> = usable().filter(is_helper).collect();
        let mut nodes: Vec<&Outline> =
            services.iter().filter(|service| signs.servers.run_in(service) && !is_helper(service)).collect();
        if signs.needs_helpers && helpers.is_empty() {
            nodes.clear();
        } else if !named.is_empty() {
            let is_named = nodes.iter().any(|node| named.iter().any(|other| other.name == node.name));
            nodes = if is_named { named.to_vec() } else { Vec::new() };
        }
        Candidate { store, signs, nodes, helpers }
    }

    /// Whether the nodes of another store are only a part of this one: its helpers, or its servers under a more general name.
    fn includes(&self, other: &Candidate<'_>) -> bool {
        self.signs.refines.iter().chain(&self.signs.uses).any(|name| name == other.store.name)
            && other.nodes.iter().all(|node| self.has_part(node))
    }

    fn has_part(&self, service: &Outline) -> bool {
        self.nodes.iter().chain(&self.helpers).any(|part| part.name == service.name)
    }

    /// Servers that share no data would look like replicas that lose it.
    fn is_one_cluster(&self, services: &[Outline]) -> bool {
        let Signs { joins, cluster_name, .. } = &self.signs;
        let alone = self.nodes.iter().filter(|node| joins.find([**node]).is_none());
        let is_tool =
            |service: &&Outline| self.signs.servers.have_image_of(service) && !self.has_part(service);
        let is_joined_by_job = joins.find(services.iter().filter(is_tool)).is_some();
        let mut cluster_names = self.nodes.iter().filter_map(|node| cluster_name.find([*node]));
        let first = cluster_names.next();
        (alone.map(|node| node.containers).sum::<u64>() <= 1 || is_joined_by_job)
            && cluster_names.all(|name| Some(name) == first)
    }
}

fn ambiguous(candidates: &[&Candidate<'_>], hints: &Hints) -> SystemError {
    let describe =
        |one: &&Candidate<'_>| format!("{} ({})", one.store.name, names(one.nodes.iter().copied()));
    let all: Vec<String> = candidates.iter().map(describe).collect();
    let flag = if hints.store.is_some() { "--nodes-from" } else { "--store" };
    SystemError(format!("the services run several stores: {}; choose one with {flag}", all.join(", ")))
}

fn unknown_store(stores: &[KnownStore], name: &str) -> SystemError {
    let known: Vec<&str> = stores.iter().map(|store| store.name).collect();
    SystemError(format!(
        "Assay cannot reach {name} in a compose file, but {}; leave out --store, and write an adapter",
        known.join(", ")
    ))
}

fn names<'a>(services: impl IntoIterator<Item = &'a Outline>) -> String {
    services.into_iter().map(|service| &*service.name).collect::<Vec<_>>().join(", ")
}
