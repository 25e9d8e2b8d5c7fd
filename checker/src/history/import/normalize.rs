//! Converts the operations of an imported history to the form that the decoders expect: transactions without a function
//! become `txn`, keys become text, a register without a key gets the key `r`, and a successful `cas` gets the answer
//! that it swapped.

use serde_json::{Value, json};

use super::super::json::JsonKind;
use super::super::text::{NULL, fields, parts, plain, string, triple};
use super::super::{Json, Operation, Outcome};
use super::words::{Named, named};
use crate::workloads::Spec;

pub(super) const ONLY_REGISTER: &str = "r";
const ONLY_LIST: &str = "list";

pub(super) fn normalize(operation: &mut Operation, spec: Spec) {
    if normalize_txn(operation) {
        return;
    }
    let name = match (spec, operation.f.as_str()) {
        (Spec::Counter | Spec::LinearizableCounter | Spec::Set, "get") => "read",
        (Spec::Strings, "write") => "put",
        (Spec::Strings, "read") => "get",
        (Spec::Register, "insert") => "write",
        (Spec::Register, "remove") => "delete",
        (_, "insert" | "broadcast") => "add",
        (_, f) => f,
    };
    if name != operation.f {
        operation.f = name.to_owned();
    }
    take_written(operation, spec);
    name_queue_functions(operation, spec);
    match spec {
        Spec::Register => normalize_register(operation),
        Spec::Echo => take_echo(operation),
        Spec::Bank => name_accounts(operation),
        Spec::MultiRegister => read_maps(operation),
        Spec::Append => make_txn(operation),
        _ => {}
    }
}

/// Converts an operation whose value is a transaction, which needs no workload. Returns whether it is one.
pub(super) fn normalize_txn(operation: &mut Operation) -> bool {
    let Some(txn) = name_keys(&operation.value) else { return false };
    operation.value = txn;
    if let Outcome::Ok { value, .. } = &mut operation.outcome
        && let Some(answer) = name_keys(value)
    {
        *value = answer;
    }
    "txn".clone_into(&mut operation.f);
    true
}

/// Converts an operation on a list to a transaction with one step.
fn make_txn(operation: &mut Operation) {
    let (step, asks) = match operation.f.as_str() {
        "append" | "rpush" => ("append", true),
        "read" => ("r", false),
        _ => return,
    };
    let key = operation.key.take().unwrap_or_else(|| ONLY_LIST.to_owned());
    let element = if asks { Value::from(std::mem::take(&mut operation.value)) } else { Value::Null };
    if let Outcome::Ok { value, .. } = &mut operation.outcome {
        let found = if asks { element.clone() } else { Value::from(std::mem::take(value)) };
        *value = json!([[step, key, found]]).into();
    }
    operation.value = json!([[step, key, element]]).into();
    "txn".clone_into(&mut operation.f);
}

/// Converts reads and writes of maps to transactions with a step for each field.
fn read_maps(operation: &mut Operation) {
    let name = match operation.f.as_str() {
        "read" | "get" => "r",
        "write" | "put" => "w",
        _ => return,
    };
    if let Some(key) = operation.key.take() {
        let map = |value: &Json| format!("{{{}:{value}}}", Value::from(key.as_str()));
        let named = if name == "w" { Some(&operation.value) } else { operation.answer() };
        // Calls on a single register of maps have a key too.
        if named.is_some_and(|value| value.fields().is_none()) {
            let answer = operation.answer().map(map);
            operation.value = Json::from_text(&map(&operation.value));
            if let (Outcome::Ok { value, .. }, Some(answer)) = (&mut operation.outcome, answer) {
                *value = if name == "w" { operation.value.clone() } else { Json::from_text(&answer) };
            }
        }
    }
    let steps = |map: &Json, answered: bool| {
        let step = |(key, value): (&str, &str)| {
            format!("[\"{name}\",{key},{}]", if answered || name == "w" { value } else { "null" })
        };
        map.fields()
            .map(|fields| Json::from_text(&format!("[{}]", fields.map(step).collect::<Vec<_>>().join(","))))
    };
    let found = operation.answer().and_then(|answer| steps(answer, true));
    // The answer to a read may leave out absent registers.
    let shown = || steps(operation.answer()?, false);
    let asked = shown().filter(|_| name == "r").or_else(|| steps(&operation.value, false)).or_else(shown);
    let Some(asked) = asked else { return };
    if let Outcome::Ok { value, .. } = &mut operation.outcome {
        *value = found.unwrap_or_else(|| asked.clone());
    }
    operation.value = asked;
    "txn".clone_into(&mut operation.f);
}

