//! Writes: the creation of a revision, and the requests that create one each.

use super::answer::{Answer, Pair};
use super::history::KeyHistory;
use super::key_range::KeyRange;
use super::log::{Delta, Keys, Sum};
use super::range::Order;
use super::store::Moved;
use super::version::Version;
use super::{Key, Revision, Store};
use crate::error::ApiError;
use crate::pool::Progress;
use crate::proto::etcdserverpb::{
    DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse, RangeRequest, RangeResponse,
    ResponseHeader,
};

pub type LeaseExists<'a> = &'a dyn Fn(i64) -> bool;

impl Store {
    /// Writes one key at a new revision. The store keeps a value of at least
    /// [`SHARED_VALUE_BYTES`](super::SHARED_VALUE_BYTES), and with it the memory buffer that contains it.
    ///
    /// # Errors
    /// [`ApiError::EmptyKey`], [`ApiError::ValueProvided`], [`ApiError::LeaseProvided`],
    /// [`ApiError::LeaseNotFound`]; [`ApiError::KeyNotFound`] if `ignore_value` or `ignore_lease` is set and the key
    /// does not exist. Then nothing is written. [`ApiError::RESPONSE_DROPPED`] after the write.
    pub fn put(
        &mut self,
        request: &PutRequest,
        lease_exists: LeaseExists<'_>,
    ) -> Result<PutResponse, ApiError> {
        check_put(request)?;
        let lease_missing = request.lease != 0 && !lease_exists(request.lease);
        planted!(self, DeadLeaseAccepted => let lease_missing = false);
        if lease_missing {
            return Err(ApiError::LeaseNotFound);
        }
        if (request.ignore_value || request.ignore_lease) && !self.exists(&request.key) {
            return Err(ApiError::KeyNotFound);
        }
        let mut write = Write::begin(self);
        let response = write.put(request);
        write.finish_with_response().map(|_| response)
    }

    /// Deletes keys, at a new revision if any of them exists.
    ///
    /// # Errors
    /// [`ApiError::EmptyKey`]; [`ApiError::RESPONSE_DROPPED`] after the deletion.
    pub fn delete_range(&mut self, request: &DeleteRangeRequest) -> Result<DeleteRangeResponse, ApiError> {
        check_delete(request)?;
        let mut write = Write::begin(self);
        let response = write.delete_range(request);
        write.finish_with_response().map(|_| response)
    }

    /// Deletes the existing ones of these keys in order, at a new revision if there are any.
    pub(crate) fn delete_keys(&mut self, keys: impl IntoIterator<Item = Key>) {
        planted!(self, KeyOutlivesLease => return self.delete_existing(keys.into_iter().skip(1)));
        planted!(RevokeStopsEarly => return self.delete_existing(keys.into_iter().take(128)));
        self.delete_existing(keys);
    }

    fn delete_existing(&mut self, keys: impl IntoIterator<Item = Key>) {
        let mut write = Write::begin(self);
        for key in keys {
            if write.store.exists(&key) {
                write.delete(key);
            }
        }
        write.finish();
    }

    pub(super) fn exists(&self, key: &[u8]) -> bool {
        self.keys.get(key).is_some_and(|(_, history)| history.live().is_some())
    }
}

/// Checks a put independently of the store's content.
pub(super) fn check_put(request: &PutRequest) -> Result<(), ApiError> {
    if request.key.is_empty() {
        return Err(ApiError::EmptyKey);
    }
    if request.ignore_value && !request.value.is_empty() {
        return Err(ApiError::ValueProvided);
    }
    if request.ignore_lease && request.lease != 0 {
        return Err(ApiError::LeaseProvided);
    }
    Ok(())
}

/// Checks a deletion independently of the store's content.
pub(super) fn check_delete(request: &DeleteRangeRequest) -> Result<(), ApiError> {
    if request.key.is_empty() { Err(ApiError::EmptyKey) } else { Ok(()) }
}

/// A header with only the revision; the store does not know the other fields.
pub(super) fn header(revision: i64) -> Option<ResponseHeader> {
    Some(ResponseHeader { revision, ..ResponseHeader::default() })
}

