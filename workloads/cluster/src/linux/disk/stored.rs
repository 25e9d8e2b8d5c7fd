//! Shows what a power loss would leave of a disk, while the disk stays in use.
//!
//! The file behind the loop device has only the blocks that the file system has written to the device. Mounting a copy of it replays the
//! journal, as after a real power loss.

use super::{Disk, blocking, damage};
use crate::{ClusterError, NodeIndex};
use nix::sys::stat::{major, minor};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

impl Disk {
    /// Copies the device into a folder. Returns false if the kernel has written to it meanwhile, so that the copy is useless.
    pub(crate) async fn copy_stored(&self, folder: &Path) -> Result<bool, ClusterError> {
        let before = self.completed_writes();
        let from = self.image.clone();
        let to = folder.join(from.file_name().unwrap_or_default());
        let folder = folder.to_owned();
        let copy = move || fs::create_dir_all(folder).and_then(|()| damage::copy(&from, &to));
        blocking("copying the disk of", self.node, copy).await?;
        Ok(before.is_some() && self.completed_writes() == before)
    }

    /// Mounts the copy that [`Disk::copy_stored`] has made in this folder.
    pub(crate) async fn mount_copy(folder: &Path, node: NodeIndex) -> Result<Disk, ClusterError> {
        let disk = Disk::at(folder, node);
        fs::create_dir_all(&disk.mount)
            .map_err(ClusterError::io(format!("making {}", disk.mount.display())))?;
        disk.mount().await?;
        Ok(disk)
    }

    fn completed_writes(&self) -> Option<u64> {
        let device = fs::metadata(&self.mount).ok()?.dev();
        let path = format!("/sys/dev/block/{}:{}/stat", major(device), minor(device));
        completed_writes(&fs::read_to_string(path).ok()?)
    }
}

/// `None` while a request is in flight, or if the device keeps no statistics. Source: Linux, Documentation/block/stat.rst.
fn completed_writes(stat: &str) -> Option<u64> {
    let field = |at: usize| stat.split_whitespace().nth(at)?.parse::<u64>().ok();
    let writes = field(4)?;
    (writes > 0 && field(8)? == 0).then_some(writes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_device_at_rest_has_a_count() {
        assert_eq!(completed_writes("  31 2 493 45   42 20 493 40 0 406 831\n"), Some(42));
        assert_eq!(completed_writes("31 2 493 45 42 20 493 40 1 406 831"), None);
        assert_eq!(completed_writes("0 0 0 0 0 0 0 0 0 0 0"), None);
    }
}
