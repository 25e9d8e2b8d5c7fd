//! Parses the reports in a line.

use serde::Deserialize;
use serde_json::Value;

const ASSERT_KEY: &str = "\"antithesis_assert\"";
const AGREE_KEY: &str = "\"assay_agree\"";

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
    #[serde(default)]
    pub location: Value,
    #[serde(default)]
    pub details: Value,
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
            return Some(parse(value, rest).map(Report::Assertion));
        }
        if let Some(value) = value_of(AGREE_KEY) {
            return Some(parse(value, rest).map(Report::Agreement));
        }
    }
    None
}

/// Parses the value at the start of `text`, and leaves the remainder in `rest`. After an error nothing remains.
fn parse<'a, T: Deserialize<'a>>(text: &'a str, rest: &mut &'a str) -> serde_json::Result<T> {
    *rest = "";
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    let value =
        values.next().unwrap_or_else(|| Err(serde::de::Error::custom("the line ends after the key")))?;
    *rest = &text[values.byte_offset()..];
    Ok(value)
}
