//! One write of a key, packed: a store has millions of them.

use super::Revision;
use super::checksum::{checksum, digest};
use super::codec::{Reader, encoded_len, put_i64};
use crate::codec::OWNED_BYTES;
use crate::proto::mvccpb::KeyValue;
use bytes::Bytes;

/// Estimated memory overhead of a version in bytes, in addition to its key and value: the version itself, its entry in
/// the revision log, and the overhead of allocations.
pub(super) const VERSION_BYTES: usize = 160;

/// Size in bytes from which a written value can share the memory of the log's entry. The entry does not
/// share memory with others then.
pub const SHARED_VALUE_BYTES: usize = OWNED_BYTES;

/// Size in bytes from which a value always has memory that responses can share. Smaller ones are copied for each
/// response, which takes less time than the rest of the response.
const LARGE_VALUE_BYTES: usize = 4096;

/// One write of a key: a put, or a tombstone.
#[derive(Clone, Debug)]
pub(super) struct Version {
    pub(super) main: i64,
    /// The write's number within the revision.
    pub(super) sub: u32,
    /// Checksum of the key and all other fields.
    pub(super) crc: u32,
    content: Content,
}

const _: () = assert!(size_of::<Version>() == 32);

/// The numbers and the value of a put.
#[derive(Clone, Debug)]
enum Content {
    /// The revisions since the creation, the version number and the lease, encoded like in an image, and the value.
    /// Most puts need three bytes for the numbers. Empty in a tombstone.
    Packed(Box<[u8]>),
    Shared(Box<SharedContent>),
}

#[derive(Clone, Debug)]
struct SharedContent {
    numbers: [i64; 3],
    value: Bytes,
}

impl Version {
    /// Creates a put. `numbers` are the creation revision, the version number and the lease. A large `value` is kept,
    /// and with it the memory buffer that contains it.
    pub(super) fn put(
        key: &[u8],
        at: Revision,
        numbers: [i64; 3],
        value: Bytes,
        copies_medium: bool,
    ) -> Version {
        let shared_bytes = if copies_medium { LARGE_VALUE_BYTES } else { SHARED_VALUE_BYTES };
        Version::new(key, at, numbers, &value, || (value.len() >= shared_bytes).then(|| value.clone()))
    }

    /// Like [`put`](Self::put), but always copies the value.
    pub(super) fn restored(key: &[u8], at: Revision, numbers: [i64; 3], value: &[u8]) -> Version {
        Version::new(key, at, numbers, value, || {
            (value.len() >= LARGE_VALUE_BYTES).then(|| Bytes::copy_from_slice(value))
        })
    }

    pub(super) fn tombstone(key: &[u8], at: Revision) -> Version {
        Version::restored(key, at, [0; 3], &[])
    }

    fn new(
        key: &[u8],
        at: Revision,
        numbers: [i64; 3],
        value: &[u8],
        shared: impl FnOnce() -> Option<Bytes>,
    ) -> Version {
        let crc = checksum(key, at.main, at.sub, &numbers, value);
        let content = match shared() {
            Some(value) => Content::Shared(Box::new(SharedContent { numbers, value })),
            None => Content::Packed(pack(at.main, numbers, value)),
        };
        Version { main: at.main, sub: at.sub, crc, content }
    }

    pub(super) fn modified(&self) -> Revision {
        Revision { main: self.main, sub: self.sub }
    }

    /// The main revision of the put that created the key since its last deletion, the number of puts since then, and
    /// the lease that the key is attached to (0 for none). All are 0 in a tombstone.
    pub(super) fn numbers(&self) -> [i64; 3] {
        self.unpack().0
    }

    /// The first of the [`numbers`](Self::numbers).
    pub(super) fn created(&self) -> i64 {
        self.numbers()[0]
    }

    /// The second of the [`numbers`](Self::numbers).
    pub(super) fn number(&self) -> i64 {
        self.numbers()[1]
    }

    /// The third of the [`numbers`](Self::numbers).
    pub(super) fn lease(&self) -> i64 {
        self.numbers()[2]
    }

    /// The value; empty in a tombstone.
    pub(super) fn value(&self) -> &[u8] {
        self.unpack().1
    }

    /// The value if it can be shared, which needs no copy.
    pub(super) fn shared_value(&self) -> Option<&Bytes> {
        match &self.content {
            Content::Packed(_) => None,
            Content::Shared(shared) => Some(&shared.value),
        }
    }

    /// The version's contribution to the sums of the store's hash.
    pub(super) fn digest(&self) -> u64 {
        digest(self.main, self.crc)
    }

    pub(super) fn is_tombstone(&self) -> bool {
        matches!(&self.content, Content::Packed(packed) if packed.is_empty())
    }

    /// Size in bytes that the version adds to the store.
    pub(super) fn bytes(&self, key: &[u8]) -> u64 {
        u64::try_from(key.len() + self.value().len() + VERSION_BYTES).expect("sizes fit 64 bits")
    }

    /// The pair as returned to clients.
    pub(super) fn to_kv(&self, key: &[u8]) -> KeyValue {
        let value = self.shared_value().cloned().unwrap_or_else(|| Bytes::copy_from_slice(self.value()));
        self.with_bytes(Bytes::copy_from_slice(key), value)
    }

    /// The pair as returned to clients, with the given key and value.
    pub(super) fn with_bytes(&self, key: Bytes, value: Bytes) -> KeyValue {
        let [create_revision, version, lease] = self.numbers();
        planted!(PairHidesLease => let lease = 0);
        KeyValue { key, create_revision, mod_revision: self.main, version, value, lease }
    }

    fn unpack(&self) -> ([i64; 3], &[u8]) {
        let packed = match &self.content {
            Content::Packed(packed) => &packed[..],
            Content::Shared(shared) => return (shared.numbers, &shared.value),
        };
        match *packed {
            [] => ([0; 3], &[]),
            [age, number, lease, ref value @ ..] if (age | number | lease) < 0x80 => {
                ([self.main - i64::from(age), i64::from(number), i64::from(lease)], value)
            }
            _ => {
                let mut reader = Reader::new(packed);
                let mut next = || reader.i64().expect("it was encoded here");
                let age = next();
                let number = next();
                let lease = next();
                ([self.main.wrapping_sub(age), number, lease], reader.rest())
            }
        }
    }
}

fn pack(main: i64, numbers: [i64; 3], value: &[u8]) -> Box<[u8]> {
    if numbers == [0; 3] && value.is_empty() {
        return Box::default();
    }
    let [created, number, lease] = numbers;
    let numbers = [main.wrapping_sub(created), number, lease];
    let len = numbers.into_iter().map(encoded_len).sum::<usize>() + value.len();
    let mut packed = Vec::with_capacity(len);
    numbers.into_iter().for_each(|number| put_i64(&mut packed, number));
    packed.extend_from_slice(value);
    packed.into_boxed_slice()
}
