//! How much was lost or excused, and stores that lost everything.

use std::ops::RangeInclusive;
use std::path::Path;

use checker::history::event::What;
use checker::history::import::file::read_plain;
use checker::history::recorder::Recorder;
use checker::verdict::{AnomalyKind, PERHAPS_LATE};
use checker::{CheckReport, History, Options, check};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::support::script::{Script, error, options};
use crate::support::synthetic::header;

/// Returns the numbers of acknowledged, lost and excused writes.
fn counts(report: &CheckReport) -> [u64; 3] {
    let result = report.results.iter().find(|result| result.counts.contains_key("lost")).expect("counts");
    ["acknowledged", "lost", "excused"].map(|name| result.counts[name])
}

/// Ten acknowledged writes of the numbers from 1.
fn ten(scenario: &str, f: &str) -> Script {
    let mut script = Script::new(scenario);
    for n in 1..=10 {
        script.did(0, f, "k", json!(n), if f == "send" { json!(n) } else { Value::Null }, 0);
    }
    script
}

/// A fault that may have erased all writes so far.
fn restart(script: &mut Script) -> &mut Script {
    script.push(What::NemesisStart { f: "kill".into(), fault: 0, value: Value::Null, proof: json!({}) });
    script.push(What::NemesisEnd { f: "kill".into(), fault: 0, proof: json!({}) });
    script
}

/// The numbers of lost and of perhaps late writes, and those that single nodes lack.
fn missing(script: &Script) -> (u64, u64, Value) {
    let report = script.report();
    let result = report.results.iter().find(|result| result.counts.contains_key("lost")).expect("counts");
    (result.counts["lost"], result.counts.get(PERHAPS_LATE).copied().unwrap_or(0), json!(result.lacking))
}

fn unanswered(script: &mut Script, times: u64, f: &str, value: &Value) {
    (1..=times).for_each(|p| _ = script.invoke(p, f, "k", value.clone()).info(p));
}

#[test]
fn writes_that_no_final_read_shows_are_lost() {
    for (scenario, f, found, lost) in [
        ("register", "write", json!(7), 3),
        ("register", "write", Value::Null, 10),
        ("set", "add", json!([1, 2, 3, 5]), 6),
    ] {
        let mut script = ten(scenario, f);
        restart(&mut script).phase("final").did(0, "read", "k", Value::Null, found, 0);
        assert_eq!(counts(&script.report()), [10, lost, 0], "{scenario}");
    }
}

#[test]
fn recent_writes_that_no_fault_has_met_may_only_be_late() {
    for (scenario, f, found, lost, late) in [
        ("register", "write", json!(7), 0, 3),
        ("set", "add", json!([1, 2, 3, 5]), 1, 5),
        ("g-set", "add", json!([1, 2, 3, 5]), 1, 5),
        ("counter", "add", json!(45), 0, 10),
    ] {
        let mut script = ten(scenario, f);
        script.phase("final").did(0, "read", "k", Value::Null, found, 0);
        assert_eq!(missing(&script), (lost, late, json!({})), "{scenario}");
    }
}

#[test]
fn write_is_not_lost_while_a_node_has_it_or_was_not_asked() {
    let all = json!((1..=10).collect::<Vec<_>>());
    for (scenario, f, whole, part, lacking) in [
        ("register", "write", json!(10), json!(7), 3),
        ("set", "add", all.clone(), json!([1, 2, 3, 5]), 6),
        ("g-set", "add", all, json!([1, 2, 3, 5]), 6),
        ("g-counter", "add", json!(55), json!(45), 10),
    ] {
        for of_n1 in [Some(whole), None] {
            let mut script = ten(scenario, f);
            restart(&mut script).phase("final");
            of_n1.into_iter().for_each(|found| _ = script.did(0, "read", "k", Value::Null, found, 0));
            script.did(1, "read", "k", Value::Null, part.clone(), 0);
            assert_eq!(missing(&script), (0, 0, json!({ "n2": lacking })), "{scenario}");
        }
    }
}

