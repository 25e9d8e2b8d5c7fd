//! `assay bench`: measures latency and throughput.

mod args;
mod config;
mod finding;
mod latency;
mod objective;
mod protocol;
mod session;
mod strain;
mod suite;
mod target;
mod versus;
mod workers;

pub(super) use args::BenchArgs;

use super::{Failure, Format, UNKNOWN, colour, log, print, print_json};
use crate::{
    load::{BenchResults, Workload},
    report,
};
use program::WorkloadName;
use session::Session;
use std::{io::Write, path::Path};

const NOT_OPTIMISED: &str = "this build is not optimised, so the generator and Assay's server are several times slower \
                             than they can be; use `cargo run --release -- bench`";

pub(super) fn bench(args: &BenchArgs, program: &str) -> Result<u8, Failure> {
    if args.workload_name() == "list" {
        let lines = Workload::NAMES.map(|(name, what)| format!("{name:<20}{what}\n"));
        let own = WorkloadName::ALL.map(WorkloadName::name).join(", ");
        print(&format!("{}\nonly for programs and adapters: {own}\n", lines.concat()))?;
        return Ok(0);
    }
    let args = &args.with_workload_of_file()?;
    args.bounds()?;
    log();
    if cfg!(debug_assertions) {
        let _ = writeln!(std::io::stderr(), "assay: {NOT_OPTIMISED}");
    }
    if let Some(suite) = args.suite {
        return suite::run(suite, args);
    }
    let session = Session::new(args, program)?;
    match (args.vs.as_ref().zip(session.second.as_ref()), &args.slo) {
        (Some((name, second)), _) => session.versus(name, second),
        (None, Some(slo)) => session.objective(slo),
        (None, None) => {
            let results = session.measure(&session.target, &session.dir, session.load.clone())?;
            tell(&results, &session.dir, args.format)?;
            let valid = results.invalid.is_empty() && !results.partial;
            let checked = results.check.as_ref().map_or(0, |check| check.status);
            Ok(if checked == 0 && !valid { UNKNOWN } else { checked })
        }
    }
}

