//! Tests of the flags of `assay bench`.

use super::*;
use clap::{Args, Parser};
use std::io::IsTerminal;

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
        (&["--client", "tonic", "--threads", "2"], "one thread"),
        (&["--endpoints", "https://localhost:1"], "--cacert FILE"),
        (&["--endpoints", "ftp://localhost:1"], "only http"),
        (&["--watch", "3x2", "--value-size", "8"], "at least 28 bytes"),
        (&["--workload", "nothing.toml"], "nothing.toml"),
        (&["--workload", "mvcc-put", "--watch", "1x1"], "no server"),
        (&["--check", "few"], "how many keys"),
        (&["--check", "5", "--client", "tonic"], "only --client raw"),
        (&["--store", "oracle"], "endpoints:URL"),
        (&["--store", "etcd"], "--etcd-bin PATH"),
        (&["--program", "p", "--workload", "ycsb-e"], "`scan` needs etcd's API"),
        (&["--program", "p", "--threads", "2"], "one pipe"),
        (&["--program", "p", "--workload", "g-set", "--check"], "with `assay run`"),
        (&["--program", "p", "--workload", "g-set", "--vs", "assay"], "only adapters know this workload"),
        (&["--vs", "env:A=1"], "needs --system-file"),
        (&["--vs", "url:http://store.invalid/"], "needs --url"),
        (&["--vs", "image:db=redis"], "needs --compose-file"),
        (&["--system-file", "f", "--vs", "env:A"], "env:NAME=VALUE"),
        (&["--on", "local:2", "--program", "p"], "only etcd's API"),
        (&["--on", "local:2", "--workload", "kubernetes"], "--watch 0x0"),
        (&["--on", "local:2", "--workload", "lease-keepalive"], "another --workload"),
        (&["--on", "local:2", "--keys", "1", "--check"], "raise --keys"),
        (&["--on", "local:2", "--suite", "etcd"], "--suite"),
        (&["--on", "ssh:a"], "--endpoints"),
        (&["--hosts", "a", "--program", "p"], "only etcd and Assay's server"),
    ] {
        let args = parse(words).unwrap();
        let outcome = args
            .in_effect()
            .and_then(|_| args.workload().map(drop))
            .and_then(|()| args.workload().and_then(|workload| args.check_keys(&workload)).map(drop))
            .and_then(|()| args.load().map(drop))
            .and_then(|()| args.setups().map(drop));
        let Err(Failure::Usage(text)) = outcome else { panic!("taken: {words:?}") };
        assert!(text.contains(say), "{words:?}: {text}");
    }
    for words in [
        &["--slo", "p101<1ms"][..],
        &["--require", "p99{a,b}<1s"],
        &["--value-size", "big"],
        &["--clients", "5", "--rate", "7"],
    ] {
        assert!(parse(words).is_err(), "{words:?}");
    }
}

#[test]
fn second_system_may_leave_out_the_kind_of_the_first() {
    let second = |words: &str| {
        let args = parse(&words.split(' ').collect::<Vec<_>>()).unwrap().with_kind_of_second();
        args.map_or_else(|failure| failure.to_string(), |args| args.vs.unwrap())
    };
    assert_eq!(second("--url http://a.invalid --vs http://b.invalid"), "url:http://b.invalid");
    assert_eq!(second("--endpoints a.invalid:1 --vs b.invalid:1"), "endpoints:b.invalid:1");
    assert_eq!(second("--endpoints a.invalid:1 --vs etcd"), "etcd");
    assert!(
        second("--store redis --vs store").starts_with("--vs: there is no store `store`; write store:NAME")
    );
}

#[test]
fn every_required_objective_counts() {
    let required = |words: &[&str]| parse(words).unwrap().required().map(|slo| slo.to_string());
    assert_eq!(required(&["--require", "p99<10ms", "--require", "p50<1s"]).unwrap(), "p99<10ms,p50<1s");
    assert_eq!(required(&[]), None);
}

/// Stores and modes, each with a letter. No test starts or reaches them.
const MODES: [(char, &str); 12] = [
    ('a', "--store assay --workload put"),
    ('e', "--endpoints https://store.invalid:1"),
    ('p', "--program p"),
    ('s', "--store redis"),
    ('o', "--program p --workload g-set"),
    ('c', "--compose-file c --nodes-from db --adapter a"),
    ('l', "--clients 8"),
    ('v', "--vs etcd"),
    ('h', "--slo p99<1s"),
    ('k', "--workload lease-keepalive"),
    ('m', "--workload mvcc-put"),
    ('x', "--suite etcd"),
];

