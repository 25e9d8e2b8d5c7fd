//! The keys of a system file, on servers that only keep files. Their adapter echoes while the file `up` exists.

use crate::support::folder::{Finished, Folder};
use crate::support::program::{assay_command, without_python};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;
use tempfile::TempDir;

pub(crate) const ADAPTER: &str = r#"
import json, os, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    answer = {"type": body["type"] + "_ok", "echo": body.get("echo")}
    if not os.path.exists(os.environ["DATA"] + "/up"):
        answer = {"type": "error", "code": 11}
    answer["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
"#;

const SERVER: &str = r#"
port = 7001
start = 'echo "$VERSION $JOINS"; touch "$DATA/up"; exec sleep 600'
ready = 'test -e "$DATA/up"'
adapter = "exec python3 adapter.py"
"#;

/// The same with a command that differs between versions.
fn server_with_versions() -> String {
    SERVER.replace("sleep 600", r#"tail -F "$DATA/$VERSION""#)
}

/// Runs `assay` with a system file; `None` if Python is missing.
fn assay(file: &str, arguments: &str) -> Option<(TempDir, Output)> {
    if without_python() {
        return None;
    }
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("adapter.py"), ADAPTER).unwrap();
    fs::write(dir.path().join("store.toml"), format!("{file}\n[environment]\nVERSION = 'one'\n")).unwrap();
    let mut command = assay_command();
    command.args(arguments.split(' ')).args(["--system-file", "store.toml"]);
    if !arguments.contains("--cluster") {
        command.args(["--cluster", "local"]);
    }
    let output = command.current_dir(dir.path()).output().unwrap();
    Some((dir, output))
}

fn run(file: &str, arguments: &str) -> Option<(TempDir, Output)> {
    assay(file, &format!("run --workload echo --rate 100 --seed 1 --out out {arguments}"))
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

fn log(dir: &Path, node: &str) -> String {
    fs::read_to_string(dir.join(format!("out/nodes/{node}.log"))).unwrap()
}

#[test]
fn interrupt_ends_the_wait_for_a_server_that_cannot_restart() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.write("adapter.py", ADAPTER);
    let file = r#"
        port = 7001
        start = 'if test -e "$DATA/up"; then touch stuck; fi; touch "$DATA/up"; exec sleep 600'
        ready = 'test -e "$DATA/up" && test ! -e stuck'
        adapter = "exec python3 adapter.py"
        time-limits.start = "2m"
    "#;
    dir.write("store.toml", file);
    let line = "run --cluster local --nodes 1 --workload echo --rate 20 --faults kill --fault-time 200ms --time-limit 5s --seed 1 --out out";
    let mut child = dir.command(line).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    while !dir.join("stuck").exists() {
        assert!(child.try_wait().unwrap().is_none(), "the run has ended without a restart");
        std::thread::sleep(Duration::from_millis(20));
    }
    kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).unwrap();
    let run = Finished::from(child.wait_with_output().unwrap()).exits(3).prints("interrupted");
    let results = dir.results("out", &run);
    assert!(results["run"]["duration_s"].as_f64().unwrap() < 60.0, "{results}");
}

#[test]
fn every_key_gives_its_faults() {
    let server = server_with_versions();
    let file = format!(
        r#"{server}
        start-in-turn = true
        setup = 'echo "routers at $ROUTER_IPS"'
        leader = 'test "$NUMBER" = 2'
        leave = 'echo "leaves by $PEER"'
        join = 'test -e "$DATA/up"'
        [groups.router]
        nodes = 1
        start = 'echo "I am $NODE"; exec sleep 600'
        [custom-faults.mark]
        target = "leader"
        start = 'touch "$DATA/mark"'
        prove = 'test -e "$DATA/mark"'
        end = 'rm "$DATA/mark"'
        [upgrade]
        environment = {{ VERSION = "two" }}
        "#
    );
    let Some((dir, output)) = run(&file, "--faults stop-leader,member-replace,mark,upgrade --time-limit 4s")
    else {
        return;
    };
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let results = results(dir.path());
    let hit = |name: &str| {
        let faults = results["faults"].as_array().unwrap();
        faults.iter().find(|fault| fault["value"]["fault"] == name).expect(name)["value"]["nodes"].clone()
    };
    assert_eq!([hit("stop-leader"), hit("custom-mark")], [["n2"], ["n2"]].map(Value::from));
    let replaced = log(dir.path(), hit("member-replace")[0].as_str().unwrap());
    assert!(replaced.contains("leaves by 127.") && replaced.contains(" yes\n"), "{replaced}");
    assert!(["n1", "n2", "n3"].iter().all(|node| log(dir.path(), node).contains("\ntwo ")));
    assert!(
        log(dir.path(), "n1").contains("routers at 127.")
            && log(dir.path(), "router1").contains("I am router1")
    );
}

