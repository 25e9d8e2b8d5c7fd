//! The requests of workloads, in the form of `docs/adapters.md`.

use crate::error::{Error, ErrorKind};
use serde_json::{Map, Value};

/// The body of a request.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a>(pub &'a Value);

impl<'a> Request<'a> {
    /// Its `type`, such as `read`.
    pub fn kind(self) -> &'a str {
        self.0["type"].as_str().unwrap_or_default()
    }

    pub fn has(self, field: &str) -> bool {
        self.0.get(field).is_some()
    }

    /// # Errors
    /// If the request lacks the field.
    pub fn field(self, field: &str) -> Result<&'a Value, Error> {
        self.0.get(field).ok_or_else(|| self.lacks(field))
    }

    /// # Errors
    /// If the field is no integer.
    pub fn integer(self, field: &str) -> Result<i64, Error> {
        self.field(field)?.as_i64().ok_or_else(|| self.lacks(field))
    }

    /// # Errors
    /// If the field is no list.
    pub fn list(self, field: &str) -> Result<&'a [Value], Error> {
        self.field(field)?.as_array().map(Vec::as_slice).ok_or_else(|| self.lacks(field))
    }

    pub fn unsupported(self) -> Error {
        Error::new(ErrorKind::Unsupported, format!("the driver has no request `{}`", self.kind()))
    }

    /// The body of its answer, without `in_reply_to`.
    pub fn answer(self, outcome: Result<Value, Error>) -> Map<String, Value> {
        let mut body = Map::new();
        match outcome {
            Ok(fields) => {
                if let Value::Object(fields) = fields {
                    body = fields;
                }
                body.insert("type".to_owned(), format!("{}_ok", self.kind()).into());
            }
            Err(error) => {
                body.insert("type".to_owned(), "error".into());
                body.insert("code".to_owned(), error.kind.code().into());
                body.insert("text".to_owned(), error.text.into());
            }
        }
        body
    }

    fn lacks(self, field: &str) -> Error {
        Error::new(ErrorKind::Unsupported, format!("the driver needs another `{field}` in `{}`", self.kind()))
    }
}

/// Parses JSON from a store. Damage gives -1, which no workload writes, so a check reports it. An error would hide it.
pub fn stored(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap_or_else(|_| Value::from(-1))
}
