//! Parses requests in scripts. They are one line of YAML, with text instead of protobuf's base64.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value, json};

const BYTES: &[&str] = &["key", "range_end", "value"];

/// Converts a request to protobuf's JSON format.
///
/// In a list, `{times: 3, of: x%}` stands for `x1`, `x2`, `x3`; in a field with bytes, for their concatenation.
///
/// # Errors
/// If the text is not valid YAML.
pub(crate) fn parse(text: &str) -> Result<Value, String> {
    let value: Value = serde_yaml_ng::from_str(text).map_err(|error| format!("{text}: {error}"))?;
    Ok(encoded(value))
}

/// Encodes bytes as base64, and expands repetitions.
fn encoded(value: Value) -> Value {
    match value {
        Value::Null => json!({}),
        Value::Object(fields) => {
            let field = |(name, value): (String, Value)| {
                let value = if BYTES.contains(&name.as_str()) {
                    BASE64_STANDARD.encode(bytes(value)).into()
                } else {
                    encoded(value)
                };
                (name, value)
            };
            Value::Object(fields.into_iter().map(field).collect())
        }
        Value::Array(items) => Value::Array(items.into_iter().flat_map(written_out).map(encoded).collect()),
        plain => plain,
    }
}

fn bytes(value: Value) -> String {
    match value {
        Value::String(text) => text,
        Value::Object(fields) => match repeated(Some(&fields)).expect("a repetition") {
            // Some values have millions of bytes.
            (times, Value::String(text)) if !text.contains('%') => text.repeat(times as usize),
            (times, of) => (1..=times).map(|number| bytes(numbered(of, number))).collect(),
        },
        Value::Number(number) => number.to_string(),
        other => panic!("{other} is no text"),
    }
}

fn written_out(value: Value) -> Vec<Value> {
    match repeated(value.as_object()) {
        Some((times, of)) => (1..=times).map(|number| numbered(of, number)).collect(),
        None => vec![value],
    }
}

fn repeated(fields: Option<&Map<String, Value>>) -> Option<(u64, &Value)> {
    let fields = fields?;
    Some((fields.get("times")?.as_u64()?, fields.get("of")?))
}

fn numbered(value: &Value, number: u64) -> Value {
    match value {
        Value::String(text) => text.replace('%', &number.to_string()).into(),
        Value::Array(items) => items.iter().map(|item| numbered(item, number)).collect(),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, field)| (name.clone(), numbered(field, number)));
            Value::Object(fields.collect())
        }
        plain => plain.clone(),
    }
}

#[test]
fn requests_are_written_out() {
    for (text, want) in [
        ("{}", json!({})),
        ("{key: a, value: 1, lease: -5}", json!({"key": "YQ==", "value": "MQ==", "lease": -5})),
        (r#"{key: "\0", serializable: true}"#, json!({"key": "AA==", "serializable": true})),
        ("{value: {times: 3, of: x}}", json!({"value": "eHh4"})),
        (
            "{success: [{times: 2, of: {request_put: {key: k%}}}, {}]}",
            json!({"success": [{"request_put": {"key": "azE="}}, {"request_put": {"key": "azI="}}, {}]}),
        ),
    ] {
        assert_eq!(parse(text), Ok(want), "{text}");
    }
    assert!(parse("{key: [}").is_err());
}
