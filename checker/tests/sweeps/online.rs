//! The online check gives the same result as the check of the whole history, and needs little memory.

use checker::Options;
use checker::budget::Budget;
use checker::linearizability::{Call, OnlineResult, OnlineSearch};
use checker::spec::SequentialSpec;
use checker::spec::register::{Action, Found as Value, Register, RegisterOp};
use std::assert_matches;

use crate::brute_force;
use crate::engines::{answer_register, ask_register};
use crate::support::random_histories::{self, Shape};

/// The first finding, and the maximum number of operations held.
type Fed<S> = (Option<OnlineResult<<S as SequentialSpec>::Op, <S as SequentialSpec>::State>>, usize);

fn feed<S: SequentialSpec>(spec: &S, calls: &[Call<S::Op>]) -> Fed<S> {
    let mut online = OnlineSearch::new(spec, Budget::new(&Options::default()), 1000);
    let mut held = 0;
    for (at, returns, index) in random_histories::timeline(calls) {
        let Call { id, op, returned, .. } = &calls[index];
        let found = if returns {
            online.returned("k", *id, op.clone(), at)
        } else {
            online.invoked("k", *id, at);
            // Here it is known immediately that there will be no response.
            if returned.is_none() { online.lost("k", *id, op.clone()) } else { None }
        };
        held = held.max(online.held());
        if found.is_some() {
            return (found, held);
        }
    }
    (None, held)
}

#[test]
fn it_agrees_with_brute_force() {
    let shapes = [
        Shape { calls: 7, processes: 2, info_percent: 10 },
        Shape { calls: 7, processes: 3, info_percent: 30 },
    ];
    random_histories::trials(1000, &shapes, 5, |seed, rng, shape| {
        let spec = Register::default();
        let mut calls = random_histories::linearizable(&spec, shape, rng, ask_register, answer_register);
        assert_eq!(feed(&spec, &calls).0, None, "seed {seed} was made legal: {calls:#?}");
        let spoilt = calls.iter_mut().filter(|call| call.returned.is_some()).nth(seed as usize % 4);
        if let Some(Call { op: RegisterOp { action: Action::Read(found), .. }, .. }) = spoilt {
            *found = Some(Value { value: (seed % 3) as i64, mod_revision: None, version: None });
        }
        let legal = brute_force::linearizable(&spec, &calls);
        match feed(&spec, &calls).0 {
            None => assert!(legal, "seed {seed}: not found, {calls:#?}"),
            Some(OnlineResult::Anomaly { .. }) => assert!(!legal, "seed {seed}: found, {calls:#?}"),
            Some(OnlineResult::Undecided { stop, .. }) => panic!("seed {seed}: undecided, {stop:?}"),
        }
        legal
    });
}

#[test]
fn online_check_uses_bounded_memory() {
    let spec = Register::default();
    let make = |calls| {
        let shape = Shape { calls, processes: 3, info_percent: 0 };
        let mut rng = random_histories::rng(1);
        random_histories::linearizable(&spec, &shape, &mut rng, ask_register, answer_register)
    };
    let (short, long) = (feed(&spec, &make(300)), feed(&spec, &make(3000)));
    assert_eq!((short.0, long.0), (None, None));
    assert!(long.1 < 300, "{} of 3000 operations were held at once", long.1);
}

#[test]
fn part_without_quiet_moment_is_reported_as_given_up() {
    let spec = Register::default();
    let mut online = OnlineSearch::new(&spec, Budget::new(&Options::default()), 10);
    let read = |found| RegisterOp { key: "k".into(), action: Action::Read(found) };
    online.invoked("k", checker::history::OpId(0), 0);
    let mut found = Vec::new();
    for id in 1..30 {
        online.invoked("k", checker::history::OpId(id), u64::from(2 * id));
        found.extend(online.returned("k", checker::history::OpId(id), read(None), u64::from(2 * id + 1)));
    }
    assert_matches!(found[..], [OnlineResult::Undecided { .. }]);
}
