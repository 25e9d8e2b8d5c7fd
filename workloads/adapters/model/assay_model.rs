//! The library for Assay's models and workloads. It speaks version 1 of the protocol in docs/models.md.
//! Standard output is for messages only, so print with `eprintln!`.
#![allow(dead_code, clippy::type_complexity, reason = "a model needs only some of the hooks")]

use serde::{Deserialize, Serialize};
use serde_json::{Value, from_value, json};
use std::{collections::HashMap, fmt::Debug, io};

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    Ok,
    /// It had no effect.
    Fail,
    /// It may have an effect.
    #[default]
    Info,
}

/// A request with its answer.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Op {
    pub f: String,
    pub key: Option<String>,
    pub input: Value,
    pub output: Value,
    pub outcome: Outcome,
    pub error: Option<String>,
    /// In `judge`, or with `uses_process`. Only `judge` gets the fields below.
    pub process: u64,
    pub id: u64,
    pub node: Option<String>,
    pub invoked: u64,
    pub completed: Option<u64>,
    pub invoked_ns: u64,
    pub completed_ns: Option<u64>,
    pub r#final: bool,
}

impl Op {
    pub fn precedes(&self, other: &Op) -> bool {
        self.completed.is_some_and(|completed| completed < other.invoked)
    }
}

/// A broken guarantee with the ids of the operations that prove it, the culprit last.
#[derive(Serialize)]
pub struct Anomaly {
    pub text: String,
    pub operations: Vec<u64>,
    /// Counts all that is wrong in this way, such as the lost writes. Without it, `findings.toml` cannot accept the anomaly.
    pub affected: Option<u64>,
}

#[derive(Default, Serialize)]
pub struct Findings {
    pub anomalies: Vec<Anomaly>,
    /// Evidence that the history lacks.
    pub unknown: Vec<String>,
}

/// The inputs of a workload, and its own data.
#[derive(Default)]
pub struct Run<Memory> {
    pub random: fastrand::Rng,
    pub nodes: Vec<String>,
    pub first_key: u64,
    pub settings: Value,
    pub memory: Memory,
}

/// Set `step`, `judge` or both for a guarantee, and `generate` and `final_reads` for a workload.
/// States with the same `Debug` text are equal, so derive it, and prefer `BTreeMap` to `HashMap`.
#[derive(Default)]
pub struct Model<State = (), Memory = ()> {
    /// The functions that never change the state.
    pub reads: &'static [&'static str],
    /// The errors that `step` judges; by default those of the codes 20, 21 and 22.
    pub refusals: Option<&'static [&'static str]>,
    pub uses_process: bool,
    /// Whether `learn` gets a request that timed out again, if its answer still comes.
    pub learns_late: bool,
    pub init: State,
    pub step: Option<fn(State, &Op) -> Vec<State>>,
    /// Each part, such as `op.key`, has a state of its own.
    pub part: Option<fn(&Op) -> Value>,
    pub describe: Option<fn(&Op) -> String>,
    pub describe_state: Option<fn(&State) -> String>,
    pub judge: Option<fn(&[Op]) -> Findings>,
    pub generate: Option<fn(&mut Run<Memory>) -> Value>,
    /// Gets each request of the workload after its end.
    pub learn: Option<fn(&mut Run<Memory>, &Op)>,
    /// Requests after the load. Called until there are none.
    pub drain: Option<fn(&mut Run<Memory>) -> Vec<Value>>,
    pub final_reads: Option<fn(&mut Run<Memory>) -> Vec<Value>>,
    /// Proves that the store has recovered; by default a write of `generate`.
    pub last_write: Option<fn(&mut Run<Memory>) -> Value>,
}

