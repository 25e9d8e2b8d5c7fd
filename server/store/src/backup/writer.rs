//! Writes a bbolt file from ordered rows, from beginning to end: first the two meta pages that name the root, then each
//! page once.
//!
//! The meta pages need the position of the root before the rows are written. So the root gets a position after an upper
//! bound of all other pages, and the pages in between are free. Large nodes keep that bound tight.

use super::page::{
    BUCKET_BYTES, ELEMENT_BYTES, FLAG_BUCKET, HEADER_BYTES, Header, Kind, META_BYTES, Meta, PAGE_BYTES,
};
use std::io::{self, Read as _, Write};

/// Maximum size in bytes of a page that is stored within its bucket's value. As in bbolt.
const INLINE_MAX: usize = PAGE_BYTES / 4;

/// Size in bytes up to which a node is filled; it continues in overflow pages. bbolt splits a node when it changes it.
/// Small in tests, so that small buckets have several levels.
const NODE_BYTES: usize = if cfg!(test) { PAGE_BYTES } else { 256 << 10 };

/// The information at the beginning of a file: the root's page, and the number of pages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Layout {
    root: u64,
    pages: u64,
}

impl Layout {
    /// Length of the file in bytes.
    pub(super) fn bytes(self) -> u64 {
        self.pages * PAGE_BYTES as u64
    }

    /// Makes room for the rows of a bucket that was empty: their number, the maximum size of a key, and the total size
    /// of the values, in bytes.
    pub(super) fn with_rows(self, rows: u64, key_bytes: u64, value_bytes: u64) -> Layout {
        let [node, page, header, element] =
            [NODE_BYTES, PAGE_BYTES, HEADER_BYTES, ELEMENT_BYTES].map(|n| n as u64);
        let mut rows = rows;
        let mut value_bytes = value_bytes;
        let mut pages = 0;
        loop {
            let bytes = rows * (element + key_bytes) + value_bytes;
            // Two neighbours have more than fits into one node. Each node wastes less than a page.
            let nodes = rows.min(2 * (bytes / (node - header)) + 1);
            pages += (bytes + nodes * (header + page - 1)) / page;
            if nodes <= 1 {
                break;
            }
            (rows, value_bytes) = (nodes, 0);
        }
        // A small bucket is stored within the root, which grows by less than a page.
        Layout { root: self.root + pages, pages: self.pages + pages + 1 }
    }
}

#[derive(Debug)]
pub(super) struct Writer<W> {
    out: W,
    layout: Layout,
    pages: u64,
    root: Tree,
    bucket: Option<(Vec<u8>, Tree)>,
}

impl<W: Write> Writer<W> {
    /// `layout` must have room for the rows. With the default, [`Writer::finish`] determines the smallest one.
    pub(super) fn new(mut out: W, layout: Layout) -> io::Result<Writer<W>> {
        let Layout { root, pages } = layout;
        for id in [0, 1] {
            // Page 0 has the later transaction.
            let meta = Meta { page_bytes: PAGE_BYTES as u32, root, pages, transaction: 1 - id };
            let encoded: [u8; META_BYTES] = meta.encode(id);
            out.write_all(&encoded)?;
            out.write_all(&[0; PAGE_BYTES - META_BYTES])?;
        }
        Ok(Writer { out, layout, pages: 2, root: Tree::default(), bucket: None })
    }

    /// Begins the next bucket. The names must ascend.
    pub(super) fn bucket(&mut self, name: &str) -> io::Result<()> {
        self.end_bucket()?;
        self.bucket = Some((name.into(), Tree::default()));
        Ok(())
    }

    /// Adds a row to the bucket. The keys must ascend.
    pub(super) fn row(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        let Some((_, tree)) = &mut self.bucket else {
            return Err(io::Error::other("a row without a bucket"));
        };
        tree.push(&mut self.out, &mut self.pages, key, value, 0)
    }

    /// Ends the file. Returns its layout, which is the given one if that had room for the rows.
    pub(super) fn finish(mut self) -> io::Result<(W, Layout)> {
        self.end_bucket()?;
        let root = self.root.end(&mut self.out, &mut self.pages, self.layout.root)?;
        write_free_pages(&mut self.out, &mut self.pages, self.layout.pages)?;
        Ok((self.out, Layout { root, pages: self.pages }))
    }

    fn end_bucket(&mut self) -> io::Result<()> {
        let Some((name, tree)) = self.bucket.take() else { return Ok(()) };
        let mut value = vec![0; BUCKET_BYTES];
        match tree.small() {
            Some(page) => value.extend(page),
            None => {
                let root = tree.end(&mut self.out, &mut self.pages, 0)?;
                value[..8].copy_from_slice(&root.to_le_bytes());
            }
        }
        self.root.push(&mut self.out, &mut self.pages, &name, &value, FLAG_BUCKET)
    }
}

/// Writes zeros until the file has at least `until` pages.
fn write_free_pages(out: &mut impl Write, pages: &mut u64, until: u64) -> io::Result<()> {
    let free = until.saturating_sub(*pages);
    *pages += free;
    write_zeros(out, free * PAGE_BYTES as u64)
}

fn write_zeros(out: &mut impl Write, bytes: u64) -> io::Result<()> {
    io::copy(&mut io::repeat(0).take(bytes), out).map(drop)
}