#[test]
fn loss_is_dated_by_its_acknowledgements() {
    let mut script = ten("set", "add");
    script.phase("final").did(0, "read", "k", Value::Null, json!([1, 2, 3, 5, 8, 9, 10]), 0);
    let report = script.report();
    let result = report.results.iter().find(|result| result.counts.contains_key("lost")).expect("counts");
    // Each event takes 1 ms, so the additions of 4 and 7 ended 6 ms apart.
    assert_eq!(result.counts["lost until ms"] - result.counts["lost from ms"], 6);
}

#[test]
fn log_must_keep_messages_that_were_polled() {
    let mut script = ten("kafka", "send");
    script.did(0, "poll", "k", json!(0), (1..=10).map(|n| json!([n, n])).collect(), 0);
    restart(&mut script).phase("final").did(0, "poll_to_end", "k", json!(0), json!([]), 0);
    script.assert_finds(AnomalyKind::LostElement);
    assert_eq!(counts(&script.report()), [10, 10, 0]);
}

#[test]
fn unanswered_dequeues_excuse_elements_but_not_nearly_all() {
    for (taken, open, verdict, want) in
        [(6, 4, "valid", [10, 0, 4]), (6, 1, "anomaly", [10, 3, 1]), (1, 20, "unknown", [10, 0, 9])]
    {
        let mut script = ten("queue", "enqueue");
        unanswered(&mut script, open, "dequeue", &Value::Null);
        for found in (1..=taken).map(Value::from).chain([Value::Null]) {
            script.did(0, "dequeue", "k", Value::Null, found, 0);
        }
        let report = script.report();
        assert_eq!((report.results[0].verdict.name(), counts(&report)), (verdict, want));
    }
}

#[test]
fn dequeues_without_any_server_are_no_evidence_of_delivery() {
    for (fault, verdict) in [("kill", "valid"), ("kill-all", "unknown")] {
        let mut script = ten("queue", "enqueue");
        script.push(What::NemesisStart { f: fault.into(), fault: 0, value: Value::Null, proof: json!({}) });
        unanswered(&mut script, 4, "dequeue", &Value::Null);
        script.push(What::NemesisEnd { f: fault.into(), fault: 0, proof: json!({}) });
        for found in (1..=6).map(Value::from).chain([Value::Null]) {
            script.did(0, "dequeue", "k", Value::Null, found, 0);
        }
        assert_eq!(script.report().results[0].verdict.name(), verdict);
    }
}

#[test]
fn unanswered_additions_widen_a_counter_but_not_without_bound() {
    for (open, amount, found, verdict, want) in [
        (2, 5, 60, "valid", [55, 0, 10]),
        (2, 5, 40, "anomaly", [55, 15, 10]),
        (10, 5, 55, "unknown", [55, 0, 50]),
        (1, -55, 0, "unknown", [55, 0, 55]),
    ] {
        let mut script = ten("counter", "add");
        unanswered(&mut script, open, "add", &json!(amount));
        let report = restart(&mut script).did(0, "read", "k", Value::Null, json!(found), 0).report();
        assert_eq!((report.results[0].verdict.name(), counts(&report)), (verdict, want));
    }
}

/// A counter with 1,000 acknowledged additions and `open` unanswered ones, of which every second took effect. The last
/// read has the acknowledged addition with the index `doubled` twice.
fn large_additions(amounts: RangeInclusive<i64>, open: u64, doubled: Option<u64>) -> CheckReport {
    let mut rng = ChaCha8Rng::seed_from_u64(open);
    let (mut script, mut total) = (Script::new("counter"), 0);
    for index in 0..1000 {
        let amount = rng.random_range(amounts.clone());
        script.did(0, "add", "k", json!(amount), Value::Null, 0);
        total += amount * if doubled == Some(index) { 2 } else { 1 };
    }
    for p in 1..=open {
        let amount = rng.random_range(amounts.clone());
        script.invoke(p, "add", "k", json!(amount)).info(p);
        total += amount * (p % 2) as i64;
    }
    script.did(0, "read", "k", Value::Null, json!(total), 0).report()
}

#[test]
fn large_additions_show_a_doubled_one() {
    for (amounts, open) in [(0..=1_000_000, 5), (-1_000_000..=1_000_000, 18), (0..=1 << 50, 36)] {
        let sound = large_additions(amounts.clone(), open, None);
        assert!(sound.verdict.is_valid(), "{open}: {sound:?}");
        assert_eq!(large_additions(amounts, open, Some(7)).verdict.name(), "anomaly", "{open}");
    }
}

