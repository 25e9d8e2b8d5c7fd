use super::bed::{Bed, LEAST};

/// Command lines that a release has accepted: a start, and the additions that have no effect on it. Never remove one.
const RELEASED: [(&str, &[&str]); 9] = [
    (
        "run --cluster local --system assay",
        &[
            "--settings batch-limit=7",
            "--settings pre-vote=false",
            "--faults none,kill",
            "--ssh-config f",
            "--context c",
            "--image i",
            "--storage-class s",
            "--user u:p",
            "--keep-keys",
            "--fault-time 1s --faults none",
            "--txn-revisions any --workload bank",
        ],
    ),
    ("run --cluster local --profile regression", &["--workload bank", "--faults kill", "--scenario calm"]),
    ("run --endpoints http://a", &["--settings heartbeat=50ms", "--settings swarm", "--trace", "--cacert f"]),
    (
        "run --bin /bin/sh -w broadcast --node-count 1",
        &[
            "--latency 100",
            "--loss 5",
            "--duplication 5",
            "--nemesis-interval 1",
            "--consistency-models serializable",
            "--key-count 3",
        ],
    ),
    ("test --bin /bin/sh -w echo --node-count 1", &["--loss 5", "--topology line", "--no-ssh", "--image i"]),
    ("run --system-file @/store.toml --cluster local -w lin-kv", &["--arg x", "--log-stderr"]),
    ("run --store redis --cluster ssh --hosts a", &["--workload bank", "--storage-class s"]),
    ("run --compose-file c --nodes-from a --adapter /bin/sh -w bank", &["--arg x", "--context c"]),
    (
        "run --statefulset s --context c --namespace n --image i --adapter /bin/sh -w lock",
        &["--node-count 3", "--storage-class s"],
    ),
];

fn assert_noted(bed: &mut Bed, line: &str, name: &str) {
    let outcome = bed.resolve(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    assert!(outcome.notes.concat().contains(name), "{line}: {:?}", outcome.notes);
}

#[test]
fn released_command_lines_run_with_a_note() {
    let mut bed = Bed::new();
    for (start, additions) in RELEASED {
        for addition in additions {
            assert_noted(&mut bed, &format!("{start} {addition}"), addition.split(' ').next().unwrap());
        }
    }
}

#[test]
fn released_levels_without_effect_get_a_note() {
    let mut bed = Bed::new();
    bed.write("s.toml", &format!("{LEAST}promises.total-queue = 'linearizable'"));
    for (line, name) in [
        ("run --cluster local --model read-committed", "--level"),
        ("run --program /bin/sh -w total-queue --model strict-serializable", "--level"),
        ("run --cluster local --system-file @/s.toml -w total-queue", "promises.total-queue"),
    ] {
        assert_noted(&mut bed, line, name);
    }
}
