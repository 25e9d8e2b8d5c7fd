//! Writes a history in each format that `assay check` reads.

use serde_json::{Value, json};

use super::operation::{Op, Outcome, integer, number};
use super::reference::Reference;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Format {
    Assay,
    Edn,
    /// One array of events.
    Json,
    /// The answer stands in `result`, beside the argument.
    JsonLines,
    Csv,
    /// A row holds a whole call.
    Tsv,
    /// Pairs of names and values.
    Log,
    /// Jepsen's `history.txt`, which has no keys and no further fields.
    JepsenLog,
}

type Fields = Vec<(&'static str, Value)>;

impl Format {
    const ALL: [Format; 8] = [
        Format::Assay,
        Format::Edn,
        Format::Json,
        Format::JsonLines,
        Format::Csv,
        Format::Tsv,
        Format::Log,
        Format::JepsenLog,
    ];

    pub(crate) fn all_for(reference: &impl Reference, ops: &[Op]) -> Vec<Format> {
        let fits = |format: &Format| match format {
            Format::Assay => true,
            _ if reference.needs_own_format(ops) => false,
            Format::JepsenLog => !reference.reads_may_lag() && ops.iter().all(|op| op.key.is_none()),
            _ => true,
        };
        Format::ALL.into_iter().filter(fits).collect()
    }

    /// Whether the tool of the format defines what `fail` means.
    pub(crate) fn defines_outcomes(self) -> bool {
        matches!(self, Format::Assay | Format::Edn | Format::JepsenLog)
    }

    pub(crate) fn marks_final_reads(self) -> bool {
        self != Format::JepsenLog
    }

    pub(crate) fn write(self, spec: &str, reference: &impl Reference, ops: &[Op]) -> String {
        let repeated = if self == Format::JsonLines { None } else { Some(reference.acknowledged()) };
        let field = |op: &Op| reference.answer_field(op.request.f).filter(|_| self != Format::JepsenLog);
        let events = || events(ops).into_iter().map(|(op, ends)| event(op, ends, repeated, field(op)));
        let lines: Vec<String> = match self {
            Format::Assay => own(spec, reference.preamble(), ops),
            Format::Edn => events().map(|event| edn_event(&event)).collect(),
            Format::Json => {
                vec![format!("[{}]", events().map(|event| object(&event)).collect::<Vec<_>>().join(",\n"))]
            }
            Format::JsonLines => events().map(|event| object(&event)).collect(),
            Format::Csv => table(
                &["time", "process", "type", "f", "key", "value", "fence", "final", "error"],
                events(),
                ",",
            ),
            Format::Tsv => {
                let names = [
                    "start", "end", "process", "type", "f", "key", "value", "result", "fence", "final",
                    "error",
                ];
                table(&names, ops.iter().map(|op| call(op, field(op))), "\t")
            }
            Format::Log => events().map(|event| pairs(&event)).collect(),
            Format::JepsenLog => events().map(|event| printed(&event)).collect(),
        };
        lines.join("\n") + "\n"
    }
}

/// Returns the operation of each event, and whether the event ends it.
fn events(ops: &[Op]) -> Vec<(&Op, bool)> {
    let mut events: Vec<(&Op, bool)> = ops.iter().flat_map(|op| [(op, false), (op, true)]).collect();
    events.sort_by_key(|(op, ends)| if *ends { op.ended } else { op.invoked });
    events
}

fn time(position: usize) -> Value {
    (1_000_000 * (position + 1)).into()
}

fn kind(op: &Op, ends: bool) -> (&'static str, Option<&'static str>) {
    match op.outcome {
        _ if !ends => ("invoke", None),
        Outcome::Ok(..) => ("ok", None),
        Outcome::Fail(error) => ("fail", Some(error)),
        Outcome::Info => ("info", Some("timeout")),
    }
}

fn own(spec: &str, mut lines: Vec<Value>, ops: &[Op]) -> Vec<String> {
    let first_final = ops.iter().find(|op| op.is_final).map(|op| op.invoked);
    for (op, ends) in events(ops) {
        let at = if ends { op.ended } else { op.invoked };
        if Some(at) == first_final {
            lines.push(json!({"type": "phase", "f": "final", "t": time(at)}));
        }
        let (kind, error) = kind(op, ends);
        let mut line =
            json!({"type": kind, "t": time(at), "p": op.process, "f": op.request.f, "key": op.key});
        match &op.outcome {
            _ if !ends => line["value"] = op.request.value.clone(),
            Outcome::Ok(answer, revision) => (line["value"], line["rev"]) = (answer.clone(), json!(revision)),
            Outcome::Fail(text) if text.starts_with("etcdserver") => {
                line["error"] = json!({"kind": "refused", "text": text})
            }
            Outcome::Fail(_) | Outcome::Info => line["error"] = json!({"kind": error}),
        }
        lines.push(line);
    }
    let header = json!({"v": 1, "seed": 0, "scenario": spec, "system": "reference", "nodes": 0, "clock": "monotonic_ns"});
    let numbered = lines.into_iter().enumerate().map(|(i, mut line)| {
        line["i"] = i.into();
        line["t"] = line["t"].as_u64().unwrap_or(0).into();
        json_text(&line)
    });
    std::iter::once(header.to_string()).chain(numbered).collect()
}

/// Returns an event of another tool. With `repeated`, the value of a completion is its answer, or the argument for these
/// functions. `field` is a place of its own for the answer.
fn event(op: &Op, ends: bool, repeated: Option<&[&str]>, field: Option<&'static str>) -> Fields {
    let (kind, error) = kind(op, ends);
    let mut fields = vec![
        ("process", op.process.into()),
        ("type", kind.into()),
        ("f", op.request.f.into()),
        ("value", op.request.value.clone()),
    ];
    match (op.answer().filter(|_| ends), repeated) {
        (None, _) => {}
        (Some(answer), _) if field.is_some() => fields.extend(field.map(|field| (field, answer.clone()))),
        (Some(Value::Null), Some(repeated)) if repeated.contains(&op.request.f) => {}
        (Some(answer), Some(_)) => fields[3].1 = answer.clone(),
        (Some(answer), None) => fields.push(("result", answer.clone())),
    }
    fields.extend(error.map(|error| ("error", error.into())));
    fields.extend(op.key.as_deref().map(|key| ("key", key_value(key))));
    fields.extend(op.is_final.then(|| ("final", true.into())));
    fields.push(("time", time(if ends { op.ended } else { op.invoked })));
    fields
}

fn call(op: &Op, field: Option<&'static str>) -> Fields {
    let mut fields = event(op, true, None, field);
    fields.extend([("start", time(op.invoked)), ("end", time(op.ended))]);
    fields
}

/// Other tools write a key that is a number as a number.
fn key_value(key: &str) -> Value {
    key.parse().ok().filter(|parsed: &i128| parsed.to_string() == key).map_or_else(|| key.into(), number)
}

fn json_text(value: &Value) -> String {
    let join = |parts: Vec<String>| parts.join(",");
    match (value, integer(value)) {
        (_, Some(integer)) => integer.to_string(),
        (Value::Array(parts), _) => format!("[{}]", join(parts.iter().map(json_text).collect())),
        (Value::Object(fields), _) => {
            let field = |(name, part): (&String, &Value)| format!("{}:{}", json!(name), json_text(part));
            format!("{{{}}}", join(fields.iter().map(field).collect()))
        }
        _ => value.to_string(),
    }
}

fn object(fields: &Fields) -> String {
    let fields: Vec<String> =
        fields.iter().map(|(name, value)| format!("\"{name}\":{}", json_text(value))).collect();
    format!("{{{}}}", fields.join(","))
}

fn edn(value: &Value) -> String {
    let join = |parts: Vec<String>| parts.join(" ");
    match value {
        Value::Null => "nil".to_owned(),
        Value::String(word) if !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase()) => {
            format!(":{word}")
        }
        Value::String(_) if integer(value).is_some() => json_text(value) + "N",
        Value::Array(parts) => format!("[{}]", join(parts.iter().map(edn).collect())),
        Value::Object(fields) => {
            let field = |(name, part): (&String, &Value)| format!("{} {}", edn(&key_value(name)), edn(part));
            format!("{{{}}}", join(fields.iter().map(field).collect()))
        }
        _ => value.to_string(),
    }
}

