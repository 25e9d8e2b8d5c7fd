use crate::{Anomaly, Check, FaultResult, Results, Signature};
use checker::Symptom::{
    self, FalseMatch, LostWrite, MissedWrite, NoOrder, RefusedWrite, RepeatedWrite, StaleRead, UnwrittenValue,
};
use checker::user_model::{AFFECTED, METHODS, MISSED_AT_END};
use serde_json::json;

/// The faults begin in seconds 1, 3, 5 and so on, and each lasts for one second.
fn run(anomalies: Vec<Anomaly>, faults: &str, counts: &[(&str, u64)]) -> Results {
    let fault = |(name, at): (&str, u32)| FaultResult {
        value: json!({"fault": name}),
        start_s: f64::from(2 * at + 1),
        end_s: Some(f64::from(2 * at + 2)),
        proof: "seen".into(),
        ..FaultResult::default()
    };
    let counts = counts.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect();
    Results {
        checks: vec![Check { anomalies, counts, ..Check::default() }],
        faults: faults.split_whitespace().zip(0..).map(fault).collect(),
        ..Results::default()
    }
}

fn register(symptom: Symptom, span_s: [f64; 2]) -> Anomaly {
    Anomaly {
        kind: "not-linearizable".into(),
        symptom: Some(symptom),
        span_s: Some(span_s),
        ..Anomaly::default()
    }
}

fn after_kill(symptom: Symptom, counts: &[(&str, u64)]) -> Signature {
    run(vec![register(symptom, [0.5, 2.5])], "kill-one", counts).signatures().remove(0)
}

/// The item as a user pastes it.
fn printed(seen: &Signature) -> Signature {
    Signature::parse(&seen.to_item().to_string()).unwrap()
}

#[test]
fn item_accepts_its_symptom_and_vaguer_signs_of_it() {
    let all =
        [NoOrder, MissedWrite, StaleRead, RepeatedWrite, LostWrite, FalseMatch, RefusedWrite, UnwrittenValue];
    for (own, accepted) in [
        (NoOrder, &[NoOrder][..]),
        (MissedWrite, &[NoOrder, MissedWrite, StaleRead]),
        (StaleRead, &[NoOrder, MissedWrite, StaleRead]),
        (LostWrite, &[NoOrder, MissedWrite, LostWrite]),
        (FalseMatch, &[NoOrder, FalseMatch]),
        (RefusedWrite, &[NoOrder, FalseMatch, RefusedWrite]),
    ] {
        let item = printed(&after_kill(own, &[]));
        let found: Vec<_> = all.into_iter().filter(|seen| item.accepts(&after_kill(*seen, &[]))).collect();
        assert_eq!(found, accepted, "{item}");
    }
}

#[test]
fn larger_loss_is_not_accepted() {
    let item = printed(&after_kill(LostWrite, &[("lost", 6)]));
    assert_eq!(
        item.to_string(),
        r#"{ anomaly = "not-linearizable", symptom = "lost-write", lost = 20, faults = ["kill"] }"#
    );
    assert_eq!(
        [0, 20, 21].map(|lost| item.accepts(&after_kill(LostWrite, &[("lost", lost)]))),
        [true, true, false]
    );
    let stale = printed(&after_kill(StaleRead, &[]));
    for count in ["lost", "lacking on n2", "lost or not yet visible"] {
        assert!(!stale.accepts(&after_kill(StaleRead, &[(count, 1)])), "{count}");
    }
}

#[test]
fn writes_that_may_only_be_late_accept_no_loss() {
    let seen = |count| after_kill(MissedWrite, &[(count, 40)]);
    let item = printed(&seen("lost or not yet visible"));
    assert!(item.accepts(&seen("lost or not yet visible")) && !item.accepts(&seen("lost")), "{item}");
}

#[test]
fn late_writes_beside_a_loss_count_as_lost() {
    let item = printed(&after_kill(LostWrite, &[("lost", 1), ("lost or not yet visible", 29)]));
    assert_eq!([100, 101].map(|lost| item.accepts(&after_kill(LostWrite, &[("lost", lost)]))), [true, false]);
}