/// Takes the first part of the value for the key, unless the value is a transaction.
pub(super) fn take_key(operation: &mut Operation) {
    let Some(arguments) = Arguments::of(&operation.value).filter(|_| steps(&operation.value).is_none())
    else {
        return;
    };
    let (key, value) = (plain(arguments.key).into_owned(), arguments.value());
    // The answer to `[key]` has no key, and may itself be a list of two.
    let answer_has_key = !arguments.is_only_key();
    operation.key = Some(key);
    operation.value = value;
    if let Outcome::Ok { value, .. } = &mut operation.outcome
        && (answer_has_key || value.kind() == JsonKind::Object)
        && let Some(answer) = Arguments::of(value).filter(|answer| !answer.is_only_key())
    {
        *value = answer.value();
    }
}

fn name_queue_functions(operation: &mut Operation, spec: Spec) {
    const PUTS: [&str; 8] = ["push", "put", "add", "offer", "send", "insert", "rpush", "lpush"];
    const TAKES: [&str; 8] = ["pop", "get", "remove", "poll", "receive", "take", "rpop", "lpop"];
    let [put, take] = match spec {
        Spec::Queue | Spec::TotalQueue | Spec::FifoQueue | Spec::UnorderedQueue => ["enqueue", "dequeue"],
        Spec::Stack => ["push", "pop"],
        _ => return,
    };
    let f = operation.f.as_str();
    let name = match () {
        () if PUTS.contains(&f) || f == "enqueue" => put,
        () if TAKES.contains(&f) || f == "dequeue" => take,
        () => return,
    };
    name.clone_into(&mut operation.f);
}

/// Takes the argument of a write from its response if only that has it, as Knossos does.
fn take_written(operation: &mut Operation, spec: Spec) {
    if let Outcome::Ok { value, .. } = &operation.outcome
        && operation.value.is_null()
        // These answers tell an offset, or whether a set changed.
        && !matches!(spec, Spec::Log | Spec::Members)
        && matches!(operation.f.as_str(), "write" | "put" | "add" | "enqueue" | "push" | "append")
        && value.as_str().is_none_or(|word| named(word) != Some(Named::Ok))
    {
        operation.value = value.clone();
    }
}

/// Takes the payload out of the body of an `echo_ok`, which Maelstrom records as a whole.
fn take_echo(operation: &mut Operation) {
    if let Outcome::Ok { value, .. } = &mut operation.outcome
        && *value != operation.value
        && let Some(echo) = value.read().get("echo").cloned()
    {
        *value = echo.into();
    }
}

/// Converts a list of balances to a map with the numbers of the accounts.
fn name_accounts(operation: &mut Operation) {
    if let Outcome::Ok { value, .. } = &mut operation.outcome
        && operation.f == "read"
        && let Some(balances) = value.parts()
    {
        let balances: Vec<String> = (0..)
            .zip(balances)
            .map(|(account, balance): (u64, _)| format!("\"{account}\":{balance}"))
            .collect();
        *value = Json::from_text(&format!("{{{}}}", balances.join(",")));
    }
}

/// Removes the argument of a read, because Knossos repeats the response there. A successful `cas` whose response only
/// repeats its argument, or the new value, has swapped.
fn normalize_register(operation: &mut Operation) {
    if operation.key.is_none() {
        operation.key = Some(ONLY_REGISTER.to_owned());
    }
    let has_options = operation.value.fields().is_some()
        && !operation.value.mentions("\"value\"")
        && operation.answer().is_some_and(|answer| *answer != operation.value);
    if matches!(operation.f.as_str(), "read" | "get") && !has_options {
        operation.value = Json::default();
    }
    let is_new_value = |answer: &Json| {
        let new = operation.value.parts().and_then(|parts| parts.last());
        new.is_some_and(|new| Json::from_text(new) == *answer)
    };
    if let Outcome::Ok { value, .. } = &mut operation.outcome
        && operation.f == "cas"
        && (value.is_null() || *value == operation.value || is_new_value(value))
    {
        *value = Json::from_text(r#"{"swapped":true}"#);
    }
}

/// The arguments of a call on the object `key`, as JSON text.
pub(super) struct Arguments<'a> {
    key: &'a str,
    first: Option<&'a str>,
    others: Vec<&'a str>,
}

