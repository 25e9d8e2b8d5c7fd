//! Recognises writes at an expected version or offset, and converts their history to the form of `decode::conditional`.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::{Map, Value, json};

use super::super::codes::whole;
use super::super::event::OpError;
use super::super::text::plain;
use super::super::{Json, OpId, Operation, Outcome};
use super::guards::{self, POSITIONS, is_among, is_expectation, leaf, noun};
use super::hints::{Place, Source};
use super::words::{Named, is_absence, is_mismatch, letters, named};

/// Names of the data in an argument or answer that also has a version.
const DATA: &str = "value val v data body element event new";
/// Maximum number of fields that are tried as the expected version.
const CANDIDATES_MAX: usize = 8;

/// The parts of calls that the conversion needs, and that their operations lack.
#[derive(Default)]
pub(super) struct CallParts {
    /// The fields of `--map version=`: that of requests, and optionally that of answers.
    named: Vec<String>,
    fields: FxHashMap<OpId, Vec<(Place, String, Value)>>,
    /// Calls that their recorder calls `info`, whatever their error says.
    open: FxHashSet<OpId>,
    /// The fields that are judged, or that belong to answers.
    pub(super) understood: BTreeSet<String>,
    /// Whether errors of MIT 6.5840 or ZooKeeper show that versions are counted.
    pub(super) is_counted: bool,
}

fn is_read(operation: &Operation) -> bool {
    matches!(operation.f.as_str(), "read" | "get")
}

fn error(operation: &Operation) -> Option<String> {
    match &operation.outcome {
        Outcome::Fail { error, .. } | Outcome::Info { error: Some(error), .. } => {
            Some(format!("{} {}", error.kind, error.text))
        }
        Outcome::Ok { value, .. } => {
            value.as_str().filter(|_| !is_read(operation) && *value != operation.value).map(str::to_owned)
        }
        Outcome::Info { .. } => None,
    }
}

/// Returns the data in an argument or answer, and the fields beside it.
fn unwrap(json: &Json) -> (Value, Map<String, Value>) {
    let value = json.read().into_owned();
    let Some(mut fields) = value.as_object().cloned() else { return (value, Map::new()) };
    let is_part = |name: &String| name == "key" || noun(name).is_some() || guards::is_absence(name);
    match fields.keys().find(|name| is_among(&letters(name), DATA)).cloned() {
        Some(data) if fields.keys().any(is_part) => (fields.remove(&data).unwrap_or_default(), fields),
        None if !fields.is_empty() && fields.keys().all(is_part) => (Value::Null, fields),
        _ => (value, Map::new()),
    }
}

impl CallParts {
    pub(super) fn new(named: &[String]) -> CallParts {
        CallParts { named: named.to_vec(), ..CallParts::default() }
    }

    /// Takes the further fields of an event of the call `id`.
    pub(super) fn note(&mut self, id: OpId, source: &Source, is_request: bool, fields: &[(String, String)]) {
        self.open.extend(source.is_info.then_some(id));
        let further = fields.iter().map(|(name, text)| (source.place(name, is_request), name, text));
        for (place, name, text) in
            further.chain(source.unwrapped.iter().map(|(name, text)| (Place::Answer, name, text)))
        {
            if self.is_version(name) || guards::is_absence(name) || place == Place::Answer && text == "false"
            {
                self.fields.entry(id).or_default().push((place, name.clone(), Json::from_text(text).into()));
            }
        }
    }

    fn is_named(&self, name: &str, at: usize) -> bool {
        self.named.get(at).is_some_and(|named| leaf(named).eq_ignore_ascii_case(leaf(name)))
    }

    fn is_version(&self, name: &str) -> bool {
        noun(name).is_some() || self.is_named(name, 0) || self.is_named(name, 1)
    }

    fn of(&self, operation: &Operation) -> impl Iterator<Item = &(Place, String, Value)> {
        let fields = self.fields.get(&operation.id).into_iter().flatten();
        fields.filter(|(.., value)| !value.is_null() && value != "")
    }

    fn expected(&self, operation: &Operation, field: &str) -> Option<&Value> {
        self.of(operation)
            .find(|(place, name, _)| *place != Place::Answer && name == field)
            .map(|(.., value)| value)
    }

    /// Returns the version in the answer. `mod_revision` counts before `revision`.
    fn answered(&self, operation: &Operation, field: &str) -> Option<(&String, &Value)> {
        let expected = self.expected(operation, field);
        let kind = |name| noun(name).map(|noun| if is_among(noun, POSITIONS) { POSITIONS } else { noun });
        let answers = self.of(operation).filter(|(place, name, value)| {
            let is_alike = name == field || kind(name).is_some() && kind(name) == kind(field);
            // The answer to a write may repeat the request, or have Go's zero value.
            matches!(place, Place::Answer | Place::Call)
                && (self.is_named(name, 1) || self.named.len() < 2 && is_alike && !is_expectation(name))
                && (is_read(operation) || *value != 0 && Some(value) != expected)
        });
        answers.max_by_key(|(_, name, _)| name.len()).map(|(_, name, value)| (name, value))
    }

