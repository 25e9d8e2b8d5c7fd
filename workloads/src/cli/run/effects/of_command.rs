//! The rules that follow from the command line alone. They are checked before any host is contacted.

use super::rule::{
    Rule,
    Severity::{Harmless, Impossible, Misleading},
    check,
};
use crate::{
    cli::{
        ClusterArg, Failure, Format,
        run::args::{Profile, RunArgs, SystemArg},
        settings::Settings,
    },
    workers::On,
};
use checker::isolation::levels::STRONGEST;

/// Returns the notes on the flags of `run` or `test`.
pub(in crate::cli::run) fn check_command(args: &RunArgs) -> Result<Vec<String>, Failure> {
    Ok([check(STORE, args, args)?, check(HOSTS, args, args)?, check(OTHER_FLAGS, args, args)?].concat())
}

pub(in crate::cli::run) fn check_search(args: &RunArgs) -> Result<Vec<String>, Failure> {
    Ok([check(SEARCH, args, args)?, check_command(args)?].concat())
}

fn speaks_protocol(args: &RunArgs) -> bool {
    args.of_program.subject().is_some()
}

/// Whether the nodes are the user's own containers.
fn brings_hosts(args: &RunArgs) -> bool {
    !args.of_program.compose_file.is_empty() || args.pods.statefulset.is_some()
}

fn chooses_hosts(args: &RunArgs) -> bool {
    !speaks_protocol(args) || args.of_program.has_system_file()
}

fn uses_kubernetes(args: &RunArgs) -> bool {
    args.cluster == ClusterArg::Kubernetes
        || args.pods.statefulset.is_some()
        || matches!(args.of_workers.on, Some(On::Kubernetes(_)))
}

