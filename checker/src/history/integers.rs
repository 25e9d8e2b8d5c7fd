//! Keeps integers beyond 64 bits apart. A JSON parser rounds them to floating-point numbers, so they become strings of
//! digits before it sees them.

use std::borrow::Cow;

use serde::de::DeserializeOwned;

/// Number of digits of the shortest such integer, which is negative.
const DIGITS_MIN: usize = 19;

/// Parses JSON without rounding any integer.
pub(super) fn parse<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    serde_json::from_str(&quote_huge(text))
}

/// Returns whether a text is an integer in the only form that JSON has for it.
pub(crate) fn is_integer(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    text == "0"
        || digits.starts_with(|first| first != '0') && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Puts each integer beyond 64 bits of a JSON text in quotes.
pub(super) fn quote_huge(text: &str) -> Cow<'_, str> {
    let bytes = text.as_bytes();
    if !has_many_digits(bytes) {
        return text.into();
    }
    let (mut quoted, mut copied, mut at, mut in_string) = (String::new(), 0, 0, false);
    while at < bytes.len() {
        let mut length = 1;
        match bytes[at] {
            b'"' => in_string = !in_string,
            b'\\' => length = 2,
            b'-' | b'0'..=b'9' if !in_string => {
                let is_part = |byte: &&u8| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E');
                length = bytes[at..].iter().take_while(is_part).count();
                let number = &text[at..at + length];
                if is_integer(number) && number.parse::<i64>().is_err() && number.parse::<u64>().is_err() {
                    quoted.extend([&text[copied..at], "\"", number, "\""]);
                    copied = at + length;
                }
            }
            _ => {}
        }
        at += length;
    }
    if copied == 0 { text.into() } else { (quoted + &text[copied..]).into() }
}

/// Returns whether there are [`DIGITS_MIN`] digits in a row. Looks at few bytes, since each value of a history passes here.
fn has_many_digits(bytes: &[u8]) -> bool {
    let mut from = 0;
    while let Some(window) = bytes.get(from..from + DIGITS_MIN) {
        match window.iter().rposition(|byte| !byte.is_ascii_digit()) {
            Some(last) => from += last + 1,
            None => return true,
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_huge_integers_are_quoted() {
        let want = r#"{"\"":["18446744073709551616",1,"-9223372036854775809"]}"#;
        assert_eq!(quote_huge(r#"{"\"":[18446744073709551616,1,-9223372036854775809]}"#), want);
        for text in [
            "[18446744073709551615,-9223372036854775808]",
            r#""a\" 18446744073709551616""#,
            "[0.18446744073709551616,18446744073709551616e3]",
        ] {
            assert_eq!(quote_huge(text), text);
        }
    }
}
