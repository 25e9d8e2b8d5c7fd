//! `--virtual-time`: exact replay, its proof, and the programs that it cannot carry.

use crate::support::program::{assay_command, without_python};
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// A set on one node. It runs the code in `FIRST` at its start, and syncs its log if `SYNC` is set.
const NODE: &str = r#"#!/usr/bin/env python3
import json, os, random, sys, time
exec(os.environ.get("FIRST", ""))
path = os.environ["ASSAY_DATA_DIR"] + "/log"
log = open(path, "a")
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    answer = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    time.sleep(random.random() / 1000)
    if body["type"] == "read":
        answer["value"] = list(dict.fromkeys(json.loads(entry) for entry in open(path)))
    elif body["type"] == "add":
        print(json.dumps(body["element"]), file=log, flush=True)
        if "SYNC" in os.environ:
            os.fsync(log)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
"#;
/// Two servers send each other numbered datagrams, and log their delays and gaps.
const PING: &str = r#"
import select, socket
own = socket.socket(type=socket.SOCK_DGRAM)
own.bind((os.environ["IP"], 7000))
[peer] = set(os.environ["IPS"].split()) - {os.environ["IP"]}
last = None
for number in range(10**6):
    own.sendto(json.dumps([number, time.time()]).encode(), (peer, 7000))
    due = time.time() + 0.05
    while select.select([own], [], [], max(0, due - time.time()))[0]:
        got, sent = json.loads(own.recv(99))
        print(f"took {time.time() - sent:.2f} s", "after a gap" if last and got > last + 1 else "", flush=True)
        last = got
"#;
const POWER_LOSS: &str = "--virtual-time --program ./node.py -w g-set --nodes 1 --faults disk-power-loss \
    --time-limit 5s --rate 30 --seed 1";

struct Folder(TempDir);

impl Folder {
    fn new() -> Option<Folder> {
        if without_python() || !cfg!(target_arch = "x86_64") || cluster::netns::available().is_err() {
            crate::skip("these tests need Python, x86-64 and namespaces");
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("node.py"), NODE).unwrap();
        fs::set_permissions(folder.path().join("node.py"), fs::Permissions::from_mode(0o755)).unwrap();
        Some(Folder(folder))
    }

    fn command(&self, words: &str) -> Command {
        let mut command = assay_command();
        command.current_dir(&self.0).arg("run").args(words.split(' '));
        command
    }

    /// The run must end with this status, and print this text.
    fn expect(&self, words: &str, first: &str, status: i32, text: &str) {
        let output = self.command(words).env("FIRST", first).output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(status) && printed.contains(text), "{words}:\n{printed}");
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.0.path().join(path)).unwrap()
    }
}

#[test]
fn cluster_repeats_under_faults_and_another_schedule_differs() {
    let Some(folder) = Folder::new() else { return };
    let run =
        "--virtual-time -w register --faults kill-leader,partition-leader --time-limit 6s --rate 50 --seed 1";
    folder.expect(&format!("{run} --out a"), "", 0, "on virtual time");
    folder.expect("--replay a", "", 0, "note: exact: the replayed run");
    folder.expect("--replay a --schedule 1 --out b", "", 0, "--schedule 1");
    assert!(folder.read("a/register/history.jsonl") != folder.read("b/register/history.jsonl"));
    let results: Value = serde_json::from_str(&folder.read("a/results.json")).unwrap();
    assert_eq!(results["workloads"][0]["response"]["count"], 0, "virtual latencies are no measurements");
}

#[test]
fn power_loss_takes_only_unsynced_writes() {
    let Some(folder) = Folder::new() else { return };
    folder.expect(POWER_LOSS, "", 1, "note: exact: a second run");
    let synced = &format!("{POWER_LOSS} --env SYNC=1");
    folder.expect(synced, "", 0, "valid");
    // The node starts from a copy of its log, and never syncs the name of that copy.
    let copies = "import shutil; os.chdir(os.environ['ASSAY_DATA_DIR']); real = os.fsync
open('log', 'w').write(open('copy').read() if os.path.exists('copy') else '')
os.fsync = lambda log: (os.rename(shutil.copy('log', 'new'), 'copy'), real(open('copy')))";
    folder.expect(
        &format!("{synced} --disk-model posix"),
        copies,
        1,
        "with --disk-model ext4, this run is `valid`",
    );
}

