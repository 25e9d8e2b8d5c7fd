//! Fields without a known meaning. One of them may name the object of each call.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::super::text::plain;
use super::guards::{Effect, effect, holds_condition, is_absence, is_among, is_expectation, is_set, noun};
use super::hints::{Column, Condition, Place, Source};
use super::words::READS;

/// Maximum number of fields whose values are kept.
const KEPT_MAX: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Columns(BTreeMap<String, FieldCounts>);

#[derive(Debug, Default)]
struct FieldCounts {
    /// Number of events that have it.
    count: u64,
    /// Where it stands; `None` if it is always empty, or the strictest choice.
    place: Option<Place>,
    /// The functions whose requests set it.
    functions: BTreeSet<String>,
    /// Where a request expects 0. That is a filler if reads do so too.
    expects_zero: Option<Place>,
    is_in_reads: bool,
    holds_condition: bool,
    first: String,
    varies: bool,
    numbers: FxHashMap<String, u32>,
    /// The number of the value in each call; `None` if not every call has a text or number there.
    of_calls: Option<Vec<u32>>,
}

impl Columns {
    /// Takes the fields of an event. `call` is the index of the call that it begins.
    pub(super) fn add(
        &mut self,
        call: Option<usize>,
        f: &str,
        source: &Source,
        fields: Vec<(String, String)>,
    ) {
        for (name, value) in fields {
            let place = source.place(&name, call.is_some());
            let is_set = is_set(&name, &value);
            let expects_zero = call.is_some() && value == "0" && is_expectation(&name);
            let has_room = self.0.len() < KEPT_MAX;
            let field = self.0.entry(name).or_insert_with(|| FieldCounts {
                of_calls: (has_room && call == Some(0)).then(Vec::new),
                first: value.clone(),
                ..FieldCounts::default()
            });
            field.varies = field.varies || field.first != value;
            field.count += 1;
            field.expects_zero = field.expects_zero.or(expects_zero.then_some(place));
            field.is_in_reads |= expects_zero && READS.contains(&f);
            field.holds_condition |= call.is_some() && holds_condition(&value);
            if is_set {
                field.place = Some(field.place.map_or(place, |known| known.min(place)));
                if call.is_some() && !field.functions.contains(f) {
                    field.functions.insert(f.to_owned());
                }
            }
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

    /// Returns the fields that may decide outcomes, except those that are `understood`. The history has so many `functions`.
    pub(super) fn conditions(&self, functions: usize, understood: impl Fn(&str) -> bool) -> Vec<Condition> {
        let condition = |(name, field): (&String, &FieldCounts)| {
            let place = if field.is_in_reads { field.place } else { field.place.or(field.expects_zero) };
            let place = place.filter(|_| !understood(name))?;
            // Metadata comes with every kind of call, and an argument only with some.
            let is_general = field.functions.len() >= functions;
            let is_of_changes = !is_general && !field.functions.iter().any(|f| READS.contains(&f.as_str()));
            let is_of_writes = field.functions.iter().any(|f| is_among(f, "write put cas delete"));
            let effect = match effect(name) {
                _ if field.holds_condition => Effect::Guard,
                Effect::Licence if name.eq_ignore_ascii_case("mode") && is_of_writes && is_of_changes => {
                    Effect::Guard
                }
                effect => effect,
            };
            let may_decide = match effect {
                Effect::Expiry | Effect::Licence => true,
                // The answer to a `cas` may repeat its `expected`.
                Effect::Guard => place != Place::Answer || noun(name).is_some() || is_absence(name),
                _ if place == Place::Answer || is_general && !field.varies && place != Place::Input => false,
                Effect::Token => true,
                Effect::Version => place.is_request() || is_of_writes || is_of_changes,
                Effect::Unknown | Effect::Metadata => {
                    place == Place::Input && (field.varies || !is_general) || is_of_changes
                }
            };
            Condition::of(effect, name).filter(|_| may_decide)
        };
        self.0.iter().filter_map(condition).collect()
    }

    /// Returns a field that may hold answers.
    pub(super) fn of_answers(&self) -> Option<Condition> {
        let mut varying = self.0.iter().filter(|(_, field)| field.place.is_some() && field.varies);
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
