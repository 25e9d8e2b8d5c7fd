//! Notations and limits of answers that the damage test does not generate.

use std::path::Path;

use checker::history::event::Event;
use checker::history::import::file::read_plain;
use checker::online::{Check as _, Registers};
use checker::{Options, check, render};
use serde_json::{Value, json};

/// Checks calls that follow each other: the function, the argument and the result. Returns the report.
fn report(spec: &str, model: Option<&'static str>, calls: &[(&str, Value, Value)]) -> String {
    let line = |(at, (f, value, result)): (usize, &(&str, Value, Value))| {
        json!({"process": 0, "f": f, "value": value, "result": result, "start": 2 * at, "end": 2 * at + 1})
            .to_string()
    };
    check_text(spec, model, &calls.iter().enumerate().map(line).collect::<Vec<_>>().join("\n"))
}

fn check_text(spec: &str, model: Option<&'static str>, text: &str) -> String {
    let (_, history) = read_plain(text.as_bytes(), Path::new("calls")).expect("a history");
    render::report(&check(&history.with_scenario(spec), &Options { model, ok_min: 0, ..Options::default() }))
}

#[track_caller]
fn assert_has(report: &str, part: &str) {
    assert!(report.contains(part), "`{part}` is missing from\n{report}");
}

const NULL: Value = Value::Null;

#[test]
fn uncompared_answers_are_named() {
    for (spec, f) in [
        ("register", "write"),
        ("register", "delete"),
        ("set", "add"),
        ("members", "remove"),
        ("fifo-queue", "enqueue"),
        ("stack", "push"),
        ("strings", "append"),
        ("g-set", "add"),
    ] {
        assert_has(
            &report(spec, None, &[(f, json!(5), json!(77))]),
            &format!("answers to {f} not compared 1"),
        );
        assert!(!report(spec, None, &[(f, json!(5), json!(5))]).contains("not compared"), "{spec}");
    }
    let read = ("read", NULL, json!({"a": 1}));
    let unnamed = [read.clone(), ("transfer", json!(["a", "b", 1]), NULL), read];
    assert_has(&report("bank", None, &unnamed), "transfers not compared with balances 1");
}

#[test]
fn one_and_zero_are_yes_and_no() {
    for (spec, first, f, argument) in [
        ("register", "write", "delete", NULL),
        ("register", "write", "cas", json!([1, 2])),
        ("members", "add", "remove", json!(1)),
    ] {
        let verdict = |results: [i64; 3]| {
            let changes = results.map(|result| (f, argument.clone(), json!(result)));
            report(spec, None, &[&[(first, json!(1), NULL)], &changes[..]].concat())
        };
        assert_has(&verdict([1, 0, 0]), "verdict: valid");
        assert_has(&verdict([1, 0, 1]), "verdict: anomaly");
        assert_has(&verdict([0, 1, 0]), "verdict: anomaly");
    }
}

#[test]
fn deletions_that_always_answer_true_may_only_tell_success() {
    let delete = ("delete", NULL, json!(true));
    let text = report("register", None, &[("write", json!(1), NULL), delete.clone(), delete]);
    assert_has(&text, "whether the answers to `delete` do not tell if there was a value");
}

#[test]
fn wrong_balances_name_the_transfer_that_explains_them() {
    let explained = |amounts: [i64; 2], moved: i64| {
        let [one, other] =
            amounts.map(|amount| ("transfer", json!({"from": 0, "to": 1, "amount": amount}), NULL));
        let [first, last] = [0, moved].map(|moved| ("read", NULL, json!([1000 - moved, 1000 + moved])));
        report("bank", Some("strict-serializable"), &[first, one, other, last])
    };
    let doubled = explained([70, 11], 151);
    assert_has(&doubled, "the balances fit if #1 `");
    assert_has(&doubled, "` took effect twice");
    let lost = explained([70, 11], 70);
    assert_has(&lost, "the balances fit if #2 `");
    assert_has(&lost, "` is missing");
    for (amounts, moved) in [([70, 70], 210), ([70, 11], 5)] {
        let text = explained(amounts, moved);
        assert!(text.contains("verdict: anomaly") && !text.contains("balances fit"), "{text}");
    }
}

#[test]
fn old_balances_depend_on_the_level() {
    let verdict = |model, last: Value| {
        let transfer = ("transfer", json!({"from": 0, "to": 1, "amount": 5}), NULL);
        report("bank", model, &[("read", NULL, json!([10, 10])), transfer, ("read", NULL, last)])
    };
    assert_has(&verdict(None, json!([5, 15])), "verdict: valid");
    assert_has(&verdict(None, json!([0, 20])), "verdict: anomaly");
    assert_has(&verdict(None, json!([10, 10])), "verdict: unknown");
    assert_has(&verdict(Some("serializable"), json!([10, 10])), "whether transfers were kept");
    let [old, new] = [[10, 10], [5, 15]].map(|balances| ("read", NULL, json!(balances)));
    let transfer = ("transfer", json!({"from": 0, "to": 1, "amount": 5}), NULL);
    assert_has(&report("bank", Some("serializable"), &[old.clone(), transfer, old, new]), "verdict: valid");
    assert_has(
        &verdict(Some("strict-serializable"), json!([10, 10])),
        "account 0 leave 5, given what #0 read",
    );
}

/// A search would have to try the orders of all these concurrent puts and takes.
#[test]
fn order_of_long_concurrent_drains_is_decided() {
    const ELEMENTS: usize = 3000;
    let verdict = |swapped: bool| {
        let call = |process: usize, f, value: Value, result: Value, start: usize, length: usize| json!({"process": process, "f": f, "value": value, "result": result, "start": start, "end": start + length});
        let puts =
            (0..ELEMENTS).map(|element| call(element % 20, "enqueue", json!(element), NULL, element, 15));
        let drains = (0..3).map(|client| {
            let mut taken: Vec<usize> = (client..ELEMENTS).step_by(3).collect();
            taken.swap(500, if swapped { 510 } else { 501 });
            call(client, "drain", NULL, json!(taken), 2 * ELEMENTS + client, 100)
        });
        check_text(
            "fifo-queue",
            None,
            &puts.chain(drains).map(|call| call.to_string()).collect::<Vec<_>>().join("\n"),
        )
    };
    assert_has(&verdict(false), "verdict: valid");
    assert_has(&verdict(true), "out-of-order");
}

#[test]
fn untrue_refusal_is_found_during_the_run() {
    for (kind, is_untrue) in
        [("precondition_failed", true), ("key_does_not_exist", true), ("txn_conflict", false)]
    {
        let events = [
            json!({"type": "invoke", "f": "write", "value": 1}),
            json!({"type": "ok", "f": "write"}),
            json!({"type": "invoke", "f": "cas", "value": [1, 2]}),
            json!({"type": "fail", "f": "cas", "error": {"kind": kind}}),
        ];
        let mut online = Registers::without_versions(&Options::default());
        let found = events.into_iter().enumerate().find_map(|(i, mut event)| {
            (event["i"], event["t"], event["p"], event["key"]) = (json!(i), json!(i), json!(0), json!("k"));
            online.event(&serde_json::from_str::<Event>(&event.to_string()).expect("an event"))
        });
        assert_eq!(found.is_some(), is_untrue, "{kind}: {found:?}");
    }
}
