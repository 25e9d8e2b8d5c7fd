//! A witness shows the earliest wrong answer with the writes that it saw or missed, and one cause gives one anomaly.

use checker::{Anomaly, AnomalyKind, Options, check, render};
use serde_json::{Value, json};

use crate::support::script::{Script, options};

fn only_at(script: &Script, level: Option<&'static str>) -> (Anomaly, String) {
    let report = check(&script.history(), &Options { model: level, ..options() });
    let [anomaly] = report.verdict.anomalies() else { panic!("{}", render::report(&report)) };
    (anomaly.clone(), render::anomaly(anomaly))
}

fn only(script: &Script) -> (Anomaly, String) {
    only_at(script, None)
}

fn ids(anomaly: &Anomaly) -> Vec<u32> {
    anomaly.witness.operations.iter().map(|operation| operation.id.0).collect()
}

/// In each round, process 0 changes the keys `c`, `b` and `a`. From round 13 on, process 2 then reads the value of round 10.
fn stale_node(change: impl Fn(&mut Script, &str, i64), read: &str) -> Script {
    let mut script = Script::new("register");
    for round in 1..20 {
        for key in ["c", "b", "a"] {
            change(&mut script, key, round);
            let found = if round < 13 { round } else { 10 };
            script.did(if round < 13 { 1 } else { 2 }, read, key, Value::Null, json!(found), 0);
        }
    }
    script
}

#[test]
fn stale_node_gives_its_first_read_with_all_missed_writes() {
    let write = |f: &'static str| {
        move |script: &mut Script, key: &str, value: i64| {
            _ = script.did(0, f, key, json!(value), Value::Null, 0)
        }
    };
    let swap = |script: &mut Script, key: &str, value: i64| match value {
        1 => _ = script.write(0, key, 1, 0),
        _ => _ = script.did(0, "cas", key, json!([value - 1, value]), json!({"swapped": true}), 0),
    };
    let writes = stale_node(write("write"), "read");
    for (script, level) in [
        (&writes, None),
        (&writes, Some("read-after-write")),
        (&stale_node(write("put"), "get"), None),
        (&stale_node(swap, "read"), None),
    ] {
        let (anomaly, text) = only_at(script, level);
        assert!(anomaly.sentence.starts_with("stale read of key c: "), "{text}");
        assert_eq!(ids(&anomaly), [54, 60, 66, 72, 73], "{text}");
        assert!(text.contains("#73 saw #54 and missed 3 acknowledged writes in key c"), "{text}");
        assert!(text.contains("the same happened again, for example in #75 on n3"), "{text}");
    }
}

#[test]
fn session_that_goes_back_gives_its_first_step_back() {
    let mut script = Script::new("register");
    for value in 1..6 {
        script.write(0, "k", value, 0);
    }
    for value in [5, 4, 3, 2, 1] {
        script.read(1, "k", Some((value, 0, 0)), 0);
    }
    let (anomaly, text) = only_at(&script, Some("session-guarantees"));
    assert_eq!(ids(&anomaly), [3, 4, 5, 6], "{text}");
}

#[test]
fn forked_reads_show_their_difference_and_both_additions() {
    let mut script = Script::new("set");
    for element in 0..200 {
        script.did(0, "add", "", json!(element), Value::Null, 0);
    }
    let with = |element| json!(Vec::from_iter((0..200).chain([element])));
    script.invoke(1, "add", "", json!(301)).info(1).invoke(2, "add", "", json!(302));
    script.invoke(3, "read", "", Value::Null).invoke(4, "read", "", Value::Null);
    script.ok(3, with(301), 0).ok(4, with(302), 0).ok(2, Value::Null, 0);
    let (anomaly, text) = only(&script);
    assert_eq!(ids(&anomaly), [200, 201, 202, 203], "{text}");
    assert!(text.contains("[301, 200 more] without 302") && text.contains("#200 got no answer"), "{text}");
}

/// The sets `b` and `a` each lose the element 12 in round 15.
fn sets_with_a_loss(scenario: &str) -> Script {
    let mut script = Script::new(scenario);
    let held = |round: i64| json!(Vec::from_iter((0..=round).filter(|element| round < 15 || *element != 12)));
    for round in 0..20 {
        for key in ["b", "a"] {
            script.did(0, "add", key, json!(round), Value::Null, 0).did(
                1,
                "read",
                key,
                Value::Null,
                held(round),
                0,
            );
        }
    }
    script.phase("final");
    for (process, key) in [(1, "a"), (2, "a"), (1, "b"), (2, "b")] {
        script.did(process, "read", key, Value::Null, held(19), 0);
    }
    script
}

#[test]
fn loss_in_sets_gives_the_first_read_without_the_element() {
    for (scenario, level) in [
        ("set", None),
        ("g-set", None),
        ("set", Some("read-after-write")),
        ("set", Some("session-guarantees")),
    ] {
        let (anomaly, text) = only_at(&sets_with_a_loss(scenario), level);
        assert!(ids(&anomaly).contains(&48) && ids(&anomaly).contains(&61), "{text}");
        assert!(text.contains("without 12"), "{text}");
    }
}

