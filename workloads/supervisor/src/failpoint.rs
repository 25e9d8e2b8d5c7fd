//! Decides which system calls a [`Failpoint`] hits, on real and on virtual time.

use crate::Failpoint;
use crate::kernel::tracee::Tracee;
use nix::libc::*;
use std::fs;
use std::path::PathBuf;

/// Where a call names its file. The number is the index of the argument.
#[derive(Clone, Copy)]
enum Operand {
    Descriptor(usize),
    Path(usize),
    /// The argument before is the descriptor of its folder.
    PathAt(usize),
    /// An address in a mapping of the file.
    Address(usize),
}

/// Every call that changes a disk, or sends.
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
        }
    }
}

impl Failpoint {
    /// Describes a call if it counts for this failpoint. An `open` counts only if it creates or empties its file.
    pub(crate) fn describe(&self, thread: Tracee, number: i64, args: &[u64; 6]) -> Option<String> {
        let (_, name, operand) = CALLS.iter().find(|(other, ..)| *other == number)?;
        self.calls.iter().find(|wanted| wanted == name)?;
        let file = operand.file(thread, args)?;
        if number == SYS_open || number == SYS_openat {
            let flags = args[if number == SYS_open { 1 } else { 2 }] as i32;
            if flags & if file.exists() { O_TRUNC } else { O_CREAT } == 0 {
                return None;
            }
        }
        let is_chosen = self.files.is_empty() || self.files.iter().any(|chosen| file.starts_with(chosen));
        // The name of a socket or pipe ends with its inode, which differs between runs.
        is_chosen
            .then(|| format!("{name}({})", file.to_string_lossy().split(":[").next().unwrap_or_default()))
    }
}
