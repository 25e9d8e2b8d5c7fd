//! The values of `--store`.

use super::Failure;
use crate::catalogue::{Entry, STORES};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use program::SystemFile;
use std::path::Path;

/// The stores that are reached through etcd's API, and need no adapter.
pub(super) const WITH_ETCD_API: [&str; 2] = ["assay", "etcd"];

#[derive(Clone, Debug, PartialEq)]
pub(super) enum StoreArg {
    Ready(&'static Entry),
    /// In a benchmark, a path or endpoints may follow the name.
    EtcdApi(String),
}

impl StoreArg {
    pub(super) fn named(name: String) -> StoreArg {
        Entry::named(&name).map_or(StoreArg::EtcdApi(name), StoreArg::Ready)
    }
}

/// Parses the name of any store.
pub(super) fn any() -> impl TypedValueParser<Value = StoreArg> {
    names(&WITH_ETCD_API).map(|name| StoreArg::named(name.to_ascii_lowercase()))
}

/// Parses the name of a ready store.
pub(super) fn entry() -> impl TypedValueParser<Value = &'static Entry> {
    names(&[]).map(|name| Entry::named(&name).expect("the parser takes only these names"))
}

/// Parses the name of a ready store, or one of `others`.
pub(super) fn names(others: &[&'static str]) -> PossibleValuesParser {
    PossibleValuesParser::new(others.iter().copied().chain(STORES.iter().map(|store| store.name)))
}

pub(super) fn chosen(names: &[String]) -> impl Iterator<Item = &'static Entry> {
    let has = |name: &str| names.iter().any(|given| given.eq_ignore_ascii_case(name));
    STORES.iter().filter(move |store| has("all") || has(store.name))
}

/// The system file of `--store` or `--system-file`, with the name that results give it.
pub(super) fn system_file<'a>(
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
