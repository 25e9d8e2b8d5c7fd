//! One illegal history for each anomaly, and similar legal ones.

use checker::AnomalyKind;
use serde_json::{Value, json};

use crate::support::script::{Script, overlapping};

fn register() -> Script {
    Script::new("register")
}

#[test]
fn stale_read_without_revisions_is_found_and_shrunk() {
    let mut script = register();
    for value in 1..30 {
        script.write(0, "k1", value, 0).read(1, "k1", Some((value, 0, 0)), 0).write(2, "k2", value, 0);
    }
    script.read(3, "k1", Some((28, 0, 0)), 0);
    let text = script.assert_finds(AnomalyKind::NotLinearizable);
    assert!(text.contains("2 of 59 operations") || text.contains("3 of 59 operations"), "{text}");
    assert!(text.contains("stale read of key k1: process 3 on n1 read 28"), "{text}");
    assert!(text.contains("possible then"), "{text}");
}

#[test]
fn concurrent_reads_must_not_go_back_in_time() {
    let mut good = register();
    good.write(0, "k1", 1, 0).invoke(0, "write", "k1", json!(2));
    good.read(1, "k1", Some((1, 0, 0)), 0).read(1, "k1", Some((2, 0, 0)), 0).ok(0, Value::Null, 0);
    good.assert_valid();
    let mut bad = register();
    bad.write(0, "k1", 1, 0).invoke(0, "write", "k1", json!(2));
    bad.read(1, "k1", Some((2, 0, 0)), 0).read(1, "k1", Some((1, 0, 0)), 0).ok(0, Value::Null, 0);
    bad.assert_finds(AnomalyKind::NotLinearizable);
}

#[test]
fn cas_that_ignores_its_compare_is_found() {
    let mut script = register();
    script.write(0, "k1", 1, 0).did(1, "cas", "k1", json!([7, 2]), json!({"swapped": true}), 0);
    script.read(2, "k1", Some((2, 0, 0)), 0);
    script.assert_finds(AnomalyKind::NotLinearizable);
    let mut script = register();
    script.write(0, "k1", 1, 2).did(1, "cas", "k1", json!([7, 2]), json!({"swapped": true}), 3);
    script.read(2, "k1", Some((2, 3, 2)), 3);
    let text = script.assert_finds(AnomalyKind::WrongAnswer);
    assert!(text.contains("`cas k1 [7,2]` of process 1 on n2 was answered `swapped, revision 3`"), "{text}");
}

#[test]
fn read_older_than_acknowledged_write_is_stale() {
    let mut script = register();
    script.write(0, "k1", 1, 2).write(0, "k1", 2, 3).read(1, "k1", Some((1, 2, 1)), 2);
    let text = script.assert_finds(AnomalyKind::StaleRead);
    assert!(text.contains("`write k1 2` of process 0 on n1 had been answered at revision 3"), "{text}");
}

#[test]
fn serializable_read_may_predate_the_workload() {
    let script = |found: Value| {
        let mut script = Script::new("register");
        script.observe("n1", "base", json!({"revision": 100, "alone": true}));
        script.write(0, "k1", 1, 101);
        script.did(1, "read", "k1", json!({"serializable": true}), found, 7);
        script
    };
    // The members' final state is not known here.
    let report = script(Value::Null).report();
    let serializable =
        report.results.iter().find(|result| result.check == "serializable").expect("it is checked");
    assert!(serializable.verdict.is_valid() && report.verdict.anomalies().is_empty(), "{report:?}");
    script(json!({"value": 1, "mod_revision": 5, "version": 1})).assert_finds(AnomalyKind::WrongAnswer);
}

#[test]
fn serializable_read_may_be_stale_but_not_wrong() {
    let serializable = || json!({"serializable": true});
    let mut good = register();
    good.write(0, "k1", 1, 2).write(0, "k1", 2, 3);
    good.did(1, "read", "k1", serializable(), json!({"value": 1, "mod_revision": 2, "version": 1}), 2);
    good.did(1, "read", "k1", serializable(), json!({"value": 2, "mod_revision": 3, "version": 2}), 3);
    good.assert_valid();
    let mut bare = register();
    bare.write(0, "k1", 1, 0).write(0, "k1", 2, 0);
    bare.did(1, "read", "k1", serializable(), json!({"value": 1}), 0);
    bare.read(2, "k1", Some((2, 0, 0)), 0);
    bare.assert_valid();
    bare.did(1, "read", "k1", serializable(), json!({"value": 3}), 0).assert_finds(AnomalyKind::PhantomValue);
    let mut wrong = register();
    wrong.write(0, "k1", 1, 2).write(0, "k1", 2, 3);
    wrong.did(1, "read", "k1", serializable(), json!({"value": 1, "mod_revision": 2, "version": 1}), 3);
    let text = wrong.assert_finds(AnomalyKind::StaleRead);
    assert!(text.contains("stale answer: "), "{text}");
    let mut back = register();
    back.write(0, "k1", 1, 2).write(0, "k1", 2, 3).read(1, "k1", Some((2, 3, 2)), 3);
    back.did(1, "read", "k1", serializable(), json!({"value": 1, "mod_revision": 2, "version": 1}), 2);
    back.assert_finds(AnomalyKind::RevisionWentBack);
}