/// All writes of one request. They share a revision, and reads see the writes before them.
///
/// Writes change the store at once, so everything that can fail must be checked before.
#[derive(Debug)]
#[must_use = "a revision is not in the log before `finish`"]
pub(super) struct Write<'a> {
    store: &'a mut Store,
    /// The revision of the writes: the one after the store's newest revision.
    main: i64,
    first: Option<Key>,
    rest: Vec<Key>,
    delta: Delta,
    answer: Answer,
}

impl<'a> Write<'a> {
    pub(super) fn begin(store: &'a mut Store) -> Write<'a> {
        let main = store.revision().checked_add(1).expect("fewer than 2^63 revisions");
        let answer = Answer::new(Progress::CarriedOut);
        Write { store, main, first: None, rest: Vec::new(), delta: Delta::default(), answer }
    }

    /// The revision that a read currently sees: the new one once something is written.
    fn revision(&self) -> i64 {
        if self.first.is_some() { self.main } else { self.main - 1 }
    }

    /// Reads the store with the writes made so far. The request must already be checked.
    pub(super) fn range(&mut self, request: &RangeRequest, order: Order) -> RangeResponse {
        let current = self.revision();
        let at = if request.revision > 0 { request.revision } else { current };
        planted!(self.store, StaleRange => let at = at.min(self.store.revision()));
        self.store.read(request, order, at, current, &mut self.answer)
    }

    /// Puts one key. The request must already be checked.
    pub(super) fn put(&mut self, request: &PutRequest) -> PutResponse {
        self.store.written.puts += 1;
        let at = self.next_revision();
        let previous =
            request.prev_kv.then(|| self.store.visible(KeyRange::One(&request.key), i64::MAX).next());
        let prev_kv = self.answer.kvs(self.store, previous.flatten().as_slice(), false).pop();
        let (key, added) = match self.store.keys.get_mut(&request.key) {
            Some((key, history)) => {
                let key = key.clone();
                let live = history.live();
                let version = next_version(request, at, live, self.store.copies_medium_values);
                planted!(VersionSurvivesDeletion if live.is_none() => let version = version.as_second(&key));
                self.store.live += usize::from(live.is_none());
                record_lease_change(
                    &mut self.store.moved,
                    &key,
                    live.map_or(0, Version::lease),
                    version.lease(),
                );
                let added = Sum { digest: version.digest(), bytes: version.bytes(&key) };
                count_superseded(&mut self.delta, &history.newest, &key, at);
                history.push(version);
                (key, added)
            }
            None => {
                let key = Key::from(&request.key[..]);
                let version = next_version(request, at, None, self.store.copies_medium_values);
                self.store.live += 1;
                record_lease_change(&mut self.store.moved, &key, 0, version.lease());
                let added = Sum { digest: version.digest(), bytes: version.bytes(&key) };
                self.store.keys.insert(key.clone(), KeyHistory::new(version));
                (key, added)
            }
        };
        self.record_write(key, added);
        PutResponse { header: header(self.main), prev_kv }
    }

    /// Deletes the existing keys of the range. The request must already be checked.
    pub(super) fn delete_range(&mut self, request: &DeleteRangeRequest) -> DeleteRangeResponse {
        self.store.written.deletes += 1;
        let range = KeyRange::new(&request.key, &request.range_end);
        let pairs: Vec<Pair<'_>> = self.store.visible(range, i64::MAX).collect();
        let prev_kvs = self.answer.kvs(self.store, if request.prev_kv { &pairs } else { &[] }, false);
        let keys: Vec<Key> = pairs.into_iter().map(|(key, _)| key.clone()).collect();
        let deleted = i64::try_from(keys.len()).expect("fewer than 2^63 keys");
        planted!(self.store, DeletedCountsOne => let deleted = deleted.min(1));
        planted!(self.store, PrevKvsShort => let prev_kvs = prev_kvs[..prev_kvs.len().saturating_sub(1)].to_vec());
        planted!(self.store, LastOfRangeKept if keys.len() > 1 => let keys = keys[..keys.len() - 1].to_vec());
        planted!(self.store, LostDelete if self.main % 3 == 0 => let keys = Vec::new());
        planted!(self.store, DeleteLostInScrub if !self.store.compaction_done() => let keys = Vec::new());
        for key in keys {
            self.delete(key);
        }
        DeleteRangeResponse { header: header(self.revision()), deleted, prev_kvs }
    }

    /// Like [`finish`](Self::finish), but fails afterwards if the responses lack pairs.
    pub(super) fn finish_with_response(self) -> Result<i64, ApiError> {
        let complete = self.answer.check();
        let revision = self.finish();
        complete.map(|()| revision)
    }

    /// Adds the revision to the log, if anything was written. Returns the store's newest revision.
    pub(super) fn finish(self) -> i64 {
        if let Some(first) = self.first {
            let keys = if self.rest.is_empty() {
                Keys::One(first)
            } else {
                Keys::Many(Box::new(std::iter::once(first).chain(self.rest).collect()))
            };
            self.store.log.push(keys, self.delta);
        }
        self.store.revision()
    }

    fn delete(&mut self, key: Key) {
        let at = self.next_revision();
        let Some((_, history)) = self.store.keys.get_mut(&key) else {
            panic!("{key:?} was found, and is missing now")
        };
        let tombstone = Version::tombstone(&key, at);
        let added = Sum { digest: tombstone.digest(), bytes: tombstone.bytes(&key) };
        self.store.live -= usize::from(!history.newest.is_tombstone());
        record_lease_change(&mut self.store.moved, &key, history.newest.lease(), 0);
        count_superseded(&mut self.delta, &history.newest, &key, at);
        history.push(tombstone);
        self.delta.tombstones += added;
        self.record_write(key, added);
    }

    fn next_revision(&self) -> Revision {
        let written = self.rest.len() + usize::from(self.first.is_some());
        let sub = u32::try_from(written).expect("a revision has fewer than 2^32 writes");
        Revision { main: self.main, sub }
    }

    fn record_write(&mut self, key: Key, added: Sum) {
        self.delta.added += added;
        self.store.held_bytes += added.bytes;
        if self.first.is_none() {
            self.first = Some(key);
        } else {
            self.rest.push(key);
        }
    }
}

fn record_lease_change(moved: &mut Vec<Moved>, key: &Key, from: i64, to: i64) {
    planted!(RewrittenKeyOutlives if from == to => let to = 0);
    if from != to {
        moved.push(Moved { key: key.clone(), from, to });
    }
}

/// The new version that a put creates after the live one.
fn next_version(request: &PutRequest, at: Revision, live: Option<&Version>, copies_medium: bool) -> Version {
    let (created, number) = match live {
        Some(live) => {
            let [created, number, _] = live.numbers();
            (created, number.checked_add(1).expect("fewer than 2^63 puts"))
        }
        None => (at.main, 1),
    };
    planted!(CreateRevisionMoves => let created = at.main);
    let lease = match live {
        Some(live) if request.ignore_lease => live.lease(),
        _ => request.lease,
    };
    planted!(IgnoreLeaseDetaches if live.is_some() && request.ignore_lease => let lease = 0);
    planted!(IgnoreValueEmpties => let live = None);
    planted!(LargeValueNotKept => let live = live.filter(|live| live.shared_value().is_none()));
    let value = match live {
        Some(live) if request.ignore_value => match live.shared_value() {
            Some(value) => value.clone(),
            None => return Version::restored(&request.key, at, [created, number, lease], live.value()),
        },
        _ => request.value.clone(),
    };
    Version::put(&request.key, at, [created, number, lease], value, copies_medium)
}

/// Updates the sums, because `old` now has a successor.
fn count_superseded(delta: &mut Delta, old: &Version, key: &[u8], at: Revision) {
    let sum = Sum { digest: old.digest(), bytes: old.bytes(key) };
    if !old.is_tombstone() {
        delta.dropped += sum;
    } else if old.main == at.main {
        // Only an invalid request writes a key twice at one revision; the sums must be correct even then.
        delta.tombstones -= sum;
        delta.dropped += sum;
    }
}
