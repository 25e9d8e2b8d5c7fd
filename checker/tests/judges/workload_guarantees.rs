//! Workload-specific guarantees: one illegal history for each anomaly, and legal ones that are then changed.

use checker::history::event::What;
use checker::watch::{Event, EventKind, PreviousState, Response, StopReason, WatchOutcome, WatchRequest};
use checker::{AnomalyKind as Kind, render};
use serde_json::{Value, json};

use crate::support::script::{Script, overlapping};

#[test]
fn counter_reads_stay_within_possible_sums() {
    let history = |found: i64| {
        let mut script = Script::new("counter");
        script.did(0, "add", "", json!(5), Value::Null, 0);
        script.did(0, "add", "", json!(-2), Value::Null, 0);
        // A failed addition does not count; one without a response and one in flight may count.
        script.invoke(0, "add", "", json!(100)).fail(0);
        script.invoke(1, "add", "", json!(10)).info(1);
        script.invoke(2, "read", "", Value::Null).invoke(0, "add", "", json!(-1));
        script.ok(2, json!(found), 0).ok(0, Value::Null, 0);
        // An addition that began after the read has no effect on it.
        script.did(0, "add", "", json!(50), Value::Null, 0);
        script
    };
    for found in [2, 3, 12, 13] {
        history(found).assert_valid();
    }
    for found in [1, 14, 103] {
        let text = history(found).assert_finds(Kind::WrongTotal);
        assert!(text.contains("it had to be from 2 to 13"), "{text}");
    }
}

fn put(key: &str, value: i64, create: i64, rev: i64, version: i64) -> Event {
    Event {
        kind: EventKind::Put,
        key: key.to_owned(),
        value: Some(value),
        create_revision: create,
        mod_revision: rev,
        version,
        prev: None,
    }
}

fn delete(key: &str, rev: i64) -> Event {
    Event { kind: EventKind::Delete, value: None, ..put(key, 0, 0, rev, 0) }
}

fn events(rev: i64, events: Vec<Event>) -> Response {
    Response { rev, events, fragment: false }
}

/// A store in which x and y are put, then both at once, then y is deleted and x is put again; and the events of a watch
/// on all keys from revision 2.
fn good() -> (WatchRequest, WatchOutcome) {
    let asked =
        WatchRequest { key: "a".into(), end: "zz".into(), from: 2, prev_kv: true, ..WatchRequest::default() };
    let past = |value, create, rev, version| {
        Some(PreviousState { value, create_revision: create, mod_revision: rev, version })
    };
    let seen = WatchOutcome {
        created: 1,
        responses: vec![
            events(2, vec![put("x", 1, 2, 2, 1)]),
            events(3, vec![put("y", 2, 3, 3, 1)]),
            events(
                4,
                vec![
                    Event { prev: past(1, 2, 2, 1), ..put("x", 3, 2, 4, 2) },
                    Event { prev: past(2, 3, 3, 1), ..put("y", 4, 3, 4, 2) },
                ],
            ),
            events(5, vec![Event { prev: past(4, 3, 4, 2), ..delete("y", 5) }]),
            events(5, Vec::new()),
            events(6, vec![Event { prev: past(3, 2, 4, 2), ..put("x", 5, 2, 6, 3) }]),
        ],
        stopped: StopReason::Enough,
    };
    (asked, seen)
}

fn writes() -> Script {
    let mut script = Script::new("watch");
    let put = |key: &str, value: i64| json!({"put": {"key": key, "value": value}});
    script.did(0, "write", "", json!([put("x", 1)]), json!([true]), 2);
    script.did(0, "write", "", json!([put("y", 2)]), json!([true]), 3);
    script.did(0, "write", "", json!([put("x", 3), put("y", 4)]), json!([true, true]), 4);
    script.did(0, "write", "", json!([{"delete": {"key": "y"}}]), json!([true]), 5);
    script.did(0, "write", "", json!([put("x", 5)]), json!([true]), 6);
    script.did(0, "write", "", json!([{"delete": {"key": "z"}}]), json!([false]), 6);
    script
}

