//! The values of `--store`.

use crate::failure::Failure;
use crate::ready_stores::{Entry, STORES};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use external::SystemFile;
use std::fmt;
use std::path::Path;
use std::str::FromStr;

/// The stores that are reached through etcd's API, and need no adapter.
pub(crate) const WITH_ETCD_API: [&str; 2] = ["assay", "etcd"];

/// The name of a store of `assay list`, made by `parse`.
#[derive(Clone, Debug, PartialEq)]
pub struct StoreName(String);

impl StoreName {
    /// In a benchmark, a path or endpoints may follow the name of a store with etcd's API.
    pub fn named(name: String) -> StoreName {
        StoreName(Entry::named(&name).map_or(name, |entry| entry.name.to_owned()))
    }

    pub fn ready(&self) -> Option<&'static Entry> {
        Entry::named(&self.0)
    }

    pub fn with_etcd_api(&self) -> Option<&str> {
        if self.ready().is_some() { None } else { Some(&self.0) }
    }
}

impl FromStr for StoreName {
    type Err = Failure;

    fn from_str(text: &str) -> Result<StoreName, Failure> {
        let name = StoreName::named(text.to_ascii_lowercase());
        if name.with_etcd_api().is_some_and(|name| !WITH_ETCD_API.contains(&name)) {
            return Err(Failure::Usage(format!("there is no store `{text}`; `assay list` shows them")));
        }
        Ok(name)
    }
}

impl fmt::Display for StoreName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Parses the name of any store.
pub fn any() -> impl TypedValueParser<Value = StoreName> {
    names(&WITH_ETCD_API).map(|name| StoreName::named(name.to_ascii_lowercase()))
}

/// Parses the name of a ready store.
pub fn entry() -> impl TypedValueParser<Value = &'static Entry> {
    names(&[]).map(|name| Entry::named(&name).expect("the parser takes only these names"))
}

/// Parses the name of a ready store, or one of `others`.
pub fn names(others: &[&'static str]) -> PossibleValuesParser {
    PossibleValuesParser::new(others.iter().copied().chain(STORES.iter().map(|store| store.name)))
}

pub fn chosen(names: &[String]) -> impl Iterator<Item = &'static Entry> {
    let has = |name: &str| names.iter().any(|given| given.eq_ignore_ascii_case(name));
    STORES.iter().filter(move |store| has("all") || has(store.name))
}

/// The system file of `--store` or `--system-file`, with the name that results give it.
pub fn system_file<'a>(
    store: Option<&'a Entry>,
    path: Option<&'a Path>,
) -> Result<Option<(SystemFile, &'a Path)>, Failure> {
    Ok(match (store, path) {
        (Some(store), _) => Some((store.system_file(), Path::new(store.name))),
        (None, Some(path)) => Some((
            SystemFile::read(path).map_err(|error| Failure::Usage(format!("--system-file: {error}")))?,
            path,
        )),
        (None, None) => None,
    })
}
