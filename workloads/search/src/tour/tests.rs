use super::*;
use crate::episodes::episodes_of_lines;
use cluster::faults::FaultSet;
use harness::scenario::{Check, Executed, Vocabulary};
use run::runner::DISK_CALLS;
use run::setup::promise::with_special_cases;
use run::setup::rounds::Workload;
use std::sync::Arc;

const SECOND: Duration = Duration::from_secs(1);

fn space(promise: &str, members: usize) -> Space {
    let variable = |value: &str| Choice::Variable("SNAPSHOTS".into(), value.into());
    Space {
        choices: vec![vec![variable("rare"), variable("often")]],
        workloads: ["g-set", "lin-kv"]
            .map(|name| Workload { name: name.into(), ..Workload::default() })
            .into(),
        faults: with_special_cases(&FaultSet::parse(promise, &[], |_| None).unwrap()),
        members: (1..=members).map(|number| format!("n{number}")).collect(),
        groups: vec!["router1".into()],
        overlap_max: 3,
        tells_leader: true,
        shows_calls: true,
        has_failover: true,
        gaps: vec![SECOND],
        ..Space::default()
    }
}

/// Plays the whole tour. Each step takes 4 s, and has the given result. Returns the rounds.
fn play(tour: &mut Tour, space: &mut Space, result: impl Fn(&Step) -> Reach) -> Vec<Request> {
    let folder = tempfile::tempdir().unwrap();
    let mut rounds = Vec::new();
    while let Some(round) = tour.next_round(space, &Request::default(), [1, 1], Duration::MAX) {
        let of_recovery = if round.load.rate.is_none() { "unlink lock\n" } else { "" };
        let calls = format!("sync wal-*\nwrite wal-*\nrename tmp-*\n{of_recovery}");
        std::fs::write(folder.path().join(DISK_CALLS), calls).unwrap();
        let episodes = episodes_of(&round);
        let steps =
            episodes_of_lines(&round).into_keys().zip(episodes.iter().flat_map(Episode::steps)).zip(1..);
        let executed = |((line, step), at): (_, u32)| Executed {
            events: Vec::new(),
            line,
            ended_s: Some((at * 4).into()),
            result: result(step),
        };
        Executed::write(&steps.map(executed).collect::<Vec<_>>(), folder.path()).unwrap();
        tour.learn(space, 1, &round, Some(&Results::default()), folder.path());
        rounds.push(round);
    }
    rounds
}

