//! Reads the rows of a bbolt file. The file is not trusted: each page is read at most once, so that neither loops nor
//! wrong lengths can cost more time or memory than the file's size justifies.

use super::BackupError;
use super::page::{
    BUCKET_BYTES, ELEMENT_BYTES, FLAG_BUCKET, HEADER_BYTES, Header, Kind, META_BYTES, Meta, u32_at, u64_at,
};
use std::io::{Read, Seek, SeekFrom};

/// Maximum depth of a tree; each level has at least twice as many pages as the one above.
const LEVELS_MAX: usize = 48;
/// Possible page sizes in bytes, which depend on the machine.
const PAGE_SIZES: [u64; 7] = [1 << 10, 1 << 11, 1 << 12, 1 << 13, 1 << 14, 1 << 15, 1 << 16];

/// Receives the rows, bucket by bucket, in order.
pub(super) trait Rows {
    /// Begins a bucket; the following rows belong to it.
    fn bucket(&mut self, name: &[u8]);

    fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), BackupError>;
}

#[derive(Debug)]
pub(super) struct Reader<R> {
    from: R,
    meta: Meta,
    /// One bit for each page that was read.
    seen: Vec<u64>,
}

type OnElement<'a, R> = dyn FnMut(&mut Reader<R>, Element<'_>) -> Result<(), BackupError> + 'a;

/// A row of a leaf page.
struct Element<'a> {
    is_bucket: bool,
    key: &'a [u8],
    value: &'a [u8],
}

impl<R: Read + Seek> Reader<R> {
    /// Opens a file of `len` bytes with the newer of its two meta pages.
    pub(super) fn open(mut from: R, len: u64) -> Result<Reader<R>, BackupError> {
        let mut newest: Option<Meta> = None;
        for place in std::iter::once(0).chain(PAGE_SIZES).filter(|place| place + META_BYTES as u64 <= len) {
            let mut page = [0; META_BYTES];
            from.seek(SeekFrom::Start(place))?;
            from.read_exact(&mut page)?;
            let meta = Meta::decode(&page).filter(|meta| {
                let page_bytes = u64::from(meta.page_bytes);
                PAGE_SIZES.contains(&page_bytes) && (place == 0 || place == page_bytes)
            });
            if meta.is_some_and(|meta| newest.is_none_or(|newest| newest.transaction < meta.transaction)) {
                newest = meta;
            }
        }
        let meta = newest.ok_or(BackupError::NoDatabase)?;
        let want = meta.pages.saturating_mul(meta.page_bytes.into());
        if want > len {
            return Err(BackupError::Length { want, found: len });
        }
        let seen = vec![0; (meta.pages / 64 + 1) as usize];
        Ok(Reader { from, meta, seen })
    }

    /// Total size of the pages in bytes.
    pub(super) fn len(&self) -> u64 {
        self.meta.pages * u64::from(self.meta.page_bytes)
    }

