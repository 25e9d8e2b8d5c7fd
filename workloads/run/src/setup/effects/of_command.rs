//! The rules that follow from the command line alone. They are checked before any host is contacted.

use super::rule::check;
use crate::failure::Failure;
use crate::request::implementation::{Implementation, implementation_of};
use crate::request::{Cluster, Format, Given, On, Profile, Request, Settings};
use checker::isolation::levels::STRONGEST;
use std::path::Path;

type Rule = super::rule::Rule<Request>;

const NOT_KEPT: &str = "it is for servers that the run starts from a system file, and for etcd and Assay's server outside \
                        of compose; leave it out";

/// Returns the notes on the flags of `run` or `test`.
pub fn check_command(request: &Request, given: &Given) -> Result<Vec<String>, Failure> {
    let of_api = if request.store.speaks_protocol() { BEHIND_PROTOCOL } else { WITH_ETCD_API };
    Ok([
        check(of_api, request, given, request)?,
        check(STORE, request, given, request)?,
        check(HOSTS, request, given, request)?,
        check(STEPS, request, given, request)?,
        check(OTHER_FLAGS, request, given, request)?,
        shadowed_scenario(request).into_iter().collect(),
    ]
    .concat())
}

/// Names the user's own file or folder, if it has the name of the preset.
fn shadowed_scenario(request: &Request) -> Option<String> {
    let name = request.built_in_scenario()?.name;
    Path::new(name).exists().then(|| {
        format!("./{name} is not run, since `{name}` names a preset; run your own with --scenario ./{name}")
    })
}

pub fn check_search(request: &Request, given: &Given) -> Result<Vec<String>, Failure> {
    Ok([check(SEARCH, request, given, request)?, check_command(request, given)?].concat())
}

/// Whether the nodes are the user's own containers.
fn brings_hosts(request: &Request) -> bool {
    !request.store.compose_file.is_empty() || request.pods.statefulset.is_some()
}

fn chooses_hosts(request: &Request) -> bool {
    !brings_hosts(request) && request.store.program.is_none()
}

fn uses_kubernetes(request: &Request) -> bool {
    request.hosts.cluster == Cluster::Kubernetes
        || request.pods.statefulset.is_some()
        || matches!(request.series.on, Some(On::Kubernetes(_)))
}

/// For etcd and Assay's server.
const WITH_ETCD_API: &[Rule] = &[
    Rule::impossible("--keep-cluster")
        .when(|request| request.hosts.cluster == Cluster::Compose)
        .because(NOT_KEPT),
    Rule::impossible(
        "--env --consistency-models --nemesis-interval --topology --key-count \
         --max-txn-length --max-writes-per-key",
    )
    .because("it is for programs and stores behind adapters; leave it out"),
    Rule::harmless("--level")
        .when(|request| request.guarantee.level != Some(STRONGEST))
        .because("etcd's API promises strict serializability; use `assay check --level` on the history"),
    Rule::harmless("--level")
        .when(|request| request.guarantee.level == Some(STRONGEST))
        .because("etcd's API is always checked against that level"),
];

/// For programs and stores behind adapters.
const BEHIND_PROTOCOL: &[Rule] = &[
    Rule::impossible("--allow-compaction")
        .when(|request| !request.running.endpoints.is_empty())
        .because("only etcd's API has compaction; leave it out"),
    Rule::impossible("--etcd-bin").because("another flag names the store; leave out one of them"),
    Rule::impossible("--txn-revisions --txn-rewrites --value-padding --auth")
        .because("it is for stores with etcd's API; leave it out"),
    Rule::impossible("--profile")
        .when(|request| request.series.profile == Some(Profile::Regression))
        .because("`regression` is for stores with etcd's API; use `smoke` or `soak`"),
    Rule::impossible("--settings")
        .when(|request| *request.settings() != Settings::Default)
        .because("it is for etcd and Assay's server; set the variables of other stores with --env"),
    Rule::impossible("--upgrade-from")
        .because("it is for etcd and Assay's server; use [upgrade] in a system file"),
    Rule::impossible("--trace --plant").because("it is for Assay's own server; leave it out"),
];

