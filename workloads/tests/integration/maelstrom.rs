//! `assay test` without clients, as Maelstrom's tutorial uses it to watch an election.

use crate::support::folder::Folder;
use crate::support::program::without_python;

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
    let dir = Folder::new();
    dir.write_program("node.py", NODE);
    let run = dir.run("test --bin node.py --node-count 2 --time-limit 1 --rate 0 --log-stderr");
    let text = run.exits(3).says("received ballot").says("the rate is 0").text;
    assert!(["read", "write", "cas"].iter().all(|f| !text.contains(&format!("received {f}"))), "{text}");
}
