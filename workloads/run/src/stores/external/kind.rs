//! The runs of programs, and of stores behind adapters.

use super::statefulset;
use super::workloads::{protocol_workloads, why_unserved};
use crate::failure::Failure;
use crate::request::model::refused;
use crate::request::{Cluster, Concurrency, Nodes, Profile, Request};
use crate::runner::{PreparedStore, may_be_secret};
use crate::setup::assumed::{basic_faults, unassumed};
use crate::setup::faults::{fault_names, faults_of};
use crate::setup::promise;
use crate::setup::rounds::{Choice, Space, Workload};
use crate::setup::space::latencies;
use crate::setup::store::{Draft, Instead, Origin, Properties, Remark, Scope, StoreKind};
use crate::setup::workloads::rate_of;
use crate::stores::external::ProtocolStore;
use cluster::faults::{Fault, FaultSet, UnknownFault};
use cluster::testbed::{Need, Script};
use cluster::{Delays, Kind, Lack, netns};
use evidence::duration;
use external::{Chosen, Mix, Source, Subject, WorkloadName};
use harness::activity::Offer;
use judge::{Fact, Results};
use std::sync::Arc;
use std::time::Duration;

/// Minimum load of each workload of a smoke test.
const SMOKE_MIN: Duration = Duration::from_secs(5);
/// Mean times between the faults of a search, in ms. They lie around the usual timeouts of programs.
const GAPS_OF_PROGRAMS: [u64; 8] = [300, 400, 400, 500, 500, 600, 800, 1500];
/// A single node has no replica that hides a mistake in its storage.
const SIZES: [usize; 10] = [3, 3, 3, 3, 3, 3, 5, 5, 5, 1];

const NOT_STARTED: &str = "a store that was not started here gets no faults";

impl StoreKind for Subject {
    fn members(&self) -> usize {
        Subject::members(self)
    }

    fn node_names(&self) -> Vec<String> {
        self.nodes().to_vec()
    }

