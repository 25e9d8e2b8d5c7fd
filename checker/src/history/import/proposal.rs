//! Proposes a mapping for a file that was refused. The user decides whether it is right; nothing here is applied.

mod support;

use crate::terminal::shell_word;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io::Read;

use super::super::text::{NULL, fields, plain};
use super::document::Document;
use super::elements::{Elements, Notation};
use super::field_names::{Field, field, is_time};
use super::function;
use super::mapping::{FUNCTIONS, Mapping, ROLES, Role, meaning};
use super::words::{is_status, is_type};
use support::{Calls, Flow, may_be_key};

const EVENTS_MAX: usize = 200;
const COLUMNS_MAX: usize = 40;
/// Maximum number of different functions.
const WORDS_MAX: usize = 12;

/// A field, and its value in each event that has it, as JSON text.
pub(super) struct Column {
    path: String,
    values: Vec<String>,
    /// The number of each value's event.
    events: Vec<usize>,
}

/// Returns the fields of the first events. Nested fields have paths.
pub(super) fn columns(input: impl Read, notation: Notation, any_names: &Mapping) -> Vec<Column> {
    fn add(columns: &mut Vec<Column>, event: usize, path: String, value: &str, is_outer: bool) {
        if let Some(inner) = fields(value)
            && is_outer
        {
            return inner.for_each(|(name, value)| {
                add(columns, event, format!("{path}.{}", plain(name)), value, false)
            });
        }
        match columns.iter().position(|column| column.path == path) {
            _ if value == NULL => {}
            Some(at) => {
                columns[at].values.push(value.to_owned());
                columns[at].events.push(event);
            }
            None if columns.len() < COLUMNS_MAX => {
                columns.push(Column { path, values: vec![value.to_owned()], events: vec![event] })
            }
            None => {}
        }
    }
    let mut elements = Elements::new(input, notation);
    let mut columns = Vec::new();
    if Document::enter(&mut elements, any_names).is_err() {
        return columns;
    }
    for event in 0..EVENTS_MAX {
        let Ok(Some(element)) = elements.next_text() else { break };
        for (name, value) in element.fields().into_iter().flatten() {
            let is_whole = matches!(name, "value" | "error") || is_time(value);
            add(&mut columns, event, name.to_owned(), value, !is_whole);
        }
    }
    columns
}

/// Joins the fields of those `files` that have the layout of the file with the fields `own`. So all of them get one proposal.
pub(super) fn joined(own: Vec<Column>, files: impl Iterator<Item = Vec<Column>>) -> Vec<Column> {
    let is_alike = |other: &Vec<Column>| {
        let shared = other.iter().filter(|column| own.iter().any(|known| known.path == column.path)).count();
        2 * shared > own.len().max(other.len())
    };
    let mut all: Vec<Column> = Vec::new();
    for (number, columns) in files.filter(is_alike).enumerate() {
        for mut column in columns {
            column.events.iter_mut().for_each(|event| *event += number * EVENTS_MAX);
            match all.iter_mut().find(|known| known.path == column.path) {
                Some(known) => {
                    known.values.append(&mut column.values);
                    known.events.append(&mut column.events);
                }
                None => all.push(column),
            }
        }
    }
    if all.is_empty() { own } else { all }
}

impl Column {
    fn entries(&self) -> impl Iterator<Item = (usize, &str)> {
        self.events.iter().copied().zip(self.values.iter().map(String::as_str))
    }

    /// The role of the object around a nested field, such as `output` in `output.value`.
    fn outer_role(&self) -> Option<Field> {
        Some(field(self.path.split_once('.')?.0)?.0)
    }

    fn distinct(&self) -> BTreeSet<&str> {
        self.values.iter().map(String::as_str).collect()
    }

    fn holds(&self, fits: impl Fn(&str) -> bool) -> bool {
        self.values.iter().all(|value| fits(value))
    }

    fn holds_words(&self) -> bool {
        self.holds(|value| value.starts_with('"') && !value.contains(|letter: char| letter.is_ascii_digit()))
    }

    /// Returns the mean of numbers; dates count as large numbers that ascend with their text.
    fn size(&self) -> (u64, &str) {
        let sum: f64 = self.values.iter().map(|value| plain(value).parse().unwrap_or(f64::MAX)).sum();
        ((sum / self.values.len() as f64 * 1e3) as u64, &self.values[0])
    }
}

/// The fields that have a role so far, and the others.
struct Proposal<'a> {
    roles: Vec<(Field, &'a Column)>,
    free: Vec<&'a Column>,
    mapping: &'a Mapping,
}

