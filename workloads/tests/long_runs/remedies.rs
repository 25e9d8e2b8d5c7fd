//! Following the advice of an `unknown` or of a usage error changes the outcome.

use crate::support::folder::Folder;
use crate::support::program::without_python;
use judge::DoubtKind;
use strum::IntoEnumIterator;

/// A register on one node. `$TROUBLE` names its flaw.
const NODE: &str = r#"#!/usr/bin/env python3
import json, os, sys, threading, time
trouble, path = os.environ.get("TROUBLE"), os.environ["ASSAY_DATA_DIR"] + "/log"
if trouble == "locked":
    sys.exit("the folder is locked")
if trouble == "stuck" and os.path.exists(path):
    print("waiting for a lock", file=sys.stderr, flush=True)
    time.sleep(600)
values, log = {}, open(path, "a")
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    kind, key, answer = body["type"], body.get("key"), {"type": body["type"] + "_ok"}
    if kind == "cas" and trouble == "no-cas":
        answer = {"type": "error", "code": 10}
    elif kind in ("read", "cas") and key not in values:
        answer = {"type": "error", "code": 20}
    elif kind == "read":
        answer["value"] = values[key]
    elif kind == "cas" and values[key] != body["from"]:
        answer = {"type": "error", "code": 22}
    elif kind != "init":
        values[key] = body["to" if kind == "cas" else "value"]
        print("stored", key, file=sys.stderr, flush=True)
    text = json.dumps({"src": message["dest"], "dest": message["src"], "body": {**answer, "in_reply_to": body["msg_id"]}})
    delay = 0.6 if trouble == "slow" and kind != "init" else 0
    threading.Timer(delay, os.write, (1, text.encode() + b"\n")).start()
"#;

/// A run with one kind of doubt, the advice in its output, and the flags of a run that follows the advice.
struct Situation {
    flags: &'static str,
    advice: &'static str,
    mended: &'static str,
    /// The exit status of the second run.
    status: i32,
}

/// `None` if the kind comes from outside the run, so that the same command is the remedy.
fn situation(kind: DoubtKind) -> Option<Situation> {
    let (flags, advice, mended, status) = match kind {
        DoubtKind::HardlyServed => (
            "--env TROUBLE=slow --rate 30 --deadline 200ms",
            "the store is slow, and answered after up to",
            "--env TROUBLE=slow --rate 30 --deadline 20s",
            0,
        ),
        DoubtKind::HardlyAnyWrite => ("--rate 2", "raise --rate or --time-limit", "--rate 60", 0),
        DoubtKind::MalformedAnswers => (
            "--env TROUBLE=no-cas --rate 60",
            "`mix = { read = 1, write = 1 }`",
            "--env TROUBLE=no-cas --rate 60 --workload-file mix.toml",
            0,
        ),
        // The advice for these is the end of the node's log, which names the flaw to mend.
        DoubtKind::NoStore => ("--env TROUBLE=locked --rate 60", "the folder is locked", "--rate 60", 0),
        DoubtKind::NotHealed | DoubtKind::NotSettled => (
            "--env TROUBLE=stuck --rate 60 --faults kill --final-reads 3s",
            "waiting for a lock",
            "--rate 60",
            0,
        ),
        DoubtKind::FaultWithoutEffect => (
            "--rate 60 --faults pause --fault-at log:never",
            "compare it with the nodes' logs",
            "--rate 60 --faults pause --fault-at log:stored --deadline 20s",
            0,
        ),
        // `integration/machine.rs` follows its advice.
        DoubtKind::FaultUnavailable => return None,
        DoubtKind::Interrupted | DoubtKind::StoreFull | DoubtKind::HarnessError => return None,
    };
    Some(Situation { flags, advice, mended, status })
}

fn folder() -> Folder {
    let folder = Folder::new();
    folder.write_program("node.py", NODE);
    folder.write("mix.toml", "[lin-kv]\nmix = { read = 1, write = 1 }");
    folder
}

#[test]
fn advice_of_each_kind_of_unknown_leads_to_a_verdict() {
    if without_python() {
        return;
    }
    let follow = |kind: DoubtKind, Situation { flags, advice, mended, status }| {
        let folder = folder();
        let common = "run --program ./node.py --workload lin-kv --nodes 1 --faults none --concurrency 20 --time-limit 4s --seed 1";
        let run = folder.run(&format!("{common} --out first {flags}")).exits(3);
        let doubts = folder.results("first", &run)["doubts"].to_string();
        assert!(doubts.contains(kind.name()), "{kind}: {}", run.text);
        let first_reason = run.stdout.lines().nth(2).unwrap_or_default();
        assert!(first_reason.contains(advice), "{kind}: {}", run.text);
        folder.run(&format!("{common} {mended}")).exits(status);
    };
    // The runs mostly wait.
    std::thread::scope(|scope| {
        for (kind, situation) in DoubtKind::iter().filter_map(|kind| Some((kind, situation(kind)?))) {
            scope.spawn(move || follow(kind, situation));
        }
    });
}

#[test]
fn server_on_another_address_is_told_where_to_listen() {
    if without_python() {
        return;
    }
    let folder = Folder::new();
    folder.run("init").exits(0);
    let file = |variables: &str| {
        format!(
            "nodes = 1\nport = 21517\nstart = 'SYNC=no {variables} exec python3 server.py'\nadapter = 'exec python3 adapter.py'\n"
        )
    };
    let run =
        "run --system-file own.toml --workload lin-kv --faults none --time-limit 2s --rate 60 --deadline 20s";
    folder.write("own.toml", &(file("PORT=21518") + "[time-limits]\nstart = '5s'"));
    folder.run(run).refuses(":21518 instead: make it listen on $IP and $PORT");
    folder.write("own.toml", &file(""));
    folder.run(run).exits(0);
}
