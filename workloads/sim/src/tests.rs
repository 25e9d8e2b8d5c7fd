use super::*;

/// A short run with this seed.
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

/// Checks that the simulation finds a deliberately activated bug.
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
        let found = (1..=100).find_map(|seed| {
            let mut plan = Plan::of(seed);
            mistake(&mut plan);
            run(&plan, false).failure.filter(|failure| failure.finder() == "invariants")
        });
        assert!(found.is_some(), "{name}: a hundred seeds, and nothing");
    }
}

/// A regression: a member that was removed in the last microsecond of the safety phase was expected to serve.
#[test]
fn member_removed_during_healing_may_stop_serving() {
    let leaves_last = |plan: &Plan| {
        let last =
            |fault: &Fault| fault.at_us + 1 == plan.safety_us && matches!(fault.kind, FaultKind::Leave(_));
        plan.faults.iter().any(last)
    };
    for plan in (1..).map(Plan::of).filter(leaves_last).take(3) {
        assert_eq!(run(&plan, false).failure, None, "{plan}");
    }
}

/// A regression: a removed leader that alone held the entry which removes it left before that was committed, and the
/// other member could never win an election.
#[test]
fn a_removed_leader_completes_its_removal() {
    let plan = Plan::never_calm(209_931);
    assert!(plan.faults.iter().any(|fault| matches!(fault.kind, FaultKind::Leave(_))), "{plan}");
    assert_eq!(run(&plan, false).failure, None, "{plan}");
}

/// Plans in which a member loses its disk.
fn with_lost_disk() -> impl Iterator<Item = Plan> {
    let loses = |plan: &Plan| plan.faults.iter().any(|fault| matches!(fault.kind, FaultKind::DiskLost(_)));
    (1..).map(Plan::of).filter(loses)
}

#[test]
fn member_with_lost_disk_stays_out() {
    for plan in with_lost_disk().take(5) {
        eprintln!("seed {}", plan.seed);
        assert_eq!(run(&plan, false).failure, None, "{plan}");
    }
}

#[cfg(feature = "plant")]
#[test]
fn member_that_takes_part_without_its_disk_is_found() {
    let found = with_lost_disk().take(10).find_map(|mut plan| {
        eprintln!("seed {}", plan.seed);
        plan.plant = Some(server::plant::Plant::DirectoryIgnored);
        run(&plan, false).failure.filter(|failure| failure.finder() == "invariants")
    });
    assert!(found.is_some(), "ten seeds, and nothing");
}

/// A regression: a removal that had been requested earlier began while another member was taken away, and then needed
/// the vote of that member.
#[test]
fn a_late_removal_may_need_an_absent_member() {
    let plan = Plan::never_calm(243_684);
    assert!(plan.absence, "{plan}");
    assert_eq!(run(&plan, false).failure, None, "{plan}");
}

/// A regression: every new leader lost power for as long as the faults lasted, and the store was blamed for the silence.
#[test]
fn silence_during_faults_is_no_anomaly() {
    let plan = Plan::never_calm(3_027_319);
    assert_eq!(run(&plan, false).failure, None, "{plan}");
}

/// A regression: the revocation of an expired lease timed out and was refused afterwards, and the lease never ended.
#[test]
fn a_revocation_that_is_refused_late_is_repeated() {
    let mut plan = Plan::never_calm(2_614);
    plan.set_workload(workload::WorkloadName::Lease);
    assert_eq!(run(&plan, false).failure, None, "{plan}");
}

/// A regression: a paused member crashed with an unread image, and its leader waited for the outcome without end.
#[test]
fn an_image_for_a_member_that_crashes_is_sent_again() {
    let mut plan = Plan::never_calm(5_000_933);
    plan.set_workload(workload::WorkloadName::Kv);
    assert_eq!(run(&plan, false).failure, None, "{plan}");
}

/// Regressions: the other one of two voters restarted from an image, which has no address of a removed member, before the
/// removal was complete. And a learner that had an uncommitted membership without the removed member sent it away.
#[test]
fn a_removed_member_takes_part_while_it_is_needed() {
    for plan in [21_740, 31_634].map(Plan::of) {
        assert!(plan.nodes == 2 && plan.changes_membership(), "{plan}");
        assert_eq!(run(&plan, false).failure, None, "{plan}");
    }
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