/// Jepsen's errors are keywords with hyphens.
fn edn_field(name: &str, value: &Value) -> String {
    match value.as_str() {
        Some(word) if name == "error" && !word.contains(' ') => format!(":{}", word.replace('_', "-")),
        _ => edn(value),
    }
}

fn edn_event(fields: &Fields) -> String {
    let fields: Vec<String> =
        fields.iter().map(|(name, value)| format!(":{name} {}", edn_field(name, value))).collect();
    format!("{{{}}}", fields.join(", "))
}

fn printed(fields: &Fields) -> String {
    let columns = fields.iter().filter(|(name, _)| !matches!(*name, "time" | "final"));
    columns.map(|(name, value)| edn_field(name, value)).collect::<Vec<_>>().join("\t")
}

/// Returns text without its quotes, nothing for null, and JSON for other values.
fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) if integer(value).is_none() => text.clone(),
        _ => json_text(value),
    }
}

fn table(names: &[&str], rows: impl Iterator<Item = Fields>, separator: &str) -> Vec<String> {
    let row = |fields: Fields| {
        let column = |wanted: &&str| {
            let text = fields
                .iter()
                .find(|(name, _)| name == wanted)
                .map(|(_, value)| cell(value))
                .unwrap_or_default();
            if text.contains(['"', ',']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
        };
        names.iter().map(column).collect::<Vec<_>>().join(separator)
    };
    std::iter::once(names.join(separator)).chain(rows.map(row)).collect()
}

fn pairs(fields: &Fields) -> String {
    let pair = |(name, value): &(&str, Value)| match cell(value) {
        text if text.contains([' ', '"']) => format!("{name}={}", json!(text)),
        text => format!("{name}={text}"),
    };
    fields.iter().filter(|(_, value)| !value.is_null()).map(pair).collect::<Vec<_>>().join(" ")
}
