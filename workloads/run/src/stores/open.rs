//! Opens the store of a request.

use super::etcd::kind::EtcdApi;
use super::etcd::system::{system_before_upgrade, system_of};
use crate::failure::Failure;
use crate::request::{Cluster, Nodes, Request};
use crate::rootless::join_rootless_daemon;
use crate::setup::store::StoreKind;
use crate::setup::workloads::workloads_of;
use crate::stores::Deployment;
use cluster::task::WaitFor;
use cluster::{Kind, netns, virtual_time};
use external::{Endpoints, Placement, Program, RunError, Subject, SystemFile};
use remote::Site;
use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// Must be called before any thread starts, since the process may move into namespaces.
pub fn open(request: &Request, notes: &mut Vec<String>) -> Result<Arc<dyn StoreKind>, Failure> {
    let tested: Arc<dyn StoreKind> = if request.store.speaks_protocol() {
        let subject = behind_protocol(request, notes)?;
        Arc::new(
            subject.with_own_client(request.store.own_client).with_final_limit(request.checks.final_reads),
        )
    } else {
        Arc::new(with_etcd_api(request, notes)?)
    };
    tested.delays(request)?;
    Ok(tested)
}

fn behind_protocol(request: &Request, notes: &mut Vec<String>) -> Result<Subject, Failure> {
    let remote = &request.hosts.remote;
    let adapter = request.store.adapter.as_deref();
    if let Some(subject) = request.pods.open(remote.context.as_deref(), remote.image.as_deref(), adapter)? {
        return Ok(subject);
    }
    if let Some(subject) = open_running(request, notes)? {
        return Ok(subject);
    }
    match remote.site(request.hosts.cluster)? {
        Some(site) => open_on(request, site),
        None => open_here(request, notes),
    }
}

/// The cluster at `--endpoints`, if a system file says how to reach it.
pub fn open_running(request: &Request, notes: &mut Vec<String>) -> Result<Option<Subject>, Failure> {
    if request.running.endpoints.is_empty() {
        return Ok(None);
    }
    let Some((mut file, name)) = request.store.read_system_file()? else { return Ok(None) };
    let usage = |error| Failure::Usage(format!("--endpoints: {error}"));
    let endpoints = Endpoints::new(
        &request.running.endpoints,
        request.running.access.credentials()?,
        request.running.keep_keys,
    );
    file.connect_to(endpoints.map_err(usage)?).and_then(|()| file.check_machine(0)).map_err(usage)?;
    for (variable, value) in request.running.access.tls_variables()? {
        if !file.has_driver() {
            let why = "an adapter takes none of --cacert, --cert, --key and --insecure-skip-tls-verify; leave them out";
            return Err(Failure::Usage(format!("--endpoints: {why}")));
        }
        file.set(variable, &value).map_err(usage)?;
    }
    system(file, name, &request.store.env, Cluster::Local, None, notes).map(Some)
}

fn with_etcd_api(request: &Request, notes: &mut Vec<String>) -> Result<EtcdApi, Failure> {
    // All argument errors must be reported before any files are created.
    workloads_of(request)?;
    let deployment = if request.running.endpoints.is_empty() {
        let system = system_of(request)?;
        let (nodes, placement) = match request.hosts.remote.site(request.hosts.cluster)? {
            Some(site) => (nodes_on(&*site, request)?, Placement::Remote(site)),
            None => (request.nodes(), Placement::ThisMachine(kind(request.hosts.cluster, notes)?)),
        };
        Deployment::Start { placement, system, nodes }
    } else {
        Deployment::Running {
            members: request.running.access.members(&request.running.endpoints)?,
            prefix: own_prefix(),
            keep_keys: request.running.keep_keys,
            may_compact: request.running.allow_compaction,
            quota: request.running.access.quota,
        }
    };
    Ok(EtcdApi { deployment, upgrade_from: system_before_upgrade(request)?, auth: request.server.auth })
}

