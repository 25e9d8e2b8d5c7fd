//! The rules that depend on the nodes, the workloads and the faults of a run.

use super::rule::{
    Rule,
    Severity::{Harmless, Impossible, Misleading},
    check,
};
use crate::{
    cli::{
        Failure,
        run::{
            RunArgs,
            store::{Scope, StoreUnderTest},
        },
    },
    cluster::{faults::FaultSet, testbed::Need},
    scenario::WorkloadName as EtcdWorkload,
    search::Space,
};
use checker::Options;
use program::{Chosen, Tables, WorkloadName};

/// The facts that flags, files and defaults give a command.
pub(in crate::cli::run) struct Resolved {
    args: RunArgs,
    scope: Scope,
    /// Client processes of the workload that has the most.
    processes: usize,
    faults: FaultSet,
    is_rough: bool,
    /// Those of `--workload-file`.
    tables: Tables,
}

impl Resolved {
    pub(in crate::cli::run) fn of_run(
        args: &RunArgs,
        tested: &dyn StoreUnderTest,
        faults: FaultSet,
    ) -> Result<Resolved, Failure> {
        let scope = tested.scope(args)?;
        let processes_min = scope.of_etcd.iter().map(|name| name.processes_min());
        Ok(Resolved {
            args: args.clone(),
            processes: processes_min.fold(args.concurrency(tested.members()), usize::max),
            scope,
            faults,
            is_rough: args.rough.is_some(),
            tables: args.of_program.tables(None)?,
        })
    }

    /// All rounds of a search together.
    pub(in crate::cli::run) fn of_search(
        args: &RunArgs,
        tested: &dyn StoreUnderTest,
        space: &Space,
    ) -> Result<Resolved, Failure> {
        let names: Vec<&str> = space.workloads.iter().map(|workload| &*workload.name).collect();
        let args = RunArgs { workload: names.join(","), ..args.clone() };
        Ok(Resolved { is_rough: true, ..Resolved::of_run(&args, tested, space.faults.clone())? })
    }

    /// Returns the notes on flags and keys.
    pub(in crate::cli::run) fn check(self) -> Result<Vec<String>, Failure> {
        let mut notes = check(RULES, &self.args, &self)?;
        let spare = self.args.remote.hosts.iter().skip(self.scope.nodes);
        notes.extend(spare.map(|host| format!("--hosts: {host} gets no node; --nodes sets their number")));
        notes.extend(self.scope.unused_keys);
        Ok(notes)
    }

    /// Whether the store speaks the protocol, and gets no such workload.
    fn lacks(&self, is_wanted: impl Fn(WorkloadName) -> bool) -> bool {
        self.scope.of_etcd.is_empty()
            && !self.scope.of_protocol.iter().filter_map(Chosen::built_in).any(is_wanted)
    }

    /// The workloads that take settings.
    fn configurable(&self) -> impl Iterator<Item = WorkloadName> {
        let of_etcd = self.scope.of_etcd.iter().filter_map(|name| name.protocol_name()?.parse().ok());
        of_etcd.chain(self.scope.of_protocol.iter().filter_map(Chosen::built_in))
    }

    fn has_online_check(&self) -> bool {
        let options = Options { model: self.args.of_program.level, ..Options::default() };
        self.scope.of_etcd.iter().any(|name| name.definition().online.is_some())
            || self.args.rough.is_none()
                && self
                    .scope
                    .of_protocol
                    .iter()
                    .filter_map(Chosen::built_in)
                    .any(|name| name.online(&options).is_some())
    }

    /// The inherited flags that would be refused if the user typed them. Each takes a value.
    pub(in crate::cli::run) fn unrepeatable(&self) -> Vec<&'static str> {
        let rules = RULES.iter().filter(|rule| rule.severity == Misleading && (rule.when)(self));
        rules.flat_map(|rule| rule.given(&self.args)).collect()
    }
}

