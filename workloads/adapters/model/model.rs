//! The model and the workload of a versioned register.
//!
//! Build it again after each change: `cargo build --release`

mod assay_model;

use assay_model::{Model, Op, Outcome, Run};
use serde_json::{Value, json};

#[derive(Clone, Debug, Default)]
struct Register {
    value: Value,
    version: u64,
}

/// Returns the possible next states; none if the answer is wrong.
fn step(state: Register, op: &Op) -> Vec<Register> {
    let is_current = op.input["version"] == state.version;
    match (op.f.as_str(), op.outcome) {
        ("get", _) if op.output == json!({"value": state.value, "version": state.version}) => vec![state],
        ("put", Outcome::Fail) if !is_current => vec![state],
        ("put", Outcome::Ok | Outcome::Info) if is_current => {
            vec![Register { value: op.input["value"].clone(), version: state.version + 1 }]
        }
        _ => vec![],
    }
}

/// The workload's memory is the version that it read last.
fn generate(run: &mut Run<u64>) -> Value {
    let put = json!({"type": "put", "value": run.random.u32(..1000), "version": run.memory});
    if run.random.bool() { put } else { json!({"type": "get"}) }
}

fn main() -> std::io::Result<()> {
    assay_model::serve(Model {
        reads: &["get"],
        step: Some(step),
        generate: Some(generate),
        learn: Some(|run, op| run.memory = op.output["version"].as_u64().unwrap_or(run.memory)),
        final_reads: Some(|_| vec![json!({"type": "get"})]),
        ..Model::default()
    })
}
