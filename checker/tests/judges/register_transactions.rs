//! Transactions on registers without revisions, through the whole check. The verdict must never be valid if the check gave
//! up. `damage/levels.rs` compares the verdicts with brute force.

use checker::history::event::{Event, What};
use checker::isolation::levels::named;
use checker::{AnomalyKind, History, Options, Verdict, check};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::imported_histories::{Want, calls, judge};
use crate::support::synthetic::header;

const KEYS: [&str; 3] = ["x", "y", "z"];

#[derive(Clone, Copy, Debug)]
enum Act {
    Write(usize, i64),
    Read(usize, Option<i64>),
}

#[derive(Clone, Debug)]
struct Txn {
    process: u64,
    invoked: u64,
    returned: u64,
    acts: Vec<Act>,
}

type State = [Option<i64>; KEYS.len()];

/// Builds the history of the transactions. Of events at the same time, calls come first.
fn history(txns: &[Txn]) -> History {
    let steps = |txn: &Txn, answered: bool| -> Value {
        let step = |act: &Act| match *act {
            Act::Write(key, value) => json!(["w", KEYS[key], value]),
            Act::Read(key, found) => json!(["r", KEYS[key], found.filter(|_| answered)]),
        };
        txn.acts.iter().map(step).collect()
    };
    let mut events = Vec::new();
    for txn in txns {
        let (p, f) = (txn.process, || "txn".to_owned());
        events.push((
            txn.invoked,
            What::Invoke { p, node: None, f: f(), key: None, value: steps(txn, false).into() },
        ));
        events.push((
            txn.returned,
            What::Ok { p, f: f(), key: None, value: steps(txn, true).into(), rev: None },
        ));
    }
    events.sort_by_key(|(at, what)| (*at, matches!(what, What::Ok { .. })));
    let events = (0..).zip(events).map(|(i, (t, what))| Event { i, t, what });
    History::new(header("txn"), events)
}

/// Generates a legal history of many transactions. Each writes one register and reads another, three at a time.
fn large(count: u64) -> History {
    let mut state: State = [None; KEYS.len()];
    let mut txns = Vec::new();
    for at in 0..count {
        let write = at as usize % KEYS.len();
        let read = (at / 2) as usize % KEYS.len();
        let found = state[read];
        state[write] = Some(at as i64 + 1);
        let acts = vec![Act::Read(read, found), Act::Write(write, at as i64 + 1)];
        txns.push(Txn { process: at % 3, invoked: 10 * at, returned: 10 * at + 25, acts });
    }
    // The write that returns first takes effect last, which only a search finds out.
    let last = [(0, 1, Act::Write(0, -1)), (0, 2, Act::Write(0, -2)), (3, 4, Act::Read(0, Some(-1)))];
    let end = 10 * count + 30;
    for (process, (invoked, returned, act)) in (3..).zip(last) {
        txns.push(Txn { process, invoked: end + invoked, returned: end + returned, acts: vec![act] });
    }
    history(&txns)
}

#[test]
fn too_many_transactions_for_the_order_search() {
    let history = large(6_000);
    let options = Options { ok_min: 0, ..Options::default() };
    assert_eq!(check(&history, &options).verdict, Verdict::Valid);
    // Without memory for the search, the result is unknown.
    let Verdict::Unknown(why) = check(&history, &Options { states_max: 1, ..options.clone() }).verdict else {
        panic!("a search without room decided");
    };
    let text: Vec<String> = why.iter().map(ToString::to_string).collect();
    assert!(text[0].contains("orders of up to 4000 transactions are tried, of 6003 here"), "{text:?}");
    assert!(text[1].contains("the limit of 1 states was reached"), "{text:?}");
    // Levels that need no serial order are decided nevertheless.
    let causal = Options { states_max: 1, model: named("strong-session-causal"), ..options };
    assert_eq!(check(&history, &causal).verdict, Verdict::Valid);
}

#[test]
fn primary_with_lagging_replicas_is_serializable() {
    let mut states: Vec<State> = vec![[None; KEYS.len()]];
    let txn = |at: u64| {
        let key = (at * at / 7) as usize % KEYS.len();
        let mut state = states[at as usize];
        let acts = if at % 3 == 2 {
            let old = states[at.saturating_sub(40) as usize];
            [key, (key + 1) % KEYS.len()].map(|key| Act::Read(key, old[key])).into()
        } else {
            state[key] = Some(at as i64);
            vec![Act::Write(key, at as i64)]
        };
        states.push(state);
        Txn { process: at % 5, invoked: 10 * at, returned: 10 * at + 5, acts }
    };
    let history = history(&(0..200).map(txn).collect::<Vec<_>>());
    let report = check(&history, &Options { ok_min: 0, model: named("serializable"), ..Options::default() });
    assert_eq!(report.verdict, Verdict::Valid);
}