fn watched(asked: &WatchRequest, seen: &WatchOutcome) -> Script {
    let mut script = writes();
    script.did(1, "watch", "", json!(asked), json!(seen), 0);
    script
}

#[test]
fn a_watch_that_keeps_every_guarantee_is_valid() {
    let (asked, seen) = good();
    watched(&asked, &seen).assert_valid();
    // Watches from a later revision, on a single key, without puts, and from the next event.
    let middle =
        WatchOutcome { created: 6, responses: seen.responses[2..].to_vec(), ..WatchOutcome::default() };
    watched(&WatchRequest { from: 4, ..asked.clone() }, &middle).assert_valid();
    let one = WatchRequest { key: "y".into(), end: String::new(), no_put: true, ..asked.clone() };
    let seen_of_y = WatchOutcome { responses: vec![seen.responses[3].clone()], ..seen.clone() };
    watched(&one, &seen_of_y).assert_valid();
    let next =
        WatchOutcome { created: 5, responses: vec![seen.responses[5].clone()], ..WatchOutcome::default() };
    watched(&WatchRequest { from: 0, ..asked.clone() }, &next).assert_valid();
    // The response to its creation came shortly after it had begun.
    let later =
        WatchOutcome { created: 5, responses: seen.responses[3..].to_vec(), ..WatchOutcome::default() };
    watched(&WatchRequest { from: 0, ..asked.clone() }, &later).assert_valid();
    // A revision that is split into fragments.
    let mut parts = seen.clone();
    let last = parts.responses[2].events.pop().expect("two events");
    parts.responses[2].fragment = true;
    parts.responses.insert(3, events(4, vec![last]));
    watched(&WatchRequest { fragment: true, ..asked }, &parts).assert_valid();
    writes().assert_unknown("a single event of a watch");
}

#[test]
fn each_guarantee_of_a_watch_has_its_violation() {
    type Spoil = fn(&mut WatchRequest, &mut WatchOutcome);
    let cases: [(Kind, Spoil); 19] = [
        (Kind::WatchNotOrdered, |_, seen| seen.responses.swap(0, 1)),
        (Kind::WatchDuplicate, |_, seen| seen.responses.insert(1, seen.responses[0].clone())),
        // An old event is repeated much later (etcd issue 15271).
        (Kind::WatchNotOrdered, |_, seen| seen.responses.push(seen.responses[1].clone())),
        (Kind::WatchDuplicate, |_, seen| seen.responses.push(seen.responses[1].clone())),
        (Kind::WatchSplit, |_, seen| {
            let last = seen.responses[2].events.pop().expect("two events");
            seen.responses.insert(3, events(4, vec![last]));
        }),
        (Kind::WatchMissed, |_, seen| drop(seen.responses.remove(1))),
        (Kind::WatchMissed, |_, seen| drop(seen.responses[2].events.pop())),
        // The last event is missing, but a later progress notification says that all events were delivered.
        (Kind::WatchMissed, |_, seen| seen.responses[5] = events(6, Vec::new())),
        (Kind::WatchGap, |_, seen| drop(seen.responses.remove(0))),
        (Kind::WatchGap, |_, seen| seen.stopped = StopReason::Compacted(3)),
        (Kind::WatchBookmarkBroken, |_, seen| seen.responses.swap(3, 4)),
        (Kind::WatchBookmarkBroken, |_, seen| seen.responses[4].rev = 4),
        (Kind::WatchNotAskedFor, |asked, _| asked.end = "y".into()),
        (Kind::WatchNotAskedFor, |asked, _| asked.no_delete = true),
        (Kind::WatchNotAskedFor, |asked, _| asked.from = 3),
        // Regardless of how the watch began, it must deliver everything after its creation.
        (Kind::WatchMissed, |asked, seen| {
            (asked.from, seen.created) = (0, 2);
            seen.responses.remove(1);
        }),
        (Kind::WatchWrongEvent, |_, seen| seen.responses[1].events[0].value = Some(77)),
        (Kind::WatchWrongCreation, |_, seen| {
            let event = &mut seen.responses[5].events[0];
            (event.create_revision, event.version) = (6, 1);
        }),
        (Kind::WatchWrongPrevKv, |_, seen| seen.responses[5].events[0].prev = None),
    ];
    for (at, (kind, spoil)) in cases.into_iter().enumerate() {
        let (mut asked, mut seen) = good();
        spoil(&mut asked, &mut seen);
        println!("case {at}");
        let text = watched(&asked, &seen).assert_finds(kind);
        assert!(text.contains("the watch is #6 of process 1"), "case {at}: {text}");
    }
}