const STORE: &[Rule] = &[
    Rule::impossible("--endpoints")
        .when(|request| !chooses_hosts(request) || request.store.store_with_etcd_api().is_some())
        .because("it goes with a ready --store or a --system-file, or alone for etcd's API"),
    Rule::harmless("--settings")
        .when(|request| {
            !request.running.endpoints.is_empty() && matches!(request.settings(), Settings::Named(..))
        })
        .because("a running store keeps its settings; change them there"),
    Rule::harmless("--settings")
        .when(|request| !request.running.endpoints.is_empty() && *request.settings() == Settings::Swarm)
        .because("a running store keeps its settings, so only the load is drawn"),
    Rule::harmless("--settings")
        .when(|request| {
            implementation_of(request) == Implementation::Assay && request.settings().needs_etcd()
        })
        .because("only etcd has batch sizes, batch-interval and pre-vote=false; use --store etcd"),
    Rule::impossible("--trace --plant")
        .when(|request| implementation_of(request) != Implementation::Assay)
        .because("it is for Assay's own server; leave it out"),
    Rule::harmless("--trace")
        .when(|request| !request.running.endpoints.is_empty())
        .because("the run does not start the servers; give the flag to each of them"),
    Rule::harmless("--arg")
        .when(|request| request.store.program.is_none())
        .because("only a --program takes arguments; put them into the command that starts the store"),
    Rule::harmless("--log-net-send --log-net-recv --log-stderr")
        .when(|request| request.store.program.is_none())
        .because("it is for a --program; the logs of servers are in nodes/ of the run's folder"),
    Rule::harmless("--nodes-from --targets --data-folder")
        .when(|request| request.store.compose_file.is_empty())
        .because("it is for the services of a --compose-file; leave it out"),
    Rule::harmless("--allow-outside")
        .when(|request| !request.store.has_compose_files())
        .because("it is for the services of a compose file; leave it out"),
    Rule::harmless("--adapter")
        .when(|request| !brings_hosts(request))
        .because("it is for a --compose-file or a --statefulset; a system file has the key `adapter`"),
    Rule::impossible("--namespace --container --ports --dry-run")
        .when(|request| request.pods.statefulset.is_none())
        .because("it is for a --statefulset; leave it out"),
    Rule::harmless("--user --cacert --cert --key --insecure-skip-tls-verify --keep-keys --allow-compaction")
        .when(|request| request.running.endpoints.is_empty())
        .because("it is only for --endpoints"),
    Rule::harmless("--quota")
        .when(|request| request.quota().is_none())
        .because("it is only for --endpoints, --program and --statefulset"),
    Rule::harmless("--cacert --cert --key --insecure-skip-tls-verify")
        .when(|request| {
            !request.running.endpoints.is_empty()
                && !request.store.has_system_file()
                && !request.running.endpoints.iter().any(|url| url.starts_with("https://"))
        })
        .because("no endpoint uses TLS; write https:// in --endpoints"),
];

const HOSTS: &[Rule] = &[
    Rule::impossible("--virtual-time")
        .when(|request| {
            brings_hosts(request)
                || request.hosts.cluster == Cluster::Compose
                || request.hosts.remote.is_named(request.hosts.cluster)
                || !request.running.endpoints.is_empty()
        })
        .because(
            "it needs processes that the run starts on this machine, not containers or other hosts; \
             leave it out",
        ),
    Rule::impossible("--virtual-time")
        .when(|_| !cfg!(target_arch = "x86_64"))
        .because("it needs an x86-64 processor; leave it out"),
    Rule::impossible("--cluster")
        .when(|request| !chooses_hosts(request) && request.hosts.cluster != Cluster::Auto)
        .because("Assay cannot place these nodes; leave it out, or describe the store in a system file"),
    Rule::impossible("--hosts")
        .when(|request| !chooses_hosts(request))
        .because("Assay cannot place these nodes; leave it out, or describe the store in a system file"),
    Rule::impossible("--nodes --node-count")
        .when(|request| !request.store.compose_file.is_empty())
        .because("each container is a node; leave it out, and change --nodes-from"),
    Rule::harmless("--node-count")
        .when(|request| request.pods.statefulset.is_some())
        .because("each pod is a node; change the number of replicas"),
    Rule::impossible("--latency")
        .when(|request| !request.running.endpoints.is_empty())
        .because("it needs a store that the run starts; leave it out with --endpoints"),
    Rule::impossible("--node --nodes-file")
        .when(|request| request.store.program.is_none())
        .because("only the nodes of a --program take names; give --nodes a number"),
    Rule::harmless("--node --nodes-file")
        .when(|request| request.hosts.node_count.is_some())
        .because("--node-count names the nodes"),
    Rule::harmless("--ssh-config")
        .when(|request| {
            request.hosts.remote.hosts.is_empty() && !matches!(request.series.on, Some(On::Ssh(_)))
        })
        .because("the run uses no SSH host; name some with --hosts, or leave it out"),
    Rule::harmless("--context")
        .when(|request| !uses_kubernetes(request))
        .because("the run has no pods; add --cluster kubernetes, or leave it out"),
    Rule::harmless("--image")
        .when(|request| !uses_kubernetes(request))
        .because("the run has no pods; add --cluster kubernetes, or set `image` in a system file"),
    Rule::harmless("--allow-open-ports")
        .when(|request| !request.hosts.remote.is_named(request.hosts.cluster))
        .because("it is for --hosts and --cluster kubernetes; leave it out"),
    Rule::harmless("--storage-class")
        .when(|request| request.hosts.cluster != Cluster::Kubernetes)
        .because("only --cluster kubernetes creates volumes; leave it out"),
    Rule::impossible("--trace")
        .when(|request| {
            request.hosts.cluster == Cluster::Compose || request.hosts.remote.is_named(request.hosts.cluster)
        })
        .because("only processes of this machine write traces; use --cluster netns or local"),
    Rule::impossible("--upgrade-from")
        .when(|request| request.hosts.cluster == Cluster::Compose)
        .because("containers keep their image; use --cluster netns or local"),
    Rule::harmless("--username --no-ssh")
        .because("as in Maelstrom, Jepsen's flags for hosts and logs are only accepted"),
];

