//! Reads JSON text without building a tree of values: finds the parts of arrays and the fields of objects.
//!
//! All functions expect valid JSON. For other text they return parts of it, and never panic.

use std::borrow::Cow;

use memchr::{memchr, memchr2, memchr3};

pub(super) const NULL: &str = "null";

/// Iterates over the elements of an array, as text.
#[derive(Clone, Debug)]
pub(crate) struct Parts<'a> {
    rest: &'a str,
}

/// Returns the elements of an array; `None` if the value is not an array.
#[inline]
pub(crate) fn parts(text: &str) -> Option<Parts<'_>> {
    after(text, b'[').map(|rest| Parts { rest })
}

/// Returns the text after its first byte, if that is `first`. Takes less time than `strip_prefix`.
#[inline]
fn after(text: &str, first: u8) -> Option<&str> {
    if text.as_bytes().first() == Some(&first) { text.get(1..) } else { None }
}

/// Returns the three elements of an array; `None` if the value is not an array of three.
#[inline]
pub(crate) fn triple(text: &str) -> Option<[&str; 3]> {
    let mut parts = parts(text)?;
    let triple = [parts.next()?, parts.next()?, parts.next()?];
    parts.next().is_none().then_some(triple)
}

/// Returns the elements of each array of three in an array, in one pass; `None` if the value has another form.
pub(crate) fn triples(text: &str) -> Option<Vec<[&str; 3]>> {
    let mut rest = after(text, b'[')?.trim_ascii_start();
    let mut triples = Vec::new();
    while after(rest, b']').is_none() {
        if let Some((step, later)) = compact_step(rest) {
            triples.push(step);
            rest = later;
            continue;
        }
        let mut parts = Parts { rest: after(rest, b'[')? };
        triples.push([parts.next()?, parts.next()?, parts.next()?]);
        rest = after(parts.rest.trim_ascii_start(), b']')?.trim_ascii_start();
        rest = after(rest, b',').unwrap_or(rest).trim_ascii_start();
    }
    Some(triples)
}

/// Splits off a step such as `["r","x",[1,2]],` or `["w","x",1]`, which has no spaces, escapes or nested values. Nearly all steps are
/// like this, and the general way takes three times as long.
#[inline]
fn compact_step(text: &str) -> Option<([&str; 3], &str)> {
    let bytes = text.as_bytes();
    let after_string = |start: usize| {
        let [b'"', content @ ..] = bytes.get(start..)? else { return None };
        let length = content.iter().position(|byte| matches!(byte, b'"' | b'\\'))?;
        content[length..].starts_with(b"\",").then_some(start + length + 3)
    };
    after(text, b'[')?;
    let key = after_string(1)?;
    let argument = after_string(key)?;
    let length = match &bytes[argument..] {
        [b'[', rest @ ..] => memchr3(b']', b'[', b'"', rest).filter(|at| rest[*at] == b']')? + 2,
        rest => rest.iter().position(|byte| !byte.is_ascii_alphanumeric()).filter(|length| *length > 0)?,
    };
    let end = argument + length;
    let next = match bytes.get(end..end + 3) {
        Some(b"],[") => end + 2,
        _ => (bytes.get(end..) == Some(b"]]")).then_some(end + 1)?,
    };
    Some(([text.get(1..key - 1)?, text.get(key..argument - 1)?, text.get(argument..end)?], text.get(next..)?))
}

/// Returns names and values of an object's fields; `None` if the value is not an object. The names keep their quotes.
pub(crate) fn fields(text: &str) -> Option<impl Iterator<Item = (&str, &str)>> {
    let mut parts = after(text, b'{').map(|rest| Parts { rest })?;
    Some(std::iter::from_fn(move || Some((parts.next()?, parts.next()?))))
}

