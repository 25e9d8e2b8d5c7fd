//! Notices that a process has closed a file that it had emptied. `close` is not trapped, so this looks at its descriptors.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

pub(crate) struct Rewrite {
    /// The folder of the process's descriptors in `/proc`.
    descriptors: PathBuf,
    /// The device and the inode.
    file: (u64, u64),
    /// The descriptor at the last look. `truncate` needs none.
    link: Option<PathBuf>,
}

impl Rewrite {
    pub(crate) fn new(descriptors: PathBuf, file: (u64, u64)) -> Rewrite {
        let mut rewrite = Rewrite { descriptors, file, link: None };
        rewrite.link = rewrite.find();
        rewrite
    }

    pub(crate) fn inode(&self) -> u64 {
        self.file.1
    }

    pub(crate) fn is_closed(&mut self) -> bool {
        if self.link.as_ref().is_some_and(|link| self.leads_to_file(link)) {
            return false;
        }
        // A shell moves the descriptor of a redirection.
        let moved = self.find();
        std::mem::replace(&mut self.link, moved).is_some() && self.link.is_none()
    }

    fn find(&self) -> Option<PathBuf> {
        fs::read_dir(&self.descriptors)
            .ok()?
            .flatten()
            .map(|entry| entry.path())
            .find(|link| self.leads_to_file(link))
    }

    fn leads_to_file(&self, link: &Path) -> bool {
        fs::metadata(link).is_ok_and(|found| (found.dev(), found.ino()) == self.file)
    }
}
