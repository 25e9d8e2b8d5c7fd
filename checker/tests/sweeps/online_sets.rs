//! The online check of sets. It agrees with brute force and with the check of the whole history, describes each
//! anomaly, and needs little memory.

use checker::history::event::Event;
use checker::linearizability::Call;
use checker::online::{Check, Sets};
use checker::spec::set::{Set, SetAction, SetOp};
use checker::{History, Options, check};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::brute_force;
use crate::engines::{answer_set, set_op, spoil_set};
use crate::support::random_histories::{self, Shape};
use crate::support::script::Script;
use crate::support::synthetic;

fn events(calls: &[Call<SetOp>]) -> Vec<Event> {
    random_histories::events(calls, |op| {
        let key = Some(op.key.to_string());
        match &op.action {
            SetAction::Add(element) => ("add", key, json!(element), Value::Null),
            SetAction::Read(found) => ("read", key, Value::Null, json!(found)),
        }
    })
}

/// Returns the first finding.
fn feed(events: &[Event]) -> Option<String> {
    let mut sets = Sets::new();
    events.iter().find_map(|event| sets.event(event))
}

/// Generates reads, and additions of distinct elements.
fn ask(added: &mut i64) -> impl FnMut(&mut ChaCha8Rng) -> SetOp + '_ {
    move |rng| {
        set_op(match rng.random_range(0..2) {
            0 => {
                *added += 1;
                SetAction::Add(*added)
            }
            _ => SetAction::Read(Vec::new()),
        })
    }
}

/// Removes an element from a read, or adds one.
fn spoil(rng: &mut ChaCha8Rng, calls: &mut [Call<SetOp>], added: i64) {
    let reads =
        |call: &&mut Call<SetOp>| matches!(call.op.action, SetAction::Read(_)) && call.returned.is_some();
    let mut reads: Vec<&mut Call<SetOp>> = calls.iter_mut().filter(reads).collect();
    if reads.is_empty() {
        return;
    }
    let victim = rng.random_range(0..reads.len());
    match &mut reads[victim].op.action {
        SetAction::Read(found) if rng.random() => {
            let more = rng.random_range(1..added + 2);
            if !found.contains(&more) {
                found.push(more);
                found.sort_unstable();
            }
        }
        _ => spoil_set(rng, &mut reads[victim].op),
    }
}

#[test]
fn it_agrees_with_brute_force() {
    let shapes = [
        Shape { calls: 7, processes: 3, info_percent: 0 },
        Shape { calls: 7, processes: 3, info_percent: 30 },
        Shape { calls: 7, processes: 6, info_percent: 10 },
    ];
    random_histories::trials(1500, &shapes, 20, |seed, rng, shape| {
        let mut added = 0;
        let mut calls = random_histories::linearizable(&Set, shape, rng, ask(&mut added), answer_set);
        assert_eq!(feed(&events(&calls)), None, "seed {seed} was made legal: {calls:#?}");
        spoil(rng, &mut calls, added);
        let legal = brute_force::linearizable(&Set, &calls);
        assert_eq!(feed(&events(&calls)).is_none(), legal, "seed {seed}: {calls:#?}");
        legal
    });
}

#[test]
fn online_check_agrees_with_the_full_check() {
    let shape = Shape { calls: 120, processes: 8, info_percent: 5 };
    let options = Options { ok_min: 1, ..Options::default() };
    let (rounds, mut illegal) = (random_histories::rounds(200), 0);
    for seed in random_histories::seeds(rounds) {
        let mut rng = random_histories::rng(seed);
        let mut added = 0;
        let mut calls = random_histories::linearizable(&Set, &shape, &mut rng, ask(&mut added), answer_set);
        if seed % 2 == 0 {
            spoil(&mut rng, &mut calls, added);
        }
        let events = events(&calls);
        let history = History::new(synthetic::header("set"), events.clone());
        let report = check(&history, &options);
        // If a read shows elements before the first addition, the history is not judged at all.
        let Some(set) = report.results.iter().find(|result| result.check == "set") else { continue };
        illegal += u64::from(!set.verdict.is_valid());
        let online = feed(&events);
        assert_eq!(online.is_none(), set.verdict.is_valid(), "seed {seed}: {online:?}, {:?}", set.verdict);
    }
    assert!(illegal > rounds / 10, "{illegal} of {rounds} are illegal");
}

