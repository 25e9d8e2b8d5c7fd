//! Objects as programs print them: Java's `Call{client=0, op=READ}`, Python's `Call(client=0, op='read')`, and Rust's
//! `Call { client: 0, op: Read }`.

use serde_json::{Map, Value};

use super::field_names::holds_data;
use super::table::value;

/// Returns the fields of a printed object; `None` for another text.
pub(super) fn fields(line: &str) -> Option<Map<String, Value>> {
    let line = line.trim().trim_end_matches([',', ';']);
    let at = line.find(|letter: char| !letter.is_alphanumeric() && !matches!(letter, '_' | '.'))?;
    let (name, rest) = line.split_at(at);
    let rest = rest.trim_start();
    let end = match rest.chars().next()? {
        '{' => '}',
        '(' => ')',
        '[' => ']',
        _ => return None,
    };
    let inner = rest[1..].strip_suffix(end).filter(|_| name.starts_with(char::is_alphabetic))?;
    let field = |part: &str| {
        let (name, text) = part.split_once(['=', ':'])?;
        let name = name.trim();
        (!name.is_empty() && !name.contains([' ', '"'])).then(|| (name.to_owned(), content(text, name)))
    };
    parts(inner).into_iter().map(field).collect()
}

/// Converts the value of a field. Strings may be in single quotes, and Rust prints `Some(7)` and `Ok(())`.
pub(super) fn content(text: &str, name: &str) -> Value {
    let text = text.trim();
    for variant in ["Some(", "Ok("] {
        if let Some(inner) = text.strip_prefix(variant).and_then(|rest| rest.strip_suffix(')')) {
            return if inner == "()" { "ok".into() } else { content(inner, name) };
        }
    }
    let single = text.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    single.map_or_else(|| value(text, holds_data(name)), Value::from)
}

/// Splits a text at the commas outside of quotes and brackets.
fn parts(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut start = 0;
    let mut depth = 0_usize;
    let mut quote = None;
    for (at, letter) in text.char_indices() {
        match letter {
            _ if quote.is_some() => quote = quote.filter(|quote| *quote != letter),
            '"' | '\'' => quote = Some(letter),
            '[' | '{' | '(' => depth += 1,
            ']' | '}' | ')' => depth = depth.saturating_sub(1),
            ',' if depth == 0 => {
                parts.push(&text[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    parts.push(&text[start..]);
    parts.retain(|part| !part.trim().is_empty());
    parts
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn printed_objects_become_json() {
        let want = json!({"client": 0, "op": "read", "key": "x, y", "result": [1, 2]});
        for line in [
            "Call{client=0, op=read, key='x, y', result=[1, 2]}",
            "com.example.Call[client=0, op=read, key=\"x, y\", result=[1, 2]]",
            "Call(client=0, op='read', key='x, y', result=[1, 2])",
            "Call { client: 0, op: read, key: \"x, y\", result: Ok(Some([1, 2])) },",
        ] {
            assert_eq!(fields(line).map(Value::Object).as_ref(), Some(&want), "{line}");
        }
        for other in ["{:type :ok}", "client=0 op=read", "write(x, 1)", "w 1 5", "[a=1]", "", "a{"] {
            assert_eq!(fields(other), None, "{other}");
        }
    }
}
