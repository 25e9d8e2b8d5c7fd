//! Converts the numbers of EDN and JSON to JSON values. Those without an exact floating-point value become text, which is
//! the same for all ways to write the number. Source: `matchNumber` in Clojure's `EdnReader.java`.

use std::fmt;

use serde_json::{Number, Value};

use super::super::numbers::exact_text;

/// Maximum length of an integer that is not decimal. Its conversion takes quadratic time.
const DIGITS_MAX: usize = 1024;

#[derive(Debug)]
pub(super) enum NumberError {
    Malformed,
    NotOctal,
    TooLong,
}

impl fmt::Display for NumberError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NumberError::Malformed => f.write_str("is no number"),
            NumberError::NotOctal => {
                f.write_str("is no octal number; remove the zeros before decimal numbers")
            }
            NumberError::TooLong => write!(f, "has more than {DIGITS_MAX} digits; write it as a string"),
        }
    }
}

pub(super) fn of_json(token: &str) -> Result<Value, NumberError> {
    let (sign, unsigned) = split_sign(token);
    if is_digits(unsigned, 10) {
        return Ok(integer(sign, unsigned));
    }
    let float: f64 = token.parse().map_err(|_| NumberError::Malformed)?;
    Ok(match (exact_text(token), Number::from_f64(float)) {
        (Some(exact), _) => exact.into(),
        (None, Some(number)) => number.into(),
        (None, None) => token.into(),
    })
}

/// Also takes symbols that begin like a number, such as `-` and `+x`.
pub(super) fn of_edn(token: &str) -> Result<Value, NumberError> {
    let (sign, unsigned) = split_sign(token);
    let (radix, digits) = split_radix(unsigned);
    if is_digits(digits, radix) {
        return Ok(integer(sign, &in_decimal(digits, radix)?));
    }
    if unsigned.starts_with('0') && is_digits(digits, 10) {
        return Err(NumberError::NotOctal);
    }
    if let Some((over, under)) = unsigned.split_once('/')
        && is_digits(over, 10)
        && is_digits(under, 10)
    {
        return ratio(sign, over, under);
    }
    if let Some(exact) = unsigned.strip_suffix('M').and_then(|text| exact_decimal(sign, text)) {
        return Ok(exact);
    }
    let is_digit = |letter: char| letter.is_ascii_digit();
    match of_json(token.strip_suffix('M').unwrap_or(token)) {
        // Scripts also write words such as `10ms` without quotes.
        Err(_) if !unsigned.starts_with(is_digit) || !unsigned.ends_with(is_digit) => Ok(token.into()),
        Ok(_) if unsigned.starts_with(is_digit) && token.parse().is_ok_and(f64::is_infinite) => {
            Ok(format!("{sign}Inf").into())
        }
        result => result,
    }
}

/// The sign is `-` or empty.
fn split_sign(token: &str) -> (&str, &str) {
    token.strip_prefix('-').map_or(("", token.strip_prefix('+').unwrap_or(token)), |rest| ("-", rest))
}

fn split_radix(unsigned: &str) -> (u32, &str) {
    if let Some((radix, digits)) = unsigned.split_once(['r', 'R'])
        && let Ok(radix @ 2..=36) = radix.parse()
    {
        // Here `N` is a digit, and no suffix.
        return (radix, digits);
    }
    let text = unsigned.strip_suffix('N').unwrap_or(unsigned);
    match text.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &text[2..]),
        [b'0', ..] => (8, text),
        _ => (10, text),
    }
}

fn is_digits(text: &str, radix: u32) -> bool {
    !text.is_empty() && text.chars().all(|letter| letter.is_digit(radix))
}

fn in_decimal(digits: &str, radix: u32) -> Result<String, NumberError> {
    if radix == 10 {
        return Ok(digits.to_owned());
    }
    if digits.len() > DIGITS_MAX {
        return Err(NumberError::TooLong);
    }
    // The lowest place comes first.
    let mut places = vec![0];
    for mut carry in digits.chars().filter_map(|digit| digit.to_digit(radix)) {
        for place in &mut places {
            carry += *place * radix;
            *place = carry % 10;
            carry /= 10;
        }
        while carry > 0 {
            places.push(carry % 10);
            carry /= 10;
        }
    }
    Ok(places.into_iter().rev().filter_map(|place| char::from_digit(place, 10)).collect())
}

fn integer(sign: &str, digits: &str) -> Value {
    let text = format!("{sign}{digits}");
    text.parse::<i64>().map_or(Value::String(text), Value::from)
}

/// Reduces a ratio, unless a part has more than 128 bits. Clojure prints only reduced ones.
fn ratio(sign: &str, over: &str, under: &str) -> Result<Value, NumberError> {
    let Some((over, under)) = over.parse::<u128>().ok().zip(under.parse::<u128>().ok()) else {
        return Ok(format!("{sign}{over}/{under}").into());
    };
    let common = gcd(over, under);
    match under.checked_div(common) {
        None | Some(0) => Err(NumberError::Malformed),
        Some(1) => Ok(integer(sign, &(over / common).to_string())),
        Some(under) => Ok(format!("{sign}{}/{under}", over / common).into()),
    }
}

fn gcd(one: u128, other: u128) -> u128 {
    if other == 0 { one } else { gcd(other, one % other) }
}

/// Converts a `BigDecimal` with a point and without an exponent.
fn exact_decimal(sign: &str, unsigned: &str) -> Option<Value> {
    let (whole, fraction) = unsigned.split_once('.').filter(|(whole, _)| is_digits(whole, 10))?;
    let fraction = fraction.trim_end_matches('0');
    if fraction.is_empty() {
        return Some(integer(sign, whole));
    }
    let text = is_digits(fraction, 10).then(|| format!("{sign}{whole}.{fraction}"))?;
    let float = text.parse::<f64>().ok().filter(|float| float.to_string() == text);
    Some(float.map_or(Value::String(text), Value::from))
}
