//! Tells why a file cannot be run, before a run begins.

use crate::RunError;
use std::fs;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Returns the absolute path of a program. The error names the remedy.
pub(crate) fn check(program: &Path) -> Result<PathBuf, RunError> {
    let wrong = |why: String| RunError::Program(program.to_owned(), why);
    let path = fs::canonicalize(program).map_err(|error| {
        wrong(format!("{error}; name an existing program by its path, without arguments"))
    })?;
    let metadata = fs::metadata(&path).map_err(|error| wrong(error.to_string()))?;
    if !metadata.is_file() {
        return Err(wrong("this is no file; name a program".to_owned()));
    }
    if metadata.permissions().mode() & 0o111 == 0 {
        let command = format!("chmod +x {}", program.display());
        return Err(wrong(format!("the file is not executable; run `{command}`")));
    }
    let mut start = Vec::new();
    let read = fs::File::open(&path).and_then(|file| file.take(256).read_to_end(&mut start));
    // A program may be executable without being readable.
    if read.is_ok() && !start.starts_with(b"#!") && !start.starts_with(b"\x7fELF") {
        let why = "this is neither a program nor a script with a first line such as `#!/usr/bin/env python3`";
        return Err(wrong(why.to_owned()));
    }
    if start.starts_with(b"#!")
        && start.split(|byte| *byte == b'\n').next().is_some_and(|line| line.ends_with(b"\r"))
    {
        let command = format!("sed -i 's/\\r$//' {}", program.display());
        return Err(wrong(format!(
            "its lines end as on Windows, so its interpreter is not found; run `{command}`"
        )));
    }
    // A script may look for its files beside the target of a link. A binary may depend on the link itself, as busybox and the
    // Python of a virtual environment do.
    if start.starts_with(b"#!") {
        return Ok(path);
    }
    std::path::absolute(program).map_err(|error| wrong(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_links_to_scripts_are_resolved() {
        for (content, expected) in [("\x7fELF", "link"), ("#!/bin/sh\n", "target")] {
            let folder = tempfile::tempdir().unwrap();
            let target = folder.path().join("target");
            let link = folder.path().join("link");
            fs::write(&target, content).unwrap();
            fs::set_permissions(&target, fs::Permissions::from_mode(0o755)).unwrap();
            std::os::unix::fs::symlink(&target, &link).unwrap();
            assert_eq!(check(&link).unwrap().file_name().unwrap(), expected);
        }
    }
}
