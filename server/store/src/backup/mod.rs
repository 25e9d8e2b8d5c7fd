//! Backups in etcd's format. The Maintenance service streams them, `etcdctl snapshot save` stores them, and
//! `assay-server snapshot restore` creates a cluster from a backup of either server.
//!
//! A backup is etcd's database file, a bbolt database, followed by its SHA-256 hash.
//! - `page` defines the format of pages; `writer` writes a database from ordered rows, `reader` reads its rows;
//! - `rows` converts a state to rows, `load` creates a state from them;
//! - `member_dir` reads the data directory of a stopped etcd member;
//! - `send` streams a backup while the state changes.
//!
//! The secret that signs tokens is deliberately omitted: with a stolen backup, an attacker cannot create tokens for its
//! users. A restored cluster generates a new secret at the first login.

mod error;
mod load;
mod member_dir;
mod page;
mod reader;
mod rows;
mod send;
mod writer;

#[cfg(test)]
mod tests;

pub use error::BackupError;
pub use load::{HashCheck, Revisions, Status, read, read_bytes, status};
pub use member_dir::{MemberState, MoveError, data_dir_of, database_of, is_unused, read_member};
pub use send::{Backup, Origin};

use load::read_from;
use page::Meta;
use std::io::Cursor;

/// Reads arbitrary bytes as the rest of a database after its first two pages, with pages of 1 KiB. Must not panic.
pub fn fuzz(bytes: &[u8]) {
    const PAGE_BYTES: usize = 1024;
    let pages = 2 + bytes.len() / PAGE_BYTES;
    let meta = Meta { page_bytes: PAGE_BYTES as u32, root: 2, pages: pages as u64, transaction: 1 };
    let mut file = meta.encode(0).to_vec();
    file.resize(2 * PAGE_BYTES, 0);
    file.extend_from_slice(bytes);
    let len = file.len() as u64;
    drop(read_from(Cursor::new(file), len, Revisions::default()));
}