#[test]
fn stale_read_is_a_sign_of_a_loss_only_after_it() {
    let anomalies = vec![
        register(StaleRead, [1.2, 1.5]),
        register(LostWrite, [2.5, 4.5]),
        register(StaleRead, [5.2, 5.5]),
    ];
    let seen = run(anomalies, "partition-one kill-one pause-one", &[]).signatures();
    assert_eq!(Vec::from_iter(seen.iter().flat_map(|one| one.symptom)), [StaleRead, LostWrite, MissedWrite]);
}

#[test]
fn wrong_value_answers_for_late_writes_only_alone() {
    let late = |symptoms: &[Symptom]| -> Vec<u64> {
        let anomalies = symptoms.iter().map(|symptom| register(*symptom, [0.5, 2.5])).collect();
        let results = run(anomalies, "kill-one", &[("lost or not yet visible", 7)]);
        results.signatures().iter().map(|seen| seen.late).collect()
    };
    assert_eq!(late(&[FalseMatch]), [7]);
    assert_eq!(late(&[FalseMatch, MissedWrite]), [0, 7]);
}

#[test]
fn loss_counts_per_fault_unless_most_writes_are_gone() {
    let lost = |acknowledged| {
        let counts =
            [("lost", 30), ("acknowledged", acknowledged), ("lost from ms", 900), ("lost until ms", 4900)];
        run(vec![register(LostWrite, [0.5, 7.0])], "kill-one kill-one kill-one", &counts).signatures()[0].lost
    };
    assert_eq!([lost(900), lost(40)], [10, 30]);
}

#[test]
fn item_of_the_second_release_accepts_no_loss_that_it_does_not_name() {
    let old = Signature::parse("{ anomaly = 'not-linearizable', during = ['kill-leader'] }").unwrap();
    let accepted =
        [StaleRead, MissedWrite, LostWrite, RefusedWrite].map(|seen| old.accepts(&after_kill(seen, &[])));
    assert_eq!(accepted, [true, true, false, false]);
    let old = Signature::parse("{ anomaly = 'lost-element', after = ['kill'] }").unwrap();
    let accepts = |lost| {
        let anomaly = Anomaly { kind: "lost-element".into(), ..Anomaly::default() };
        old.accepts(&run(vec![anomaly], "kill-one", &[("lost", lost)]).signatures()[0])
    };
    assert_eq!([accepts(2), accepts(200)], [true, false]);
}

#[test]
fn faults_do_not_depend_on_the_moment_of_the_answer() {
    let faults = "kill-all pause-leader cpu-one partition-ring";
    for (span_s, expected) in [
        ([0.0, 0.5], "stale-read"),
        ([7.2, 7.5], "stale-read-under-partition"),
        ([7.5, 9.0], "stale-read-under-partition"),
        ([8.5, 9.0], "stale-read-under-partition"),
        ([3.5, 7.5], "stale-read-under-partition-pause"),
        ([5.2, 5.5], "stale-read-under-pause"),
    ] {
        assert_eq!(run(vec![register(StaleRead, span_s)], faults, &[]).signatures()[0].name(), expected);
    }
}

#[test]
fn item_needs_its_faults_before_the_anomaly_and_no_other_around_it() {
    let item = Signature::parse("{ anomaly = 'not-linearizable', faults = ['kill', 'partition'] }").unwrap();
    let accepts =
        |faults| item.accepts(&run(vec![register(StaleRead, [8.5, 9.0])], faults, &[]).signatures()[0]);
    assert!(accepts("kill-loop pause-one partition-one") && accepts("partition-one syscall-kill-at-sync"));
    assert!(!accepts("partition-one") && !accepts("kill-one partition-one pause-one") && !accepts(""));
}