/// Returns the content of a string; `None` for another value.
#[inline]
pub(crate) fn string(text: &str) -> Option<Cow<'_, str>> {
    let [b'"', .., b'"'] = text.as_bytes() else { return None };
    let quoted = text.get(1..text.len() - 1)?;
    if find_quote_or_escape(quoted.as_bytes()).is_some() {
        serde_json::from_str(text).ok().map(Cow::Owned)
    } else {
        Some(quoted.into())
    }
}

/// Returns the content of a string, and the text of another value.
pub(crate) fn plain(text: &str) -> Cow<'_, str> {
    string(text).unwrap_or(Cow::Borrowed(text))
}

pub(super) fn short(value: &str) -> String {
    const CHARS_MAX: usize = 60;
    match value.char_indices().nth(CHARS_MAX) {
        Some((at, _)) => format!("{}...", &value[..at]),
        None => value.to_owned(),
    }
}

/// Keeps only both ends of a sentence that quotes a huge value.
pub(crate) fn cut_middle(text: &mut String) {
    const END_CHARS: usize = 1500;
    let from = text.char_indices().nth(END_CHARS).map(|(at, _)| at);
    let to = text.char_indices().nth_back(END_CHARS).map(|(at, _)| at);
    if let Some((from, to)) = from.zip(to).filter(|(from, to)| from + END_CHARS < *to) {
        *text = format!("{} [{} bytes left out] {}", &text[..from], to - from, &text[to..]);
    }
}

/// Returns the position of the first byte that `stops`. Tests many bytes at once, so it pays off for long distances.
#[inline]
pub(super) fn find(bytes: &[u8], stops: impl Fn(u8) -> bool) -> Option<usize> {
    const AT_ONCE: usize = 16;
    // Without a branch for each byte, the compiler uses vector instructions.
    let is_free = |block: &&[u8; AT_ONCE]| !block.iter().fold(false, |found, byte| found | stops(*byte));
    let free = AT_ONCE * bytes.as_chunks().0.iter().take_while(is_free).count();
    bytes[free..].iter().position(|byte| stops(*byte)).map(|at| free + at)
}

impl<'a> Parts<'a> {
    /// Iterates over the rest of an array, from the start of an element on.
    pub(crate) fn of_rest(rest: &'a str) -> Parts<'a> {
        Parts { rest }
    }
}

impl<'a> Iterator for Parts<'a> {
    type Item = &'a str;

    #[inline(always)]
    fn next(&mut self) -> Option<&'a str> {
        let bytes = self.rest.as_bytes();
        let start =
            bytes.iter().position(|byte| !matches!(byte, b',' | b':' | b' ' | b'\t' | b'\r' | b'\n'))?;
        if matches!(bytes[start], b']' | b'}') {
            return None;
        }
        let (part, rest) = self.rest.split_at_checked(start + length(&bytes[start..]))?;
        self.rest = rest;
        part.get(start..)
    }
}

/// Returns the length of the value at the start of `bytes`.
#[inline(always)]
fn length(bytes: &[u8]) -> usize {
    match bytes.first() {
        Some(b'"') => string_length(bytes),
        Some(b'[' | b'{') => nested_length(bytes),
        _ => {
            let ends = |byte: &u8| matches!(byte, b',' | b':' | b']' | b'}' | b' ' | b'\t' | b'\r' | b'\n');
            bytes.iter().position(ends).unwrap_or(bytes.len())
        }
    }
}

/// Returns the length of the array or object at the start of `bytes`.
fn nested_length(bytes: &[u8]) -> usize {
    // Most long arrays hold only numbers.
    if bytes[0] == b'['
        && bytes.get(1).is_some_and(u8::is_ascii_digit)
        && let Some(end) = memchr(b']', bytes)
        && memchr3(b'"', b'[', b'{', &bytes[1..end]).is_none()
    {
        return end + 1;
    }
    let (mut at, mut depth) = (1, 1_usize);
    // `[` and `{`, like `]` and `}`, differ only in one bit.
    while let Some(found) = find(&bytes[at..], |byte| byte == b'"' || matches!(byte | 0x20, b'{' | b'}')) {
        at += found;
        match bytes[at] {
            b'"' => {
                at += string_length(&bytes[at..]);
                continue;
            }
            b'[' | b'{' => depth += 1,
            _ if depth == 1 => return at + 1,
            _ => depth -= 1,
        }
        at += 1;
    }
    bytes.len()
}

