//! `assay share`.

use crate::{
    folder::{Folder, finish},
    program::without_python,
};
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
        "n1  warning: ``` uses <hidden> <hidden> <hidden>",
        "````text",
        "repeats its request",
    ] {
        assert!(all.contains(part), "{part}: {all}");
    }
    tar("xf");
    expect(1, "run --replay finding");
    expect(1, "check finding/echo/history.jsonl");
    expect(2, "share finding");
}
