//! Opens the store that the flags of a run name.

use super::{RunArgs, etcd::EtcdApi, program_args::ProgramArgs, store::StoreUnderTest};
use crate::{
    cli::{ClusterArg, Failure},
    cluster::{Kind, netns, remote::Site, virtual_time},
    runner::Deployment,
};
use cluster::task::WaitFor;
use program::{Endpoints, Placement, RunError, Subject, SystemFile};
use std::{
    path::Path,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

/// Must be called before any thread starts, since the process may move into namespaces.
pub(super) fn open(args: &RunArgs, notes: &mut Vec<String>) -> Result<Arc<dyn StoreUnderTest>, Failure> {
    let tested: Arc<dyn StoreUnderTest> = match args.of_program.subject() {
        Some(_) => Arc::new(behind_protocol(args, notes)?),
        None => Arc::new(with_etcd_api(args, notes)?),
    };
    tested.delays(args)?;
    Ok(tested)
}

fn behind_protocol(args: &RunArgs, notes: &mut Vec<String>) -> Result<Subject, Failure> {
    let RunArgs { remote, of_program, .. } = args;
    let adapter = of_program.adapter.as_deref();
    if let Some(subject) = args.pods.open(remote.context.as_deref(), remote.image.as_deref(), adapter)? {
        return Ok(subject);
    }
    if let Some(program) = args.program() {
        return Subject::of_program(program).map_err(|error| Failure::Usage(format!("--program: {error}")));
    }
    if !args.endpoints.is_empty()
        && let Some((mut file, name)) = of_program.read_system_file()?
    {
        let usage = |error| Failure::Usage(format!("--endpoints: {error}"));
        let endpoints = Endpoints::new(&args.endpoints, args.access.credentials()?, args.keep_keys);
        file.connect_to(endpoints.map_err(usage)?).and_then(|()| file.check_machine(0)).map_err(usage)?;
        return system(file, name, &of_program.env, ClusterArg::Local, None, notes);
    }
    match remote.site(args.cluster)? {
        Some(site) => of_program.open_on(site, args.given_nodes()),
        None => of_program.open(args.cluster, args.given_nodes(), notes),
    }
}

fn with_etcd_api(args: &RunArgs, notes: &mut Vec<String>) -> Result<EtcdApi, Failure> {
    // All argument errors must be reported before any files are created.
    args.workloads()?;
    let deployment = if args.endpoints.is_empty() {
        let system = args.system()?;
        let (nodes, placement) = match args.remote.site(args.cluster)? {
            Some(site) => (nodes_on(&*site, args)?, Placement::Remote(site)),
            None => (args.nodes(), Placement::ThisMachine(kind(args.cluster, notes)?)),
        };
        Deployment::Start { placement, system, nodes }
    } else {
        Deployment::Running {
            members: args.access.members(&args.endpoints)?,
            prefix: own_prefix(),
            keep_keys: args.keep_keys,
            may_compact: args.allow_compaction,
        }
    };
    Ok(EtcdApi { deployment, upgrade_from: args.upgrade_from()? })
}

/// Selects the kind of cluster. If it needs namespaces, this process moves into them.
pub(in crate::cli) fn kind(arg: ClusterArg, notes: &mut Vec<String>) -> Result<Kind, Failure> {
    match arg {
        // The supervisor makes the namespaces.
        _ if virtual_time::is_chosen() => return Ok(Kind::Netns),
        ClusterArg::Local => return Ok(Kind::Local),
        ClusterArg::Compose => return Ok(Kind::Compose),
        ClusterArg::Ssh | ClusterArg::Kubernetes => {
            return Err(Failure::Usage(
                "--cluster: this command takes only hosts on this machine".to_owned(),
            ));
        }
        ClusterArg::Auto => {
            if let Err(why) = netns::available() {
                notes
                    .push(format!("the cluster is local, because network namespaces are unavailable: {why}"));
                return Ok(Kind::Local);
            }
        }
        ClusterArg::Netns => {}
    }
    netns::enter().map_err(|why| Failure::Usage(format!("--cluster netns: {why}")))?;
    Ok(Kind::Netns)
}

/// Prefix of a run's keys in a running store.
pub(in crate::cli) fn own_prefix() -> String {
    format!("assay-{:08x}/", fresh_number() as u32)
}

/// A number that is very unlikely to be repeated by another run.
pub(super) fn fresh_number() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let ns = u64::try_from(since.as_nanos() & u128::from(u64::MAX)).unwrap_or_default();
    // Mixes the bits, so that similar times give very different numbers. Source: Steele et al., SplitMix64.
    let mixed = (ns ^ (ns >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed ^ (mixed >> 27) ^ u64::from(std::process::id())
}

impl ProgramArgs {
    /// Reads and checks what the flags name. Must be called before any thread starts, since the process may move into
    /// namespaces.
    pub(in crate::cli) fn open(
        &self,
        cluster: ClusterArg,
        nodes: Option<usize>,
        notes: &mut Vec<String>,
    ) -> Result<Subject, Failure> {
        let subject =
            match (self.read_system_file()?, self.compose_file.first(), &self.adapter, &self.program) {
                (Some((file, name)), ..) => {
                    let subject = system(file, name, &self.env, cluster, nodes, notes)?;
                    if let Some((file, _)) = subject.system_file() {
                        let checked = file.check_machine(subject.members());
                        checked.map_err(|error| Failure::Usage(format!("{}: {error}", subject.name())))?;
                    }
                    return Ok(subject);
                }
                (_, Some(_), Some(adapter), _) => {
                    let survey = Subject::compose(
                        self.compose_file.clone(),
                        self.nodes_from.clone(),
                        self.targets.clone(),
                        adapter,
                        self.data_folder.clone(),
                    );
                    tokio::runtime::Builder::new_current_thread().enable_all().build()?.wait_for(survey)
                }
                (.., Some(program)) => {
                    let names = (1..=nodes.unwrap_or(3)).map(|number| format!("n{number}"));
                    Subject::of_program(self.program_on(program, names.collect()))
                }
                _ => {
                    return Err(Failure::Usage(
                        "name a --program, a --store, a --system-file or a --compose-file".to_owned(),
                    ));
                }
            };
        subject.map_err(|error| match error {
            RunError::Program(..) if !self.compose_file.is_empty() => {
                Failure::Usage(format!("--adapter: {error}"))
            }
            error => Failure::Usage(format!("{}: {error}", self.flag())),
        })
    }

    /// The same for a system file whose servers run on other machines.
    pub(in crate::cli) fn open_on(
        &self,
        site: Arc<dyn Site>,
        nodes: Option<usize>,
    ) -> Result<Subject, Failure> {
        let refusal =
            || Failure::Usage(format!("--cluster {} does not apply to {}", site.name(), self.flag()));
        let (mut file, name) = self.read_system_file()?.ok_or_else(refusal)?;
        set_variables(&mut file, &self.env)?;
        let nodes = nodes.unwrap_or(file.nodes);
        Subject::system_on(name, file, site, nodes)
            .map_err(|error| Failure::Usage(format!("{}: {error}", name.display())))
    }
}

/// The number of nodes of a store with etcd's API on other machines.
fn nodes_on(site: &dyn Site, args: &RunArgs) -> Result<usize, Failure> {
    let nodes = args.given_nodes().or(site.size()).unwrap_or(args.nodes());
    match site.size() {
        Some(hosts) if hosts < nodes => {
            Err(Failure::Usage(format!("--nodes {nodes}: each needs a host, but --hosts names {hosts}")))
        }
        Some(_) | None => Ok(nodes),
    }
}

pub(in crate::cli) fn set_variables(
    file: &mut SystemFile,
    variables: &[(String, String)],
) -> Result<(), Failure> {
    let set = variables.iter().try_for_each(|(name, value)| file.set(name, value));
    set.map_err(|error| Failure::Usage(format!("--env: {error}")))
}

/// The store of a system file, with other values of its variables. The process may move into namespaces.
pub(in crate::cli) fn system(
    mut file: SystemFile,
    name: &Path,
    variables: &[(String, String)],
    cluster: ClusterArg,
    nodes: Option<usize>,
    notes: &mut Vec<String>,
) -> Result<Subject, Failure> {
    set_variables(&mut file, variables)?;
    let kind = if file.image.is_some() && cluster == ClusterArg::Auto {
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
    let nodes = nodes.unwrap_or(file.nodes);
    Subject::system(name, file, kind, nodes)
        .map_err(|error| Failure::Usage(format!("{}: {error}", name.display())))
}
