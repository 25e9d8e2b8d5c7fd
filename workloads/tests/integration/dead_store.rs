//! A node that crashes, cannot start again or never serves again, with `--must-recover` and without.

use crate::support::folder::{Folder, finish};
use crate::support::program::without_python;
use serde_json::Value;

/// An echo node. Its argument names its trouble.
const NODE: &str = r#"
import json, os, sys, threading
trouble, mark = sys.argv[1], os.environ["ASSAY_DATA_DIR"] + "/mark"
is_restart = os.path.exists(mark)
open(mark, "w").close()
if trouble == "never-starts" or trouble == "locked" and is_restart:
    sys.exit("the folder is locked")
if trouble == "disagrees":
    with open(os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"], "w") as file:
        print("Assertion output will be sent to:", file.name)
        print(json.dumps({"assay_agree": {"name": "vote", "key": 1, "value": is_restart}}), file=file)
for count, line in enumerate(sys.stdin):
    message = json.loads(line)
    body = message["body"]
    answer = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if trouble == "crashes" and count == 20:
        sys.exit("out of luck")
    is_late = trouble == "slow" and count > 10
    if is_late or trouble == "stuck" and is_restart and body["type"] != "init":
        print("waiting for a lease", file=sys.stderr, flush=True)
        answer.update(type="error", code=11)
    line = json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}) + "\n"
    if is_late:
        threading.Timer(0.5, os.write, (1, line.encode())).start()
    else:
        print(line, end="", flush=True)
"#;

fn run(trouble: &str, flags: &str) -> Value {
    let folder = Folder::new();
    folder.write("node.py", NODE);
    let common = "run --program /usr/bin/env --workload echo --nodes 1 --rate 50 --seed 1 --out out";
    let deadline = if trouble == "slow" { "300ms" } else { "20s" };
    let mut command = folder.command(&format!("{common} --deadline {deadline} {flags} -- python3"));
    folder.results("out", &finish(command.arg(folder.join("node.py")).arg(trouble)))
}

#[test]
fn dead_store_is_an_anomaly_with_its_last_words() {
    if without_python() {
        return;
    }
    for (trouble, flags, kind, words) in [
        ("crashes", "--faults none --time-limit 1h", "crash", "out of luck"),
        ("locked", "--faults kill --time-limit 4s", "no-restart", "the folder is locked"),
        ("stuck", "--faults kill --time-limit 4s --final-reads 5s", "no-recovery", "waiting for a lease"),
    ] {
        let results = run(trouble, &format!("{flags} --must-recover"));
        let reason = results["reasons"][0].as_str().unwrap_or_default();
        assert_eq!(results["verdict"], "anomaly", "{trouble}: {}", results["reasons"]);
        assert!(reason.starts_with(&format!("members ({kind})")) && reason.ends_with(words), "{reason}");
    }
}

#[test]
fn outage_of_a_store_that_mostly_answers_late_is_no_finding() {
    if without_python() {
        return;
    }
    let results = run(
        "slow",
        "--faults pause-one --rough 2s --time-limit 6s --concurrency 50 --must-recover --final-reads 5s",
    );
    assert_eq!(results["verdict"], "unknown", "{}", results["reasons"]);
}

#[test]
fn store_that_never_starts_is_no_finding() {
    if without_python() {
        return;
    }
    let results = run("never-starts", "--faults kill --time-limit 4s --must-recover");
    assert_eq!((&results["verdict"], &results["doubts"][0]["kind"]), (&"unknown".into(), &"no-store".into()));
}

#[test]
fn kill_is_proved_even_if_the_restart_fails() {
    if without_python() {
        return;
    }
    let results = run("locked", "--faults kill --time-limit 4s");
    let reasons = results["reasons"].to_string();
    assert_eq!(results["verdict"], "anomaly", "{reasons}");
    assert!(
        reasons.contains("the folder is locked") && !reasons.contains("no fault of the kind"),
        "{reasons}"
    );
}

#[test]
fn reports_of_all_starts_are_compared() {
    if without_python() {
        return;
    }
    let results = run("disagrees", "--faults kill --time-limit 4s");
    assert!(!results["reasons"].to_string().contains("no message"), "{}", results["reasons"]);
    assert_eq!(
        results["reasons"][0],
        "assertions (disagreement): `vote` has two values for key 1: n1 reported false, and n1 reported true"
    );
}
