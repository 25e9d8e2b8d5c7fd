//! The search with a user's model against brute force. The model runs in this process.

use std::collections::BTreeSet;
use std::time::Duration;

use checker::history::Operation;
use checker::history::event::{Event, Header, What};
use checker::user_model::{AFFECTED, Channel, Failure, MISSED_AT_END, Session, check};
use checker::{CheckReport, History, Options, Verdict};
use rand::RngExt;
use serde_json::{Value, json};

use crate::support::random_histories::{rng, rounds, seeds};
use crate::support::script::error;

/// A counter modulo 5. An `add` may add one more than it should.
fn next(state: u64, f: &str, input: &Value, output: &Value) -> Vec<u64> {
    match (f, input.as_u64()) {
        ("add", Some(amount)) => vec![(state + amount) % 5, (state + amount + 1) % 5],
        ("set", Some(value)) => vec![value],
        _ => Vec::from_iter((*output == state).then_some(state)),
    }
}

struct Sloppy(Vec<Value>);

impl Channel for Sloppy {
    fn exchange(&mut self, line: &str, _: Duration) -> Result<String, Failure> {
        let request: Value = serde_json::from_str(line).unwrap();
        let operations = || request["operations"].as_array().unwrap().iter();
        let step = |number: &Value| {
            let op = &self.0[number.as_u64().unwrap() as usize];
            next(request["state"].as_u64().unwrap(), op["f"].as_str().unwrap(), &op["input"], &op["output"])
        };
        let answer = match request["type"].as_str().unwrap() {
            "hello" => json!({ "version": 1, "can": ["step", "split"] }),
            "split" => {
                let reads = Vec::from_iter(operations().map(|op| op["f"] == "get"));
                json!({ "parts": vec![(); reads.len()], "reads": reads })
            }
            "init" => json!({ "states": [0] }),
            "step" => json!({ "next": Vec::from_iter(operations().map(step)) }),
            _ => {
                self.0.extend(operations().cloned());
                json!({})
            }
        };
        Ok(answer.to_string())
    }

    fn log(&mut self) -> String {
        String::new()
    }
}

fn checked(history: &History) -> CheckReport {
    let connect = || Session::open(Box::new(Sloppy(Vec::new())), Duration::MAX);
    check(history, &Options { ok_min: 0, measures_harm: true, ..Options::default() }, &connect)
}

fn judged(history: &History) -> Verdict {
    checked(history).verdict
}

/// Each call has its function, argument or answer, start, and end.
fn history(calls: &[(&str, u64, u64, Option<u64>)]) -> History {
    let mut events = Vec::new();
    for (p, &(name, number, start, end)) in (0..).zip(calls) {
        let [input, output] =
            if name == "get" { [json!(null), json!(number)] } else { [json!(number), json!(null)] };
        let f = name.to_owned();
        events.push((start, What::Invoke { p, node: None, f: f.clone(), key: None, value: input.into() }));
        events.push(match end {
            Some(end) => (end, What::Ok { p, f, key: None, value: output.into(), rev: None }),
            None => (start, What::Info { p, f, key: None, error: error("deadline") }),
        });
    }
    events.sort_by_key(|(t, _)| *t);
    let header = Header::new("model", "test");
    History::new(header, (0..).zip(events).map(|(i, (t, what))| Event { i, t, what }))
}

fn any_order(state: u64, left: &[&Operation]) -> bool {
    let Some(first_return) = left.iter().filter_map(|operation| operation.returned()).min() else {
        return true;
    };
    left.iter().filter(|first| first.invoked < first_return).any(|first| {
        let rest: Vec<&Operation> = left.iter().copied().filter(|other| other.id != first.id).collect();
        let output = first.answer().cloned().unwrap_or_default();
        next(state, &first.f, &first.value.read(), &output.read())
            .into_iter()
            .any(|state| any_order(state, &rest))
    })
}

#[test]
fn steps_with_several_results_agree_with_brute_force() {
    let mut verdicts = BTreeSet::new();
    for seed in seeds(rounds(1000)) {
        let mut rng = rng(seed);
        let calls = [(); 8].map(|()| {
            let start = rng.random_range(0..30);
            let end = rng.random_ratio(7, 8).then(|| start + rng.random_range(1..12));
            (["add", "set", "get"][rng.random_range(0..3)], rng.random_range(0..3), start, end)
        });
        let history = history(&calls);
        let want = if any_order(0, &Vec::from_iter(history.operations())) { "valid" } else { "anomaly" };
        assert_eq!(judged(&history).name(), want, "seed {seed}: {calls:?}");
        verdicts.insert(want);
    }
    assert_eq!(verdicts.len(), 2);
}

