//! JSON values of histories. A long history consists mostly of responses, and a tree of values takes ten times the
//! memory of its text. So arrays and objects are kept as text until they are read.

use std::borrow::Cow;
use std::fmt;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use serde_json::value::RawValue;

use super::numbers::{self, quote_inexact};
use super::text::{self, NULL, Parts};

/// A JSON value of a history. When it is deserialized, integers beyond 64 bits and long fractions become strings, so that
/// they stay distinct.
#[derive(Clone, Debug)]
pub struct Json(Kept);

#[derive(Clone, Debug)]
enum Kept {
    /// Null, a boolean, a number or a string.
    Plain(Value),
    /// The text of an array or an object.
    Parts(Box<str>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JsonKind {
    Null,
    Bool,
    Number,
    String,
    Array,
    Object,
}

impl JsonKind {
    pub(crate) fn of(text: &str) -> JsonKind {
        match text.as_bytes().first() {
            Some(b'n') => JsonKind::Null,
            Some(b't' | b'f') => JsonKind::Bool,
            Some(b'"') => JsonKind::String,
            Some(b'[') => JsonKind::Array,
            Some(b'{') => JsonKind::Object,
            Some(_) | None => JsonKind::Number,
        }
    }
}

impl Json {
    /// Creates a value from its JSON text, which must be valid and without surrounding space.
    pub(crate) fn from_text(text: &str) -> Json {
        if matches!(text.as_bytes().first(), Some(b'[' | b'{')) {
            Json(Kept::Parts(text.into()))
        } else {
            Json(Kept::Plain(plain(text)))
        }
    }

    /// Creates an array or object from its JSON text, which must be valid and without surrounding space.
    pub(crate) fn from_parts(text: String) -> Json {
        Json(Kept::Parts(text.into()))
    }

    /// Returns the length of an array's or object's text in bytes; 0 for another value.
    pub(crate) fn text_length(&self) -> usize {
        match &self.0 {
            Kept::Plain(_) => 0,
            Kept::Parts(text) => text.len(),
        }
    }

    /// Returns the text of an array or object; `None` for another value.
    pub(crate) fn text(&self) -> Option<&str> {
        match &self.0 {
            Kept::Plain(_) => None,
            Kept::Parts(text) => Some(text),
        }
    }

    /// Returns the elements of an array as text; `None` for another value.
    pub(crate) fn parts(&self) -> Option<Parts<'_>> {
        match &self.0 {
            Kept::Plain(_) => None,
            Kept::Parts(text) => text::parts(text),
        }
    }

    /// Returns whether the value is an array whose first element is an array or object.
    pub(crate) fn is_list_of_parts(&self) -> bool {
        match &self.0 {
            Kept::Plain(_) => false,
            Kept::Parts(text) => {
                let mut letters = text.bytes().filter(|byte| !byte.is_ascii_whitespace());
                letters.next() == Some(b'[') && matches!(letters.next(), Some(b'[' | b'{'))
            }
        }
    }

    /// Returns the elements of each array of three in an array; `None` for another value.
    pub(crate) fn triples(&self) -> Option<Vec<[&str; 3]>> {
        match &self.0 {
            Kept::Plain(_) => None,
            Kept::Parts(text) => text::triples(text),
        }
    }

    /// Returns names and values of an object's fields as text; `None` for another value.
    pub(crate) fn fields(&self) -> Option<impl Iterator<Item = (&str, &str)>> {
        match &self.0 {
            Kept::Plain(_) => None,
            Kept::Parts(text) => text::fields(text),
        }
    }

    pub(crate) fn as_bool(&self) -> Option<bool> {
        match &self.0 {
            Kept::Plain(value) => value.as_bool(),
            Kept::Parts(_) => None,
        }
    }

    /// Returns the content of a string; `None` for another value.
    pub(crate) fn as_str(&self) -> Option<&str> {
        match &self.0 {
            Kept::Plain(value) => value.as_str(),
            Kept::Parts(_) => None,
        }
    }

    pub(crate) fn kind(&self) -> JsonKind {
        match &self.0 {
            Kept::Plain(Value::Null) => JsonKind::Null,
            Kept::Plain(Value::Bool(_)) => JsonKind::Bool,
            Kept::Plain(Value::String(_)) => JsonKind::String,
            Kept::Plain(_) => JsonKind::Number,
            Kept::Parts(text) => JsonKind::of(text),
        }
    }

    /// Returns the value as a tree.
    pub fn read(&self) -> Cow<'_, Value> {
        match &self.0 {
            Kept::Plain(value) => Cow::Borrowed(value),
            // No workload uses values that are nested too deeply to be parsed, so return the text, which no workload
            // accepts either.
            Kept::Parts(text) => {
                Cow::Owned(serde_json::from_str(text).unwrap_or_else(|_| Value::String(text.as_ref().into())))
            }
        }
    }