const STEPS: &[Rule] = &[
    Rule::impossible("--endpoints --profile")
        .when(Request::has_steps)
        .because("steps need one run of a store that Assay starts; leave it out"),
    Rule::impossible("--virtual-time --time-limit --rate --rough --test-count --keep-cluster --replay")
        .when(Request::is_driven_by_test)
        .because("the test sets the pace of its run; leave it out, or write the steps into a file"),
    Rule::impossible("--cluster")
        .when(|request| {
            request.is_driven_by_test()
                && request.hosts.cluster == Cluster::Compose
                && !request.store.has_system_file()
        })
        .because(
            "the harness would run in a container, without the test's pipes; use --cluster netns or local",
        ),
    Rule::impossible("--own-client")
        .when(|request| !request.is_driven_by_test() || !request.store.has_system_file())
        .because("it is for `--scenario -` with a --system-file or a ready --store"),
];

const OTHER_FLAGS: &[Rule] = &[
    Rule::impossible("--keep-cluster")
        .when(|request| !chooses_hosts(request) || !request.running.endpoints.is_empty())
        .because(NOT_KEPT),
    Rule::impossible("--keep-cluster")
        .when(|request| {
            request.clock.virtual_time
                || matches!(request.series.profile, Some(Profile::Soak | Profile::Regression))
        })
        .because("it is for a single run; add it to the --replay of a finding, or --stop-at on virtual time"),
    Rule::impossible("--schedule --clock-start --disk-model --stop-at")
        .when(|request| !request.clock.virtual_time)
        .because("it is for a run with --virtual-time"),
    Rule::impossible("--baseline")
        .when(|request| request.clock.virtual_time)
        .because("virtual time has no latencies to compare; leave out one of them"),
    Rule::harmless("--workload")
        .when(|request| request.series.profile == Some(Profile::Regression) && request.workload() != "all")
        .because("--profile regression runs every scenario as it is; leave out one of them"),
    Rule::harmless("--faults --scenario")
        .when(|request| request.series.profile == Some(Profile::Regression))
        .because("--profile regression runs every scenario as it is; leave out one of them"),
    Rule::harmless("--latency-dist")
        .when(|request| request.network.latency().is_zero())
        .because("there is no delay; set one with --latency"),
    Rule::harmless("--verbose")
        .when(|request| {
            request.output.format != Format::Text
                && matches!(request.series.profile, Some(Profile::Soak | Profile::Regression))
        })
        .because("it changes only the text of a series"),
];

const SEARCH: &[Rule] = &[
    Rule::impossible(
        "--profile --replay --baseline --availability --nemesis-interval --test-count --keep-cluster",
    )
    .because("a search plans and judges its own rounds; leave it out, or use `assay run`"),
    Rule::impossible("--scenario")
        .when(|request| !request.has_steps() || request.is_driven_by_test())
        .because("a search plans its own rounds, or begins them with a file of steps; leave it out, or use `assay run`"),
    Rule::impossible("--dry-run --log-net-send --log-net-recv --log-stderr")
        .because("a search does not print its rounds; leave it out, or use `assay run`"),
    Rule::harmless("--must-recover").because("every round has it"),
    Rule::harmless("--no-online")
        .when(|request| request.store.speaks_protocol() && request.faults.names.as_deref() != Some("none"))
        .because("rounds with faults are checked only after the load"),
];
