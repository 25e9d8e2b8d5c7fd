//! The outcome of a call, and the few fields that are read from a response.

use crate::stamp::Stamp;

/// The fields of a response that the load generator uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Answer {
    /// Revision in the header; 0 if missing.
    pub revision: i64,
    /// `succeeded` of a transaction, or the count of a delete; 0 for other calls.
    pub number: u64,
    /// Mod revision of the first key in a range response, or in a transaction's first range response; 0 if missing.
    pub mod_revision: i64,
    /// Tag in this key's value; 0 if missing.
    pub tag: u64,
    /// Size of the message in bytes.
    pub bytes: usize,
}

/// Why a call did not succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub enum Failure {
    /// The server returned a gRPC status other than 0, or an adapter returned an error.
    Status(u32),
    /// The server returned an HTTP status other than 200, and no gRPC status.
    Http(u16),
    /// The server reset the stream with this HTTP/2 error code.
    Reset(u32),
    /// The server reported that it did not process the call: it was shutting down, or refused the stream.
    Unprocessed,
    /// The response violates the gRPC protocol.
    Malformed,
    /// The connection was lost while the call was in flight.
    Lost,
    /// The call timed out.
    Deadline,
    /// The call was not sent in time, because no connection had capacity.
    NotSent,
    /// A read did not find a key whose write the store had acknowledged.
    Missing,
}

impl Failure {
    /// Names of gRPC's codes. Source: grpc/doc/statuscodes.md.
    const CODES: [&'static str; 17] = [
        "ok",
        "cancelled",
        "unknown",
        "invalid-argument",
        "deadline-exceeded",
        "not-found",
        "already-exists",
        "permission-denied",
        "resource-exhausted",
        "failed-precondition",
        "aborted",
        "out-of-range",
        "unimplemented",
        "internal",
        "unavailable",
        "data-loss",
        "unauthenticated",
    ];

    /// The error codes of adapters are statuses from here on, far above gRPC's.
    const ADAPTER_BASE: u32 = 1 << 31;

    /// Those codes with their names, and whether they prove that the call had no effect. Source: Maelstrom's
    /// doc/protocol.md.
    const ADAPTER_CODES: [(u32, &'static str, bool); 11] = [
        (0, "server-timeout", false),
        (1, "node-not-found", true),
        (10, "not-supported", true),
        (11, "unavailable", true),
        (12, "malformed-request", true),
        (13, "crash", false),
        (14, "abort", true),
        (20, "key-does-not-exist", true),
        (21, "key-already-exists", true),
        (22, "precondition-failed", true),
        (30, "txn-conflict", true),
    ];

    pub(crate) fn of_adapter(code: u32) -> Failure {
        Failure::Status(Failure::ADAPTER_BASE.saturating_add(code))
    }

    /// The failures that end a wait: for the answer, for a connection, or inside the store. Any other one is a refusal.
    /// An adapter reports its own timeout with code 13.
    pub(crate) const TIMEOUTS: [Failure; 5] = [
        Failure::Deadline,
        Failure::NotSent,
        Failure::Status(4),
        Failure::Status(Failure::ADAPTER_BASE),
        Failure::Status(Failure::ADAPTER_BASE + 13),
    ];

    /// Whether a failure of this [kind](Failure::kind) came before the deadline, and the store may still work on the request.
    pub(crate) fn is_cut_short(kind: &str) -> bool {
        // 504 is the timeout of a gateway. Adapters' own codes leave the outcome open, as in Maelstrom.
        let others = [Failure::Lost, Failure::Http(504)];
        let mut known = Failure::TIMEOUTS.iter().chain(&others);
        kind.starts_with("code-")
            || known.any(|one| !matches!(one, Failure::Deadline | Failure::NotSent) && one.kind() == kind)
    }

    /// Name of the error kind in results.
    pub fn kind(self) -> String {
        match self {
            Failure::Status(status) if status >= Failure::ADAPTER_BASE => {
                let code = status - Failure::ADAPTER_BASE;
                let known = Failure::ADAPTER_CODES.iter().find(|(known, ..)| *known == code);
                known.map_or_else(|| format!("code-{code}"), |(_, name, _)| (*name).to_owned())
            }
            Failure::Status(code) => match Failure::CODES.get(code as usize) {
                Some(name) => (*name).to_owned(),
                None => format!("grpc-{code}"),
            },
            Failure::Http(status) => format!("http-{status}"),
            Failure::Reset(code) => format!("reset-{code}"),
            Failure::Unprocessed => "unprocessed".to_owned(),
            Failure::Malformed => "malformed".to_owned(),
            Failure::Lost => "connection-lost".to_owned(),
            Failure::Deadline => "client-deadline".to_owned(),
            Failure::NotSent => "not-sent".to_owned(),
            Failure::Missing => "key-missing".to_owned(),
        }
    }

    /// Whether the call definitely had no effect, and never will.
    pub(crate) fn is_without_effect(self) -> bool {
        match self {
            Failure::Unprocessed | Failure::NotSent | Failure::Missing => true,
            Failure::Status(status) if status >= Failure::ADAPTER_BASE => {
                let code = status - Failure::ADAPTER_BASE;
                Failure::ADAPTER_CODES.iter().any(|(known, _, is_definite)| *known == code && *is_definite)
            }
            // A gRPC status does not tell reliably. For example, the server's deadline may have passed after the commit.
            Failure::Status(_)
            | Failure::Http(_)
            | Failure::Reset(_)
            | Failure::Malformed
            | Failure::Lost
            | Failure::Deadline => false,
        }
    }
}

impl Answer {
    /// Reads the fields from an etcd message. Field 1 is the header, whose field 3 is the revision. Field 2 is a
    /// number, or the first of a list of keys. Field 3 of a transaction's response is a list of responses. A truncated
    /// message gives the fields that were found.
    pub(crate) fn read(message: &[u8]) -> Answer {
        let mut answer = Answer { bytes: message.len(), ..Answer::default() };
        for (field, value) in fields(message) {
            match (field, value) {
                (1, Value::Bytes(header)) => answer.revision = field_3(header),
                (2, Value::Number(number)) => answer.number = number,
                (2, Value::Bytes(kv)) if answer.mod_revision == 0 => answer.read_pair(kv),
                // The first response of a transaction, if it is a range.
                (3, Value::Bytes(response)) if answer.mod_revision == 0 => {
                    let kv = first(response, 1).and_then(|range| first(range, 2));
                    if let Some(kv) = kv {
                        answer.read_pair(kv);
                    }
                }
                _ => {}
            }
        }
        answer
    }

