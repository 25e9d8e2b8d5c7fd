//! Integers beyond 64 bits. A [`serde_json::Value`] rounds them, so that different ids would look equal. In a value they are
//! objects instead, such as `{"$integer":"18446744073709551617"}`.

use std::borrow::Cow;

const OPEN: &str = r#"{"$integer":""#;
const CLOSE: &str = r#""}"#;
/// Every integer with fewer digits has 64 bits.
const DIGITS_MIN: usize = 19;

/// Replaces each such integer in valid JSON text by its object.
pub(crate) fn wrap(text: &str) -> Cow<'_, str> {
    let bytes = text.as_bytes();
    let (mut wrapped, mut copied, mut at) = (String::new(), 0, 0);
    while let Some(byte) = bytes.get(at) {
        let length = match byte {
            b'"' => string_length(&bytes[at..]),
            b'-' | b'0'..=b'9' => {
                bytes[at..].iter().take_while(|byte| b"0123456789+-.eE".contains(byte)).count()
            }
            _ => 1,
        };
        if *byte != b'"' && length >= DIGITS_MIN && is_wide(&text[at..at + length]) {
            wrapped.extend([&text[copied..at], OPEN, &text[at..at + length], CLOSE]);
            copied = at + length;
        }
        at += length;
    }
    if copied == 0 { text.into() } else { (wrapped + &text[copied..]).into() }
}

/// The reverse of [`wrap`], for the text that `serde_json` writes.
pub(crate) fn unwrap(text: String) -> String {
    if !text.contains(OPEN) {
        return text;
    }
    let mut pieces = text.split(OPEN);
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        match piece.split_once(CLOSE).filter(|(number, _)| is_wide(number)) {
            Some((number, rest)) => plain.extend([number, rest]),
            None => plain.extend([OPEN, piece]),
        }
    }
    plain
}

fn is_wide(number: &str) -> bool {
    let digits = number.strip_prefix('-').unwrap_or(number);
    digits.len() >= DIGITS_MIN
        && digits.bytes().all(|byte| byte.is_ascii_digit())
        && number.parse::<u64>().is_err()
        && number.parse::<i64>().is_err()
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
        ] {
            let value: Value = serde_json::from_str(&wrap(text)).unwrap();
            assert_eq!(unwrap(value.to_string()), text);
        }
        assert_eq!(wrap("[0.12345678901234567890123]"), "[0.12345678901234567890123]");
    }
}
