//! Each rule of `docs/verdicts.md`, on a run that is sound but for one thing. No process runs.

mod run;
mod signatures;

use self::run::{FAULT_MS, LOAD_MS, NODES, Run, check, fault};
use super::*;
use evidence::complaint::ComplaintKind;
use evidence::faults::{Reach, Takeover};
use evidence::gap::GapKind;
use serde_json::json;
use std::time::Duration;

type Change = fn(&mut Run);

fn judged(change: Change) -> Results {
    let mut run = Run::sound();
    change(&mut run);
    run.judged()
}

#[test]
fn sound_run_is_valid() {
    let results = judged(|_| {});
    assert_eq!(
        (results.verdict, &results.reasons[..], &results.notes[..]),
        (Conclusion::Valid, &[][..], &[][..])
    );
}

#[test]
fn each_missing_piece_of_evidence_is_a_doubt() {
    let cases: [(Change, &str, &str); 28] = [
        (|run| run.observed.incidents.push(Incident::Interrupted), "interrupted", "was interrupted"),
        (|run| run.observed.incidents.push(Incident::NoStore("no start".into())), "no-store", "no start"),
        (|run| run.observed.incidents.push(Incident::LostHost("h".into())), "no-store", "a host was lost"),
        (|run| run.observed.incidents.push(Incident::StoreFull("no room".into())), "store-full", "no room"),
        (|run| run.observed.incidents.push(Incident::HarnessFailed("x".into())), "harness-error", "failed"),
        (|run| _ = run.gap(GapKind::Harness), "harness-error", "a gap"),
        (|run| run.observed.parts[0].sent = None, "harness-error", "did not come to its end"),
        (|run| run.observed.parts.clear(), "no-store", "no operation"),
        (|run| run.is_readable = false, "harness-error", "cannot be read"),
        (|run| run.checked = None, "harness-error", "the checker failed"),
        (|run| run.breach(ComplaintKind::WrongAnswer), "malformed-answers", "a breach"),
        (|run| run.observed.parts[0].malformed = 2, "malformed-answers", "2 answers"),
        (
            |run| run.observed.answers = Answers { requests: 100, timely: 20, late: 80 },
            "hardly-served",
            "--deadline",
        ),
        (|run| run.crash("exit status: 1"), "no-store", "ended by itself"),
        (|run| run.gap(GapKind::FaultFailed).fault = Some(1), "fault-without-effect", "a gap"),
        (|run| run.gap(GapKind::FaultFailed).fault = Some(0), "not-healed", "a gap"),
        (|run| _ = run.gap(GapKind::NotHealed), "not-healed", "a gap"),
        (|run| _ = run.gap(GapKind::NotServed), "hardly-served", "a gap"),
        (|run| _ = run.gap(GapKind::Unread("n1".into())), "not-settled", "a gap"),
        (|run| _ = run.gap(GapKind::NotSettled), "not-settled", "a gap"),
        (
            |run| _ = run.phase().reaches.insert(0, Reach::Missed("idle".into())),
            "fault-without-effect",
            "idle",
        ),
        (|run| run.hit = &NODES, "fault-without-effect", "no server of this run could answer"),
        (|run| run.fails = |request| request.ms >= 3000, "hardly-served", "in the whole run"),
        (|run| run.fails = |request| FAULT_MS.contains(&request.ms), "hardly-served", "left a majority"),
        (
            |run| run.fails = |request| request.f == "write" && request.ms > 150,
            "hardly-any-write",
            "writes succeeded",
        ),
        (|run| run.fails = |request| request.f == "cas", "hardly-any-write", "calls of `cas`"),
        (|run| run.fails = |request| request.f == "write" && request.key == 3, "not-settled", "on key 3"),
        (|run| run.bench().flaws.push("the generator was late".into()), "harness-error", "generator"),
    ];
    for (number, (change, kind, words)) in cases.into_iter().enumerate() {
        let results = judged(change);
        let is_told =
            results.doubts.iter().any(|doubt| doubt.kind.name() == kind && doubt.sentence.contains(words));
        assert!(results.verdict == Conclusion::Unknown && is_told, "case {number}: {:?}", results.doubts);
    }
}

