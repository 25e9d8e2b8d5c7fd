//! Parses the reports in a line.

use checker::history::Json;
use serde::Deserialize;
use serde::de::{DeserializeOwned, Error as _, IgnoredAny};
use serde_json::{Error, Map, Value};

const ASSERT_KEY: &str = "\"antithesis_assert\"";
const AGREE_KEY: &str = "\"assay_agree\"";
/// The fields that decide a verdict. The others only illustrate, so they need not be JSON.
const OF_ASSERTION: [&str; 5] = ["assert_type", "message", "condition", "hit", "must_hit"];
const OF_AGREEMENT: [&str; 3] = ["name", "key", "value"];

pub(super) enum Report {
    Assertion(Assertion),
    Agreement(Agreement),
}

#[derive(Deserialize)]
pub(super) struct Assertion {
    pub assert_type: AssertType,
    pub message: String,
    pub condition: bool,
    /// False in a declaration, which only says that the assertion exists.
    #[serde(default = "yes")]
    pub hit: bool,
    /// Whether a run should reach it.
    #[serde(default = "yes")]
    pub must_hit: bool,
    /// This and the details are the text of their values, as the node wrote it.
    #[serde(default)]
    pub location: String,
    #[serde(default)]
    pub details: String,
}

fn yes() -> bool {
    true
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

#[derive(Deserialize)]
pub(super) struct Agreement {
    pub name: String,
    pub key: Value,
    pub value: Value,
}

/// Takes the next report from the rest of a line. A logger may have put text before it, and another thread a second report
/// behind it.
pub(super) fn next_report(rest: &mut &str) -> Option<serde_json::Result<Report>> {
    while let Some(at) = rest.find('"') {
        let quoted = &rest[at..];
        *rest = &quoted[1..];
        let value_of = |key: &str| quoted.strip_prefix(key)?.trim_start().strip_prefix(':');
        if let Some(value) = value_of(ASSERT_KEY) {
            return Some(parse(value, &OF_ASSERTION, rest).map(Report::Assertion));
        }
        if let Some(value) = value_of(AGREE_KEY) {
            return Some(parse(value, &OF_AGREEMENT, rest).map(Report::Agreement));
        }
    }
    None
}

/// Checks a line of an SDK that has no report. Such an event has details too.
pub(super) fn check_event(line: &str) -> serde_json::Result<IgnoredAny> {
    serde_json::from_str(line).or_else(|_| parse(line, &[], &mut ""))
}

/// Parses the object at the start of `text`, and leaves the remainder in `rest`. After an error nothing remains. Fields that
/// are not `decisive` become strings.
fn parse<'a, T: DeserializeOwned>(
    mut text: &'a str,
    decisive: &[&str],
    rest: &mut &'a str,
) -> serde_json::Result<T> {
    *rest = "";
    let mut fields = Map::new();
    take_sign(&mut text, '{')?;
    while take_sign(&mut text, '}').is_err() {
        if !fields.is_empty() {
            take_sign(&mut text, ',')?;
        }
        let name: String = take_json(&mut text)?;
        take_sign(&mut text, ':')?;
        let value = if decisive.contains(&&*name) {
            take_exact(&mut text)
        } else {
            take_text(&mut text).map(Value::from)
        };
        let value = value.map_err(|error| Error::custom(format!("field `{name}`: {error}")))?;
        fields.insert(name, value);
    }
    let report = serde_json::from_value(fields.into())?;
    *rest = text;
    Ok(report)
}

fn take_sign(text: &mut &str, sign: char) -> serde_json::Result<()> {
    *text =
        text.trim_start().strip_prefix(sign).ok_or_else(|| Error::custom(format!("expected `{sign}`")))?;
    Ok(())
}

fn take_json<T: DeserializeOwned>(text: &mut &str) -> serde_json::Result<T> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    let value = values.next().unwrap_or_else(|| Err(Error::custom("the line ends within the report")))?;
    *text = &text[values.byte_offset()..];
    Ok(value)
}

/// A plain [`Value`] would round integers beyond 64 bits and long fractions.
fn take_exact(text: &mut &str) -> serde_json::Result<Value> {
    take_json::<Json>(text)?.parse()
}

fn take_text<'a>(text: &mut &'a str) -> serde_json::Result<&'a str> {
    let end = end_of_balanced(text).or_else(|| end_of_last(text));
    let (value, rest) =
        text.split_at(end.ok_or_else(|| Error::custom("a quote or a bracket is not closed"))?);
    *text = rest;
    Ok(value.trim())
}

/// Finds the end of a value by its quotes and brackets alone.
fn end_of_balanced(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    let mut in_string = false;
    let mut bytes = text.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => in_string = !in_string,
            _ if in_string => {}
            b'}' if depth == 0 => return Some(at),
            b',' if depth == 0 && text[at + 1..].trim_start().starts_with('"') => return Some(at),
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    None
}

/// A value with a stray quote takes the rest of a whole line, unless that would hide a decisive field or another report.
fn end_of_last(text: &str) -> Option<usize> {
    let value = text.strip_suffix('\n')?.trim_end().strip_suffix("}}")?;
    let hides_more =
        ["\"hit\"", "\"must_hit\"", ASSERT_KEY, AGREE_KEY].iter().any(|name| value.contains(name));
    (!hides_more).then_some(value.len())
}
