//! Asks for every level on histories of a store with weak isolation. The levels that are ruled out must be the same each
//! time, and agree with the verdicts and with the brute-force judge.

use std::collections::BTreeMap;
use std::path::Path;

use checker::history::import::file::read_plain;
use checker::isolation::levels::{implies, names};
use checker::{Options, check, render};
use serde_json::{Value, json};

use super::draw::Draw;
use super::execution::UNAVAILABLE;
use super::formats::Format;
use super::isolation::has_level;
use super::operation::{Op, Outcome, ok, request};
use super::reference::Reference;
use super::specs::transactions::Transactions;
use crate::support::random_histories::variable;

const KEYS: [&str; 3] = ["x", "y", "z"];
/// Number of histories in the ordinary tests.
const HISTORIES: u64 = 80;

/// The values that were written to each key, in order.
type State = [Vec<usize>; KEYS.len()];

/// Returns transactions whose steps may interleave, and whose reads may be stale, dirty, or miss their own writes.
fn weakly_isolated(draw: &mut Draw, lists: bool) -> Vec<Op> {
    let (count, keys) = (3 + draw.below(5), 2 + draw.below(2));
    let steps_max = 1 + draw.below(4);
    let stale = draw.pick(&[30, 60, 100]);
    let [unstable, dirty, interleaved] = [30, 10, 10].map(|percent| draw.pick(&[0, 0, percent]));
    let mut ops: Vec<Op> = Vec::new();
    let (mut states, mut value) = (vec![State::default()], 0);
    for txn in 0..count {
        let latest = states[states.len() - 1].clone();
        // A stale snapshot has whole writes of some earlier transactions, but not their causes.
        let snapshot = |draw: &mut Draw| {
            let (mut seen, is_stale) = (State::default(), draw.chance(stale));
            for pair in states.windows(2).filter(|_| !is_stale || draw.chance(50)) {
                (0..keys)
                    .filter(|key| pair[0][*key] != pair[1][*key])
                    .for_each(|key| seen[key] = pair[1][key].clone());
            }
            seen
        };
        let (mut seen, mut after) = (snapshot(draw), latest.clone());
        let mut asked = Vec::new();
        let mut answered = Vec::new();
        let mut intermediate = Vec::new();
        let only_reads = draw.chance(35);
        let first = draw.below(keys);
        for step in 0..if only_reads { keys } else { 1 + draw.below(steps_max) } {
            let key = if only_reads { (first + step) % keys } else { draw.below(keys) };
            if only_reads || steps_max > 1 && draw.chance(45) {
                seen = if draw.chance(unstable) { snapshot(draw) } else { seen };
                let found = if lists { json!(seen[key]) } else { json!(seen[key].last()) };
                asked.push(json!(["r", KEYS[key], null]));
                answered.push(json!(["r", KEYS[key], found]));
            } else {
                value += 1;
                seen[key].push(value);
                let place = after[key].len().saturating_sub(usize::from(draw.chance(interleaved)));
                after[key].insert(place, value);
                asked.push(json!([if lists { "append" } else { "w" }, KEYS[key], value]));
                answered.extend(asked.last().cloned());
                intermediate.extend(draw.chance(dirty).then(|| after.clone()));
            }
        }
        let outcome = match draw.below(20) {
            0 => Outcome::Fail(UNAVAILABLE),
            1 => Outcome::Info,
            _ => ok(answered),
        };
        states.extend(intermediate);
        states.push(if matches!(outcome, Outcome::Fail(_)) { latest } else { after });
        // Times end in different digits, so no two events share one.
        let start = txn + 4 - draw.below(5);
        let invoked = 100 * start + txn;
        let ended = 100 * (start + draw.below(5)) + 50 + txn;
        let request = request("txn", asked);
        ops.push(Op { process: txn, key: None, request, outcome, invoked, ended, is_final: false });
    }
    ops.sort_by_key(|op| op.invoked);
    for at in 0..count {
        let is_idle =
            |process: &usize| ops[..at].iter().all(|op| op.process != *process || op.precedes(&ops[at]));
        ops[at].process = (0..count).find(is_idle).expect("one process for each transaction");
    }
    if draw.chance(50) {
        let last = &states[states.len() - 1];
        let reads = |found: &dyn Fn(usize) -> Value| {
            (0..keys).map(|key| json!(["r", KEYS[key], found(key)])).collect()
        };
        let asked: Value = reads(&|_| Value::Null);
        let outcome = ok(reads(&|key| if lists { json!(last[key]) } else { json!(last[key].last()) }));
        let (request, invoked) = (request("txn", asked), 100 * (count + 10));
        ops.push(Op {
            process: count,
            key: None,
            request,
            outcome,
            invoked,
            ended: invoked + 1,
            is_final: false,
        });
    }
    ops
}