#[test]
fn a_revision_belongs_to_one_write() {
    let mut script = register();
    script.write(0, "k1", 1, 2).write(1, "k2", 2, 2);
    script.read(0, "k1", Some((1, 2, 1)), 2);
    script.assert_finds(AnomalyKind::DuplicateRevision);
}

#[test]
fn write_is_not_ordered_before_returned_operations() {
    let mut script = register();
    script.write(0, "k1", 1, 3).write(1, "k2", 2, 2).read(2, "k1", Some((1, 3, 1)), 3);
    script.assert_finds(AnomalyKind::RevisionWentBack);
}

#[test]
fn failed_and_unwritten_values_are_not_observed() {
    let mut failed = register();
    failed.write(0, "k1", 1, 2).invoke(1, "write", "k1", json!(2)).fail(1);
    failed.read(0, "k1", Some((2, 3, 2)), 3);
    let text = failed.assert_finds(AnomalyKind::FailedOpObserved);
    assert!(text.contains("`write k1 2` of process 1 on n2, which failed: refused"), "{text}");
    let mut phantom = register();
    phantom.write(0, "k1", 1, 2).read(0, "k1", Some((9, 2, 1)), 2);
    phantom.assert_finds(AnomalyKind::PhantomValue);
}

#[test]
fn unexplained_revision_and_repeated_write_are_found() {
    let mut gap = register();
    gap.write(0, "k1", 1, 2).write(0, "k1", 2, 4).read(1, "k1", Some((2, 4, 2)), 4);
    gap.assert_finds(AnomalyKind::UnexplainedRevision);
    let mut twice = register();
    twice.write(0, "k1", 1, 2).write(0, "k2", 5, 3).read(1, "k1", Some((1, 4, 2)), 4);
    twice.assert_finds(AnomalyKind::AppliedTwice);
}

#[test]
fn an_unknown_write_explains_a_gap_only_after_it_began() {
    let mut good = register();
    good.write(0, "k1", 1, 2).invoke(1, "write", "k1", json!(2)).info(1);
    good.write(0, "k1", 3, 4).read(0, "k1", Some((3, 4, 3)), 4);
    good.assert_valid();
    let mut bad = register();
    bad.write(0, "k1", 1, 2).write(0, "k1", 3, 4).invoke(1, "write", "k1", json!(2)).info(1);
    bad.read(0, "k1", Some((3, 4, 3)), 4);
    bad.assert_finds(AnomalyKind::UnexplainedRevision);
}

fn put(key: &str, value: &str) -> Value {
    json!({"put": {"key": key, "value": value}})
}

fn pair(key: &str, value: &str, create: i64, modified: i64, version: i64) -> Value {
    json!({"key": key, "value": value, "create_revision": create, "mod_revision": modified, "version": version})
}

#[test]
fn read_below_acknowledged_compaction_is_found() {
    let range = || json!({"range": {"key": "a", "revision": 2}});
    let found = || json!({"range": {"kvs": [pair("a", "1", 2, 2, 1)], "count": 1}});
    let mut good = Script::new("kv");
    good.did(0, "put", "", put("a", "1"), json!({"put": {}}), 2);
    good.did(0, "put", "", put("a", "2"), json!({"put": {}}), 3);
    good.invoke(1, "compact", "", json!({"compact": {"revision": 3}}));
    good.did(0, "range", "", range(), found(), 3).ok(1, json!({"compact": {}}), 3);
    good.assert_valid();
    let mut bad = Script::new("kv");
    bad.did(0, "put", "", put("a", "1"), json!({"put": {}}), 2);
    bad.did(0, "put", "", put("a", "2"), json!({"put": {}}), 3);
    bad.kv(1, "compact", json!({"revision": 3}), json!({}), 3);
    bad.did(0, "range", "", range(), found(), 3);
    let text = bad.assert_finds(AnomalyKind::ReadBelowCompaction);
    assert!(text.contains("`range a at 2` of process 0 on n1"), "{text}");
}

