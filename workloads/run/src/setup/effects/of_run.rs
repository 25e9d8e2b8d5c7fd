//! The rules that depend on the nodes, the workloads and the faults of a run.

use super::rule::check;
use crate::failure::Failure;
use crate::request::{Given, Request};
use crate::setup::rounds::Space;
use crate::setup::store::{Scope, StoreKind};
use checker::Options;
use cluster::faults::FaultSet;
use cluster::testbed::Need;
use etcd::scenario::WorkloadName as EtcdWorkload;
use external::{Chosen, Model, Tables, WorkloadName};

type Rule = super::rule::Rule<Resolved>;

/// The facts that flags, files and defaults give a command.
pub struct Resolved {
    request: Request,
    scope: Scope,
    /// Client processes of the workload that has the most.
    processes: usize,
    faults: FaultSet,
    is_rough: bool,
    /// Those of `--workload-file`.
    tables: Tables,
}

impl Resolved {
    pub fn of_run(request: &Request, tested: &dyn StoreKind, faults: FaultSet) -> Result<Resolved, Failure> {
        let scope = tested.scope(request)?;
        let processes_min = scope.of_etcd.iter().map(|name| name.processes_min());
        Ok(Resolved {
            request: request.clone(),
            processes: processes_min.fold(request.concurrency(tested.members()), usize::max),
            scope,
            faults,
            is_rough: request.faults.rough.is_some(),
            tables: request.tables(None)?,
        })
    }

    /// All rounds of a search together.
    pub fn of_search(request: &Request, tested: &dyn StoreKind, space: &Space) -> Result<Resolved, Failure> {
        let names: Vec<&str> = space.workloads.iter().map(|workload| &*workload.name).collect();
        let request = request.with(|all| all.load.workload = Some(names.join(",")));
        Ok(Resolved { is_rough: true, ..Resolved::of_run(&request, tested, space.faults.clone())? })
    }

    /// Returns the notes on flags and keys.
    pub fn check(self, given: &Given) -> Result<Vec<String>, Failure> {
        let mut notes = check(RULES, &self.request, given, &self)?;
        let spare = self.request.hosts.remote.hosts.iter().skip(self.scope.nodes);
        notes.extend(spare.map(|host| format!("--hosts: {host} gets no node; --nodes sets their number")));
        notes.extend(self.scope.notes);
        Ok(notes)
    }

    fn has_model(&self, is_wanted: fn(&Model) -> bool) -> bool {
        self.scope.of_protocol.iter().filter_map(|one| one.model.as_ref()).any(is_wanted)
    }

    /// The workloads that take settings.
    fn configurable(&self) -> impl Iterator<Item = WorkloadName> {
        let of_etcd = self.scope.of_etcd.iter().filter_map(|name| name.protocol_name()?.parse().ok());
        of_etcd.chain(self.scope.of_protocol.iter().filter_map(Chosen::built_in))
    }

    fn has_online_check(&self) -> bool {
        let has_check = |chosen: &Chosen| {
            let options = Options { model: chosen.levels.first().copied(), ..Options::default() };
            chosen.built_in().is_some_and(|name| name.online(&options).is_some())
        };
        self.scope.of_etcd.iter().any(|name| name.definition().online.is_some())
            || self.request.faults.rough.is_none() && self.scope.of_protocol.iter().any(has_check)
    }
}

/// Removes the inherited settings that the misleading [`RULES`] would refuse if the user typed them.
pub(crate) fn remove_misleading(request: &mut Request, scope: &Scope, faults: &FaultSet) {
    if faults.is_empty() {
        request.faults.rough = None;
        request.faults.fault_at = None;
    }
    if scope.lacks(|_| true) {
        request.guarantee.level = None;
        request.load.overrides = None;
    }
}