/// Returns whether the manual promises a verdict, whatever the history shows of the version order.
fn is_always_decided(level: &str, lists: bool) -> bool {
    implies("strong-session-causal", level)
        || implies("strong-read-committed", level)
        || implies(level, "repeatable-read")
        || lists && level == "prefix"
}

#[test]
fn levels_that_are_ruled_out_do_not_depend_on_the_request() {
    let first = variable("ASSAY_SEED").unwrap_or(0);
    let histories = variable("ASSAY_DAMAGED").unwrap_or(HISTORIES);
    let mut verdicts: BTreeMap<(&str, &str), BTreeMap<&str, u64>> = BTreeMap::new();
    let has_both_verdicts = |spec: &str, counts: &BTreeMap<&str, u64>| {
        counts.contains_key("valid") && (counts.contains_key("anomaly") || spec == "rw-register")
    };
    // Few histories break `read-uncommitted`, so a small sample may need more.
    for seed in first..first + 20 * histories {
        if seed >= first + histories
            && verdicts.iter().all(|((spec, _), counts)| has_both_verdicts(spec, counts))
        {
            break;
        }
        let mut draw = Draw::new(seed);
        let (spec, lists) = draw.pick(&[("list-append", true), ("rw-register", false)]);
        let ops = weakly_isolated(&mut draw, lists);
        let text = Format::Assay.write(spec, &Transactions::new(spec, &mut draw), &ops);
        let (_, history) = read_plain(text.as_bytes(), Path::new("weak")).expect("the history is read");
        let mut told = None;
        for level in names() {
            let report =
                check(&history, &Options { ok_min: 0, threads: 1, model: Some(level), ..Options::default() });
            let about = || format!("seed {seed}, {level}:\n{text}{}", render::report(&report));
            let levels = report.results.first().and_then(|result| result.levels.clone());
            let levels = levels.unwrap_or_else(|| panic!("{}", about()));
            assert_eq!(told.get_or_insert_with(|| levels.clone()), &levels, "{}", about());
            let verdict = report.verdict.name();
            let is_ruled_out = levels.broken.contains(&level) || levels.also_broken.contains(&level);
            assert_eq!(verdict == "anomaly", is_ruled_out, "{}", about());
            let right = if has_level(&ops, lists, level, |_, _| false) { "valid" } else { "anomaly" };
            let may_be_forked = lists && levels.broken.contains(&"read-committed");
            let may_be_unknown = verdict == "unknown" && (may_be_forked || !is_always_decided(level, lists));
            assert!(verdict == right || may_be_unknown, "{right} is right for {}", about());
            *verdicts.entry((spec, level)).or_default().entry(verdict).or_default() += 1;
        }
    }
    for ((spec, level), counts) in verdicts {
        println!("{spec:<12}{level:<38}{counts:?}");
        assert!(has_both_verdicts(spec, &counts), "{spec}, {level}: {counts:?}");
    }
}

