//! Finds the conditions and arguments that a mapping names, and that no check takes.

use std::collections::BTreeSet;

use super::super::text::NULL;
use super::super::{History, Operation};
use super::field_names::Field;
use super::guards::is_among;
use super::hints::{Condition, Hints};
use super::mapping::{Mapping, Role};
use super::words::READS;
use super::workload::Survey;
use crate::workloads::Spec;

/// One of the settings `expected`, `from`, `to` and `amount`.
struct Argument {
    setting: &'static str,
    field: String,
    /// The functions that have left it unused, each with whether its value was zero.
    left_by: BTreeSet<(String, bool)>,
}

pub(super) struct UnusedArguments(Vec<Argument>);

/// Returns the functions that take the argument of a setting.
fn takers(setting: &str) -> &'static str {
    match setting {
        "expected" => "cas",
        "amount" => "add transfer",
        _ => "cas transfer",
    }
}

impl UnusedArguments {
    pub(super) fn new(mapping: &Mapping) -> UnusedArguments {
        // A field with two roles, such as a place in a list of arguments, has the other one in the other calls.
        let has_one_role = |path: &String| mapping.paths().filter(|(_, other)| other == path).count() == 1;
        let arguments = mapping.fields.iter().filter_map(|(role, paths)| match role {
            Role::Argument(setting) if paths.iter().any(has_one_role) => {
                Some(Argument { setting, field: paths.join(","), left_by: BTreeSet::new() })
            }
            Role::Argument(_) | Role::Field(_) | Role::Ignored => None,
        });
        UnusedArguments(arguments.collect())
    }

    /// Removes the arguments from the fields that an event of the function `f` has left.
    pub(super) fn take(&mut self, f: &str, is_request: bool, fields: &mut Vec<(String, String)>) {
        for Argument { setting, left_by, .. } in &mut self.0 {
            for (_, value) in fields.extract_if(.., |(name, _)| name == setting) {
                let is_repeated = !is_request && is_among(f, takers(setting));
                if value != NULL && !is_repeated {
                    left_by.insert((f.to_owned(), is_among(&value, "0 \"\" false")));
                }
            }
        }
    }

    pub(super) fn conditions(&self, seen: &Survey) -> Vec<Condition> {
        let condition = |Argument { setting, field, left_by }: &Argument| {
            // A recorder with one type for all calls writes zero where a function lacks the argument, also in reads.
            let has_fillers = takers(setting).split(' ').any(|f| seen.knows(f))
                && left_by.iter().any(|(f, is_zero)| *is_zero && READS.contains(&f.as_str()));
            let (f, _) = left_by.iter().find(|(_, is_zero)| !(*is_zero && has_fillers))?;
            Some(Condition::Unused { setting, field: field.clone(), f: Some(f.clone()) })
        };
        self.0.iter().filter_map(condition).collect()
    }
}

/// Returns a doubt if the mapping gives transactions different keys. Only the keys in their steps count.
pub(super) fn key(history: &History, mapping: &Mapping) -> Option<Condition> {
    let (_, field) = mapping.paths().find(|(role, _)| *role == Role::Field(Field::Key))?;
    let mut keys =
        history.operations().iter().filter(|call| call.f == "txn").filter_map(|txn| txn.key.as_ref());
    let first = keys.next()?;
    keys.any(|key| key != first).then(|| Condition::Unused {
        setting: "key",
        field: field.to_owned(),
        f: Some("txn".to_owned()),
    })
}

/// Describes a mapped value of a function that takes no argument, unless it repeats the answer or the key.
pub(super) fn value(operations: &[Operation], spec: Spec, mapping: &Mapping) -> Option<String> {
    let (_, field) = mapping.paths().find(|(role, _)| *role == Role::Field(Field::Value))?;
    if matches!(spec, Spec::Log | Spec::MultiRegister | Spec::LongFork) || spec.is_conditional() {
        return None;
    }
    let call = operations.iter().find(|call| {
        is_among(&call.f, "read get delete dequeue pop drain generate")
            && !call.value.is_null()
            && call.value.as_str().is_none_or(|text| call.key.as_deref() != Some(text))
            && call.answer().is_some_and(|answer| *answer != call.value)
    })?;
    Some(format!("the field `{field}` of `{}`, which takes no argument", call.f))
}

/// Adds a doubt if the mapping names a version, and no check compares it.
pub(super) fn note_version(history: &mut History, mapping: &Mapping) {
    let Some(field) = mapping.versions.first().filter(|field| !field.is_empty()) else { return };
    if !history.spec().is_conditional() {
        let unused = Condition::Unused { setting: "version", field: field.clone(), f: None };
        Hints::edit(history, |hints, _| hints.conditions.push(unused));
    }
}