const RULES: &[Rule] = &[
    Rule::harmless("--latency")
        // Maelstrom also delays the messages to its services.
        .when(|run| {
            run.scope.nodes == 1
                && !run.request.network.latency().is_zero()
                && !run.request.maelstrom.is_strict
        })
        .because("it delays messages between nodes, and there is one node; use more, or leave it out"),
    Rule::harmless("--loss")
        .when(|run| run.scope.nodes == 1 && run.request.network.loss > 0)
        .because("it drops messages between nodes, and there is one node; use more, or leave it out"),
    Rule::harmless("--duplication")
        .when(|run| run.scope.nodes == 1 && run.request.network.duplication > 0)
        .because("it repeats messages between nodes, and there is one node; use more, or leave it out"),
    Rule::misleading("--rough --fault-at")
        .when(|run| run.faults.is_empty())
        .because("the run has no faults; name some with --faults"),
    Rule::harmless("--fault-time --nemesis-interval")
        .when(|run| run.faults.is_empty())
        .because("the run has no faults; name some with --faults"),
    Rule::harmless("--overlap")
        .when(|run| {
            run.request.overlap() > 1 && run.faults.families().len() < if run.is_rough { 1 } else { 2 }
        })
        .because("only faults of different families overlap; name more with --faults"),
    Rule::harmless("--data-folder")
        .when(|run| {
            let uses_folder = |need: &Need| [Need::DataFiles, Need::Syscalls].contains(need);
            !run.request.has_steps()
                && !run
                    .faults
                    .iter()
                    .any(|fault| fault.needs_disks() || fault.needs().iter().any(uses_folder))
        })
        .because("the run has no faults of disks, files or system calls; name some with --faults"),
    Rule::harmless("--impatient")
        .when(|run| run.processes < 3)
        .because("it is for every third client process; use --concurrency 3 or more"),
    Rule::harmless("--txn-revisions --txn-rewrites")
        .when(|run| !run.scope.of_etcd.contains(&EtcdWorkload::Kv))
        .because("it is for the workload `kv`"),
    Rule::harmless("--value-padding")
        .when(|run| run.scope.of_etcd == [EtcdWorkload::Api].into())
        .because("the workload `api` chooses its own sizes"),
    Rule::harmless("--allow-compaction")
        .when(|run| {
            !run.request.running.endpoints.is_empty()
                && run.scope.of_etcd.is_disjoint(&[EtcdWorkload::Watch, EtcdWorkload::Api].into())
        })
        .because("only the workloads `watch` and `api` compact"),
    Rule::impossible("--model")
        .when(|run| run.scope.of_etcd.len() + run.scope.of_protocol.len() > 1)
        .because(
            "a model judges one workload; name it with --workload. A model's own requests need \
             a program or an adapter",
        ),
    Rule::impossible("--generator")
        .when(|run| !run.scope.lacks(|_| true))
        .because("a built-in workload has its own requests; leave it out"),
    Rule::misleading("--level --load")
        .when(|run| run.scope.lacks(|_| true))
        .because("a model has its own guarantee, and takes `settings` from its table; leave it out"),
    Rule::impossible("--level")
        .when(|run| run.request.guarantee.model.is_some() && run.has_model(Model::replaces_checks))
        .because("--model replaces the checks that have levels; add --keep-checks"),
    Rule::harmless("--level --consistency-models")
        .when(|run| {
            run.has_model(Model::replaces_checks)
                && !run.scope.of_protocol.iter().any(Chosen::has_built_in_checks)
        })
        .because("a model replaces the checks that have levels; add --keep-checks"),
    Rule::harmless("--keep-checks")
        .when(|run| {
            let judges_etcd = !run.scope.of_etcd.is_empty() && run.request.guarantee.model.is_some();
            !judges_etcd && !run.has_model(Model::keeps_checks)
        })
        .because("no model replaces checks of this workload; name both, with --model and --workload"),
    Rule::harmless("--no-online")
        .when(|run| !run.has_online_check())
        .because("these workloads are checked only after the load"),
    Rule::harmless("--level")
        .when(|run| {
            run.scope.lacks(WorkloadName::takes_level)
                && run.scope.of_protocol.iter().all(|one| one.levels.is_empty())
        })
        .because("it is for `lin-kv`, transactions, sets, counters and `bank`"),
    Rule::harmless("--consistency-models --max-txn-length")
        .when(|run| run.scope.lacks(WorkloadName::has_levels))
        .because("it is for the workloads `txn-list-append` and `txn-rw-register`"),
    Rule::harmless("--key-count --max-writes-per-key")
        .when(|run| run.scope.lacks(|name| name.has_levels() || name == WorkloadName::Kafka))
        .because("it is for transactions and `kafka`; other workloads take --load"),
    Rule::harmless("--topology")
        .when(|run| run.scope.lacks(|name| name == WorkloadName::Broadcast))
        .because("it is for the workload `broadcast`"),
    Rule::harmless("--load")
        .when(|run| {
            let is_unused = |setting| !run.configurable().any(|name| name.settings().contains(&setting));
            !run.scope.of_etcd.is_empty() && run.request.overrides().names().any(is_unused)
        })
        .because("it has a setting that the chosen workloads lack; only the others apply"),
    Rule::harmless("--workload-file")
        .when(|run| {
            let names = run.configurable().map(WorkloadName::name);
            !names
                .chain(run.scope.of_protocol.iter().map(Chosen::name))
                .any(|name| run.tables.names().contains(&name))
        })
        .because("the file has no table for the chosen workloads, so they have their defaults"),
];