/// In each pair, the first change is allowed, and the second one is not.
#[test]
fn terms_decide_what_a_run_must_show() {
    let cases: [(Change, Change); 9] = [
        (|run| run.plan("pause-one", Fate::NotReached), |run| run.terms().faults_named = true),
        (|run| run.plan("kill-all", Fate::Skipped), |run| run.terms().required = run.terms().faults.clone()),
        (
            |run| {
                run.bench();
                run.plan("kill-all", Fate::NotReached);
            },
            |run| run.terms().required = run.terms().faults.clone(),
        ),
        (
            |run| {
                run.terms().has_rough_plan = true;
                run.gap(GapKind::FaultFailed);
                run.fails = |request| request.ms >= 1000;
            },
            |run| run.bench().availability.served = 40,
        ),
        (
            |run| {
                run.terms().has_failover = false;
                run.fails = |request| FAULT_MS.contains(&request.ms);
            },
            |run| run.terms().has_failover = true,
        ),
        (
            |run| {
                run.steps();
                run.fails = |request| request.ms > 700;
            },
            |run| run.steps().doubts.push("line 3 was not reached".into()),
        ),
        (
            |run| run.observed.answers = Answers { requests: 100, timely: 40, late: 60 },
            |run| run.checked = Some(Conclusion::Unknown),
        ),
        (
            |run| {
                run.spec = "queue";
                run.functions = ["enqueue", "dequeue", "enqueue"];
            },
            // No client has enqueued it.
            |run| run.answer = json!(-1),
        ),
        (|run| _ = run.bench(), |run| run.fails = |request| request.f == "write"),
    ];
    for (number, (allowed, forbidden)) in cases.into_iter().enumerate() {
        let mut run = Run::sound();
        allowed(&mut run);
        let results = run.judged();
        assert_eq!(results.verdict, Conclusion::Valid, "case {number}: {:?}", results.reasons);
        forbidden(&mut run);
        assert_eq!(run.judged().verdict, Conclusion::Unknown, "case {number}");
    }
}

/// Each anomaly is only a doubt after the second change.
#[test]
fn broken_promise_is_an_anomaly_unless_something_explains_it() {
    let lose_host: Change = |run| run.observed.incidents.push(Incident::LostHost("h".into()));
    let cases: [(Change, &str, Change); 14] = [
        (Run::outage, "no-recovery", |run| run.terms().must_recover = false),
        (Run::outage, "no-recovery", |run| run.observed.answers.late = 1),
        (Run::outage, "no-recovery", |run| run.plan("file-truncate", Fate::Proved)),
        (Run::outage, "no-recovery", |run| _ = run.gap(GapKind::NotHealed)),
        (Run::crash_under_load, "crash", |run| run.observed.answers = Answers::default()),
        (Run::crash_under_load, "crash", |run| run.plan("file-truncate", Fate::Proved)),
        (
            |run| {
                run.terms().store.is_crash_an_anomaly = true;
                run.crash("signal: 6");
            },
            "crash",
            |run| run.observed.ended[0].crash.status = "signal: 9 (SIGKILL)".into(),
        ),
        (
            |run| {
                run.terms().must_recover = true;
                run.phase().faults[0].ended_at_start.push(0);
                run.crash("exit status: 1");
            },
            "no-restart",
            |run| run.plan("file-truncate", Fate::Proved),
        ),
        (
            |run| run.steps().violations.push("line 3 does not hold".into()),
            "failed-assert",
            |run| run.observed.unconfirmed = Some("a feature was refused".into()),
        ),
        (
            |run| {
                run.terms().availability = Some(0.9);
                run.fails = |request| request.ms % 70 == 0;
            },
            "unavailable",
            lose_host,
        ),
        (|run| run.observed.parts[0].online = Some(check("online", Conclusion::Anomaly)), "lease", lose_host),
        (|run| run.observed.checks.push(check("assertions", Conclusion::Anomaly)), "lease", lose_host),
        (
            |run| run.checked = Some(Conclusion::Anomaly),
            "lease",
            |run| {
                run.observed.parts[0].name = "kv".into();
                run.terms().store.has_txn_rewrites = true;
            },
        ),
        (
            |run| run.checked = Some(Conclusion::Anomaly),
            "lease",
            |run| {
                run.breach(ComplaintKind::NotSupported);
                run.fails = |request| request.f == "write";
            },
        ),
    ];
    for (number, (broken, kind, explained)) in cases.into_iter().enumerate() {
        let mut run = Run::sound();
        broken(&mut run);
        let results = run.judged();
        let is_found = results.anomalies().any(|(.., anomaly)| anomaly.kind.starts_with(kind));
        assert!(results.verdict == Conclusion::Anomaly && is_found, "case {number}: {:?}", results.reasons);
        explained(&mut run);
        assert_eq!(run.judged().verdict, Conclusion::Unknown, "case {number}");
    }
}