/// Returns the committed transactions of four clients on a store with snapshots, in which the first committer wins.
fn under_snapshot_isolation(seed: u64) -> Vec<Txn> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut state: State = [None; KEYS.len()];
    let mut open: [Option<(u64, State)>; 4] = [None; 4];
    let mut txns = Vec::new();
    for now in 0..800 {
        let process = rng.random_range(0..open.len());
        let Some((invoked, snapshot)) = open[process].take() else {
            open[process] = Some((now, state));
            continue;
        };
        let [read, written] = [(); 2].map(|()| rng.random_range(0..KEYS.len()));
        if state[written] == snapshot[written] {
            state[written] = Some(now as i64);
            let acts = vec![Act::Read(read, snapshot[read]), Act::Write(written, now as i64)];
            txns.push(Txn { process: process as u64, invoked, returned: now, acts });
        }
    }
    txns
}

#[test]
fn weaker_snapshot_levels_are_proved_like_the_strong_one() {
    for seed in 0..10 {
        let history = history(&under_snapshot_isolation(seed));
        for level in ["strong-snapshot-isolation", "strong-session-snapshot-isolation", "snapshot-isolation"]
        {
            let report = check(&history, &Options { model: named(level), ..Options::default() });
            assert_eq!(report.verdict, Verdict::Valid, "seed {seed}, {level}");
        }
    }
}

#[test]
fn writes_that_no_read_orders_need_no_search() {
    let write = |at: u64| {
        let acts = vec![Act::Write(at as usize % KEYS.len(), at as i64 + 1)];
        Txn { process: at % 30, invoked: 10 * at, returned: 10 * at + 295, acts }
    };
    let history = history(&(0..5_000).map(write).collect::<Vec<Txn>>());
    let verdict = check(&history, &Options { ok_min: 0, states_max: 5_000, ..Options::default() }).verdict;
    assert_eq!(verdict, Verdict::Valid);
}

#[test]
fn transactions_without_real_time_prove_no_level_that_needs_it() {
    let mut header = header("txn");
    header.clock = "sessions".to_owned();
    let history = History::new(header, []);
    let verdict =
        |level| check(&history, &Options { ok_min: 0, model: named(level), ..Options::default() }).verdict;
    assert_eq!(verdict("strong-session-serializable"), Verdict::Valid);
    assert_eq!(verdict("strong-read-committed").name(), "unknown");
}

#[test]
fn levels_apply_only_to_transactions() {
    let model = named("causal");
    for scenario in ["register", "set", "bank"] {
        let history = History::new(header(scenario), []);
        let report = check(&history, &Options { ok_min: 0, model, ..Options::default() });
        let Verdict::Unknown(why) = report.verdict else { panic!("{scenario}: {:?}", report.verdict) };
        assert!(why[0].to_string().contains(&format!("not of {scenario}")), "{why:?}");
    }
}

/// Elle missed this before version 0.2.7.
#[test]
fn a_read_of_nothing_binds_later_reads_of_its_transaction() {
    for (write, nothing, value) in [(":w", "nil", "5"), (":append", "nil", "[5]"), (":append", "[]", "[5]")] {
        let history = |first: &str, second: &str| {
            let write = format!("[[{write} :k 5]]");
            format!(
                "{{:process 0 :type :invoke :f :txn :value [[:r :k nil] [:r :k nil]]}}\n{}\
                 {{:process 0 :type :ok :f :txn :value [[:r :k {first}] [:r :k {second}]]}}",
                calls(&[("1", "txn", &write, &write)])
            )
        };
        judge(&history(nothing, value), Want::Broken(AnomalyKind::Internal));
        judge(&history(value, nothing), Want::Broken(AnomalyKind::Internal));
        judge(&history(nothing, nothing), Want::Valid);
        judge(&history(value, value), Want::Valid);
    }
}

/// Before version 0.2.7, such transactions could make Elle infer a cycle of versions.
#[test]
fn transactions_without_a_register_do_not_order_its_versions() {
    let options = Options { ok_min: 0, ..Options::default() };
    let txn =
        |process, invoked, acts: &[Act]| Txn { process, invoked, returned: invoked + 3, acts: acts.to_vec() };
    for unrelated in [&[][..], &[Act::Read(1, None)]] {
        for (one, other) in (0..14).flat_map(|one| (0..one).map(move |other| (one, other))) {
            for (last, want) in [(Some(7), "valid"), (None, "anomaly")] {
                let txns = [
                    txn(0, 4, &[Act::Read(0, None)]),
                    txn(1, 5, &[Act::Write(0, 7)]),
                    txn(0, 14, &[Act::Read(0, last)]),
                    txn(2, one, unrelated),
                    txn(3, other, unrelated),
                ];
                assert_eq!(check(&history(&txns), &options).verdict.name(), want, "{txns:?}");
            }
        }
    }
}
