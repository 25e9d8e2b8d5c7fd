//! `assay run --statefulset` before it changes anything, with a script in place of `kubectl`. `.ci/kube-test` has real runs.

use std::{fs, process::Command};

/// Notes each call, and answers as a cluster with two pods. `$REFUSE` is a pattern of calls that fail with `$ERROR`.
const KUBECTL: &str = r#"#!/bin/sh
echo "$*" >>calls
pod() {
  echo '{"metadata": {"name": "db-'$1'", "namespace": "n"},
    "spec": {"containers": [{"name": "db", "ports": [{"containerPort": 7001, "protocol": "TCP"}]}]},
    "status": {"containerStatuses": [{"name": "db", "containerID": "x://1", "state": {"running": {}}}]}}'
}
case "$*" in
  $REFUSE) echo "$ERROR" >&2; exit 1 ;;
  *statefulset/db*) echo '{"spec": {"replicas": 2}}' ;;
  *--selector*) echo "{\"items\": [$(pod 0), $(pod 1)]}" ;;
  *json\ pod*) pod 0 ;;
esac
"#;

/// Returns the exit status, the output, and the calls of `kubectl`.
fn run(flags: &str, [refuse, error]: [&str; 2]) -> (Option<i32>, String, String) {
    let folder = tempfile::tempdir().unwrap();
    // A file that this process writes could still be open in another test's child.
    let mut write = Command::new("sh");
    write.args(["-c", r#"printf %s "$0" >kubectl; chmod +x kubectl"#, KUBECTL]);
    assert!(write.current_dir(&folder).status().unwrap().success());
    let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
    command.args("run --statefulset db --image i --adapter /bin/cat --workload lin-kv".split(' '));
    command.args(flags.split(' ')).current_dir(&folder).env("PATH", folder.path());
    let output = command.env("REFUSE", refuse).env("ERROR", error).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.code(), text, fs::read_to_string(folder.path().join("calls")).unwrap_or_default())
}

fn changes(calls: &str) -> Vec<&str> {
    let changes_nothing = |call: &&str| {
        [" get ", " auth can-i ", "dryRun=All", "--dry-run=server"].iter().any(|part| call.contains(part))
    };
    calls.lines().filter(|call| !changes_nothing(call)).collect()
}

#[test]
fn dry_run_names_its_context_and_changes_nothing() {
    let (status, text, calls) =
        run("--context c --namespace n --faults kill,delete,partition --dry-run", ["", ""]);
    assert_eq!(status, Some(0), "{text}");
    for part in ["db-0, db-1", "NET_ADMIN", "SYS_PTRACE", "delete pods"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert!(calls.lines().skip(1).all(|call| call.starts_with("--context=c --namespace=n ")), "{calls}");
    assert!(calls.contains("dryRun=All") && changes(&calls).is_empty(), "{calls}");
}

#[test]
fn context_and_namespace_have_no_default() {
    for (flags, missing) in [("--context c", "--namespace"), ("--namespace n", "--context")] {
        let (status, text, calls) = run(flags, ["", ""]);
        assert!(status == Some(2) && text.contains(missing) && calls.is_empty(), "{text}{calls}");
    }
}

#[test]
fn refusals_come_before_any_change() {
    for (faults, refusal, code, remedy) in [
        ("partition", ["*replace*", "violates PodSecurity"], 2, "`privileged`"),
        ("kill", ["*can-i create*", ""], 2, "may not create pods/exec"),
        ("kill", ["*", "Unable to connect to the server"], 3, "unreachable"),
        ("memory", ["", ""], 2, "get only kills"),
    ] {
        let (status, text, calls) = run(&format!("--context c --namespace n --faults {faults}"), refusal);
        assert!(status == Some(code) && text.contains(remedy), "{status:?}: {text}");
        assert!(changes(&calls).is_empty(), "{calls}");
    }
}
