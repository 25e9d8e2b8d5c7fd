//! The settings of a workload that a file can change.

use super::topology::Topology;
use crate::toml_file::unknown;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde::Deserialize;
use serde_json::Value;
use std::{
    collections::BTreeMap,
    time::{SystemTime, UNIX_EPOCH},
};

const RATE_MAX: u32 = 1_000_000;
/// The numbers that a workload may have besides its rate, each with its maximum.
pub(super) const SETTINGS: [(&str, u32); 5] = [
    ("keys", 1000),
    ("uses-per-key", 1_000_000),
    ("steps", 100),
    ("value-bytes", 10_000),
    ("amount", 1_000_000),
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
    amount: Option<u32>,
    pub(super) model: Option<String>,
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
    pub(super) first_key: u64,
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
    #[doc(hidden)]
    pub fn is_set(&self, name: &str) -> bool {
        self.get(name).is_some() || name == "mix" && self.weights.is_some()
    }

    fn get(&self, name: &str) -> Option<u32> {
        let Some(at) = SETTINGS.iter().position(|(other, _)| *other == name) else {
            return self.rate.filter(|_| name == "rate");
        };
        *self.clone().numbers()[at]
    }

    /// The fields of [`SETTINGS`].
    pub(super) fn numbers(&mut self) -> [&mut Option<u32>; SETTINGS.len()] {
        [&mut self.keys, &mut self.uses_per_key, &mut self.steps, &mut self.value_bytes, &mut self.amount]
    }

    /// The same with keys that no run of the last three weeks has had, unless it took a thousand new ones a second. They fit
    /// a signed integer of 32 bits.
    pub(crate) fn with_fresh_keys(&self) -> Mix {
        let seconds = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        Mix { first_key: 1_000_000 + seconds % 2_000_000 * 1000, ..self.clone() }
    }

    /// Number of keys, logs, queues, accounts or locks in use at a time.
    pub(super) fn keys(&self) -> usize {
        self.keys.unwrap_or(5) as usize
    }

    /// Number of uses after which a key is replaced.
    pub(super) fn uses_per_key(&self) -> u32 {
        self.uses_per_key.unwrap_or(100)
    }

    /// Maximum number of steps of a transaction.
    pub(super) fn steps(&self) -> usize {
        self.steps.unwrap_or(4) as usize
    }

    /// Maximum size of an addition or a transfer.
    pub(super) fn amount(&self) -> i64 {
        self.amount.unwrap_or(5).into()
    }

    /// Whether the load has requests or steps of this kind.
    pub(crate) fn sends(&self, kind: &str) -> bool {
        self.weights.as_ref().is_none_or(|given| given.get(kind).is_some_and(|weight| *weight > 0))
    }

    pub(super) fn values(&self) -> Values {
        Values { last: 0, bytes: self.value_bytes }
    }

    pub(super) fn weights(&self, defaults: &[(&'static str, u32)]) -> Weights {
        let weight = |&(kind, default): &(&'static str, u32)| match &self.weights {
            Some(given) => (kind, given.get(kind).copied().map_or(0, u32::from)),
            None => (kind, default),
        };
        Weights(defaults.iter().map(weight).collect())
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

/// The kinds of requests with their weights, of which at least one is positive.
#[derive(Debug)]
pub(super) struct Weights(Vec<(&'static str, u32)>);

impl Weights {
    pub(super) fn has(&self, kind: &str) -> bool {
        self.0.iter().any(|(other, weight)| *other == kind && *weight > 0)
    }

    pub(super) fn draw(&self, rng: &mut ChaCha8Rng) -> &'static str {
        let mut left = rng.random_range(0..self.0.iter().map(|(_, weight)| weight).sum::<u32>());
        for &(kind, weight) in &self.0 {
            if left < weight {
                return kind;
            }
            left -= weight;
        }
        unreachable!("the number is below the sum of the weights")
    }
}

/// Values to write. Each is new, so a read tells which write it saw.
#[derive(Debug)]
pub(super) struct Values {
    last: u64,
    /// Length of the values if they are strings; `None` for integers.
    bytes: Option<u32>,
}

impl Values {
    pub(super) fn next(&mut self) -> Value {
        self.last += 1;
        match self.bytes {
            Some(bytes) => format!("v{:-<width$}", self.last, width = bytes as usize - 1).into(),
            None => self.last.into(),
        }
    }
}

/// Replaces each long value of [`Values`] by its number and its length, so that histories and reports stay small. A damaged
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