#[test]
fn unmet_promise_rules_out_valid_but_hides_no_anomaly() {
    let mut run = Run::sound();
    run.terms().unmet_promise = Some("partition left out".to_owned());
    let results = run.judged();
    assert_eq!((results.verdict, results.doubts[0].kind), (Conclusion::Unknown, DoubtKind::FaultUnavailable));
    run.checked = Some(Conclusion::Anomaly);
    assert_eq!(run.judged().verdict, Conclusion::Anomaly);
}

#[test]
fn result_tells_of_failovers() {
    let cases: [(Change, &str); 5] = [
        (|run| _ = run.depose(Some(2)), "kill hit the leader; another node took over 1 time, after 2.0 s"),
        (|run| _ = run.depose(None), "a failover: no other node took over during kill, for up to 3.0 s"),
        (|run| run.depose(Some(1)).is_leader_known = false, "no leader is known"),
        (|run| run.phase().spared.push(fault("pause-leader")), "a pause of the leader"),
        (
            |run| {
                run.checked = Some(Conclusion::Anomaly);
                run.depose(Some(1)).rivals = Some(["n1".into(), "n2".into()]);
            },
            "n1 and n2 both claimed to lead at 3.0 s",
        ),
    ];
    for (change, words) in cases {
        let results = judged(change);
        assert!(
            results.notes.iter().chain(&results.left_out).any(|note| note.contains(words)),
            "{words}: {results:?}"
        );
    }
}

#[test]
fn fault_that_erased_writes_has_not_missed() {
    let mut run = Run::sound();
    run.phase().reaches.insert(0, Reach::Missed("no file has changed".into()));
    let history = run.history();
    for (lost_from_ms, is_proved) in [(FAULT_MS.start - 1000, true), (FAULT_MS.end, false)] {
        let counts =
            [("lost from ms".to_owned(), lost_from_ms), ("lost until ms".to_owned(), LOAD_MS)].into();
        let mut judge = Judge::new(&run.observed);
        judge.examine(&run.observed.parts[0], Ok(&history), |_, workload| {
            workload.verdict = Conclusion::Anomaly;
            workload.checks.push(Check { counts, ..check("set", Conclusion::Anomaly) });
            true
        });
        let mut results = Results::default();
        judge.conclude(&mut results);
        assert_eq!(
            (results.faults[0].is_proved(), results.doubts.is_empty()),
            (is_proved, is_proved),
            "{results:?}"
        );
    }
}

#[test]
fn anomaly_of_the_load_outlasts_an_unreadable_history() {
    let results = judged(|run| {
        run.is_readable = false;
        run.observed.parts[0].online = Some(check("online", Conclusion::Anomaly));
    });
    assert_eq!((results.verdict, results.anomalies().count()), (Conclusion::Anomaly, 1));
}

#[test]
fn takeover_after_the_end_of_its_fault_is_a_failover() {
    assert!(judged(|run| _ = run.depose(None)).lacks_failover());
    let results = judged(|run| run.depose(None).late = Some(Duration::from_secs(4)));
    assert!(!results.lacks_failover(), "{results:?}");
    assert!(results.notes.iter().any(|note| note.ends_with("took over 1 time, after 4.0 s")), "{results:?}");
    assert!(results.left_out[0].starts_with("a failover before the end of its fault"), "{results:?}");
}

