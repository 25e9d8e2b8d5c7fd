//! Readings in which the file spells the values in answers differently from those in writes, for example with a tag, an id or a version.
//!
//! A store that is broken still returns some value that was written. So these readings apply only if no answer has one. They go by the
//! values alone, and know no names of fields.

mod places;
mod projection;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use self::places::{change_found, found, is_whole, written};
use self::projection::Projection;
use super::super::hints::Hints;
use super::super::mapping::flag;
use super::reading::Reading;
use crate::history::text::short;
use crate::history::{History, Operation, Outcome};
use crate::workloads::Spec;

/// Number of answers from which projections are proposed.
const SAMPLES: usize = 8;
/// Maximum number of projections that are compared with all answers.
const PROJECTIONS_MAX: usize = 8;
/// Number of different unwritten values from which a spelling is doubted although none of them holds a written value.
const STRANGERS_MIN: usize = 3;

/// Returns the readings, from the strictest to the mildest. An anomaly that remains under all of them is the store's.
pub(crate) fn spellings(history: &History) -> Vec<Reading> {
    let Some(values) = Values::without_overlap(history) else { return Vec::new() };
    let projections = values.best_projections();
    if projections.is_empty() {
        return values.as_unreadable().into_iter().collect();
    }
    let both = |projection| [Some(values.as_projected(projection)), values.as_partly_projected(projection)];
    projections.iter().flat_map(both).flatten().collect()
}

/// Reads that answer lists make writes pass for additions to a set. But each list may hold the value of a register, and its version.
pub(super) fn as_registers(history: &History) -> Vec<Reading> {
    let is_guessed = history.spec() == Spec::Set
        && !Hints::of(history).workload_given
        && history.operations().iter().all(|call| call.f != "add");
    if !is_guessed {
        return Vec::new();
    }
    let registers = history.clone().with_scenario("register");
    let Some(values) = Values::without_overlap(&registers) else { return Vec::new() };
    let projections =
        values.best_projections().into_iter().filter(|projection| values.matches(projection) > 1);
    projections.map(|projection| values.as_projected(&projection)).collect()
}

/// A value that a call has found in an object.
struct Found<'a> {
    call: &'a Operation,
    key: String,
    value: Value,
}

struct Values<'a> {
    history: &'a History,
    /// The codes of the values that calls may have written, by key.
    written: FxHashMap<String, FxHashSet<i64>>,
    /// The position at which the first write of each key began.
    first_writes: FxHashMap<String, u64>,
    /// The first written value.
    example: Value,
    found: Vec<Found<'a>>,
}

