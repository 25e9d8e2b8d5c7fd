//! Slow and cut requests, and the sends of a server as events.

use crate::support::folder::Folder;
use crate::support::program::{example, without_python};
use cluster::testbed::Need;
use cluster::{Kind, netns};

/// Registers behind a protocol of lines. With `TRUSTING`, it also executes a line without its end.
const SERVER: &str = r#"
import os, socketserver
values = {}
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        line = self.rfile.readline()
        if line.endswith(b"\n") or os.environ["TRUSTING"] == "true":
            key, _, value = line.strip().partition(b" ")
            if value:
                values[key] = value
            self.wfile.write(values.get(key, b"null") + b"\n")
socketserver.ThreadingTCPServer((os.environ["IP"], int(os.environ["PORT"])), Handler).serve_forever()
"#;

const ADAPTER: &str = r#"
import json, os, socket
from maelstrom import Node, stored
node = Node()
def serve(request):
    body = request["body"]
    value = json.dumps(body["value"]) if "value" in body else ""
    with socket.create_connection((os.environ["IP"], int(os.environ["PORT"]))) as server:
        server.sendall(f"{body['key']} {value}\n".encode())
        line = server.makefile().readline()
    if not line:
        node.error(request, 13, "no answer")
    elif line == "null\n":
        node.error(request, 20, "no such key")
    else:
        node.reply(request, {"type": body["type"] + "_ok", "value": stored(line)})
for kind in "read", "write":
    node.on(kind)(serve)
node.run(threads=20)
"#;

const STORE: &str = r#"
nodes = 1
port = 7001
start = "exec python3 server.py"
adapter = "exec python3 adapter.py"
environment = { TRUSTING = false }
workloads.lin-kv = { mix = { write = 1, read = 1 }, value-bytes = 30, keys = 2 }
"#;

/// `None` if this machine cannot run it.
fn store(steps: &str) -> Option<Folder> {
    if without_python() {
        return None;
    }
    if let Err(why) = netns::available() {
        crate::skip(&why.to_string());
        return None;
    }
    let dir = Folder::new();
    std::fs::copy(example("maelstrom.py"), dir.join("maelstrom.py")).unwrap();
    dir.write("server.py", SERVER);
    dir.write("adapter.py", ADAPTER);
    dir.write("store.toml", STORE);
    dir.write("s.toml", &format!("steps = [{steps}]"));
    Some(dir)
}

const RUN: &str = "run --system-file store.toml --cluster netns --scenario s.toml --seed 1";

#[test]
fn cut_requests_show_a_server_that_executes_their_start() {
    // About one write in forty, or more, is cut within its value.
    let steps = r#"{ fault = "client-slow" }, { request = "write" }, { heal = "all" },
        { fault = "client-cut" }, { request = "any", count = 2000 }"#;
    let Some(dir) = store(steps) else { return };
    let sound = dir.run(RUN);
    if sound.text.contains("NFQUEUE") {
        return crate::skip("the kernel has no NFQUEUE");
    }
    sound.exits(0).prints("2 client");
    dir.run(&format!("{RUN} --env TRUSTING=true")).exits(1).prints("phantom");
}

#[test]
fn server_is_held_before_its_answer() {
    if let Some(lack) = cluster::Lack::of_hosts(Need::Syscalls, Kind::Local) {
        return crate::skip(&lack.text);
    }
    let steps = r#"{ request = "write", wait = false, deadline = "300ms" }, { before = "send" },
        { run = "sleep 1", on = "n1" }, { wait = "answer", assert = "info" }"#;
    let Some(dir) = store(steps) else { return };
    dir.run(RUN).exits(0);
    dir.write("s.toml", r#"steps = [{ before = "send", type = "vote" }]"#);
    dir.run(RUN).refuses("only a --program has single messages");
}
