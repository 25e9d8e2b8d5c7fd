//! Finds the flags of `assay bench` that would have no effect, and refuses them or says so.

use super::args::{BenchArgs, ClientArg, Suite};
use external::Model;
use load::{Action, Adapters, Kind, Workload};
use run::failure::Failure;
use run::request;
use run::request::{Cluster, On};
use std::collections::BTreeMap;
use std::io::IsTerminal;

/// A condition, the flags that have no effect if it holds, and the reason.
type Rule = (bool, &'static str, &'static str);

/// The reason for each flag, by its name without dashes.
type Reasons<'a> = BTreeMap<&'a str, &'static str>;

const FIXED: &str = "a --suite has fixed settings; leave it out";

fn has(flags: &str, flag: &str) -> bool {
    flags.split(' ').any(|other| other == flag)
}

impl BenchArgs {
    /// The checked arguments, with a note in place of each flag that has no effect.
    pub(crate) fn in_effect(&self) -> Result<BenchArgs, Failure> {
        self.bounds()?;
        let mut args = self.clone();
        for (flag, why) in self.unused_flags()? {
            args.notes.push(format!("--{flag} has no effect: {why}"));
            // These would get in the way. Nothing acts on the others.
            match flag {
                "tui" => args.tui = false,
                "target-leader" => args.target_leader = false,
                "faults" => args.run.faults.names = None,
                "latency" => args.network.latency = None,
                _ => {}
            }
        }
        if args.run.series.on.is_some() {
            args.refuse_for_workers(&args.workload()?)?;
        }
        Ok(args)
    }

