//! `assay check-adapter` with a sound adapter of a small server, and with one bug at a time.

use std::{fs, process::Command};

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
def send(request):
    with socket.create_connection((os.environ["IP"], int(os.environ["PORT"])), timeout=0.5) as connection:
        for message in "hello", request:
            connection.sendall(json.dumps(message).encode() + b"\n")
            answer = json.loads(connection.makefile().readline())
    if isinstance(answer, list):
        raise Refusal(*answer)
    return answer
def answer(request, retries=BUG == "retries"):
    if BUG == "gives-up" and errors:
        raise Refusal(11, "closed")
    try:
        return send(request)
    except ConnectionRefusedError:
        raise Refusal(20 if BUG == "finds-nothing" else 11, "refused")
    except (OSError, ValueError) as error:
        errors.append(error)
        if retries:
            return answer(request, False)
        if BUG == "ends":
            raise
        if BUG == "hopes":
            return {}
        raise Refusal(11 if BUG == "denies" and isinstance(error, socket.timeout) else 13, "lost")
serve(Store().answer if BUG == "offline" else answer)
"#;

const WORKLOADS: &str =
    "broadcast,g-set,g-counter,lin-kv,txn-list-append,txn-rw-register,kafka,queue,bank,lock";

fn expect(arguments: &str, status: i32, texts: &[&str]) {
    if Command::new("python3").arg("--version").output().is_err() || cluster::netns::available().is_err() {
        return eprintln!("SKIPPED: the check of adapters needs python3 and network namespaces");
    }
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in [("store.toml", SYSTEM), ("server.py", SERVER), ("adapter.py", ADAPTER)] {
        fs::write(dir.path().join(name), text).unwrap();
    }
    let output = Command::new(env!("CARGO_BIN_EXE_assay"))
        .args(["check-adapter", "--system-file", "store.toml", "--deadline", "2s"])
        .args(arguments.split(' '))
        .env("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/program"))
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .current_dir(dir.path())
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(status), "{printed}");
    for text in texts {
        assert!(printed.contains(text), "`{text}` is not in:\n{printed}");
    }
}

#[test]
fn sound_adapter_passes_with_every_kind_of_write() {
    let texts = [
        "cas: server absent: no effect, code 11",
        "cas: answer lost, silence: one effect, code 13",
        "cas: request lost, server dies: no effect, code 13",
        "passed all 122 situations",
    ];
    expect(&format!("--workload {WORKLOADS}"), 0, &texts);
}

#[test]
fn retry_shows_in_every_kind_of_write() {
    let twice = "write,cas,g-counter add,append,w,send,enqueue,dequeue,transfer,acquire,release"
        .split(',')
        .map(|name| format!(" {name}: answer lost, connection reset: the write took effect 2 times"))
        .collect::<Vec<_>>();
    let mut texts = vec![
        "g-set add: answer lost, silence: the write was sent again",
        "broadcast: answer lost, connection reset: the write was sent again",
        "UNKNOWN kafka commit_offsets: answer lost, connection reset",
        "cas: answer lost, server dies: the write took effect, but got code 11",
    ];
    texts.extend(twice.iter().map(String::as_str));
    expect(&format!("--env BUG=retries --workload {WORKLOADS}"), 1, &texts);
}

#[test]
fn wrong_answers_fail() {
    let denied = "answer lost, silence: the write took effect, but got code 11";
    expect("--env BUG=denies --workload g-set", 1, &[denied, "failed 1 of 9"]);
    expect("--env BUG=finds-nothing", 1, &["cas: server absent: the request got code 20"]);
    expect("--env BUG=hopes --workload g-set", 1, &["request lost, silence: the write had no effect"]);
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
