//! Numbers that a [`serde_json::Value`] would round or spell differently, so that different ids would look equal, and a store
//! would get a cursor that it never gave out. In a value they are objects instead: `{"$integer":"18446744073709551617"}` for
//! an integer beyond 64 bits, and `{"$number":"0.1250"}` for any other.

use serde_json::Number;
use serde_json::value::RawValue;
use std::borrow::Cow;

const INTEGER: &str = r#"{"$integer":""#;
const NUMBER: &str = r#"{"$number":""#;
const CLOSE: &str = r#""}"#;

/// Replaces each such number in JSON text by its object.
pub(crate) fn wrap(text: &str) -> Cow<'_, str> {
    let bytes = text.as_bytes();
    let mut wrapped = String::new();
    let mut copied = 0;
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        let length = match byte {
            b'"' => string_length(&bytes[at..]),
            b'-' | b'0'..=b'9' => bytes[at..].iter().take_while(|byte| is_part_of_number(**byte)).count(),
            _ => 1,
        };
        if matches!(byte, b'-' | b'0'..=b'9')
            && let Some(open) = opening(&text[at..at + length])
        {
            wrapped.extend([&text[copied..at], open, &text[at..at + length], CLOSE]);
            copied = at + length;
        }
        at += length;
    }
    if copied == 0 { text.into() } else { (wrapped + &text[copied..]).into() }
}

/// The reverse of [`wrap`], for the text that `serde_json` writes.
pub(crate) fn unwrap(text: String) -> String {
    [INTEGER, NUMBER].into_iter().fold(text, |text, open| {
        if !text.contains(open) {
            return text;
        }
        let mut pieces = text.split(open);
        let mut plain = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            match piece.split_once(CLOSE).filter(|(number, _)| opening(number) == Some(open)) {
                Some((number, rest)) => plain.extend([number, rest]),
                None => plain.extend([open, piece]),
            }
        }
        plain
    })
}

fn is_part_of_number(byte: u8) -> bool {
    matches!(byte, b'0'..=b'9' | b'+' | b'-' | b'.' | b'e' | b'E')
}

/// The start of the object for a number; `None` if it needs none, or is no number of JSON.
fn opening(number: &str) -> Option<&'static str> {
    if number.parse::<u64>().is_ok()
        || number.parse::<i64>().is_ok()
        || !number.bytes().all(is_part_of_number)
        || serde_json::from_str::<&RawValue>(number).is_err()
    {
        return None;
    }
    if !number.contains(['.', 'e', 'E']) {
        return Some(INTEGER);
    }
    let parsed = serde_json::from_str::<Number>(number).ok();
    parsed.is_none_or(|parsed| parsed.to_string() != number).then_some(NUMBER)
}

/// The integer that a number such as `7.00` stands for.
pub(crate) fn whole(number: &str) -> Option<i64> {
    number.trim_end_matches('0').strip_suffix('.')?.parse().ok()
}

/// The length of the string at the start of `bytes`, with its quotes.
fn string_length(bytes: &[u8]) -> usize {
    let mut at = 1;
    while let Some(byte) = bytes.get(at).filter(|byte| **byte != b'"') {
        at += if *byte == b'\\' { 2 } else { 1 };
    }
    at + 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn numbers_survive_parsing_and_writing() {
        for text in [
            "18446744073709551617",
            r#"{"a":[-9223372036854775809,1,340282366920938463463374607431768211457]}"#,
            "[18446744073709551615,-9223372036854775808,0.5]",
            r#"["18446744073709551617","é\" 18446744073709551617"]"#,
            r#"{"$integer":"7"}"#,
            r#"{"$number":"1,2.00000000000000000001"}"#,
            "[1798630270.1215363,0.10000000000000001,-1798630270.123456789012,1e400,1e-400]",
            "[1700000000.00000000000000000000,1.50,1e-07,1E3]",
        ] {
            let value: Value = serde_json::from_str(&wrap(text)).unwrap();
            assert_eq!(unwrap(value.to_string()), text);
        }
        let exact = "[1798630270.1215363,1.5,5.0]";
        assert_eq!(wrap(exact), exact, "a history shows these as numbers");
    }
}
