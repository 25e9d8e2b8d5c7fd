//! The texts of a model's states and operations in a witness.

use serde::Deserialize;
use serde_json::Value;

use super::session::{Failure, Session, quoted};
use super::steps::State;
use crate::history::{Json, Operation, Outcome};

const STATES_SHOWN: usize = 5;

#[derive(Default, Deserialize)]
struct Texts {
    states: Option<Vec<Option<String>>>,
    operations: Option<Vec<Option<String>>>,
}

fn ask(session: &mut Session, states: &[State], numbers: &[u32]) -> Result<Texts, Failure> {
    if !session.can("describe") {
        return Ok(Texts::default());
    }
    session.ask(&format!(r#"{{"type":"describe","states":[{}],"operations":{numbers:?}}}"#, states.join(",")))
}

pub(super) fn describe_states(session: &mut Session, mut states: Vec<State>) -> Result<Vec<String>, Failure> {
    states.sort();
    states.dedup();
    let more = states.len().saturating_sub(STATES_SHOWN);
    states.truncate(STATES_SHOWN);
    let mut texts = ask(session, &states, &[])?.states.into_iter().flatten();
    let shown = states.iter().map(|state| quoted(texts.next().flatten().as_deref().unwrap_or(state)));
    Ok(shown.chain((more > 0).then(|| format!("{more} more"))).collect())
}

/// Replaces requests and answers by text, since reports would else show only the fields of the built-in workloads. The model knows
/// the operations by these numbers.
pub(super) fn describe_operations(
    session: &mut Session,
    operations: &mut [Operation],
    numbers: &[u32],
) -> Result<(), Failure> {
    let mut texts = ask(session, &[], numbers)?.operations.into_iter().flatten();
    for operation in operations {
        let input = std::mem::take(&mut operation.value).read().into_owned();
        let key = operation.key.take().filter(|_| input.get("key").is_none());
        let mut output = operation.answer().map(|output| plain(&output.read())).unwrap_or_default();
        operation.f = match texts.next().flatten() {
            Some(text) => {
                let (request, answer) = text.split_once(" -> ").unwrap_or((&text, &output));
                let request = quoted(request);
                output = answer.to_owned();
                request
            }
            None => {
                let words = [Some(operation.f.clone()), key, (!input.is_null()).then(|| plain(&input))];
                Vec::from_iter(words.into_iter().flatten()).join(" ").trim().to_owned()
            }
        };
        if let Outcome::Ok { value, .. } = &mut operation.outcome {
            *value = Json::from(Value::from(if output.is_empty() { "ok".to_owned() } else { output }));
        }
    }
    Ok(())
}

/// Formats an object as `key=1 value="a"`.
pub(super) fn plain(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            Vec::from_iter(fields.iter().map(|(name, value)| format!("{name}={value}"))).join(" ")
        }
        Value::String(text) if !text.is_empty() => text.clone(),
        other => other.to_string(),
    }
}
