//! The `name=value` pairs of log lines, as Go's loggers write them.

use serde_json::{Map, Value};

use super::super::numbers;
use super::record::content;

/// Returns the fields of a line of pairs; `None` if it has other parts.
pub(super) fn fields(line: &str) -> Option<Map<String, Value>> {
    let pairs = pairs(line)?;
    let field = |(name, text): (&str, &str)| (name.to_owned(), unquoted(content(text, name)));
    (!pairs.is_empty()).then(|| pairs.into_iter().map(field).collect())
}

/// Only values with spaces are in quotes, also lists and objects.
fn unquoted(value: Value) -> Value {
    let list = value.as_str().filter(|text| text.starts_with(['[', '{']));
    list.and_then(|text| numbers::parse(text).ok()).unwrap_or(value)
}

/// Returns the names and values of a line; `None` if it has other parts. Values with spaces are in quotes, and keep them.
fn pairs(line: &str) -> Option<Vec<(&str, &str)>> {
    let (mut rest, mut pairs) = (line.trim(), Vec::new());
    while !rest.is_empty() {
        let (name, after) = rest.split_once('=')?;
        let mut is_escaped = false;
        let ends = |letter: char| {
            let ends = letter == '"' && !is_escaped;
            is_escaped = letter == '\\' && !is_escaped;
            ends
        };
        let end = match after.strip_prefix('"') {
            Some(quoted) => quoted.find(ends)? + 2,
            None => after.find(char::is_whitespace).unwrap_or(after.len()),
        };
        let is_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '-' | '.' | '@');
        if name.is_empty() || !name.chars().all(is_name) {
            return None;
        }
        pairs.push((name, &after[..end]));
        rest = after[end..].trim_start();
    }
    Some(pairs)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pairs_become_json() {
        let line =
            "level=INFO msg=invoke client=1 op=put key=k1 value=\"a \\\"b\\\"\" found=\"[\\\"c\\\", 1]\"";
        let want = json!({"level": "INFO", "msg": "invoke", "client": 1, "op": "put", "key": "k1", "value": "a \"b\"",
            "found": ["c", 1]});
        assert_eq!(fields(line).map(Value::Object), Some(want));
        assert!(
            ["client=1\tnonsense", "w 1 5", "a{b=1, c=2}", ""].iter().all(|other| fields(other).is_none())
        );
    }
}
