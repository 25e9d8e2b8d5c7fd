//! What the flags of a run name as its store.

use super::{RunArgs, program_args::ProgramArgs};
use crate::{
    cli::{ClusterArg, Failure},
    cluster::{
        Ability, Delays, Kind, Lack, etcd,
        faults::{Fault, FaultSet, UnknownFault},
        netns,
        remote::Site,
        testbed::Need,
    },
    runner::Target,
};
use program::{RunError, Subject, SystemFile};
use std::{
    path::Path,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

/// The store of all runs of one command.
#[derive(Clone, Debug)]
pub(in crate::cli) enum Tested {
    /// A store with etcd's API, whether it has an older version to begin with, and its hosts if they are other machines.
    Etcd(Target, bool, Option<Arc<dyn Site>>),
    /// A program, or a store behind adapters.
    Protocol(Subject),
}

/// Selects the kind of cluster. If it needs namespaces, this process moves into them.
pub(super) fn kind(arg: ClusterArg, notes: &mut Vec<String>) -> Result<Kind, Failure> {
    match arg {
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
                    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(survey)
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

fn set_variables(file: &mut SystemFile, variables: &[(String, String)]) -> Result<(), Failure> {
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
        Kind::Compose
    } else {
        kind(cluster, notes)?
    };
    let nodes = nodes.unwrap_or(file.nodes);
    Subject::system(name, file, kind, nodes)
        .map_err(|error| Failure::Usage(format!("{}: {error}", name.display())))
}

/// Moves this process into namespaces if the nodes of a program get disks, whose mounts must disappear with the run. Must be
/// called before any thread starts.
pub(in crate::cli) fn isolate(subject: &Subject, faults: &FaultSet) -> Result<(), Failure> {
    if subject.is_program() && faults.iter().any(Fault::needs_disks) {
        netns::enter().map_err(|why| Failure::Usage(format!("--faults: disks need namespaces: {why}")))?;
    }
    Ok(())
}

impl Tested {
    /// Must be called before any thread starts, since the process may move into namespaces.
    pub(super) fn of(args: &RunArgs, notes: &mut Vec<String>) -> Result<Tested, Failure> {
        let tested = Tested::open(args, notes)?;
        tested.delays(args)?;
        Ok(tested)
    }

    fn open(args: &RunArgs, notes: &mut Vec<String>) -> Result<Tested, Failure> {
        let (context, image) = (args.remote.context.as_deref(), args.remote.image.as_deref());
        if let Some(subject) = args.pods.open(context, image, args.of_program.adapter.as_deref())? {
            return Ok(Tested::Protocol(subject));
        }
        if args.of_program.subject().is_some() {
            let refuse = |error| Failure::Usage(format!("--program: {error}"));
            return Ok(Tested::Protocol(match args.program() {
                Some(program) => Subject::of_program(program).map_err(refuse)?,
                None => match args.remote.site(args.cluster)? {
                    Some(site) => args.of_program.open_on(site, args.given_nodes())?,
                    None => args.of_program.open(args.cluster, args.given_nodes(), notes)?,
                },
            }));
        }
        // All argument errors must be reported before any files are created.
        args.workloads()?;
        let mut site = None;
        let target = if args.endpoints.is_empty() {
            let system = args.system()?;
            site = args.remote.site(args.cluster)?;
            match &site {
                Some(site) => Target::Start { kind: Kind::Local, system, nodes: nodes_on(&**site, args)? },
                None => Target::Start { kind: kind(args.cluster, notes)?, system, nodes: args.nodes() },
            }
        } else {
            Target::Running {
                members: args.access.members(&args.endpoints)?,
                prefix: own_prefix(),
                keep_keys: args.keep_keys,
                may_compact: args.allow_compaction,
            }
        };
        Ok(Tested::Etcd(target, args.upgrade_from()?.is_some(), site))
    }

    /// Number of nodes that serve clients.
    pub(super) fn members(&self) -> usize {
        match self {
            Tested::Etcd(Target::Start { nodes, .. }, ..) => *nodes,
            Tested::Etcd(Target::Running { members, .. }, ..) => members.len(),
            Tested::Protocol(subject) => subject.members(),
        }
    }

    /// The faults of a run that names none.
    pub(super) fn default_faults(&self) -> String {
        match self {
            Tested::Etcd(Target::Start { .. }, ..) => "kill,pause,partition".to_owned(),
            Tested::Etcd(Target::Running { .. }, ..) => "none".to_owned(),
            Tested::Protocol(subject) => subject
                .system_file()
                .and_then(|(file, _)| file.default_faults())
                .unwrap_or_else(|| "none".to_owned()),
        }
    }

    /// The default faults of a store behind the protocol, without those that it cannot have here.
    pub(super) fn defaults_in_force(&self) -> Option<String> {
        let (Tested::Protocol(_), names) = (self, self.default_faults()) else { return None };
        let fits = |name: &&str| {
            let possible = self.parse_faults(name).map(|all| self.possible(all).0);
            possible.is_ok_and(|all| all.iter().any(|fault| self.too_small(fault).is_none()))
        };
        let names: Vec<&str> = names.split(',').filter(fits).collect();
        Some(if names.is_empty() { "none".to_owned() } else { names.join(",") })
    }

    pub(in crate::cli) fn parse_faults(&self, names: &str) -> Result<FaultSet, UnknownFault> {
        match self {
            Tested::Etcd(..) => FaultSet::parse(names, &[], etcd::fault_names),
            Tested::Protocol(subject) => subject.faults(names),
        }
    }

    /// Why there are too few nodes for a fault.
    pub(in crate::cli) fn too_small(&self, fault: Fault) -> Option<Lack> {
        match self {
            Tested::Etcd(..) if fault.nodes_min() <= self.members() => None,
            Tested::Etcd(..) => Lack::always(format!("it needs {} nodes or more", fault.nodes_min())),
            Tested::Protocol(subject) => subject.too_small(fault),
        }
    }

    /// Splits faults into those that the store can have on this machine, and the others.
    pub(in crate::cli) fn possible(&self, faults: FaultSet) -> (FaultSet, Vec<(Fault, Lack)>) {
        if let Tested::Protocol(subject) = self
            && let Some(set) = subject.stateful_set()
        {
            return set.possible(faults);
        }
        faults.possible(|need| self.lack(need))
    }

    /// The delays that `--latency` gives to the links between servers.
    pub(super) fn delays(&self, args: &RunArgs) -> Result<Delays, Failure> {
        let latency = &args.of_program.latency;
        match self {
            Tested::Etcd(..) => {
                latency.of_members(self.members(), || self.lack(Need::Hosts(Ability::Packets)))
            }
            Tested::Protocol(subject) => latency.of_subject(subject),
        }
    }

    pub(in crate::cli) fn lack(&self, need: Need) -> Option<Lack> {
        match self {
            Tested::Etcd(Target::Start { kind, system, .. }, upgrades, site) => match (site, need) {
                (Some(site), Need::Hosts(_) | Need::Links | Need::DataFiles) => site.lack(need),
                _ => etcd::lack(need, *kind, system, *upgrades),
            },
            Tested::Etcd(Target::Running { .. }, ..) => {
                Lack::always("a store that was not started here gets no faults")
            }
            Tested::Protocol(subject) => subject.lack(need),
        }
    }
}