#[test]
fn a_failed_write_that_a_watch_delivers_was_observed() {
    let (asked, mut seen) = good();
    seen.responses.push(events(7, vec![put("w", 9, 7, 7, 1)]));
    let mut script = writes();
    script.invoke(2, "write", "", json!([{"put": {"key": "w", "value": 9}}])).fail(2);
    script.did(1, "watch", "", json!(asked), json!(seen), 0);
    script.assert_finds(Kind::FailedOpObserved);
    // With an unknown outcome, the write may have happened.
    let mut script = writes();
    script.invoke(2, "write", "", json!([{"put": {"key": "w", "value": 9}}])).info(2);
    script.did(1, "watch", "", json!(asked), json!(seen), 0);
    script.assert_valid();
}

/// The events of one key, for a watch that excludes deletions: put at 2, and created again at 4.
#[test]
fn unknown_deletion_may_explain_a_new_creation() {
    let history = |deletes: &str, other: i64| {
        let mut script = Script::new("watch");
        let write = |key: &str, value: i64| json!([{"put": {"key": key, "value": value}}]);
        script.did(0, "write", "", write("x", 1), json!([true]), 2);
        script.invoke(2, "write", "", json!([{"delete": {"key": deletes}}])).info(2);
        script.invoke(3, "write", "", write("y", 2));
        script.did(0, "write", "", write("x", 3), json!([true]), 4).ok(3, json!([true]), other);
        let asked = WatchRequest {
            key: "x".into(),
            no_delete: true,
            from: 2,
            prev_kv: true,
            ..WatchRequest::default()
        };
        let responses = vec![events(2, vec![put("x", 1, 2, 2, 1)]), events(4, vec![put("x", 3, 4, 4, 1)])];
        let seen = WatchOutcome { created: 1, responses, ..WatchOutcome::default() };
        script.did(1, "watch", "", json!(asked), json!(seen), 0);
        script
    };
    history("x", 5).assert_valid();
    // The deletion is for another key, or another write has the only revision in between.
    for script in [history("z", 5), history("x", 3)] {
        script.assert_finds(Kind::WatchWrongCreation);
        script.assert_finds(Kind::WatchWrongPrevKv);
    }
}

#[test]
fn watches_of_two_members_agree() {
    let (asked, seen) = good();
    let mut script = Script::new("watch");
    // The outcome of the writes is unknown, but the watches show it.
    script.invoke(0, "write", "", json!([{"put": {"key": "x", "value": 1}}])).info(0);
    script.invoke(3, "write", "", json!([{"put": {"key": "x", "value": 8}}])).info(3);
    let one = WatchOutcome { responses: seen.responses[..1].to_vec(), ..seen.clone() };
    let mut other = one.clone();
    other.responses[0].events[0].value = Some(8);
    script.did(1, "watch", "", json!(asked), json!(one), 0);
    script.did(2, "watch", "", json!(asked), json!(other), 0);
    script.assert_finds(Kind::WatchWrongEvent);
}

