//! `assay test` without clients, as Maelstrom's tutorial uses it to watch an election.

use crate::program::without_python;
use std::{fs, os::unix::fs::PermissionsExt, process::Command};

const NODE: &str = r#"#!/usr/bin/env python3
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    print("received", body["type"], file=sys.stderr, flush=True)
    if body["type"] == "init":
        answer = (message["src"], {"type": "init_ok", "in_reply_to": body["msg_id"]})
        for dest, sent in [answer] + [(node, {"type": "ballot"}) for node in body["node_ids"]]:
            print(json.dumps({"src": message["dest"], "dest": dest, "body": sent}), flush=True)
"#;

#[test]
fn at_rate_zero_nodes_talk_and_get_no_request() {
    if without_python() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let node = dir.path().join("node.py");
    fs::write(&node, NODE).unwrap();
    fs::set_permissions(&node, fs::Permissions::from_mode(0o755)).unwrap();
    let words = "test --bin node.py --node-count 2 --time-limit 1 --rate 0 --log-stderr".split(' ');
    let run = Command::new(env!("CARGO_BIN_EXE_assay")).args(words).current_dir(&dir).output().unwrap();
    let text = String::from_utf8([run.stdout, run.stderr].concat()).unwrap();
    assert_eq!(run.status.code(), Some(3), "{text}");
    assert!(text.contains("received ballot") && text.contains("the rate is 0"), "{text}");
    assert!(["read", "write", "cas"].iter().all(|f| !text.contains(&format!("received {f}"))), "{text}");
}
