//! Results hold text from the store under test: values, errors and log lines. Every report escapes all of it first.

pub use secrets::inert_line as line;
pub(super) use secrets::without_commands;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The only field whose line breaks are ours: the witness of an anomaly.
const LINES: &str = "text";

/// A copy in which no string can control a terminal, break a file, or be a command to a CI runner.
pub fn inert<T: Serialize + DeserializeOwned + Clone>(results: &T) -> T {
    // Only a path that is no Unicode, or a number that is not finite, has no JSON. `results.json` has neither.
    let copy = serde_json::to_value(results).and_then(|value| serde_json::from_value(escaped(value)));
    copy.unwrap_or_else(|_| results.clone())
}

fn escaped(value: Value) -> Value {
    match value {
        Value::String(text) => line(&text).into(),
        Value::Array(all) => all.into_iter().map(escaped).collect(),
        Value::Object(fields) => {
            let field = |(name, value): (String, Value)| match value {
                Value::String(text) if name == LINES => {
                    (name, text.split('\n').map(line).collect::<Vec<_>>().join("\n").into())
                }
                value => (line(&name), escaped(value)),
            };
            fields.into_iter().map(field).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => value,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::Anomaly;

    #[test]
    fn witness_keeps_its_lines_and_nothing_else_acts() {
        let text = "a\x1b[2J\n ::error::b ##[group]".to_owned();
        let shown = inert(&Anomaly { sentence: text.clone(), text, ..Anomaly::default() });
        assert_eq!(shown.sentence, r"a\u{1b}[2J\n ::error::b ##\[group]");
        assert_eq!(shown.text, "a\\u{1b}[2J\n \\::error::b ##\\[group]");
    }
}