impl<'a> Proposal<'a> {
    fn of(&self, field: Field) -> Option<&'a Column> {
        self.roles.iter().find(|(known, _)| *known == field).map(|(_, column)| *column)
    }

    fn has(&self, field: Field) -> bool {
        self.of(field).is_some()
    }

    /// Gives a role to the first field that fits, unless another one has it.
    fn assign(&mut self, field: Field, fits: impl Fn(&Column) -> bool) {
        let is_none = self.mapping.fields.contains(&(Role::Field(field), Vec::new()));
        if let Some(at) =
            self.free.iter().position(|column| fits(column)).filter(|_| !self.has(field) && !is_none)
        {
            self.roles.push((field, self.free.remove(at)));
        }
    }

    /// Gives the argument and the answer to the two fields between which most values pass, even against their names. Returns these values.
    fn assign_by_values(&mut self, calls: &Calls, events: usize) -> Vec<Flow> {
        const DATA: [Field; 2] = [Field::Value, Field::Answer];
        let is_stated =
            |role: Field| self.mapping.fields.iter().any(|(known, _)| *known == Role::Field(role));
        let named = self.roles.iter().filter(|(role, _)| DATA.contains(role)).map(|(_, column)| *column);
        // A field that every event has may as well be the client or the key, whose numbers also recur.
        let is_data = |column: &&Column| {
            column.values.len() < events || column.outer_role().is_some_and(|role| DATA.contains(&role))
        };
        let all: Vec<&Column> = named.chain(self.free.iter().copied().filter(is_data)).collect();
        let fits = |role: Field, column: &Column| {
            !is_stated(role) || self.of(role).is_some_and(|stated| stated.path == column.path)
        };
        let pairs = all.iter().flat_map(|argument| all.iter().map(move |answer| [*argument, *answer]));
        // One field may hold both, if its name says so.
        let is_possible = |[argument, answer]: &[&Column; 2]| {
            let is_named = self.of(Field::Value).is_some_and(|named| named.path == argument.path);
            fits(Field::Value, argument)
                && fits(Field::Answer, answer)
                && (argument.path != answer.path || is_named)
        };
        let scored = pairs.filter(is_possible).map(|pair| (calls.flows(pair[0], pair[1]), pair));
        // Among equals, the first pair of two fields wins.
        let best = scored.min_by_key(|(flows, [one, other])| (Reverse(flows.len()), one.path == other.path));
        let Some((flows, [argument, answer])) = best.filter(|(flows, _)| !flows.is_empty()) else {
            return Vec::new();
        };
        if argument.path != answer.path {
            let replaced = self.roles.extract_if(.., |(role, _)| DATA.contains(role));
            self.free.extend(replaced.map(|(_, column)| column));
            self.assign(Field::Value, |column| column.path == argument.path);
            self.assign(Field::Answer, |column| column.path == answer.path);
        }
        flows
    }

    fn assign_times(&mut self) {
        let is_times =
            |column: &&Column| column.holds(is_time) && column.distinct().len() * 2 > column.values.len();
        let mut times: Vec<&Column> = self.free.iter().copied().filter(is_times).collect();
        times.sort_by_key(|column| column.size());
        // Dates and numbers are not the times of one call.
        let is_date = |column: &Column| column.values[0].contains(':');
        let has_one_date = times.iter().filter(|column| is_date(column)).count() == 1;
        let wanted: &[Field] = match self.has(Field::Type) {
            _ if self.has(Field::Time) => &[],
            true => &[Field::Time],
            false if self.has(Field::Duration) => &[Field::Start],
            false if has_one_date && !self.has(Field::Start) && !self.has(Field::End) => {
                // Durations are the smallest numbers with a fraction.
                let duration = times
                    .iter()
                    .find(|column| !is_date(column) && column.values.iter().any(|value| value.contains('.')));
                self.assign(Field::Duration, |column| {
                    duration.is_some_and(|duration| duration.path == column.path)
                });
                &[Field::Start]
            }
            false => &[Field::End, Field::Start],
        };
        for field in wanted {
            if !self.has(*field)
                && let Some(latest) = times.pop()
            {
                self.assign(*field, |column| column.path == latest.path);
            }
        }
        // A time and a duration: loggers write their line when the call has ended.
        if !self.has(Field::Type)
            && self.has(Field::Duration)
            && !self.has(Field::Start)
            && !self.has(Field::End)
        {
            self.roles
                .iter_mut()
                .filter(|(field, _)| *field == Field::Time)
                .for_each(|(field, _)| *field = Field::End);
        }
    }
}

