//! Resolves command lines to the behaviour of their runs, and starts nothing.

use crate::cli::run::effects::{Resolved, check_command, check_search};
use crate::cli::run::space::{space, width};
use crate::cli::run::{
    EtcdApi, Profile, RunArgs, SearchArgs, Setting, StoreUnderTest, open::open, store::Draft,
};
use crate::cli::{Cli, ClusterArg, Command, Failure, definition};
use crate::cluster::remote::{Powers, Seat, Site};
use crate::cluster::{ClusterError, Kind, Node, NodeIndex, faults::PlanFile};
use crate::report::{self, Results};
use crate::runner::{self, Deployment, Member, RunSpec};
use crate::scenario::WorkloadName::{Api, Kv, Watch};
use async_trait::async_trait;
use clap::FromArgMatches;
use program::{Generator, Placement, Subject, SystemFile, WorkloadName};
use std::{any::Any, fs, os::unix::fs::PermissionsExt, path::PathBuf, sync::Arc};

pub(super) const LEAST: &str = "port = 5\nstart = 'x'\nadapter = 'y'\n";

/// A folder of files, for which `@` stands in command lines.
pub(super) struct Bed {
    folder: tempfile::TempDir,
    pub(super) command: clap::Command,
}

#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) notes: Vec<String>,
    /// Where possible the consequences of flags, such as fault plans and requests, and not their values.
    pub(super) behaviour: Vec<String>,
    pub(super) repeat: String,
}

#[derive(Debug, Default)]
struct OtherMachines(Powers);

#[async_trait]
impl Site for OtherMachines {
    fn name(&self) -> &'static str {
        "ssh"
    }

    fn size(&self) -> Option<usize> {
        None
    }

    fn powers(&self) -> &Powers {
        &self.0
    }

    async fn reserve(&self, _: usize) -> Result<Vec<Seat>, ClusterError> {
        unreachable!("no run starts")
    }
}

impl Bed {
    pub(super) fn new() -> Bed {
        let bed = Bed { folder: tempfile::tempdir().unwrap(), command: definition() };
        bed.write("store.toml", &format!("{LEAST}[environment]\nA = 1"));
        bed.write("image.toml", &format!("{LEAST}image = 'i'"));
        bed.write("running.toml", &format!("{LEAST}endpoints = {{ setup = 's', cleanup = 'c' }}"));
        bed.write("load.toml", "[lin-kv]\nkeys = 2");
        bed.write("names", "a\nb");
        for path in ["etcd", "old/etcd"].map(|name| bed.write(name, "#!/bin/sh\necho etcd Version: 3.5.0")) {
            fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
        }
        report::write(bed.folder.path(), &Results { v: report::VERSION, ..Results::default() }).unwrap();
        PlanFile::new(Vec::new()).write(bed.folder.path()).unwrap();
        bed
    }

