use super::*;
use crate::calibration::{Cause, Learnt};
use crate::election::Election;
use crate::episodes::{episodes_of, set_episodes};
use crate::point::Point;
use cluster::faults::FaultSet;
use cluster::testbed::Need;
use harness::scenario::{Check, Step, Vocabulary};
use rand::SeedableRng;
use run::request::Request;
use run::setup::rounds::Space;
use std::sync::Arc;
use std::time::Duration;

const TYPES: [&str; 9] = [
    "campaign\"",
    "ballot",
    "heartbeat",
    "acknowledgement",
    "forward",
    "victory",
    "fetch",
    "recover",
    "query",
];
const EVERYTHING: &str = "kill-*,pause-*,partition-*,message,disk-power-loss,disk-power-loss-all,file-*";

#[derive(Clone, Copy, Debug)]
struct Store {
    shows_messages: bool,
    has_leader: bool,
    nodes: usize,
}

fn stores() -> impl Iterator<Item = Store> {
    let of_size = |nodes| {
        [[true, true], [true, false], [false, true], [false, false]]
            .map(|[shows_messages, has_leader]| Store { shows_messages, has_leader, nodes })
    };
    [1, 2, 3, 4, 5].into_iter().flat_map(of_size)
}

/// The situations of some rounds. They must be read back as they were written, suit the store, and keep to its promise.
fn situations(store: Store, promise: &str, overlap_max: usize, rounds: u64) -> Vec<Episode> {
    let Store { shows_messages, has_leader, nodes } = store;
    let promised = FaultSet::parse(promise, &[], |_| None).unwrap();
    let space = Space {
        faults: promised
            .iter()
            .filter(|fault| shows_messages || !fault.needs().contains(&Need::Messages))
            .collect(),
        gaps: vec![Duration::from_secs(1)],
        tells_leader: has_leader && !shows_messages,
        has_failover: true,
        shows_calls: true,
        shows_messages,
        overlap_max,
        ..Space::default()
    };
    let [campaign, ballot, heartbeat, acknowledgement, ..] = TYPES.map(String::from);
    let election =
        Election { campaign, ballot, heartbeat, acknowledgement, keep_alive: None, took: Duration::ZERO };
    let learnt = |(name, cause): (&&str, Cause)| {
        ((*name).to_owned(), Learnt { cause, is_of_winner: cause == Cause::Election })
    };
    let causes = TYPES[5..]
        .iter()
        .zip([Cause::Election, Cause::Lag, Cause::Restart, Cause::Read])
        .map(learnt)
        .collect();
    let stage = Stage {
        causes: &causes,
        space: &space,
        election: (has_leader && shows_messages).then_some(&election),
        points: TYPES.map(|name| Point::Send(shows_messages.then(|| name.to_owned()))).into(),
        members: (1..=nodes).map(|number| format!("n{number}")).collect(),
        workload: "lin-kv".to_owned(),
    };
    let lacks = move |need| need == Need::Messages && !shows_messages || need == Need::Leader && !has_leader;
    let lack = Arc::new(move |need| lacks(need).then(String::new));
    let vocabulary = Vocabulary { nodes: stage.members.clone(), members: nodes, lack, has_own_client: false };
    let mut source = Situations::default();
    let mut all = Vec::new();
    for seed in 0..rounds {
        let round = source.next_round(&stage, seed, 25, &mut ChaCha8Rng::seed_from_u64(seed));
        assert_eq!(
            episodes_of(&Request::default().with(|request| set_episodes(request, &round))),
            round,
            "{store:?}, seed {seed}"
        );
        // Each one alone, since shrinking leaves out the others.
        for situation in &round {
            let mut check = Check::new(&vocabulary);
            for step in situation.steps() {
                check.step(step).unwrap_or_else(|why| panic!("{store:?}, seed {seed}: {step}: {why:?}"));
            }
            assert!(
                check.faults.iter().all(|fault| promised.contains(fault)),
                "{store:?}, seed {seed}: {situation:?}"
            );
        }
        all.extend(round);
    }
    all
}

#[test]
fn every_kind_of_store_gets_situations_within_its_promise() {
    for store in stores() {
        assert!(situations(store, EVERYTHING, 3, 8).len() > 50, "{store:?}");
        assert!(!situations(store, "kill-one", 3, 1).is_empty(), "{store:?}");
        assert_eq!(situations(store, "cpu-one", 3, 1), [], "{store:?}");
    }
}

#[test]
fn first_situation_cuts_the_power_of_a_node() {
    for store in stores().filter(|store| store.nodes >= 3) {
        let first = &situations(store, EVERYTHING, 3, 1)[0];
        assert!(first.steps().iter().any(|step| step.to_string().contains("disk-power-loss")), "{store:?}");
    }
}

#[test]
fn server_without_overlap_recovers_between_two_faults() {
    for store in stores().filter(|store| !store.shows_messages) {
        for situation in situations(store, EVERYTHING, 1, 2) {
            for steps in situation.steps().split(|step| *step == Step::recovery()) {
                assert!(
                    steps.iter().filter(|step| matches!(step, Step::Break(_))).count() <= 1,
                    "{store:?}: {steps:?}"
                );
            }
        }
    }
}