/// Each transaction writes both keys, but the write of 1010 has no effect. `show` makes the answer to a read.
fn half_a_transaction(scenario: &str, write: &str, show: impl Fn(&[i64]) -> Value) -> Script {
    let mut script = Script::new(scenario);
    let [mut x, mut y] = [Vec::new(), Vec::new()];
    for round in 0..40 {
        script.txn(0, json!([[write, "x", round], [write, "y", 1000 + round]]), 0);
        x.push(round);
        y.extend((round != 10).then_some(1000 + round));
        script.txn(1, json!([["r", "x", show(&x)]]), 0).txn(2, json!([["r", "y", show(&y)]]), 0);
    }
    script
}

#[test]
fn half_of_a_transaction_names_the_read_of_the_other_half() {
    let lists = half_a_transaction("append", "append", |list| json!(list));
    let (anomaly, text) = only(&lists);
    assert_eq!(anomaly.kind, AnomalyKind::LostAppend);
    assert_eq!(ids(&anomaly), [30, 31, 32], "{text}");
    assert!(anomaly.sentence.ends_with("read its 10 in key x"), "{text}");

    // Without real time the loss is only a cycle.
    let (anomaly, text) = only_at(&lists, Some("serializable"));
    assert_eq!(anomaly.kind, AnomalyKind::G0);
    assert!(ids(&anomaly).len() <= 4 && text.contains("only a part of #30 was seen: #31"), "{text}");

    let (_, text) = only(&half_a_transaction("rw-register", "w", |list| json!(list.last())));
    assert!(text.contains("only a part of #30 was seen: #31"), "{text}");
}

#[test]
fn lists_that_disagree_give_the_first_reads_and_both_appends() {
    let mut script = Script::new("append");
    script.txn(0, json!([["append", "x", 0]]), 0).txn(1, json!([["r", "x", [0]]]), 0);
    for last in 1..20 {
        script.txn(0, json!([["append", "x", last]]), 0);
        script.txn(1, json!([["r", "x", Vec::from_iter(1..=last)]]), 0);
    }
    let (anomaly, text) = only_at(&script, Some("read-committed"));
    assert_eq!(ids(&anomaly), [0, 1, 2, 3], "{text}");
}

#[test]
fn blamed_operation_is_not_in_the_valid_order() {
    let text =
        "process,f,value,start,end\n1,write,4,0,110\n2,write,5,30,60\n3,read,5,250,360\n4,read,4,252,300\n";
    let report = checker::check(&crate::imported_histories::load(text).unwrap(), &Default::default());
    let witness = &report.verdict.anomalies()[0].witness;
    assert!(witness.because[0].contains("#2 fits no"), "{witness:?}");
    assert_eq!(witness.legal_prefix.iter().map(ToString::to_string).collect::<Vec<_>>(), ["#1", "#0", "#3"]);
}

#[test]
fn first_sentence_names_the_mistake() {
    let swap = |script: &mut Script, process, from: i64, to: i64| {
        script.did(process, "cas", "k", json!([from, to]), json!({"swapped": true}), 0);
    };
    let read = |script: &mut Script, process, found: i64| {
        _ = script.did(process, "read", "k", Value::Null, json!(found), 0)
    };
    let sentence = |play: &dyn Fn(&mut Script)| {
        let mut script = Script::new("register");
        play(script.write(0, "k", 1, 0));
        only(&script).0.sentence
    };
    for (sentence, opening) in [
        (
            sentence(&|script| (2..4).for_each(|to| swap(script, to as u64, 1, to))),
            "two compare-and-sets of key k from 1 both succeeded",
        ),
        (
            sentence(&|script| swap(script, 1, 7, 8)),
            "a compare-and-set succeeded from a value that was never written",
        ),
        (
            sentence(&|script| swap(script.write(0, "k", 2, 0), 1, 1, 3)),
            "a node answered from an old state of key k",
        ),
        (sentence(&|script| read(script.write(0, "k", 2, 0), 1, 1)), "stale read of key k"),
        (
            sentence(&|script| {
                script.write(0, "k", 2, 0).phase("final");
                (1..3).for_each(|process| read(script, process, 1));
            }),
            "lost write of key k",
        ),
        (
            sentence(&|script| {
                script.write(0, "k", 2, 0).phase("final");
                read(script, 3, 2);
                (1..3).for_each(|process| read(script, process, 1));
            }),
            "stale read of key k",
        ),
        (
            sentence(&|script| {
                read(script.invoke(3, "write", "k", json!(2)).info(3), 1, 2);
                read(script.write(0, "k", 3, 0), 1, 2);
            }),
            "a request took effect twice, or a node answered from an old state",
        ),
    ] {
        assert!(sentence.starts_with(opening), "{sentence}");
    }
}

#[test]
fn long_answer_keeps_the_read_that_proves_the_anomaly() {
    let mut script = Script::new("append");
    let mut reads = Vec::new();
    for key in 1..8 {
        let mut list: Vec<i64> = (0..8).map(|at| key * 1000 + at).collect();
        list.iter().for_each(|element| _ = script.txn(0, json!([["append", key.to_string(), element]]), 0));
        list.extend((key == 7).then_some(7007));
        reads.push(json!(["r", key.to_string(), list]));
    }
    let (_, text) = only(script.txn(0, reads.into(), 0));
    assert!(text.contains("7007, 7007], and 6 more"), "{text}");
}