/// Returns the lines that follow the cause of a refusal; `None` if the fields have their standard names.
pub(super) fn text(columns: &[Column], mapping: &Mapping) -> Option<String> {
    let mut proposal = Proposal { roles: Vec::new(), free: columns.iter().collect(), mapping };
    for (role, path) in mapping.paths() {
        let is_named = |column: &Column| column.path.eq_ignore_ascii_case(path);
        if let Role::Field(field) = role {
            proposal.assign(field, is_named);
        }
        proposal.free.retain(|column| !is_named(column));
    }
    let is_function = |word: &str| FUNCTIONS.contains(&&*function::known(&plain(word)));
    for (_, role) in ROLES {
        let by_name = |name: &str| {
            field(name)
                .is_some_and(|(known, _)| known == role || (known, role) == (Field::Success, Field::Status))
        };
        let fits = |column: &Column| match role {
            Field::Type => !column.values.iter().any(|word| is_function(word)),
            Field::Value => column.outer_role() != Some(Field::Answer),
            _ => true,
        };
        proposal.assign(role, |column| by_name(&column.path) && fits(column));
        proposal.assign(role, |column| column.path.rsplit('.').next().is_some_and(by_name) && fits(column));
    }
    proposal.assign(Field::Function, |column| column.values.iter().any(|word| is_function(word)));
    proposal.assign(Field::Status, |column| column.holds_words() && column.holds(is_status));
    proposal.assign(Field::Type, |column| column.holds(is_type));
    // A history has few functions, and at least two.
    let count =
        |column: &Column| Some(column.distinct().len()).filter(|count| *count > 1 && column.holds_words());
    let fewest = proposal.free.iter().filter_map(|column| count(column)).min();
    proposal.assign(Field::Function, |column| fewest.is_some() && count(column) == fewest);
    proposal.assign_times();
    let events = columns.iter().map(|column| column.values.len()).max()?;
    let is_full = |column: &Column| column.values.len() == events;
    let calls = Calls::of(proposal.of(Field::Function));
    let flows = proposal.assign_by_values(&calls, events);
    let varies = |column: &Column| is_full(column) && column.distinct().len() > 1;
    proposal.assign(Field::Key, |column| !flows.is_empty() && varies(column) && may_be_key(column, &flows));
    proposal.assign(Field::Client, varies);
    proposal.assign(Field::Key, |column| {
        is_full(column) && column.holds(|value| value.starts_with('"')) && may_be_key(column, &flows)
    });
    let is_outside = |column: &Column, role| column.outer_role() != Some(role);
    proposal
        .assign(Field::Value, |column| calls.may_be_argument(column) && is_outside(column, Field::Answer));
    proposal.assign(Field::Answer, |column| {
        flows.is_empty() && calls.may_be_answer(column) && is_outside(column, Field::Value)
    });
    let named = ROLES.into_iter().filter_map(|(role, field)| Some((role, &proposal.of(field)?.path)));
    if named.clone().all(|(role, path)| role == path || path == "f") && mapping.is_empty() {
        return None;
    }
    let settings: Vec<String> =
        named.map(|(role, path)| format!("--map {}", shell_word(&format!("{role}={path}")))).collect();
    let mut text = format!(
        "\nAssay would try this mapping; correct it, and add it to the command:\n  {}",
        settings.join(" ")
    );
    let unknown = |field, is_known: &dyn Fn(&str) -> bool| {
        let words = proposal.of(field).map(Column::distinct).unwrap_or_default().into_iter();
        let unknown = words.filter(|word| !is_known(word));
        unknown.take(WORDS_MAX).map(|word| plain(word).into_owned()).collect::<Vec<_>>()
    };
    let is_outcome = |word: &str| {
        is_type(word)
            || is_status(word)
            || matches!(word, "true" | "false")
            || meaning(&mapping.outcomes, &plain(word)).is_some()
    };
    for (words, setting) in [
        (
            unknown(Field::Function, &|word| {
                is_function(word) || meaning(&mapping.functions, &plain(word)).is_some()
            }),
            "function.read",
        ),
        (unknown(Field::Type, &is_outcome), "outcome.invoke"),
        (unknown(Field::Status, &is_outcome), "outcome.ok"),
    ] {
        if let Some(first) = words.first() {
            let example = shell_word(&format!("{setting}={first}"));
            let listed = words.join(", ");
            text.push_str(&format!("\nSay what these words mean, as in --map {example}: {listed}"));
        }
    }
    if !proposal.free.is_empty() {
        let paths: Vec<&str> = proposal.free.iter().map(|column| column.path.as_str()).collect();
        text.push_str(&format!("\nOther fields: {}", paths.join(", ")));
    }
    Some(text)
}