#[test]
fn changed_total_and_overdrawn_account_are_found() {
    let read = |script: &mut Script, balances: Value| {
        script.did(0, "read", "", Value::Null, balances, 0);
    };
    let mut script = Script::new("bank");
    read(&mut script, json!({"a": 10, "b": 5}));
    let transfer = json!({"from": "a", "to": "b", "amount": 3});
    script.did(1, "transfer", "", transfer.clone(), transfer, 0);
    read(&mut script, json!({"a": 7, "b": 8}));
    script.assert_valid();
    read(&mut script, json!({"a": 7, "b": 5}));
    let text = script.assert_finds(Kind::WrongTotal);
    assert!(text.contains("was 15 when #0 read it, but #3"), "{text}");
    read(&mut script, json!({"a": -1, "b": 16}));
    script.assert_finds(Kind::NegativeBalance);
}

#[test]
fn duplicate_ids_and_long_forks_are_found() {
    let mut ids = Script::new("unique-ids");
    ids.did(0, "generate", "", Value::Null, json!(1), 0).did(1, "generate", "", Value::Null, json!(2), 0);
    ids.assert_valid();
    ids.did(0, "generate", "", Value::Null, json!(2), 0).assert_finds(Kind::DuplicateId);
    let read = |script: &mut Script, x: Value, y: Value| {
        let asked = json!([["r", "x", null], ["r", "y", null]]);
        script.did(0, "read", "", asked, json!([["r", "x", x], ["r", "y", y]]), 0);
    };
    let mut fork = Script::new("long-fork");
    for key in ["x", "y"] {
        fork.did(1, "write", "", json!([["w", key, 1]]), json!([["w", key, 1]]), 0);
    }
    read(&mut fork, Value::Null, Value::Null);
    read(&mut fork, json!(1), Value::Null);
    read(&mut fork, json!(1), json!(1));
    fork.assert_valid();
    read(&mut fork, Value::Null, json!(1));
    fork.assert_finds(Kind::LongFork);
}

fn hold(script: &mut Script, p: u64, element: i64, fence: i64, span: (u64, u64), wrote: i64) {
    let held = json!({"fence": fence, "from_ns": span.0, "to_ns": span.1, "wrote": wrote});
    script.did(p, "hold", "l", json!(element), held, 0);
}

#[test]
fn former_lock_holder_has_no_effect() {
    let mut script = Script::new("lock");
    hold(&mut script, 0, 1, 5, (100, 200), 6);
    // The client believes too long that it holds the lock, but does nothing with it.
    hold(&mut script, 1, 2, 8, (190, 300), 9);
    script.did(2, "read", "l", Value::Null, json!([1, 2]), 0);
    script.assert_valid();
    let mut stale = Script::new("lock");
    hold(&mut stale, 0, 1, 5, (100, 200), 10);
    hold(&mut stale, 1, 2, 8, (190, 300), 9);
    let text = stale.assert_finds(Kind::StaleHolder);
    assert!(text.contains("wrote at revision 10 with the lock of revision 5"), "{text}");
    let mut two = Script::new("lock");
    hold(&mut two, 0, 1, 5, (100, 200), 6);
    hold(&mut two, 1, 2, 5, (300, 400), 7);
    two.assert_finds(Kind::TwoHolders);
    let mut lost = Script::new("lock-unfenced");
    hold(&mut lost, 0, 1, 5, (1_000_000, 9_000_000), 6);
    hold(&mut lost, 1, 2, 8, (4_000_000, 12_000_000), 9);
    lost.did(2, "read", "l", Value::Null, json!([2]), 0);
    let text = lost.assert_finds(Kind::TwoHolders);
    assert!(text.contains("both held l for 5 ms"), "{text}");
    lost.assert_finds(Kind::LostElement);
    let mut failed = Script::new("lock");
    hold(&mut failed, 0, 1, 5, (100, 200), 6);
    failed.invoke(1, "hold", "l", json!(2)).fail(1);
    failed.did(2, "read", "l", Value::Null, json!([1, 2]), 0);
    failed.assert_finds(Kind::FailedOpObserved);
}