#[test]
fn witness_of_a_stale_read_has_only_the_last_writes() {
    let pair =
        |n: u64| [("set", n % 4, 10 * n, Some(10 * n + 1)), ("get", n % 4, 10 * n + 2, Some(10 * n + 3))];
    let calls: Vec<_> = (0..100).flat_map(pair).chain([("get", 2, 1000, Some(1001))]).collect();
    let verdict = judged(&history(&calls));
    let [anomaly] = verdict.anomalies() else { panic!("{verdict:?}") };
    assert!(anomaly.sentence.ends_with("possible only until `set 3` returned"), "{}", anomaly.sentence);
    let functions: Vec<_> = anomaly.witness.operations.iter().map(|one| &*one.f).collect();
    assert_eq!(functions, ["set 2", "set 3", "get"]);
    assert_eq!(anomaly.witness.because[0], "the 196 earlier operations leave the state 1");
}

#[test]
fn witness_of_an_old_answer_has_its_source_and_the_first_missed_writes() {
    let writes = (0..20).map(|n| ("set", if n < 10 { n % 2 } else { 2 + n % 2 }, 10 * n, Some(10 * n + 1)));
    let stale = [1000, 2000].map(|at| ("get", 1, at, Some(at + 1)));
    let verdict = judged(&history(&Vec::from_iter(writes.chain(stale))));
    let [anomaly] = verdict.anomalies() else { panic!("{verdict:?}") };
    let ids: Vec<_> = anomaly.witness.operations.iter().map(|one| one.id.0).collect();
    assert_eq!(ids, [9, 10, 11, 12, 13, 14, 18, 19, 20]);
    let missed = "#20 missed #10, #11, #12, #13, #14 and 5 more, which had returned before it began";
    assert!(anomaly.witness.because.iter().any(|line| line == missed), "{anomaly:?}");
}

#[test]
fn harm_tells_a_stale_answer_from_a_loss_and_needs_an_explained_end() {
    const OLD: &str = "old answer to get";
    const IMPOSSIBLE: &str = "impossible answer to get";
    for (answers, rules, counts) in [
        (&[2, 3][..], &[OLD][..], [Some(2), Some(0)]),
        (&[2, 2], &[OLD], [Some(3), Some(1)]),
        (&[0], &[OLD], [Some(4), Some(3)]),
        (&[2, 4, 3], &[IMPOSSIBLE, OLD], [Some(3), Some(0)]),
        (&[2, 3, 4], &[], [None, None]),
    ] {
        let writes = [1, 2, 3].map(|value| ("set", value)).into_iter();
        let calls = writes.chain(answers.iter().map(|value| ("get", *value))).zip(0..);
        let calls: Vec<_> = calls.map(|((f, value), at)| (f, value, 10 * at, Some(10 * at + 1))).collect();
        let result = checked(&history(&calls)).results.remove(0);
        let found: Vec<&str> =
            result.verdict.anomalies()[0].witness.rules.iter().map(String::as_str).collect();
        assert_eq!(found, rules, "{answers:?}");
        assert_eq!(
            [AFFECTED, MISSED_AT_END].map(|name| result.counts.get(name).copied()),
            counts,
            "{answers:?}"
        );
    }
}

#[test]
fn loss_of_all_writes_is_counted_if_a_read_saw_the_first_one_early() {
    let calls =
        [("set", 1, 0, Some(9)), ("get", 1, 2, Some(3)), ("set", 2, 10, Some(11)), ("get", 0, 20, Some(21))];
    let result = checked(&history(&calls)).results.remove(0);
    assert_eq!(result.counts.get(MISSED_AT_END), Some(&2));
}

/// A model whose `judge` gives these anomalies.
struct Objector(Value);

impl Channel for Objector {
    fn exchange(&mut self, _: &str, _: Duration) -> Result<String, Failure> {
        Ok(json!({ "version": 1, "can": ["judge"], "anomalies": self.0 }).to_string())
    }

    fn log(&mut self) -> String {
        String::new()
    }
}

#[test]
fn harm_of_a_judge_is_known_only_if_each_anomaly_counts_it() {
    for (second, sum) in [(json!(2), Some(29)), (Value::Null, None)] {
        let anomalies = json!([
            { "text": "27 writes are missing: 4, 9", "operations": [0], "affected": 27 },
            { "text": "Key 1 is wrong. It has 8.", "affected": second },
        ]);
        let connect = || Session::open(Box::new(Objector(anomalies.clone())), Duration::MAX);
        let options = Options { ok_min: 0, ..Options::default() };
        let result = check(&history(&[("set", 1, 0, Some(1))]), &options, &connect).results.remove(0);
        let rules: Vec<&String> =
            result.verdict.anomalies().iter().flat_map(|one| &one.witness.rules).collect();
        assert_eq!(rules, ["27 writes are missing", "Key 1 is wrong"]);
        assert_eq!(result.counts.get(AFFECTED).copied(), sum);
    }
}
