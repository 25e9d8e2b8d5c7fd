//! `assay share`.

use crate::support::folder::{Folder, finish};
use crate::support::program::without_python;
use std::process::Command;

/// It logs its secrets, and answers each echo with them.
const NODE: &str = r#"
import json, os, sys
leak = " ".join([os.environ["A"], os.environ["TOKEN"], open("db.conf").read().split()[1]])
print("warning: ``` uses", leak, file=sys.stderr, flush=True)
for message in map(json.loads, sys.stdin):
    body = {"type": message["body"]["type"] + "_ok", "in_reply_to": message["body"]["msg_id"], "echo": leak}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;

#[test]
fn archive_replays_the_finding_and_holds_no_secret() {
    if without_python() {
        return;
    }
    let folder = Folder::new();
    folder.write("node.py", NODE);
    folder.write("db.conf", "requirepass hush_file");
    let expect = |status, words| {
        let run = finish(folder.command(words).env("A", "hush_variable"));
        assert_eq!(run.status.code(), Some(status), "{}", run.text);
    };
    expect(
        1,
        "run -w echo --nodes 1 --faults none --time-limit 1s --seed 1 --out out --env TOKEN=hush_flag \
        --program /usr/bin/env -- python3 node.py",
    );
    expect(0, "share out --replays 1");
    let tar = |mode| {
        Command::new("tar").args([mode, "out/finding.tar.gz"]).current_dir(folder.join("")).output().unwrap()
    };
    let all = String::from_utf8(tar("xOf").stdout).unwrap();
    assert!(!all.contains("hush"), "{all}");
    for part in [
        "in 1 of 1 replays",
        "n1  warning: ``` uses <hidden> ********* *********",
        "````text",
        "repeats its request",
        "the file db.conf, because it may hold a secret",
        "the value of TOKEN",
    ] {
        assert!(all.contains(part), "{part}: {all}");
    }
    tar("xf");
    expect(1, "run --replay finding");
    expect(1, "check finding/echo/history.jsonl");
    expect(2, "share finding");
}

/// It logs in colours. It rejects one addition with a long error, and applies it all the same.
const SET: &str = r#"#!/usr/bin/env python3
import json, sys
from texts import ERROR
elements = []
for message in map(json.loads, sys.stdin):
    request = message["body"]
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"], "value": elements}
    if request["type"] == "add":
        elements.append(request["element"])
        if len(elements) in (1, 20):
            print(f"\x1b[32mINFO\x1b[0m became leader in term {len(elements)}", file=sys.stderr, flush=True)
        if len(elements) == 3:
            body.update(type="error", code=11, text=ERROR)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;

#[test]
fn page_has_the_cause_and_its_commands_work_on_another_machine() {
    if without_python() {
        return;
    }
    let [folder, other] = [Folder::new(), Folder::new()];
    folder.write_program("node.py", SET);
    folder.write("texts.py", "ERROR = 'no quorum, ' * 30 + 'says the store'");
    let run = "run -w g-set --nodes 1 --faults none --time-limit 2s --rate 40 --no-online --seed 1 --out out --program";
    finish(folder.command(run).arg(folder.join("node.py"))).exits(1);
    let variables =
        [("PWD", folder.join("")), ("CI_JOB_NAME", "rejected".into()), ("PASSWORD", "g-set".into())];
    finish(folder.command("share out --replays 1").envs(variables))
        .exits(0)
        .prints("1 of 1 replays of the archive");
    let page = folder.read("out/finding.md");
    for part in ["n1  INFO became leader in term 1\n", "says the store", "--workload g-set"] {
        assert!(page.contains(part) && !page.contains("hidden"), "{part}: {page}");
    }
    let report = folder.read("out/report.html");
    assert!(report.contains("</b>INFO became leader in term 1<") && !report.contains("[32m"));
    std::fs::copy(folder.join("out/finding.tar.gz"), other.join("finding.tar.gz")).unwrap();
    drop(folder);
    let commands = page.split("```").find_map(|block| block.strip_prefix("text\ntar")).unwrap();
    let script = format!("tar{}", commands.replace("\nassay ", "\n\"$0\" "));
    let words = ["-ec", &script, env!("CARGO_BIN_EXE_assay")];
    finish(Command::new("sh").args(words).current_dir(other.join(""))).exits(1).says("anomaly");
}

#[test]
fn page_names_the_model_or_the_level_that_was_checked() {
    if without_python() {
        return;
    }
    let folder = Folder::new();
    folder.write(
        "m.py",
        "from assay_model import Anomaly, Model\nclass M(Model):\n    def judge(self, history): yield Anomaly('no', history[-1])\nM().run()",
    );
    for (out, flags, guarantee) in [
        ("model", "-w lin-kv --model m.py", "the model m.py allows every answer."),
        (
            "level",
            "-w txn-list-append --level read-committed",
            "the transactions keep the level read-committed.",
        ),
    ] {
        let run = "run --program @single_node.py --nodes 2 --faults none --time-limit 2s --final-reads 10s --seed 1";
        folder.run(&format!("{run} {flags} --out {out}")).exits(1);
        folder.run(&format!("share {out} --replays 0")).exits(0);
        let page = folder.read(&format!("{out}/finding.md"));
        assert!(page.contains(guarantee) && !page.contains("strictly"), "{page}");
    }
}
