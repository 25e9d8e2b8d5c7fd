//! The settings of a workload that a file can change.

use super::topology::Topology;
use crate::toml_file::unknown;
use generator::{Shape, Weights};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

const RATE_MAX: u32 = 1_000_000;
/// The numbers that a workload may have besides its rate, each with its maximum.
pub(super) const SETTINGS: [(&str, u32); 6] = [
    ("keys", 1000),
    ("uses-per-key", 1_000_000),
    ("steps", 100),
    ("value-bytes", 10_000),
    ("amount", 1_000_000),
    ("adds-per-element", 2),
];

pub(super) fn in_range(name: &str, given: u32, max: u32) -> Result<u32, String> {
    if (1..=max).contains(&given) {
        Ok(given)
    } else {
        Err(format!("`{name}` is {given}; choose 1 to {max}"))
    }
}

/// The settings of one workload. Each has a default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Mix {
    rate: Option<u32>,
    /// Weight of each kind of request. Kinds that are left out are not sent.
    #[serde(rename = "mix")]
    weights: Option<BTreeMap<String, u16>>,
    pub(super) keys: Option<u32>,
    pub(super) uses_per_key: Option<u32>,
    pub(super) steps: Option<u32>,
    value_bytes: Option<u32>,
    pub(super) amount: Option<u32>,
    pub(super) adds_per_element: Option<u32>,
    pub(super) model: Option<String>,
    /// Whether a model judges beside the workload's own checks.
    #[serde(default)]
    pub(super) keep_checks: bool,
    pub(super) generator: Option<String>,
    /// For the generator of a model.
    #[serde(default)]
    pub(super) settings: serde_json::Map<String, Value>,
    /// Number of writes after which a key is replaced. If it is set, uses do not count.
    #[serde(skip)]
    pub(super) writes_per_key: Option<u32>,
    /// Whether each key in use is drawn twice as often as the one before.
    #[serde(skip)]
    pub(super) is_skewed: bool,
    #[serde(skip)]
    pub(super) topology: Topology,
    /// The lowest key, account or queue.
    #[serde(skip)]
    pub(crate) first_key: u64,
    /// Whether settings that are made nowhere have Maelstrom's defaults.
    #[serde(skip)]
    pub(super) is_maelstrom: bool,
    /// Whether the table is named `set`, which promises more than `g-set`. A sender also has it for the level of a counter.
    #[serde(skip)]
    pub(super) is_linearizable: bool,
    /// Whether the workload or its table is named `bank-with-debt`.
    #[serde(skip)]
    pub(super) allows_debt: bool,
    /// A setting of `--load` that the workload lacks.
    #[serde(skip)]
    pub(super) needless: Option<&'static str>,
}

impl Mix {
    /// Requests per second, if the file names a rate.
    pub fn rate_per_s(&self) -> Option<u64> {
        self.rate.map(u64::from)
    }

    /// Whether a file or a flag has made this setting.
    pub fn is_set(&self, name: &str) -> bool {
        self.get(name).is_some() || name == "mix" && self.weights.is_some()
    }

    pub fn get(&self, name: &str) -> Option<u32> {
        let Some(at) = SETTINGS.iter().position(|(other, _)| *other == name) else {
            return self.rate.filter(|_| name == "rate");
        };
        *self.clone().numbers()[at]
    }

    /// The fields of [`SETTINGS`].
    pub(super) fn numbers(&mut self) -> [&mut Option<u32>; SETTINGS.len()] {
        [
            &mut self.keys,
            &mut self.uses_per_key,
            &mut self.steps,
            &mut self.value_bytes,
            &mut self.amount,
            &mut self.adds_per_element,
        ]
    }

    /// The same with keys that no run of the last three weeks has had, unless it took a thousand new ones a second. They fit
    /// a signed integer of 32 bits.
    pub(crate) fn with_fresh_keys(&self) -> Mix {
        let seconds = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        Mix { first_key: 1_000_000 + seconds % 2_000_000 * 1000, ..self.clone() }
    }

    /// The settings of a generator for the protocol, whose kinds of requests have these default weights.
    pub(super) fn shape(&self, weights: &[(&'static str, u32)]) -> Shape {
        self.over(Shape::new(Weights::Table(weights.to_vec())), weights)
    }

    /// Replaces the defaults for which there is a setting.
    pub(super) fn over(&self, defaults: Shape, kinds: &[(&'static str, u32)]) -> Shape {
        let table = |given: &BTreeMap<String, u16>| {
            let weight = |kind| given.get(kind).copied().map_or(0, u32::from);
            Weights::Table(kinds.iter().map(|&(kind, _)| (kind, weight(kind))).collect())
        };
        Shape {
            draws: defaults.draws,
            weights: self.weights.as_ref().map_or(defaults.weights, table),
            keys: self.keys.map_or(defaults.keys, |keys| keys as usize),
            first_key: self.first_key,
            uses_per_key: self.uses_per_key.map_or(defaults.uses_per_key, u64::from),
            writes_per_key: self.writes_per_key,
            is_skewed: self.is_skewed,
            steps: self.steps.map_or(defaults.steps, |steps| steps as usize),
            amount: self.amount.map_or(defaults.amount, i64::from),
        }
    }

    /// Whether the load has requests or steps of this kind.
    pub fn sends(&self, kind: &str) -> bool {
        self.weights.as_ref().is_none_or(|given| given.get(kind).is_some_and(|weight| *weight > 0))
    }

    /// The value with this number: a string if `value-bytes` is set.
    pub(super) fn value(&self, number: u64) -> Value {
        match self.value_bytes {
            Some(bytes) => format!("v{number:-<width$}", width = bytes as usize - 1).into(),
            None => number.into(),
        }
    }

    /// Refuses numbers out of range, and settings and kinds of requests that the workload lacks.
    pub(super) fn check(&self, settings: &[&str], weights: &[(&str, u32)]) -> Result<(), String> {
        let mut known = [&["rate"], settings].concat();
        known.extend((!weights.is_empty()).then_some("mix"));
        let needless =
            |name| format!("`{name}` does not apply to this workload; it has {}", known.join(", "));
        for (name, max) in [("rate", RATE_MAX)].into_iter().chain(SETTINGS) {
            let Some(given) = self.get(name) else { continue };
            if !known.contains(&name) {
                return Err(needless(name));
            }
            in_range(name, given, max)?;
        }
        let Some(given) = &self.weights else { return Ok(()) };
        let kinds: Vec<&str> = weights.iter().map(|(kind, _)| *kind).collect();
        let Some(write) = kinds.first() else { return Err(needless("mix")) };
        if let Some(kind) = given.keys().find(|kind| !kinds.contains(&kind.as_str())) {
            return Err(unknown("request", kind, kinds));
        }
        match given.get(*write) {
            None | Some(0) => {
                Err(format!("a load without `{write}` proves nothing; give it a weight in `mix`"))
            }
            Some(_) => Ok(()),
        }
    }
}

/// Replaces each long value of [`Mix::value`] by its number and its length, so that histories and reports stay small. A damaged
/// value stays different from the written one.
pub(crate) fn abridge(found: &mut Value) {
    const BYTES_MAX: usize = 32;
    match found {
        Value::String(text) if text.len() > BYTES_MAX => {
            let head = text.trim_end_matches('-');
            if head.strip_prefix('v').is_some_and(|number| number.bytes().all(|byte| byte.is_ascii_digit())) {
                *text = format!("{head} ({} bytes)", text.len());
            }
        }
        Value::Array(all) => all.iter_mut().for_each(abridge),
        _ => {}
    }
}
