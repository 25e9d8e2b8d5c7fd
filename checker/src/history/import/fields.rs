//! Finds the fields of an event, which may have any of their common names.

use std::borrow::Cow;

use super::super::Json;
use super::super::text::{NULL, fields, plain, short};
use super::duration::Duration;
use super::elements::Element;
use super::field_names::{
    Field, FieldNames, Meaning, NAMES, RESPONSE_TIME, VAGUE_NAMES, VALUE_NAMES, field, fits, is_same, is_time,
};
use super::time::Time;
use super::words::is_type;

/// The fields of an event as JSON text, still without a type.
#[derive(Default)]
pub(super) struct Fields<'a> {
    /// For each [`Field`] the place of the name that the event uses, and the value.
    known: [Option<(usize, &'a str)>; NAMES.len()],
    /// The type of the event in a field that has a better name for it.
    other_type: Option<&'a str>,
    /// Names and values of the fields without a known meaning.
    pub(super) others: Vec<(String, String)>,
}

impl<'a> Fields<'a> {
    pub(super) fn new(element: Element<'a>, names: &mut FieldNames) -> Result<Fields<'a>, String> {
        let all = element.fields().ok_or_else(|| match element.text.starts_with("[{") {
            true => "the events are in several lists; `jq -c '.[][]'` joins them".to_owned(),
            false if field(&plain(element.text)).is_some() => {
                "a table of events has a column `f` for what was called, and `type`, or `start` and `end`"
                    .to_owned()
            }
            false => {
                let found = short(element.text);
                format!("an event is a map with `type`, `process`, `f` and `value`, not {found}")
            }
        })?;
        let mut found = Fields::default();
        all.for_each(|(name, value)| found.add(name, value, names));
        // The argument may name key and value in its own way.
        if !found.has(Field::Key)
            && let Some(inner) = found.get(Field::Value).and_then(fields)
        {
            let inner: Vec<_> = inner.map(|(name, value)| (plain(name), value)).collect();
            let is = |wanted, name: &str| matches!(field(name), Some((field, place)) if field == wanted && place > 0);
            let is_key = |(name, _): &(Cow<'_, str>, &str)| is(Field::Key, name);
            if inner.iter().all(|part| is_key(part) || is(Field::Value, &part.0)) && inner.iter().any(is_key)
            {
                found.known[Field::Value as usize] = None;
                inner.iter().for_each(|(name, value)| found.add(name, value, names));
            }
        }
        found.read_response_time();
        // `type` may say what was called, if something else tells that the call began or ended.
        if found.get(Field::Function).is_none()
            && let Some((_, name)) = found.known[Field::Type as usize]
            && !is_type(name)
            && (found.other_type.is_some()
                || [Field::Start, Field::End, Field::Duration].into_iter().any(|field| found.has(field)))
        {
            found.known[Field::Function as usize] = Some((0, name));
            found.known[Field::Type as usize] = found.other_type.map(|name| (0, name));
        }
        // The function, key and value may all be in the argument.
        if found.get(Field::Function).is_none()
            && let Some(inner) = found.get(Field::Value).and_then(fields)
        {
            let inner: Vec<_> = inner.map(|(name, value)| (plain(name), value)).collect();
            if inner.iter().any(|(name, _)| matches!(field(name), Some((Field::Function, _)))) {
                found.known[Field::Value as usize] = None;
                inner.iter().for_each(|(name, value)| found.add(name, value, names));
            }
        }
        Ok(found)
    }

    fn add(&mut self, name: &str, value: &'a str, names: &mut FieldNames) {
        let (field, place) = match names.meaning(name) {
            Meaning::Field(field, place) => (field, place),
            Meaning::Aside => return,
            Meaning::Wrapper if value.starts_with('{') => {
                let inner = fields(value).into_iter().flatten();
                return inner.for_each(|(name, value)| self.add(&plain(name), value, names));
            }
            Meaning::Wrapper | Meaning::Unknown => {
                return self.others.push((name.to_owned(), value.to_owned()));
            }
        };
        // `at` may name a place.
        if field == Field::Time && place > 0 && is_same(name, "at") && !is_time(value) {
            return self.others.push((name.to_owned(), value.to_owned()));
        }
        if !fits(field, place, value) {
            match field {
                // `returned` holds the answer.
                Field::End => self.add_unless_known(Field::Answer, value),
                Field::Duration if is_time(value) => self.add_unless_known(Field::End, value),
                Field::Function => self.add_call(value, names),
                _ => {}
            }
            return;
        }
        let known = &mut self.known[field as usize];
        let unused = match *known {
            Some((better, _)) if better < place => Some((place, value)),
            worse => {
                *known = Some((place, value));
                worse
            }
        };
        match unused {
            Some((_, value)) if field == Field::End => self.add_unless_known(Field::Answer, value),
            Some((_, value)) if field == Field::Type && is_type(value) => self.other_type = Some(value),
            Some((place, value)) if field == Field::Value && NAMES[field as usize][place] == "item" => {
                self.add_unless_known(Field::Key, value);
            }
            // It may be a part of the object's name.
            Some((place, value)) if matches!(field, Field::Key | Field::Value) && value != NULL => {
                self.others.push((NAMES[field as usize][place].to_owned(), value.to_owned()));
            }
            Some(_) | None => {}
        }
    }

    /// Finds out whether a `response_time` is the time of the end or the duration.
    fn read_response_time(&mut self) {
        let Some((RESPONSE_TIME, value)) = self.known[Field::Duration as usize] else { return };
        let time = |text| Time::new(&Json::from_text(text).into()).ok().flatten();
        if time(value) > self.get(Field::Start).and_then(time) && !self.has(Field::End) {
            self.known[Field::End as usize] = Some((0, value));
            self.known[Field::Duration as usize] = None;
        } else {
            self.known[Field::Duration as usize] = Some((0, value));
        }
    }

    fn add_unless_known(&mut self, field: Field, value: &'a str) {
        self.known[field as usize].get_or_insert((0, value));
    }

    /// Adds the fields of an object that describes the call, such as `{"type": "put", "key": "x"}`, or
    /// `{"Put": {"key": "x"}}`, as Rust's serde writes it.
    fn add_call(&mut self, value: &'a str, names: &mut FieldNames) {
        let mut all = fields(value).into_iter().flatten();
        if let (Some((name, inner)), None) = (all.next(), all.next())
            && inner.starts_with('{')
        {
            self.add_unless_known(Field::Function, name);
            let inner = fields(inner).into_iter().flatten();
            return inner.for_each(|(name, value)| self.add(&plain(name), value, names));
        }
        for (name, value) in fields(value).into_iter().flatten() {
            let name = plain(name);
            match field(&name) {
                Some((Field::Type, _)) => self.add_unless_known(Field::Function, value),
                _ if name == "name" => self.add_unless_known(Field::Function, value),
                _ => self.add(&name, value, names),
            }
        }
    }

    /// Returns whether the event has a field, which may be null.
    pub(super) fn has(&self, field: Field) -> bool {
        self.known[field as usize].is_some()
    }

    /// Returns the value of a field, unless it is null.
    pub(super) fn get(&self, field: Field) -> Option<&'a str> {
        self.known[field as usize].map(|(_, value)| value).filter(|value| *value != NULL)
    }

    /// Returns the name and the value of a field.
    pub(super) fn named(&self, field: Field) -> Option<(&'static str, &'a str)> {
        self.known[field as usize].map(|(place, value)| (NAMES[field as usize][place], value))
    }

    /// Returns the value of a field, which may be null, and removes the field.
    pub(super) fn take(&mut self, field: Field) -> Option<&'a str> {
        self.known[field as usize].take().map(|(_, value)| value)
    }

    /// Treats fields as if they had no known meaning.
    pub(super) fn set_aside(&mut self, unused: &[Field]) {
        for field in unused {
            if let Some((place, value)) = self.known[*field as usize].take() {
                self.others.push((NAMES[*field as usize][place].to_owned(), value.to_owned()));
            }
        }
    }

    /// Takes the only argument of a call that reads or deletes an `item` for its key.
    pub(super) fn name_item(&mut self, f: &str) {
        let is_item = |(name, _): (&str, &str)| name == "item";
        if matches!(f, "read" | "get" | "delete")
            && !self.has(Field::Key)
            && self.named(Field::Value).is_some_and(is_item)
        {
            self.known[Field::Key as usize] =
                self.known[Field::Value as usize].take().map(|(_, key)| (0, key));
        }
    }

    /// Returns whether the argument is a list of arguments, as for a function in a program.
    pub(super) fn has_argument_list(&self) -> bool {
        self.named(Field::Value)
            .is_some_and(|(name, _)| matches!(name, "args" | "arguments" | "params" | "parameters"))
    }

    /// Returns how long the call took.
    pub(super) fn duration(&self) -> Option<Duration> {
        let (unit, value) = self.known[Field::Duration as usize]?;
        Duration::new(value, unit)
    }

    /// Takes the time of the event for that of the call's end.
    pub(super) fn end_at_time(&mut self) {
        self.known[Field::End as usize] = self.known[Field::Time as usize].take();
    }

    /// Returns the error, if there was one.
    pub(super) fn error(&self) -> Option<&'a str> {
        self.get(Field::Error)
    }

    /// Returns what `put` and `get` do if the field of the key says that it is a queue.
    pub(super) fn queue_function(&self, name: &str) -> Option<&'static str> {
        let (place, _) = self.known[Field::Key as usize]?;
        match (NAMES[Field::Key as usize][place], name) {
            ("queue", "put") => Some("enqueue"),
            ("queue", "get") => Some("dequeue"),
            _ => None,
        }
    }

    /// Returns whether the recorder could not say whether the call succeeded.
    pub(super) fn success_is_unknown(&self) -> bool {
        self.known[Field::Success as usize].is_some_and(|(place, value)| place < VAGUE_NAMES && value == NULL)
    }

    /// Returns whether `value` only holds arguments.
    pub(super) fn has_only_argument(&self) -> bool {
        self.known[Field::Value as usize].is_some_and(|(place, _)| place >= VALUE_NAMES)
    }

    /// Returns whether a call without success certainly had no effect, according to the name of the field.
    pub(super) fn failure_is_certain(&self) -> bool {
        self.known[Field::Success as usize].is_some_and(|(place, _)| place >= VAGUE_NAMES)
    }
}