/// Each flag with a value, and the modes in which it has an effect. Modes that have the flag already are not tried.
const EFFECTS: &[(&str, &str)] = &[
    ("--store etcd", "lvhk"),
    ("--etcd-bin e", "vx"),
    ("--endpoints store.invalid:1", "slvhk"),
    ("--program p", "lvh"),
    ("--store redis", "elvh"),
    ("--system-file ../examples/redis/store.toml", "elvh"),
    ("--compose-file c --nodes-from db --adapter a", "lvh"),
    ("--url http://store.invalid/", "lh"),
    ("--method PUT", ""),
    ("--method PUT --url http://store.invalid/", "lh"),
    ("--header A:b --url http://store.invalid/", "lh"),
    ("--body b --url http://store.invalid/", "lh"),
    ("--nodes-from db", ""),
    ("--adapter a", ""),
    ("--targets app", "c"),
    ("--data-folder /data", "c"),
    ("--allow-outside", "c"),
    ("--workload-file w", "o"),
    ("--env A=1", "psoc"),
    ("--level serializable", ""),
    ("--level read-after-write --check", "psc"),
    ("--model m", ""),
    ("--keep-checks", ""),
    ("--own-client", ""),
    ("--generator g", ""),
    ("--latency 5ms", "apsolvhk"),
    ("--loss 1", "po"),
    ("--duplication 1", "po"),
    ("--cluster local", "aslvhk"),
    ("--nodes 5", "apsolvhk"),
    ("--workload ycsb-a", "epsclvh"),
    ("--mix get", ""),
    ("--mix get --workload mix", "epsclvh"),
    ("--rate 1000", "aepsocvhkm"),
    ("--arrivals uniform", "aepsocvhkm"),
    ("--clients 2", "aepsocvkm"),
    ("--time-limit 10s", "aepsoclvhkm"),
    ("--warmup 2s", "aepsoclvhkm"),
    ("--deadline 5s", "aepsoclvhk"),
    ("--connections 8", "aelvhk"),
    ("--threads 2", "aeslvh"),
    ("--on local:2", "aelvh"),
    ("--hosts a", "alvhk"),
    ("--ssh-config s", ""),
    ("--ssh-config s --hosts a", "alvhk"),
    ("--context c", ""),
    ("--image i", ""),
    ("--storage-class s", ""),
    ("--storage-class s --context c --image i --cluster kubernetes", "alvhk"),
    ("--allow-open-ports", ""),
    ("--allow-open-ports --hosts a", "alvhk"),
    ("--quota 9", "epo"),
    ("--in-flight 9", "aepsocvhk"),
    ("--client raw", "aelvh"),
    ("--target-leader", "aelvhk"),
    ("--keys 9", "aepsclvhm"),
    ("--key-distribution latest", "aepsclvhm"),
    ("--key-size 30", "aelvhm"),
    ("--prefix p", "aelvhm"),
    ("--value-size 99", "aepsclvhm"),
    ("--compressible 0.5", "aelvhm"),
    ("--txn-ops 2", ""),
    ("--txn-ops 2 --workload txn-put", "elvh"),
    ("--preload true", "aepsclvhk"),
    ("--watch 1x1", "aelvhk"),
    ("--compact-every 1s", "aelvhk"),
    ("--cacert c", "e"),
    ("--cert c --key k", "e"),
    ("--key k --cert c", "e"),
    ("--insecure-skip-tls-verify", "e"),
    ("--user u", "e"),
    ("--keep-keys", "e"),
    ("--seed 1", "aepsoclvhkm"),
    ("--require p99<1s", "aepsoclvkm"),
    ("--slo p99<1s", "aepsockm"),
    ("--vs assay", "aepsclk"),
    ("--vs url:http://other.invalid/ --url http://store.invalid/", "l"),
    ("--vs endpoints:other.invalid:1 --endpoints store.invalid:1", "eslk"),
    ("--rounds 5", "v"),
    ("--fail-on-regression 5%", "v"),
    ("--fail-on-undecided", "v"),
    ("--suite large", ""),
    ("--faults kill", "apsoclvk"),
    ("--activities all", "apsoclvk"),
    ("--fault-time 1s", ""),
    ("--fault-time 1s --faults kill", "apsoclvk"),
    ("--check", "apscl"),
    ("--tui", "aepsoclvhkm"),
    ("--verbose", "aepsoclvhkm"),
    ("--metrics 127.0.0.1:0", "aepsoclvhkm"),
    ("--out o", "aepsoclvhkmx"),
    ("--format json", "aepsoclvhkmx"),
];