fn read<'a>(script: &'a mut Script, found: &[i64]) -> &'a mut Script {
    script.did(9, "read", "s", Value::Null, json!(found), 0)
}

#[test]
fn each_kind_of_set_anomaly_is_reported() {
    let good = || {
        let mut script = Script::new("set");
        script.did(0, "add", "s", json!(1), Value::Null, 0).did(0, "add", "s", json!(2), Value::Null, 0);
        read(&mut script, &[1, 2]).invoke(1, "add", "s", json!(3)).info(1);
        script
    };
    assert_eq!(feed(&good().events), None);
    let finds = |script: &Script, what: &str| {
        let text = feed(&script.events).expect(what);
        assert!(text.contains(what), "{text}");
    };
    finds(read(&mut good(), &[1, 2, 2]), "#4 has 2 twice");
    finds(read(&mut good(), &[1, 2, 4]), "#4 has 4, which no client had added");
    finds(read(&mut good(), &[1]), "2 is not in #4, although #1 had told of it before that began");
    finds(read(good().invoke(2, "add", "s", json!(4)).fail(2), &[1, 2, 4]), "#5 has 4 of #4");
    // The failure is reported after the read.
    finds(read(good().invoke(2, "add", "s", json!(4)), &[1, 2, 4]).fail(2), "4 of #4 is in the read #5");
    // The two reads overlap.
    let mut forked = good();
    forked.invoke(2, "add", "s", json!(4)).invoke(3, "read", "s", Value::Null);
    forked.invoke(4, "read", "s", Value::Null).ok(3, json!([1, 2, 3]), 0).ok(4, json!([1, 2, 4]), 0);
    finds(&forked, "#6 has 4 and not 3");
    // The read began before 5 was acknowledged, but it contains an element whose addition began only after that.
    let mut skipped = good();
    skipped.invoke(2, "read", "s", Value::Null).did(3, "add", "s", json!(5), Value::Null, 0);
    skipped.invoke(4, "add", "s", json!(6)).ok(2, json!([1, 2, 6]), 0);
    finds(&skipped, "5 is not in #4, although #5 had told of it before that of #6, which #4 has, began");
}

#[test]
fn memory_does_not_grow_with_the_number_of_sets() {
    let after = |sets: u64| {
        let mut script = Script::new("set");
        let mut judge = Sets::new();
        for set in 0..sets {
            let name = format!("s{set}");
            for element in 1..10 {
                script.did(0, "add", &name, json!(element), Value::Null, 0);
            }
        }
        // A set that has not been used for long is not checked any more, whatever a read returns.
        script.did(0, "read", "s0", Value::Null, json!([77]), 0);
        let found: Vec<String> = script.events.iter().filter_map(|event| judge.event(event)).collect();
        assert_eq!(found, Vec::<String>::new(), "of {sets} sets");
        judge.seen()
    };
    let (some, many) = (after(200), after(2000));
    assert_eq!(some.held_max, many.held_max);
    assert!(many.held_max < 1000 && many.given_up.is_empty(), "{many:?}");
    assert_eq!(many.decided, 2000 * 9);
    let mut twice = Script::new("set");
    twice.did(0, "add", "s", json!(1), Value::Null, 0).did(0, "add", "s", json!(1), Value::Null, 0);
    let mut judge = Sets::new();
    assert!(twice.events.iter().all(|event| judge.event(event).is_none()));
    assert_eq!(judge.seen().given_up.into_iter().collect::<Vec<_>>(), ["s"]);
}
