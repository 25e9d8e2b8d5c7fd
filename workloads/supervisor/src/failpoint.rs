//! Decides which system calls a [`Failpoint`] hits, on real and on virtual time.

use crate::Failpoint;
use crate::kernel::tracee::Tracee;
use nix::libc::*;
use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;

/// Maximum number of kinds of unaffected calls that a failpoint reports.
const REPORTED_MAX: usize = 200;

/// Where a call names its file. The number is the index of the argument.
#[derive(Clone, Copy)]
enum Operand {
    Descriptor(usize),
    Path(usize),
    /// The argument before is the descriptor of its folder.
    PathAt(usize),
    /// An address in a mapping of the file.
    Address(usize),
    /// A `sockaddr`.
    Peer(usize),
}

/// Every call that changes a disk, connects or sends.
const CALLS: &[(i64, &str, Operand)] = &[
    (SYS_write, "write", Operand::Descriptor(0)),
    (SYS_writev, "writev", Operand::Descriptor(0)),
    (SYS_pwrite64, "pwrite64", Operand::Descriptor(0)),
    (SYS_pwritev, "pwritev", Operand::Descriptor(0)),
    (SYS_pwritev2, "pwritev2", Operand::Descriptor(0)),
    (SYS_sendfile, "sendfile", Operand::Descriptor(0)),
    (SYS_splice, "splice", Operand::Descriptor(2)),
    (SYS_copy_file_range, "copy_file_range", Operand::Descriptor(2)),
    (SYS_sendto, "sendto", Operand::Descriptor(0)),
    (SYS_sendmsg, "sendmsg", Operand::Descriptor(0)),
    (SYS_sendmmsg, "sendmmsg", Operand::Descriptor(0)),
    (SYS_connect, "connect", Operand::Peer(1)),
    (SYS_fsync, "fsync", Operand::Descriptor(0)),
    (SYS_fdatasync, "fdatasync", Operand::Descriptor(0)),
    (SYS_syncfs, "syncfs", Operand::Descriptor(0)),
    (SYS_msync, "msync", Operand::Address(0)),
    (SYS_truncate, "truncate", Operand::Path(0)),
    (SYS_ftruncate, "ftruncate", Operand::Descriptor(0)),
    (SYS_fallocate, "fallocate", Operand::Descriptor(0)),
    (SYS_rename, "rename", Operand::Path(0)),
    (SYS_renameat, "renameat", Operand::PathAt(1)),
    (SYS_renameat2, "renameat2", Operand::PathAt(1)),
    (SYS_unlink, "unlink", Operand::Path(0)),
    (SYS_unlinkat, "unlinkat", Operand::PathAt(1)),
    (SYS_rmdir, "rmdir", Operand::Path(0)),
    (SYS_creat, "creat", Operand::Path(0)),
    (SYS_open, "open", Operand::Path(0)),
    (SYS_openat, "openat", Operand::PathAt(1)),
    (SYS_mkdir, "mkdir", Operand::Path(0)),
    (SYS_mkdirat, "mkdirat", Operand::PathAt(1)),
    (SYS_link, "link", Operand::Path(1)),
    (SYS_linkat, "linkat", Operand::PathAt(3)),
    (SYS_symlink, "symlink", Operand::Path(1)),
    (SYS_symlinkat, "symlinkat", Operand::PathAt(2)),
];

impl Operand {
    fn file(self, thread: Tracee, args: &[u64; 6]) -> Option<PathBuf> {
        match self {
            Operand::Descriptor(index) => fs::read_link(thread.descriptor_link(args[index] as i32)).ok(),
            Operand::Path(index) => thread.resolve(AT_FDCWD, args[index]).ok(),
            Operand::PathAt(index) => thread.resolve(args[index - 1] as i32, args[index]).ok(),
            Operand::Address(index) => {
                Some(thread.shared_mappings(args[index]..args[index].saturating_add(1)).pop()?.path)
            }
            Operand::Peer(index) => Some(peer(thread, args[index])?.to_string().into()),
        }
    }
}

/// Source of the offsets: `sockaddr_in` in ip(7), and `sockaddr_in6` in ipv6(7).
fn peer(thread: Tracee, address: u64) -> Option<Ipv4Addr> {
    match i32::from(u16::from_ne_bytes(thread.read(address).ok()?)) {
        AF_INET => Some(thread.read::<4>(address + 4).ok()?.into()),
        AF_INET6 => Ipv6Addr::from(thread.read::<16>(address + 8).ok()?).to_ipv4_mapped(),
        _ => None,
    }
}

/// The meaning of a call for a failpoint, with the line that reports it.
pub(crate) enum Match {
    Hit(String),
    Unaffected(String),
}

/// The calls that a failpoint has seen so far.
#[derive(Default)]
pub(crate) struct Tally {
    matching: u32,
    /// Descriptions without their digits.
    reported: BTreeSet<String>,
}

impl Tally {
    /// Counts a call at its entry. An `open` counts only if it creates or empties its file.
    pub(crate) fn observe(
        &mut self,
        failpoint: &Failpoint,
        thread: Tracee,
        number: i64,
        args: &[u64; 6],
    ) -> Option<Match> {
        let Failpoint { calls, files, pattern, reported, when, .. } = failpoint;
        let (_, name, operand) = CALLS.iter().find(|(other, ..)| *other == number)?;
        let is_in = |names: &[String]| names.iter().any(|wanted| wanted == name);
        if !is_in(calls) && !is_in(reported) {
            return None;
        }
        let file = operand.file(thread, args)?;
        if number == SYS_open || number == SYS_openat {
            let flags = args[if number == SYS_open { 1 } else { 2 }] as i32;
            if flags & if file.exists() { O_TRUNC } else { O_CREAT } == 0 {
                return None;
            }
        }
        if !files.is_empty() && !files.iter().any(|chosen| file.starts_with(chosen)) {
            return None;
        }
        // The name of a socket or pipe ends with its inode, which differs between runs.
        let call = format!("{name}({})", file.to_string_lossy().split(":[").next().unwrap_or_default());
        let fits =
            |pattern: &str| glob::Pattern::new(pattern).is_ok_and(|pattern| pattern.matches_path(&file));
        let letters = |report: &str| report.replace(char::is_numeric, "");
        let is_excepted = failpoint.except.iter().any(|report| letters(report) == letters(&call));
        if is_in(calls) && pattern.as_deref().is_none_or(fits) && !is_excepted {
            self.matching += 1;
            if when.is_none_or(|when| when == self.matching) {
                return Some(Match::Hit(call));
            }
        }
        let is_new = is_in(reported)
            && self.reported.len() < REPORTED_MAX
            && self.reported.insert(call.replace(char::is_numeric, ""));
        is_new.then(|| Match::Unaffected(format!("{}{call}", Failpoint::UNAFFECTED)))
    }
}
