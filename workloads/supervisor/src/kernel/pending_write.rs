//! A write to a regular file that a stopped thread is about to make. Sources: open(2), pwritev2(2), proc_pid_fdinfo(5).

use super::tracee::Tracee;
use nix::libc::{self, SYS_pwrite64, SYS_pwritev, SYS_pwritev2, SYS_write, SYS_writev};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

/// Maximum number of bytes that are taken from one call.
const BYTES_MAX: u64 = 64 << 20;

pub(crate) struct PendingWrite {
    thread: Tracee,
    /// Opens the file.
    pub link: PathBuf,
    pub offset: u64,
    /// The address of the bytes or of their `iovec`s, and the number of either.
    source: [u64; 2],
    is_vectored: bool,
    /// Whether the call returns only when its bytes are durable.
    pub syncs: bool,
    /// Whether the bytes bypass the page cache.
    pub is_direct: bool,
}

impl PendingWrite {
    /// `None` for any other call.
    pub(crate) fn of(thread: Tracee, number: i64, args: &[u64; 6]) -> Option<PendingWrite> {
        let [descriptor, address, count, offset, _, call_flags] = *args;
        let has_offset = [SYS_pwrite64, SYS_pwritev, SYS_pwritev2].contains(&number);
        if !has_offset && ![SYS_write, SYS_writev].contains(&number) {
            return None;
        }
        let link = thread.descriptor_link(descriptor as i32);
        let length = fs::metadata(&link).ok().filter(fs::Metadata::is_file)?.len();
        let info = thread.proc_file(&format!("fdinfo/{}", descriptor as i32));
        let field = |name: &str, radix| {
            u64::from_str_radix(info.lines().find_map(|line| line.strip_prefix(name))?.trim(), radix).ok()
        };
        let open_flags = field("flags:", 8)? as i32;
        let call_flags = if number == SYS_pwritev2 { call_flags as i32 } else { 0 };
        let offset = if open_flags & libc::O_APPEND != 0 || call_flags & libc::RWF_APPEND != 0 {
            length
        } else if has_offset && offset != u64::MAX {
            offset
        } else {
            field("pos:", 10)?
        };
        Some(PendingWrite {
            thread,
            link,
            offset,
            source: [address, count],
            is_vectored: ![SYS_write, SYS_pwrite64].contains(&number),
            // `O_SYNC` includes the bit of `O_DSYNC`.
            syncs: open_flags & libc::O_DSYNC != 0 || call_flags & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0,
            is_direct: open_flags & libc::O_DIRECT != 0,
        })
    }

    pub(crate) fn bytes(&self) -> io::Result<Vec<u8>> {
        let [address, count] = self.source;
        let buffers = if self.is_vectored {
            let vectors = (0..count.min(libc::UIO_MAXIOV as u64)).map(|at| address.wrapping_add(at * 16));
            vectors.map(|vector| self.thread.read_words(vector)).collect::<io::Result<_>>()?
        } else {
            vec![self.source]
        };
        let mut bytes = Vec::new();
        for [address, length] in buffers {
            let start = bytes.len();
            bytes.resize(start + length.min(BYTES_MAX - start as u64) as usize, 0);
            self.thread.read_into(address, &mut bytes[start..])?;
        }
        Ok(bytes)
    }

    /// Puts the bytes into the page cache. ext4 starts to write an emptied file when the result is closed.
    pub(crate) fn write_unsynced(&self, bytes: &[u8]) -> io::Result<File> {
        let file = File::options().write(true).open(&self.link)?;
        file.write_all_at(bytes, self.offset).map(|()| file)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::os::fd::AsRawFd;
    use std::os::unix::fs::OpenOptionsExt;

    #[test]
    fn bytes_land_where_the_call_would_put_them() {
        let thread = Tracee(std::process::id().cast_signed());
        let text = *b"xy";
        let address = text.as_ptr() as u64;
        let vectors = [address + 1, 1, address, 1];
        let vectored = [vectors.as_ptr() as u64, 2];
        for (flags, number, [source, count], call_flags, syncs, content) in [
            (0, SYS_write, [address, 2], 0, false, "abxy"),
            (libc::O_SYNC, SYS_pwrite64, [address, 2], 0, true, "axyd"),
            (libc::O_DSYNC, SYS_writev, vectored, 0, true, "abyx"),
            (0, SYS_pwritev2, vectored, libc::RWF_DSYNC | libc::RWF_APPEND, true, "abcdyx"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("log");
            fs::write(&path, "abcd").unwrap();
            let mut file = File::options().write(true).custom_flags(flags).open(&path).unwrap();
            file.write_all(b"ab").unwrap();
            let args = [file.as_raw_fd() as u64, source, count, 1, 0, call_flags as u64];
            assert!(PendingWrite::of(thread, libc::SYS_read, &args).is_none());
            let write = PendingWrite::of(thread, number, &args).unwrap();
            write.write_unsynced(&write.bytes().unwrap()).unwrap();
            assert_eq!((write.syncs, &*fs::read_to_string(&path).unwrap()), (syncs, content));
        }
    }
}
