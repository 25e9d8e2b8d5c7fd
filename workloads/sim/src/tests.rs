use super::*;
use checker::history::event::What;
use time::SECOND;

fn plan(seed: u64) -> Plan {
    let mut plan = Plan::of(seed);
    plan.safety_us = plan.safety_us.min(6_000_000);
    plan.faults.retain(|fault| fault.at_us < plan.safety_us);
    plan
}

#[test]
fn seeds_pass_and_repeat_exactly() {
    let mut traces = std::collections::BTreeSet::new();
    for seed in 1..=4 {
        let outcome = run(&plan(seed), false);
        assert_eq!(outcome.failure, None, "seed {seed}");
        assert!(outcome.ok > 0, "seed {seed}: no operation succeeded");
        assert_eq!(outcome.trace, run(&plan(seed), true).trace, "seed {seed}");
        traces.insert(outcome.trace);
    }
    assert_eq!(traces.len(), 4, "every seed is another run");
}

/// In these seeds, the workload `api` changes the peer URLs of voters, and then all members lose power.
#[test]
fn voters_stay_reachable_after_updates_of_their_urls() {
    for seed in [146, 1399, 1573] {
        assert_eq!(run(&Plan::of(seed), false).failure, None, "seed {seed}");
    }
}

#[cfg(feature = "plant")]
#[test]
fn a_leader_that_acknowledges_too_early_is_found() {
    let found = (1..=30).find_map(|seed| {
        let mut plan = Plan::of(seed);
        plan.core.mutation = Some(raft::Mutation::AckBeforeCommit);
        run(&plan, false).failure
    });
    assert!(found.is_some(), "thirty seeds, and nothing");
}

/// Classic mistakes: counting replicas to commit entries of earlier terms (Raft paper, figure 8), a vote that is not on
/// disk, and a torn write accepted as complete.
#[cfg(feature = "plant")]
#[test]
fn classic_raft_bugs_are_found() {
    use server::plant::Plant;
    let figure_8: fn(&mut Plan) = |plan| plan.core.mutation = Some(raft::Mutation::CommitsOldTerm);
    let forgotten_vote: fn(&mut Plan) = |plan| plan.core.mutation = Some(raft::Mutation::VoteNotPersisted);
    let torn_tail: fn(&mut Plan) = |plan| plan.plant = Some(Plant::TornTailAccepted);
    for (name, mistake) in
        [("figure 8", figure_8), ("forgotten vote", forgotten_vote), ("torn tail", torn_tail)]
    {
        // These plans have short-lived leaders, and so the most elections and crashes.
        let plans =
            (1..).map(Plan::of).filter(|plan| plan.core.max_inflight == 1 && plan.nodes == 3 && plan.torn);
        let found = plans.take(100).find_map(|mut plan| {
            mistake(&mut plan);
            run(&plan, false).failure.filter(|failure| failure.finder() == "invariants")
        });
        assert!(found.is_some(), "{name}: a hundred seeds, and nothing");
    }
}

#[cfg(feature = "plant")]
#[test]
fn member_that_takes_part_without_its_disk_is_found() {
    let loses_disk =
        |plan: &Plan| plan.faults.iter().any(|fault| matches!(fault.kind, FaultKind::DiskLost(_)));
    let found = (1..).map(Plan::of).filter(loses_disk).take(10).find_map(|mut plan| {
        eprintln!("seed {}", plan.seed);
        plan.plant = Some(server::plant::Plant::DirectoryIgnored);
        run(&plan, false).failure.filter(|failure| failure.finder() == "invariants")
    });
    assert!(found.is_some(), "ten seeds, and nothing");
}

/// The check of liveness allows 30 s without an answer after a restart. It must know that the faults go on.
#[test]
fn silence_during_faults_is_no_anomaly() {
    let faults = vec![
        Fault { at_us: 2 * SECOND, for_us: 1, kind: FaultKind::Crash(0) },
        Fault { at_us: 3 * SECOND, for_us: 35 * SECOND, kind: FaultKind::Crash(0) },
    ];
    let plan = Plan { faults, safety_us: 40 * SECOND, ..Plan::for_script(1) };
    let mut answers_us = Vec::new();
    let outcome = run::run_with_history(&plan, 0, &mut |events| {
        let answers = events.iter().filter(|event| matches!(event.what, What::Ok { .. }));
        answers_us.extend(answers.map(|event| event.t / 1000));
    });
    assert!(answers_us.windows(2).any(|pair| pair[1] - pair[0] > 30 * SECOND), "{answers_us:?}");
    assert_eq!(outcome.failure, None, "{plan}");
}

/// The ballast is refused the second time, and the member raises an alarm for itself.
#[test]
fn the_workload_api_fills_a_quota() {
    let is_calm_and_small = |plan: &Plan| plan.is_calm() && plan.shell().quota_bytes > 0 && plan.nodes == 1;
    let raises_alarm = |plan: Plan| {
        eprintln!("seed {}", plan.seed);
        let mut history = String::new();
        let outcome =
            run::run_with_history(&plan, 0, &mut |events| history = serde_json::to_string(events).unwrap());
        assert_eq!(outcome.failure, None, "{plan}");
        history.contains(r#"{"alarm":"NOSPACE","memberID":1}"#)
    };
    assert!((1..).map(Plan::of).filter(is_calm_and_small).take(5).any(raises_alarm));
}
