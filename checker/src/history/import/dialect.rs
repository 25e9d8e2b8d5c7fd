//! How one file names and writes things, as far as it has been read, and what had to be assumed about that.

use std::collections::{BTreeMap, BTreeSet};

use super::super::Origin;
use super::super::file::Torn;
use super::super::text::short;
use super::field_names::{Field, FieldNames};
use super::mapping::{Mapping, ROLES, Role};
use super::rewrites::SWITCH;
use super::timeline::Timeline;

/// Maximum number of words, and of fields, that are named in the output.
const NAMED_MAX: usize = 24;

#[derive(Debug, Default)]
pub(super) struct Dialect {
    pub(super) names: FieldNames,
    pub(super) timeline: Timeline,
    pub(super) notes: Notes,
    pub(super) is_verbatim: bool,
    pub(super) has_exact_values: bool,
    /// Whether Jepsen's types of events are taken at their word.
    pub(super) is_of_tool: bool,
    /// The last line, if it ends in the middle of an event.
    pub(super) torn: Option<Torn>,
}

/// What the output says about a file.
#[derive(Debug, Default)]
pub(super) struct Notes {
    /// Words of the file, and the settings of a mapping that would say what they were taken for.
    words: BTreeMap<String, BTreeSet<String>>,
    /// Fields that have no effect on the verdict.
    unread: BTreeSet<String>,
    /// The paths of the mapping that some event has.
    found: BTreeSet<String>,
    /// The first answer that was taken for the wrapper of a value.
    pub(super) wrapper: Option<String>,
}

impl Notes {
    /// Notes that a word was taken for the function or the outcome `meaning`.
    pub(super) fn word(&mut self, word: &str, group: &str, meaning: &str) {
        let is_it = |setting: &String| setting.split_once('.') == Some((group, meaning));
        let is_known = self.words.get(word).is_some_and(|settings| settings.iter().any(is_it));
        if !is_known && !word.eq_ignore_ascii_case(meaning) && self.words.len() < NAMED_MAX {
            self.words.entry(word.to_owned()).or_default().insert(format!("{group}.{meaning}"));
        }
    }

    pub(super) fn unread(&mut self, name: &str) {
        if self.unread.len() < NAMED_MAX && !self.unread.contains(name) {
            self.unread.insert(name.to_owned());
        }
    }

    pub(super) fn found(&mut self, path: &str) {
        if !self.found.contains(path) {
            self.found.insert(path.to_owned());
        }
    }
}

impl Dialect {
    pub(super) fn new(mapping: &Mapping) -> Dialect {
        Dialect {
            timeline: Timeline::new(mapping.times.clone()),
            is_verbatim: mapping.is_verbatim,
            has_exact_values: mapping.has_exact_values,
            ..Dialect::default()
        }
    }

    /// Returns an error if the mapping names a field that no event has. Errors and outcomes may well be missing.
    pub(super) fn missing(&self, mapping: &Mapping) -> Option<String> {
        let is_missing = |(role, paths): &&(Role, Vec<String>)| {
            let is_there = |path: &String| self.notes.found.contains(path);
            match role {
                Role::Field(Field::Key) => !paths.iter().all(is_there),
                Role::Field(Field::Error) | Role::Argument(_) | Role::Ignored => false,
                Role::Field(_) => !paths.is_empty() && !paths.iter().any(is_there),
            }
        };
        let (_, paths) = mapping.fields.iter().find(is_missing)?;
        let path = paths.iter().find(|path| !self.notes.found.contains(*path))?;
        Some(format!("no event has the field `{path}` of --map"))
    }

    /// Adds what was assumed, as settings of a mapping, and what was not read.
    pub(super) fn report(&self, mapping: &Mapping, origin: &mut Origin) {
        let mut settings = Vec::new();
        for (role, field) in ROLES {
            let mut names = self.names.used(field);
            if field == Field::Status {
                names.extend(self.names.used(Field::Success));
            }
            let is_usual = names.iter().all(|name| name.eq_ignore_ascii_case(role) || *name == "f");
            if !is_usual && !mapping.names(field) {
                settings.push(format!("{role}={}", names.join(",")));
            }
        }
        let mut words: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (word, meanings) in &self.notes.words {
            meanings.iter().for_each(|setting| words.entry(setting).or_default().push(short(word)));
        }
        settings.extend(words.iter().map(|(setting, words)| format!("{setting}={}", words.join(","))));
        settings.extend(self.timeline.assumptions());
        let wrapped = |answer| format!("answers such as {answer} only wrap a value {SWITCH}");
        settings.extend(self.notes.wrapper.as_ref().map(wrapped));
        let absent = mapping
            .paths()
            .filter(|(role, path)| *role != Role::Ignored && !self.notes.found.contains(*path));
        settings.extend(absent.map(|(_, path)| format!("no event needs the field `{path}` of --map")));
        origin.assumptions.splice(..0, settings);
        origin.unjudged.extend(self.notes.unread.iter().map(|name| format!("the field `{name}`")));
    }
}
