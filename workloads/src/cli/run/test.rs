//! `assay test`: a run with the command line and the defaults of `maelstrom test`.

use clap::Arg;
use external::Latency;
use generator::Rate;
use run::failure::Failure;
use run::request::{Concurrency, Given, Nodes, Request, RunArgs};
use run::setup::resolve;
use std::time::Duration;

/// The flags of `run` that the help shows, besides those under Maelstrom's heading, each with its text here.
const SHOWN: [(&str, &str); 12] = [
    ("program", "The program that every node runs"),
    ("workload", "The workload; `assay list` shows them"),
    ("nodes", "Names of the nodes, separated by commas [default: n1,n2,n3,n4,n5]"),
    ("time_limit", "Time under load, in seconds [default: 60]"),
    ("rate", "Operations per second; 0 runs the nodes without clients [default: 5]"),
    ("concurrency", "Number of clients; 2n is two for each node [default: 1n]"),
    ("faults", "Faults, separated by commas: partition, or others of `assay list`"),
    ("latency", "Mean time that a message between servers takes, in ms"),
    ("seed", "Seed of all random choices [default: a new one]"),
    ("out", "Folder for the results [default: assay-results/WORKLOAD/TIME]"),
    ("verbose", "Print every check, fault and anomaly"),
    ("format", "Output format"),
];

/// Arguments of `assay test`.
#[derive(Debug, clap::Args)]
pub(crate) struct TestArgs {
    #[command(flatten)]
    run: RunArgs,
    /// Arguments for the program. Put `--` before them if one begins with `-`.
    #[arg(value_name = "ARGUMENT", help_heading = "Arguments")]
    words: Vec<String>,
    /// Maelstrom inherits these flags from Jepsen. They have no effect on its nodes.
    #[arg(long, aliases = ["password", "ssh-private-key"], hide = true)]
    username: Option<String>,
    #[arg(long, aliases = ["strict-host-key-checking", "leave-db-running", "logging-json"], hide = true)]
    no_ssh: bool,
}

/// Gives a flag of `run` the name and the help that it has in `test`.
pub(in crate::cli) fn as_in_maelstrom(arg: Arg) -> Arg {
    let arg = match arg.get_id().as_str() {
        "program" => arg.long("bin").alias(None).alias("program").required(true),
        "faults" => arg.long("nemesis").alias(None).alias("faults"),
        "workload" => arg.short('w').short_alias(None).default_value("lin-kv"),
        "replay" | "on" => arg.conflicts_with("program"),
        "is_strict" => return arg.hide(true),
        _ => arg,
    };
    match SHOWN.iter().find(|(id, _)| arg.get_id() == id) {
        Some((_, help)) => arg.help(help).long_help(None),
        None if arg.get_help_heading().is_some_and(|name| name.contains("Maelstrom"))
            || arg.is_positional() =>
        {
            arg
        }
        None => arg.hide(true),
    }
}

impl TestArgs {
    /// The request with the defaults of Maelstrom, and the flags that the command line has.
    pub(crate) fn into_request(self) -> Result<(Request, Given), Failure> {
        let (mut request, given) = self.run.with_arguments(&self.words).into_request()?;
        request.maelstrom.is_strict = true;
        if request.given_nodes().is_none() {
            request.hosts.nodes = Some(Nodes::Count(5));
        }
        request.load.time_limit.get_or_insert(Duration::from_secs(60));
        request.load.rate = request.load.rate.or(Rate::new(5));
        request.load.concurrency.get_or_insert(Concurrency::PerNode(1));
        request.maelstrom.nemesis_interval.get_or_insert(Duration::from_secs(10));
        let (Latency::Constant(mean) | Latency::Uniform(mean) | Latency::Exponential(mean)) =
            request.network.latency().base;
        let deadline = match request.workload() {
            "lin-kv" => (mean * 10).max(Duration::from_secs(1)),
            _ => Duration::from_secs(5),
        };
        request.load.deadline.get_or_insert(deadline);
        // Maelstrom's check takes every error for a wrong echo.
        if request.workload() == "echo" {
            request.maelstrom.availability.get_or_insert(1.0);
        }
        Ok((resolve(request)?, given))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{Command, parse};
    use run::setup::with_pinned_defaults;
    use run::stores::{open, program_of};

    fn run(line: &str) -> Request {
        let words = ["assay"].into_iter().chain(line.split(' ')).map(Into::into).collect();
        match parse(words).unwrap_or_else(|error| panic!("{line}: {error}")).command {
            Some(Command::Test(args)) => args.into_request().unwrap().0,
            Some(Command::Run { args, .. }) => args.into_request().unwrap().0,
            _ => panic!("{line} is no run"),
        }
    }

    fn repeated(request: &Request) -> String {
        with_pinned_defaults(request, &*open(request, &mut Vec::new()).unwrap(), 7).command().join(" ")
    }

    #[test]
    fn defaults_and_flags_are_repeated_by_run() {
        for (flags, want) in [
            (
                "",
                "--nodes 5 --workload lin-kv --faults none --time-limit 60s --rate 5 --concurrency 5 --deadline 1s \
                 --seed 7 --maelstrom --nemesis-interval 10s",
            ),
            (
                " --rate 0 --log-stderr",
                "--nodes 5 --workload lin-kv --faults none --time-limit 60s --rate 0 --concurrency 5 --deadline 1s \
                 --seed 7 --maelstrom --nemesis-interval 10s",
            ),
            (
                " --latency 200 --latency-dist uniform -n b --nodes a --no-ssh --username me -- x -y",
                "--nodes a,b --latency uniform:200ms --workload lin-kv --faults none --time-limit 60s --rate 5 \
                 --concurrency 2 --deadline 2s --seed 7 --maelstrom --nemesis-interval 10s --arg=x --arg=-y",
            ),
            (
                " -w txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 --nemesis partition \
                 --consistency-models read-committed --availability total --nemesis-interval 2.5 --key-count 3",
                "--node-count 2 --workload txn-rw-register --faults partition --time-limit 20s --rate 1000 \
                 --concurrency 4 --deadline 5s --seed 7 --maelstrom --availability 1 \
                 --consistency-models read-committed --nemesis-interval 2500ms --key-count 3",
            ),
        ] {
            let line = repeated(&run(&format!("test --bin /bin/sh{flags}")));
            assert_eq!(line, format!("run --program /bin/sh {want}"));
            assert_eq!(repeated(&run(&line)), line);
        }
    }

    #[test]
    fn only_node_count_names_nodes_from_zero() {
        for (flag, want) in [("--node-count", ["n0", "n1"]), ("--nodes", ["n1", "n2"])] {
            assert_eq!(program_of(&run(&format!("run --bin x {flag} 2"))).unwrap().nodes, want);
        }
    }
}
