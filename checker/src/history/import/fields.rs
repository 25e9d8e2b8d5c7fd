//! Finds the fields of an event, which may have any of their common names.

use std::borrow::Cow;

use super::super::Json;
use super::super::text::{NULL, fields, plain, short};
use super::dialect::{Dialect, Notes};
use super::duration::unit_in_name;
use super::elements::Element;
use super::field_names::{
    Field, Meaning, NAMES, RESPONSE_TIME, VAGUE_NAMES, VALUE_NAMES, field, fits, is_same, is_time,
};
use super::mapping::{Mapping, Stated, below, meaning};
use super::picked::Picked;
use super::time::Time;
use super::words::{Kind, READS, is_no_error, is_type};
use super::{endless, function};

/// The fields of an event as JSON text, still without a type.
#[derive(Default)]
pub(super) struct Fields<'a> {
    /// For each [`Field`] the place of the name that the event uses, and the value.
    known: [Option<(usize, &'a str)>; NAMES.len()],
    /// The type of the event in a field that has a better name for it.
    other_type: Option<&'a str>,
    /// Names and values of the fields without a known meaning.
    pub(super) others: Vec<(String, String)>,
    /// The names of those that stand in the object with the request.
    pub(super) inputs: Vec<String>,
    mapping: Option<&'a Mapping>,
    /// How the call ended, if a word of the mapping says it.
    pub(super) stated: Option<Kind>,
    /// Whether that word means that there was nothing.
    pub(super) is_absent: bool,
    pub(super) is_verbatim: bool,
}

impl<'a> Fields<'a> {
    /// Returns the names and values in an element.
    pub(super) fn of(element: Element<'a>) -> Result<impl Iterator<Item = (&'a str, &'a str)>, String> {
        element.fields().ok_or_else(|| match element.text.starts_with("[{") {
            true => "the events are in several lists; `jq -c '.[][]'` joins them".to_owned(),
            false if field(&plain(element.text)).is_some() => {
                "a table of events has a column `f` for what was called, and `type`, or `start` and `end`"
                    .to_owned()
            }
            false => {
                let found = short(element.text);
                format!("an event is a map with `type`, `process`, `f` and `value`, not {found}")
            }
        })
    }

    /// Takes the fields that a mapping names, and guesses the others.
    pub(super) fn mapped(picked: &'a Picked<'a>, mapping: &'a Mapping, dialect: &mut Dialect) -> Fields<'a> {
        let mut found = Fields { mapping: Some(mapping), others: picked.others.clone(), ..Fields::default() };
        found.inputs = picked
            .others
            .iter()
            .map(|(path, _)| path)
            .filter(|path| found.is_of_answer(path) == Some(false))
            .cloned()
            .collect();
        picked.found.iter().for_each(|(path, _)| dialect.notes.found(path));
        for (field, path, value) in &picked.named {
            dialect.names.note_unit(*field, path);
            let place = match field {
                Field::Error if is_no_error(value) => continue,
                Field::Duration => path.rsplit('.').next().and_then(unit_in_name).unwrap_or(0),
                _ => 0,
            };
            found.known[*field as usize] = Some((place, value));
        }
        let mut found = found.guess(picked.rest.iter().copied(), dialect);
        found.translate(mapping);
        // A model gets an outcome that no setting explains. One within the answer is already there.
        if found.is_verbatim
            && found.stated.is_none()
            && found.get(Field::Status).is_some_and(|word| !is_type(word))
        {
            let is_in_answer = |path| picked.rest.iter().any(|(name, _)| below(path, name).is_some());
            let outcome =
                picked.named.iter().find(|(field, path, _)| *field == Field::Status && !is_in_answer(path));
            found.others.extend(outcome.map(|(_, path, word)| ((*path).to_owned(), word.clone())));
        }
        found
    }

    /// Replaces the words that a mapping names.
    fn translate(&mut self, mapping: &'a Mapping) {
        let word = |fields: &Fields<'a>, field| fields.get(field).map(plain);
        if let Some(f) = word(self, Field::Function).and_then(|word| meaning(&mapping.functions, &word)) {
            self.known[Field::Function as usize] = Some((0, f));
        }
        for field in [Field::Answer, Field::Value] {
            let is_read =
                || word(self, Field::Function).is_some_and(|f| READS.contains(&&*function::known(&f)));
            if word(self, field).is_some_and(|word| meaning(&mapping.absent, &word).is_some())
                && (field == Field::Answer || is_read())
                && let Some((_, value)) = &mut self.known[field as usize]
            {
                *value = NULL;
            }
        }
        // A word of success does not outweigh an error in another field.
        for field in [Field::Type, Field::Success, Field::Status, Field::Error] {
            let is_outcome = field == Field::Status && mapping.names(field);
            let Some(word) = word(self, field).or(is_outcome.then_some("".into())) else { continue };
            let any = || meaning(&mapping.outcomes, "*").filter(|_| is_outcome);
            let Some(stated) = meaning(&mapping.outcomes, &word).or_else(any) else { continue };
            if field == Field::Type || matches!(stated, Stated::Invoke | Stated::Return) {
                let kind = if *stated == Stated::Invoke { "\"invoke\"" } else { "\"return\"" };
                self.known[field as usize] = None;
                self.known[Field::Type as usize] = Some((0, kind));
            }
            self.stated = match stated {
                Stated::Invoke | Stated::Return => self.stated,
                Stated::Ok if field != Field::Error && self.error().is_some() => None,
                Stated::Ok | Stated::Absent => Some(Kind::Ok),
                Stated::Fail => Some(Kind::Fail),
                Stated::Info => Some(Kind::Info),
            };
            self.is_absent = *stated == Stated::Absent;
            if self.is_absent {
                self.known[Field::Answer as usize] = Some((0, NULL));
            }
        }
        // One field may mark both the begin of a call and its outcome.
        let is_whole = self.has(Field::Start) || self.has(Field::Duration);
        if !self.has(Field::Type) && !is_whole {
            let kind = self.get(Field::Status).filter(|word| is_type(word) && self.stated.is_none());
            if kind.is_some() {
                self.take(Field::Status);
            }
            let has_ended = self.stated.is_some() || self.get(Field::Status).is_some();
            let kind = kind.or((has_ended && !self.has(Field::End)).then_some("\"return\""));
            self.known[Field::Type as usize] = kind.map(|kind| (0, kind));
        }
    }

    /// Returns whether a mapping says which field this is.
    pub(super) fn is_named(&self, field: Field) -> bool {
        self.mapping.is_some_and(|mapping| mapping.names(field))
    }

    /// Adds fields by their usual names.
    pub(super) fn guess(
        self,
        all: impl Iterator<Item = (&'a str, &'a str)>,
        dialect: &mut Dialect,
    ) -> Fields<'a> {
        let mut found = self;
        found.is_verbatim = dialect.is_verbatim;
        all.for_each(|(name, value)| found.add(name, value, dialect));
        found.note_uses(dialect);
        // The argument may name key and value in its own way.
        let is_by_log =
            |f: &str| matches!(f, "\"poll\"" | "\"commit_offsets\"" | "\"list_committed_offsets\"");
        if !found.has(Field::Key)
            && !found.is_verbatim
            && !found.get(Field::Function).is_some_and(is_by_log)
            && !found.is_named(Field::Key)
            && !found.is_named(Field::Value)
            && let Some(inner) = found.get(Field::Value).and_then(fields)
        {
            let inner: Vec<_> = inner.map(|(name, value)| (plain(name), value)).collect();
            let is = |wanted, name: &str| matches!(field(name), Some((field, place)) if field == wanted && place > 0);
            let is_key = |(name, _): &(Cow<'_, str>, &str)| is(Field::Key, name);
            if inner.iter().all(|part| is_key(part) || is(Field::Value, &part.0)) && inner.iter().any(is_key)
            {
                found.known[Field::Value as usize] = None;
                inner.iter().for_each(|(name, value)| found.add(name, value, dialect));
            }
        }
        found.clear_endless();
        found.read_response_time();
        if found.is_named(Field::Function) {
            return found;
        }
        // `type` may say what was called, if something else tells that the call began or ended.
        if found.get(Field::Function).is_none()
            && let Some((_, name)) = found.known[Field::Type as usize]
            && !is_type(name)
            && !found.is_named(Field::Type)
            && (found.other_type.is_some()
                || [Field::Start, Field::End, Field::Duration].into_iter().any(|field| found.has(field)))
        {
            found.known[Field::Function as usize] = Some((0, name));
            found.known[Field::Type as usize] = found.other_type.map(|name| (0, name));
        }
        // The function, key and value may all be in the argument.
        if found.get(Field::Function).is_none()
            && !found.is_verbatim
            && !found.is_named(Field::Value)
            && let Some(inner) = found.get(Field::Value).and_then(fields)
        {
            let inner: Vec<_> = inner.map(|(name, value)| (plain(name), value)).collect();
            if inner.iter().any(|(name, _)| matches!(field(name), Some((Field::Function, _)))) {
                let before = found.others.len();
                found.known[Field::Value as usize] = None;
                inner.iter().for_each(|(name, value)| found.add(name, value, dialect));
                found.mark_inputs(before);
            }
        }
        found
    }

    fn mark_inputs(&mut self, from: usize) {
        self.inputs.extend(self.others[from..].iter().map(|(name, _)| name.clone()));
    }

    /// Returns whether the mapping shows that a nested field belongs to the answer, or to the request.
    pub(super) fn is_of_answer(&self, path: &str) -> Option<bool> {
        let is_of_answer = self.mapping?.is_beside(path, [Field::Answer, Field::Status, Field::Error]);
        let is_of_request = self.mapping?.is_beside(path, [Field::Function, Field::Key, Field::Value]);
        (is_of_answer != is_of_request).then_some(is_of_answer)
    }

    fn note_uses(&self, dialect: &mut Dialect) {
        for (field, known) in self.known.iter().enumerate() {
            known.iter().for_each(|(place, _)| dialect.names.note_use(field, *place));
        }
    }

    fn add(&mut self, name: &str, value: &'a str, dialect: &mut Dialect) {
        let (field, place) = match dialect.names.meaning(name) {
            Meaning::Field(field, _) if self.is_named(field) || self.is_for_model(field, value) => {
                return self.others.push((name.to_owned(), value.to_owned()));
            }
            Meaning::Field(field, place) => (field, place),
            Meaning::Aside if name == "node" => return,
            Meaning::Aside if name == "debug" => return dialect.notes.unread(name),
            Meaning::Aside => return self.add_unread(name, value, &mut dialect.notes),
            Meaning::Wrapper if value.starts_with('{') => {
                let inner = fields(value).into_iter().flatten();
                return inner.for_each(|(name, value)| self.add(&plain(name), value, dialect));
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
                Field::Function => {
                    let before = self.others.len();
                    self.add_call(value, dialect);
                    self.mark_inputs(before);
                }
                Field::Error if !self.is_verbatim || is_no_error(value) => {}
                _ if value == NULL => {}
                _ => self.add_unread(name, value, &mut dialect.notes),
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
            Some((place, value)) if self.is_verbatim && !matches!(field, Field::Error | Field::Time) => {
                let name = dialect.names.spelled(field, 1 << place).next().unwrap_or(name);
                self.others.push((name.to_owned(), value.to_owned()));
            }
            Some((place, value)) if field == Field::Value && NAMES[field as usize][place] == "item" => {
                self.add_unless_known(Field::Key, value);
            }
            // Beside another time, it may be a fencing token.
            Some((place, value))
                if NAMES[field as usize][place] == "epoch" && value.len() < "1000000000".len() =>
            {
                self.others.push(("epoch".to_owned(), value.to_owned()))
            }
            // It may be a part of the object's name.
            Some((place, value)) if matches!(field, Field::Key | Field::Value) && value != NULL => {
                self.others.push((NAMES[field as usize][place].to_owned(), value.to_owned()));
            }
            Some((place, value)) if value != NULL => {
                dialect.names.spelled(field, 1 << place).for_each(|name| dialect.notes.unread(name));
            }
            Some(_) | None => {}
        }
    }

    /// Adds a field that only a model may need.
    fn add_unread(&mut self, name: &str, value: &str, notes: &mut Notes) {
        if self.is_verbatim {
            self.others.push((name.to_owned(), value.to_owned()));
        } else {
            notes.unread(name);
        }
    }

    /// Returns whether a field is a flag or status whose meaning only the model knows.
    fn is_for_model(&self, field: Field, value: &str) -> bool {
        let is_stated =
            || self.mapping.is_some_and(|mapping| meaning(&mapping.outcomes, &plain(value)).is_some());
        self.is_verbatim && matches!(field, Field::Status | Field::Success) && !is_type(value) && !is_stated()
    }

    /// Replaces the end and the duration of a whole call that never ended by null.
    fn clear_endless(&mut self) {
        if self.get(Field::Start).is_none_or(endless::is_infinite) {
            return;
        }
        let fields = [Field::End, Field::Duration];
        let is_infinite = fields.iter().any(|field| self.get(*field).is_some_and(endless::is_infinite));
        for field in fields {
            if let Some((_, time)) = &mut self.known[field as usize]
                && (is_infinite || endless::is_missing(time))
            {
                *time = NULL;
            }
        }
    }

    /// Finds out whether a `response_time` is the time of the end or the duration.
    fn read_response_time(&mut self) {
        let Some((RESPONSE_TIME, value)) = self.known[Field::Duration as usize] else { return };
        let time = |text| Time::new(&Json::from_text(text).into());
        if time(value) > self.get(Field::Start).and_then(time) && !self.has(Field::End) {
            self.known[Field::End as usize] = Some((0, value));
            self.known[Field::Duration as usize] = None;
        } else {
            self.known[Field::Duration as usize] = Some((0, value));
        }
    }

    fn add_unless_known(&mut self, field: Field, value: &'a str) {
        if !self.is_named(field) {
            self.known[field as usize].get_or_insert((0, value));
        }
    }

    /// Adds the fields of an object that describes the call, such as `{"type": "put", "key": "x"}`, or
    /// `{"Put": {"key": "x"}}`, as Rust's serde writes it.
    fn add_call(&mut self, value: &'a str, dialect: &mut Dialect) {
        let mut all = fields(value).into_iter().flatten();
        if let (Some((name, inner)), None) = (all.next(), all.next())
            && inner.starts_with('{')
        {
            self.add_unless_known(Field::Function, name);
            let inner = fields(inner).into_iter().flatten();
            return inner.for_each(|(name, value)| self.add(&plain(name), value, dialect));
        }
        for (name, value) in fields(value).into_iter().flatten() {
            let name = plain(name);
            match field(&name) {
                Some((Field::Type, _)) => self.add_unless_known(Field::Function, value),
                _ if name == "name" => self.add_unless_known(Field::Function, value),
                _ => self.add(&name, value, dialect),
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

    /// Returns how long the call took, and the place of the unit in the name of that field.
    pub(super) fn duration(&self) -> Option<(usize, &'a str)> {
        self.known[Field::Duration as usize].filter(|(_, value)| *value != NULL)
    }

    /// Takes the time of the event for that of the call's end.
    pub(super) fn end_at_time(&mut self) {
        self.known[Field::End as usize] = self.known[Field::Time as usize].take();
    }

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

    pub(super) fn has_only_argument(&self) -> bool {
        self.known[Field::Value as usize].is_some_and(|(place, _)| place >= VALUE_NAMES)
    }

    /// Returns whether a call without success certainly had no effect, according to the name of the field.
    pub(super) fn failure_is_certain(&self) -> bool {
        self.known[Field::Success as usize].is_some_and(|(place, _)| place >= VAGUE_NAMES)
    }
}
