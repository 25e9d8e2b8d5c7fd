//! The tables `[requests.NAME]` of a system file.

use crate::error::Error;
use crate::settings::Settings;
use crate::template::Template;
use core::fmt::NumBuffer;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct NamedRequest {
    #[serde(default)]
    pub name: String,
    /// Placeholders for numbers that are drawn for each request, with their least and greatest value.
    #[serde(default)]
    pub draw: BTreeMap<String, [i64; 2]>,
    /// The keys of the driver's protocol.
    #[serde(flatten)]
    pub fields: Map<String, Value>,
}

impl NamedRequest {
    /// The first placeholders: the number of a key, the text of a value, and a number that no other request of the bench has.
    pub const COMMON: [&'static str; 3] = ["key", "value", "unique"];

    /// The names of the arguments of [`Operation::Named`](crate::Operation::Named).
    pub fn placeholders(&self) -> Vec<&str> {
        NamedRequest::COMMON.into_iter().chain(self.draw.keys().map(String::as_str)).collect()
    }

    /// # Errors
    /// If the fields are not those of `T`.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T, Error> {
        serde_json::from_value(Value::Object(self.fields.clone())).map_err(|why| self.wrong(why))
    }

    /// # Errors
    /// If the text has an unknown placeholder.
    pub fn template(&self, text: &str, settings: &Settings) -> Result<Template, Error> {
        Template::parse(text, &self.placeholders(), settings).map_err(|why| self.wrong(why))
    }

    pub fn wrong(&self, why: impl std::fmt::Display) -> Error {
        Error::setting(format!("[requests.{}]: {why}", self.name))
    }

    /// Checks the keys that all drivers share.
    ///
    /// # Errors
    /// A text that names the request.
    pub fn check(&self) -> Result<(), Error> {
        // The name becomes part of file names, tags and objectives.
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
        if self.name.is_empty() || !self.name.chars().all(is_plain) {
            return Err(self.wrong("a name has only letters, digits, `-` and `_`"));
        }
        for (name, [least, greatest]) in &self.draw {
            if NamedRequest::COMMON.contains(&&**name) {
                return Err(
                    self.wrong(format!("`{name}` is a placeholder already; give the number another name"))
                );
            }
            if least > greatest {
                return Err(self.wrong(format!("`{name}`: write the least number first")));
            }
        }
        Ok(())
    }
}

/// The value of a placeholder in one request. Only `value` is a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Argument<'a> {
    Integer(i64),
    Text(&'a str),
}

impl Argument<'_> {
    /// Appends it as text, without any escapes.
    pub fn write(self, out: &mut Vec<u8>) {
        match self {
            Argument::Integer(number) => {
                out.extend_from_slice(number.format_into(&mut NumBuffer::new()).as_bytes());
            }
            Argument::Text(text) => out.extend_from_slice(text.as_bytes()),
        }
    }
}
