//! Reads the fields of a step, and names the mistakes in them.

use evidence::duration;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::fmt;
use std::time::Duration;

/// Upper bound of every time in a step.
const TIME_MAX: Duration = Duration::from_secs(3600);
const COUNT_MAX: u64 = 100_000;

/// Why a step cannot be used, with the remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake(pub String);

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Mistake {
    /// In serde's words, which other files of the user have too.
    pub fn unknown<'a>(what: &str, name: &str, known: impl IntoIterator<Item = &'a str>) -> Mistake {
        let known: Vec<String> = known.into_iter().map(|known| format!("`{known}`")).collect();
        Mistake(format!("unknown {what} `{name}`, expected one of {}", known.join(", ")))
    }
}

/// A number, or a range from which the seed draws one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    pub(super) least: u64,
    pub(super) most: u64,
}

impl Span {
    pub(super) const ZERO: Span = Span { least: 0, most: 0 };
    pub(super) const ONE: Span = Span { least: 1, most: 1 };

    pub(super) fn draw(self, rng: &mut ChaCha8Rng) -> u64 {
        rng.random_range(self.least..=self.most)
    }

    /// For a span of milliseconds.
    pub(super) fn draw_time(self, rng: &mut ChaCha8Rng) -> Duration {
        Duration::from_millis(self.draw(rng))
    }
}

/// The fields that were not taken yet.
pub(super) struct Fields {
    rest: Map<String, Value>,
    known: Vec<&'static str>,
}

impl Fields {
    pub(super) fn new(all: Map<String, Value>) -> Fields {
        Fields { rest: all, known: Vec::new() }
    }

    pub(super) fn value(&mut self, key: &'static str) -> Option<Value> {
        self.known.push(key);
        self.rest.remove(key)
    }

    pub(super) fn take<T: DeserializeOwned>(&mut self, key: &'static str) -> Result<Option<T>, Mistake> {
        let read =
            |value| serde_json::from_value(value).map_err(|error| Mistake(format!("`{key}`: {error}")));
        self.value(key).map(read).transpose()
    }

    pub(super) fn required<T: DeserializeOwned>(&mut self, key: &'static str) -> Result<T, Mistake> {
        self.take(key)?.ok_or_else(|| Mistake(format!("the step needs `{key}`")))
    }

    /// A string, or a number as its text.
    pub(super) fn word(&mut self, key: &'static str) -> Result<Option<String>, Mistake> {
        match self.value(key) {
            None => Ok(None),
            Some(Value::String(text)) => Ok(Some(text)),
            Some(Value::Number(number)) => Ok(Some(number.to_string())),
            Some(other) => Err(Mistake(format!("`{key}`: {other} is neither a string nor a number"))),
        }
    }

    /// A string, or a list of them.
    pub(super) fn words(&mut self, key: &'static str) -> Result<Option<Vec<String>>, Mistake> {
        let wrong = || Mistake(format!("`{key}`: write a name in quotes, or a list of names"));
        match self.value(key) {
            None => Ok(None),
            Some(Value::String(word)) => Ok(Some(vec![word])),
            Some(Value::Array(all)) if all.is_empty() => Err(wrong()),
            Some(other) => serde_json::from_value(other).map_err(|_| wrong()),
        }
    }

    pub(super) fn count(&mut self, key: &'static str) -> Result<Option<Span>, Mistake> {
        self.span(key, |text| {
            let number = text.parse().ok().filter(|number| (1..=COUNT_MAX).contains(number));
            number.ok_or_else(|| Mistake(format!("`{text}` is no number from 1 to {COUNT_MAX}")))
        })
    }

    /// In milliseconds.
    pub(super) fn time(&mut self, key: &'static str) -> Result<Option<Span>, Mistake> {
        self.span(key, |text| match duration::parse(text).map_err(Mistake)? {
            time if time <= TIME_MAX => Ok(time.as_millis() as u64),
            _ => Err(Mistake(format!("`{text}` is longer than an hour"))),
        })
    }

    /// A time that is no range.
    pub(super) fn limit(&mut self, key: &'static str) -> Result<Option<Duration>, Mistake> {
        match self.time(key)? {
            Some(Span { least, most }) if least != most => Err(Mistake(format!("`{key}` takes no range"))),
            span => Ok(span.map(|span| Duration::from_millis(span.most))),
        }
    }

    fn span(
        &mut self,
        key: &'static str,
        parse: fn(&str) -> Result<u64, Mistake>,
    ) -> Result<Option<Span>, Mistake> {
        let Some(text) = self.word(key)? else { return Ok(None) };
        let ends: [&str; 2] = text.split_once("..").map_or([&text, &text], Into::into);
        let [least, most] =
            ends.map(|end| parse(end.trim()).map_err(|why| Mistake(format!("`{key}`: {why}"))));
        match (least?, most?) {
            (least, most) if least <= most => Ok(Some(Span { least, most })),
            _ => Err(Mistake(format!("`{key}`: the range `{text}` is empty; write the smaller end first"))),
        }
    }

    pub(super) fn finish(self) -> Result<(), Mistake> {
        self.rest.keys().next().map_or(Ok(()), |key| Err(Mistake::unknown("field", key, self.known)))
    }
}
