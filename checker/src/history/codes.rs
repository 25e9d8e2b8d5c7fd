//! Codes for values that are not whole numbers.
//!
//! Specs compare 64-bit numbers, which is fast. A value of another type (text, a fraction, a list) gets a number that
//! no other value of the history has. Reports replace the number by the original text ([`Codes::spell_out`]).

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::Json;
use super::numbers::is_integer;

/// The first code. [`i64::MIN`] is reserved for the specs.
const FIRST: i64 = i64::MIN + 1;
/// Whole numbers up to here get a code as well, so that they cannot be confused with codes.
const LAST: i64 = i64::MIN + (1 << 32);
/// Fractions beyond this cannot be converted to an exact whole number.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

/// The codes of one history. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Codes {
    table: Arc<Mutex<Table>>,
    /// Whether a text differs from the number that it spells.
    is_exact: bool,
}

#[derive(Debug, Default)]
struct Table {
    /// Codes by the value's text.
    codes: FxHashMap<String, i64>,
    texts: Vec<String>,
}

impl Codes {
    pub(super) fn exact() -> Codes {
        Codes { is_exact: true, ..Codes::default() }
    }

    /// Returns the number that stands for a value; a whole number stands for itself, also as text.
    pub(crate) fn number(&self, value: &Value) -> i64 {
        if let Some(number) = whole(value).filter(|number| *number > LAST) {
            return if self.is_exact && value.is_string() { self.code(value.to_string()) } else { number };
        }
        // `1e21` is the same number as its digits.
        if let Some(float) = value.as_f64().filter(|float| value.is_f64() && float.fract() == 0.0) {
            return self.number(&float.to_string().into());
        }
        self.code(
            value.as_str().filter(|text| is_integer(text)).map_or_else(|| value.to_string(), str::to_owned),
        )
    }

    fn code(&self, text: String) -> i64 {
        let mut table = self.table();
        if let Some(code) = table.codes.get(&text) {
            return *code;
        }
        let code = FIRST + table.texts.len() as i64;
        table.texts.push(text.clone());
        table.codes.insert(text, code);
        code
    }

    /// Like [`Codes::number`], for a value as JSON text.
    pub(crate) fn number_of_text(&self, text: &str) -> i64 {
        match text.parse() {
            Ok(number) if number > LAST => number,
            _ => self.number(&Json::from_text(text).read()),
        }
    }

    /// Replaces each code in the text by the value that it stands for.
    pub(crate) fn spell_out(&self, text: &mut String) {
        const DIGITS: usize = 19;
        let table = self.table();
        // All codes start with these digits.
        const START: &str = "-922337203";
        if table.texts.is_empty() || !text.contains(START) {
            return;
        }
        let mut spelt = String::with_capacity(text.len());
        let mut rest = text.as_str();
        while let Some(at) = rest.find(START) {
            let end = at + 1 + DIGITS;
            let code = rest.get(at..end).and_then(|digits| digits.parse::<i64>().ok());
            let place = code.and_then(|code| usize::try_from(code.checked_sub(FIRST)?).ok());
            let (known, used) = match place.and_then(|place| table.texts.get(place)) {
                Some(value) => (value.as_str(), end),
                None => (START, at + START.len()),
            };
            spelt.push_str(&rest[..at]);
            spelt.push_str(known);
            rest = &rest[used..];
        }
        spelt.push_str(rest);
        *text = spelt;
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Formats a number or code as an argument of a shell command.
pub(crate) fn argument(number: i64) -> String {
    if (FIRST..=LAST).contains(&number) { format!("'{number}'") } else { number.to_string() }
}

/// Returns the value as a whole number, if it is one. `1.0` and `"1"` count as 1, because some stores and file formats
/// return them.
pub(crate) fn whole(value: &Value) -> Option<i64> {
    match value {
        Value::Number(number) => number.as_i64().or_else(|| {
            let fraction = number.as_f64().filter(|number| number.fract() == 0.0 && number.abs() < EXACT_MAX);
            fraction.map(|number| number as i64)
        }),
        Value::String(text) => text.parse().ok().filter(|number: &i64| number.to_string() == *text),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_distinct_value_has_its_own_number() {
        let codes = Codes::default();
        assert_eq!(
            [json!(7), json!(7.0), json!("7"), json!(-1)].map(|value| codes.number(&value)),
            [7, 7, 7, -1]
        );
        let all = [
            json!("07"),
            json!(7.5),
            json!(true),
            json!([1, "a"]),
            json!({"b": 1}),
            json!(FIRST),
            json!(null),
        ];
        let numbers: Vec<i64> = all.iter().map(|value| codes.number(value)).collect();
        assert_eq!(numbers, all.iter().map(|value| codes.number(value)).collect::<Vec<_>>());
        assert!(numbers.is_sorted_by(|one, other| one < other), "{numbers:?}");
    }

    #[test]
    fn only_codes_are_spelled_out() {
        let codes = Codes::default();
        let (a, list) = (codes.number(&json!("ä")), codes.number(&json!([1, 2])));
        let mut text = format!("read {a} and [{list}, 5], not {} nor -922337203 in k", i64::MIN);
        codes.spell_out(&mut text);
        assert_eq!(text, "read \"ä\" and [[1,2], 5], not -9223372036854775808 nor -922337203 in k");
    }
}