#[test]
fn steps_are_well_formed_and_keep_to_the_promise() {
    for promise in [
        "kill-minority,pause-one,partition-minority,disk-power-loss",
        "kill-one",
        "partition-leader,disk-power-loss",
    ] {
        for (members, tells_leader, overlap_max) in
            [(1, false, 1), (2, true, 3), (3, true, 3), (4, false, 3), (5, true, 1), (5, true, 3)]
        {
            let space = &mut Space { tells_leader, overlap_max, ..space(promise, members) };
            let nodes = [&space.members[..], &space.groups].concat();
            let vocabulary = Vocabulary { nodes, members, lack: Arc::new(|_| None), has_own_client: false };
            for round in play(&mut Tour::new(space, &Request::default()), space, |_| Reach::Reached) {
                for episode in episodes_of(&round) {
                    // Shrinking plays an episode alone.
                    let mut check = Check::new(&vocabulary);
                    episode.steps().iter().for_each(|step| check.step(step).expect(promise));
                    assert!(episode.steps().len() <= 20, "{episode:?}");
                    let hits_leader =
                        episode.steps().iter().any(|step| step.to_string().contains(r#"= "leader", as"#));
                    let is_promised = |fault| space.faults.contains(fault) || hits_leader;
                    assert!(check.faults.iter().all(is_promised), "{promise}: {episode:?}");
                }
            }
        }
    }
}

#[test]
fn extreme_settings_come_first_and_seen_calls_get_crashes() {
    let space = &mut space("kill-one,partition-one", 3);
    let mut tour = Tour::new(space, &Request::default());
    let rounds = play(&mut tour, space, |_| Reach::Reached);
    let mut settings: Vec<&str> = rounds.iter().map(|round| &*round.store.env[0].1).collect();
    settings.dedup();
    assert_eq!((settings, rounds[0].workload()), (vec!["often", "rare"], "lin-kv"));
    let checklist = tour.checklist(space, SECOND, 1);
    for stop in [
        "a failover by a partition of the leader",
        "a kill of router1 that outlasts the timers",
        "a crash at `rename tmp-*` while the node catches up",
    ] {
        assert!(checklist.visits.iter().any(|visit| visit.stop == stop), "{stop}: {checklist:?}");
    }
    assert_eq!((checklist.summary(), checklist.shortcomings()), ("38 stops: 38 done".into(), String::new()));
    assert_eq!(space.failover, Some(4 * SECOND));
    assert!(["kill-leader", "syscall-kill-at-sync"].iter().all(|fault| tour.faults().contains(*fault)));
}

#[test]
fn call_of_a_recovery_gets_no_crash_while_the_node_serves() {
    let space = &mut space("kill-one", 3);
    let mut tour = Tour::new(space, &Request::default());
    play(&mut tour, space, |_| Reach::Reached);
    let visits = tour.checklist(space, SECOND, 1).visits;
    let mut at_lock = visits.iter().filter(|visit| visit.stop.contains("unlink lock")).peekable();
    assert!(
        at_lock.peek().is_some() && at_lock.all(|visit| visit.stop.ends_with("catches up")),
        "{visits:?}"
    );
}

#[test]
fn waking_leader_gets_reads_without_a_load() {
    let space = &mut space("pause-one", 3);
    let rounds = play(&mut Tour::new(space, &Request::default()), space, |_| Reach::Reached);
    let only_reads = |episode: &Episode| {
        let steps: Vec<String> = episode.steps().iter().map(Step::to_string).collect();
        let mut to_paused = steps.iter().filter(|step| step.contains(r#"to = "a""#)).peekable();
        to_paused.peek().is_some() && to_paused.all(|step| step.contains(r#"request = "read""#))
    };
    assert!(
        rounds.iter().any(|round| round.load.rate.is_none() && episodes_of(round).iter().any(only_reads))
    );
}

#[test]
fn stop_without_its_event_is_not_done_and_is_given_up() {
    let space = &mut space("kill-one", 3);
    let mut tour = Tour::new(space, &Request::default());
    let is_event =
        |step: &Step| ["successor", "\"rename\""].iter().any(|word| step.to_string().contains(word));
    let rounds = play(&mut tour, space, |step| if is_event(step) { Reach::Skipped } else { Reach::Reached });
    let texts: String = rounds.iter().filter_map(|round| round.load.scenario_text.clone()).collect();
    assert_eq!(texts.matches(r#"after = "rename""#).count(), 2 * 2 * TRIES as usize);
    assert_eq!(texts.matches(r#"within = "70s", as = "successor""#).count(), 1, "{texts}");
    let checklist = tour.checklist(space, SECOND, 1);
    assert_eq!(checklist.summary(), "28 stops: 18 done, 10 without its event");
    assert_eq!(checklist.shortcomings(), "; no failover");
}

#[test]
fn short_search_tells_the_time_that_the_tour_needs() {
    let space = &space("kill-one", 3);
    let mut tour = Tour::new(space, &Request::default());
    assert!(tour.next_round(space, &Request::default(), [1, 1], SECOND).is_none());
    assert_eq!(tour.checklist(space, SECOND, 1).shortcomings(), "; the tour needs about 11m");
}

#[test]
fn variables_are_spared_in_turn_while_the_extreme_settings_get_no_verdict() {
    let space = &mut space("kill-one", 3);
    space
        .choices
        .push(["long", "short"].map(|value| Choice::Variable("TIMEOUT".into(), value.into())).into());
    let user = &Request::default();
    let mut tour = Tour::new(space, user);
    for values in [["often", "short"], ["rare", "short"], ["often", "long"]] {
        let round = tour.next_round(space, user, [1, 1], Duration::MAX).unwrap();
        assert_eq!(round.store.env.iter().map(|(_, value)| value).collect::<Vec<_>>(), values);
        // The second note stands for a round that has run beside this one.
        (0..2).for_each(|_| tour.note_outage(space, user, &round));
        tour.take_back(1);
    }
}