#[test]
fn transaction_takes_the_branch_selected_by_its_compares() {
    let txn = json!({"txn": {
        "compare": [{"key": "a", "op": "=", "version": 0}],
        "success": [put("a", "1")], "failure": [{"range": {"key": "a"}}]}});
    let mut script = Script::new("kv");
    script.did(0, "put", "", put("a", "0"), json!({"put": {}}), 2);
    script.did(1, "txn", "", txn, json!({"txn": {"succeeded": true, "responses": [{"put": {}}]}}), 3);
    script.kv(0, "range", json!({"key": "a"}), json!({"kvs": [pair("a", "1", 2, 3, 2)], "count": 1}), 3);
    let text = script.assert_finds(AnomalyKind::WrongAnswer);
    assert!(text.contains("txn if version(a) = 0 then [put a=1] else [range a]"), "{text}");
}

fn set() -> Script {
    let mut script = Script::new("set");
    script.did(0, "add", "s", json!(1), Value::Null, 0).did(0, "add", "s", json!(2), Value::Null, 0);
    script
}

fn reads(script: &mut Script, p: u64, elements: Value) -> &mut Script {
    script.did(p, "read", "s", Value::Null, elements, 0)
}

#[test]
fn lost_and_phantom_set_elements_are_found() {
    reads(&mut set(), 1, json!([1, 2])).assert_valid();
    reads(&mut set(), 1, json!([2])).assert_finds(AnomalyKind::LostElement);
    let mut stale = set();
    reads(&mut stale, 1, json!([2]));
    let text = reads(&mut stale, 2, json!([1, 2])).assert_finds(AnomalyKind::StaleElement);
    assert!(text.contains("`add s 1` of process 0 on n1 had returned"), "{text}");
    let mut vanished = set();
    reads(&mut vanished, 1, json!([1, 2]));
    reads(&mut vanished, 2, json!([1])).assert_finds(AnomalyKind::StaleElement);
    reads(&mut set(), 1, json!([1, 2, 2])).assert_finds(AnomalyKind::DuplicateElement);
    reads(&mut set(), 1, json!([1, 2, 3])).assert_finds(AnomalyKind::PhantomElement);
    let mut failed = set();
    failed.invoke(3, "add", "s", json!(3)).fail(3);
    reads(&mut failed, 1, json!([1, 2, 3])).assert_finds(AnomalyKind::FailedOpObserved);
    let mut unknown = set();
    unknown.invoke(3, "add", "s", json!(3)).info(3);
    reads(&mut unknown, 1, json!([1, 2, 3])).assert_valid();
    let mut forked = set();
    forked.invoke(3, "add", "s", json!(3)).invoke(4, "add", "s", json!(4));
    forked.invoke(1, "read", "s", Value::Null).invoke(2, "read", "s", Value::Null);
    forked.ok(1, json!([1, 2, 3]), 0).ok(2, json!([1, 2, 4]), 0).ok(3, Value::Null, 0).ok(4, Value::Null, 0);
    forked.assert_finds(AnomalyKind::ForkedReads);
    // The read began before 3 was acknowledged, but it contains 4, whose addition began after that.
    let mut skipped = set();
    skipped.invoke(1, "read", "s", Value::Null).did(3, "add", "s", json!(3), Value::Null, 0);
    skipped.invoke(4, "add", "s", json!(4)).info(4).ok(1, json!([1, 2, 4]), 0);
    let text = skipped.assert_finds(AnomalyKind::LostElement);
    assert!(text.contains("which that read has, began"), "{text}");
}

#[test]
fn anomalies_of_single_transactions_are_found_in_lists() {
    overlapping("append", &[json!([["append", "x", 1], ["r", "x", [1]]])]).assert_valid();
    overlapping("append", &[json!([["append", "x", 1], ["r", "x", []]])]).assert_finds(AnomalyKind::Internal);
    overlapping("append", &[json!([["r", "x", [5]]])]).assert_finds(AnomalyKind::PhantomElement);
    overlapping("append", &[json!([["append", "x", 1]]), json!([["r", "x", [1, 1]]])])
        .assert_finds(AnomalyKind::DuplicateElement);
    overlapping(
        "append",
        &[
            json!([["append", "x", 1], ["append", "x", 2]]),
            json!([["r", "x", [1]]]),
            json!([["r", "x", [1, 2]]]),
        ],
    )
    .assert_finds(AnomalyKind::G1b);
    let incompatible = [
        json!([["append", "x", 1]]),
        json!([["append", "x", 2]]),
        json!([["r", "x", [1]]]),
        json!([["r", "x", [2]]]),
    ];
    overlapping("append", &incompatible).assert_finds(AnomalyKind::IncompatibleOrder);
    let mut aborted = Script::new("append");
    aborted.invoke(0, "txn", "", json!([["append", "x", 1]])).fail(0);
    aborted.txn(1, json!([["r", "x", [1]]]), 0);
    aborted.assert_finds(AnomalyKind::G1a);
    let mut lost = Script::new("append");
    lost.txn(0, json!([["append", "x", 1]]), 0);
    lost.txn(1, json!([["r", "x", []]]), 0);
    lost.assert_finds(AnomalyKind::LostAppend);
}