/// Selects the kind of cluster. If it needs namespaces, this process moves into them.
pub fn kind(arg: Cluster, notes: &mut Vec<String>) -> Result<Kind, Failure> {
    match arg {
        // The supervisor makes the namespaces.
        _ if virtual_time::is_chosen() => return Ok(Kind::Netns),
        Cluster::Local => return Ok(Kind::Local),
        Cluster::Compose => return Ok(Kind::Compose),
        Cluster::Ssh | Cluster::Kubernetes => {
            return Err(Failure::Usage(
                "--cluster: this command takes only hosts on this machine".to_owned(),
            ));
        }
        Cluster::Auto => {
            if let Err(why) = netns::available() {
                notes
                    .push(format!("the cluster is local, because network namespaces are unavailable: {why}"));
                return Ok(Kind::Local);
            }
        }
        Cluster::Netns => {}
    }
    netns::enter()
        .map_err(|why| Failure::Usage(format!("--cluster netns: {why}; or leave out --cluster")))?;
    Ok(Kind::Netns)
}

/// Prefix of a run's keys in a running store.
pub fn own_prefix() -> String {
    format!("assay-{:08x}/", fresh_number() as u32)
}

/// Short enough to type.
pub fn fresh_seed() -> u64 {
    fresh_number() % 1_000_000_000
}