#[test]
fn a_term_has_one_leader_and_terms_do_not_go_back() {
    let mut script = Script::new("election");
    let leader = |term: i64, leader: i64| json!({"term": term, "leader": leader});
    script.did(0, "campaign", "e", json!(7), leader(5, 7), 0);
    script.did(1, "observe", "e", Value::Null, leader(5, 7), 0);
    script.did(1, "observe", "e", Value::Null, Value::Null, 0);
    script.did(0, "campaign", "e", json!(8), leader(9, 8), 0);
    script.assert_valid();
    let mut two = Script::new("election");
    two.did(0, "campaign", "e", json!(7), leader(5, 7), 0);
    two.did(1, "campaign", "e", json!(8), leader(5, 8), 0);
    two.assert_finds(Kind::TwoLeaders);
    script.did(2, "observe", "e", Value::Null, leader(5, 7), 0);
    script.assert_finds(Kind::StaleRead);
}

#[test]
fn lease_outlives_renewals_and_deletes_keys_together() {
    let life = |renewed_ns: u64, gone_ns: u64, revs: [i64; 2]| {
        json!({"ttl_s": 2, "renewed_ns": renewed_ns, "renewals": 3, "gone_ns": gone_ns,
            "gone": [["a", revs[0]], ["b", revs[1]]]})
    };
    let judge = |life: Value| {
        let mut script = Script::new("lease");
        script.did(0, "lease", "", json!({"ttl_s": 2}), life, 0);
        script
    };
    judge(life(1_000_000_000, 3_000_000_001, [9, 9])).assert_valid();
    let text = judge(life(1_000_000_000, 2_500_000_000, [9, 9])).assert_finds(Kind::LeaseExpiredEarly);
    assert!(text.contains("were gone 500 ms before that"), "{text}");
    // After a requested revocation the lease may end at any time, even within the first TTL of the run.
    let revoked = |revoked_ns: u64| {
        let mut life = life(1_000_000_000, 1_500_000_000, [9, 9]);
        life["revoked_ns"] = json!(revoked_ns);
        judge(life)
    };
    revoked(1_400_000_000).assert_valid();
    revoked(1_600_000_000).assert_finds(Kind::LeaseExpiredEarly);
    judge(life(1_000_000_000, 3_500_000_000, [9, 10])).assert_finds(Kind::LeaseSplit);
    let mut left = judge(life(1_000_000_000, 3_500_000_000, [9, 9]));
    left.did(0, "read", "", Value::Null, json!({"waited_ms": 3_000, "ttl_s_max": 2, "keys": ["c"]}), 0);
    left.assert_unknown("whether all leases expire");
    left.did(0, "read", "", Value::Null, json!({"waited_ms": 3_000, "ttl_s_max": 2, "keys": []}), 0);
    left.assert_valid();
    left.did(0, "read", "", Value::Null, json!({"waited_ms": 12_000, "ttl_s_max": 2, "keys": ["c"]}), 0);
    left.assert_finds(Kind::LeaseOutlived);
}