#[test]
fn clients_ask_new_and_removed_nodes_while_versions_change() {
    let steps = tempfile::NamedTempFile::new().unwrap();
    let scenario = r#"
        rate = 100
        steps = [
          { upgrade = "n3" }, { upgrade = "n1" }, { rollback = "n3" },
          { join = ["n4", "n5"] }, { leave = "n2" },
          { request = "any", to = "n2", expect = "ok" },
          { sleep = "500ms" },
        ]"#;
    fs::write(&steps, scenario).unwrap();
    let server = server_with_versions();
    let file = format!(
        r#"{server}
        leave = 'echo "leaves"'
        join = 'echo "joins $(echo $IPS | wc -w)"'
        upgrade = {{ environment.VERSION = "two", rollback = "while-mixed" }}
        "#
    );
    let Some((dir, output)) = run(&file, &format!("--scenario {}", steps.path().display())) else { return };
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(
        text(&output).contains("from VERSION=one to VERSION=two; 2 upgrades and 1 rollback"),
        "{}",
        text(&output)
    );
    let [n2, n5] = ["n2", "n5"].map(|node| log(dir.path(), node));
    assert!(n2.contains("leaves") && n2.contains("joins 3"), "{n2}");
    assert!(n5.contains("one yes") && n5.contains("joins 5") && n5.contains("leaves"), "{n5}");
    let history = fs::read_to_string(dir.path().join("out/echo/history.jsonl")).unwrap();
    assert!(history.contains(r#""node":"n4""#) && history.contains(r#""node":"n5""#));
}

#[test]
fn exported_values_reach_all_nodes_and_adapters() {
    let file = r#"
        port = 7001
        prepare = 'echo "assay-export IDS=id$NUMBER"'
        start = 'echo "starts with $IDS"; touch "$DATA/up"; exec sleep 600'
        ready = 'test -e "$DATA/up"'
        setup = 'echo "assay-export TOKEN=from $NODE"'
        after-setup = 'echo "joins with the token $TOKEN"'
        adapter = 'test "$TOKEN" = "from n1"; exec python3 adapter.py'
        "#;
    let flags = "--faults none --time-limit 1s";
    let Some((dir, output)) = run(file, flags) else { return };
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    for node in ["n1", "n2", "n3"] {
        let log = log(dir.path(), node);
        assert!(
            log.contains("starts with id1 id2 id3") && log.contains("joins with the token *******"),
            "{log}"
        );
    }
    let Some((_dir, output)) = run(&file.replace("TOKEN=", "PORT="), flags) else { return };
    assert!(text(&output).contains("`setup` failed on n1: it exports `PORT`"), "{}", text(&output));
}

#[test]
fn failed_start_names_each_node_and_quotes_the_cause_first() {
    // `ready` fails only after the groups have written their logs.
    let file = r#"
        port = 7001
        start = 'echo "waits for the monitor"; exec sleep 600'
        ready = 'until test -e monitor1 -a -e proxy1; do sleep 0.05; done; false'
        adapter = "exec python3 adapter.py"
        [time-limits]
        start = 1
        ready = 60
        [groups.monitor]
        nodes = 1
        start = 'echo "FATAL: no lock file"; seq 4; touch $NODE; exec sleep 600'
        ready = 'false'
        [groups.proxy]
        nodes = 1
        start = 'echo "ERROR: no backend"; touch $NODE; exec sleep 600'
        "#;
    let Some((_dir, output)) = run(file, "--nodes 2 --faults none --time-limit 1s") else { return };
    let text = text(&output);
    let lines: Vec<&str> = text.lines().skip_while(|line| !line.contains("are not ready after")).collect();
    let expected = [
        ("assay: ", "n1, n2 and monitor1 are not ready"),
        ("  monitor1: ", "its log has: FATAL: no lock file; it ends: 1 / 2 / 3 / 4"),
        ("  proxy1: ", "ready, but its log has: ERROR: no backend"),
        ("  n1: ", "`ready` failed"),
        ("  n2: ", "`ready` failed"),
    ];
    for (at, (start, part)) in expected.into_iter().enumerate() {
        assert!(lines.get(at).is_some_and(|line| line.starts_with(start) && line.contains(part)), "{text}");
    }
}

#[test]
fn nodes_in_namespaces_share_a_subnet_and_have_the_folders_of_run() {
    if let Err(why) = cluster::netns::available() {
        return crate::skip(&why.to_string());
    }
    let lock = if Path::new("/run/lock").is_dir() { "test -d /run/lock" } else { "true" };
    let file = format!("{SERVER}prepare = '{lock}; ip -o address show eth0; exit 7'");
    let Some((_dir, output)) = run(&file, "--cluster netns --faults none --time-limit 1s") else { return };
    assert!(text(&output).contains("inet 10.99.0.11/24 "), "{}", text(&output));
}

#[test]
fn late_fault_delays_the_next_of_its_family() {
    // All nodes share the mark, so a fault that begins too early finds it.
    let slow =
        "[custom-faults.slow]\nstart = 'mkdir mark'\nprove = 'test -d mark'\nend = 'sleep 1; rmdir mark'";
    for pace in ["--nemesis-interval 200ms", "--rough 100ms"] {
        let flags = format!("--faults slow --overlap 2 --time-limit 2s {pace}");
        let Some((_dir, output)) = run(&format!("{SERVER}{slow}"), &flags) else { return };
        let text = text(&output);
        assert!(output.status.success() && !text.contains("before the fault"), "{pace}: {text}");
    }
}

#[test]
fn missing_evidence_is_never_valid() {
    let once = r#"'test -e "$DATA/old" && rm "$DATA/up" || touch "$DATA/old" "$DATA/up"; exec sleep 600' # "#;
    let forgetful =
        SERVER.replace("start = ", &format!("start = {once}")).replace("/up\"'\nad", "/old\"'\nad");
    let logs = SERVER.replace("echo ", "echo PANIC ") + "crash-patterns = '^PANIC'\n";
    let idle = "[custom-faults.idle]\nstart = 'true'\nprove = 'true'\nend = 'true'";
    let cases = [
        (forgetful + "[time-limits]\nfinal-reads = 1", "kill", 3, "n1 served no request after healing"),
        (logs, "none", 1, "matches `^PANIC`"),
        (format!("{SERVER}{idle}"), "idle", 3, "`prove` succeeds on n1 before the fault"),
        (SERVER.to_owned(), "kill-leader", 2, "add `leader` to the system file"),
        (SERVER.to_owned(), "kill --fault-time 25s", 2, "use --time-limit 50s"),
        (
            format!("{SERVER}setup = 'echo stuck; sleep 600'\n[time-limits]\nstart = 3"),
            "none",
            2,
            "`setup` failed on n1: it did not end in 3 s; its log ends: stuck",
        ),
    ];
    // The runs mostly wait, so they run side by side.
    std::thread::scope(|scope| {
        for (file, faults, status, say) in &cases {
            scope.spawn(move || {
                let Some((_dir, output)) = run(file, &format!("--nodes 1 --time-limit 2s --faults {faults}"))
                else {
                    return;
                };
                assert!(
                    output.status.code() == Some(*status) && text(&output).contains(say),
                    "{say}: {}",
                    text(&output)
                );
            });
        }
    });
}

#[test]
fn list_names_the_key_that_a_fault_needs() {
    let Some((_dir, output)) = assay(SERVER, "list") else { return };
    assert!(text(&output).lines().all(|line| line.len() <= 100), "{}", text(&output));
    // Joins the lines of each item.
    let text = text(&output)
        .replace("\n   ", " ")
        .split(' ')
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ");
    let line = |fault: &str| text.lines().find(|line| line.contains(fault)).expect(fault);
    assert!(line("kill-leader").ends_with("add `leader` to the system file"), "{text}");
    assert!(line("kill-one").trim_start().starts_with("kill "), "{text}");
}

#[test]
fn results_have_the_version_and_the_fault_time_of_the_file() {
    let file = format!("{SERVER}version = 'echo store $VERSION'\nfault-time = '300ms'\n");
    let Some((dir, output)) = run(&file, "--faults pause --time-limit 3s") else { return };
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let results = results(dir.path());
    assert_eq!(results["run"]["system"], "store.toml (store one)");
    let notes = results["notes"].to_string();
    for part in ["tested version: store one", "store.toml (sha256:", "tested settings: VERSION=one"] {
        assert!(
            notes.contains(part) && text(&output).contains(part.trim_start_matches("tested ")),
            "{part}: {notes}"
        );
    }
    assert!(results["run"]["command"].as_str().unwrap().contains("--fault-time 300ms"), "{}", results["run"]);
}

#[test]
fn test_count_repeats_the_run() {
    let Some((dir, output)) = run(SERVER, "--faults none --time-limit 1s --test-count 2") else { return };
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(dir.path().join("out/2/results.json").is_file());
}

fn results(dir: &Path) -> Value {
    serde_json::from_slice(&fs::read(dir.join("out/results.json")).unwrap()).unwrap()
}

#[test]
fn server_never_sees_its_disk_lose_power() {
    if !nix::unistd::geteuid().is_root() || !Path::new("/dev/loop-control").exists() {
        return crate::skip("disks need root and loop devices");
    }
    let writes = r#"; echo starts; while echo >> "$DATA/written"; do :; done; echo failed; exec"#;
    let file = SERVER.replace("; exec", writes).replace("port = 7001", "port = 7001\nnodes = 2");
    let faults = "--cluster netns --faults disk-power-loss,disk-power-loss-all --time-limit 3s";
    let Some((dir, output)) = run(&file, faults) else { return };
    let logs = log(dir.path(), "n1") + &log(dir.path(), "n2");
    let lines = |word: &str| logs.lines().filter(|line| line.ends_with(word)).count();
    assert_eq!((lines("starts"), lines("failed")), (5, 0), "{logs}{}", text(&output));
}

#[test]
fn server_stays_down_during_a_power_loss_that_interrupts_its_start() {
    if !nix::unistd::geteuid().is_root() || !Path::new("/dev/loop-control").exists() {
        return crate::skip("disks need root and loop devices");
    }
    let folder = crate::support::folder::Folder::new();
    folder.write("adapter.py", ADAPTER);
    // The second start never becomes ready.
    folder.write(
        "store.toml",
        r#"
        port = 7001
        start = 'echo >> starts; test "$(wc -l < starts)" != 2 || echo hangs; touch "$DATA/up"; exec sleep 600'
        ready = 'test "$(wc -l < starts)" != 2 && test -e "$DATA/up"'
        repair = "true"
        adapter = "exec python3 adapter.py"
        "#,
    );
    folder.write(
        "twice.toml",
        r#"steps = [
          { fault = "disk-power-loss", on = "n1" },
          { start = "n1" },
          { wait = "log", text = "hangs" },
          { fault = "disk-power-loss", on = "n1", for = "1s" },
        ]"#,
    );
    let run = folder.run(
        "run --system-file store.toml -w echo --nodes 1 --cluster netns --scenario twice.toml --out out",
    );
    assert_eq!(folder.read("out/nodes/n1.log").matches("--- start ").count(), 3, "{}", run.text);
    assert!(!run.text.contains("ended by itself"), "{}", run.text);
}

#[test]
fn client_of_a_kept_cluster_sees_the_disk_of_its_node() {
    if !nix::unistd::geteuid().is_root() || !Path::new("/dev/loop-control").exists() {
        return crate::skip("disks need root and loop devices");
    }
    let folder = crate::support::folder::Folder::new();
    let client = r#"ls "$DATA/up" adapter.py /proc/self/exe"#;
    // A wrong echo makes the run fail, so that its cluster stays.
    folder.write("adapter.py", &ADAPTER.replace(r#"body.get("echo")"#, "0"));
    folder.write("store.toml", &format!("{SERVER}client = '{client}'\nenvironment.VERSION = '1'"));
    let mut command = folder.command(
        "run --system-file store.toml -w echo --nodes 1 --cluster netns --faults disk-power-loss --time-limit 3s \
         --keep-cluster 2m",
    );
    let mut run = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(run.stderr.take().unwrap()).lines().map(Result::unwrap);
    let mut obey = |start: &str| {
        let line = lines.find(|line| line.contains(start)).expect(start);
        Command::new("sh").args(["-c", &line[line.find(start).unwrap()..]]).output().unwrap()
    };
    let client = obey("nsenter ");
    obey(&format!("kill {}", run.id()));
    run.wait().unwrap();
    assert!(client.status.success() && text(&client).contains("n1.disk/data/up"), "{}", text(&client));
}

#[test]
fn next_fault_waits_for_recovery() {
    // The third look after a start succeeds.
    let file = SERVER.replace("; exec", r#"; : > "$DATA/looks"; exec"#)
        + r#"recovered = 'echo >> "$DATA/looks"; test "$(wc -l < "$DATA/looks")" = 3 && echo >> recoveries'"#;
    let arguments = "--nodes 1 --faults kill,stop-one --time-limit 1s";
    let Some((dir, output)) = run(&file, arguments) else { return };
    assert_eq!(fs::read_to_string(dir.path().join("recoveries")).unwrap(), "\n\n", "{}", text(&output));
    assert!(!text(&output).contains("in vain"), "{}", text(&output));

    let file = format!("{SERVER}recovered = 'echo behind; false'\n[time-limits]\nrecovery = 2");
    let Some((dir, output)) = run(&file, &format!("{arguments} --final-reads 1s")) else { return };
    assert!(text(&output).contains("has not recovered after healing"), "{}", text(&output));
    assert_eq!(output.status.code(), Some(3));
    assert!(results(dir.path())["notes"].to_string().contains("the next fault waited 2s in vain"));
    assert_eq!(results(dir.path())["faults"].as_array().unwrap().len(), 2);
}

#[test]
fn short_run_takes_the_default_faults_that_fit() {
    let file = format!("{SERVER}faults = ['kill', 'pause']\nfault-time = '1s'\n");
    let Some((dir, output)) = run(&file, "--time-limit 2s") else { return };
    assert!(text(&output).contains("room for 1 of the store's 2 faults of 1s each"), "{}", text(&output));
    let command = results(dir.path())["run"]["command"].to_string();
    assert!(command.contains("--faults pause") && command.contains("--fault-time 1s"), "{command}");
}

#[test]
fn port_in_use_is_refused_before_any_script_runs() {
    let other = std::net::TcpListener::bind("0.0.0.0:0").unwrap();
    let port = other.local_addr().unwrap().port().to_string();
    let file = SERVER.replace("7001", &port) + "prepare = 'touch prepared'";
    let Some((dir, output)) = run(&file, "--time-limit 1s") else { return };
    assert_eq!(output.status.code(), Some(2), "{}", text(&output));
    assert!(text(&output).contains(&format!(":{port} is in use by another program")), "{}", text(&output));
    assert!(!dir.path().join("prepared").exists());
}
