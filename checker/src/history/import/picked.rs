//! Takes the fields that a mapping names out of an event.

use super::super::text::{NULL, fields, parts, plain};
use super::field_names::Field;
use super::mapping::{Mapping, Role, below};

/// An event, divided by a mapping. Values are JSON text.
#[derive(Debug, Default)]
pub(super) struct Picked<'a> {
    /// The value of each field that the mapping names, and the path at which it stands.
    pub(super) named: Vec<(Field, &'a str, String)>,
    /// The fields that the mapping says nothing about.
    pub(super) rest: Vec<(&'a str, &'a str)>,
    /// Single arguments under their usual names, and nested fields beside those that the mapping names.
    pub(super) others: Vec<(String, String)>,
    /// The paths of the mapping that the event has.
    pub(super) found: Vec<(&'a str, &'a str)>,
}

/// Returns whether a field remains the argument or the answer, although the mapping names parts of it.
fn stays_whole(name: &str, mapping: &Mapping) -> bool {
    (mapping.is_verbatim
        || mapping.paths().all(|(role, path)| role == Role::Ignored || below(path, name).is_none()))
        && matches!(mapping.column(name), Some((field @ (Field::Value | Field::Answer), _)) if !mapping.names(field))
}

impl<'a> Picked<'a> {
    pub(super) fn new(event: Vec<(&'a str, &'a str)>, mapping: &'a Mapping) -> Picked<'a> {
        let mut picked = Picked::default();
        for (name, value) in event {
            let others = picked.others.len();
            if !picked.take(name, value, mapping) || stays_whole(name, mapping) {
                picked.others.truncate(others);
                picked.rest.push((name, value));
            }
        }
        for (role, paths) in &mapping.fields {
            let at = |path: &String| picked.found.iter().find(|(found, _)| found == path).copied();
            let mut found = paths.iter().filter_map(at);
            let first = found.clone().find(|(_, value)| *value != NULL).or_else(|| found.next());
            match (*role, first) {
                (Role::Field(Field::Key), Some((path, value))) if paths.len() > 1 && value != NULL => {
                    let parts: Vec<&str> =
                        paths.iter().map(|path| at(path).map_or(NULL, |(_, part)| part)).collect();
                    picked.named.push((Field::Key, path, format!("[{}]", parts.join(","))));
                }
                (Role::Field(field), Some((path, value))) => {
                    picked.named.push((field, path, value.to_owned()))
                }
                (Role::Argument(name), Some((_, value))) => {
                    picked.others.push((name.to_owned(), value.to_owned()))
                }
                (Role::Ignored, _) | (_, None) => {}
            }
        }
        picked
    }

    /// Returns whether the mapping names the field at `path`, or one within it.
    fn take(&mut self, path: &str, value: &'a str, mapping: &'a Mapping) -> bool {
        let named = mapping.paths().map(|(_, named)| named).filter(|named| named.eq_ignore_ascii_case(path));
        let before = self.found.len();
        self.found.extend(named.map(|named| (named, value)));
        let is_named = self.found.len() > before;
        if !mapping.paths().any(|(_, named)| below(named, path).is_some()) {
            return is_named;
        }
        let by_name =
            fields(value).into_iter().flatten().map(|(name, inner)| (plain(name).into_owned(), inner));
        let by_place =
            parts(value).into_iter().flatten().enumerate().map(|(at, inner)| (at.to_string(), inner));
        for (name, inner) in by_name.chain(by_place) {
            let path = format!("{path}.{name}");
            if !self.take(&path, inner, mapping) && !is_named {
                self.others.push((path, inner.to_owned()));
            }
        }
        // A plain value has none of the named parts, and may mean something else.
        is_named || value == NULL || value.starts_with(['{', '['])
    }
}
