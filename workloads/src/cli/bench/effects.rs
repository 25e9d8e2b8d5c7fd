//! Refuses the flags of `assay bench` that would have no effect.

use super::args::{BenchArgs, ClientArg, Suite};
use crate::{
    cli::{ClusterArg, Failure, run::ProgramArgs},
    load::{Action, Adapters, Kind, Workload},
    workers::On,
};
use std::io::IsTerminal;

/// A condition, the flags that have no effect if it holds, and the reason.
type Rule = (bool, &'static str, &'static str);

impl BenchArgs {
    pub(super) fn refuse_flags_without_effect(&self) -> Result<(), Failure> {
        let has = |flags: &str, flag: &str| flags.split(' ').any(|other| other == flag);
        let refuse = |flag: &str, why: &str| Err(Failure::Usage(format!("--{flag} does not apply: {why}")));
        let fixed = "a --suite has fixed settings";
        let only = match self.suite {
            Some(Suite::Generator) => Some(("suite format etcd-client", fixed)),
            Some(Suite::Etcd | Suite::Large) => Some(("suite format etcd-bin out", fixed)),
            None => (self.workload_name() == "list")
                .then_some(("workload", "--workload list only prints the names")),
        };
        if let Some((flags, why)) = only {
            let other = self.given.names().find(|flag| !has(flags, flag));
            return other.map_or(Ok(()), |flag| refuse(flag, why));
        }
        let rules = [self.rules_of_store()?, self.rules_of_load(&self.workload()?)].concat();
        for (_, flags, why) in rules.iter().filter(|(holds, ..)| *holds) {
            if let Some(flag) = self.given.names().find(|flag| has(flags, flag)) {
                return refuse(flag, why);
            }
        }
        Ok(())
    }

    fn rules_of_store(&self) -> Result<Vec<Rule>, Failure> {
        let second = self.second_flags()?;
        let any = |has: fn(&ProgramArgs) -> bool| second.iter().chain([&self.of_program]).any(has);
        let adapters = self.has_adapters();
        let systems = self.systems_with_etcd_api()?;
        let (running, started): (Vec<_>, Vec<_>) =
            systems.iter().partition(|text| text.starts_with("endpoints:"));
        let has_tls = running.iter().any(|text| text.contains("https://"));
        let has_compose = !self.of_program.compose_file.is_empty();
        let has_ssh = !self.remote.hosts.is_empty() || matches!(self.of_workers.on, Some(On::Ssh(_)));
        let in_pods = self.cluster == ClusterArg::Kubernetes;
        let has_pods = in_pods || matches!(self.of_workers.on, Some(On::Kubernetes(_)));
        let is_remote = self.remote.is_named(self.cluster);
        let takes_cluster =
            any(ProgramArgs::has_system_file) || !started.is_empty() && self.cluster != ClusterArg::Compose;
        let lacks_faults = self.faults.as_deref().is_none_or(|names| names == "none");
        let has_no_subject = self.of_program.subject().is_none();
        let ignores_client = systems.is_empty() || adapters && self.client == ClientArg::Tonic;
        Ok(vec![
            (
                self.check.is_none() || has_no_subject,
                "level",
                "it belongs to --check of a program or an adapter",
            ),
            (true, "etcd-client", "it belongs to --suite generator"),
            (self.vs.is_none(), "rounds fail-on-regression fail-on-undecided", "it belongs to --vs"),
            (lacks_faults, "fault-time", "it belongs to --faults"),
            (!std::io::stderr().is_terminal(), "tui", "standard error is not a terminal"),
            (!systems.iter().any(|text| text == "etcd"), "etcd-bin", "it belongs to --store etcd; add that"),
            (running.is_empty(), "user keep-keys", "it belongs to --endpoints"),
            (!has_tls, "cacert cert key insecure-skip-tls-verify", "no endpoint begins with https://"),
            (!running.is_empty(), "faults latency", "it needs a store that the benchmark starts"),
            (!self.starts_store(), "nodes cluster hosts", "the store is already running"),
            (
                is_remote && adapters,
                "cluster hosts",
                "a benchmark starts only etcd and Assay's server on other machines",
            ),
            (
                !takes_cluster,
                "cluster",
                "it is for a --system-file, or for etcd and Assay's server outside of compose",
            ),
            (
                self.cluster == ClusterArg::Netns && self.needs_own_network()?,
                "cluster",
                "network namespaces would hide --endpoints, --metrics and containers; use local",
            ),
            (
                self.delays_servers() && (is_remote || self.needs_own_network()?),
                "latency",
                "it needs network namespaces, which exclude --metrics, containers and other hosts",
            ),
            (!has_ssh, "ssh-config", "it belongs to --hosts or --on ssh"),
            (!has_pods, "context image", "it belongs to --cluster kubernetes or --on kubernetes"),
            (!in_pods, "storage-class", "it belongs to --cluster kubernetes"),
            (!has_compose, "nodes-from targets adapter data-folder", "it belongs to --compose-file"),
            (has_compose, "nodes", "--nodes-from names the nodes"),
            (has_no_subject, "env", "it belongs to --program, --system-file or a ready store"),
            (!any(|flags| flags.program.is_some()), "loss duplication", "it belongs to --program"),
            (self.nodes == Some(1) && !adapters, "latency", "a single node has no links; raise --nodes"),
            (adapters, "target-leader txn-ops", "it needs etcd's API"),
            (adapters, "prefix key-size", "the keys of adapters are integers"),
            (systems.is_empty(), "watch compact-every", "it needs etcd's API"),
            (systems.is_empty(), "connections", "an adapter has one pipe"),
            (ignores_client, "client", "an adapter has one pipe"),
            (adapters && self.threads > 1, "threads", "an adapter has one pipe"),
            (
                self.own_workload().is_some() && !systems.is_empty(),
                "vs",
                "only adapters know this workload; choose a load such as --workload put",
            ),
        ])
    }

