//! `assay check-adapter` with a sound adapter of a small server, and with one bug at a time.

use crate::support::folder::{Folder, finish};
use crate::support::program::example;
use crate::support::python;
use std::thread;

const SYSTEM: &str = r#"
nodes = 1
port = 27311
start = "exec python3 server.py"
adapter = "exec python3 adapter.py"
[environment]
BUG = ""
[workloads.lin-kv]
mix = { write = 1, cas = 1 }
"#;

/// Each request follows a handshake. A set keeps an element once.
const SERVER: &str = r#"
import json, os, socketserver
from single_node import Refusal, Store
store = Store()
class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(self.rfile.readline())
        for request in map(json.loads, self.rfile):
            if request["type"] == "broadcast":
                store.topology(request)
            try:
                answer = store.answer(request)
            except Refusal as refusal:
                answer = refusal.args
            if isinstance(store.value, list):
                store.value = list(set(store.value))
            self.wfile.write(json.dumps(answer).encode() + b"\n")
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((os.environ["IP"], int(os.environ["PORT"])), Connection).serve_forever()
"#;

const ADAPTER: &str = r#"
import json, os, socket
from single_node import Refusal, Store, serve
BUG, errors = os.environ["BUG"], []
# As in Pika, a connection of the process to itself.
with socket.create_server(("127.0.0.1", 0)) as own, socket.create_connection(own.getsockname()):
    own.accept()
def send(request):
    with socket.create_connection((os.environ["IP"], int(os.environ["PORT"])), timeout=1) as connection:
        for message in "hello", request:
            connection.sendall(json.dumps(message).encode() + b"\n")
            answer = json.loads(connection.makefile().readline())
    if isinstance(answer, list):
        raise Refusal(*answer)
    if BUG == "refuses" and request.get("element") == 12:
        raise Refusal(11, "moved")
    return answer
def answer(request, retries=BUG == "retries"):
    if BUG == "gives-up" and errors:
        raise Refusal(11, "closed")
    try:
        return send(request)
    except ConnectionRefusedError:
        raise Refusal({"lies": 22, "conflicts": 30}.get(BUG, 11), "refused")
    except (OSError, ValueError) as error:
        errors.append(error)
        if retries:
            return answer(request, False)
        if BUG == "ends":
            raise
        if BUG == "conflicts":
            raise Refusal(30, "lost")
        if BUG == "hopes":
            return {}
        raise Refusal(11 if BUG == "denies" and isinstance(error, socket.timeout) else 13, "lost")
serve(Store().answer if BUG == "offline" else answer)
"#;

/// A set on three nodes, which share their files. A node that hears nothing after it has passed a write on redirects the client.
const CLUSTER: &str = r#"
import json, os, pathlib, socket, socketserver, sys
from single_node import Refusal, serve
IP, IPS, PORT = os.environ["IP"], os.environ["IPS"].split(), int(os.environ["PORT"])
def lines(name):
    return pathlib.Path(name).read_text().split() if os.path.exists(name) else []
def append(name, line):
    with open(name, "a") as file:
        file.write(f"{line}\n")
def leader():
    return [IPS[0], *lines("leaders")][-1]
def send(ip, request, timeout):
    try:
        with socket.create_connection((ip, PORT), timeout) as connection:
            connection.sendall(json.dumps(request).encode() + b"\n")
            return json.loads(connection.makefile().readline())
    except (OSError, ValueError):
        return None
def execute(request):
    if request["type"] == "read":
        return {"value": list(map(int, lines("elements")))}
    if leader() == IP or "forwarded" in request:
        append("elements", request["element"])
        return {} if any(send(ip, {"type": "read"}, 0.3) for ip in IPS if ip != IP) else "moved"
    if send(leader(), {**request, "forwarded": True}, 1) is not None:
        return {}
    append("leaders", IP)
    return "moved"
class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        for request in map(json.loads, self.rfile):
            self.wfile.write(json.dumps(execute(request)).encode() + b"\n")
def adapt(request):
    answer = send(IP, request, 2)
    if answer in (None, "moved"):
        raise Refusal(int(os.environ["MOVED"]) if answer else 13, str(answer))
    return answer
if sys.argv[1] == "adapter":
    sys.exit(serve(adapt))
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((IP, PORT), Connection).serve_forever()
"#;

const CLUSTER_SYSTEM: &str = r#"
nodes = 3
port = 27312
start = "exec python3 cluster.py server"
adapter = "exec python3 cluster.py adapter"
environment = { MOVED = 13 }
[workloads.g-set]
"#;

const TWICE: &str = "the write took effect 2 times";
const RESENT: &str = "the write was sent again";

