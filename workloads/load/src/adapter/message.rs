//! Reads the few fields of an answer that a load needs, and writes numbers.

use crate::http2::Failure;
use core::fmt::NumBuffer;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use std::borrow::Cow;

pub(super) const NOT_SUPPORTED: u32 = 10;
/// Error codes that describe the store's data, so that the store has served the request.
pub(super) const KEY_DOES_NOT_EXIST: u32 = 20;
pub(super) const PRECONDITION_FAILED: u32 = 22;

#[derive(Debug, Deserialize)]
pub(super) struct Reply<'a, B = Body<'a>> {
    #[serde(borrow)]
    dest: Cow<'a, str>,
    pub body: B,
}

/// The fields that every answer has are typed, because serde_json scans a `RawValue` twice.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Body<'a> {
    #[serde(borrow, rename = "type")]
    kind: Option<&'a str>,
    pub in_reply_to: Option<u64>,
    code: Option<&'a RawValue>,
    text: Option<&'a RawValue>,
    /// `None` only if the field is missing; it may be `null`.
    #[serde(default, deserialize_with = "present")]
    pub value: Option<&'a RawValue>,
}

fn present<'a, D: Deserializer<'a>>(deserializer: D) -> Result<Option<&'a RawValue>, D::Error> {
    <&RawValue>::deserialize(deserializer).map(Some)
}

impl<'a> Reply<'a> {
    /// A body whose fields have other types is read as an empty one, which answers no request.
    pub(super) fn parse(line: &'a [u8]) -> Option<Reply<'a>> {
        let line = str::from_utf8(line).ok()?;
        serde_json::from_str(line).ok().or_else(|| {
            let Reply { dest, body: IgnoredAny } = serde_json::from_str(line).ok()?;
            Some(Reply { dest, body: Body::default() })
        })
    }

    pub(super) fn raw_body(line: &[u8]) -> Option<&[u8]> {
        let reply: Reply<'_, &RawValue> = serde_json::from_slice(line).ok()?;
        Some(reply.body.get().as_bytes())
    }

    /// Index of the load's client that the message is for. `c1` is the first, since `c0` starts the nodes.
    pub(super) fn client(&self) -> Option<usize> {
        self.dest.strip_prefix('c')?.parse::<usize>().ok()?.checked_sub(1)
    }
}

impl Body<'_> {
    /// The type of the request that succeeded, or the code of the error; `None` for any other message.
    pub(super) fn status(&self) -> Option<Result<&str, u32>> {
        match self.kind? {
            "error" => self.code?.get().parse().ok().map(Err),
            kind => kind.strip_suffix("_ok").map(Ok),
        }
    }

    pub(super) fn error(&self, failure: Failure) -> String {
        const CHARS_MAX: usize = 240;
        let text: String = self.text.map_or("", RawValue::get).chars().take(CHARS_MAX).collect();
        format!("{} {text}", failure.kind()).trim_end().to_owned()
    }
}

/// Appends a number in decimal. `write!` takes several times as long.
pub(super) fn push_number(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(number.format_into(&mut NumBuffer::new()).as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answer_with_an_id_of_another_type_keeps_its_client() {
        for (id, expected) in [("7", Some(7)), ("\"7\"", None), ("7.5", None), ("null", None)] {
            let line = format!(r#"{{"dest":"c2","body":{{"type":"write_ok","in_reply_to":{id}}}}}"#);
            let reply = Reply::parse(line.as_bytes()).unwrap();
            assert_eq!((reply.client(), reply.body.in_reply_to), (Some(1), expected), "{line}");
        }
    }
}
