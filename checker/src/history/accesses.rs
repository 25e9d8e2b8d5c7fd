//! The reads and writes of an operation on a register, a list, a set or a log. This view serves counts and witnesses; no verdict
//! on single answers may rest on it, since it ignores the conventions of a recorder.

use serde_json::Value;

use super::Operation;

pub(crate) enum Access {
    Write(Value),
    /// The answer to a read of a whole object.
    Read(Value),
}

/// Returns the elements in the answer to a read of a list or a set, or the value of a register.
pub(crate) fn elements(found: &Value) -> &[Value] {
    match found {
        Value::Null => &[],
        Value::Array(all) => all,
        value => std::slice::from_ref(value),
    }
}

/// Returns the writes and the answered reads of an operation, with their keys.
pub(crate) fn accesses(operation: &Operation) -> Vec<(String, Access)> {
    with_answer(operation, operation.answer().map(|answer| answer.read()).as_deref())
}

/// Returns the writes of an operation, with their keys. It does not parse the answers of reads, which may be long.
pub fn writes(operation: &Operation) -> Vec<(String, Value)> {
    let has_reads = matches!(operation.f.as_str(), "read" | "get" | "txn");
    let all = if has_reads { with_answer(operation, None) } else { accesses(operation) };
    let write = |(key, access)| match access {
        Access::Write(value) => Some((key, value)),
        Access::Read(_) => None,
    };
    all.into_iter().filter_map(write).collect()
}

/// Returns the answered reads of an operation, with their keys.
pub(crate) fn reads(operation: &Operation) -> Vec<(String, Value)> {
    let read = |(key, access)| match access {
        Access::Read(found) => Some((key, found)),
        Access::Write(_) => None,
    };
    accesses(operation).into_iter().filter_map(read).collect()
}

fn with_answer(operation: &Operation, answer: Option<&Value>) -> Vec<(String, Access)> {
    let asked = operation.value.read();
    let read = |found: &Value| Access::Read(found.get("value").unwrap_or(found).clone());
    let access = match (operation.f.as_str(), answer) {
        ("txn", _) => {
            let access = |step: &Value| {
                let key = step[1].as_str().map_or_else(|| step[1].to_string(), str::to_owned);
                match step[0].as_str()? {
                    "w" | "append" => Some((key, Access::Write(step[2].clone()))),
                    "r" => answer.map(|_| (key, read(&step[2]))),
                    _ => None,
                }
            };
            return answer.unwrap_or(&asked).as_array().into_iter().flatten().filter_map(access).collect();
        }
        ("write" | "put" | "getset" | "add" | "send", _) => Access::Write(asked.clone().into_owned()),
        ("delete", _) if answer != Some(&Value::Bool(false)) => Access::Write(Value::Null),
        ("cas", _) if answer.is_none_or(|answer| *answer.get("swapped").unwrap_or(answer) == true) => {
            Access::Write(asked[1].clone())
        }
        ("read" | "get", Some(found)) if asked["serializable"] != true => read(found),
        ("poll_to_end", Some(Value::Array(all))) => {
            Access::Read(all.iter().map(|pair| pair[1].clone()).collect())
        }
        _ => return Vec::new(),
    };
    vec![(operation.key.clone().unwrap_or_default(), access)]
}