#[test]
fn crash_is_told_by_its_place_its_message_and_one_of_its_faults() {
    let crash = |kind: &str, place: &str, message: &str, faults| {
        let text = format!("thread 'main' panicked at src/{place}:\n{message}");
        run(vec![Anomaly { kind: kind.into(), text, ..Anomaly::default() }], faults, &[])
            .signatures()
            .remove(0)
    };
    let item = printed(&crash("crash", "wal.rs:4:9", "gap at 17 in /a/log", "kill-one partition-one"));
    assert!(item.accepts(&crash(
        "no-restart",
        "wal.rs:12:1",
        "gap at 4 in /b/log",
        "disk-power-loss pause-one"
    )));
    for (place, message, faults) in [
        ("lease.rs:4:9", "gap at 17 in /a/log", "kill-one"),
        ("wal.rs:4:9", "bad checksum", "kill-one"),
        ("wal.rs:4:9", "gap at 17 in /a/log", "pause-one"),
    ] {
        assert!(!item.accepts(&crash("crash", place, message, faults)), "{place} {message} {faults}");
    }
}

#[test]
fn shrinking_does_not_trade_a_loss_for_a_stale_read() {
    let with = |symptom| run(vec![register(symptom, [0.5, 2.5])], "", &[]);
    assert_eq!(
        [LostWrite, MissedWrite, StaleRead].map(|other| with(LostWrite).shares_anomaly(&with(other))),
        [true, true, false]
    );
}

fn of_model(rules: &[&str], counts: &[(&str, u64)]) -> Signature {
    let rules = rules.iter().map(ToString::to_string).collect();
    let anomaly = Anomaly { kind: "not-linearizable".into(), rules, ..Anomaly::default() };
    let mut results = run(vec![anomaly], "kill-one", counts);
    results.checks[0].decided_by = METHODS[1].into();
    results.signatures().remove(0)
}

#[test]
fn item_of_a_model_accepts_only_its_rules() {
    let seen = |rules| of_model(rules, &[(AFFECTED, 2)]);
    let item = printed(&seen(&["Key 7 has lost its value 12", "old answer to get"]));
    assert!(item.accepts(&seen(&["Key 431 has lost its value 9"])), "{item}");
    assert!(!item.accepts(&seen(&["old answer to get", "old answer to list"])));
    assert!(!item.accepts(&after_kill(StaleRead, &[])));
    assert!(!printed(&after_kill(StaleRead, &[])).accepts(&seen(&["old answer to get"])));
}

#[test]
fn item_of_a_model_accepts_no_larger_harm() {
    let seen =
        |affected, lost| of_model(&["old answer to get"], &[(AFFECTED, affected), (MISSED_AT_END, lost)]);
    let stale = printed(&seen(5, 0));
    assert_eq!(
        [seen(20, 0), seen(21, 0), seen(2, 1)].map(|other| stale.accepts(&other)),
        [true, false, false]
    );
    let loss = printed(&seen(50, 1));
    assert_eq!([seen(20, 10), seen(20, 11)].map(|other| loss.accepts(&other)), [true, false]);
}

#[test]
fn no_item_accepts_a_harm_that_a_model_has_not_counted() {
    for rules in [&[][..], &["writes are missing"]] {
        let seen = of_model(rules, &[]);
        assert!(!printed(&seen).may_explain(&seen), "{seen}");
    }
}

#[test]
fn item_may_explain_only_an_anomaly_that_had_at_least_its_needs() {
    let item = |faults: &str, settings: &str| {
        Signature::parse(&format!("{{ anomaly = 'x', faults = [{faults}], settings = [{settings}] }}"))
            .unwrap()
    };
    for (own, seen, expected) in [
        (item("'kill'", ""), item("'disk-power-loss-all', 'pause'", "'A=1'"), true),
        (item("'partition'", ""), item("'pause'", ""), true),
        (item("'kill'", "'A=1'"), item("'kill'", "'A=2'"), true),
        (item("'disk-power-loss'", ""), item("'kill'", ""), false),
        (item("'kill-all'", ""), item("'kill'", ""), false),
        (item("'kill'", ""), item("'partition'", ""), false),
        (item("'kill'", "'A=1'"), item("'kill'", "'B=1'"), false),
    ] {
        assert_eq!([own.may_explain(&seen), own.accepts(&seen)], [expected, false], "{own} {seen}");
    }
}
