//! Formats operations, requests and responses briefly.

use serde_json::Value;

use crate::decode::error_text;
use crate::history::clients::client;
use crate::history::event::OpError;
use crate::history::{Operation, Outcome};
use crate::spec::kv_types::{
    Compare, CompareOp, CompareTarget, KeyRange, KeyValue, RangeRequest, Request, Response, Selection,
};

/// Maximum number of characters; longer text is truncated.
pub(super) const CHARS_MAX: usize = 160;
/// Stands for the result of a read that a witness does not need.
pub(super) const LEFT_OUT: &str = "...";

/// Maximum number of writes or elements that one step of an argument names.
pub(crate) const LISTED_MAX: usize = 5;

/// Formats a list as `a, b and c`.
pub(crate) fn listed(names: &[String]) -> String {
    match names {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        names => names.concat(),
    }
}

/// Like [`listed`], but only counts the names after the first few.
pub(crate) fn listed_briefly(names: impl IntoIterator<Item = impl ToString>) -> String {
    let mut names = names.into_iter();
    let mut first = Vec::from_iter(names.by_ref().take(LISTED_MAX).map(|name| name.to_string()));
    first.extend(Some(names.count()).filter(|more| *more > 0).map(|more| format!("{more} more")));
    listed(&first)
}

/// Formats the process and its member: `process 3 on n1`.
pub fn who(operation: &Operation) -> String {
    let process =
        client(operation.process).map_or("a client".to_owned(), |client| format!("process {client}"));
    match &operation.node {
        Some(node) => format!("{process} on {node}"),
        None => process,
    }
}

/// Formats a time since the start of the run, in seconds.
pub fn moment(t_ns: u64) -> String {
    format!("{}.{:06} s", t_ns / 1_000_000_000, t_ns % 1_000_000_000 / 1_000)
}

/// Formats a call: `write x 5`, or `write k2=5` for a key that is a number.
pub fn invocation(operation: &Operation) -> String {
    let mut text = match operation.value.parse() {
        Ok(asked) => request(&asked),
        Err(_) => {
            let asked = operation.value.read();
            let mut words = vec![operation.f.clone()];
            let is_number = operation.key.as_ref().is_some_and(|key| key.parse::<u64>().is_ok());
            words.extend(
                operation.key.as_ref().map(|key| if is_number { format!("k{key}") } else { key.clone() }),
            );
            match steps(&asked) {
                Some(steps) => words.push(steps.iter().map(Microop::asked).collect::<Vec<_>>().join(", ")),
                None if asked.is_null() => {}
                None if is_number && operation.f == "write" => words[1] += &format!("={}", plain(&asked)),
                None => words.push(plain(&asked)),
            }
            words.join(" ")
        }
    };
    cut(&mut text);
    text
}

/// Formats a response: `5 (mod 7, version 2), revision 9`.
pub fn answer(operation: &Operation) -> String {
    let mut text = match &operation.outcome {
        Outcome::Ok { value, rev, .. } => {
            let text = match value.parse() {
                Ok(answered) => response(&answered),
                Err(_) => found(operation, &value.read()),
            };
            match rev {
                Some(rev) => format!("{text}, revision {rev}"),
                None => text,
            }
        }
        Outcome::Fail { error, .. } if is_nameless(error) => "failed".to_owned(),
        Outcome::Fail { error, .. } => format!("failed: {}", error_text(error)),
        Outcome::Info { error: Some(error), .. } if is_nameless(error) => "unknown".to_owned(),
        Outcome::Info { error: Some(error), .. } => format!("unknown: {}", error_text(error)),
        Outcome::Info { error: None, .. } => "unknown: the history ends first".to_owned(),
    };
    cut(&mut text);
    text
}

fn is_nameless(error: &OpError) -> bool {
    error.kind == "unknown" && error.text.is_empty()
}

/// Formats an operation in one line: identifier, process, call, response and time.
pub fn line(operation: &Operation) -> String {
    let from = operation.invoked.t;
    let to = operation.ended().map_or(0, |at| at.t);
    let when = match operation.ended() {
        // The history has no times.
        _ if (from, to) == (0, 0) => String::new(),
        Some(at) => format!("  [{} .. {}]", moment(from), moment(at.t)),
        None => format!("  [{} .. ...]", moment(from)),
    };
    let id = operation.id.to_string();
    format!("{id:>6}  {}  {} -> {}{when}", who(operation), invocation(operation), answer(operation))
}

