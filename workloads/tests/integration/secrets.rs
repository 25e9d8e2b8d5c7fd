//! Secrets, and text that would control a terminal, in the output and the files of commands.

use crate::support::folder::{Finished, Folder, finish};
use crate::support::program::without_python;
use std::fs;
use std::path::Path;
use std::process::Command;

/// Every secret has this part.
const MARK: &str = "Hush7";

/// The server logs all its secrets. `setup` logs one before it exports it.
const STORE: &str = r#"
nodes = 1
port = 7001
start = 'env; cat db.conf; touch "$DATA/up"; exec sleep 600'
ready = 'test -e "$DATA/up"'
setup = 'drawn=$(printf "Hu%s7-$$" sh); echo "made $drawn"; echo "assay-export TOKEN=$drawn"'
adapter = "exec python3 adapter.py"
[environment]
FILE_PASSWORD = "Hush7-of-file"
DB_PASSWORD = ""
WEAK_PASSWORD = ""
URL = ""
[endpoints]
setup = 'cat /proc/$PPID/cmdline >arguments'
cleanup = "true"
[workloads.echo]
[workloads.lin-kv]
"#;

/// It repeats its secrets in its log, in wrong echoes and in errors. With other values than the right ones, it does not start.
const ADAPTER: &str = r#"
import json, os, sys
leak = " ".join(sorted(value for value in os.environ.values() if "sh7" in value and "{" not in value))
print(leak, file=sys.stderr, flush=True)
assert os.environ.get("PASSWORD", "").endswith("user") or os.environ["DB_PASSWORD"].endswith("'$flag")
for message in map(json.loads, sys.stdin):
    request = message["body"]
    body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"], "echo": leak}
    if request["type"] not in ("init", "echo"):
        body.update(type="error", code=11, text=leak)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;

const FLAGS: &str = "--system-file store.toml --cluster local --rate 50 --seed 1 --env DB_PASSWORD=Hush7'$flag \
                     --env URL=db://app:Hush7-of-url@db/x --env WEAK_PASSWORD=1";
const ECHO: &str = "--workload echo --time-limit 1s";
const VARIABLES: [(&str, &str); 3] =
    [("DB_PASSWORD", "Hush7'$flag"), ("URL_SECRET", "Hush7-of-url"), ("WEAK_PASSWORD", "1")];

fn store() -> Folder {
    let folder = Folder::new();
    folder.write("store.toml", STORE);
    folder.write("adapter.py", ADAPTER);
    folder.write("db.conf", "port 1\nrequirepass Hush7-of-conf\n");
    fs::create_dir(folder.join("out")).unwrap();
    folder
}

/// Runs a command that writes below `out`, and asserts that no secret is there or in the output.
#[track_caller]
fn without_leak(folder: &Folder, command: &mut Command) -> Finished {
    command.env("CI_TOKEN", "Hush7-of-job").env("GITHUB_STEP_SUMMARY", folder.join("out/job.md"));
    let run = finish(command);
    assert!(!run.text.contains(MARK), "{}", run.text);
    assert_no_secret_below(&folder.join("out"));
    run
}

fn assert_no_secret_below(path: &Path) {
    if path.is_dir() {
        return path.read_dir().unwrap().for_each(|entry| assert_no_secret_below(&entry.unwrap().path()));
    }
    let bytes = fs::read(path).unwrap();
    let text = String::from_utf8_lossy(&bytes);
    assert_eq!(text.lines().find(|line| line.contains(MARK)), None, "{}", path.display());
}

#[test]
fn run_keeps_no_secret_and_repeats_with_the_environment() {
    if without_python() {
        return;
    }
    let folder = store();
    let assay = |line: &str| without_leak(&folder, &mut folder.command(line));
    let first = assay(&format!("run {FLAGS} {ECHO} --faults none --out out/run")).exits(1);
    assert!(folder.read("out/run/nodes/n1.log").contains("requirepass *************\n"));
    assay("check out/run").exits(1);
    assay("run --replay out/run").refuses("environment variable DB_PASSWORD");
    without_leak(&folder, folder.command("run --replay out/run --out out/replay").envs(VARIABLES)).exits(1);

    let results = folder.results("out/run", &first);
    let repeat = results["run"]["command"].as_str().unwrap();
    assert!(first.stdout.contains(repeat), "{repeat}\n{}", first.text);
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{repeat} --out out/repeat")]).current_dir(folder.join(""));
    without_leak(&folder, &mut shell).says("DB_PASSWORD: unset");
    without_leak(&folder, shell.envs(VARIABLES)).exits(1);
}

#[test]
fn search_and_bench_keep_no_secret() {
    if without_python() {
        return;
    }
    let folder = store();
    let assay = |line: &str| without_leak(&folder, &mut folder.command(line));
    assay(&format!(
        "search {FLAGS} --workload echo --faults kill --jobs 1 --shrink-time 0s --out out/search"
    ))
    .exits(1);
    assay(&format!("bench {FLAGS} --workload lin-kv --time-limit 1s --warmup 0s --out out/bench"))
        .says("DB_PASSWORD=***********");
    assert!(folder.read("out/bench/results.json").contains("${DB_PASSWORD:?unset}"));
}

#[test]
fn login_is_in_no_output_and_no_process_list() {
    if without_python() {
        return;
    }
    let folder = store();
    let assay = |line: &str| without_leak(&folder, &mut folder.command(line));
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    assay(&format!(
        "run --system-file store.toml {ECHO} --endpoints {address} --user app:Hush7-user --out out/run"
    ))
    .exits(1);
    let arguments = folder.read("arguments");
    assert!(arguments.contains("--user\0app:") && !arguments.contains(MARK), "{arguments}");
    let load = "--workload lin-kv --rate 20 --time-limit 1s --warmup 0s";
    assay(&format!(
        "bench --system-file store.toml {load} --endpoints {address} --user app:Hush7-user --out out/bench"
    ))
    .exits(3)
    .says("20 failed");
    assert!(folder.read("out/bench/results.json").contains(&format!("--endpoints {address}")));
    assay(&format!("run --endpoints ftp://app:Hush7-of-url@{address}")).exits(2);
    assay(&format!("run --nodes db://app:Hush7-of-url@{address} --rate db://app:Hush7-of-url@{address}"))
        .exits(2);
}

#[test]
fn values_and_names_of_histories_cannot_control_the_terminal() {
    let folder = Folder::new();
    let history = r#"{"type":"invoke","process":0,"f":"write","key":"x","value":"a"}
{"type":"ok","process":0,"f":"write","key":"x","value":"a"}
{"type":"invoke","process":0,"f":"read","key":"x","value":null}
{"type":"ok","process":0,"f":"read","key":"x","value":"b\u001b[2J\nforged"}"#;
    ["a.jsonl", "b\x1b[2J\nforged.jsonl"].into_iter().for_each(|name| folder.write(name, history));
    let text = folder.run("check .").exits(1).text;
    assert!(!text.contains('\x1b') && !text.contains("\nforged"), "{text}");
}