/// A bucket's tree: the unfinished page of each level, leaves first.
#[derive(Debug)]
struct Tree(Vec<PageDraft>);

impl Default for Tree {
    fn default() -> Tree {
        Tree(vec![PageDraft::new(Kind::Leaf)])
    }
}

impl Tree {
    fn push(
        &mut self,
        out: &mut impl Write,
        pages: &mut u64,
        key: &[u8],
        value: &[u8],
        flags: u32,
    ) -> io::Result<()> {
        if !self.0[0].has_room(key.len() + value.len()) {
            self.end_page(out, pages, 0)?;
        }
        let lens = [key.len(), value.len()].map(u32::try_from);
        let [Ok(key_len), Ok(value_len)] = lens else { return Err(io::Error::other("a row of 4 GiB")) };
        self.0[0].push(key, value, |place| [flags, place, key_len, value_len]);
        Ok(())
    }

    /// Writes the page of a level, and adds it to the level above.
    fn end_page(&mut self, out: &mut impl Write, pages: &mut u64, level: usize) -> io::Result<()> {
        let id = self.0[level].write(out, pages)?;
        let first_key = self.0[level].clear();
        let above = level + 1;
        if above == self.0.len() {
            self.0.push(PageDraft::new(Kind::Branch));
        } else if !self.0[above].has_room(first_key.len()) {
            self.end_page(out, pages, above)?;
        }
        let key_len = u32::try_from(first_key.len()).map_err(io::Error::other)?;
        let [low, high] = [id as u32, (id >> 32) as u32];
        self.0[above].push(&first_key, &[], |place| [place, key_len, low, high]);
        Ok(())
    }

    /// Writes the remaining pages. Returns the root's page, which is at least `root_min`.
    fn end(mut self, out: &mut impl Write, pages: &mut u64, root_min: u64) -> io::Result<u64> {
        let mut level = 0;
        while level + 1 < self.0.len() {
            self.end_page(out, pages, level)?;
            level += 1;
        }
        write_free_pages(out, pages, root_min)?;
        self.0[level].write(out, pages)
    }

    /// The only page, if it is small enough to be stored within the bucket's value.
    fn small(&self) -> Option<Vec<u8>> {
        let [page] = &self.0[..] else { return None };
        (page.len() <= INLINE_MAX).then(|| [&page.encode_head(0, 0)[..], &page.data].concat())
    }
}

#[derive(Debug)]
struct PageDraft {
    kind: Kind,
    first_key: Vec<u8>,
    /// The elements. The field for the distance to the key contains the key's position in `data` until the page is
    /// written.
    elements: Vec<[u32; 4]>,
    data: Vec<u8>,
}

impl PageDraft {
    fn new(kind: Kind) -> PageDraft {
        PageDraft { kind, first_key: Vec::new(), elements: Vec::new(), data: Vec::new() }
    }

    fn len(&self) -> usize {
        HEADER_BYTES + self.elements.len() * ELEMENT_BYTES + self.data.len()
    }

    /// Whether an element with this much data fits. A leaf accepts at least one element, and a branch at least two;
    /// otherwise trees would grow without end.
    fn has_room(&self, data_len: usize) -> bool {
        let least = if self.kind == Kind::Branch { 2 } else { 1 };
        self.elements.len() < least || self.len() + ELEMENT_BYTES + data_len <= NODE_BYTES
    }

    /// `element` creates the element from the position of the key.
    fn push(&mut self, key: &[u8], value: &[u8], element: impl Fn(u32) -> [u32; 4]) {
        if self.elements.is_empty() {
            self.first_key = key.to_vec();
        }
        let place = u32::try_from(self.data.len()).expect("a page of several rows is small");
        self.elements.push(element(place));
        self.data.extend_from_slice(key);
        self.data.extend_from_slice(value);
    }

    /// Removes the elements but keeps their memory. Returns the first key.
    fn clear(&mut self) -> Vec<u8> {
        self.elements.clear();
        self.data.clear();
        std::mem::take(&mut self.first_key)
    }

    /// Encodes the header and the elements, which `data` follows.
    fn encode_head(&self, id: u64, overflow: u32) -> Vec<u8> {
        let count = u16::try_from(self.elements.len()).expect("a node has room for at most 2^14 elements");
        let mut out = Vec::with_capacity(self.len() - self.data.len());
        out.extend(Header { id, kind: self.kind as u16, count, overflow }.encode());
        let place_at = if self.kind == Kind::Branch { 0 } else { 1 };
        for (n, element) in self.elements.iter().enumerate() {
            let mut element = *element;
            element[place_at] += ((self.elements.len() - n) * ELEMENT_BYTES) as u32;
            out.extend_from_slice(element.map(u32::to_le_bytes).as_flattened());
        }
        out
    }

    /// Writes the page and its overflow pages.
    fn write(&self, out: &mut impl Write, pages: &mut u64) -> io::Result<u64> {
        let taken = self.len().div_ceil(PAGE_BYTES);
        let id = *pages;
        out.write_all(&self.encode_head(id, u32::try_from(taken - 1).map_err(io::Error::other)?))?;
        out.write_all(&self.data)?;
        write_zeros(out, (taken * PAGE_BYTES - self.len()) as u64)?;
        *pages += taken as u64;
        Ok(id)
    }
}
