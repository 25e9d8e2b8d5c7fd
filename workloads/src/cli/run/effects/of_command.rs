//! The rules that follow from the command line alone. They are checked before any host is contacted.

use super::rule::check;
use crate::cli::run::args::{Profile, RunArgs, SystemArg};
use crate::cli::{ClusterArg, Failure, Format, settings::Settings};
use crate::workers::On;
use checker::isolation::levels::STRONGEST;

type Rule = super::rule::Rule<RunArgs>;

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

const STORE: &[Rule] = &[
    Rule::impossible("--system")
        .when(|args| speaks_protocol(args) && args.server() != SystemArg::Assay)
        .because("another flag names the store; leave out one of them"),
    Rule::misleading("--store")
        .when(|args| args.server_of_store().is_some_and(|named| named != args.server()))
        .because("--system names another store; leave out one of them"),
    Rule::impossible(
        "--env --consistency-models --nemesis-interval --topology --key-count \
         --max-txn-length --max-writes-per-key",
    )
    .when(|args| !speaks_protocol(args))
    .because("it is for programs and stores behind adapters; leave it out"),
    Rule::impossible("--endpoints")
        .when(|args| !chooses_hosts(args) || args.server_of_store().is_some())
        .because("it goes with a ready --store or a --system-file, or alone for etcd's API"),
    Rule::impossible("--cacert --cert --key --insecure-skip-tls-verify --allow-compaction")
        .when(|args| speaks_protocol(args) && !args.endpoints.is_empty())
        .because("only etcd's API has compaction, and TLS by --cacert, --cert and --key; leave it out"),
    Rule::impossible("--etcd-bin")
        .when(speaks_protocol)
        .because("another flag names the store; leave out one of them"),
    Rule::impossible("--txn-revisions --txn-rewrites --value-padding --auth")
        .when(speaks_protocol)
        .because("it is for stores with etcd's API; leave it out"),
    Rule::impossible("--profile")
        .when(|args| speaks_protocol(args) && args.profile == Some(Profile::Regression))
        .because("`regression` is for stores with etcd's API; use `smoke` or `soak`"),
    Rule::impossible("--settings")
        .when(|args| speaks_protocol(args) && args.settings != Settings::Default)
        .because("it is for etcd and Assay's server; set the variables of other stores with --env"),
    Rule::harmless("--settings")
        .when(|args| !args.endpoints.is_empty() && matches!(args.settings, Settings::Named(..)))
        .because("a running store keeps its settings; change them there"),
    Rule::harmless("--settings")
        .when(|args| !args.endpoints.is_empty() && args.settings == Settings::Swarm)
        .because("a running store keeps its settings, so only the load is drawn"),
    Rule::harmless("--settings")
        .when(|args| args.server() == SystemArg::Assay && args.settings.needs_etcd())
        .because("only etcd has batch sizes, batch-interval and pre-vote=false; use --store etcd"),
    Rule::impossible("--upgrade-from")
        .when(speaks_protocol)
        .because("it is for etcd and Assay's server; use [upgrade] in a system file"),
    Rule::impossible("--trace --plant")
        .when(|args| speaks_protocol(args) || args.server() != SystemArg::Assay)
        .because("it is for Assay's own server; leave it out"),
    Rule::harmless("--trace")
        .when(|args| !args.endpoints.is_empty())
        .because("the run does not start the servers; give the flag to each of them"),
    Rule::harmless("--level")
        .when(|args| !speaks_protocol(args) && args.of_program.level != Some(STRONGEST))
        .because("etcd's API promises strict serializability; use `assay check --level` on the history"),
    Rule::harmless("--level")
        .when(|args| !speaks_protocol(args) && args.of_program.level == Some(STRONGEST))
        .because("etcd's API is always checked against that level"),
    Rule::harmless("--arg")
        .when(|args| args.of_program.program.is_none())
        .because("only a --program takes arguments; put them into the command that starts the store"),
    Rule::harmless("--log-net-send --log-net-recv --log-stderr")
        .when(|args| args.of_program.program.is_none())
        .because("it is for a --program; the logs of servers are in nodes/ of the run's folder"),
    Rule::harmless("--nodes-from --targets --data-folder")
        .when(|args| args.of_program.compose_file.is_empty())
        .because("it is for the services of a --compose-file; leave it out"),
    Rule::harmless("--adapter")
        .when(|args| !brings_hosts(args))
        .because("it is for a --compose-file or a --statefulset; a system file has the key `adapter`"),
    Rule::impossible("--namespace --container --ports --dry-run")
        .when(|args| args.pods.statefulset.is_none())
        .because("it is for a --statefulset; leave it out"),
    Rule::harmless("--user --cacert --cert --key --insecure-skip-tls-verify --keep-keys --allow-compaction")
        .when(|args| args.endpoints.is_empty())
        .because("it is only for --endpoints"),
    Rule::harmless("--cacert --cert --key --insecure-skip-tls-verify")
        .when(|args| {
            !args.endpoints.is_empty() && !args.endpoints.iter().any(|url| url.starts_with("https://"))
        })
        .because("no endpoint uses TLS; write https:// in --endpoints"),
];

