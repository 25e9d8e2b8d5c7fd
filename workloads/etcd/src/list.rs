//! Lists of numbers, stored as values such as `1,2,3`.

use super::{Space, request};
use crate::driver::{DriverError, revision};
use proto::etcdserverpb::compare::TargetUnion;
use proto::etcdserverpb::{Compare, PutRequest, RangeResponse};
use proto::mvccpb::KeyValue;

/// A list, with the revision that guards a later write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct List {
    pub(super) items: Vec<u64>,
    /// Revision of the last write; 0 if the key is absent.
    pub(super) mod_revision: i64,
}

impl List {
    /// Parses the result of a range over one key.
    pub(super) fn of(kvs: &[KeyValue]) -> Result<List, DriverError> {
        let Some(kv) = request::only_pair(kvs)? else { return Ok(List::default()) };
        Ok(List { items: decode(&kv.value)?, mod_revision: kv.mod_revision })
    }

    /// Parses a range response. Also returns the revision in its header.
    pub(super) fn of_range(answer: &RangeResponse) -> Result<(List, i64), DriverError> {
        Ok((List::of(&answer.kvs)?, revision(answer.header.as_ref())?))
    }
}

pub(super) fn encode(items: &[u64]) -> String {
    let texts: Vec<String> = items.iter().map(u64::to_string).collect();
    texts.join(",")
}

fn decode(value: &[u8]) -> Result<Vec<u64>, DriverError> {
    let text = std::str::from_utf8(value).map_err(|_| malformed("a list that is not text".into()))?;
    text.split(',')
        .map(|item| item.parse().map_err(|_| malformed(format!("`{text}` is not a list of numbers"))))
        .collect()
}

fn malformed(text: String) -> DriverError {
    DriverError::Malformed { text }
}

/// A comparison that succeeds if the key's last write is still the one at `mod_revision` (0: if the key is absent).
pub(super) fn unchanged(space: &Space, key: &str, mod_revision: i64) -> Compare {
    request::equals(&space.key(key), TargetUnion::ModRevision(mod_revision))
}

pub(super) fn put(space: &Space, key: &str, items: &[u64]) -> PutRequest {
    request::put(&space.key(key), encode(items))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_survives_the_store_and_garbage_is_an_error() {
        let kv =
            |value: &'static [u8]| KeyValue { value: value.into(), mod_revision: 9, ..KeyValue::default() };
        assert_eq!(encode(&[3, 1, 2]), "3,1,2");
        assert_eq!(List::of(&[kv(b"3,1,2")]).unwrap(), List { items: vec![3, 1, 2], mod_revision: 9 });
        assert_eq!(List::of(&[]).unwrap(), List::default());
        for garbage in [&b"3,,2"[..], b"", b"x", b"\xff"] {
            assert_eq!(List::of(&[kv(garbage)]).unwrap_err().kind(), "malformed", "{garbage:?}");
        }
        assert!(List::of(&[kv(b"1"), kv(b"2")]).is_err());
    }
}
