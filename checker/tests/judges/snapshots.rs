//! Snapshot isolation of small histories, in which no read orders some writes.

use checker::history::event::{Event, Header, What};
use checker::{History, Options};
use rand::RngExt;
use rand::seq::SliceRandom;
use serde_json::{Value, json};

use crate::support::random_histories::rng;

const KEYS: usize = 3;

/// It reads some keys, and then writes its number to some.
struct Txn {
    /// Each key with the transactions whose writes it has found, in their order.
    reads: Vec<(usize, Vec<usize>)>,
    writes: Vec<usize>,
}

/// A register shows only its last write.
fn found(txns: &[Txn], snapshot: &[usize], key: usize, has_lists: bool) -> Vec<usize> {
    let all: Vec<usize> = snapshot.iter().copied().filter(|txn| txns[*txn].writes.contains(&key)).collect();
    if has_lists { all } else { all.last().copied().into_iter().collect() }
}

/// Each transaction reads from a snapshot, but the store does not notice two writers of one key.
fn draw(seed: u64, has_lists: bool) -> Vec<Txn> {
    let rng = &mut rng(seed);
    let count = rng.random_range(2..=5);
    let mut some_keys = || (0..KEYS).filter(|_| rng.random_bool(0.45)).collect::<Vec<_>>();
    let reads: Vec<_> = (0..count).map(|_| some_keys()).collect();
    let mut txns: Vec<Txn> = (0..count).map(|_| Txn { reads: Vec::new(), writes: some_keys() }).collect();
    let mut order: Vec<usize> = (0..count).collect();
    order.shuffle(rng);
    for (at, &txn) in order.iter().enumerate() {
        let snapshot = &order[..rng.random_range(0..=at)];
        txns[txn].reads =
            reads[txn].iter().map(|&key| (key, found(&txns, snapshot, key, has_lists))).collect();
    }
    txns
}

/// Tries every order of the commits that begins with `order`, and every snapshot.
fn has_order(txns: &[Txn], order: &[usize], has_lists: bool) -> bool {
    let fits = |txn: &Txn, (seen, unseen): (&[usize], &[usize])| {
        txn.reads.iter().all(|(key, read)| *read == found(txns, seen, *key, has_lists))
            && unseen.iter().all(|other| txns[*other].writes.iter().all(|key| !txn.writes.contains(key)))
    };
    order.len() == txns.len()
        || (0..txns.len()).filter(|next| !order.contains(next)).any(|next| {
            (0..=order.len()).any(|seen| fits(&txns[next], order.split_at(seen)))
                && has_order(txns, &[order, &[next]].concat(), has_lists)
        })
}

/// All transactions overlap.
fn history(txns: &[Txn], has_lists: bool) -> History {
    let steps = |number: usize, is_answer: bool| {
        let read = |(key, found): &(usize, Vec<usize>)| {
            let value = if has_lists { json!(found) } else { json!(found.last()) };
            json!(["r", key.to_string(), if is_answer { value } else { Value::Null }])
        };
        let write = |key: &usize| json!([if has_lists { "append" } else { "w" }, key.to_string(), number]);
        txns[number].reads.iter().map(read).chain(txns[number].writes.iter().map(write)).collect::<Value>()
    };
    let event = |(number, is_answer): (usize, bool)| {
        let value = steps(number, is_answer).into();
        if is_answer {
            What::Ok { p: number as u64, f: "txn".into(), key: None, value, rev: None }
        } else {
            What::Invoke { p: number as u64, node: None, f: "txn".into(), key: None, value }
        }
    };
    let all = [false, true].into_iter().flat_map(|is_answer| (0..txns.len()).map(move |at| (at, is_answer)));
    let header = Header::new(if has_lists { "append" } else { "rw-register" }, "test");
    History::new(header, (0..).zip(all.map(event)).map(|(i, what)| Event { i, t: i, what }))
}

#[test]
fn verdict_agrees_with_trying_every_order() {
    let mut searched = 0;
    for seed in 0..600 {
        let has_lists = seed % 2 == 0;
        let txns = draw(seed, has_lists);
        let want = if has_order(&txns, &[], has_lists) { "valid" } else { "anomaly" };
        for level in ["snapshot-isolation", "strong-snapshot-isolation"] {
            let options = Options { ok_min: 0, model: Some(level), threads: 1, ..Options::default() };
            let verdict = checker::check(&history(&txns, has_lists), &options).verdict;
            assert_eq!(verdict.name(), want, "seed {seed}, {level}: {verdict:?}");
            searched += verdict.anomalies().iter().filter(|one| one.sentence.contains("both orders")).count();
        }
    }
    assert!(searched > 0, "{searched}");
}
