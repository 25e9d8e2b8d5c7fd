//! The table `[upgrade]`: a second version of the store.

use cluster::testbed::Rollback;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Upgrade {
    pub(crate) image: Option<String>,
    /// As written; see `SystemFile::upgraded_variables`.
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, String>,
    pub(crate) version: Option<String>,
    #[serde(default, deserialize_with = "rollback")]
    pub(crate) rollback: Option<Rollback>,
}

fn rollback<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Rollback>, D::Error> {
    match toml::Value::deserialize(deserializer)? {
        toml::Value::Boolean(is_promised) => Ok(is_promised.then_some(Rollback::Always)),
        toml::Value::String(word) if word == "while-mixed" => Ok(Some(Rollback::WhileMixed)),
        _ => Err(D::Error::custom("`rollback` must be true, false or \"while-mixed\"")),
    }
}