#[test]
fn registers_show_the_same_anomalies_as_lists() {
    let txns = |txns: &[Value]| overlapping("txn", txns);
    txns(&[json!([["w", "x", 1]]), json!([["r", "x", 1], ["w", "x", 2]]), json!([["r", "x", 2]])])
        .assert_valid();
    txns(&[json!([["w", "x", 1], ["r", "x", 2]]), json!([["w", "x", 2]])]).assert_finds(Kind::Internal);
    txns(&[json!([["r", "x", 1], ["w", "x", 1]])]).assert_finds(Kind::FutureRead);
    txns(&[json!([["r", "x", 1]])]).assert_finds(Kind::PhantomValue);
    txns(&[json!([["w", "x", 1], ["w", "x", 2]]), json!([["r", "x", 1]])]).assert_finds(Kind::G1b);
    let lost = [
        json!([["r", "x", null], ["w", "x", 1]]),
        json!([["r", "x", null], ["w", "x", 2]]),
        json!([["r", "x", 2]]),
    ];
    txns(&lost).assert_finds(Kind::LostUpdate);
    let both = json!([["w", "x", 1], ["w", "y", 1]]);
    let back = [both.clone(), json!([["r", "x", 1], ["r", "y", null]])];
    let text = txns(&back).assert_finds(Kind::NonMonotonicRead);
    assert!(text.contains("#1 found nothing in y, which #0 had written, too"), "{text}");
    let fractured = [both, json!([["r", "y", null], ["r", "x", 1]])];
    let text = txns(&fractured).assert_finds(Kind::FracturedRead);
    assert!(text.contains("#1 read what #0 wrote"), "{text}");
    let text = txns(&fractured).assert_finds(Kind::GSingle);
    assert!(text.contains("read skew"), "{text}");
    let skew = [json!([["r", "x", null], ["w", "y", 1]]), json!([["r", "y", null], ["w", "x", 1]])];
    let text = txns(&skew).assert_finds(Kind::G2Item);
    assert!(text.contains("write skew between "), "{text}");
    let fork = [
        json!([["w", "x", 1]]),
        json!([["w", "y", 1]]),
        json!([["r", "x", 1], ["r", "y", null]]),
        json!([["r", "x", null], ["r", "y", 1]]),
    ];
    let text = txns(&fork).assert_finds(Kind::LongFork);
    assert!(text.contains("long-fork: "), "{text}");
    let circle = [json!([["r", "x", 2], ["w", "x", 1]]), json!([["r", "x", 1], ["w", "x", 2]])];
    txns(&circle).assert_finds(Kind::CyclicVersions);
    let causal = [
        json!([["w", "x", 1]]),
        json!([["r", "x", 1], ["w", "y", 1]]),
        json!([["r", "y", 1], ["r", "x", null]]),
    ];
    txns(&causal).assert_finds(Kind::CausalViolation);
}

#[test]
fn one_read_orders_all_writes_of_an_unknown_transaction() {
    let mut script = Script::new("txn");
    script.invoke(0, "txn", "", json!([["w", "x", -1], ["w", "y", -1]])).info(0);
    script.txn(1, json!([["r", "x", { "value": -1, "mod_revision": 2 }]]), 2);
    for rev in 3..9 {
        script.txn(2, json!([["w", "y", rev]]), rev);
    }
    let report = script.report();
    assert!(report.verdict.is_valid(), "{}", render::report(&report));
    // The version order is known, so no serial order had to be searched.
    assert!(!render::report(&report).contains("serial_order"), "{}", render::report(&report));
}

