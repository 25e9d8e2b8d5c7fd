//! The pages of a bbolt file: the format shared by reader and writer.
//!
//! ```text
//! page     id u64 | kind u16 | count u16 | overflow u32 | elements of 16 bytes | keys and values   (little-endian)
//! leaf     element: flags u32 | where u32 | key length u32 | value length u32     where: from the element's start
//! branch   element: where u32 | key length u32 | page u64; the key is the first one of that page
//! meta     magic u32 | version u32 | page size u32 | flags u32 | root page u64 | sequence u64
//!          | freelist u64 | pages u64 | transaction u64 | FNV-1a of everything before u64
//! ```
//! A page that does not fit continues in the `overflow` pages after it. Pages 0 and 1 are meta pages, of which the one
//! with the later transaction is valid. A bucket is a value: root page u64 | sequence u64. If the root is 0, a leaf
//! page follows within the value itself.

/// Page size of written files in bytes. Files from machines with larger memory pages use other sizes.
pub(super) const PAGE_BYTES: usize = 4096;
/// Size in bytes of a page's header.
pub(super) const HEADER_BYTES: usize = 16;
/// Size of an element in bytes.
pub(super) const ELEMENT_BYTES: usize = 16;
/// Size in bytes of a bucket's header, which a page within the value may follow.
pub(super) const BUCKET_BYTES: usize = 16;
/// Size in bytes of the used part of a meta page.
pub(super) const META_BYTES: usize = HEADER_BYTES + 64;
/// Written instead of a freelist's page number: there is no freelist, and bbolt searches for free pages itself.
const NO_FREELIST: u64 = u64::MAX;
/// Flag of a leaf element whose value is a bucket.
pub(super) const FLAG_BUCKET: u32 = 1;

const MAGIC: u32 = 0xED0C_DAED;
const VERSION: u32 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Branch = 1,
    Leaf = 2,
    Meta = 4,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) id: u64,
    pub(super) kind: u16,
    pub(super) count: u16,
    pub(super) overflow: u32,
}

impl Header {
    pub(super) fn encode(self) -> [u8; HEADER_BYTES] {
        let mut out = [0; HEADER_BYTES];
        out[0..8].copy_from_slice(&self.id.to_le_bytes());
        out[8..10].copy_from_slice(&self.kind.to_le_bytes());
        out[10..12].copy_from_slice(&self.count.to_le_bytes());
        out[12..16].copy_from_slice(&self.overflow.to_le_bytes());
        out
    }

    /// Decodes a page's header; `None` if the page is too short.
    pub(super) fn decode(page: &[u8]) -> Option<Header> {
        Some(Header {
            id: u64_at(page, 0)?,
            kind: u16_at(page, 8)?,
            count: u16_at(page, 10)?,
            overflow: u32_at(page, 12)?,
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Meta {
    pub(super) page_bytes: u32,
    /// Root page of the bucket that contains all buckets.
    pub(super) root: u64,
    pub(super) pages: u64,
    pub(super) transaction: u64,
}

impl Meta {
    /// Encodes the meta page with this number, 0 or 1.
    pub(super) fn encode(&self, id: u64) -> [u8; META_BYTES] {
        let mut out = [0; META_BYTES];
        let header = Header { id, kind: Kind::Meta as u16, count: 0, overflow: 0 };
        out[..HEADER_BYTES].copy_from_slice(&header.encode());
        for (at, number) in [(16, MAGIC), (20, VERSION), (24, self.page_bytes)] {
            out[at..at + 4].copy_from_slice(&number.to_le_bytes());
        }
        for (at, number) in [(32, self.root), (48, NO_FREELIST), (56, self.pages), (64, self.transaction)] {
            out[at..at + 8].copy_from_slice(&number.to_le_bytes());
        }
        let sum = checksum(&out[HEADER_BYTES..72]);
        out[72..].copy_from_slice(&sum.to_le_bytes());
        out
    }

    /// Decodes a meta page; `None` if it is not valid.
    pub(super) fn decode(page: &[u8]) -> Option<Meta> {
        let is_meta = u32_at(page, 16)? == MAGIC
            && u32_at(page, 20)? == VERSION
            && u64_at(page, 72)? == checksum(page.get(HEADER_BYTES..72)?);
        is_meta.then_some(Meta {
            page_bytes: u32_at(page, 24)?,
            root: u64_at(page, 32)?,
            pages: u64_at(page, 56)?,
            transaction: u64_at(page, 64)?,
        })
    }
}

/// 64-bit FNV-1a.
fn checksum(bytes: &[u8]) -> u64 {
    let mix = |sum: u64, byte: &u8| (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, mix)
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    bytes.get(at..)?.first_chunk().copied().map(u16::from_le_bytes)
}

pub(super) fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    bytes.get(at..)?.first_chunk().copied().map(u32::from_le_bytes)
}

pub(super) fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    bytes.get(at..)?.first_chunk().copied().map(u64::from_le_bytes)
}
