//! What Assay asks of Kubernetes, with a script in place of `kubectl`. `.ci/kube-test` has real runs.

use std::fs;
use std::process::Command;

/// Notes each call, and answers as a cluster with two pods. `$REFUSE` is a pattern of calls that fail with `$ERROR`.
const KUBECTL: &str = r#"#!/bin/sh
echo "$*" >>calls
case "$*" in *--filename=-*) read -r input; printf "> %s\n" "$input" >>calls ;; esac
space() { echo '{"metadata": {"name": "assay-00000000000'$1'", "annotations": {"assay/start-by": "'$2'"}}}'; }
pod() {
  echo '{"metadata": {"name": "'${2:-db}-$1'", "namespace": "n"},
    "spec": {"containers": [{"name": "db", "ports": [{"containerPort": 7001, "protocol": "TCP"}]}]},
    "status": {"containerStatuses": [{"name": "db", "containerID": "x://1", "state": {"running": {}}}]}}'
}
case "$*" in
  $REFUSE) echo "$ERROR" >&2; exit 1 ;;
  *json\ namespaces*) echo "{\"items\": [$(space 1 1), $(space 2 1), $(space 3 1), $(space 4 9999999999), $(space x 1)]}" ;;
  *01\ get*) echo '{"items": [{"status": {"phase": "Succeeded"}}]}' ;;
  *02\ get*) echo '{"items": [{"status": {"phase": "Succeeded"}}, {"status": {"phase": "Running"}}]}' ;;
  *=assay-*\ get*) ;;
  *statefulset/one*) echo '{"spec": {"replicas": 1}}' ;;
  *one-0*) echo "{\"items\": [$(pod 0 one)]}" ;;
  *statefulset/db*) echo '{"spec": {"replicas": 2}}' ;;
  *--selector*) echo "{\"items\": [$(pod 0), $(pod 1)]}" ;;
  *json\ pod*) pod 0 ;;
esac
"#;

fn run(flags: &str, refusal: [&str; 2]) -> (Option<i32>, String, String) {
    assay(&format!("run --statefulset db --image i --adapter /bin/cat --workload lin-kv {flags}"), refusal)
}

/// Returns the exit status, the output, and the calls of `kubectl`, each with its input after `> `.
fn assay(flags: &str, [refuse, error]: [&str; 2]) -> (Option<i32>, String, String) {
    let folder = tempfile::tempdir().unwrap();
    // A file that this process writes could still be open in another test's child.
    let mut write = Command::new("sh");
    write.args(["-c", r#"printf %s "$0" >kubectl; chmod +x kubectl"#, KUBECTL]);
    assert!(write.current_dir(&folder).status().unwrap().success());
    let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));

    command.args(flags.split(' ')).current_dir(&folder).env("PATH", folder.path());
    let output = command.env("REFUSE", refuse).env("ERROR", error).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.code(), text, fs::read_to_string(folder.path().join("calls")).unwrap_or_default())
}

fn changes(calls: &str) -> Vec<&str> {
    let changes_nothing =
        |call: &&str| [" get ", " auth can-i ", "dryRun=All", "> "].iter().any(|part| call.contains(part));
    calls.lines().filter(|call| !changes_nothing(call)).collect()
}

#[test]
fn dry_run_names_its_context_and_changes_nothing() {
    let (status, text, calls) =
        run("--context c --namespace n --faults kill,delete,partition --dry-run", ["", ""]);
    assert_eq!(status, Some(0), "{text}");
    for part in ["db-0, db-1", "NET_ADMIN", "SYS_PTRACE", "delete pods", "budgets", "never a majority"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let mut commands = calls.lines().skip(1).filter(|line| !line.starts_with('>'));
    assert!(commands.all(|call| call.starts_with("--context=c --namespace=n ")), "{calls}");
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
        ("delete", ["*eviction*", "it would violate the pod's disruption budget"], 2, "leave out"),
        ("delete --statefulset one", ["", ""], 2, "the only pod"),
        ("memory", ["", ""], 2, "get only kills"),
    ] {
        let (status, text, calls) = run(&format!("--context c --namespace n --faults {faults}"), refusal);
        assert!(status == Some(code) && text.contains(remedy), "{status:?}: {text}");
        assert!(changes(&calls).is_empty(), "{calls}");
    }
}

#[test]
fn own_pods_ask_only_for_the_rights_of_their_faults() {
    for (faults, is_root) in [("none", false), ("kill,pause", false), ("partition", true)] {
        let flags = format!("run --cluster kubernetes --context c --image i --faults {faults}");
        let (status, text, calls) = assay(&flags, ["*=assay-* create*", "denied request"]);
        assert!(status == Some(2) && text.contains("a policy"), "{text}");
        let pods = calls.lines().filter(|line| line.contains("node-01"));
        let attempts: Vec<bool> = pods.map(|pod| pod.contains(r#""runAsUser":0"#)).collect();
        assert_eq!(attempts, if is_root { vec![true, false] } else { vec![false] }, "{faults}");
    }
}

#[test]
fn clean_deletes_only_the_namespaces_of_ended_runs() {
    let (status, text, calls) = assay("clean --context c --dry-run", ["", ""]);
    assert!(status == Some(0) && changes(&calls).is_empty(), "{text}{calls}");
    let (status, text, calls) = assay("clean --context c", ["*delete*03*", "no"]);
    assert_eq!((status, calls.matches("--interactive=false").count()), (Some(3), 2), "{text}{calls}");
    for part in [
        "removed namespace assay-000000000001",
        "with `kubectl --context=c delete namespace assay-000000000003`",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}