    fn rules_of_load(&self, workload: &Workload) -> Vec<Rule> {
        let any = |is: fn(Action) -> bool| workload.mix.0.iter().any(|(action, _)| is(*action));
        let is_own = self.own_workload().is_some();
        let has_streams = matches!(workload.kind, Kind::KeepAlive | Kind::Replay { .. });
        let has_values = workload.preload
            || self.check.is_some()
            || any(|action| action.writes() && action != Action::Delete);
        let draws_keys = any(|action| !matches!(action, Action::Insert | Action::List | Action::Count));
        let is_unchecked = |action| {
            !matches!(action, Action::Put | Action::Get | Action::GetSerializable | Action::ReadModifyWrite)
        };
        let ignores_model =
            self.check.is_none() && self.own_workload().is_none_or(|own| own.built_in().is_some());
        let has_no_keys = workload.kind == Kind::KeepAlive && !workload.preload;
        let has_integers = self.has_adapters() && workload.values.max() <= Adapters::INTEGER_BYTES;
        let is_closed = self.clients.is_some();
        vec![
            (is_closed, "arrivals in-flight", "it belongs to --rate, and --clients is a closed loop"),
            (self.connections < self.threads, "connections", "each of --threads needs one; raise it"),
            (ignores_model, "model", "it belongs to --check"),
            (
                !is_own,
                "workload-file generator",
                "it is for the workloads of adapters; name one with --workload",
            ),
            (is_own, "keys key-distribution value-size compressible preload", "set it in a --workload-file"),
            (
                self.own_workload().is_some_and(|own| own.model.is_none())
                    || workload.kind != Kind::Calls
                    || any(is_unchecked),
                "check",
                "only loads of put, get, get-serializable and rmw are recorded, such as ycsb-a, and those with a --model; check others with `assay run`",
            ),
            (
                workload.kind == Kind::Store,
                "store system endpoints nodes cluster hosts vs faults latency deadline connections in-flight client target-leader",
                "this workload has no server",
            ),
            (has_streams && self.threads > 1, "threads", "streams use tonic on one thread"),
            (has_streams, "client", "streams always use tonic"),
            (has_streams || !draws_keys, "key-distribution", "this workload draws no keys"),
            (has_streams && !workload.preload, "keys compressible", "this workload draws no keys or values"),
            (has_no_keys, "key-size prefix value-size", "this workload has no keys"),
            (!has_values, "value-size compressible", "this workload writes no values"),
            (!any(|action| action == Action::TxnPut), "txn-ops", "this workload has no txn-put"),
            (has_integers, "compressible", "the values are integers; raise --value-size"),
        ]
    }
}
