//! `assay search`, and the faults that its rounds add.

use crate::support::folder::{Folder, finish};
use crate::support::program::{example, without_python};
use serde_json::Value;
use std::fs;

/// Registers on one node. With `SAVE=unsafe` there is no state between two renames; with `unsafe-start` only in recovery.
const NODE: &str = r#"
import json, os, sys, time
path = os.environ["ASSAY_DATA_DIR"] + "/state"
if os.environ.get("SAVE") == "unsafe-start" and os.path.exists(path):
    for _ in range(4):
        time.sleep(0.1)
        os.rename(path, path + ".old")
        os.rename(path + ".old", path)
values = dict(json.load(open(path))) if os.path.exists(path) else {}
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    kind, key = body["type"], body.get("key")
    answer = {"type": kind + "_ok", "in_reply_to": body["msg_id"]}
    if kind in ("read", "cas") and key not in values:
        answer.update(type="error", code=20)
    elif kind == "cas" and values[key] != body["from"]:
        answer.update(type="error", code=22)
    elif kind == "read":
        answer["value"] = values[key]
    elif kind != "init":
        values[key] = body["to" if kind == "cas" else "value"]
        with open(path + ".new", "w") as file:
            json.dump(list(values.items()), file)
        if os.environ.get("SAVE") == "unsafe" and os.path.exists(path):
            os.rename(path, path + ".old")
        os.rename(path + ".new", path)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
"#;

/// Returns the exit status and the results.
fn assay(folder: &Folder, words: &str, program: &[&str]) -> (Option<i32>, Value) {
    let run = finish(folder.command(&format!("{words} --seed 1 --out out --program")).args(program));
    (run.status.code(), folder.results("out", &run))
}

#[test]
fn search_finds_a_crash_point_behind_a_drawn_setting() {
    find_crash_point("unsafe");
}

#[test]
fn search_finds_a_crash_point_in_recovery() {
    find_crash_point("unsafe-start");
}

fn find_crash_point(save: &str) {
    if without_python() {
        return;
    }
    if let Some(lack) = cluster::Lack::of_hosts(cluster::testbed::Need::Syscalls, cluster::Kind::Local) {
        return crate::skip(&lack.text);
    }
    let folder = Folder::new();
    let words = &format!(
        "search -w lin-kv --nodes 1 --faults syscall-kill-at-rename --vary SAVE={save} --rate 50 --jobs 1 --shrink-time 0s"
    );
    let (status, results) = assay(&folder, words, &["/usr/bin/env", "--", "python3", "-c", NODE]);
    assert_eq!(status, Some(1), "{results}");
    let (finding, out) = (&results["findings"][0], folder.join("out"));
    assert!(finding["faults"].to_string().contains("syscall-kill-at-rename"), "{results}");
    let report = format!("{}/report.html", finding["smallest"].as_str().unwrap());
    assert!(out.join(&report).is_file() && folder.read("out/report.html").contains(&report));
    assert!(fs::read_to_string(out.join("junit.xml")).unwrap().contains("<failure"));
}

#[test]
fn program_without_files_is_not_killed() {
    if without_python() {
        return;
    }
    let folder = Folder::new();
    let (status, results) =
        assay(&folder, "search -w echo --nodes 2 --time-limit 1s --on local:1", &[&example("echo.py")]);
    assert_eq!((status, &results["coverage"]["rounds"]), (Some(0), &1.into()), "{results}");
    assert!(results["left_out"].to_string().contains("stores nothing"), "{results}");
    assert_eq!(results["named"]["implied"], serde_json::json!(["client", "cpu", "syscall"]));
    let is_kept = folder.join("out/worker-1/search/round-0001").exists();
    assert_eq!(is_kept, results["unknown"] != serde_json::json!({}), "{results}");
}

#[test]
fn store_that_never_starts_ends_the_search_with_its_output() {
    let folder = Folder::new();
    let (status, results) = assay(
        &folder,
        "search -w echo --time-limit 24h",
        &["/bin/sh", "--", "-c", "echo no $((6 * 7)) >&2; exit 1"],
    );
    assert_eq!(status, Some(3), "{results}");
    assert!(results["reasons"][0].as_str().unwrap().contains("no 42"), "{results}");
}

#[test]
fn dropped_messages_show_a_missing_retry() {
    if without_python() {
        return;
    }
    let folder = Folder::new();
    let words =
        "run -w broadcast --nodes 2 --faults message-drop --time-limit 3s --rate 100 --final-reads 10s";
    let (status, results) = assay(&folder, words, &[&example("broadcast_forgetful.py")]);
    assert_eq!(status, Some(1), "{}", results["reasons"]);
    assert!(results["faults"][0]["proof"]["messages"].is_object(), "{}", results["faults"]);
    assert!(!folder.join("out/.outwaiting").exists(), "--final-reads replaces the long wait");
}
