//! Keeps numbers as they were written. A JSON parser rounds integers beyond 64 bits and long fractions, so they become
//! strings before it sees them.

use std::borrow::Cow;

use serde::de::DeserializeOwned;

/// Numbers with fewer digits survive the conversion to floating point.
const DIGITS_MIN: usize = 16;
/// Maximum number of zeros that replace an exponent.
const ZEROS_MAX: i64 = 400;

/// Parses JSON without rounding any number.
pub(super) fn parse<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    serde_json::from_str(&quote_inexact(text))
}

/// Returns whether a text is an integer in the only form that JSON has for it.
pub(crate) fn is_integer(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    text == "0"
        || digits.starts_with(|first| first != '0') && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns one text for all ways to write a decimal number, if floating point would change the number.
pub(super) fn exact_text(number: &str) -> Option<String> {
    let float: f64 = number.parse().ok()?;
    let exact = normal_form(number)?;
    // Programs print floating-point numbers with the fewest digits that identify them, or with 17.
    let is_printed = |text: String| normal_form(&text).is_some_and(|printed| printed == exact);
    let is_float =
        is_printed(format!("{float:e}")) || float.fract() != 0.0 && is_printed(format!("{float:.16e}"));
    (!is_float).then_some(exact)
}

/// Writes a decimal number without needless zeros, and without an exponent unless that is huge.
fn normal_form(number: &str) -> Option<String> {
    let sign = if number.starts_with('-') { "-" } else { "" };
    let unsigned = number.trim_start_matches(['-', '+']);
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = format!("{whole}{fraction}");
    if !all.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let digits = all.trim_matches('0');
    // The number of digits before the point.
    let point = i64::from(exponent.parse::<i32>().ok()?) + all.trim_start_matches('0').len() as i64
        - fraction.len() as i64;
    let places = point.unsigned_abs() as usize;
    Some(match point {
        _ if digits.is_empty() => "0".to_owned(),
        _ if point.abs() > ZEROS_MAX => format!("{sign}0.{digits}e{point}"),
        ..=0 => format!("{sign}0.{}{digits}", "0".repeat(places)),
        _ if places >= digits.len() => format!("{sign}{digits:0<places$}"),
        _ => format!("{sign}{}.{}", &digits[..places], &digits[places..]),
    })
}

/// Puts each number of a JSON text in quotes that a parser would round.
pub(super) fn quote_inexact(text: &str) -> Cow<'_, str> {
    let bytes = text.as_bytes();
    if !has_many_digits(bytes) {
        return text.into();
    }
    let mut quoted = String::new();
    let mut copied = 0;
    let mut at = 0;
    let mut in_string = false;
    while at < bytes.len() {
        let mut length = 1;
        match bytes[at] {
            b'"' => in_string = !in_string,
            b'\\' => length = 2,
            b'-' | b'0'..=b'9' if !in_string => {
                let is_part = |byte: &&u8| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E');
                length = bytes[at..].iter().take_while(is_part).count();
                let number = &text[at..at + length];
                let exact = if is_integer(number) {
                    (number.parse::<i64>().is_err() && number.parse::<u64>().is_err())
                        .then(|| number.to_owned())
                } else {
                    exact_text(number)
                };
                if let Some(exact) = exact {
                    quoted.extend([&text[copied..at], "\"", &exact, "\""]);
                    copied = at + length;
                }
            }
            _ => {}
        }
        at += length;
    }
    if copied == 0 { text.into() } else { (quoted + &text[copied..]).into() }
}

/// Returns whether there are [`DIGITS_MIN`] digits or points in a row. Looks at few bytes, since each value of a history passes here.
fn has_many_digits(bytes: &[u8]) -> bool {
    let mut from = 0;
    while let Some(window) = bytes.get(from..from + DIGITS_MIN) {
        match window.iter().rposition(|byte| !byte.is_ascii_digit() && *byte != b'.') {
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
    fn only_inexact_numbers_are_quoted() {
        let want = r#"{"\"":["18446744073709551616",1,"-9223372036854775809"]}"#;
        assert_eq!(quote_inexact(r#"{"\"":[18446744073709551616,1,-9223372036854775809]}"#), want);
        let want = r#"["0.018446744073709551616","-18446744073709551616000"]"#;
        assert_eq!(quote_inexact("[1.84467440737095516160e-2,-18446744073709551616e3]"), want);
        for text in [
            "[18446744073709551615,-9223372036854775808]",
            r#""a\" 18446744073709551616""#,
            "[0.30000000000000004,0.10000000000000001,1.50000000000000000000,1e300]",
        ] {
            assert_eq!(quote_inexact(text), text);
        }
    }
}
