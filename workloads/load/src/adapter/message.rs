//! Reads the few fields of an answer that a load needs, and writes numbers.

use crate::http2::Failure;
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

/// The fields stay unparsed, because messages between nodes may use their names for other types.
#[derive(Debug, Deserialize)]
pub(super) struct Body<'a> {
    #[serde(borrow, rename = "type")]
    kind: Option<&'a RawValue>,
    in_reply_to: Option<&'a RawValue>,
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
    pub(super) fn parse(line: &'a [u8]) -> Option<Reply<'a>> {
        serde_json::from_str(str::from_utf8(line).ok()?).ok()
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
    pub(super) fn id(&self) -> Option<u64> {
        self.in_reply_to?.get().parse().ok()
    }

    /// The type of the request that succeeded, or the code of the error; `None` for any other message.
    pub(super) fn status(&self) -> Option<Result<&str, u32>> {
        match self.kind?.get().strip_prefix('"')? {
            "error\"" => self.code?.get().parse().ok().map(Err),
            kind => kind.strip_suffix("_ok\"").map(Ok),
        }
    }

    pub(super) fn error(&self, failure: Failure) -> String {
        const CHARS_MAX: usize = 240;
        let text: String = self.text.map_or("", RawValue::get).chars().take(CHARS_MAX).collect();
        format!("{} {text}", failure.kind()).trim_end().to_owned()
    }
}

/// Appends a number in decimal. `write!` takes several times as long.
pub(super) fn push_number(out: &mut Vec<u8>, mut number: u64) {
    let (mut digits, mut at) = ([0; 20], 20);
    loop {
        at -= 1;
        digits[at] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            return out.extend_from_slice(&digits[at..]);
        }
    }
}
