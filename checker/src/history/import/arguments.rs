//! Parts of an operation's value that the spec of its history does not read.

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::super::text::plain;
use super::super::{History, Json, Operation};
use super::guards::{Effect, effect, is_among, is_set};
use super::hints::Condition;
use super::mapping::Mapping;
use crate::workloads::Spec;

/// Maximum number of fields that are searched for in all answers.
const SEARCHED_MAX: usize = 16;

/// Returns the fields that a spec reads in the argument of a function; `None` if the argument is data, or has its own decoder.
fn known(spec: Spec, f: &str) -> Option<&'static str> {
    Some(match (spec, f) {
        (Spec::Bank, "transfer") => "from to amount",
        (Spec::Bank, _) => return None,
        (_, "read" | "get") => "serializable value key",
        _ if spec.is_conditional() => "value version absent",
        (_, "delete" | "dequeue" | "pop" | "drain" | "generate") => "value key",
        _ => return None,
    })
}

/// Returns the parts of values that may decide outcomes.
pub(super) fn unread(history: &History) -> Vec<Condition> {
    let spec = history.spec();
    let operations = history.operations();
    if matches!(spec, Spec::Kv | Spec::Api | Spec::Echo | Spec::Unknown) {
        return Vec::new();
    }
    let has_options = matches!(
        spec,
        Spec::Watch
            | Spec::Lease
            | Spec::Lock
            | Spec::LockUnfenced
            | Spec::Election
            | Spec::Kafka
            | Spec::Bank
    );
    let reads = || operations.iter().filter(|call| is_among(&call.f, "read get dequeue pop drain contains"));
    let mut seen = FxHashSet::default();
    let mut searches = 0..SEARCHED_MAX;
    let mut found = Vec::from_iter(further_argument(history));
    for operation in operations {
        for (quoted, value) in operation.value.fields().into_iter().flatten() {
            let name = plain(quoted);
            let known = if !has_options || spec == Spec::Bank { known(spec, &operation.f) } else { None };
            // A line with a whole call has the answer in the place of the argument.
            let is_answer = || {
                operation.f != "transfer"
                    && known.is_some()
                    && operation.answer() == Some(&operation.value)
                    && operation.f != "delete"
            };
            if seen.contains(&(&operation.f, quoted)) || !is_set(&name, value) || is_answer() {
                continue;
            }
            seen.insert((&operation.f, quoted));
            let effect = effect(&name);
            match known {
                Some(known) if !is_among(&name, known) => found.extend(Condition::of(effect, &name)),
                Some(_) => {}
                None if has_options => found.extend(
                    (effect == Effect::Guard && name != "prev_kv").then(|| Condition::Guard(name.into())),
                ),
                // A field of the data comes back in reads.
                None if (!matches!(effect, Effect::Unknown | Effect::Metadata | Effect::Licence)
                    || effect == Effect::Unknown
                        && name != "value"
                        && operation.value.mentions("\"value\""))
                    && searches.next().is_some()
                    && !reads().any(|read| {
                        read.value.mentions(quoted)
                            || read.answer().is_some_and(|found| found.mentions(quoted))
                    }) =>
                {
                    found.push(Condition::InValue(name.into()));
                }
                None => {}
            }
        }
    }
    found
}

/// Detects writes of `[value, option]` whose reads return only the value, and deletions that name a value or version.
fn further_argument(history: &History) -> Option<Condition> {
    if history.spec() != Spec::Register {
        return None;
    }
    let calls = |names: [&'static str; 2]| {
        history.operations().iter().filter(move |call| names.contains(&call.f.as_str()))
    };
    let lists = calls(["write", "put"]).filter_map(|write| write.value.parts());
    let firsts: FxHashSet<&str> =
        lists.filter_map(|mut parts| parts.next().filter(|_| parts.next().is_some())).collect();
    let mut found = calls(["read", "get"]).filter_map(Operation::answer);
    let has_options = !firsts.is_empty()
        && found.clone().all(|found| found.parts().is_none())
        && found.any(|found| firsts.contains(&*found.to_string()));
    let names_version = |delete: &Operation| {
        delete.value.as_i64().is_some_and(|version| version > 0)
            && delete.answer().is_some_and(|answer| *answer != delete.value)
    };
    let f = if has_options {
        "write"
    } else {
        calls(["delete"; 2]).find(|delete| names_version(delete)).map(|_| "delete")?
    };
    Some(Condition::Argument(f))
}

/// Removes the fields of `--map ignore=` from an object. If only `value` remains, that replaces the object.
pub(super) fn strip(json: &mut Json, mapping: &Mapping) {
    if json.fields().is_some_and(|mut fields| fields.any(|(name, _)| mapping.ignores(&plain(name)))) {
        json.edit(|value| {
            let Value::Object(fields) = value else { return };
            fields.retain(|name, _| !mapping.ignores(name));
            if fields.keys().all(|name| name == "value") {
                *value = fields.remove("value").unwrap_or_default();
            }
        });
    }
}