#[test]
fn writes_during_a_fault_on_a_follower_are_no_failover() {
    let results = judged(|run| {
        run.plan("kill-one", Fate::Proved);
        let phase = run.phase();
        for (fault, (node, after)) in
            phase.faults.iter_mut().zip([("n1", None), ("n2", Some(Duration::ZERO))])
        {
            fault.is_added = true;
            phase.in_force.insert(fault.number, Duration::from_secs(3));
            phase
                .takeovers
                .insert(fault.number, Takeover { after, nodes: vec![node.into()], ..Takeover::default() });
        }
    });
    let line = "failovers: no leader is known; during kill of n1, no other node took a write";
    assert!(results.lacks_failover() && results.notes.iter().any(|note| note == line), "{results:?}");
}

#[test]
fn fault_that_an_anomaly_has_cut_short_says_nothing_of_failovers() {
    let results = judged(|run| {
        run.checked = Some(Conclusion::Anomaly);
        run.depose(None).is_leader_known = false;
    });
    assert!(!results.notes.iter().any(|note| note.starts_with("failovers")), "{results:?}");
}

#[test]
fn slow_failover_is_no_lack_of_service() {
    let mut run = Run::sound();
    run.fails = |request| FAULT_MS.contains(&request.ms);
    run.depose(None);
    assert_eq!(run.judged().verdict, Conclusion::Unknown);
    run.depose(None).after = Some(Duration::from_secs(3));
    assert_eq!(run.judged().verdict, Conclusion::Valid);
}

#[test]
fn cause_comes_before_its_consequences() {
    let mut run = Run::sound();
    let changes: [(Change, &str); 5] = [
        (|run| run.gap(GapKind::FaultFailed).sentence = "a miss".into(), "a miss"),
        (|run| run.gap(GapKind::NotSettled).sentence = "a lag".into(), "a lag"),
        (|run| run.fails = |request| request.ms > 3000, "has served nothing since the kill"),
        (|run| run.crash("exit status: 1"), "ended by itself"),
        (|run| run.observed.incidents.push(Incident::Interrupted), "interrupted"),
    ];
    for (change, first) in changes {
        change(&mut run);
        let results = run.judged();
        assert!(results.reasons[0].contains(first), "{first}: {:?}", results.reasons);
        assert_eq!(results.reasons[0], results.doubts[0].sentence);
    }
}

#[test]
fn overloaded_machine_is_named_beside_a_lack_of_service() {
    let results = judged(|run| {
        run.fails = |request| request.ms >= 3000;
        run.observed.machine = Some(Machine { runnable_threads: 17, cores: 2 });
    });
    assert!(results.reasons[0].contains("The machine was overloaded"), "{:?}", results.reasons);
}

#[test]
fn workload_is_not_valid_beside_malformed_answers() {
    assert_eq!(
        judged(|run| run.breach(ComplaintKind::WrongAnswer)).workloads[0].verdict,
        Conclusion::Unknown
    );
}

#[test]
fn faults_without_a_turn_are_no_doubt_beside_an_anomaly() {
    let results = judged(|run| {
        run.checked = Some(Conclusion::Anomaly);
        run.phase().faults[0].fate = Fate::NotReached;
    });
    assert_eq!((results.verdict, results.doubts.len()), (Conclusion::Anomaly, 0), "{results:?}");
}

#[test]
fn valid_names_its_blind_spots() {
    let cases: [(Change, &str); 8] = [
        (|run| run.observed.other_nodes.push("db".into()), "a kill of db; raise"),
        (
            |run| {
                run.terms().has_failover = false;
                run.terms().faults = [fault("kill-leader")].into_iter().collect();
            },
            "a kill of n2, n3; add `kill-one`",
        ),
        (|run| run.phase().has_sole_server = true, "the data of followers"),
        (|run| run.terms().has_failover = false, "a kill of n2, n3"),
        (|run| run.terms().store.kills_some = true, "never hits all nodes"),
        (|run| run.terms().store.lacks_ready_script = true, "turns to other servers"),
        (|run| run.observed.parts[0].name = "total-queue".into(), "how often"),
        (|run| run.plan("pause-one", Fate::NotReached), "no fault of the kind pause"),
    ];
    for (change, words) in cases {
        let results = judged(change);
        let is_told = results.notes.iter().chain(&results.left_out).any(|note| note.contains(words));
        assert!(results.verdict == Conclusion::Valid && is_told, "{words}: {results:?}");
    }
}