    fn properties(&self) -> Properties<'_> {
        let file = self.system_file().map(|(file, _)| file);
        let is_routed = self.is_program();
        let (default_faults, origin_of_faults) = match file.map(|file| (file.default_faults(), file)) {
            Some((Some(names), file)) if file.is_built_in() => (names, Origin::ReadyStore),
            Some((Some(names), _)) => (names, Origin::UsersFile),
            Some((None, file)) => {
                let custom = self.faults("custom").is_ok().then_some("custom");
                let names = basic_faults(self).into_iter().chain(custom).chain(file.clock_faults());
                (names.collect::<Vec<_>>().join(","), Origin::Assumed)
            }
            None => (self.assumed_faults().unwrap_or("none").to_owned(), Origin::Assumed),
        };
        Properties {
            file,
            takes_any_variable: is_routed,
            is_routed,
            default_faults,
            origin_of_faults,
            fault_time: self.default_fault_time(),
            plans_by_turns: true,
            takes_heavy_load: false,
            runs_side_by_side: self.has_movable_containers()
                || self.placement().map_or(is_routed, |hosts| hosts.is(Kind::Netns)),
            is_of_compose_files: self.compose_files().is_some(),
        }
    }

    fn start_script(&self) -> Option<Script> {
        Subject::start_script(self)
    }

    fn pin(&self, request: &mut Request) {
        // A command is shown and stored, so it takes no value that may be a secret.
        let inherited = self.compose_files().into_iter().flat_map(|files| files.inherited());
        let is_plain =
            |(name, value): &(String, String)| name.ends_with("IMAGE") || !may_be_secret(name, value);
        request.store.env.extend(inherited.filter(is_plain));
        let hosts = &mut request.hosts;
        if self.endpoints().is_some() || self.compose_files().is_some() || self.stateful_set().is_some() {
            hosts.nodes = None;
            hosts.node_count = None;
            return;
        }
        if hosts.node_count.is_none() {
            hosts.nodes.get_or_insert(Nodes::Count(self.members()));
        }
        hosts.cluster = self.placement().map_or(Cluster::Auto, Cluster::of);
    }

    fn scope(&self, request: &Request) -> Result<Scope, Failure> {
        let of_protocol = protocol_workloads(request, self)?.concat();
        let mut notes = self.unused_keys(&Vec::from_iter(of_protocol.iter().filter_map(Chosen::built_in)));
        notes.extend(of_protocol.iter().filter_map(|chosen| why_unserved(request, self, chosen)));
        Ok(Scope { nodes: self.nodes().len(), of_protocol, notes, ..Scope::default() })
    }

    fn delays(&self, request: &Request) -> Result<Delays, Failure> {
        request.network.latency().of_subject(self)
    }

    fn parse_faults(&self, names: &str) -> Result<FaultSet, UnknownFault> {
        self.faults(names)
    }

    fn lack(&self, need: Need) -> Option<Lack> {
        Subject::lack(self, need)
    }

    fn too_small(&self, fault: Fault) -> Option<Lack> {
        Subject::too_small(self, fault)
    }

    /// The faults of a system file are meant for its own number of nodes, so only `--faults` counts.
    fn needs_more_nodes(&self, request: &Request, fitting: &[Fault], single: &FaultSet) -> bool {
        request.faults.names.is_some()
            && (fitting.is_empty() || single.iter().any(|fault| !fitting.contains(&fault)))
    }

    fn possible(&self, faults: FaultSet) -> (FaultSet, Vec<(Fault, Lack)>) {
        match self.stateful_set() {
            Some(set) => set.possible(faults),
            None if self.endpoints().is_some() => {
                let lack = Lack { text: NOT_STARTED.to_owned(), of_machine: false };
                (FaultSet::default(), faults.iter().map(|fault| (fault, lack.clone())).collect())
            }
            None => cluster::faults::possible(&faults, |need| self.lack(need)),
        }
    }

    fn offer(&self) -> Offer {
        self.system_file().map(|(file, _)| file.offer()).unwrap_or_default()
    }

    fn lack_of_restores(&self, request: &Request) -> Option<String> {
        let runs = protocol_workloads(request, self).ok()?;
        let names: Vec<String> = runs.iter().map(|run| joined(run)).collect();
        (self.lack(Need::Backups).is_none() && !runs.iter().any(|run| can_be_restored(run))).then(|| {
            format!(
                "only registers, sets and transactions can be judged across a restore, not {}",
                names.join(", ")
            )
        })
    }

    fn check_faults(&self, _: &Request, asked: &FaultSet) -> Result<(), Failure> {
        if self.endpoints().is_some() && !asked.is_empty() {
            return Err(Failure::Usage(format!(
                "--endpoints: {NOT_STARTED}; leave out --faults and --scenario"
            )));
        }
        Ok(())
    }

    fn enter(&self, request: &Request, faults: &FaultSet) -> Result<Option<Instead>, Failure> {
        if request.pods.dry_run {
            return Ok(statefulset::dry_run(self, &self.scope(request)?.of_protocol, faults));
        }
        // The mounts of disks must disappear with the run.
        if self.properties().is_routed && !request.clock.virtual_time && faults.iter().any(Fault::needs_disks)
        {
            netns::enter()
                .map_err(|why| Failure::Usage(format!("--faults: disks need namespaces: {why}")))?;
        }
        Ok(None)
    }

    /// The store is started anew for each workload, unless `+` joins them.
    fn runs(&self, request: &Request) -> Result<Vec<Request>, Failure> {
        let mut workloads = protocol_workloads(request, self)?;
        let named = fault_names(request).and_then(|names| self.faults(names).ok());
        // The other workloads would run without any fault.
        if request.workload() == "all"
            && named.is_some_and(|faults| faults.iter().eq([Fault::BACKUP]))
            && workloads.iter().any(|run| can_be_restored(run))
        {
            workloads.retain(|run| can_be_restored(run));
        }
        let mut shared = request.clone();
        if request.series.profile == Some(Profile::Smoke) && request.load.time_limit.is_none() {
            shared.load.time_limit = Some(
                Duration::from_secs(request.time_limit().as_secs() / workloads.len() as u64).max(SMOKE_MIN),
            );
        }
        lengthen_faults(&mut shared, self)?;
        let one = |run: &Vec<Chosen>| {
            shared.with(|one| {
                one.load.workload = Some(joined(run));
                one.load.rate = rate_of(request, run.iter().map(|chosen| &chosen.mix));
            })
        };
        Ok(workloads.iter().map(one).collect())
    }

    fn folder_name(&self, request: &Request) -> Result<String, Failure> {
        Ok(request.workload().to_owned())
    }

    fn prepare(&self, draft: &mut Draft, seed: u64) -> Result<Arc<dyn PreparedStore>, Failure> {
        let Draft { request, notes, remarks, baseline, model, .. } = draft;
        fit_faults(request, self, seed, remarks)?;
        remarks.extend(unassumed(self).into_iter().map(|what| Remark::Fact(Fact::Untested { what })));
        let workloads = protocol_workloads(request, self)?.swap_remove(0);
        // `resolve` has checked the others, which are built in.
        let workload = &workloads[0];
        match &workload.source {
            Source::BuiltIn(name) => workload.mix.check_load(*name).map_err(Failure::Usage)?,
            Source::Model(_, generator) if generator.generates().map_err(refused)? => {}
            Source::Model(_, generator) => {
                return Err(Failure::Usage(format!(
                    "{} has no `generate`; define it, or name a built-in --workload",
                    generator.text()
                )));
            }
        }
        model.clone_from(&workload.model);
        // The folder of an earlier command holds a run for each workload.
        let is_like = |run: &Results| run.workloads.iter().any(|other| other.name == workload.name());
        if let Some((runs, _)) = baseline.as_mut().filter(|(runs, _)| runs.iter().any(is_like)) {
            runs.retain(is_like);
        }
        let has_fault_time = self.system_file().is_some_and(|(file, _)| file.default_fault_time().is_some());
        let draws_times =
            request.faults.fault_time.is_none() && request.faults.rough.is_none() && request.replay.is_none();
        if has_fault_time && draws_times && !faults_of(request, self, &mut Vec::new())?.0.is_empty() {
            let why = "such faults do not fit; raise --time-limit";
            notes.push(format!("`fault-time` of {} has no effect: {why}", self.name()));
        }
        let fault_interval = request.maelstrom.nemesis_interval;
        let quota = request.quota();
        Ok(Arc::new(ProtocolStore { subject: self.clone(), workloads, fault_interval, quota }))
    }

    fn add_choices(&self, request: &Request, space: &mut Space) -> Result<&'static str, Failure> {
        crate::setup::activities::add_to_search(request, self.offer(), space)?;
        space.guesses_workloads = self.is_program()
            && request.workload() == "all"
            && request.load.workload_file.is_none()
            && request.guarantee.model.is_none();
        let workloads = if space.guesses_workloads {
            WorkloadName::ALL.map(|name| vec![Chosen::new(name, Mix::default())]).to_vec()
        } else if request.workload() == "all"
            && request.store.ready_store().is_some()
            && request.guarantee.model.is_none()
        {
            // Unlike a plain run, a search includes the ready models.
            let workload = request.tables(self.properties().file)?.names().join(",");
            protocol_workloads(&request.with(|all| all.load.workload = Some(workload)), self)?
        } else {
            protocol_workloads(request, self)?
        };
        for run in workloads {
            let settings = |one: &Chosen| {
                let all = one.built_in().into_iter().flat_map(WorkloadName::settings).copied();
                Vec::from_iter(
                    all.chain(request.load.rate.is_none().then_some("rate"))
                        .filter(|name| !one.mix.is_set(name)),
                )
            };
            let mut open = settings(&run[0]);
            open.retain(|name| run.iter().all(|one| settings(one).contains(name)));
            space.workloads.push(Workload {
                name: joined(&run),
                open,
                forbids_compaction: false,
                can_be_restored: can_be_restored(&run),
                lacks_cas: run.iter().any(|one| !one.mix.sends("cas")),
            });
        }
        if self.is_program() {
            space.gaps = GAPS_OF_PROGRAMS.map(Duration::from_millis).to_vec();
            space.sizes = SIZES.to_vec();
            space.guesses_durability = request.faults.names.is_none();
            space.choices.push([12, 30, 60, 120].map(Concurrency::InAll).map(Choice::Concurrency).to_vec());
            space.choices.push(latencies("0ms 5ms exponential:3ms exponential:10ms exponential:30ms"));
        } else {
            space.choices.push([3, 6, 12].map(Concurrency::PerNode).map(Choice::Concurrency).to_vec());
        }
        if let Some(time) = self.default_fault_time() {
            space.gaps = vec![time / 2, time];
        }
        if self.system_file().is_some_and(|(file, _)| file.leaves_size_open())
            && !request.hosts.remote.is_named(request.hosts.cluster)
        {
            space.sizes = vec![3, 3, 5];
        }
        if self.stateful_set().is_some() {
            // The pods outlive the search, so a majority stays.
            space.overlap_max = 1;
            return Ok("kill,pause,partition");
        }
        Ok(promise::USUAL)
    }
}

