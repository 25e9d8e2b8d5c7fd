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

/// Returns a message of at most `room` bytes in which each long list or text is a string with its start and its end; `None` if the
/// line is no message, or has too many fields for that.
pub(super) fn abridged(line: &[u8], room: usize) -> Option<String> {
    let envelope: Fields<'_> = serde_json::from_slice(line).ok()?;
    let [src, dest] = ["src", "dest"].map(|name| envelope.get(name).map_or("null", |end| end.get()));
    let room_of_body = room.checked_sub(src.len() + dest.len() + 2 * FRAME_BYTES)?;
    let body = abridged_object(envelope.get("body")?.get(), room_of_body)?;
    Some(format!(r#"{{"src":{src},"dest":{dest},"body":{body}}}"#))
}

/// The long fields get equal shares of the room that the short ones leave.
fn abridged_object(text: &str, room: usize) -> Option<String> {
    let fields: Fields<'_> = serde_json::from_str(text).ok()?;
    let is_long = |value: &&RawValue| value.get().len() > SHORT_BYTES;
    let size = |(name, value): (&&str, &&RawValue)| {
        name.len() + FRAME_BYTES + if is_long(value) { 0 } else { value.get().len() }
    };
    let fixed = fields.iter().map(size).sum::<usize>();
    let share = room.checked_sub(fixed)? / fields.values().filter(|value| is_long(value)).count().max(1);
    let field = |(name, value): (&&str, &&RawValue)| {
        let text = if is_long(value) && value.get().len() > share {
            abridged_object(value.get(), share).unwrap_or_else(|| ends_of(value.get(), share))
        } else {
            value.get().to_owned()
        };
        format!("{}:{text}", Value::from(*name))
    };
    let object = format!("{{{}}}", fields.iter().map(field).collect::<Vec<_>>().join(","));
    (object.len() <= room).then_some(object)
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
        let wrapped = json!({"body": {"type": "raft", "message": {"log": log, "type": "vote"}}}).to_string();
        let short: Value = serde_json::from_str(&abridged(wrapped.as_bytes(), 1024).unwrap()).unwrap();
        assert_eq!(short["body"]["message"]["type"], "vote");
        assert_eq!(abridged(line.as_bytes(), 50), None);
        assert_eq!(abridged(b"\"no message\"", 1024), None);
    }
}