/// A number that is very unlikely to be repeated by another run.
fn fresh_number() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let ns = u64::try_from(since.as_nanos() & u128::from(u64::MAX)).unwrap_or_default();
    // Mixes the bits, so that similar times give very different numbers. Source: Steele et al., SplitMix64.
    let mixed = (ns ^ (ns >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed ^ (mixed >> 27) ^ u64::from(std::process::id())
}

/// Reads and checks a store behind the protocol. Must be called before any thread starts, since the process may move into
/// namespaces.
pub fn open_here(request: &Request, notes: &mut Vec<String>) -> Result<Subject, Failure> {
    let store = &request.store;
    if let Some((file, name)) = store.read_system_file()? {
        notes.extend(store.recognised()?.into_iter().flat_map(|found| found.assumptions.clone()));
        let subject = system(file, name, &store.env, request.hosts.cluster, request.given_nodes(), notes)?;
        if let Some(ready) = store.ready_store()
            && request.hosts.cluster == Cluster::Auto
            && subject.placement().is_some_and(|hosts| hosts.is(Kind::Local))
        {
            ready.check_loopback("network namespaces are unavailable (see `assay manual clusters`)")?;
        }
        if let Some((file, _)) = subject.system_file() {
            // The search has checked the software, but a round may have drawn another version.
            let is_installed = request.series.is_of_search
                && !store.env.iter().any(|(name, _)| file.software_depends_on(name));
            let nodes = subject.members();
            let checked = if is_installed { file.check_memory(nodes) } else { file.check_machine(nodes) };
            checked.map_err(|error| Failure::Usage(format!("{}: {error}", subject.name())))?;
        }
        return Ok(subject);
    }
    let subject = match (&store.adapter, program_of(request)) {
        (Some(adapter), _) if !store.compose_file.is_empty() => {
            if store.nodes_from.is_empty() {
                return Err(Failure::Usage(
                    "--adapter needs --nodes-from; name the services that it reaches".to_owned(),
                ));
            }
            join_rootless_daemon()?;
            let survey = Subject::compose(
                store.compose_files(),
                store.nodes_from.clone(),
                store.targets.clone(),
                adapter,
                store.data_folder.clone(),
            );
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.wait_for(survey)
        }
        (_, Some(program)) => Subject::of_program(program),
        (_, None) => {
            return Err(Failure::Usage(
                "name a --program, a --store, a --system-file or a --compose-file".to_owned(),
            ));
        }
    };
    subject.map_err(|error| match error {
        RunError::Program(..) if !store.compose_file.is_empty() => {
            Failure::Usage(format!("--adapter: {error}"))
        }
        error => Failure::Usage(format!("{}: {error}", store.flag())),
    })
}

/// The same for a system file whose servers run on other machines.
pub fn open_on(request: &Request, site: Arc<dyn Site>) -> Result<Subject, Failure> {
    let refusal =
        || Failure::Usage(format!("--cluster {} does not apply to {}", site.name(), request.store.flag()));
    let (mut file, name) = request.store.read_system_file()?.ok_or_else(refusal)?;
    set_variables(&mut file, &request.store.env)?;
    let nodes = request.given_nodes().unwrap_or(file.nodes());
    Subject::system_on(name, file, site, nodes)
        .map_err(|error| Failure::Usage(format!("{}: {error}", name.display())))
}

/// The program that every node runs, if there is one.
pub fn program_of(request: &Request) -> Option<Program> {
    // Maelstrom counts from 0.
    let first = usize::from(request.hosts.node_count.is_none());
    let nodes = match &request.hosts.nodes {
        Some(Nodes::Names(names)) => names.clone(),
        Some(Nodes::Count(_)) | None => {
            (first..first + request.nodes()).map(|number| format!("n{number}")).collect()
        }
    };
    let mut program = Program::new(request.store.program.as_deref()?, nodes);
    program.conditions = request.network.conditions();
    program.environment.clone_from(&request.store.env);
    program.arguments.clone_from(&request.maelstrom.arguments);
    program.is_maelstrom = request.maelstrom.is_strict;
    program.logs_sent = request.maelstrom.log_net_send;
    program.logs_received = request.maelstrom.log_net_recv;
    program.logs_stderr = request.maelstrom.log_stderr;
    Some(program)
}

/// The number of nodes of a store with etcd's API on other machines.
fn nodes_on(site: &dyn Site, request: &Request) -> Result<usize, Failure> {
    let nodes = request.given_nodes().or(site.size()).unwrap_or(request.nodes());
    match site.size() {
        Some(hosts) if hosts < nodes => {
            Err(Failure::Usage(format!("--nodes {nodes}: each needs a host, but --hosts names {hosts}")))
        }
        Some(_) | None => Ok(nodes),
    }
}

pub fn set_variables(file: &mut SystemFile, variables: &[(String, String)]) -> Result<(), Failure> {
    let set = variables.iter().try_for_each(|(name, value)| file.set(name, value));
    set.map_err(|error| Failure::Usage(format!("--env: {error}")))
}

/// The store of a system file, with other values of its variables. The process may move into namespaces.
pub fn system(
    mut file: SystemFile,
    name: &Path,
    variables: &[(String, String)],
    cluster: Cluster,
    nodes: Option<usize>,
    notes: &mut Vec<String>,
) -> Result<Subject, Failure> {
    set_variables(&mut file, variables)?;
    if file.compose_files().is_some() && matches!(cluster, Cluster::Auto | Cluster::Compose) {
        return system_in_compose(file, name, nodes);
    }
    let kind = if file.image.is_some() && cluster == Cluster::Auto {
        if virtual_time::is_chosen() {
            return Err(Failure::Usage(format!(
                "--virtual-time does not reach into containers, and {} has an `image`; if its programs are on this machine \
                 too, add --cluster netns",
                name.display()
            )));
        }
        Kind::Compose
    } else {
        kind(cluster, notes)?
    };
    if kind == Kind::Compose {
        join_rootless_daemon()?;
    }
    let nodes = nodes.unwrap_or(file.nodes());
    Subject::system(name, file, kind, nodes)
        .map_err(|error| Failure::Usage(format!("{}: {error}", name.display())))
}

fn system_in_compose(file: SystemFile, name: &Path, nodes: Option<usize>) -> Result<Subject, Failure> {
    let usage = |why: &dyn Display| Failure::Usage(format!("{}: {why}", name.display()));
    if virtual_time::is_chosen() {
        return Err(usage(&"--virtual-time does not reach into the containers of [compose]; leave it out"));
    }
    join_rootless_daemon()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let subject = runtime.wait_for(Subject::system_in_compose(name, file)).map_err(|error| usage(&error))?;
    if nodes.is_some_and(|nodes| nodes != subject.members()) {
        return Err(usage(&"each container is a node; leave out --nodes, and change `nodes` in [compose]"));
    }
    Ok(subject)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn fresh_numbers_differ() {
        let numbers: BTreeSet<u64> = (0..100).map(|_| fresh_number()).collect();
        assert!(numbers.len() > 90, "{}", numbers.len());
    }
}