#[test]
fn total_that_many_unanswered_additions_explain_is_unknown() {
    for (most, open, verdict, bounded) in [
        (1_000_000, 50, "unknown", None),
        (1_000_000, 300, "unknown", Some(&1)),
        (1 << 50, 60, "unknown", Some(&1)),
    ] {
        let result = &large_additions(0..=most, open, None).results[0];
        assert_eq!(result.verdict.name(), verdict, "{open}");
        assert_eq!(result.counts.get("reads compared with bounds only"), bounded, "{open}");
    }
}

#[test]
fn total_must_be_a_multiple_of_the_unit_of_all_additions() {
    let mut script = Script::new("counter");
    (1..=500).for_each(|p| _ = script.invoke(p, "add", "k", json!(p * 2000)).info(p));
    script.did(0, "read", "k", Value::Null, json!(100_000_001), 0).assert_finds(AnomalyKind::WrongTotal);
}

#[test]
fn bank_that_ends_as_it_began_is_not_valid() {
    let mut script = Script::new("bank");
    script.did(0, "transfer", "", json!({ "from": 0, "to": 1, "amount": 5 }), Value::Null, 0);
    script.invoke(1, "transfer", "", json!({ "from": 1, "to": 0, "amount": 5 })).info(1);
    script.did(0, "read", "", json!({ "initial": 20, "final": true }), json!({ "0": 20, "1": 20 }), 0);
    script.assert_unknown("every account ends at its initial balance");
}

/// Appends to the lists `a` and `b` in turn; a later client finds them like this.
fn two_lists(a: &Value, b: &Value) -> Script {
    let mut script = Script::new("append");
    script.txn(0, json!([["append", "a", 1]]), 0).txn(0, json!([["append", "b", 2]]), 0);
    script.phase("final").txn(1, json!([["r", "a", a], ["r", "b", b]]), 0);
    script
}

#[test]
fn weak_level_is_not_valid_if_final_reads_lack_writes() {
    for (a, b, verdict) in [
        (json!([1]), json!([2]), "valid"),
        (json!([1]), json!([]), "unknown"),
        (json!([]), json!([2]), "unknown"),
        (json!([]), json!([]), "unknown"),
    ] {
        let report =
            check(&two_lists(&a, &b).history(), &Options { model: Some("serializable"), ..options() });
        assert_eq!(report.results[0].verdict.name(), verdict, "{a} {b}");
    }
}

#[test]
fn weak_level_is_not_valid_if_one_node_lacks_a_write() {
    for (may_diverge, b, verdict) in
        [(false, json!([2]), "valid"), (false, json!([]), "unknown"), (true, json!([]), "valid")]
    {
        let mut script = two_lists(&json!([1]), &json!([2]));
        script.observe("n1", "base", json!({ "alone": true, "may_diverge": may_diverge }));
        script.txn(2, json!([["r", "b", b]]), 0);
        let report = check(&script.history(), &Options { model: Some("serializable"), ..options() });
        assert_eq!(report.results[0].verdict.name(), verdict, "{may_diverge} {b}");
    }
}

#[test]
fn key_has_only_one_value_that_no_session_wrote() {
    for (second, verdict) in [(7, "valid"), (8, "unknown")] {
        let text = format!("w(1,1,0,0)\nr(2,7,0,1)\nr(1,1,1,2)\nr(2,{second},1,3)\n");
        let (_, history) = read_plain(text.as_bytes(), Path::new("sessions.txt")).unwrap();
        let report = check(&history, &Options { model: Some("read-committed"), ..options() });
        assert_eq!(report.verdict.name(), verdict, "{report:?}");
    }
}