/// Prints the results.
fn tell(results: &BenchResults, dir: &Path, format: Format) -> Result<(), Failure> {
    match format {
        Format::Text => print(&report::bench_text(results, Some(dir), colour())),
        Format::Json => print_json(results),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{bench::Target, load::Endpoint};
    use clap::Parser;

    fn parse(words: &[&str]) -> Result<BenchArgs, clap::Error> {
        #[derive(Parser)]
        struct Alone {
            #[command(flatten)]
            args: BenchArgs,
        }
        Alone::try_parse_from(std::iter::once("bench").chain(words.iter().copied())).map(|alone| alone.args)
    }

    #[test]
    fn invalid_arguments_are_refused_with_a_remedy() {
        for (words, say) in [
            (&["--workload", "ycsb-z"][..], "known are put"),
            (&["--workload", "mix"], "--mix get=95,put=5"),
            (&["--mix", "get"], "belongs to --workload mix"),
            (&["--workload", "mix", "--mix", "fly"], "known are put"),
            (&["--rate", "fast"], "steps:1000,2000:10s"),
            (&["--clients", "0"], "choose 1 to"),
            (&["--keys", "0"], "choose 1 to"),
            (&["--txn-ops", "500"], "choose 1 to 128"),
            (&["--warmup", "1500ms"], "whole seconds"),
            (&["--client", "tonic", "--workers", "2"], "one worker"),
            (&["--endpoints", "https://localhost:1"], "--cacert FILE"),
            (&["--endpoints", "ftp://localhost:1"], "only http"),
            (&["--watch", "3x2", "--value-size", "8"], "at least 28 bytes"),
            (&["--workload", "nothing.toml"], "nothing.toml"),
            (&["--workload", "mvcc-put", "--watch", "1x1"], "no server"),
            (&["--check", "few"], "how many keys"),
            (&["--check", "5", "--client", "tonic"], "only --client raw"),
            (&["--system", "zookeeper"], "endpoints:URL"),
            (&["--system", "etcd"], "--etcd-bin PATH"),
            (&["--etcd-bin", "/x"], "--system etcd"),
            (&["--program", "p", "--workload", "ycsb-e"], "`scan` needs etcd's API"),
            (&["--program", "p", "--workers", "2"], "one pipe"),
            (&["--program", "p", "--workload", "g-set", "--check"], "with `assay run`"),
            (&["--program", "p", "--workload", "g-set", "--vs", "assay"], "only adapters know g-set"),
            (&["--program", "p", "--vs", "env:A=1"], "needs --system-file"),
            (&["--system-file", "f", "--vs", "env:A"], "env:NAME=VALUE"),
            (&["--on", "local:2", "--program", "p"], "only etcd's API"),
            (&["--on", "local:2", "--workload", "kubernetes"], "--watch 0x0"),
            (&["--on", "local:2", "--workload", "lease-keepalive"], "another --workload"),
            (&["--on", "local:2", "--keys", "1", "--check"], "raise --keys"),
            (&["--on", "local:2", "--suite", "generator"], "--suite"),
            (&["--on", "ssh:a"], "--endpoints"),
            (&["--hosts", "a", "--program", "p"], "only etcd and Assay's server"),
        ] {
            let args = parse(words).unwrap();
            let outcome = args
                .bounds()
                .and_then(|()| args.workload().map(drop))
                .and_then(|()| args.workload().and_then(|workload| args.check_keys(&workload)).map(drop))
                .and_then(|()| args.load().map(drop))
                .and_then(|()| args.target().map(drop));
            let Err(Failure::Usage(text)) = outcome else { panic!("taken: {words:?}") };
            assert!(text.contains(say), "{words:?}: {text}");
        }
        for words in [&["--slo", "p98<1ms"][..], &["--value-size", "big"], &["--clients", "5", "--rate", "7"]]
        {
            assert!(parse(words).is_err(), "{words:?}");
        }
    }

    fn repeated(words: &[&str], target: &Target) -> String {
        let args = parse(words).unwrap();
        let workload = args.workload().unwrap_or_else(|_| panic!("a workload"));
        let load = args.load().unwrap_or_else(|_| panic!("a load"));
        args.command("assay", &args.config(target, &workload, &load))
    }

    #[test]
    fn repeat_command_contains_only_changed_settings() {
        let target = Target::Running(vec![Endpoint::parse("http://127.0.0.1:2379").unwrap()]);
        let words = ["--workload", "ycsb-a", "--rate", "ramp:10-20:5s", "--seed", "7", "--target-leader"];
        let command = repeated(&words, &target);
        assert_eq!(
            command,
            "assay bench --endpoints http://127.0.0.1:2379 --rate ramp:10-20:5s --seed 7 --workload ycsb-a --target-leader"
        );
        let words: Vec<&str> = command.split(' ').skip(2).collect();
        let again = parse(&words).unwrap();
        assert!(again.target_leader && again.seed == 7 && again.rate == "ramp:10-20:5s", "{command}");
        let words = ["--workload", "mix", "--mix", "get=95,put=5", "--clients", "9", "--key-size", "16"];
        assert_eq!(
            repeated(&words, &target),
            "assay bench --clients 9 --endpoints http://127.0.0.1:2379 --mix get=95,put=5 --workload mix"
        );
    }

    #[test]
    fn running_store_gets_own_prefix_and_no_compaction() {
        let guest = |words: &[&str]| {
            let args = parse(words).unwrap();
            args.as_guest(&args.workload().unwrap_or_else(|_| panic!("a workload")), "assay-1/")
        };
        let usual = guest(&["--workload", "kubernetes"]);
        assert_eq!((usual.prefix.as_str(), usual.compact_every), ("assay-1/", None));
        let asked = guest(&["--workload", "kubernetes", "--prefix", "mine/", "--compact-every", "5s"]);
        assert_eq!(
            (asked.prefix.as_str(), asked.compact_every.map(|every| every.as_secs())),
            ("mine/", Some(5))
        );
    }
}