    /// Reads a key-value pair: field 3 is the mod revision, field 5 the value.
    fn read_pair(&mut self, kv: &[u8]) {
        for (field, value) in fields(kv) {
            match (field, value) {
                (3, Value::Number(number)) => self.mod_revision = number.cast_signed(),
                (5, Value::Bytes(value)) => self.tag = Stamp::read(value).map_or(0, |stamp| stamp.tag),
                _ => {}
            }
        }
    }
}

enum Value<'a> {
    Number(u64),
    Bytes(&'a [u8]),
    Other,
}

/// The number in field 3: the revision of a header, or the mod revision of a key.
fn field_3(message: &[u8]) -> i64 {
    for (field, value) in fields(message) {
        if let (3, Value::Number(number)) = (field, value) {
            return number.cast_signed();
        }
    }
    0
}

/// The first bytes field with this number.
fn first(message: &[u8], wanted: u64) -> Option<&[u8]> {
    fields(message).find_map(|(field, value)| match value {
        Value::Bytes(octets) if field == wanted => Some(octets),
        _ => None,
    })
}

fn fields(mut message: &[u8]) -> impl Iterator<Item = (u64, Value<'_>)> {
    std::iter::from_fn(move || next(&mut message))
}

/// Reads the next field; `None` at the end, and if the message is malformed.
fn next<'a>(rest: &mut &'a [u8]) -> Option<(u64, Value<'a>)> {
    let tag = varint(rest)?;
    let mut take = |length: usize| {
        let (taken, after) = rest.split_at_checked(length)?;
        *rest = after;
        Some(taken)
    };
    let value = match tag & 7 {
        0 => Value::Number(varint(rest)?),
        1 => take(8).map(|_| Value::Other)?,
        2 => {
            let length = usize::try_from(varint(rest)?).ok()?;
            let (taken, after) = rest.split_at_checked(length).unwrap_or((rest, &[]));
            *rest = after;
            Value::Bytes(taken)
        }
        5 => take(4).map(|_| Value::Other)?,
        _ => return None,
    };
    Some((tag >> 3, value))
}

fn varint(rest: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for (at, &octet) in rest.iter().enumerate().take(10) {
        value |= u64::from(octet & 0x7f) << (7 * at);
        if octet & 0x80 == 0 {
            *rest = &rest[at + 1..];
            return Some(value);
        }
    }
    None
}