const HOSTS: &[Rule] = &[
    Rule::impossible("--virtual-time")
        .when(|args| {
            brings_hosts(args)
                || args.cluster == ClusterArg::Compose
                || args.remote.is_named(args.cluster)
                || !args.endpoints.is_empty()
        })
        .because(
            "it needs processes that the run starts on this machine, not containers or other hosts; \
             leave it out",
        ),
    Rule::impossible("--virtual-time")
        .when(|_| !cfg!(target_arch = "x86_64"))
        .because("it needs an x86-64 processor; leave it out"),
    Rule::impossible("--cluster")
        .when(|args| !chooses_hosts(args) && args.cluster != ClusterArg::Auto)
        .because("Assay cannot place these nodes; leave it out, or describe the store in a system file"),
    Rule::impossible("--hosts")
        .when(|args| !chooses_hosts(args))
        .because("Assay cannot place these nodes; leave it out, or describe the store in a system file"),
    Rule::impossible("--nodes --node-count")
        .when(|args| !args.of_program.compose_file.is_empty())
        .because("each container is a node; leave it out, and change --nodes-from"),
    Rule::harmless("--node-count")
        .when(|args| args.pods.statefulset.is_some())
        .because("each pod is a node; change the number of replicas"),
    Rule::impossible("--latency")
        .when(|args| !args.endpoints.is_empty())
        .because("it needs a store that the run starts; leave it out with --endpoints"),
    Rule::impossible("--node --nodes-file")
        .when(|args| args.of_program.program.is_none())
        .because("only the nodes of a --program take names; give --nodes a number"),
    Rule::harmless("--node --nodes-file")
        .when(|args| args.maelstrom.node_count.is_some())
        .because("--node-count names the nodes"),
    Rule::harmless("--ssh-config")
        .when(|args| args.remote.hosts.is_empty() && !matches!(args.of_workers.on, Some(On::Ssh(_))))
        .because("the run uses no SSH host; name some with --hosts, or leave it out"),
    Rule::harmless("--context")
        .when(|args| !uses_kubernetes(args))
        .because("the run has no pods; add --cluster kubernetes, or leave it out"),
    Rule::harmless("--image")
        .when(|args| !uses_kubernetes(args))
        .because("the run has no pods; add --cluster kubernetes, or set `image` in a system file"),
    Rule::harmless("--storage-class")
        .when(|args| args.cluster != ClusterArg::Kubernetes)
        .because("only --cluster kubernetes creates volumes; leave it out"),
    Rule::impossible("--trace")
        .when(|args| args.cluster == ClusterArg::Compose || args.remote.is_named(args.cluster))
        .because("only processes of this machine write traces; use --cluster netns or local"),
    Rule::impossible("--upgrade-from")
        .when(|args| args.cluster == ClusterArg::Compose)
        .because("containers keep their image; use --cluster netns or local"),
    Rule::harmless("--username --no-ssh")
        .because("as in Maelstrom, Jepsen's flags for hosts and logs are only accepted"),
];

const OTHER_FLAGS: &[Rule] = &[
    Rule::impossible("--keep-cluster")
        .when(|args| {
            !chooses_hosts(args)
                || !args.endpoints.is_empty()
                || !speaks_protocol(args) && args.cluster == ClusterArg::Compose
        })
        .because(
            "it is for servers that the run starts from a system file, and for etcd and \
             Assay's server outside of compose; leave it out",
        ),
    Rule::impossible("--keep-cluster")
        .when(|args| args.virtual_time || matches!(args.profile, Some(Profile::Soak | Profile::Regression)))
        .because("it is for a single run; add it to the --replay of a finding, or --stop-at on virtual time"),
    Rule::impossible("--schedule --stop-at")
        .when(|args| !args.virtual_time)
        .because("it is for a run with --virtual-time"),
    Rule::impossible("--baseline")
        .when(|args| args.virtual_time)
        .because("virtual time has no latencies to compare; leave out one of them"),
    Rule::harmless("--workload")
        .when(|args| args.profile == Some(Profile::Regression) && args.workload != "all")
        .because("--profile regression runs every scenario as it is; leave out one of them"),
    Rule::harmless("--faults --scenario")
        .when(|args| args.profile == Some(Profile::Regression))
        .because("--profile regression runs every scenario as it is; leave out one of them"),
    Rule::harmless("--latency-dist")
        .when(|args| args.of_program.latency.is_zero())
        .because("there is no delay; set one with --latency"),
    Rule::harmless("--verbose")
        .when(|args| {
            args.format != Format::Text && matches!(args.profile, Some(Profile::Soak | Profile::Regression))
        })
        .because("it changes only the text of a series"),
];

const SEARCH: &[Rule] = &[
    Rule::impossible(
        "--profile --scenario --replay --baseline --availability --nemesis-interval \
         --test-count --keep-cluster",
    )
    .because("a search plans and judges its own rounds; leave it out, or use `assay run`"),
    Rule::impossible("--dry-run --log-net-send --log-net-recv --log-stderr")
        .because("a search does not print its rounds; leave it out, or use `assay run`"),
    Rule::harmless("--must-recover").because("every round has it"),
    Rule::harmless("--no-online")
        .when(|args| speaks_protocol(args) && args.faults.as_deref() != Some("none"))
        .because("rounds with faults are checked only after the load"),
];