#[test]
fn cycles_are_named_by_the_weakest_violated_level() {
    let g0 = [
        json!([["append", "x", 1], ["append", "y", 1]]),
        json!([["append", "x", 2], ["append", "y", 2]]),
        json!([["r", "x", [1, 2]], ["r", "y", [2, 1]]]),
    ];
    let text = overlapping("append", &g0).assert_finds(AnomalyKind::G0);
    assert!(text.contains("in x, #1 appended 2 after #0's 1"), "{text}");
    let g1c = [json!([["append", "x", 1], ["r", "y", [1]]]), json!([["append", "y", 1], ["r", "x", [1]]])];
    overlapping("append", &g1c).assert_finds(AnomalyKind::G1c);
    let g_single = [
        json!([["r", "x", []], ["r", "y", [1]]]),
        json!([["append", "x", 1], ["append", "y", 1]]),
        json!([["r", "x", [1]]]),
    ];
    overlapping("append", &g_single).assert_finds(AnomalyKind::GSingle);
    let write_skew = [
        json!([["r", "x", []], ["append", "y", 1]]),
        json!([["r", "y", []], ["append", "x", 1]]),
        json!([["r", "x", [1]], ["r", "y", [1]]]),
    ];
    let text = overlapping("append", &write_skew).assert_finds(AnomalyKind::G2Item);
    assert!(text.contains("so #0 comes before itself"), "{text}");
}

#[test]
fn realtime_cycles_have_realtime_names() {
    let mut script = Script::new("append");
    script.txn(0, json!([["append", "x", 1]]), 0);
    script.txn(1, json!([["r", "x", []]]), 0);
    script.txn(2, json!([["r", "x", [1]]]), 0);
    let text = script.assert_finds(AnomalyKind::GSingleRealtime);
    assert!(text.contains("#0 had returned before #1 began"), "{text}");
    let mut script = Script::new("append");
    script.txn(0, json!([["append", "x", 1]]), 0);
    script.txn(1, json!([["append", "x", 2]]), 0);
    script.txn(2, json!([["r", "x", [2, 1]]]), 0);
    script.assert_finds(AnomalyKind::G0Realtime);
    let mut future = Script::new("append");
    future.txn(0, json!([["r", "x", [1]]]), 0);
    future.txn(1, json!([["append", "x", 1]]), 0);
    future.assert_finds(AnomalyKind::G1cRealtime);
    let mut skew = Script::new("append");
    skew.invoke(0, "txn", "", json!([["r", "x", null]]));
    skew.invoke(1, "txn", "", json!([["r", "y", null]]));
    skew.ok(0, json!([["r", "x", []]]), 0).ok(1, json!([["r", "y", []]]), 0);
    skew.txn(2, json!([["append", "x", 1]]), 0);
    skew.txn(2, json!([["r", "x", [1]], ["r", "y", []]]), 0);
    skew.assert_valid();
}

fn members(revisions: [i64; 3], applied: [u64; 3], hashes: [u64; 3]) -> Script {
    let mut script = register();
    script.write(0, "k1", 1, 2).read(0, "k1", Some((1, 2, 1)), 2).phase("final");
    for (at, node) in ["n1", "n2", "n3"].into_iter().enumerate() {
        script.observe(node, "status", json!({"revision": revisions[at], "raft_applied_index": applied[at]}));
        let hash = json!({"revision": revisions[at], "hash": hashes[at], "compact_revision": 0});
        script.observe(node, "hashkv", hash);
    }
    script
}

#[test]
fn members_converge_without_lost_writes() {
    members([2, 2, 2], [9, 9, 9], [5, 5, 5]).assert_valid();
    members([2, 2, 3], [9, 9, 9], [5, 5, 5]).assert_finds(AnomalyKind::Divergence);
    let text = members([2, 2, 2], [9, 9, 9], [5, 6, 5]).assert_finds(AnomalyKind::Divergence);
    assert!(text.contains("n1, n3: hash 5; n2: hash 6"), "{text}");
    let text = members([1, 1, 1], [9, 9, 9], [5, 5, 5]).assert_finds(AnomalyKind::LostRevision);
    assert!(text.contains("n1 is at revision 1"), "{text}");
    members([2, 2, 2], [9, 9, 8], [5, 5, 5]).assert_unknown("one applied index");
    let mut script = register();
    script.write(0, "k1", 1, 2).read(0, "k1", Some((1, 2, 1)), 2);
    script.phase("final").assert_unknown("3 of 3 members");
    let mut back = members([3, 3, 3], [9, 9, 9], [5, 5, 5]);
    back.observe("n1", "status", json!({"revision": 2, "raft_applied_index": 9}));
    back.assert_finds(AnomalyKind::RevisionWentBack);
}