    /// Deserializes the value.
    ///
    /// # Errors
    /// If the value does not have this type.
    pub fn parse<'a, T: Deserialize<'a>>(&'a self) -> serde_json::Result<T> {
        match &self.0 {
            Kept::Plain(value) => T::deserialize(value),
            Kept::Parts(text) => serde_json::from_str(text),
        }
    }

    /// Returns whether the text of an array or object contains `part`. This is a quick test before parsing.
    pub(crate) fn mentions(&self, part: &str) -> bool {
        match &self.0 {
            Kept::Plain(_) => false,
            Kept::Parts(text) => text.contains(part),
        }
    }

    /// Changes the value.
    pub fn edit(&mut self, change: impl FnOnce(&mut Value)) {
        let mut value = std::mem::take(self).into();
        change(&mut value);
        *self = value.into();
    }

    /// Returns whether the value is null.
    pub fn is_null(&self) -> bool {
        matches!(self.0, Kept::Plain(Value::Null))
    }

    /// Returns the value as a whole number, if it is one of 64 bits.
    pub fn as_i64(&self) -> Option<i64> {
        match &self.0 {
            Kept::Plain(value) => value.as_i64(),
            Kept::Parts(_) => None,
        }
    }
}

impl Default for Json {
    fn default() -> Json {
        Json(Kept::Plain(Value::Null))
    }
}

impl From<Value> for Json {
    fn from(value: Value) -> Json {
        Json(match value {
            Value::Array(_) | Value::Object(_) => {
                Kept::Parts(serde_json::to_string(&value).expect("a value is JSON").into())
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Kept::Plain(value),
        })
    }
}

impl From<Json> for Value {
    fn from(json: Json) -> Value {
        match json.0 {
            Kept::Plain(value) => value,
            Kept::Parts(_) => json.read().into_owned(),
        }
    }
}

impl PartialEq for Json {
    fn eq(&self, other: &Json) -> bool {
        match (&self.0, &other.0) {
            // The fields of an object may be in another order.
            (Kept::Parts(one), Kept::Parts(two)) => one == two || self.read() == other.read(),
            (Kept::Plain(one), Kept::Plain(two)) => one == two,
            (Kept::Parts(_), Kept::Plain(_)) | (Kept::Plain(_), Kept::Parts(_)) => false,
        }
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Kept::Plain(value) => value.fmt(f),
            Kept::Parts(text) => f.write_str(text),
        }
    }
}

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Kept::Plain(value) => value.serialize(serializer),
            Kept::Parts(text) => {
                let raw: &RawValue = serde_json::from_str(text).map_err(serde::ser::Error::custom)?;
                raw.serialize(serializer)
            }
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Json, D::Error> {
        let text = Box::<RawValue>::deserialize(deserializer)?;
        Ok(Json(match text.get().as_bytes().first() {
            Some(b'[' | b'{') => match quote_inexact(text.get()) {
                Cow::Borrowed(_) => Kept::Parts(text.into()),
                Cow::Owned(quoted) => Kept::Parts(quoted.into()),
            },
            _plain => Kept::Plain(match text.get().parse::<u64>() {
                Ok(number) => number.into(),
                Err(_) => numbers::parse(text.get()).map_err(D::Error::custom)?,
            }),
        }))
    }
}

/// Parses null, a boolean, a number or a string.
fn plain(text: &str) -> Value {
    if text == NULL {
        return Value::Null;
    }
    match text.parse::<i64>() {
        Ok(number) => number.into(),
        Err(_) => numbers::parse(text).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn values_survive_a_round_trip() {
        for value in [
            json!(null),
            json!(true),
            json!(-7),
            json!(u64::MAX),
            json!(0.5),
            json!("a\"\u{7}ä"),
            json!([]),
            json!({}),
            json!([1, [null, {"b": [2.5, "x"], "a": {}}], "y"]),
        ] {
            let kept = Json::from(value.clone());
            let text = value.to_string();
            let read: Json = serde_json::from_str(&text).unwrap();
            assert_eq!((&*kept.read(), &*read.read()), (&value, &value));
            assert_eq!((kept.to_string(), serde_json::to_string(&read).unwrap()), (text.clone(), text));
            assert_eq!(kept.parse::<Value>().unwrap(), value);
            assert_eq!(kept, read);
            assert_eq!(kept.is_null(), value.is_null());
        }
    }

    #[test]
    fn objects_with_reordered_fields_are_equal() {
        let read = |text: &str| serde_json::from_str::<Json>(text).unwrap();
        assert_eq!(read(r#"{"a":1,"b":[2]}"#), read(r#"{ "b": [2], "a": 1 }"#));
        assert_ne!(read(r#"{"a":1}"#), read(r#"{"a":2}"#));
        assert_ne!(read("[1]"), read("1"));
    }

    #[test]
    fn deeply_nested_values_cannot_be_parsed() {
        let mut deep = json!(1);
        for _ in 0..300 {
            deep = Value::Array(vec![deep]);
        }
        let kept = Json::from(deep);
        assert!(kept.read().is_string());
        assert!(kept.parse::<Value>().is_err());
    }
}