impl<'a> Arguments<'a> {
    /// Splits `[key, value]`, `[key]` or `{"key": key, "value": value}`. A `cas` has two more values.
    pub(super) fn of(value: &'a Json) -> Option<Arguments<'a>> {
        if let Some(mut parts) = value.parts() {
            return Some(Arguments { key: parts.next()?, first: parts.next(), others: parts.collect() });
        }
        let (mut key, mut rest) = (None, Vec::new());
        for (name, part) in value.fields()? {
            match name {
                "\"key\"" | "\"k\"" => key = Some(part),
                "\"value\"" | "\"val\"" | "\"v\"" | "\"new\"" | "\"to\"" => rest.push(part),
                "\"desired\"" | "\"update\"" | "\"new_value\"" => rest.push(part),
                "\"old\"" | "\"from\"" | "\"expected\"" | "\"old_value\"" => rest.insert(0, part),
                _ => return None,
            }
        }
        let mut rest = rest.into_iter();
        Some(Arguments { key: key?, first: rest.next(), others: rest.collect() })
    }

    pub(super) fn is_only_key(&self) -> bool {
        self.first.is_none()
    }

    /// Returns the arguments without the key.
    fn value(&self) -> Json {
        match (self.first, self.others.as_slice()) {
            (None, _) => Json::default(),
            (Some(one), []) => Json::from_text(one),
            (Some(first), others) => Json::from_text(&format!("[{first},{}]", others.join(","))),
        }
    }
}

/// Converts the keys of a transaction's steps to text, and shortens the step names. `None` for another value.
pub(super) fn name_keys(value: &Json) -> Option<Json> {
    let steps = steps(value)?;
    // Usually the exact length, so that the text is allocated only once.
    let unquoted = steps.iter().filter(|[_, key, _]| JsonKind::of(key) != JsonKind::String).count();
    let mut text = String::with_capacity(value.text_length() + 2 * unquoted);
    for [name, key, argument] in steps {
        text.push(if text.is_empty() { '[' } else { ',' });
        let name = match name {
            "\"read\"" => "\"r\"",
            "\"write\"" => "\"w\"",
            name => name,
        };
        text.push('[');
        text.push_str(name);
        text.push(',');
        if JsonKind::of(key) == JsonKind::String {
            text.push_str(key);
        } else if !key.bytes().any(|byte| matches!(byte, b'"' | b'\\')) {
            text.push('"');
            text.push_str(key);
            text.push('"');
        } else {
            text.push_str(&Value::from(key).to_string());
        }
        text.push(',');
        text.push_str(argument);
        text.push(']');
    }
    text.push(']');
    (text.len() > 1).then(|| Json::from_parts(text))
}

/// Returns the steps of a transaction as JSON text, if the value is one.
pub(super) fn steps(value: &Json) -> Option<Vec<[&str; 3]>> {
    if !value.is_list_of_parts() {
        return None;
    }
    let mut steps = match value.triples() {
        Some(triples) => triples,
        None => value
            .parts()?
            .map(|part| triple(part).or_else(|| named_step(part)).or_else(|| bare_read(part)))
            .collect::<Option<Vec<_>>>()?,
    };
    for [name, ..] in &mut steps {
        *name = step_name(name)?;
    }
    (!steps.is_empty()).then_some(steps)
}

/// Returns the name of a step in lower case and without spaces, in quotes.
fn step_name(name: &str) -> Option<&'static str> {
    const NAMES: [&str; 5] = ["\"append\"", "\"r\"", "\"w\"", "\"read\"", "\"write\""];
    let known = |name: &str| NAMES.iter().copied().find(|known| *known == name);
    known(name).or_else(|| match string(name)?.trim().to_ascii_lowercase().as_str() {
        "get" => Some("\"r\""),
        "put" | "set" => Some("\"w\""),
        name => known(&format!("\"{name}\"")),
    })
}

/// Completes a read that has no placeholder for its result: `[:r key]`.
fn bare_read(part: &str) -> Option<[&str; 3]> {
    let mut parts = parts(part)?;
    let (name, key) = (parts.next()?, parts.next()?);
    (matches!(step_name(name)?, "\"r\"" | "\"read\"") && parts.next().is_none()).then_some([name, key, NULL])
}

/// Returns the name, key and argument of a step that is an object.
fn named_step(part: &str) -> Option<[&str; 3]> {
    let mut name = None;
    let mut key = None;
    let mut argument = "null";
    for (field, value) in fields(part)? {
        match field {
            "\"f\"" | "\"op\"" | "\"type\"" | "\"kind\"" => name = Some(value),
            "\"key\"" | "\"k\"" | "\"variable\"" => key = Some(value),
            "\"value\"" | "\"v\"" => argument = value,
            _ => return None,
        }
    }
    Some([name?, key?, argument])
}