    pub(super) fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).and_then(|()| fs::write(&path, text)).unwrap();
        path
    }

    pub(super) fn resolve(&mut self, line: &str) -> Result<Outcome, Failure> {
        let folder = self.folder.path().to_str().unwrap();
        let words =
            ["assay"].into_iter().chain(line.split_whitespace()).map(|word| word.replace('@', folder));
        let mut words: Vec<_> = words.map(Into::into).collect();
        crate::cli::user_model::rename_levels(&mut words);
        let parsed =
            self.command.try_get_matches_from_mut(words).and_then(|matches| Cli::from_arg_matches(&matches));
        match parsed.map_err(|error| Failure::Usage(error.to_string()))?.command {
            Some(Command::Run { args, words }) => self.run(&args.with_arguments(words)),
            Some(Command::Test(args)) => self.run(&args.into_run()?),
            Some(Command::Search(args)) => self.search(&args),
            other => panic!("{other:?} is no run"),
        }
    }

    fn search(&self, search: &SearchArgs) -> Result<Outcome, Failure> {
        let args = &search.run.clone().in_plain_flags()?;
        let mut outcome = Outcome { notes: check_search(args)?, ..Outcome::default() };
        let tested = self.open(args, &mut outcome)?;
        let space = space(args, &*tested, &search.vary)?;
        outcome.notes.extend(Resolved::of_search(args, &*tested, &space)?.check()?);
        outcome.add((
            width(args, &*tested, search.jobs.map(usize::from))?,
            search.keep_going,
            search.shrink_time,
        ));
        let round = RunArgs {
            must_recover: true,
            rough: space.gaps.first().copied(),
            faults: Some("kill".into()),
            ..args.clone()
        };
        outcome.add(space);
        outcome.add_runs(&round, tested)?;
        Ok(outcome)
    }

    fn run(&self, args: &RunArgs) -> Result<Outcome, Failure> {
        let mut outcome = Outcome { notes: check_command(args)?, ..Outcome::default() };
        let args = &args.clone().in_plain_flags()?;
        let tested = self.open(args, &mut outcome)?;
        let (faults, _) = args.faults(&*tested, &mut Vec::new())?;
        outcome.notes.extend(Resolved::of_run(args, &*tested, faults)?.check()?);
        outcome.add((args.profile, args.maelstrom.test_count, args.verbose, &args.replay, args.keep_cluster));
        if args.profile == Some(Profile::Regression) {
            for name in ["calm", "lost-leader"] {
                outcome.add_runs(&args.of_scenario(name.parse().unwrap(), None), tested.clone())?;
            }
        } else {
            outcome.add_runs(args, tested)?;
        }
        Ok(outcome)
    }

    /// Stores that only ssh, docker, kubectl or a server could describe get a stand-in. The questions count as behaviour.
    fn open(&self, args: &RunArgs, outcome: &mut Outcome) -> Result<Arc<dyn StoreUnderTest>, Failure> {
        let RunArgs { of_program: named, remote, .. } = args;
        outcome.add((args.of_workers.site(remote)?, &args.out, args.format));
        if args.pods.statefulset.is_some() {
            outcome.add((&args.pods, &remote.context, &remote.image, &named.adapter));
        } else if !named.compose_file.is_empty() {
            outcome.add((&named.compose_file, &named.nodes_from, &named.targets, &named.adapter));
        } else if named.subject().is_none() && !args.endpoints.is_empty() {
            outcome.add((
                &args.access.user,
                args.endpoints[0].starts_with("https").then(|| args.access.security()),
            ));
            let members = args.endpoints.iter().map(|url| Member::new("n1", url)).collect();
            let deployment = Deployment::Running {
                members,
                prefix: String::new(),
                keep_keys: args.keep_keys,
                may_compact: args.allow_compaction,
            };
            return Ok(Arc::new(EtcdApi { deployment, upgrade_from: None }));
        } else {
            return open_started(args, outcome);
        }
        let path = self.folder.path().join("store.toml");
        Ok(Arc::new(Subject::system(&path, SystemFile::read(&path).unwrap(), Kind::Local, 3).unwrap()))
    }
}

fn open_started(args: &RunArgs, outcome: &mut Outcome) -> Result<Arc<dyn StoreUnderTest>, Failure> {
    let remote = &args.remote;
    if args.of_program.program.is_some() || !remote.is_named(args.cluster) {
        return open(args, &mut Vec::new());
    }
    if remote.hosts.is_empty() {
        outcome.add((&remote.context, &remote.image, &remote.storage_class));
    } else if args.cluster == ClusterArg::Ssh {
        outcome.add((&remote.hosts, &remote.ssh_config));
    } else {
        return Err(remote.site(ClusterArg::Local).expect_err("--hosts with another cluster"));
    }
    let site = Arc::new(OtherMachines::default());
    if args.of_program.subject().is_some() {
        return Ok(Arc::new(args.of_program.open_on(site, args.given_nodes())?));
    }
    let deployment =
        Deployment::Start { placement: Placement::Remote(site), system: args.system()?, nodes: args.nodes() };
    Ok(Arc::new(EtcdApi { deployment, upgrade_from: args.upgrade_from()? }))
}