/// Returns short transactions that run one at a time, in an order that real time only roughly follows.
fn serial_with_skewed_clocks(draw: &mut Draw, lists: bool) -> Vec<Op> {
    let mut state = State::default();
    let txn = |txn: usize| {
        let mut asked = Vec::new();
        let mut answered = Vec::new();
        let is_long = draw.chance(50);
        for step in 0..=usize::from(is_long) {
            let key = draw.below(KEYS.len());
            if draw.chance(55) {
                asked.push(json!(["r", KEYS[key], null]));
                answered.push(json!([
                    "r",
                    KEYS[key],
                    if lists { json!(state[key]) } else { json!(state[key].last()) }
                ]));
            } else {
                state[key].push(1 + 2 * txn + step);
                asked.push(json!([if lists { "append" } else { "w" }, KEYS[key], state[key].last()]));
                answered.extend(asked.last().cloned());
            }
        }
        let middle = 100 * (10 + txn / 2 + draw.below(5));
        let [early, late] = [(); 2].map(|()| if is_long { 100 * draw.below(10) } else { 0 });
        let outcome = if draw.chance(8) { Outcome::Info } else { ok(answered) };
        let [invoked, ended] = [middle - early + txn, middle + late + 50 + txn];
        Op {
            process: txn,
            key: None,
            request: request("txn", asked),
            outcome,
            invoked,
            ended,
            is_final: false,
        }
    };
    let mut ops: Vec<Op> = (0..8).map(txn).collect();
    ops.sort_by_key(|op| op.invoked);
    ops
}

#[test]
fn linearizable_keys_lie_between_serializable_and_strict() {
    const LEVEL: &str = "serializable-per-key-linearizable";
    let mut counts: BTreeMap<_, u64> = BTreeMap::new();
    for seed in 0..variable("ASSAY_DAMAGED").unwrap_or(0).max(3 * HISTORIES) {
        let mut draw = Draw::new(seed);
        let (spec, lists) = draw.pick(&[("list-append", true), ("rw-register", false)]);
        let ops = serial_with_skewed_clocks(&mut draw, lists);
        let text = Format::Assay.write(spec, &Transactions::new(spec, &mut draw), &ops);
        let (_, history) = read_plain(text.as_bytes(), Path::new("skewed")).expect("the history is read");
        let report =
            check(&history, &Options { ok_min: 0, threads: 1, model: Some(LEVEL), ..Options::default() });
        let holds = [LEVEL, "strict-serializable"].map(|level| has_level(&ops, lists, level, |_, _| false));
        let right = if holds[0] { "valid" } else { "anomaly" };
        assert_eq!(report.verdict.name(), right, "seed {seed}:\n{text}{}", render::report(&report));
        *counts.entry((spec, holds)).or_default() += 1;
    }
    println!("{counts:?}");
    assert_eq!(
        counts.len(),
        6,
        "each spec has histories with both levels, with the weaker one, and with none"
    );
}

#[test]
fn long_history_of_registers_with_reversed_writes_is_decided() {
    let mut text = String::new();
    for round in 0..600 {
        let [x, y, z] = [0, 1, 2].map(|key| 3 * round + key);
        let mut events = |process: u8, kinds: &[&str], steps: Value| {
            text.extend(kinds.iter().map(|kind| {
                json!({"process": process, "type": kind, "f": "txn", "value": steps}).to_string() + "\n"
            }));
        };
        // A reader sees only the later one of two writes.
        events(0, &["invoke"], json!([["r", x, null], ["r", y, null]]));
        events(1, &["invoke", "ok"], json!([["w", x, 1]]));
        events(2, &["invoke", "ok"], json!([["w", y, 1]]));
        events(0, &["ok"], json!([["r", x, null], ["r", y, 1]]));
        // Of two concurrent writes, the one that returned first stays.
        events(0, &["invoke"], json!([["w", z, 1]]));
        events(3, &["invoke", "ok"], json!([["r", z, 1]]));
        events(1, &["invoke", "ok"], json!([["w", z, 2]]));
        events(0, &["ok"], json!([["w", z, 1]]));
        events(2, &["invoke", "ok"], json!([["r", z, 2]]));
        // A file must read most of its writes back.
        events(2, &["invoke", "ok"], json!([["r", x, 1], ["r", y, 1]]));
    }
    let (_, history) = read_plain(text.as_bytes(), Path::new("reversed")).expect("the history is read");
    let report =
        check(&history, &Options { model: Some("serializable-per-key-linearizable"), ..Options::default() });
    assert!(report.verdict.is_valid(), "{}", render::report(&report));
}