fn can_be_restored(run: &[Chosen]) -> bool {
    run.iter().all(Chosen::can_be_restored)
}

fn joined(run: &[Chosen]) -> String {
    Vec::from_iter(run.iter().map(Chosen::name)).join("+")
}

/// Applies the `fault-time` of a system file. The default time limit grows until every fault fits. For a given one that
/// is too short, see [`fit_faults`].
fn lengthen_faults(request: &mut Request, subject: &Subject) -> Result<(), Failure> {
    let of_file = subject.default_fault_time();
    let may_grow = request.load.time_limit.is_none() && request.series.profile.is_none();
    let has_promise = subject.system_file().is_some() || subject.assumed_faults().is_some();
    let is_default = may_grow && fault_names(request).is_none() && has_promise;
    let is_timed =
        request.faults.fault_time.is_some() || request.replay.is_some() || request.faults.rough.is_some();
    if is_timed || of_file.is_none() && !is_default {
        return Ok(());
    }
    let mut turns = subject.turns();
    (turns.faults, turns.required) = faults_of(request, subject, &mut Vec::new())?;
    (turns.time_limit, turns.fault_time, turns.overlap) = (request.time_limit(), of_file, request.overlap());
    // A family without a turn would leave the run without a verdict.
    while is_default && turns.plan().is_ok_and(|plan| plan.count().len() < turns.faults.families().len()) {
        turns.time_limit += Duration::from_secs(5);
        request.load.time_limit = Some(turns.time_limit);
    }
    match turns.plan() {
        Ok(_) => request.faults.fault_time = of_file,
        Err(needed) if may_grow => {
            (request.faults.fault_time, request.load.time_limit) = (of_file, Some(needed))
        }
        Err(_) => {}
    }
    Ok(())
}

