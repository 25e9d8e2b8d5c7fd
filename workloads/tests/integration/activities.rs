//! Activities, `state`, `after-heal` and `final-check`, on a server that only keeps files.

use crate::support::folder::Folder;
use crate::support::program::without_python;
use crate::system_file::ADAPTER;
use serde_json::Value;

/// The server stops serving after a pause, until it is started again. With `FORGETS`, a start loses the notes.
const SERVER: &str = r#"
nodes = 1
port = 7001
start = '''
[ -z "$FORGETS" ] || rm -f "$DATA/notes"
trap 'rm "$DATA/up"' CONT
trap 'rm -f "$DATA/up"; exit' TERM
touch "$DATA/up"
while :; do sleep 1 & wait || :; done
'''
ready = 'test -e "$DATA/up"'
adapter = "exec python3 adapter.py"
environment = { FORGETS = "" }
"#;

const NOTES: &str = r#"
state = 'echo start; cat "$DATA/notes" 2> /dev/null || true'
activities.note.run = 'echo "note $SEED" >> "$DATA/notes"'
"#;

/// Returns the results, and the history.
fn run(keys: &str, flags: &str) -> (Value, String) {
    let folder = Folder::new();
    folder.write("adapter.py", ADAPTER);
    folder.write("store.toml", &format!("{SERVER}{keys}"));
    let common = "run --system-file store.toml --cluster local --workload echo --rate 50 --seed 1 --out out";
    let results = folder.results("out", &folder.run(&format!("{common} --final-reads 2s {flags}")));
    (results, folder.read("out/echo/history.jsonl"))
}

#[test]
fn restart_that_loses_the_work_of_an_activity_is_an_anomaly() {
    if without_python() {
        return;
    }
    let flags = "--faults kill --time-limit 4s";
    let (sound, history) = run(NOTES, flags);
    assert_eq!(sound["verdict"], "valid", "{}", sound["reasons"]);
    assert!(history.contains(r#""f":"activity""#));
    let (forgetful, _) = run(NOTES, &format!("{flags} --env FORGETS=yes"));
    let reason = forgetful["reasons"][0].as_str().unwrap_or_default();
    assert!(reason.contains("changed-by-restart") && reason.contains("note "), "{reason}");
}

#[test]
fn operator_restarts_a_node_that_does_not_come_back_by_itself() {
    if without_python() {
        return;
    }
    let key = r#"after-heal = '[ "$FAULTS" != pause-one ] || echo assay-restart'"#;
    let (results, history) = run(key, "--faults pause-one --time-limit 6s");
    assert_eq!(results["verdict"], "valid", "{}", results["reasons"]);
    assert!(history.contains("restarted_after_heal"));
}

#[test]
fn final_check_decides_the_verdict() {
    if without_python() {
        return;
    }
    for (check, verdict, reason) in [
        ("true", "valid", ""),
        ("echo one replica is missing; false", "anomaly", "one replica is missing"),
        ("no-such-program", "unknown", "could not run"),
    ] {
        let (results, _) = run(&format!("final-check = '{check}'"), "--faults none --time-limit 2s");
        assert_eq!(results["verdict"], verdict, "{}", results["reasons"]);
        assert!(results["reasons"].to_string().contains(reason), "{}", results["reasons"]);
    }
}
