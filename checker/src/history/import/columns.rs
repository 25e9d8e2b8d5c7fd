//! Fields without a known meaning. One of them may name the object of each call.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::super::text::plain;
use super::hints::{Column, Condition};

/// Maximum number of fields whose values are kept.
const KEPT_MAX: usize = 4;
/// Names of fields that a check would have to know, without separators and in lower case.
const EXPIRIES: [&str; 7] = ["ttl", "ttlms", "expires", "expiresat", "expiry", "expiration", "expireafter"];
const GUARDS: [&str; 9] = [
    "expectedversion",
    "expectedrevision",
    "ifmatch",
    "ifnonematch",
    "ifversion",
    "ifnotexists",
    "prevversion",
    "nx",
    "condition",
];
/// Fields that may allow stale reads, or several holders of a lock.
const LICENCES: [&str; 12] = [
    "group",
    "groupid",
    "consumergroup",
    "consistency",
    "consistencylevel",
    "readconcern",
    "readmode",
    "lockmode",
    "mode",
    "shared",
    "exclusive",
    "holder",
];

/// Values of such fields that change nothing.
const STRICTEST: [&str; 14] = [
    "",
    "null",
    "0",
    "-1",
    "false",
    "strong",
    "strict",
    "linearizable",
    "serializable",
    "majority",
    "quorum",
    "all",
    "exclusive",
    "write",
];

#[derive(Debug, Default)]
pub(super) struct Columns(BTreeMap<String, Field>);

#[derive(Debug, Default)]
struct Field {
    /// Number of events that have it.
    count: u64,
    /// Whether it says something: it is not always null or zero, or the strictest choice.
    is_used: bool,
    first: String,
    /// Whether it has several values.
    varies: bool,
    numbers: FxHashMap<String, u32>,
    /// The number of the value in each call; `None` if not every call has a text or number there.
    of_calls: Option<Vec<u32>>,
}

impl Columns {
    /// Takes the fields of an event. `call` is the index of the call that it begins.
    pub(super) fn add(&mut self, call: Option<usize>, fields: Vec<(String, String)>) {
        for (name, value) in fields {
            let has_room = self.0.len() < KEPT_MAX;
            let field = self.0.entry(name).or_insert_with(|| Field {
                of_calls: (has_room && call == Some(0)).then(Vec::new),
                first: value.clone(),
                ..Field::default()
            });
            field.varies = field.varies || field.first != value;
            field.count += 1;
            field.is_used |= !STRICTEST.contains(&value.trim_matches('"').to_ascii_lowercase().as_str());
            let (Some(call), Some(values)) = (call, &mut field.of_calls) else { continue };
            let is_name = value.starts_with('"') || value.starts_with(|first: char| first.is_ascii_digit());
            if values.len() != call || !is_name {
                field.of_calls = None;
                continue;
            }
            let next = field.numbers.len() as u32;
            values.push(*field.numbers.entry(value).or_insert(next));
        }
    }

    /// Returns the number of events with each field.
    pub(super) fn counts(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.iter().map(|(name, field)| (name.as_str(), field.count))
    }

    /// Returns a field that changes what calls mean.
    pub(super) fn condition(&self) -> Option<Condition> {
        let used = || self.0.iter().filter(|(_, field)| field.is_used).map(|(name, _)| name);
        let named = |known: &[&str]| {
            let is_known = |name: &&String| {
                let letters = name.chars().filter(char::is_ascii_alphabetic).collect::<String>();
                known.contains(&letters.to_ascii_lowercase().as_str())
            };
            used().find(is_known).cloned()
        };
        named(&EXPIRIES)
            .map(Condition::Expiry)
            .or_else(|| named(&GUARDS).map(Condition::Guard))
            .or_else(|| named(&LICENCES).map(Condition::Licence))
    }

    /// Returns a field that may hold answers.
    pub(super) fn of_answers(&self) -> Option<Condition> {
        let mut varying = self.0.iter().filter(|(_, field)| field.is_used && field.varies);
        varying.next().map(|(name, _)| Condition::Answers(name.clone()))
    }

    /// Returns the fields that each of the `calls` has, and that have the same value in several.
    pub(super) fn complete(&mut self, calls: usize) -> Vec<Column> {
        let columns = self.0.iter_mut().filter_map(|(name, field)| {
            let of_calls = field.of_calls.take().filter(|values| values.len() == calls)?;
            let mut names = vec![String::new(); field.numbers.len()];
            for (value, number) in field.numbers.drain() {
                names[number as usize] = plain(&value).into_owned();
            }
            (1 < names.len() && names.len() < calls).then(|| Column { name: name.clone(), names, of_calls })
        });
        columns.collect()
    }
}
