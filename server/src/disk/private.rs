//! Restricts data directories, backups and traces to their owner, because they hold keys, password hashes and the secret
//! that signs tokens.

use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;
use std::{fs, io};

const OTHERS: u32 = 0o077;
/// Set on directories shared by many users, such as /tmp.
const STICKY: u32 = 0o1000;

/// Creates a directory and its parents with mode 0700, if they do not exist yet.
pub(super) fn create_dir(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Options for creating a file with mode 0600.
pub(crate) fn options() -> fs::OpenOptions {
    let mut options = fs::OpenOptions::new();
    options.mode(0o600);
    options
}

/// Removes other users' access to a data directory that an earlier version or another umask left open. Files of other
/// owners cannot be changed and cause a warning.
pub(super) fn tighten(dir: &Path) {
    if let Err(error) = tighten_entry(dir) {
        warn(dir, &error);
    }
    for name in ["identity", "peers", "lock"] {
        tighten_below(&dir.join(name));
    }
    for name in ["log", "images", "fixtures"] {
        tighten_below(&dir.join(name));
    }
}

/// Removes other users' access to an open file that an earlier version or another umask left open.
pub(crate) fn tighten_file(file: &fs::File, path: &Path) {
    let tighten = |found: fs::Metadata| {
        if !found.is_file() || found.mode() & OTHERS == 0 {
            return Ok(());
        }
        file.set_permissions(fs::Permissions::from_mode(found.mode() & 0o7777 & !OTHERS))
    };
    if let Err(error) = file.metadata().and_then(tighten) {
        warn(path, &error);
    }
}

fn tighten_below(path: &Path) {
    let tighten = || -> io::Result<()> {
        tighten_entry(path)?;
        if path.is_dir() {
            for entry in fs::read_dir(path)? {
                tighten_below(&entry?.path());
            }
        }
        Ok(())
    };
    match tighten() {
        Err(error) if error.kind() != io::ErrorKind::NotFound => warn(path, &error),
        _ => {}
    }
}

fn tighten_entry(path: &Path) -> io::Result<()> {
    let found = fs::symlink_metadata(path)?;
    if found.is_symlink() || found.mode() & OTHERS == 0 || found.mode() & STICKY != 0 {
        return Ok(());
    }
    fs::set_permissions(path, fs::Permissions::from_mode(found.mode() & 0o7777 & !OTHERS))
}

fn warn(path: &Path, error: &io::Error) {
    tracing::warn!(
        path = %path.display(),
        %error,
        "other users may read the store's data here: the owner should take that right away (chmod go-rwx)"
    );
}
