//! Creates the pairs of responses, within the limits on memory.
//!
//! A read beyond a limit is refused. A committed write is always applied completely, because every member must apply
//! it alike, whatever its release and its load; only its response is dropped. `forecast` makes that rare.

use super::version::Version;
use super::{Key, Store};
use crate::error::ApiError;
use crate::pool::{Claim, Progress, UNCOUNTED_BYTES_MAX};
use crate::proto::mvccpb::KeyValue;
use bytes::Bytes;

/// Maximum size of a response in bytes, in addition to the size of the store. So only a transaction that returns the
/// same keys several times can exceed it.
const RESPONSE_BYTES_MAX: usize = 256 << 20;

pub(super) type Pair<'a> = (&'a Key, &'a Version);

/// The account of one response.
#[derive(Debug)]
pub(super) struct Answer {
    progress: Progress,
    /// Size of the pairs so far.
    bytes: usize,
    refusal: Option<ApiError>,
}

impl Answer {
    pub(super) fn new(progress: Progress) -> Answer {
        Answer { progress, bytes: 0, refusal: None }
    }

    /// Converts pairs for the response; none once a limit is exceeded. They hold their claim on the pool.
    pub(super) fn kvs(&mut self, store: &Store, pairs: &[Pair<'_>], keys_only: bool) -> Vec<KeyValue> {
        if pairs.is_empty() || self.refusal.is_some() {
            return Vec::new();
        }
        match self.claim(store, pairs_bytes(pairs, keys_only)) {
            Ok(claim) => to_kvs(pairs, keys_only, claim),
            Err(refusal) => {
                let is_applied = self.progress == Progress::CarriedOut;
                self.refusal = Some(if is_applied { ApiError::RESPONSE_DROPPED } else { refusal });
                Vec::new()
            }
        }
    }

    /// Fails if pairs were left out.
    pub(super) fn check(&self) -> Result<(), ApiError> {
        self.refusal.map_or(Ok(()), Err)
    }

    fn claim(&mut self, store: &Store, bytes: usize) -> Result<Option<Claim>, ApiError> {
        self.bytes += bytes;
        if self.bytes <= UNCOUNTED_BYTES_MAX {
            return Ok(None);
        }
        store.check_response_bytes(self.bytes)?;
        store.pool.claim_part(self.progress, bytes, self.bytes).map(Some)
    }
}

impl Store {
    /// Checks the size of a response, and adapts the capacity of the pool to the size of the store.
    pub(super) fn check_response_bytes(&self, bytes: usize) -> Result<(), ApiError> {
        let store_bytes = usize::try_from(self.held_bytes).expect("the store is in memory");
        self.pool.set_store_bytes(store_bytes);
        if bytes > RESPONSE_BYTES_MAX + store_bytes { Err(ApiError::RESPONSE_TOO_LARGE) } else { Ok(()) }
    }
}

/// Size in bytes of a pair in a response, whose key and value have `payload` bytes.
pub(super) fn pair_bytes(payload: usize) -> usize {
    size_of::<KeyValue>() + payload
}

/// Size of pairs in a response, in bytes. Shared values count too, because the encoding copies them.
pub(super) fn pairs_bytes(pairs: &[Pair<'_>], keys_only: bool) -> usize {
    let value_bytes = |version: &Version| if keys_only { 0 } else { version.value().len() };
    pairs.iter().map(|(key, version)| pair_bytes(key.len() + value_bytes(version))).sum()
}

/// The pairs as returned to clients. Keys and values that must be copied share one buffer: a buffer for each of them
/// would take most of the time of a large response.
fn to_kvs(pairs: &[Pair<'_>], keys_only: bool, claim: Option<Claim>) -> Vec<KeyValue> {
    let copied_value = |version: &Version| match version.shared_value() {
        None if !keys_only => version.value().len(),
        _ => 0,
    };
    let len = pairs.iter().map(|(key, version)| key.len() + copied_value(version)).sum();
    let mut buffer = Vec::with_capacity(len);
    for (key, version) in pairs {
        buffer.extend_from_slice(key);
        if copied_value(version) > 0 {
            buffer.extend_from_slice(version.value());
        }
    }
    let mut buffer = match claim {
        Some(claim) => claim.attach(buffer),
        None => Bytes::from(buffer),
    };
    let to_kv = |(key, version): &Pair<'_>| {
        let key = buffer.split_to(key.len());
        let value = match version.shared_value() {
            _ if keys_only => Bytes::new(),
            Some(value) => value.clone(),
            None => buffer.split_to(version.value().len()),
        };
        planted!(KeysOnlyHasLargeValues => let value = version.shared_value().cloned().unwrap_or(value));
        version.with_bytes(key, value)
    };
    pairs.iter().map(to_kv).collect()
}