    /// Reads all rows. Can be called only once.
    pub(super) fn rows(&mut self, rows: &mut impl Rows) -> Result<(), BackupError> {
        let (root, mut last) = (self.meta.root, None);
        self.tree(root, LEVELS_MAX, &mut last, &mut |reader, Element { is_bucket, key: name, value }| {
            let fault = |why| BackupError::Row { bucket: "(root)".into(), key: name.into(), why };
            if !is_bucket {
                return Err(fault("is no bucket"));
            }
            let root = u64_at(value, 0).filter(|_| value.len() >= BUCKET_BYTES);
            let root = root.ok_or_else(|| fault("is too short for a bucket"))?;
            rows.bucket(name);
            let mut on_element = |_: &mut Reader<R>, element: Element<'_>| {
                if element.is_bucket {
                    return Err(fault("has a bucket within it"));
                }
                rows.row(element.key, element.value)
            };
            let mut last = None;
            if root == 0 {
                reader.leaf(0, &value[BUCKET_BYTES..], &mut last, &mut on_element)
            } else {
                reader.tree(root, LEVELS_MAX, &mut last, &mut on_element)
            }
        })
    }

    /// Reads the tree below a page. `last` is the last key that was read.
    fn tree(
        &mut self,
        id: u64,
        levels: usize,
        last: &mut Option<Vec<u8>>,
        on_element: &mut OnElement<'_, R>,
    ) -> Result<(), BackupError> {
        let page = self.page(id)?;
        let header = Header::decode(&page).ok_or(fault(id, "has no header"))?;
        if header.kind == Kind::Leaf as u16 {
            return self.leaf(id, &page, last, on_element);
        }
        if header.kind != Kind::Branch as u16 {
            return Err(fault(id, "is neither a leaf nor a branch"));
        }
        let below = levels.checked_sub(1).ok_or(fault(id, "lies too deep"))?;
        for n in 0..usize::from(header.count) {
            let at = HEADER_BYTES + n * ELEMENT_BYTES;
            let child = u64_at(&page, at + 8).ok_or(fault(id, "has more elements than room"))?;
            self.tree(child, below, last, on_element)?;
        }
        Ok(())
    }

    fn leaf(
        &mut self,
        id: u64,
        page: &[u8],
        last: &mut Option<Vec<u8>>,
        on_element: &mut OnElement<'_, R>,
    ) -> Result<(), BackupError> {
        let header = Header::decode(page).filter(|header| header.kind == Kind::Leaf as u16);
        let count = header.ok_or(fault(id, "is no leaf"))?.count;
        for n in 0..usize::from(count) {
            let element = element(page, HEADER_BYTES + n * ELEMENT_BYTES);
            let element = element.ok_or(fault(id, "has a row that lies outside of it"))?;
            if last.as_ref().is_some_and(|last| last[..] >= *element.key) {
                return Err(fault(id, "has keys that are not in order"));
            }
            let last = last.get_or_insert_default();
            last.clear();
            last.extend_from_slice(element.key);
            on_element(self, element)?;
        }
        Ok(())
    }

    /// Reads a page with its overflow pages.
    fn page(&mut self, id: u64) -> Result<Vec<u8>, BackupError> {
        self.visit(id)?;
        let page_bytes = self.meta.page_bytes as usize;
        let mut page = vec![0; page_bytes];
        // `visit` has checked that the page is within the file.
        self.from.seek(SeekFrom::Start(id * page_bytes as u64))?;
        self.from.read_exact(&mut page)?;
        let header = Header::decode(&page).ok_or(fault(id, "has no header"))?;
        if header.id != id {
            return Err(fault(id, "has another one's number"));
        }
        for more in 1..=u64::from(header.overflow) {
            self.visit(id.saturating_add(more))?;
        }
        page.resize(page_bytes * (header.overflow as usize + 1), 0);
        self.from.read_exact(&mut page[page_bytes..])?;
        Ok(page)
    }

    /// Marks a page as read, and checks its number.
    fn visit(&mut self, id: u64) -> Result<(), BackupError> {
        if id < 2 || id >= self.meta.pages {
            return Err(fault(id, "is referred to, and is none of the data's"));
        }
        let (word, bit) = ((id / 64) as usize, 1 << (id % 64));
        if self.seen[word] & bit != 0 {
            return Err(fault(id, "is referred to twice"));
        }
        self.seen[word] |= bit;
        Ok(())
    }
}

/// The element at this index of a leaf page, if it lies completely within the page.
fn element(page: &[u8], at: usize) -> Option<Element<'_>> {
    let number = |n: usize| u32_at(page, at + 4 * n).map(|number| number as usize);
    let flags = u32_at(page, at)?;
    let place = number(1)?;
    let key_len = number(2)?;
    let value_len = number(3)?;
    let (key, rest) = page.get(at..)?.get(place..)?.split_at_checked(key_len)?;
    Some(Element { is_bucket: flags & FLAG_BUCKET != 0, key, value: rest.get(..value_len)? })
}

fn fault(page: u64, why: &'static str) -> BackupError {
    BackupError::Page { page, why }
}