/// Leaves out the default faults of a system file for which the time limit has no room at the file's `fault-time`, since
/// shorter ones would end before a failover. Consecutive seeds take different faults. Changes nothing if none fits.
fn fit_faults(
    request: &mut Request,
    subject: &Subject,
    seed: u64,
    remarks: &mut Vec<Remark>,
) -> Result<(), Failure> {
    let is_default =
        fault_names(request).is_none() && request.faults.fault_time.is_none() && request.replay.is_none();
    let of_file = subject.system_file().and_then(|(file, _)| file.default_fault_time());
    let Some(fault_time) = of_file.filter(|_| is_default) else { return Ok(()) };
    let mut turns = subject.turns();
    let mut of_faults = Vec::new();
    (turns.faults, turns.required) = faults_of(request, subject, &mut of_faults)?;
    (turns.time_limit, turns.fault_time, turns.overlap) = (request.time_limit(), of_file, request.overlap());
    let Err(needed) = turns.plan() else { return Ok(()) };
    let all: Vec<Fault> = turns.faults.iter().collect();
    for room in (1..all.len()).rev() {
        let first = (seed % all.len() as u64) as usize * room;
        turns.faults = all.iter().copied().cycle().skip(first).take(room).collect();
        turns.required = turns.faults.clone();
        if turns.plan().is_ok() {
            let names: Vec<String> = turns.faults.iter().map(|fault| subject.fault_name(fault)).collect();
            (request.faults.names, request.faults.fault_time) = (Some(names.join(",")), of_file);
            remarks.append(&mut of_faults);
            remarks.push(Remark::Note(format!(
                    "the time limit has room for {room} of the store's {} faults of {} each; --time-limit {} gives all",
                    all.len(),
                    duration::format(fault_time),
                    duration::format(needed)
                )));
            break;
        }
    }
    Ok(())
}