#[test]
fn every_flag_has_an_effect_or_is_named() {
    let mut wrong = Vec::new();
    for arg in BenchArgs::augment_args(clap::Command::new("bench")).get_arguments() {
        let long = arg.get_long().unwrap();
        assert_eq!(arg.get_id().as_str().replace('_', "-"), long, "`Given` derives the flag from the id");
        let flag = format!("--{long}");
        let rows: Vec<_> =
            EFFECTS.iter().filter(|(words, _)| words.split(' ').next() == Some(&flag)).collect();
        assert!(!rows.is_empty(), "add {flag} to EFFECTS");
        for (words, expected) in rows {
            let takes = |mode: &str| {
                let all: Vec<&str> = mode.split(' ').chain(words.split(' ')).collect();
                !mode.split(' ').any(|word| word == flag)
                    && parse(&all).is_ok_and(|args| args.in_effect().is_ok_and(|args| args.notes.is_empty()))
            };
            let taken: String =
                MODES.iter().filter(|(_, mode)| takes(mode)).map(|(letter, _)| letter).collect();
            let expected = if long == "tui" && !std::io::stderr().is_terminal() { "" } else { expected };
            wrong.extend(
                (taken != expected).then(|| format!("{words}: taken by `{taken}`, not `{expected}`")),
            );
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// The first flag of each line has no effect.
const WITHOUT_EFFECT: [&str; 21] = [
    "--etcd-bin e",
    "--rounds 0",
    "--keep-keys",
    "--image i",
    "--ssh-config s",
    "--in-flight 9 --clients 8",
    "--connections 1 --threads 2",
    "--keys 9 --workload lease-keepalive",
    "--nodes 3 --workload mvcc-put",
    "--preload true --workload mvcc-put",
    "--faults kill --workload mvcc-put",
    "--faults kill --vs endpoints:store.invalid:1",
    "--cacert c --endpoints http://store.invalid:1",
    "--latency 5ms --endpoints store.invalid:1",
    "--time-limit 5s --suite etcd",
    "--latency 5ms --suite etcd --etcd-bin e",
    "--format json --workload list",
    "--connections 4 --program p --cluster auto",
    "--client raw --store redis",
    "--watch 0x0 --program p",
    "--compressible 0.5 --program p",
];

#[test]
fn flag_without_effect_gets_a_note() {
    for line in WITHOUT_EFFECT {
        let words: Vec<&str> = line.split(' ').collect();
        let args = parse(&words).unwrap().in_effect().unwrap_or_else(|error| panic!("{line}: {error}"));
        let note = format!("{} has no effect", words[0]);
        assert!(args.notes.concat().contains(&note), "{line}: {:?}", args.notes);
        assert!(args.run.faults.names.is_none() && !args.delays_servers(), "{line}");
    }
}

#[test]
fn impossible_fault_gets_a_note_if_another_remains() {
    for (faults, is_taken) in [("kill,partition", true), ("partition", false)] {
        let args = parse(&["--program", "/bin/sh", "--nodes", "1", "--faults", faults]).unwrap();
        assert_eq!(args.setups().is_ok(), is_taken, "{faults}");
    }
}

fn repeated(words: &[&str]) -> String {
    let args = parse(words).unwrap();
    let workload = args.workload().unwrap_or_else(|_| panic!("a workload"));
    let load = args.load().unwrap_or_else(|_| panic!("a load"));
    let store = [("endpoints".to_owned(), "http://127.0.0.1:2379".to_owned())];
    args.command("assay", &args.config(store.into(), &workload, &load))
}

#[test]
fn repeat_command_contains_only_changed_settings() {
    let words = ["--workload", "ycsb-a", "--rate", "ramp:10-20:5s", "--seed", "7", "--target-leader"];
    let command = repeated(&words);
    assert_eq!(
        command,
        "assay bench --endpoints http://127.0.0.1:2379 --rate ramp:10-20:5s --seed 7 --workload ycsb-a --target-leader"
    );
    let words: Vec<&str> = command.split(' ').skip(2).collect();
    let again = parse(&words).unwrap();
    assert!(again.target_leader && again.seed() == 7 && again.rate == "ramp:10-20:5s", "{command}");
    assert!(repeated(&["--threads", "2"]).contains("--threads 2"));
    let words = ["--workload", "mix", "--mix", "get=95,put=5", "--clients", "9", "--key-size", "16"];
    let want = "assay bench --clients 9 --endpoints http://127.0.0.1:2379 --mix get=95,put=5 --workload mix";
    assert_eq!(repeated(&words), want);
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
    assert_eq!((asked.prefix.as_str(), asked.compact_every.map(|every| every.as_secs())), ("mine/", Some(5)));
}
