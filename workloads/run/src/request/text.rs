//! Writes the values of a request to JSON as they stand on a command line, such as `10s` and `2n`. For `#[serde(with)]`.

use super::clock_start::ClockStart;
use super::counts::{self, Concurrency, Nodes};
use super::latency::Latencies;
use super::on::On;
use super::scenario::ScenarioName;
use super::settings::Settings;
use super::stop_at::StopAt;
use super::stores::StoreName;
use checker::isolation::levels;
use evidence::duration;
use external::{Model, Overrides, Topology};
use generator::Rate;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The name of a consistency level. Without the alias, serde would try to borrow it from the input.
pub(super) type Level = &'static str;

/// A value that has a text.
pub(super) trait Text: Sized {
    fn to_text(&self) -> String;
    fn from_text<E: Error>(text: &str) -> Result<Self, E>;
}

macro_rules! texts {
    ($($type:ty: $write:expr, $read:expr;)*) => {$(
        impl Text for $type {
            fn to_text(&self) -> String {
                ($write)(self)
            }

            fn from_text<E: Error>(text: &str) -> Result<Self, E> {
                ($read)(text).map_err(|why| E::custom(format!("`{text}`: {why}")))
            }
        }
    )*};
}

texts! {
    ClockStart: ToString::to_string, str::parse::<ClockStart>;
    Concurrency: ToString::to_string, str::parse::<Concurrency>;
    Duration: |time: &Duration| duration::format(*time), duration::parse;
    Latencies: ToString::to_string, str::parse::<Latencies>;
    Level: ToString::to_string, levels::parse;
    Model: |model: &Model| model.text().to_owned(), super::model::model;
    Nodes: ToString::to_string, str::parse::<Nodes>;
    On: ToString::to_string, str::parse::<On>;
    Overrides: Overrides::load_text, Overrides::of_load;
    PathBuf: |path: &Path| path.display().to_string(), str::parse::<PathBuf>;
    Rate: ToString::to_string, counts::rate;
    ScenarioName: ToString::to_string, str::parse::<ScenarioName>;
    Settings: ToString::to_string, str::parse::<Settings>;
    StopAt: ToString::to_string, str::parse::<StopAt>;
    StoreName: ToString::to_string, str::parse::<StoreName>;
    Topology: ToString::to_string, str::parse::<Topology>;
    (String, String): |(name, value): &(String, String)| format!("{name}={value}"), variable;
}

/// Parses `NAME=VALUE`.
pub fn variable(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        Some(_) | None => Err("write NAME=VALUE"),
    }
}

/// An optional value, or a list.
pub(super) trait Field: Sized {
    fn to_json(&self) -> Value;
    fn from_json<E: Error>(json: &Value) -> Result<Self, E>;
}

impl<T: Text> Field for Option<T> {
    fn to_json(&self) -> Value {
        self.as_ref().map(T::to_text).into()
    }

    fn from_json<E: Error>(json: &Value) -> Result<Self, E> {
        if json.is_null() { Ok(None) } else { T::from_text(&plain(json)).map(Some) }
    }
}

impl<T: Text> Field for Vec<T> {
    fn to_json(&self) -> Value {
        self.iter().map(T::to_text).collect()
    }

    fn from_json<E: Error>(json: &Value) -> Result<Self, E> {
        let items = json.as_array().ok_or_else(|| E::custom(format!("{json} is no list")))?;
        items.iter().map(|item| T::from_text(&plain(item))).collect()
    }
}

/// A string without its quotes, or a number.
pub(super) fn plain(json: &Value) -> String {
    match json {
        Value::String(text) => text.clone(),
        // JSON would write `1.0`.
        Value::Number(number) if number.is_f64() => number.as_f64().unwrap_or_default().to_string(),
        other => other.to_string(),
    }
}

pub(super) fn serialize<S: Serializer>(field: &impl Field, serializer: S) -> Result<S::Ok, S::Error> {
    field.to_json().serialize(serializer)
}

pub(super) fn deserialize<'de, T: Field, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    T::from_json(&Value::deserialize(deserializer)?)
}