#[test]
fn logs_keep_messages_and_offsets() {
    let log = || {
        let mut log = Script::new("kafka");
        log.did(0, "send", "a", json!(7), json!(0), 0);
        log.did(1, "send", "a", json!(8), json!(3), 0);
        log.invoke(2, "send", "a", json!(9)).info(2);
        log.invoke(3, "send", "a", json!(10)).fail(3);
        log.did(0, "list_committed_offsets", "a", Value::Null, Value::Null, 0);
        log.did(0, "commit_offsets", "a", json!(3), Value::Null, 0);
        log
    };
    // Other than clients of the load, this one reads to the end.
    let end = |log: &mut Script, found: Value| {
        log.did(4, "poll_to_end", "a", json!(0), found, 0);
    };
    let found = |script: &mut Script, found: Value, kind: Kind| {
        end(script, found);
        script.assert_finds(kind)
    };
    for right in [json!([[0, 7], [3, 8]]), json!([[0, 7], [3, 8], [4, 9]]), json!([[0, 7], [2, 9], [3, 8]])] {
        let mut log = log();
        // Late messages and commits are allowed.
        log.did(0, "poll", "a", json!(0), json!([]), 0);
        log.did(0, "list_committed_offsets", "a", Value::Null, Value::Null, 0);
        log.did(1, "list_committed_offsets", "a", Value::Null, json!(4), 0);
        end(&mut log, right);
        log.assert_valid();
    }
    let mut forgetful = log();
    forgetful.did(0, "list_committed_offsets", "a", Value::Null, json!(3), 0);
    forgetful.push(What::NemesisStart { f: "kill".into(), fault: 0, value: Value::Null, proof: json!(true) });
    forgetful.did(0, "list_committed_offsets", "a", Value::Null, Value::Null, 0);
    end(&mut forgetful, json!([[0, 7], [3, 8]]));
    forgetful.assert_unknown("that commits are kept");
    let text = found(&mut log(), json!([[0, 7]]), Kind::LostElement);
    assert!(text.contains("`send a 8` of process 1"), "{text}");
    found(&mut log(), json!([[0, 7], [3, 9]]), Kind::DuplicateOffset);
    found(&mut log(), json!([[0, 7], [3, 8], [5, 8]]), Kind::DuplicateElement);
    found(&mut log(), json!([[0, 7], [3, 8], [4, 99]]), Kind::PhantomElement);
    found(&mut log(), json!([[0, 7], [3, 8], [4, 10]]), Kind::FailedOpObserved);
    found(&mut log(), json!([[3, 8], [0, 7]]), Kind::OffsetWentBack);
    let all = json!([[0, 7], [3, 8], [4, 9]]);
    for (f, asked, answered, kind) in [
        ("poll", json!(1), json!([[0, 7]]), Kind::OffsetWentBack),
        ("poll", json!(0), json!([[0, 7], [4, 9]]), Kind::SkippedOffset),
        ("poll", json!(0), json!([[3, 8]]), Kind::SkippedOffset),
        ("send", json!(11), json!(2), Kind::OffsetWentBack),
        ("list_committed_offsets", Value::Null, json!(1), Kind::PhantomValue),
        ("list_committed_offsets", Value::Null, json!(5), Kind::CommittedAhead),
    ] {
        let mut log = log();
        log.did(1, f, "a", asked, answered, 0);
        found(&mut log, all.clone(), kind);
    }
    assert!(!log().report().verdict.is_valid(), "no log was read to its end");
}

#[test]
fn empty_listing_after_a_fault_is_a_lag_if_the_old_commit_comes_back() {
    for (is_committed_again, verdict) in [(false, "valid"), (true, "unknown")] {
        let mut log = Script::new("kafka");
        log.did(0, "send", "a", json!(7), json!(3), 0);
        log.did(0, "commit_offsets", "a", json!(3), Value::Null, 0);
        log.did(0, "list_committed_offsets", "a", Value::Null, json!(3), 0);
        log.push(What::NemesisStart { f: "kill".into(), fault: 0, value: Value::Null, proof: json!(true) });
        log.did(0, "list_committed_offsets", "a", Value::Null, Value::Null, 0);
        if is_committed_again {
            log.did(0, "commit_offsets", "a", json!(3), Value::Null, 0);
        }
        log.did(0, "list_committed_offsets", "a", Value::Null, json!(3), 0);
        log.did(0, "poll_to_end", "a", json!(0), json!([[3, 7]]), 0);
        assert_eq!(log.report().results[0].verdict.name(), verdict);
    }
}

#[test]
fn poll_must_not_precede_the_send_that_got_its_offset() {
    let mut script = Script::new("kafka");
    script.invoke(0, "send", "x", json!(7)).info(0);
    script.did(1, "poll", "x", json!(0), json!([[0, 7]]), 0);
    script.did(2, "send", "x", json!(7), json!(0), 0);
    script.assert_finds(Kind::PhantomElement);
}

#[test]
fn unanswered_final_poll_excuses_only_messages_that_no_consumer_passed_over() {
    for (polled, want) in [(json!([[2, 2]]), "unknown"), (json!([[0, 0], [2, 2]]), "anomaly")] {
        let mut script = Script::new("kafka");
        for at in 0..3 {
            script.did(0, "send", "", json!([["send", "x", at]]), json!([["send", "x", [at, at]]]), 0);
        }
        script.did(1, "poll", "", json!([["poll"]]), json!([["poll", {"x": polled}]]), 0);
        script.phase("final").invoke(2, "poll", "", json!([["poll"]])).info(2);
        assert_eq!(script.report().results[0].verdict.name(), want, "{polled}");
    }
}