/// The writes of each workload, and how their retries show.
const WRITES: [(&str, &[(&str, &str)]); 10] = [
    ("broadcast", &[("broadcast", RESENT)]),
    ("g-set", &[("add", RESENT)]),
    ("g-counter", &[("add", TWICE)]),
    ("lin-kv", &[("write", TWICE), ("cas", TWICE)]),
    ("txn-list-append", &[("append", TWICE)]),
    ("txn-rw-register", &[("w", TWICE)]),
    ("kafka", &[("send", TWICE), ("commit_offsets", "the write got ok without the server's answer")]),
    ("queue", &[("enqueue", TWICE), ("dequeue", TWICE)]),
    ("bank", &[("transfer", TWICE)]),
    ("lock", &[("acquire", TWICE), ("release", TWICE)]),
];

fn expect(arguments: &str, status: i32, texts: &[impl AsRef<str>]) {
    expect_of(SYSTEM, &format!("check-adapter {arguments}"), status, texts);
}

fn expect_of(system: &str, words: &str, status: i32, texts: &[impl AsRef<str>]) {
    if python::PROGRAM.is_none() || cluster::netns::available().is_err() {
        return crate::skip("the check of adapters needs python3 and network namespaces");
    }
    let dir = Folder::new();
    for (name, text) in
        [("store.toml", system), ("cluster.py", CLUSTER), ("server.py", SERVER), ("adapter.py", ADAPTER)]
    {
        dir.write(name, text);
    }
    let mut command = dir.command(&format!("{words} --system-file store.toml --deadline 3s"));
    command.env("PYTHONPATH", example("")).env("PYTHONDONTWRITEBYTECODE", "1");
    let mut run = finish(&mut command).exits(status);
    for text in texts {
        run = run.says(text.as_ref());
    }
}

/// Checks the workloads side by side, since they mostly wait. `lines` gets a row of [`WRITES`].
fn expect_of_all(bug: &str, status: i32, lines: fn(&(&str, &str)) -> [String; 3]) {
    thread::scope(|scope| {
        for (workload, writes) in WRITES {
            let texts: Vec<String> = writes.iter().flat_map(lines).collect();
            scope.spawn(move || expect(&format!("--env BUG={bug} --workload {workload}"), status, &texts));
        }
    });
}

#[test]
fn sound_adapter_passes_with_every_kind_of_write() {
    expect_of_all("none", 0, |(name, _)| {
        [
            format!("{name}: server absent: no effect, code 11"),
            format!("{name}: answer lost, silence: one effect, code 13"),
            format!("{name}: request lost, server dies: no effect, code 13"),
        ]
    });
}

#[test]
fn retry_shows_in_every_kind_of_write() {
    expect_of_all("retries", 1, |(name, finding)| {
        [
            format!("{name}: answer lost, connection reset: {finding}"),
            format!("{name}: answer lost, silence: {finding}"),
            format!("{name}: answer lost, server dies: the write took effect, but got code 11"),
        ]
    });
}

#[test]
fn wrong_answers_fail() {
    let denied = "answer lost, silence: the write took effect, but got code 11";
    expect("--env BUG=denies --workload g-set", 1, &[denied, "failed 1 of 9"]);
    expect("--env BUG=lies --workload bank", 1, &["transfer: server absent: the request got code 22"]);
    expect("--env BUG=hopes --workload g-set", 1, &["request lost, silence: the write had no effect"]);
}

#[test]
fn conflict_without_a_server_fails() {
    let texts = [
        "server absent: the request got code 30",
        "request lost, silence: the request got code 30",
        "leader changes: it needs at least 3 nodes",
    ];
    expect("--env BUG=conflicts --workload txn-list-append", 1, &texts);
}

#[test]
fn redirect_after_a_change_of_leader_is_no_refusal() {
    let texts = |seen| ["a follower", "the leader"].map(|node| format!("{node}, leader changes: {seen}"));
    let with_leader =
        format!("leader = 'test $IP = $(tail -n 1 leaders || echo ${{IPS%% *}})'{CLUSTER_SYSTEM}");
    expect_of(&with_leader, "check-adapter", 0, &texts("one effect, code 13"));
    expect_of(
        CLUSTER_SYSTEM,
        "check-adapter --env MOVED=11",
        1,
        &texts("the write took effect, but got code 11"),
    );
}

#[test]
fn run_doubts_the_adapter_of_a_refused_write() {
    let run = "run --env BUG=refuses --workload g-set --faults none --rate 30 --time-limit 2s";
    expect_of(SYSTEM, run, 1, &["the adapter may be at fault", "only if it promises no effect"]);
}

#[test]
fn adapter_must_survive_and_reconnect() {
    expect("--env BUG=ends", 1, &["the adapter ended", "ConnectionResetError"]);
    expect("--env BUG=gives-up", 1, &["although a new process of the adapter serves them"]);
}

#[test]
fn adapter_out_of_reach_is_unknown() {
    expect("--env BUG=offline", 3, &["without sending anything over TCP"]);
}

#[test]
fn workload_without_writes_is_refused() {
    expect("--workload echo", 2, &["echo has no write to check"]);
}