    /// Converts the operations if their writes expect versions. Returns the workload and the field.
    pub(super) fn convert(&mut self, operations: &mut [Operation]) -> Option<(&'static str, String)> {
        if self.fields.is_empty() && operations.iter().all(|operation| operation.value.fields().is_none()) {
            return None;
        }
        let only = |names| operations.iter().all(|operation| is_among(&operation.f, names));
        let is_log = only("append read get");
        if !is_log && !only("read get write put cas insert delete remove") {
            return None;
        }
        for operation in operations.iter() {
            let asked =
                unwrap(&operation.value).1.into_iter().map(|(name, value)| (Place::Value, name, value));
            let answer = operation.answer().and_then(Json::fields).into_iter().flatten();
            let answer = answer
                .map(|(name, text)| (Place::Answer, plain(name).into_owned(), Json::from_text(text).into()));
            asked.chain(answer).for_each(|field| self.fields.entry(operation.id).or_default().push(field));
        }
        let of_writes =
            operations.iter().filter(|operation| !is_read(operation)).flat_map(|write| self.of(write));
        let names = BTreeSet::from_iter(
            of_writes.filter(|(place, ..)| *place != Place::Answer).map(|(place, name, _)| (name, *place)),
        );
        let candidates: BTreeSet<_> = (names.into_iter())
            .filter(|(name, _)| {
                self.is_named(name, 0)
                    || self.named.is_empty()
                        && noun(name).is_some_and(|noun| is_log || !is_among(noun, POSITIONS))
            })
            .map(|(name, place)| (!is_expectation(name) && self.named.is_empty(), name.clone(), place))
            .collect();
        let (_, field, _) =
            (candidates.into_iter().take(CANDIDATES_MAX)).find(|(is_vague, name, place)| {
                !is_vague || self.is_expected(operations, name, *place, is_log)
            })?;
        let writes = || operations.iter().filter(|operation| !is_read(operation));
        let is_nested = |json: &Json| matches!(unwrap(json).0, Value::Array(_) | Value::Object(_));
        // A comparison of values, a read at a version, and a read that answers in an unknown form need a model.
        let writes_nested = writes().any(|write| is_nested(&write.value));
        let is_unsupported = |operation: &Operation| match operation.f.as_str() {
            "cas" => self.expected(operation, &field).is_none() || operation.value.parts().is_some(),
            "append" => unwrap(&operation.value).0.is_array(),
            "read" | "get" if !is_log => {
                let asks = |(place, name, value): &(Place, String, Value)| {
                    *name == field && *value != 0 && *value != -1 && place.is_request()
                };
                self.of(operation).any(asks) || !writes_nested && operation.answer().is_some_and(is_nested)
            }
            _ => false,
        };
        if operations.iter().any(is_unsupported) {
            return None;
        }
        let numbers: Option<Vec<i64>> =
            writes().filter_map(|write| self.expected(write, &field)).map(whole).collect();
        // Timestamps are called versions too.
        let is_low = numbers.is_some_and(|numbers| {
            numbers.iter().filter(|number| **number > 0).min().is_none_or(|least| *least < 1000)
        });
        let is_known = |error: String| {
            ["errversion", "errmaybe", "errnokey", "badversion"]
                .iter()
                .any(|word| letters(&error).contains(word))
        };
        self.is_counted = operations.iter().filter_map(error).any(is_known);
        let workload = match () {
            () if is_log => "conditional-log",
            () if is_low && noun(&field) == Some("version") && !letters(&field).contains("resource") => {
                "versioned-register"
            }
            () => "etag-register",
        };
        let repeats = writes()
            .all(|write| write.answer().is_none_or(|answer| unwrap(answer).0 == unwrap(&write.value).0));
        operations.iter_mut().for_each(|operation| self.rewrite(operation, &field, is_log, repeats));
        self.understood.insert(field.clone());
        Some((workload, field))
    }