const STORE: &[Rule<RunArgs>] = &[
    Rule {
        flags: "--system",
        severity: Impossible,
        when: |args| speaks_protocol(args) && args.server() != SystemArg::Assay,
        text: "another flag names the store; leave out one of them",
    },
    Rule {
        flags: "--store",
        severity: Misleading,
        when: |args| args.server_of_store().is_some_and(|named| named != args.server()),
        text: "--system names another store; leave out one of them",
    },
    Rule {
        flags: "--env --consistency-models --nemesis-interval --topology --key-count \
                --max-txn-length --max-writes-per-key",
        severity: Impossible,
        when: |args| !speaks_protocol(args),
        text: "it is for programs and stores behind adapters; leave it out",
    },
    Rule {
        flags: "--endpoints",
        severity: Impossible,
        when: |args| !chooses_hosts(args) || args.server_of_store().is_some(),
        text: "it goes with a ready --store or a --system-file, or alone for etcd's API",
    },
    Rule {
        flags: "--cacert --cert --key --insecure-skip-tls-verify --allow-compaction",
        severity: Impossible,
        when: |args| speaks_protocol(args) && !args.endpoints.is_empty(),
        text: "only etcd's API has compaction, and TLS by --cacert, --cert and --key; leave it out",
    },
    Rule {
        flags: "--etcd-bin",
        severity: Impossible,
        when: speaks_protocol,
        text: "another flag names the store; leave out one of them",
    },
    Rule {
        flags: "--txn-revisions --txn-rewrites --value-padding --auth",
        severity: Impossible,
        when: speaks_protocol,
        text: "it is for stores with etcd's API; leave it out",
    },
    Rule {
        flags: "--profile",
        severity: Impossible,
        when: |args| speaks_protocol(args) && args.profile == Some(Profile::Regression),
        text: "`regression` is for stores with etcd's API; use `smoke` or `soak`",
    },
    Rule {
        flags: "--settings",
        severity: Impossible,
        when: |args| speaks_protocol(args) && args.settings != Settings::Default,
        text: "it is for etcd and Assay's server; set the variables of other stores with --env",
    },
    Rule {
        flags: "--settings",
        severity: Misleading,
        when: |args| !args.endpoints.is_empty() && matches!(args.settings, Settings::Named(..)),
        text: "a running store keeps its settings; change them there",
    },
    Rule {
        flags: "--settings",
        severity: Harmless,
        when: |args| !args.endpoints.is_empty() && args.settings == Settings::Swarm,
        text: "a running store keeps its settings, so only the load is drawn",
    },
    Rule {
        flags: "--settings",
        severity: Misleading,
        when: |args| args.server() == SystemArg::Assay && args.settings.needs_etcd(),
        text: "only etcd has batch sizes, batch-interval and pre-vote=false; use --store etcd",
    },
    Rule {
        flags: "--upgrade-from",
        severity: Impossible,
        when: speaks_protocol,
        text: "it is for etcd and Assay's server; use [upgrade] in a system file",
    },
    Rule {
        flags: "--trace --plant",
        severity: Impossible,
        when: |args| speaks_protocol(args) || args.server() != SystemArg::Assay,
        text: "it is for Assay's own server; leave it out",
    },
    Rule {
        flags: "--trace",
        severity: Harmless,
        when: |args| !args.endpoints.is_empty(),
        text: "the run does not start the servers; give the flag to each of them",
    },
    Rule {
        flags: "--level",
        severity: Misleading,
        when: |args| !speaks_protocol(args) && args.of_program.level != Some(STRONGEST),
        text: "etcd's API promises strict serializability; use `assay check --level` on the history",
    },
    Rule {
        flags: "--level",
        severity: Harmless,
        when: |args| !speaks_protocol(args) && args.of_program.level == Some(STRONGEST),
        text: "etcd's API is always checked against that level",
    },
    Rule {
        flags: "--arg",
        severity: Misleading,
        when: |args| args.of_program.program.is_none(),
        text: "only a --program takes arguments; put them into the command that starts the store",
    },
    Rule {
        flags: "--log-net-send --log-net-recv --log-stderr",
        severity: Harmless,
        when: |args| args.of_program.program.is_none(),
        text: "it is for a --program; the logs of servers are in nodes/ of the run's folder",
    },
    Rule {
        flags: "--nodes-from --targets --data-folder",
        severity: Misleading,
        when: |args| args.of_program.compose_file.is_empty(),
        text: "it is for the services of a --compose-file; leave it out",
    },
    Rule {
        flags: "--adapter",
        severity: Misleading,
        when: |args| !brings_hosts(args),
        text: "it is for a --compose-file or a --statefulset; a system file has the key `adapter`",
    },
    Rule {
        flags: "--namespace --container --ports --dry-run",
        severity: Impossible,
        when: |args| args.pods.statefulset.is_none(),
        text: "it is for a --statefulset; leave it out",
    },
    Rule {
        flags: "--user --cacert --cert --key --insecure-skip-tls-verify --keep-keys --allow-compaction",
        severity: Harmless,
        when: |args| args.endpoints.is_empty(),
        text: "it is only for --endpoints",
    },
    Rule {
        flags: "--cacert --cert --key --insecure-skip-tls-verify",
        severity: Harmless,
        when: |args| {
            !args.endpoints.is_empty() && !args.endpoints.iter().any(|url| url.starts_with("https://"))
        },
        text: "no endpoint uses TLS; write https:// in --endpoints",
    },
];

