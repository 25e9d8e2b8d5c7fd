//! Shows what a power loss would leave of a disk, while the disk stays in use.
//!
//! The file behind the loop device has only the blocks that the file system has written to the device. Mounting a copy of it replays the
//! journal, as after a real power loss.

use super::{Disk, blocking};
use crate::{ClusterError, NodeIndex};
use nix::errno::Errno;
use nix::unistd::{Whence, lseek};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

impl Disk {
    /// Copies the device into a folder. Returns false if the kernel has written to it meanwhile, so that the copy is useless.
    pub(crate) async fn copy_stored(&self, folder: &Path) -> Result<bool, ClusterError> {
        let before = self.completed_writes();
        let from = self.image.clone();
        let to = folder.join(from.file_name().unwrap_or_default());
        let folder = folder.to_owned();
        let copy = move || fs::create_dir_all(folder).and_then(|()| copy_sparse(&from, &to));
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
}

/// Keeps the holes, which are nearly all of a device's file. Source: lseek(2).
fn copy_sparse(from: &Path, to: &Path) -> io::Result<()> {
    let mut from = File::open(from)?;
    let mut to = File::create(to)?;
    to.set_len(from.metadata()?.len())?;
    let mut end = 0;
    loop {
        let start = match lseek(&from, end, Whence::SeekData) {
            Err(Errno::ENXIO) => return Ok(()),
            start => start?,
        };
        end = lseek(&from, start, Whence::SeekHole)?;
        for file in [&mut from, &mut to] {
            file.seek(SeekFrom::Start(start.cast_unsigned()))?;
        }
        io::copy(&mut from.by_ref().take((end - start).cast_unsigned()), &mut to)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::FileExt;

    #[test]
    fn sparse_copy_has_the_same_bytes() {
        let folder = tempfile::tempdir().unwrap();
        let [from, to] = ["from", "to"].map(|name| folder.path().join(name));
        let file = File::create(&from).unwrap();
        file.set_len(1 << 20).unwrap();
        [5000, 300_000].iter().for_each(|offset| file.write_all_at(b"data", *offset).unwrap());
        copy_sparse(&from, &to).unwrap();
        assert!(fs::read(&from).unwrap() == fs::read(&to).unwrap());
    }
}