    /// Returns whether a field such as `version` holds the version before a write. If reads return it with the written value,
    /// it is the version after the write.
    fn is_expected(&mut self, operations: &[Operation], field: &str, place: Place, is_log: bool) -> bool {
        let writes = || {
            operations
                .iter()
                .filter(|call| !is_read(call))
                .filter_map(|write| Some((write, self.expected(write, field)?)))
        };
        let is_refused = writes().any(|(write, _)| error(write).is_some_and(|error| is_mismatch(&error)));
        if is_log {
            let mut found =
                operations.iter().filter(|call| is_read(call)).filter_map(Operation::answer).peekable();
            return is_refused
                || place == Place::Value
                    && found.peek().is_some()
                    && !found.any(|found| found.mentions(field))
                || place.is_request() && noun(field).is_some_and(|noun| is_among(noun, POSITIONS));
        }
        let mut written: FxHashMap<_, FxHashSet<&Value>> = FxHashMap::default();
        for (write, version) in writes().filter(|(write, _)| write.is_ok()) {
            written.entry((&write.key, unwrap(&write.value).0)).or_default().insert(version);
        }
        let [mut same, mut other, mut next] = [0; 3];
        for read in operations.iter().filter(|operation| is_read(operation)) {
            let versions = read.answer().and_then(|found| written.get(&(&read.key, unwrap(found).0)));
            let Some((versions, (_, version))) = versions.zip(self.answered(read, field)) else { continue };
            *if versions.contains(version) { &mut same } else { &mut other } += 1;
            next += usize::from(
                whole(version).is_some_and(|version| versions.contains(&json!(version.wrapping_sub(1)))),
            );
        }
        let is_expected = next > same && noun(field) == Some("version")
            || is_refused && other >= same
            || place != Place::Call && other > same;
        if place == Place::Call && !is_refused && same >= other.max(1) {
            self.understood.insert(field.to_owned());
        }
        is_expected
    }

    /// Converts one operation. `repeats` tells that the answers to writes only repeat their argument.
    fn rewrite(&mut self, operation: &mut Operation, field: &str, is_log: bool, repeats: bool) {
        let expected = self.expected(operation, field).cloned();
        let (name, version) =
            self.answered(operation, field).map(|(name, version)| (name.clone(), version.clone())).unzip();
        let absence = self
            .of(operation)
            .find(|(_, name, flag)| guards::is_absence(name) && (*flag == true || flag == "*"));
        let absence = absence.map(|(_, name, _)| name.clone());
        let is_denied = self.of(operation).any(|(place, name, flag)| {
            *place == Place::Answer
                && *flag == false
                && is_among(&letters(name), "ok success succeeded applied swapped")
        });
        let mut error = error(operation).filter(|_| !self.open.contains(&operation.id)).unwrap_or_default();
        let (data, mut request) = unwrap(&operation.value);
        request.retain(|name, _| name != field && Some(name) != absence.as_ref());
        if let Some(key) = request.remove("key") {
            operation.key.get_or_insert_with(|| plain(&key.to_string()).into_owned());
        }
        let found = operation.answer().map(|answer| unwrap(answer).0).unwrap_or_default();
        let mut answer = version.as_ref().map_or(Value::Null, |version| json!({ "version": version }));
        if is_read(operation) {
            // Go's zero values stand for an absent key.
            if !found.is_null() && (found != "" || version.is_none_or(|version| version != 0)) {
                answer["value"] = found;
            }
            let offset =
                expected.filter(|_| noun(field).is_some_and(|noun| is_among(noun, "offset position")));
            operation.value = match whole(&data).map(Value::from).or(offset) {
                Some(offset) if is_log && !answer["value"].is_array() => offset.into(),
                _ if request.is_empty() => Json::default(),
                _ => Value::from(request).into(),
            };
        } else {
            let creates = absence.is_some() || operation.f == "insert";
            match found {
                _ if is_denied => "refused".clone_into(&mut error),
                _ if repeats || found == data && !(is_log && found.is_number()) => {}
                Value::Bool(false) => {
                    if creates || expected.is_some() { "mismatch" } else { "refused" }.clone_into(&mut error)
                }
                Value::Null | Value::Bool(true) => {}
                Value::String(word) if word.is_empty() || named(&word) == Some(Named::Ok) => {}
                Value::Object(fields)
                    if fields.iter().all(|(name, flag)| *flag == true || self.is_version(name)) => {}
                found if is_log || self.is_named("result", 1) => answer = json!({ "version": found }),
                found if whole(&found).is_some_and(|new| expected == Some(new.wrapping_sub(1).into())) => {}
                // The decoder refuses it: a number may be a version, a count of rows or the old value.
                found => answer = if found.is_object() { found.to_string().into() } else { found },
            }
            request.extend((!data.is_null()).then(|| ("value".to_owned(), data)));
            request.extend(expected.map(|version| ("version".to_owned(), version)));
            request.extend(creates.then(|| ("absent".to_owned(), true.into())));
            operation.value = Value::from(request).into();
            operation.f =
                operation.f.replace("cas", "write").replace("insert", "write").replace("remove", "delete");
        }
        self.understood.extend(name.into_iter().chain(absence));
        let Some(at) = operation.ended() else { return };
        let named =
            |kind: &str| OpError { kind: kind.to_owned(), text: error.replace(kind, "").trim().to_owned() };
        operation.outcome = match () {
            () if is_mismatch(&error) => Outcome::Fail { at, error: named("precondition_failed") },
            () if is_absence(&error, operation.key.as_deref().unwrap_or_default()) => {
                Outcome::Fail { at, error: named("key_does_not_exist") }
            }
            () if !operation.is_ok() => return,
            () if is_among(&error, "refused ErrMaybe") => {
                Outcome::Info { at: Some(at), error: Some(named(&error)) }
            }
            () => Outcome::Ok { at, value: answer.into(), rev: None },
        };
    }
}