const HOSTS: &[Rule<RunArgs>] = &[
    Rule {
        flags: "--virtual-time",
        severity: Impossible,
        when: |args| {
            brings_hosts(args)
                || args.cluster == ClusterArg::Compose
                || args.remote.is_named(args.cluster)
                || !args.endpoints.is_empty()
        },
        text: "it needs processes that the run starts on this machine, not containers or other hosts",
    },
    Rule {
        flags: "--virtual-time",
        severity: Impossible,
        when: |_| !cfg!(target_arch = "x86_64"),
        text: "it needs an x86-64 processor; leave it out",
    },
    Rule {
        flags: "--cluster",
        severity: Impossible,
        when: |args| !chooses_hosts(args) && args.cluster != ClusterArg::Auto,
        text: "Assay cannot place these nodes; leave it out, or describe the store in a system file",
    },
    Rule {
        flags: "--hosts",
        severity: Impossible,
        when: |args| !chooses_hosts(args),
        text: "Assay cannot place these nodes; leave it out, or describe the store in a system file",
    },
    Rule {
        flags: "--nodes --node-count",
        severity: Impossible,
        when: brings_hosts,
        text: "each container is a node; change --nodes-from, or the number of replicas",
    },
    Rule {
        flags: "--node --nodes-file",
        severity: Impossible,
        when: |args| args.of_program.program.is_none(),
        text: "only the nodes of a --program take names; give --nodes a number",
    },
    Rule {
        flags: "--node --nodes-file",
        severity: Harmless,
        when: |args| args.maelstrom.node_count.is_some(),
        text: "--node-count names the nodes",
    },
    Rule {
        flags: "--ssh-config",
        severity: Misleading,
        when: |args| args.remote.hosts.is_empty() && !matches!(args.of_workers.on, Some(On::Ssh(_))),
        text: "the run uses no SSH host; name some with --hosts, or leave it out",
    },
    Rule {
        flags: "--context",
        severity: Misleading,
        when: |args| !uses_kubernetes(args),
        text: "the run has no pods; add --cluster kubernetes, or leave it out",
    },
    Rule {
        flags: "--image",
        severity: Misleading,
        when: |args| !uses_kubernetes(args),
        text: "the run has no pods; add --cluster kubernetes, or set `image` in a system file",
    },
    Rule {
        flags: "--storage-class",
        severity: Misleading,
        when: |args| args.cluster != ClusterArg::Kubernetes,
        text: "only --cluster kubernetes creates volumes; leave it out",
    },
    Rule {
        flags: "--trace",
        severity: Impossible,
        when: |args| args.cluster == ClusterArg::Compose || args.remote.is_named(args.cluster),
        text: "only processes of this machine write traces; use --cluster netns or local",
    },
    Rule {
        flags: "--upgrade-from",
        severity: Impossible,
        when: |args| args.cluster == ClusterArg::Compose,
        text: "containers keep their image; use --cluster netns or local",
    },
    Rule {
        flags: "--username --no-ssh",
        severity: Harmless,
        when: |_| true,
        text: "as in Maelstrom, Jepsen's flags for hosts and logs are only accepted",
    },
];

const OTHER_FLAGS: &[Rule<RunArgs>] = &[
    Rule {
        flags: "--keep-cluster",
        severity: Impossible,
        when: |args| {
            !chooses_hosts(args)
                || !args.endpoints.is_empty()
                || !speaks_protocol(args) && args.cluster == ClusterArg::Compose
        },
        text: "it is for servers that the run starts from a system file, and for etcd and Assay's server outside of compose",
    },
    Rule {
        flags: "--keep-cluster",
        severity: Impossible,
        when: |args| args.virtual_time || matches!(args.profile, Some(Profile::Soak | Profile::Regression)),
        text: "it is for a single run; add it to the --replay of a finding, or --stop-at on virtual time",
    },
    Rule {
        flags: "--schedule --stop-at",
        severity: Impossible,
        when: |args| !args.virtual_time,
        text: "it is for a run with --virtual-time",
    },
    Rule {
        flags: "--baseline",
        severity: Impossible,
        when: |args| args.virtual_time,
        text: "virtual time has no latencies to compare; leave out one of them",
    },
    Rule {
        flags: "--workload",
        severity: Misleading,
        when: |args| args.profile == Some(Profile::Regression) && args.workload != "all",
        text: "--profile regression runs every scenario as it is; leave out one of them",
    },
    Rule {
        flags: "--faults --scenario",
        severity: Misleading,
        when: |args| args.profile == Some(Profile::Regression),
        text: "--profile regression runs every scenario as it is; leave out one of them",
    },
    Rule {
        flags: "--latency-dist",
        severity: Harmless,
        when: |args| args.of_program.latency.is_zero(),
        text: "there is no delay; set one with --latency",
    },
    Rule {
        flags: "--verbose",
        severity: Harmless,
        when: |args| {
            args.format != Format::Text || matches!(args.profile, Some(Profile::Soak | Profile::Regression))
        },
        text: "it changes only the text of a single run",
    },
];

const SEARCH: &[Rule<RunArgs>] = &[
    Rule {
        flags: "--profile --scenario --replay --baseline --availability --nemesis-interval --test-count --keep-cluster",
        severity: Impossible,
        when: |_| true,
        text: "a search plans and judges its own rounds; leave it out, or use `assay run`",
    },
    Rule {
        flags: "--verbose --dry-run --log-net-send --log-net-recv --log-stderr",
        severity: Impossible,
        when: |_| true,
        text: "a search does not print its rounds; leave it out, or use `assay run`",
    },
    Rule { flags: "--must-recover", severity: Harmless, when: |_| true, text: "every round has it" },
    Rule {
        flags: "--no-online",
        severity: Harmless,
        when: |args| speaks_protocol(args) && args.faults.as_deref() != Some("none"),
        text: "rounds with faults are checked only after the load",
    },
];