#[test]
fn level_of_the_header_applies_unless_another_is_asked_for() {
    for (level, model, verdict) in [
        (None, None, "anomaly"),
        (Some("serializable"), None, "valid"),
        (Some("serializable"), Some("strict-serializable"), "anomaly"),
        (Some("of-a-later-version"), None, "unknown"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.jsonl");
        let recorder =
            Recorder::create_with_level(&path, &header("append"), std::time::Instant::now(), level).unwrap();
        let mut script = two_lists(&json!([1]), &json!([]));
        script.txn(1, json!([["r", "b", [2]]]), 0);
        for event in script.events {
            recorder.append(event.what).unwrap();
        }
        drop(recorder);
        let report = check(&History::load(&path).unwrap(), &Options { model, ..options() });
        assert_eq!(report.results[0].verdict.name(), verdict, "{level:?} {model:?}");
    }
}

#[test]
fn earlier_write_may_win_only_if_the_later_writer_cannot_have_known_it() {
    // The processes 0 and 3 use the same node.
    for (level, process, has_read, verdict) in [
        ("read-committed", 1, false, "valid"),
        ("read-committed", 1, true, "unknown"),
        ("read-committed", 3, false, "unknown"),
        ("snapshot-isolation", 1, false, "unknown"),
    ] {
        let mut script = Script::new("rw-register");
        script.txn(0, json!([["w", "x", 1]]), 0);
        if has_read {
            script.txn(process, json!([["r", "x", 1]]), 0);
        }
        script.txn(process, json!([["w", "x", 2]]), 0).phase("final").txn(4, json!([["r", "x", 1]]), 0);
        let report = check(&script.history(), &Options { model: Some(level), ..options() });
        assert_eq!(report.results[0].verdict.name(), verdict, "{level} {process} {has_read}");
    }
}

#[test]
fn nodes_of_a_counter_must_end_with_one_total() {
    for (second, verdict) in [(60, "valid"), (55, "unknown"), (54, "anomaly")] {
        let mut script = ten("g-counter", "add");
        unanswered(&mut script, 1, "add", &json!(5));
        script.phase("final").did(2, "read", "k", Value::Null, json!(60), 0);
        let report = script.did(3, "read", "k", Value::Null, json!(second), 0).report();
        assert_eq!(report.results[0].verdict.name(), verdict, "{second}");
    }
}

#[test]
fn final_balances_are_exact_beside_many_open_transfers() {
    for (moved, verdict) in [([7, 7], "valid"), ([7, 9], "unknown"), ([6, 6], "anomaly")] {
        let mut script = Script::new("bank");
        script.did(0, "transfer", "k", json!({ "from": 0, "to": 1, "amount": 1 }), Value::Null, 0);
        unanswered(&mut script, 40, "transfer", &json!({ "from": 0, "to": 1, "amount": 2 }));
        script.phase("final");
        for (process, moved) in (50..).zip(moved) {
            let balances = json!({ "0": 20 - moved, "1": 20 + moved });
            script.did(process, "read", "k", json!({ "initial": 20, "final": true }), balances, 0);
        }
        assert_eq!(script.report().results[0].verdict.name(), verdict, "{moved:?}");
    }
}

#[test]
fn counter_may_be_absent_only_before_its_first_addition() {
    for spec in ["counter", "linearizable-counter", "g-counter"] {
        let mut script = Script::new(spec);
        script.invoke(0, "read", "k", Value::Null).fail_with(0, error("key_does_not_exist"));
        script.did(0, "read", "k", Value::Null, Value::Null, 0).did(0, "add", "k", json!(2), Value::Null, 0);
        script.phase("final").did(0, "read", "k", Value::Null, json!(2), 0);
        assert_eq!(script.report().results[0].verdict.name(), "valid", "{spec}");
        script.invoke(1, "read", "k", Value::Null).fail_with(1, error("key_does_not_exist"));
        assert_eq!(script.report().results[0].verdict.name(), "anomaly", "{spec}");
    }
}

#[test]
fn counter_that_rounds_to_a_float_is_no_anomaly() {
    let verdict = |keep: fn(i64) -> i64| {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let (mut script, mut total) = (Script::new("counter"), 0);
        for _ in 0..200 {
            let amount = rng.random_range(0..=1_000_000);
            total = keep(total + amount);
            script.did(0, "add", "k", json!(amount), Value::Null, 0);
            script.did(0, "read", "k", Value::Null, json!(total), 0);
        }
        script.report().verdict.name()
    };
    assert_eq!(verdict(|total| total), "valid");
    assert_eq!(verdict(|total| total as f32 as i64), "unknown");
    assert_eq!(verdict(|total| total - i64::from(total > 1 << 25)), "anomaly");
}
