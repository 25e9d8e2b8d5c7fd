//! JSON pointers (RFC 6901) with two more steps for lists: `*` takes every item, and `NAME=VALUE` the first with such a field.

use super::message::{Encoding, Field, Pieces};
use crate::error::Error;
use crate::template::{Part, Template};
use serde_json::Value;

#[derive(Debug, Default)]
pub(super) struct Pointer(pub Pieces);

impl Pointer {
    pub(super) fn new(Template(parts): &Template) -> Result<Pointer, Error> {
        if parts.first().is_some_and(|first| !matches!(first, Part::Text(text) if text.starts_with('/'))) {
            return Err(Error::setting(
                "`result` is a JSON pointer such as \"/value\", or \"\" for the whole answer",
            ));
        }
        let mut pieces = Pieces::default();
        // Only integers and the service's own ids get here.
        parts.iter().for_each(|part| pieces.push(part, Encoding::Plain));
        Ok(Pointer(pieces))
    }

    pub(super) fn text<'a>(&self, field: &impl Fn(usize) -> Field<'a>) -> String {
        let mut text = Vec::new();
        self.0.write(field, &mut text);
        String::from_utf8_lossy(&text).into_owned()
    }
}

pub(super) fn find(value: &Value, pointer: &str) -> Option<Value> {
    let Some(rest) = pointer.strip_prefix('/') else { return Some(value.clone()) };
    let (step, rest) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let step = step.replace("~1", "/").replace("~0", "~");
    match (value, &*step) {
        (Value::Array(items), "*") => items.iter().map(|item| find(item, rest)).collect(),
        // Go writes an empty list as null.
        (Value::Null, "*") => Some(Value::Array(Vec::new())),
        (Value::Array(items), _) => match step.split_once('=') {
            Some((name, wanted)) => {
                let is_wanted =
                    |field: &Value| field.as_str().map_or_else(|| field.to_string(), str::to_owned) == wanted;
                find(items.iter().find(|item| item.get(name).is_some_and(is_wanted))?, rest)
            }
            None => find(items.get(step.parse::<usize>().ok()?)?, rest),
        },
        _ => find(value.get(&step)?, rest),
    }
}

/// Services return integers as `"7"`, `7.0` and `"7.00"` too.
pub(super) fn as_written(value: Value) -> Value {
    let text = match value {
        Value::Array(items) => return items.into_iter().map(as_written).collect(),
        Value::String(ref text) => text.clone(),
        Value::Number(ref number) if number.is_f64() => number.to_string(),
        _ => return value,
    };
    let whole = text.split_once('.').filter(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0'));
    integer(whole.map_or(&text, |(whole, _)| whole)).map_or(value, Value::from)
}

/// `None` also for `07` and `+7`, which would not be written back as they were.
pub(super) fn integer(text: &str) -> Option<i64> {
    text.parse().ok().filter(|number: &i64| number.to_string() == text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn steps_select_fields_and_items() {
        let answer = json!({ "a/b": null, "rows": [{ "id": 7, "n": "20.00" }, { "id": "x", "n": 3.0 }] });
        for (pointer, expected) in [
            ("/rows/*/n", Some(json!([20, 3]))),
            ("/rows/id=7/n", Some(json!(20))),
            ("/rows/id=x/n", Some(json!(3))),
            ("/rows/1/id", Some(json!("x"))),
            ("/a~1b/*/n", Some(json!([]))),
            ("/rows/id=8/n", None),
            ("/rows/*/m", None),
        ] {
            assert_eq!(find(&answer, pointer).map(as_written), expected, "{pointer}");
        }
    }
}