/// Answers Assay until standard input ends.
pub fn serve<State: Clone + Debug, Memory: Default>(model: Model<State, Memory>) -> io::Result<()> {
    let mut run = Run::default();
    let mut loaded: Vec<Op> = Vec::new();
    let mut states = HashMap::new();
    for line in io::stdin().lines() {
        let mut message: Value = serde_json::from_str(&line?)?;
        let mut field = |name: &str| message[name].take();
        let answer = match field("type").as_str().unwrap_or_default() {
            "hello" => {
                let own = [
                    model.step.and(Some("step")),
                    model.judge.and(Some("judge")),
                    model.generate.and(Some("generate")),
                ];
                let can = Vec::from_iter(own.into_iter().flatten().chain(["split", "describe"]));
                json!({
                    "version": 1, "can": can, "refusals": model.refusals,
                    "process": model.uses_process, "late": model.learns_late,
                })
            }
            "split" => {
                let ops: Vec<Op> = from_value(field("operations"))?;
                let parts = Value::from_iter(ops.iter().map(|op| model.part.map(|part| part(op))));
                json!({"parts": parts, "reads": Value::from_iter(ops.iter().map(|op| model.reads.contains(&&*op.f)))})
            }
            "load" => {
                loaded.truncate(from_value(field("first"))?);
                loaded.append(&mut from_value(field("operations"))?);
                json!({})
            }
            "init" => {
                states.clear();
                json!({"states": remember(&mut states, vec![model.init.clone()])})
            }
            "step" => {
                let step = model.step.expect("the model has `step`");
                let state = states[&from_value::<String>(field("state"))?].clone();
                let numbers: Vec<usize> = from_value(field("operations"))?;
                let next = numbers.iter().map(|at| remember(&mut states, step(state.clone(), &loaded[*at])));
                json!({"next": Value::from_iter(next)})
            }
            "describe" => {
                let texts = from_value::<Vec<String>>(field("states"))?.into_iter();
                let texts =
                    texts.map(|text| model.describe_state.map(|show| show(&states[&text])).unwrap_or(text));
                let numbers: Vec<usize> = from_value(field("operations"))?;
                let ops = numbers.iter().map(|at| model.describe.map(|show| show(&loaded[*at])));
                json!({"states": Value::from_iter(texts), "operations": Value::from_iter(ops)})
            }
            "judge" => json!(model.judge.map(|judge| judge(&loaded))),
            "start" => {
                run.random.seed(from_value(field("seed"))?);
                run.nodes = from_value(field("nodes"))?;
                run.first_key = from_value(field("first_key"))?;
                run.settings = field("settings");
                json!({})
            }
            "generate" => {
                if let Some(learn) = model.learn {
                    from_value::<Vec<Op>>(field("completed"))?.iter().for_each(|op| learn(&mut run, op));
                }
                requests(&model, &mut run, field("stage").as_str().unwrap_or_default())
            }
            other => json!({"error": format!("unknown message {other}")}),
        };
        println!("{answer}");
    }
    Ok(())
}

/// Returns the texts by which Assay refers to the states.
fn remember<State: Debug>(known: &mut HashMap<String, State>, states: Vec<State>) -> Vec<String> {
    let texts = Vec::from_iter(states.iter().map(|state| format!("{state:?}")));
    known.extend(texts.iter().cloned().zip(states));
    texts
}

fn requests<State, Memory>(model: &Model<State, Memory>, run: &mut Run<Memory>, stage: &str) -> Value {
    let generate = model.generate.expect("the model has `generate`");
    let is_read = |request: &Value| model.reads.iter().any(|read| request["type"] == *read);
    let requests = match stage {
        "load" => vec![generate(run)],
        "drain" => model.drain.map_or(vec![], |drain| drain(run)),
        "final" => model.final_reads.map_or(vec![], |reads| reads(run)),
        _ => {
            let write =
                (0..1000).map(|_| model.last_write.unwrap_or(generate)(run)).find(|one| !is_read(one));
            vec![write.expect("`generate` gave no write in 1000 calls; set `last_write`")]
        }
    };
    json!({"requests": requests, "reads": Value::from_iter(requests.iter().map(is_read))})
}