impl Outcome {
    fn add(&mut self, part: impl std::fmt::Debug) {
        self.behaviour.push(format!("{part:?}"));
    }

    fn add_runs(&mut self, args: &RunArgs, tested: Arc<dyn StoreUnderTest>) -> Result<(), Failure> {
        let setting =
            Setting { tested, notes: Vec::new(), baseline: args.baseline()?, program: String::new() };
        for one in setting.tested.runs(args)? {
            let run = setting.run(&one, args.seed.unwrap_or(1), PathBuf::new())?;
            let spec = &run.spec;
            self.add(Vec::from_iter(
                runner::plans(&*run.store, spec).unwrap().into_iter().map(|plan| plan.faults),
            ));
            self.add((
                run.store.phases(),
                run.store.hosts_name(),
                &spec.delays,
                spec.seed,
                spec.time_limit,
                spec.rate,
            ));
            self.add((spec.concurrency, spec.deadline, spec.impatient.filter(|_| spec.concurrency > 2)));
            self.add((
                spec.must_recover,
                spec.availability,
                spec.may_be_brief,
                &spec.baseline,
                spec.is_round,
                spec.schedule,
            ));
            let tested: &dyn Any = &*setting.tested;
            match tested.downcast_ref() {
                Some(etcd) => self.add_etcd(&one, etcd, spec)?,
                None => self.add_protocol(&one, tested.downcast_ref().unwrap(), spec)?,
            }
            self.notes.extend(run.spec.notes);
            self.repeat = run.spec.args.join(" ");
        }
        Ok(())
    }

    fn add_etcd(&mut self, args: &RunArgs, etcd: &EtcdApi, spec: &RunSpec) -> Result<(), Failure> {
        let mut draft = Draft {
            args: args.clone(),
            notes: Vec::new(),
            left_out: Vec::new(),
            baseline: None,
            model: None,
        };
        let store = etcd.configure(&mut draft, spec.seed)?;
        self.add(&store.mixes);
        let names = &store.workloads;
        self.add(names.contains(&Kv).then_some((store.txn_revisions, store.txn_rewrites)));
        self.add((*names != [Api].into()).then_some(store.value_padding));
        self.add(spec.online && names.iter().any(|name| name.definition().online.is_some()));
        match &store.deployment {
            Deployment::Start { system, nodes, .. } => {
                let [name, client_url, peer_url, peer_listen_url] = Default::default();
                let node = Node {
                    index: NodeIndex(0),
                    name,
                    client_url,
                    peer_url,
                    peer_listen_url,
                    log: "l".into(),
                    data: "d".into(),
                };
                self.add((
                    nodes,
                    system.node_command(&node, &[], "", &store.tuning, false),
                    store.auth,
                    &store.upgrade_from,
                ));
            }
            Deployment::Running { members, keep_keys, may_compact, .. } => {
                self.add((
                    members,
                    keep_keys,
                    *may_compact && (names.contains(&Watch) || names.contains(&Api)),
                ));
            }
        }
        Ok(())
    }

    fn add_protocol(&mut self, args: &RunArgs, subject: &Subject, spec: &RunSpec) -> Result<(), Failure> {
        let chosen = args.protocol_workloads(subject)?.concat().swap_remove(0);
        let Some(workload) = chosen.built_in() else {
            self.add(chosen);
            return Ok(());
        };
        let mix = chosen.mix;
        let mut generator = Generator::new(workload, &mix, 1);
        let mut requests = Vec::new();
        for _ in 0..40 {
            generator.next(0, &mut requests);
        }
        self.behaviour.push(String::from_utf8(requests).unwrap());
        self.add((workload == WorkloadName::Broadcast).then_some(mix));
        self.add(spec.online && spec.rough.is_none() && workload.online(&Default::default()).is_some());
        let Some(mut program) = args.program() else {
            self.add(subject);
            return Ok(());
        };
        if program.nodes.len() == 1 && !program.is_maelstrom {
            program.conditions = Default::default();
        }
        self.add(program);
        Ok(())
    }
}