/// A step of a transaction: function, key, value.
struct Microop<'a>(&'a str, &'a str, &'a Value);

impl<'a> Microop<'a> {
    fn of(step: &'a Value) -> Option<Microop<'a>> {
        match step.as_array()?.as_slice() {
            [Value::String(f), Value::String(key), value] => Some(Microop(f, key, value)),
            _ => None,
        }
    }

    /// Formats a step without its result: `r x`, `append x 1`.
    fn asked(&self) -> String {
        let Microop(f, key, value) = self;
        if value.is_null() { format!("{f} {key}") } else { format!("{f} {key} {}", plain(value)) }
    }
}

/// Returns the steps of a transaction on lists or registers, if the value is one.
fn steps(value: &Value) -> Option<Vec<Microop<'_>>> {
    let steps = value.as_array().filter(|steps| !steps.is_empty())?;
    steps.iter().map(Microop::of).collect()
}

/// Formats the results of a transaction's reads: `x = [1], y = nothing`.
fn read_steps(steps: &[Microop<'_>]) -> String {
    let reads = steps.iter().filter(|Microop(f, ..)| *f == "r");
    let (left_out, reads): (Vec<_>, Vec<_>) = reads.partition(|Microop(.., value)| *value == LEFT_OUT);
    let mut found: Vec<String> = reads
        .into_iter()
        .map(|Microop(_, key, value)| match value {
            Value::Null => format!("{key} = nothing"),
            Value::Object(fields) => {
                format!("{key} = {}", fields.get("value").map_or(value.to_string(), plain))
            }
            value => format!("{key} = {}", plain(value)),
        })
        .collect();
    found.extend((!left_out.is_empty()).then(|| format!("and {} more", left_out.len())));
    if found.is_empty() { "ok".to_owned() } else { found.join(", ") }
}

fn found(operation: &Operation, value: &Value) -> String {
    if let Some(steps) = steps(value) {
        return read_steps(&steps);
    }
    match value {
        Value::Null if matches!(operation.f.as_str(), "read" | "get") => "absent".to_owned(),
        Value::Null if matches!(operation.f.as_str(), "dequeue" | "pop") => "empty".to_owned(),
        Value::Null => "ok".to_owned(),
        Value::Object(fields) => match (fields.get("value"), fields.get("swapped")) {
            (Some(value), _) => {
                let part = |name: &str, label: &str| {
                    fields.get(name).map(|value| format!("{label} {value}")).unwrap_or_default()
                };
                let parts = [part("mod_revision", "mod"), part("version", "version")];
                let parts: Vec<&str> =
                    parts.iter().map(String::as_str).filter(|part| !part.is_empty()).collect();
                if parts.is_empty() {
                    plain(value)
                } else {
                    format!("{} ({})", plain(value), parts.join(", "))
                }
            }
            (None, Some(Value::Bool(true))) => "swapped".to_owned(),
            (None, Some(Value::Bool(false))) => "not swapped".to_owned(),
            (None, _) => plain(value),
        },
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => plain(value),
    }
}

pub(crate) fn plain(value: &Value) -> String {
    match value {
        Value::String(text) if text.is_empty() => "\"\"".to_owned(),
        Value::String(text) => text.clone(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            value.to_string()
        }
    }
}

/// Formats a request: `txn if version(a) = 0 then [put a=1] else [range a]`.
pub fn request(request: &Request) -> String {
    match request {
        Request::Range(range) => describe_range(range),
        Request::Put(put) => format!("put {}={}", put.key, put.value),
        Request::Delete(delete) => format!("delete {}", describe_keys(&delete.keys)),
        Request::Txn(txn) => {
            let compares: Vec<String> = txn.compare.iter().map(describe_compare).collect();
            let branch = |requests: &[Request]| {
                let all: Vec<String> = requests.iter().map(self::request).collect();
                all.join("; ")
            };
            let condition = if compares.is_empty() { "true".to_owned() } else { compares.join(" and ") };
            format!("txn if {condition} then [{}] else [{}]", branch(&txn.success), branch(&txn.failure))
        }
        Request::Compact { revision } => format!("compact {revision}"),
    }
}

fn describe_range(range: &RangeRequest) -> String {
    let RangeRequest { keys, limit, revision, serializable, count_only, keys_only, selection } = range;
    let mut text = format!("range {}", describe_keys(keys));
    if *revision > 0 {
        text.push_str(&format!(" at {revision}"));
    }
    if *limit > 0 {
        text.push_str(&format!(" limit {limit}"));
    }
    for (set, word) in [(serializable, " serializable"), (count_only, " count"), (keys_only, " keys")] {
        if *set {
            text.push_str(word);
        }
    }
    text + &describe_selection(selection)
}

fn describe_selection(selection: &Selection) -> String {
    let target = selection.sort.map(|target| format!(" by {target:?}").to_lowercase());
    let mut text = target.unwrap_or_default();
    if selection.descending {
        text.push_str(" descending");
    }
    for (limit, name) in [
        (selection.min_mod_revision, "mod >="),
        (selection.max_mod_revision, "mod <="),
        (selection.min_create_revision, "create >="),
        (selection.max_create_revision, "create <="),
    ] {
        if limit != 0 {
            text.push_str(&format!(" {name} {limit}"));
        }
    }
    text
}

fn describe_keys(keys: &KeyRange) -> String {
    match keys.end.as_deref() {
        None | Some("") => keys.key.clone(),
        Some("\0") => format!("[{}, ...)", keys.key),
        Some(end) => format!("[{}, {end})", keys.key),
    }
}

fn describe_compare(compare: &Compare) -> String {
    let op = match compare.op {
        CompareOp::Equal => "=",
        CompareOp::NotEqual => "!=",
        CompareOp::Greater => ">",
        CompareOp::Less => "<",
    };
    let keys = describe_keys(&compare.keys);
    match &compare.target {
        CompareTarget::Version(operand) => format!("version({keys}) {op} {operand}"),
        CompareTarget::CreateRevision(operand) => format!("create({keys}) {op} {operand}"),
        CompareTarget::ModRevision(operand) => format!("mod({keys}) {op} {operand}"),
        CompareTarget::Value(operand) => format!("value({keys}) {op} {operand}"),
        CompareTarget::Lease(operand) => format!("lease({keys}) {op} {operand}"),
    }
}

/// Formats a response: `a=1 (mod 4, create 2, version 2)`.
pub fn response(response: &Response) -> String {
    match response {
        Response::Range { kvs, count, more } => {
            let pairs: Vec<String> = kvs.iter().map(describe_pair).collect();
            let held = match (kvs.is_empty(), *count) {
                (true, 0) => "nothing".to_owned(),
                (true, count) => format!("count {count}"),
                (false, count) if count == kvs.len() as i64 => pairs.join(", "),
                (false, count) => format!("{} of {count}", pairs.join(", ")),
            };
            if *more { format!("{held}, more") } else { held }
        }
        Response::Put { prev: None } => "ok".to_owned(),
        Response::Put { prev: Some(prev) } => format!("ok, before {}", describe_pair(prev)),
        Response::Delete { deleted, prevs } if prevs.is_empty() => format!("deleted {deleted}"),
        Response::Delete { deleted, prevs } => {
            let pairs: Vec<String> = prevs.iter().map(describe_pair).collect();
            format!("deleted {deleted}: {}", pairs.join(", "))
        }
        Response::Txn { succeeded, responses } => {
            let all: Vec<String> = responses.iter().map(self::response).collect();
            format!("{}: [{}]", if *succeeded { "then" } else { "else" }, all.join("; "))
        }
        Response::Compact {} => "ok".to_owned(),
    }
}

fn describe_pair(pair: &KeyValue) -> String {
    let KeyValue { key, value, mod_revision, .. } = pair;
    let told = ["create", "version"].into_iter().zip(pair.told());
    let told: String = told.filter_map(|(name, number)| Some(format!(", {name} {}", number?))).collect();
    format!("{key}={value} (mod {mod_revision}{told})")
}

fn cut(text: &mut String) {
    if let Some((at, _)) = text.char_indices().nth(CHARS_MAX) {
        text.truncate(at);
        text.push_str("...");
    }
}