#[test]
fn write_that_syncs_itself_is_torn() {
    let Some(folder) = Folder::new() else { return };
    let syncs_each_write = "import builtins
open = lambda path, mode='r': builtins.open(path, mode, opener=lambda path, flags: os.open(path, flags | os.O_DSYNC, 0o644))";
    let run = format!("{} --out out", POWER_LOSS.replace("power-loss", "torn-write"));
    let output = folder.command(&run).env("FIRST", syncs_each_write).output().unwrap();
    let results: Value = serde_json::from_str(&folder.read("out/results.json")).unwrap();
    let proof = &results["faults"][0]["proof"];
    assert!(proof["n1"]["sectors_kept"] == 1 && proof["missed"].is_null(), "{proof} {output:?}");
}

#[test]
fn text_log_in_the_data_folder_proves_no_power_loss() {
    let Some(folder) = Folder::new() else { return };
    let keeps_data_outside = "text = open(os.environ['ASSAY_DATA_DIR'] + '/requests.jsonl', 'a', buffering=1)
time.sleep = lambda _: print('{}', file=text)
os.environ['ASSAY_DATA_DIR'] = '.'";
    folder.expect(POWER_LOSS, keeps_data_outside, 3, "synced no file in its data folder");
}

#[test]
fn failing_run_shrinks_to_a_scenario_that_the_mended_store_passes() {
    let Some(folder) = Folder::new() else { return };
    folder.expect(&format!("{POWER_LOSS} --out found"), "", 1, "s, fault begins");
    let mut shrink = assay_command();
    let output = shrink.current_dir(&folder.0).args(["shrink", "found"]).env("FIRST", "").output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("failed in 10 of 10 runs"), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("  process "), "no witness: {output:?}");
    let scenario = folder.read("found/scenario.toml");
    assert!(
        ["rate =", "seed =", "sleep =", "optional ="].iter().all(|key| !scenario.contains(key)),
        "{scenario}"
    );
    let run = "--virtual-time --program ./node.py --scenario found/scenario.toml --seed 77";
    folder.expect(&format!("{run} --out steps"), "", 1, "lost-element");
    folder.expect("--replay steps --out again", "", 1, "--scenario again/scenario.toml");
    folder.expect(&format!("{run} --env SYNC=1"), "", 0, "valid");
}

#[test]
fn passing_errors_do_not_end_the_wait_for_a_lagging_node() {
    const LAGS: &str = r#"
def lagging(message, dumps=json.dumps, begun=time.time()):
    age = time.time() - begun
    if isinstance(message, dict) and message["body"]["type"] == "read_ok" and age < 50:
        message["body"].update({"type": "error", "code": 11} if 35 < age < 38 else {"value": []})
    return dumps(message)
json.dumps = lagging
"#;
    let Some(folder) = Folder::new() else { return };
    let run = "--virtual-time --program ./node.py -w g-set --nodes 1 --faults none --time-limit 2s --rate 40 --seed 1";
    folder.expect(run, LAGS, 0, "valid");
}

#[test]
fn anomaly_after_a_refusal_counts_only_if_real_time_shows_it() {
    let Some(folder) = Folder::new() else { return };
    let run = "--virtual-time --program ./node.py -w g-set --nodes 1 --faults none --time-limit 2s --rate 40 --seed 1 --final-reads 10s";
    // `tee` moves no bytes here, and fails only on virtual time.
    let tries = "import ctypes; is_refused = ctypes.CDLL(None).syscall(276, 0, 1, 0, 0) < 0";
    let forgets = "json.loads = lambda text, loads=json.loads: loads(text) if '{' in text else -1";
    folder.expect(run, tries, 0, "not tested: what the store does with `tee`");
    folder.expect(run, &format!("{tries}\nif is_refused: {forgets}"), 3, "has refused a node `tee`");
    folder.expect(run, &format!("{tries}\n{forgets}"), 1, "shows on real time too");
    // `perf_event_open` is harmless, so this anomaly stands although only virtual time has it.
    let counts = "import ctypes, errno; ctypes.CDLL(None, use_errno=True).syscall(298, 0, 0, 0, 0, 0)";
    let if_refused = format!("{counts}\nif ctypes.get_errno() == errno.ENOSYS: {forgets}");
    folder.expect(run, &if_refused, 1, "note: exact");
}

#[test]
fn clock_begins_now_and_a_replay_repeats_it() {
    let Some(folder) = Folder::new() else { return };
    let run = "--virtual-time --program ./node.py -w g-set --nodes 1 --faults none --time-limit 1s --rate 40 --seed 1 --out a";
    let is_later = "assert time.time() >= os.stat('node.py').st_mtime; random.seed(time.time())";
    folder.expect(run, is_later, 0, "--clock-start");
    folder.expect("--replay a", is_later, 0, "note: exact: the replayed run");
    folder.expect("--replay a --clock-start 2020-01-01T00:00:00Z", is_later, 3, "AssertionError");
}