    fn unused_flags(&self) -> Result<Reasons<'_>, Failure> {
        self.refuse(&[(self.suite.is_some(), "on hosts model workload-file", FIXED)])?;
        let (used, why) = match self.suite {
            Some(Suite::Etcd | Suite::Large) => ("suite format etcd-bin out", FIXED),
            None if self.workload_name() == "list" => ("workload", "--workload list only prints the names"),
            None => {
                self.refuse(&self.refusals_of_store()?)?;
                let workload = self.workload()?;
                self.refuse(&self.refusals_of_load(&workload))?;
                return Ok(self.matching(&[self.notes_of_store()?, self.notes_of_load(&workload)].concat()));
            }
        };
        Ok(self.given.names().filter(|flag| !has(used, flag)).map(|flag| (flag, why)).collect())
    }

    fn matching(&self, rules: &[Rule]) -> Reasons<'_> {
        let reason =
            |flag| rules.iter().find(|(holds, flags, _)| *holds && has(flags, flag)).map(|(.., why)| *why);
        self.given.names().filter_map(|flag| Some((flag, reason(flag)?))).collect()
    }

    /// Only for command lines that no release has accepted.
    fn refuse(&self, rules: &[Rule]) -> Result<(), Failure> {
        match self.matching(rules).pop_first() {
            Some((flag, why)) => Err(Failure::Usage(format!("--{flag} does not apply: {why}"))),
            None => Ok(()),
        }
    }

    fn any_store(&self, has: fn(&request::Store) -> bool) -> Result<bool, Failure> {
        Ok(self.second_store()?.iter().chain([&self.store]).any(has))
    }

    fn refusals_of_store(&self) -> Result<Vec<Rule>, Failure> {
        let adapters = self.has_adapters();
        let systems = self.systems_with_etcd_api()?;
        let is_remote = self.remote.is_named(self.run.hosts.cluster);
        let starts_server = systems.iter().any(|text| !text.starts_with("endpoints:"));
        let places_server =
            self.run.hosts.cluster != Cluster::Auto && !self.any_store(request::Store::has_system_file)?;
        let is_running = !self.run.running.endpoints.is_empty();
        Ok(vec![
            (
                is_running && !self.store.has_system_file(),
                "store program compose-file",
                "--endpoints needs etcd's API, a --system-file or a ready store; leave one of them out",
            ),
            (
                self.http.url.is_some() && !self.vs.as_ref().is_some_and(|other| other.starts_with("url:")),
                "vs",
                "only a URL takes the same request; write --vs url:URL",
            ),
            (
                self.store.program.is_some() && !systems.is_empty(),
                "latency",
                "only the program would get it, and both systems need the same; measure each alone",
            ),
            (adapters && self.check.is_none(), "level", "it belongs to --check"),
            (
                self.first_system().starts_with("endpoints:"),
                "faults",
                "it needs a store that the benchmark starts",
            ),
            (
                is_remote && !self.starts_store(),
                "cluster hosts",
                "the store is already running; leave it out",
            ),
            (
                is_remote && adapters,
                "cluster hosts",
                "a benchmark starts only etcd and Assay's server on other machines; leave it out",
            ),
            (
                places_server && (!starts_server || self.run.hosts.cluster == Cluster::Compose),
                "cluster",
                "it is for a --system-file, or for etcd and Assay's server outside of compose",
            ),
            (
                places_server && self.run.hosts.cluster == Cluster::Netns && self.needs_own_network()?,
                "cluster",
                "network namespaces would hide --endpoints, --metrics and containers; use local",
            ),
            (!self.store.compose_file.is_empty(), "nodes", "--nodes-from names the nodes; leave it out"),
            (adapters, "target-leader txn-ops", "it needs etcd's API; leave it out"),
            (adapters, "prefix key-size", "the keys of adapters are integers; leave it out"),
            (adapters && self.client == ClientArg::Tonic, "client", "an adapter has one pipe; leave it out"),
            (
                adapters && self.threads > 1 && !self.has_drivers(),
                "threads",
                "an adapter has one pipe; leave it out",
            ),
            (
                self.threads > 1 && self.own_workload().is_some(),
                "threads",
                "this workload has one thread; leave it out",
            ),
            (
                self.own_workload().is_some() && !systems.is_empty(),
                "vs",
                "only adapters know this workload; choose a load such as --workload put",
            ),
        ])
    }

    fn refusals_of_load(&self, workload: &Workload) -> Vec<Rule> {
        let own = self.own_workload();
        let is_recorded = |action| {
            matches!(action, Action::Put | Action::Get | Action::GetSerializable | Action::ReadModifyWrite)
        };
        let model = own.as_ref().and_then(|own| own.model.as_ref());
        let ignores_model = self.check.is_none() && own.as_ref().is_none_or(|own| own.built_in().is_some());
        vec![
            (ignores_model, "model", "it belongs to --check"),
            (
                self.guarantee.model.is_some() && !self.guarantee.keep_checks,
                "level",
                "--model replaces the checks that have levels; add --keep-checks",
            ),
            (self.check.is_none(), "keep-checks", "it belongs to --check"),
            (own.is_none(), "generator", "it is for the workloads of adapters; name one with --workload"),
            (
                own.is_some(),
                "keys key-distribution value-size compressible preload",
                "set it in a --workload-file",
            ),
            (
                own.is_some() && model.is_none_or(Model::keeps_built_in)
                    || workload.kind != Kind::Calls
                    || !workload.mix.0.iter().all(|(action, _)| is_recorded(*action)),
                "check",
                "only loads of put, get, get-serializable and rmw have built-in checks here, such as ycsb-a; check others \
                 with `assay run`, or with a --model alone",
            ),
        ]
    }

    fn notes_of_store(&self) -> Result<Vec<Rule>, Failure> {
        let systems = self.systems_with_etcd_api()?;
        let has_running = systems.iter().any(|text| text.starts_with("endpoints:"));
        let has_tls = systems.iter().any(|text| text.contains("https://"));
        let has_ssh = !self.remote.hosts.is_empty() || matches!(self.run.series.on, Some(On::Ssh(_)));
        let in_pods = self.run.hosts.cluster == Cluster::Kubernetes;
        let has_pods = in_pods || matches!(self.run.series.on, Some(On::Kubernetes(_)));
        let lacks_faults = self.run.faults.names.as_deref().is_none_or(|names| names == "none");
        Ok(vec![
            (!self.has_adapters(), "level", "it belongs to --check of a program or an adapter"),
            (self.vs.is_none(), "rounds fail-on-regression fail-on-undecided", "it belongs to --vs"),
            (lacks_faults, "fault-time", "it belongs to --faults"),
            (!std::io::stderr().is_terminal(), "tui", "standard error is not a terminal"),
            (!systems.iter().any(|text| text == "etcd"), "etcd-bin", "it belongs to --store etcd; add that"),
            (
                !has_running && self.run.running.endpoints.is_empty(),
                "user keep-keys",
                "it belongs to --endpoints",
            ),
            (
                !has_running
                    && self.run.running.endpoints.is_empty()
                    && !self.any_store(|flags| flags.program.is_some())?,
                "quota",
                "it belongs to --endpoints or --program",
            ),
            (
                !has_tls && (self.run.running.endpoints.is_empty() || !self.has_drivers()),
                "cacert cert key insecure-skip-tls-verify",
                "no endpoint begins with https://",
            ),
            (has_running, "faults", "the running store cannot get them, and both stores need the same"),
            (!self.starts_store(), "nodes", "the store is already running"),
            (
                self.run.hosts.cluster == Cluster::Netns,
                "metrics",
                "network namespaces hide it; use --cluster local",
            ),
            (
                self.delays_servers()
                    && (self.remote.is_named(self.run.hosts.cluster) || self.needs_own_network()?),
                "latency",
                "it needs network namespaces, which exclude --endpoints, --metrics, containers and other hosts",
            ),
            (!has_ssh, "ssh-config", "it belongs to --hosts or --on ssh"),
            (!has_pods, "context image", "it belongs to --cluster kubernetes or --on kubernetes"),
            (
                !self.remote.is_named(self.run.hosts.cluster),
                "allow-open-ports",
                "it belongs to --hosts or --cluster kubernetes",
            ),
            (!in_pods, "storage-class", "it belongs to --cluster kubernetes"),
            (
                self.store.compose_file.is_empty(),
                "nodes-from targets adapter data-folder",
                "it belongs to --compose-file",
            ),
            (
                !self.store.has_compose_files(),
                "allow-outside",
                "it belongs to the services of a compose file",
            ),
            (!self.store.speaks_protocol(), "env", "it belongs to --program, --system-file or a ready store"),
            (
                !self.any_store(|flags| flags.program.is_some())?,
                "loss duplication",
                "it belongs to --program",
            ),
            (
                self.run.given_nodes() == Some(1) && !self.has_adapters(),
                "latency",
                "a single node has no links; raise --nodes",
            ),
            (systems.is_empty(), "watch compact-every", "it needs etcd's API"),
            (
                self.has_drivers(),
                "connections",
                "a driver has one for each of --clients, or up to --in-flight",
            ),
            (self.has_drivers(), "client", "it needs etcd's API"),
            (systems.is_empty(), "connections client", "an adapter has one pipe"),
        ])
    }

    fn notes_of_load(&self, workload: &Workload) -> Vec<Rule> {
        let any = |is: fn(Action) -> bool| workload.mix.0.iter().any(|(action, _)| is(*action));
        let is_own = self.own_workload().is_some();
        let has_streams = matches!(workload.kind, Kind::KeepAlive | Kind::Replay { .. });
        let has_values = workload.preload
            || self.check.is_some()
            || any(|action| action.writes() && action != Action::Delete);
        let draws_keys = any(|action| !matches!(action, Action::Insert | Action::List | Action::Count));
        let has_no_keys = workload.kind == Kind::KeepAlive && !workload.preload;
        let has_integers = self.has_adapters() && workload.values.max() <= Adapters::INTEGER_BYTES;
        let is_closed = self.clients.is_some();
        vec![
            (is_closed, "arrivals in-flight", "it belongs to --rate, and --clients is a closed loop"),
            (self.connections < self.threads, "connections", "each of --threads needs one; raise it"),
            (!is_own, "workload-file", "it is for the workloads of adapters; name one with --workload"),
            (
                workload.kind == Kind::Store,
                "store system endpoints nodes cluster hosts vs faults activities latency deadline connections in-flight client target-leader preload",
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
