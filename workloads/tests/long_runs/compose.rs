//! Tests runs in containers, started from the host. Tests that need docker and our images are skipped with a message if
//! these are missing.

use crate::support::verdict::assert_no_alarm;
use std::assert_matches;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs};

/// Only ends a test that hangs. On a busy machine, docker takes more than a minute to build an image and start a cluster.
pub(crate) const PATIENCE: Duration = Duration::from_secs(300);

/// `assay run --cluster compose` with additional arguments.
fn assay(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
    command.args(["run", "--cluster", "compose"]).args(arguments).stdin(Stdio::null());
    command
}

fn ends_with(command: &mut Command, status: i32, say: &[&str]) {
    let output = command.output().expect("assay runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(status), "{command:?}: {said}");
    for word in say {
        assert!(said.contains(word), "{command:?}: no {word:?} in {said}");
    }
}

pub(crate) fn docker(arguments: &[&str]) -> Output {
    Command::new("docker").args(arguments).output().expect("docker runs")
}

/// Whether docker, compose and the images are available. Prints what is missing.
fn docker_is_there(test: &str) -> bool {
    let answers = |program: &str, arguments: &[&str]| {
        Command::new(program).args(arguments).output().is_ok_and(|output| output.status.success())
    };
    let mut missing = Vec::new();
    if !answers("docker", &["version"]) {
        missing.push("a docker daemon");
    } else {
        for image in ["assay-harness:dev", "assay-etcd:3.4.23"] {
            if !answers("docker", &["image", "inspect", image]) {
                missing.push(image);
            }
        }
    }
    if !answers("docker", &["compose", "version"]) && !answers("docker-compose", &["version"]) {
        missing.push("compose");
    }
    if !missing.is_empty() {
        crate::skip(&format!(
            "{test} needs {} (.docker/build-images, .docker/build-images etcd)",
            missing.join(", ")
        ));
    }
    missing.is_empty()
}

/// Docker's containers, networks and volumes whose owner is a process, so that they belong to runs.
fn of_runs() -> Vec<String> {
    let mut all = Vec::new();
    for (list, name) in [
        (&["container", "ls", "--all"][..], "{{.Names}}"),
        (&["network", "ls"], "{{.Name}}"),
        (&["volume", "ls"], "{{.Name}}"),
    ] {
        let format = format!("{name} {{{{.Label \"assay.owner\"}}}}");
        let output = docker(&[list, &["--filter", "label=assay.owner", "--format", &format]].concat());
        let listed = String::from_utf8_lossy(&output.stdout).into_owned();
        all.extend(listed.lines().filter(|line| !line.ends_with(" compose")).map(str::to_owned));
    }
    all
}

/// Those that belong to runs of this process's child `pid`.
fn of_child(pid: u32) -> Vec<String> {
    let name = format!("assay-{pid}-");
    of_runs().into_iter().filter(|line| line.starts_with(&name)).collect()
}

/// A child process that is killed when the test ends.
pub(crate) struct Run(pub(crate) Child);

impl Run {
    /// Fails at once if the run ends first.
    pub(crate) fn wait_for(&mut self, what: &str, reached: impl Fn() -> bool) {
        wait_for(what, || {
            let status = self.0.try_wait().unwrap();
            let is_reached = reached();
            assert!(is_reached || status.is_none(), "the run ended before {what}: {status:?}");
            is_reached
        });
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        // An error means that it has already ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn missing_container_requirements_are_reported() {
    let dir = tempfile::tempdir().unwrap();
    let run = |arguments: &[&str]| {
        let mut command = assay(arguments);
        command.current_dir(dir.path());
        command
    };
    ends_with(&mut run(&["--nodes", "6"]), 2, &["1 to 5 nodes"]);
    ends_with(&mut run(&["--store", "etcd", "--etcd-bin", "/opt/etcd"]), 2, &["ETCD_IMAGE"]);
    ends_with(&mut run(&["--faults", "meteor"]), 2, &["meteor"]);
    ends_with(run(&[]).env("PATH", dir.path()), 3, &["install docker"]);
    let left: Vec<_> = fs::read_dir(dir.path()).unwrap().collect();
    assert!(left.is_empty(), "{left:?}");
}

#[test]
fn compose_takes_the_files() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut tried = 0;
    for (program, first) in [("docker", &["compose"][..]), ("docker-compose", &[])] {
        let there = Command::new(program).args(first).arg("version").output();
        if !there.is_ok_and(|output| output.status.success()) {
            continue;
        }
        tried += 1;
        for files in [&["docker-compose.yml"][..], &["docker-compose.yml", ".docker/etcd.yml"]] {
            let mut command = Command::new(program);
            command.current_dir(&root).args(first);
            for file in files {
                command.args(["-f", file]);
            }
            let services = command.args(["config", "--services"]).output().expect("compose runs");
            let said = String::from_utf8_lossy(&services.stderr);
            assert!(services.status.success() && !said.contains("obsolete"), "{command:?}: {said}");
            let mut names: Vec<&str> = std::str::from_utf8(&services.stdout).unwrap().lines().collect();
            names.sort_unstable();
            assert_eq!(names, ["harness", "n1", "n2", "n3", "n4", "n5"], "{command:?}");
        }
    }
    if tried == 0 {
        crate::skip("neither `docker compose` nor `docker-compose` is there");
    }
}

#[test]
fn a_daemon_that_does_not_answer_is_named_with_its_remedy() {
    if Command::new("docker").arg("--version").output().is_err() {
        crate::skip("a daemon that does not answer needs the docker program");
        return;
    }
    ends_with(assay(&[]).env("DOCKER_HOST", "unix:///nonexistent.sock"), 3, &["start the docker daemon"]);
}

#[test]
fn real_etcd_on_containers_is_judged_and_nothing_is_left() {
    if !docker_is_there("real etcd on containers") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("results");
    let arguments = [
        "--store",
        "etcd",
        "--time-limit",
        "12s",
        "--seed",
        "5",
        "--workload",
        "register",
        "--faults",
        "partition-one",
        "--format",
        "json",
        "--out",
    ];
    let mut run = Run(assay(&arguments)
        .arg(&out)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("assay runs"));
    let (mut said, mut complained) = (String::new(), String::new());
    run.0.stdout.take().unwrap().read_to_string(&mut said).unwrap();
    run.0.stderr.take().unwrap().read_to_string(&mut complained).unwrap();
    let status = run.0.wait().unwrap();
    let results: serde_json::Value =
        serde_json::from_str(&said).expect("the results are on stdout, and nothing else");
    assert_no_alarm(status, &results, &format!("{complained}\n{said}"));
    assert_eq!(results["run"]["cluster"], "compose");
    assert!(results["run"]["system"].as_str().unwrap().starts_with("etcd 3."), "{}", results["run"]);
    assert!(out.join("report.html").is_file() && out.join("register/history.jsonl").is_file());
    assert!(fs::read_to_string(out.join("nodes/n1.log")).unwrap().contains("etcd"));
    assert_eq!(of_child(run.0.id()), Vec::<String>::new());
}

#[test]
fn system_file_with_an_image_runs_in_containers() {
    if !docker_is_there("a system file with an image") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let assay = |arguments: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
        command.args(arguments.split(' ')).current_dir(&dir).stdout(Stdio::null()).spawn().unwrap()
    };
    assert!(assay("init --store etcd").wait().unwrap().success());
    let file = dir.path().join("store.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("# image", "image")).unwrap();
    let mut run =
        assay("run --system-file store.toml -w lock --faults kill --rate 30 --time-limit 6s --out out");
    // A busy machine may serve too little for a verdict.
    assert_matches!(run.wait().unwrap().code(), Some(0 | 3));
    let history = checker::History::load(&dir.path().join("out/lock/history.jsonl")).unwrap();
    assert!(history.operations().iter().any(|operation| operation.is_ok()));
    let (planned, added) = history.faults().split_first().expect("a kill");
    assert!(planned.end.is_some(), "{planned:?}");
    assert!(added.iter().all(|kill| kill.value["added"] == true && kill.end.is_some()), "{added:?}");
    let left = docker(&["ps", "--all", "--quiet", "--filter", &format!("name=assay-{}-", run.id())]);
    assert!(left.stdout.is_empty(), "containers are left");
}

#[tokio::test]
async fn killed_run_heals_and_leaves_no_containers() {
    if !docker_is_there("a run that is killed") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let arguments = [
        "--store",
        "etcd",
        "--time-limit",
        "10m",
        "--seed",
        "5",
        "--workload",
        "register",
        "--faults",
        "partition",
    ];
    let mut command = assay(&arguments);
    command.current_dir(dir.path()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut run = Run(command.spawn().expect("assay runs"));
    let history = dir.path().join("assay-results/register/latest/register/history.jsonl");
    run.wait_for("a partition", || has_partition(&history));
    assert!(!of_child(run.0.id()).is_empty(), "it has made containers");

    run.0.kill().unwrap();
    run.0.wait().unwrap();
    let pid = run.0.id();
    // Each run that starts now sweeps like this.
    let swept = remote::compose::sweep(true).await.unwrap();
    assert!(!swept.iter().any(|part| part.what.contains(&format!("assay-{pid}-"))), "{swept:?}");
    wait_for("the removal of the containers", || of_child(pid).is_empty());
    let history = checker::History::load(&history).unwrap();
    assert!(history.faults().iter().all(|fault| fault.end.is_some()), "{:?}", history.faults());
    let mut said = String::new();
    run.0.stderr.take().unwrap().read_to_string(&mut said).unwrap();
    assert!(!said.contains("panicked"), "{said}");
}

fn has_partition(history: &Path) -> bool {
    let Ok(file) = fs::File::open(history) else { return false };
    BufReader::new(file).lines().map_while(Result::ok).any(|line| line.contains("\"nemesis_start\""))
}

pub(crate) fn wait_for(what: &str, mut reached: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !reached() {
        assert!(begin.elapsed() < PATIENCE, "no sign of {what} within {PATIENCE:?}");
        std::thread::sleep(Duration::from_millis(500));
    }
}