#[test]
fn crash_point_counts_the_calls_of_all_threads_in_both_times() {
    let Some(folder) = Folder::new() else { return };
    let thread_each = "import threading; real = os.fsync
def sync(file):
    thread = threading.Thread(target=lambda: (os.ftruncate(file.fileno(), os.fstat(file.fileno()).st_size), real(file)))
    thread.start(); thread.join()
os.fsync = sync";
    let has_tracer =
        cluster::Lack::of_hosts(cluster::testbed::Need::Syscalls, cluster::Kind::Local).is_none();
    if !has_tracer {
        crate::skip("crash points on real time need the right to trace");
    }
    for clock in ["--virtual-time "].into_iter().chain(has_tracer.then_some("")) {
        let run = "--program ./node.py -w g-set --nodes 1 --env SYNC=1 --time-limit 6s --rate 30 --seed 1 --rough 600ms";
        for (point, call) in [("sync", "fsync"), ("truncate", "ftruncate")] {
            let out = format!("{point}{}", clock.trim());
            folder.expect(
                &format!("{clock}{run} --faults syscall-kill-at-{point} --out {out}"),
                thread_each,
                0,
                "valid",
            );
            let results: Value = serde_json::from_str(&folder.read(&format!("{out}/results.json"))).unwrap();
            let is_late_hit = |fault: &Value| {
                fault["value"]["when"].as_u64() > Some(1)
                    && fault["proof"].to_string().contains(&format!("\"{call}("))
            };
            assert!(results["faults"].as_array().unwrap().iter().any(is_late_hit), "{}", results["faults"]);
        }
    }
}

#[test]
fn datagrams_are_delayed_and_lost() {
    let Some(folder) = Folder::new() else { return };
    let system = "port = 7000\nready = 'true'\nstart = 'exec ./node.py'\nadapter = 'FIRST= ASSAY_DATA_DIR=. ./node.py'";
    fs::write(folder.0.path().join("udp.toml"), system).unwrap();
    let run = "--virtual-time --system-file udp.toml -w echo --nodes 2 --concurrency 2 --latency 30ms \
        --faults packet-loss --time-limit 10s --rate 20 --seed 1 --out a";
    folder.expect(run, PING, 0, "valid");
    let log = folder.read("a/nodes/n1.log");
    assert!(log.contains("took 0.03 s after a gap"), "{log}");
}

#[test]
fn input_from_outside_is_not_exact_and_keeps_the_verdict() {
    let Some(folder) = Folder::new() else { return };
    let leak = "os.path.exists('seen') and time.sleep(0.1); open('seen', 'w')";
    folder.expect(POWER_LOSS, leak, 1, "note: not exact: a second run first differs");
}

#[test]
fn program_that_cannot_run_gets_the_cause_and_no_anomaly() {
    let Some(folder) = Folder::new() else { return };
    let run = &format!("{POWER_LOSS} --must-recover");
    folder.expect(run, "while True: pass", 3, "on n1 has computed for 5 s without a system call");
    folder.expect(run, "os.mkfifo('fifo'); open('fifo')", 3, "does not handle");
    folder.expect(
        run,
        "import ctypes; assert ctypes.CDLL(None).syscall(425, 1, 0) > 0",
        3,
        "has no io_uring",
    );
}

#[test]
fn stopped_node_is_free_for_a_debugger_and_ends_with_the_command() {
    let Some(folder) = Folder::new() else { return };
    folder.expect(&format!("{POWER_LOSS} --out a"), "", 1, "anomaly");
    let mut replay = folder
        .command("--replay a --stop-at answer:5")
        .env("FIRST", "")
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(replay.stdout.take().unwrap()).lines().map(Result::unwrap);
    let printed = Vec::from_iter(lines.take_while(|line| !line.starts_with("Ctrl-C")));
    let pid = printed.iter().find_map(|line| line.split("gdb -p ").nth(1)).unwrap_or("none");
    let becomes = |wanted: fn(&str) -> bool| {
        let deadline = Instant::now() + Duration::from_secs(60);
        std::iter::repeat_with(|| std::thread::sleep(Duration::from_millis(10)))
            .take_while(|()| Instant::now() < deadline)
            .any(|()| wanted(&fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default()))
    };
    let was_stopped = becomes(|status| status.contains("T (stopped)") && status.contains("TracerPid:\t0"));
    replay.kill().unwrap();
    replay.wait().unwrap();
    assert!(was_stopped && printed[0].contains("after the same"), "{printed:?}");
    assert!(becomes(str::is_empty), "process {pid} stays");
}
