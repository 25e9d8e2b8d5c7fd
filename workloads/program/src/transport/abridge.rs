//! Shortens a long message for the journal. Its type and its short fields stay, so that its size hides nothing from a search or a reader.

use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// A field of up to this length stays whole.
const SHORT_BYTES: usize = 64;
/// The bytes of a long field that stay at its start. The rest of its room goes to its end, which has the latest entries of a log.
const HEAD_BYTES: usize = 24;
/// The least that a field needs beside its name and its text: quotes, separators and the ellipsis.
const FRAME_BYTES: usize = 16;

type Fields<'a> = BTreeMap<&'a str, &'a RawValue>;

/// Returns a message of at most `room` bytes in which each long field of the body is a string with its start and its end; `None` if the
/// line is no message, or has too many fields for that.
pub(super) fn abridged(line: &[u8], room: usize) -> Option<String> {
    let envelope: Fields<'_> = serde_json::from_slice(line).ok()?;
    let body: Fields<'_> = serde_json::from_str(envelope.get("body")?.get()).ok()?;
    let ends = ["src", "dest"].map(|name| envelope.get(name).map_or("null", |end| end.get()));
    let is_long = |value: &&RawValue| value.get().len() > SHORT_BYTES;
    let size = |(name, value): (&&str, &&RawValue)| {
        name.len() + FRAME_BYTES + if is_long(value) { 0 } else { value.get().len() }
    };
    let fixed = body.iter().map(size).sum::<usize>() + ends.concat().len() + 2 * FRAME_BYTES;
    let share = room.checked_sub(fixed)? / body.values().filter(|value| is_long(value)).count().max(1);
    let field = |(name, value): (&&str, &&RawValue)| {
        let text = if is_long(value) && value.get().len() > share {
            ends_of(value.get(), share)
        } else {
            value.get().to_owned()
        };
        format!("{}:{text}", Value::from(*name))
    };
    let fields: Vec<String> = body.iter().map(field).collect();
    let message = format!(r#"{{"src":{},"dest":{},"body":{{{}}}}}"#, ends[0], ends[1], fields.join(","));
    (message.len() <= room).then_some(message)
}

/// A string of JSON with about so many bytes of a longer text. Quotes and backslashes would double in it, so they are left out.
fn ends_of(text: &str, bytes: usize) -> String {
    let head = HEAD_BYTES.min(bytes / 2);
    let text = text.as_bytes();
    let [start, end] = [&text[..head], &text[text.len() - (bytes - head)..]].map(String::from_utf8_lossy);
    Value::from(format!("{start}...{end}").replace(['"', '\\', char::REPLACEMENT_CHARACTER], "")).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn type_and_short_fields_stay_beside_the_ends_of_long_ones() {
        let log: Vec<Value> = (0..500).map(|op| json!({"op": op, "value": "é"})).collect();
        let line =
            json!({"src": "n1", "dest": "n2", "body": {"log": log, "state": log, "type": "vote", "view": 7}})
                .to_string();
        let short = abridged(line.as_bytes(), 1024).unwrap();
        let body = &serde_json::from_str::<Value>(&short).unwrap()["body"];
        assert!(short.len() <= 1024 && body["type"] == "vote" && body["view"] == 7, "{short}");
        assert!(
            body["log"]
                .as_str()
                .is_some_and(|log| log.starts_with("[{op:0,") && log.ends_with("{op:499,value:é}]")),
            "{short}"
        );
        assert_eq!(abridged(line.as_bytes(), 50), None);
        assert_eq!(abridged(b"\"no message\"", 1024), None);
    }
}
