//! Messages as they travel between nodes, clients and services.

use super::wide;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use std::borrow::Cow;

pub(crate) type Body = Map<String, Value>;

/// A message. Its body stays unparsed, because the harness only reads messages to clients and services.
#[derive(Debug, Deserialize)]
pub(crate) struct Message<'a> {
    #[serde(borrow)]
    pub(crate) src: Cow<'a, str>,
    #[serde(borrow)]
    pub(crate) dest: Cow<'a, str>,
    #[serde(borrow)]
    pub(crate) body: &'a RawValue,
}

impl Message<'_> {
    /// The `type` of the body; empty if that is no string.
    pub(crate) fn type_name(&self) -> Cow<'_, str> {
        #[derive(Deserialize)]
        struct Typed<'a> {
            #[serde(borrow, rename = "type")]
            name: Cow<'a, str>,
        }
        serde_json::from_str::<Typed<'_>>(self.body.get()).map(|typed| typed.name).unwrap_or_default()
    }
}

#[derive(Serialize)]
struct Outgoing<'a, B> {
    src: &'a str,
    dest: &'a str,
    body: B,
}

pub(crate) fn line(src: &str, dest: &str, body: impl Serialize) -> Vec<u8> {
    let text = serde_json::to_string(&Outgoing { src, dest, body });
    let mut line = wide::unwrap(text.expect("strings and JSON values can be written")).into_bytes();
    line.push(b'\n');
    line
}

/// Parses the valid JSON text of a body; `None` if it is no object, or nested too deeply.
pub(crate) fn parse(text: &str) -> Option<Body> {
    serde_json::from_str(&wide::wrap(text)).ok()
}

pub(crate) fn body(value: Value) -> Body {
    match value {
        Value::Object(body) => body,
        other => unreachable!("a body is an object, not {other}"),
    }
}

/// Whether the name is that of a client: `c` and a number.
pub(crate) fn is_client(name: &str) -> bool {
    name.strip_prefix('c')
        .is_some_and(|number| !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit()))
}
