//! Numbers that a [`serde_json::Value`] would round, so that different ids would look equal, and a store would get a cursor
//! that it never gave out. In a value they are objects instead: `{"$integer":"18446744073709551617"}` for an integer beyond
//! 64 bits, and `{"$number":"0.12345678901234567890"}` for any other.

use serde_json::value::RawValue;
use std::borrow::Cow;

const INTEGER: &str = r#"{"$integer":""#;
const NUMBER: &str = r#"{"$number":""#;
const CLOSE: &str = r#""}"#;
/// A shorter number without an exponent keeps its value.
const LENGTH_MIN: usize = 16;

/// Replaces each such number in JSON text by its object.
pub(crate) fn wrap(text: &str) -> Cow<'_, str> {
    let bytes = text.as_bytes();
    let (mut wrapped, mut copied, mut at) = (String::new(), 0, 0);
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
    if number.len() < LENGTH_MIN && !number.contains(['e', 'E'])
        || number.parse::<u64>().is_ok()
        || number.parse::<i64>().is_ok()
        || !number.bytes().all(is_part_of_number)
        || serde_json::from_str::<&RawValue>(number).is_err()
    {
        return None;
    }
    if !number.contains(['.', 'e', 'E']) {
        return Some(INTEGER);
    }
    let rounded: f64 = number.parse().ok()?;
    (!rounded.is_finite() || digits(&format!("{rounded:e}")) != digits(number)).then_some(NUMBER)
}

/// The significant digits of a number.
fn digits(number: &str) -> String {
    let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
    mantissa.replace(['-', '.'], "").trim_matches('0').to_owned()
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
        ] {
            let value: Value = serde_json::from_str(&wrap(text)).unwrap();
            assert_eq!(unwrap(value.to_string()), text);
        }
        let exact = "[1798630270.1215363,1.50000000000000000000,1e-07,5.0]";
        assert_eq!(wrap(exact), exact, "a history shows these as numbers");
    }
}
