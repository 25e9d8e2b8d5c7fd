//! The search with a user's model, if the values suggest an order of the writes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use checker::history::Operation;
use checker::history::event::{Event, Header, What};
use checker::user_model::{Channel, Failure, Session, check};
use checker::{History, Options};
use rand::RngExt;
use serde_json::{Value, json};

use crate::support::random_histories::{rng, rounds, seeds};
use crate::support::script::error;

/// A string with `put`, `append` and `get`.
fn next(state: &str, f: &str, input: &Value, output: &Value) -> Option<String> {
    match (f, input.as_str()) {
        ("put", Some(value)) => Some(value.to_owned()),
        ("append", Some(value)) => Some(format!("{state}{value}")),
        _ => (output == state).then(|| state.to_owned()),
    }
}

struct Model {
    can_walk: bool,
    operations: Vec<Value>,
    steps: Arc<AtomicUsize>,
}

impl Model {
    fn batch(&self, state: &str, numbers: &Value) -> Vec<Vec<String>> {
        let step = |number: &Value| {
            self.steps.fetch_add(1, Relaxed);
            let op = &self.operations[number.as_u64().unwrap() as usize];
            next(state, op["f"].as_str().unwrap(), &op["input"], &op["output"]).into_iter().collect()
        };
        numbers.as_array().unwrap().iter().map(step).collect()
    }
}

impl Channel for Model {
    fn exchange(&mut self, line: &str, _: Duration) -> Result<String, Failure> {
        let request: Value = serde_json::from_str(line).unwrap();
        let operations = || request["operations"].as_array().unwrap().iter();
        let mut state = request["state"].as_str().unwrap_or_default().to_owned();
        let answer = match request["type"].as_str().unwrap() {
            "hello" if self.can_walk => json!({ "version": 1, "can": ["step", "split", "walk"] }),
            "hello" => json!({ "version": 1, "can": ["step", "split"] }),
            "split" => {
                let reads: Vec<bool> = operations().map(|op| op["f"] == "get").collect();
                json!({ "parts": vec![(); reads.len()], "reads": reads })
            }
            "init" => json!({ "states": [""] }),
            "step" => json!({ "next": self.batch(&state, &request["operations"]) }),
            "walk" if self.can_walk => {
                let walk = |numbers| {
                    let batch = self.batch(&state, numbers);
                    state.clone_from(&batch[0][0]);
                    batch
                };
                json!({ "next": operations().map(walk).collect::<Vec<_>>() })
            }
            "load" => {
                self.operations.extend(operations().cloned());
                json!({})
            }
            other => panic!("the model has not offered `{other}`"),
        };
        Ok(answer.to_string())
    }

    fn log(&mut self) -> String {
        String::new()
    }
}

/// The name of the verdict, and the number of steps.
fn judged(history: &History, can_walk: bool) -> (&'static str, usize) {
    let steps = Arc::new(AtomicUsize::new(0));
    let model = || Model { can_walk, operations: Vec::new(), steps: Arc::clone(&steps) };
    let connect = || Session::open(Box::new(model()), Duration::MAX);
    let verdict = check(history, &Options { ok_min: 0, ..Options::default() }, &connect).verdict;
    (verdict.name(), steps.load(Relaxed))
}

/// Operations take effect one time unit apart, and are open for up to `reach` units around that. With the probability `odd`, each of these
/// happens: a write repeats a value, a write gets no answer, a read returns the previous state.
fn history(seed: u64, operations: u64, reach: u64, odd: f64) -> History {
    let mut rng = rng(seed);
    let mut states = [String::new(), String::new()];
    let mut events = Vec::new();
    for p in 0..operations {
        let f = ["put", "append", "append", "append", "get", "get", "get"][rng.random_range(0..7)].to_owned();
        let mut input = Value::Null;
        let mut output = Value::Null;
        if f == "get" {
            output = json!(states[usize::from(rng.random_bool(odd))]);
        } else {
            input = json!(format!("<{}>", if rng.random_bool(odd) { p / 2 } else { p }));
            states = [next(&states[0], &f, &input, &output).unwrap(), states[0].clone()];
        }
        let [start, end] = [p + rng.random_range(0..reach), p + reach + rng.random_range(0..reach)];
        events.push((start, What::Invoke { p, node: None, f: f.clone(), key: None, value: input.into() }));
        events.push(if f != "get" && rng.random_bool(odd) {
            (end, What::Info { p, f, key: None, error: error("deadline") })
        } else {
            (end, What::Ok { p, f, key: None, value: output.into(), rev: None })
        });
    }
    events.sort_by_key(|(t, what)| (*t, !matches!(what, What::Invoke { .. })));
    let header = Header::new("model", "test");
    History::new(header, (0..).zip(events).map(|(i, (t, what))| Event { i, t, what }))
}

fn any_order(state: &str, left: &[&Operation]) -> bool {
    let Some(first_return) = left.iter().filter_map(|operation| operation.returned()).min() else {
        return true;
    };
    left.iter().filter(|first| first.invoked < first_return).any(|first| {
        let rest: Vec<&Operation> = left.iter().copied().filter(|other| other.id != first.id).collect();
        let output = first.answer().cloned().unwrap_or_default();
        next(state, &first.f, &first.value.read(), &output.read())
            .is_some_and(|state| any_order(&state, &rest))
    })
}

#[test]
fn a_wrong_guess_changes_no_verdict() {
    let mut verdicts = BTreeSet::new();
    for seed in seeds(rounds(600)) {
        let history = history(seed, 10, 2, 0.2);
        let all: Vec<&Operation> = history.operations().iter().collect();
        let want = if any_order("", &all) { "valid" } else { "anomaly" };
        assert_eq!(judged(&history, seed % 2 == 0).0, want, "seed {seed}");
        verdicts.insert(want);
    }
    assert_eq!(verdicts.len(), 2);
}

#[test]
fn concurrent_appends_need_no_step_for_each_permutation() {
    const OPERATIONS: usize = 400;
    for seed in seeds(6) {
        let (verdict, steps) = judged(&history(seed, OPERATIONS as u64, 20, 0.0), seed % 2 == 0);
        assert_eq!(verdict, "valid", "seed {seed}");
        assert!(steps < 60 * OPERATIONS, "seed {seed}: {steps} steps");
    }
}