impl<'a> Values<'a> {
    /// Returns `None` if some call has found a value as it was written.
    fn without_overlap(history: &'a History) -> Option<Values<'a>> {
        let calls = history.origin().is_foreign().then(|| history.operations())?;
        let mut values = Values {
            history,
            written: FxHashMap::default(),
            first_writes: FxHashMap::default(),
            example: calls.iter().flat_map(written).next()?.1,
            found: Vec::new(),
        };
        let mut of_any_key = FxHashSet::default();
        for call in calls {
            for (key, value) in written(call) {
                let code = history.codes().number(&value);
                of_any_key.insert(code);
                values.first_writes.entry(key.clone()).or_insert(call.invoked.i);
                values.written.entry(key).or_default().insert(code);
            }
        }
        for call in calls {
            for (key, value) in found(history, call)? {
                if of_any_key.contains(&history.codes().number(&value)) {
                    return None;
                }
                values.found.push(Found { call, key, value });
            }
        }
        Some(values)
    }

    fn is_written(&self, key: &str, value: &Value) -> bool {
        self.written.get(key).is_some_and(|codes| codes.contains(&self.history.codes().number(value)))
    }

    /// Returns the projections that make the most answers written values, if they fit the answers at all.
    fn best_projections(&self) -> Vec<Projection> {
        let mut proposed = Vec::new();
        let proposals = self.found.iter().map(|Found { key, value, .. }| {
            Projection::all(value, &self.example, &|part| self.is_written(key, part))
        });
        for projection in proposals.filter(|proposals| !proposals.is_empty()).take(SAMPLES).flatten() {
            if !proposed.contains(&projection) && proposed.len() < PROJECTIONS_MAX {
                proposed.push(projection);
            }
        }
        let scored: Vec<_> = proposed.into_iter().map(|one| (self.matches(&one), one)).collect();
        let best = scored.iter().map(|(matches, _)| *matches).max().filter(|best| *best > 0);
        scored.into_iter().filter(|(matches, _)| Some(*matches) == best).map(|(_, one)| one).collect()
    }

    /// Counts the different answers that become written values; 0 unless these are most of those that have the projected part.
    fn matches(&self, projection: &Projection) -> usize {
        let mut seen = FxHashSet::default();
        let mut matches = 0;
        let mut misses = 0;
        for Found { key, value, .. } in &self.found {
            let Some(part) = projection.apply(value).filter(|part| !part.is_null()) else { continue };
            if !seen.insert((key, self.history.codes().number(&part))) {
                continue;
            }
            if self.is_written(key, &part) {
                matches += 1;
            } else {
                misses += 1;
            }
        }
        if matches >= misses && matches >= projection.matches_min() { matches } else { 0 }
    }

    /// An answer that lacks the projected part has found nothing.
    fn as_projected(&self, projection: &Projection) -> Reading {
        let history = self.changed(&|_, value| Some(projection.apply(value).unwrap_or_default()));
        Reading { history, assumes: self.assumption(projection), remedy: self.remedy(projection) }
    }

    /// An answer that becomes no written value may be an error, or have another spelling again. So it tells nothing.
    fn as_partly_projected(&self, projection: &Projection) -> Option<Reading> {
        let part = |key: &str, value: &Value| {
            projection.apply(value).filter(|part| part.is_null() || self.is_written(key, part))
        };
        let other = self.found.iter().find(|found| part(&found.key, &found.value).is_none())?;
        Some(Reading {
            history: self.changed(&part),
            assumes: format!(
                "{}, and answers such as {} tell nothing about the data",
                self.assumption(projection),
                shown(&other.value)
            ),
            remedy: format!("record these as errors, and {}", self.remedy(projection)),
        })
    }

    /// The answers keep changing among values of one shape, as those of an encoding such as Base64 do.
    fn as_unreadable(&self) -> Option<Reading> {
        // A written list may be an element with its key. Other tools compare such lists as they are.
        if self.example.is_array() {
            return None;
        }
        let is_initial = |found: &Found<'_>| {
            self.first_writes
                .get(&found.key)
                .is_none_or(|begun| found.call.ended().is_some_and(|end| end.i < *begun))
        };
        let code = |found: &Found<'_>| self.history.codes().number(&found.value);
        let initial: FxHashSet<i64> = self.found.iter().filter(|found| is_initial(found)).map(code).collect();
        let later: Vec<_> = self.found.iter().filter(|found| !initial.contains(&code(found))).collect();
        let first = later.first()?;
        let has_one_shape = later.iter().all(|found| is_same_kind(&found.value, &first.value));
        let strangers: FxHashSet<i64> = later.iter().map(|found| code(found)).collect();
        (has_one_shape && strangers.len() >= STRANGERS_MIN).then(|| Reading {
            history: self.changed(&|_, _| None),
            assumes: format!(
                "the file spells values differently in writes, such as {}, and in answers, such as {}",
                shown(&self.example),
                shown(&first.value)
            ),
            remedy: "record both in the same form".to_owned(),
        })
    }

    fn assumption(&self, projection: &Projection) -> String {
        let example = self.found.iter().find_map(|Found { key, value, .. }| {
            let part = projection.apply(value).filter(|part| self.is_written(key, part))?;
            Some(format!(", so that {} stands for {}", shown(value), shown(&part)))
        });
        format!(
            "the store adds metadata, such as a tag or a version, to each value{}",
            example.unwrap_or_default()
        )
    }

    fn remedy(&self, projection: &Projection) -> String {
        let are_whole = self.found.iter().all(|found| is_whole(self.history, found.call));
        match (projection, &Hints::of(self.history).answer_field) {
            (Projection::Part(path), Some(field)) if are_whole => {
                format!("pass {}", flag("result", &format!("{field}.{}", path.join("."))))
            }
            _ => "record only the value".to_owned(),
        }
    }

    /// Replaces each value that was found. A call for which `new` returns `None` loses its answer.
    fn changed(&self, new: &dyn Fn(&str, &Value) -> Option<Value>) -> History {
        let mut other = self.history.clone();
        for call in other.operations_mut() {
            if change_found(self.history, call, new).is_none() {
                call.outcome = Outcome::Info { at: None, error: None };
            }
        }
        other
    }
}

fn is_same_kind(one: &Value, other: &Value) -> bool {
    std::mem::discriminant(one) == std::mem::discriminant(other)
}

fn shown(value: &Value) -> String {
    short(&value.to_string())
}
