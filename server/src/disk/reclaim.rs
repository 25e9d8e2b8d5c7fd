//! Frees the blocks of a removed file in small steps.
//!
//! A file system that is mounted with `discard` passes freed blocks on to the device, which serves no flush of the log
//! meanwhile: about 0.3 s for each gigabyte.

use nix::libc;
use parking_lot::Mutex;
use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::time::Instant;
use std::{io, thread};

/// Number of bytes that are freed at a time.
pub(super) const STEP_BYTES: u64 = 4 << 20;

/// Frees a file on a thread of its own. Its removal must be durable, or a crash could bring a part of it back.
pub(super) fn in_background(file: File) {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    // After any error the file is closed, which frees the rest at once.
    let _ = thread::Builder::new().name("reclaim".into()).spawn(move || {
        let _turn = ONE_AT_A_TIME.lock();
        shrink(&file)
    });
}

/// Truncates a file step by step, unless it can still be read: another program may be copying it.
fn shrink(file: &File) -> io::Result<()> {
    let metadata = file.metadata()?;
    if metadata.nlink() > 0 || !is_only_descriptor(file) {
        return Ok(());
    }
    for step in (0..metadata.len().div_ceil(STEP_BYTES)).rev() {
        let begun = Instant::now();
        file.set_len(step * STEP_BYTES)?;
        // A journal would otherwise collect the steps.
        file.sync_all()?;
        // Leaves half of the device's time to the log.
        thread::sleep(begun.elapsed());
    }
    Ok(())
}

/// The kernel grants a write lease only if no process has another descriptor of the file; see fcntl(2).
#[expect(unsafe_code, reason = "nix has no leases")]
fn is_only_descriptor(file: &File) -> bool {
    /// From `asm-generic/fcntl.h`.
    const F_SETSIG: libc::c_int = 10;
    // SAFETY: the descriptor is open, and these commands take an integer.
    let fcntl =
        |command, argument: libc::c_int| unsafe { libc::fcntl(file.as_raw_fd(), command, argument) == 0 };
    // A broken lease raises a signal. SIGURG is ignored by default, while SIGIO would end the process.
    fcntl(F_SETSIG, libc::SIGURG)
        && fcntl(libc::F_SETLEASE, libc::F_WRLCK)
        && fcntl(libc::F_SETLEASE, libc::F_UNLCK)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn files_with_a_reader_or_another_name_stay_whole() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("image");
        let link = folder.path().join("link");
        let file = File::create(&path).unwrap();
        let whole = 2 * STEP_BYTES + 1;
        file.set_len(whole).unwrap();
        let shrunk = || shrink(&file).and_then(|()| file.metadata()).unwrap().len();
        fs::hard_link(&path, &link).unwrap();
        fs::remove_file(&path).unwrap();
        assert_eq!(shrunk(), whole);
        let reader = File::open(&link).unwrap();
        fs::remove_file(&link).unwrap();
        assert_eq!(shrunk(), whole);
        drop(reader);
        assert_eq!(shrunk(), 0);
    }
}