/// Returns the length of the string at the start of `bytes`, with its quotes.
#[inline]
fn string_length(bytes: &[u8]) -> usize {
    let mut at = 1;
    while let Some(found) = bytes.get(at..).and_then(find_quote_or_escape) {
        at += found;
        if bytes[at] == b'"' {
            return at + 1;
        }
        // Skip the escaped character, which may be a quote.
        at += 2;
    }
    bytes.len()
}

#[inline]
fn find_quote_or_escape(bytes: &[u8]) -> Option<usize> {
    /// Most strings are names and keys, which end before a vector search pays off.
    const SHORT_BYTES: usize = 12;
    let (start, rest) = bytes.split_at(bytes.len().min(SHORT_BYTES));
    match start.iter().position(|byte| matches!(byte, b'"' | b'\\')) {
        None if !rest.is_empty() => memchr2(b'"', b'\\', rest).map(|at| SHORT_BYTES + at),
        found => found,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn parts_and_fields_are_found_in_any_layout() {
        let value = json!([1, "a,]\"\\", [2, ["x"]], {"b": [1], "c\"": null}, -2.5, true]);
        for text in [value.to_string(), serde_json::to_string_pretty(&value).expect("text")] {
            let found: Vec<serde_json::Value> = parts(&text)
                .expect("an array")
                .map(|part| serde_json::from_str(part).expect("JSON"))
                .collect();
            assert_eq!(json!(found), value);
        }
        let object = r#"{"a": [1, 2], "b":"}" }"#;
        let found: Vec<_> = fields(object).expect("an object").collect();
        assert_eq!(found, [("\"a\"", "[1, 2]"), ("\"b\"", "\"}\"")]);
        assert_eq!((parts("[]").map(Iterator::count), parts("1").map(Iterator::count)), (Some(0), None));
        assert_eq!(triple("[1,[2],3]"), Some(["1", "[2]", "3"]));
        assert_eq!(triple("[1,2]"), None);
        assert_eq!(triple("[1,2,3,4]"), None);
    }

    #[test]
    fn triples_are_found_in_one_pass() {
        for text in
            [r#"[["r",5,[1,[2]]],["w","]",{"a":1}]]"#, "[ [\"r\", 5, [1, [2]]], [\"w\", \"]\", {\"a\":1}] ]"]
        {
            let found: Vec<_> =
                parts(text).expect("an array").map(|part| triple(part).expect("three")).collect();
            assert_eq!(triples(text), Some(found), "{text}");
        }
        assert_eq!(triples("[]"), Some(vec![]));
        for other in ["[1]", "[[1,2]]", "[[1,2,3,4]]", "{}", "[[1,2,3],4]", "[[1,2,3"] {
            assert_eq!(triples(other), None, "{other}");
        }
    }

    #[test]
    fn strings_lose_their_quotes_and_escapes() {
        assert_eq!(
            (plain("\"a\""), plain(r#""\u00e4\"""#), plain("[1]")),
            ("a".into(), "ä\"".into(), "[1]".into())
        );
        assert_eq!(string("7"), None);
    }

    proptest! {
        #[test]
        fn any_text_causes_no_panic(text in "[\\[{\"\\\\a1 ,:ä\\]}]{0,40}") {
            parts(&text).into_iter().flatten().for_each(|part| assert!(triple(part).is_none_or(|triple| triple.len() == 3)));
            fields(&text).into_iter().flatten().for_each(|(name, _)| assert!(plain(name).len() <= name.len()));
        }
    }
}