const RULES: &[Rule<Resolved>] = &[
    Rule {
        flags: "--latency",
        severity: Misleading,
        // Maelstrom also delays the messages to its services.
        when: |run| {
            run.scope.nodes == 1 && !run.args.of_program.latency.is_zero() && !run.args.maelstrom.is_strict
        },
        text: "it delays messages between nodes, and there is one node; use more, or leave it out",
    },
    Rule {
        flags: "--loss",
        severity: Misleading,
        when: |run| run.scope.nodes == 1 && run.args.of_program.loss > 0,
        text: "it drops messages between nodes, and there is one node; use more, or leave it out",
    },
    Rule {
        flags: "--duplication",
        severity: Misleading,
        when: |run| run.scope.nodes == 1 && run.args.of_program.duplication > 0,
        text: "it repeats messages between nodes, and there is one node; use more, or leave it out",
    },
    Rule {
        flags: "--rough --fault-at",
        severity: Misleading,
        when: |run| run.faults.is_empty(),
        text: "the run has no faults; name some with --faults",
    },
    Rule {
        flags: "--fault-time --nemesis-interval",
        severity: Harmless,
        when: |run| run.faults.is_empty(),
        text: "the run has no faults; name some with --faults",
    },
    Rule {
        flags: "--overlap",
        severity: Harmless,
        when: |run| run.args.overlap > 1 && run.faults.families().len() < if run.is_rough { 1 } else { 2 },
        text: "only faults of different families overlap; name more with --faults",
    },
    Rule {
        flags: "--data-folder",
        severity: Harmless,
        when: |run| {
            !run.faults.iter().any(|fault| fault.needs_disks() || fault.needs().contains(&Need::DataFiles))
        },
        text: "the run has no faults of disks or files; name some with --faults",
    },
    Rule {
        flags: "--impatient",
        severity: Harmless,
        when: |run| run.processes < 3,
        text: "it is for every third client process; use --concurrency 3 or more",
    },
    Rule {
        flags: "--txn-revisions --txn-rewrites",
        severity: Harmless,
        when: |run| !run.scope.of_etcd.contains(&EtcdWorkload::Kv),
        text: "it is for the workload `kv`",
    },
    Rule {
        flags: "--value-padding",
        severity: Harmless,
        when: |run| run.scope.of_etcd == [EtcdWorkload::Api].into(),
        text: "the workload `api` chooses its own sizes",
    },
    Rule {
        flags: "--allow-compaction",
        severity: Harmless,
        when: |run| {
            !run.args.endpoints.is_empty()
                && run.scope.of_etcd.is_disjoint(&[EtcdWorkload::Watch, EtcdWorkload::Api].into())
        },
        text: "only the workloads `watch` and `api` compact",
    },
    Rule {
        flags: "--model",
        severity: Impossible,
        when: |run| run.scope.of_etcd.len() + run.scope.of_protocol.len() > 1,
        text: "a model judges one workload; name it with --workload. A model's own requests need a program or an adapter",
    },
    Rule {
        flags: "--generator",
        severity: Impossible,
        when: |run| !run.lacks(|_| true),
        text: "a built-in workload has its own requests",
    },
    Rule {
        flags: "--level --load",
        severity: Misleading,
        when: |run| run.lacks(|_| true),
        text: "a model has its own guarantee, and takes `settings` from its table",
    },
    Rule {
        flags: "--no-online",
        severity: Harmless,
        when: |run| !run.has_online_check(),
        text: "these workloads are checked only after the load",
    },
    Rule {
        flags: "--level",
        severity: Misleading,
        when: |run| run.lacks(|name| name != WorkloadName::TotalQueue),
        text: "these workloads are checked only for their eventual state; leave it out, or use `lin-kv`",
    },
    Rule {
        flags: "--level",
        severity: Harmless,
        when: |run| run.lacks(WorkloadName::takes_level),
        text: "it is for transactions, sets, counters and `bank`",
    },
    Rule {
        flags: "--consistency-models --max-txn-length",
        severity: Harmless,
        when: |run| run.lacks(WorkloadName::has_levels),
        text: "it is for the workloads `txn-list-append` and `txn-rw-register`",
    },
    Rule {
        flags: "--key-count --max-writes-per-key",
        severity: Harmless,
        when: |run| run.lacks(|name| name.has_levels() || name == WorkloadName::Kafka),
        text: "it is for transactions and `kafka`; other workloads take --load",
    },
    Rule {
        flags: "--topology",
        severity: Harmless,
        when: |run| run.lacks(|name| name == WorkloadName::Broadcast),
        text: "it is for the workload `broadcast`",
    },
    Rule {
        flags: "--load",
        severity: Harmless,
        when: |run| {
            let is_unused = |setting| !run.configurable().any(|name| name.settings().contains(&setting));
            !run.scope.of_etcd.is_empty() && run.args.maelstrom.overrides().names().any(is_unused)
        },
        text: "it has a setting that the chosen workloads lack; only the others apply",
    },
    Rule {
        flags: "--workload-file",
        severity: Harmless,
        when: |run| {
            let names = run.configurable().map(WorkloadName::name);
            !names
                .chain(run.scope.of_protocol.iter().map(Chosen::name))
                .any(|name| run.tables.names().contains(&name))
        },
        text: "the file has no table for the chosen workloads, so they have their defaults",
    },
];
