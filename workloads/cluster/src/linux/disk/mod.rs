//! A disk for every node: a file system in a file.
//!
//! This needs root on the whole machine, for loop devices. A mount disappears with the run's mount namespace, or
//! is removed by a [`Cleanup`] if the run has none. The kernel frees a loop device with its last mount.

pub(crate) mod damage;
pub mod files;
mod loss;
mod statistics;
mod stored;
mod throttle;
mod torn;
pub mod work;

pub(crate) use loss::{Contents, Loss};
use parking_lot::{Mutex, MutexGuard};
pub use throttle::Throttle;
pub(crate) use torn::{Cached, Lengths};

use crate::linux::process::Cleanup;
use crate::linux::tool::run;
use crate::{ClusterError, NodeIndex};
use nix::errno::Errno;
use nix::mount::{MntFlags, umount2};
use nix::sys::statvfs::statvfs;
use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{self, Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};
use tokio::time::sleep;

/// Size of a disk in bytes. The file is sparse, so only written data takes space.
const SIZE_BYTES: u64 = 4 << 30;

/// Time limit for a file system to become unused after its last process has ended.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);

const DATA: &str = "data";

/// Name of the file that fills a full disk.
const FILLER: &str = "filler";

pub fn mount_point(folder: &Path, node: NodeIndex) -> PathBuf {
    folder.join(format!("{node}.disk"))
}

/// The data folder on the disk that [`Disk::make`] creates in `folder`.
pub fn data_folder(folder: &Path, node: NodeIndex) -> PathBuf {
    mount_point(folder, node).join(DATA)
}

/// The disk of a node.
#[derive(Debug)]
pub struct Disk {
    node: NodeIndex,
    image: PathBuf,
    mount: PathBuf,
    /// Limits the write rate of the node's process, if active.
    throttle: Mutex<Option<Throttle>>,
    _cleanup: Cleanup,
}

impl Disk {
    fn at(folder: &Path, node: NodeIndex) -> Disk {
        let mount = mount_point(folder, node);
        Disk {
            node,
            image: folder.join(format!("{node}.disk.img")),
            // A `mount` that has outlived the harness may finish later than the first attempt.
            _cleanup: Cleanup::new(
                "umount -l \"$0\" || { sleep 1; umount -l \"$0\"; }",
                path::absolute(&mount).unwrap_or_else(|_| mount.clone()),
            ),
            mount,
            throttle: Mutex::default(),
        }
    }

    /// Creates a disk with an empty file system in `nI.disk.img`, and mounts it at `nI.disk`.
    pub async fn make(folder: &Path, node: NodeIndex) -> Result<Disk, ClusterError> {
        let disk = Disk::at(folder, node);
        let making = || ClusterError::io(format!("making {}", disk.image.display()));
        fs::create_dir_all(&disk.mount).map_err(making())?;
        let image = File::create(&disk.image).map_err(making())?;
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
        image.set_permissions(private).and_then(|()| image.set_len(SIZE_BYTES)).map_err(making())?;
        drop(image);
        // A new sparse file holds only zeros, so tables and journal need no writing.
        let options = ["-q", "-F", "-m", "0", "-E", "lazy_itable_init=1,lazy_journal_init=1"];
        run(Command::new("mkfs.ext4").args(options).arg(&disk.image), "").await?;
        disk.mount().await?;
        Ok(disk)
    }

    pub fn data(&self) -> PathBuf {
        self.mount.join(DATA)
    }

    async fn mount(&self) -> Result<(), ClusterError> {
        // The journal's timer would spare names that the server has not synced, and look like a sync. The interval is in seconds.
        let options = "loop,noinit_itable,commit=86400";
        run(Command::new("mount").args(["-o", options]).arg(&self.image).arg(&self.mount), "").await.map(drop)
    }

    /// Makes everything durable that was written so far.
    ///
    /// # Errors
    /// If `sync` fails.
    pub async fn sync(&self) -> Result<(), ClusterError> {
        run(Command::new("sync").arg("-f").arg(&self.mount), "").await.map(drop)
    }

    /// Makes all names and lengths durable, as ext4 may do at any time. Data that has no blocks yet stays in the page cache.
    pub(crate) async fn commit_journal(&self) -> Result<(), ClusterError> {
        let root = self.mount.clone();
        let commit = move || {
            // Older kernels commit only if the running transaction has changed the folder.
            let root = File::open(root)?;
            root.set_modified(SystemTime::now())?;
            root.sync_all()
        };
        blocking("committing the journal of", self.node, commit).await
    }

    /// Simulates a power loss: unsynced data is lost, and all further operations fail.
    pub(crate) fn cut_power(&self) -> Result<(), ClusterError> {
        /// Writes neither data nor the journal any more: `EXT4_GOING_FLAGS_NOLOGFLUSH`.
        const NO_FLUSH: u32 = 2;
        let cutting = ClusterError::io(format!("shutting down {}", self.mount.display()));
        let result = File::open(&self.mount).and_then(|root| shut_down(&root, NO_FLUSH));
        result.map_err(cutting)
    }

    /// Mounts the disk again, like a machine after a restart. No process may use the disk.
    pub(crate) async fn replug(&self) -> Result<(), ClusterError> {
        let start = Instant::now();
        loop {
            match run(Command::new("umount").arg(&self.mount), "").await {
                Ok(_) => break,
                // The kernel may still be closing files of a process that has just ended.
                Err(error) if start.elapsed() > BUSY_TIMEOUT => return Err(error),
                Err(_) => sleep(Duration::from_millis(50)).await,
            }
        }
        // A mount namespace that was created meanwhile has a copy of the mount, which keeps the stopped file system alive.
        // Removing the mount point removes all copies.
        let renewed = fs::remove_dir(&self.mount).and_then(|()| fs::create_dir(&self.mount));
        renewed.map_err(ClusterError::io(format!("releasing {}", self.mount.display())))?;
        self.mount().await
    }

    /// Fills the disk, and returns the number of bytes written.
    pub(crate) fn fill(&self) -> Result<u64, ClusterError> {
        let filling = || ClusterError::io(format!("filling {}", self.mount.display()));
        let mut filled = 0;
        let filler = File::create(self.mount.join(FILLER)).map_err(filling())?;
        // The free space changes while other processes write. The last blocks are filled one by one.
        for _ in 0..64 {
            let space = statvfs(&self.mount).map_err(|e| filling()(e.into()))?;
            let free = space.blocks_available() * space.fragment_size();
            if free == 0 {
                break;
            }
            let step = if filled == 0 { free.saturating_sub(64 << 10) } else { 4096 }.max(4096);
            let (offset, length) = (filled as i64, step as i64);
            match nix::fcntl::posix_fallocate(&filler, offset, length) {
                Ok(()) => filled += step,
                Err(Errno::ENOSPC) => break,
                Err(error) => return Err(filling()(error.into())),
            }
        }
        Ok(filled)
    }

    /// Frees the space taken by [`Disk::fill`].
    pub(crate) fn unfill(&self) -> Result<(), ClusterError> {
        fs::remove_file(self.mount.join(FILLER))
            .map_err(ClusterError::io(format!("making room on {}", self.mount.display())))
    }

    /// Makes the file system reject writes, as it does by itself after disk errors.
    pub(crate) async fn make_read_only(&self) -> Result<(), ClusterError> {
        run(Command::new("mount").args(["-o", "remount,abort"]).arg(&self.mount), "").await.map(drop)
    }

    /// Limits the number of writes per second by these processes to this disk.
    pub(crate) fn slow(&self, pids: &[u32], per_s: u32) -> Result<(), ClusterError> {
        let begin = || {
            let device = fs::metadata(&self.mount)?.dev();
            let device = (nix::sys::stat::major(device), nix::sys::stat::minor(device));
            Throttle::begin(&self.node.to_string(), pids, device, per_s)
        };
        let throttle = begin().map_err(ClusterError::io(format!("slowing {} down", self.mount.display())))?;
        *self.throttle() = Some(throttle);
        Ok(())
    }

    /// Duration of this many synced writes.
    pub async fn time(&self, writes: u32) -> Result<Duration, ClusterError> {
        let (file, throttle) = (self.mount.join("timed"), self.throttle().clone());
        let time =
            move || throttle.ok_or_else(|| std::io::Error::other("it is not slow"))?.time(&file, writes);
        blocking("timing writes to the disk of", self.node, time).await
    }

    /// Removes the limit set by [`Disk::slow`].
    pub(crate) fn speed_up(&self) -> Result<(), ClusterError> {
        let ended = self.throttle().take().map_or(Ok(()), Throttle::end);
        ended.map_err(ClusterError::io(format!("letting {} be fast", self.mount.display())))
    }

    fn throttle(&self) -> MutexGuard<'_, Option<Throttle>> {
        self.throttle.lock()
    }

    pub(crate) fn trial(&self) -> std::io::Result<()> {
        try_write(&self.mount)
    }
}

/// Tries to write a file in a folder, and returns the system's error.
pub(crate) fn try_write(folder: &Path) -> std::io::Result<()> {
    let path = folder.join("trial");
    let file = File::create(&path);
    let tried = file.and_then(|mut file| {
        std::io::Write::write_all(&mut file, &[0; 8192])?;
        file.sync_all()
    });
    // After a failed test there may be no file, or it cannot be removed.
    let _ = fs::remove_file(path);
    tried
}

/// Works on the files of a node without holding up the load. `doing` and the node's name describe an error.
pub(crate) async fn blocking<T: Send + 'static>(
    doing: &str,
    node: NodeIndex,
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> Result<T, ClusterError> {
    let done =
        tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(std::io::Error::other(error)));
    done.map_err(ClusterError::io(format!("{doing} {node}")))
}

/// `EXT4_IOC_SHUTDOWN`, which is XFS's `FS_IOC_GOINGDOWN` too. Source: Linux, fs/ext4/ext4.h.
#[expect(unsafe_code, reason = "the standard library has no call for it")]
fn shut_down(root: &File, flags: u32) -> std::io::Result<()> {
    nix::ioctl_read!(going_down, b'X', 125, u32);
    let mut flags = flags;
    // SAFETY: the file is open, and the kernel reads one u32, which lives until the call returns.
    unsafe { going_down(root.as_raw_fd(), &raw mut flags) }?;
    Ok(())
}

impl Drop for Disk {
    /// Removes the control group, which is outside the run's namespaces and would remain. Unmounts the disk, which
    /// would otherwise keep its loop device and its folder until the namespaces end; a soak test runs many clusters in
    /// the same namespaces.
    fn drop(&mut self) {
        if let Err(error) = self.speed_up() {
            tracing::warn!(%error, "a control group stays");
        }
        // A process that still has files open there can use them until it closes them.
        match umount2(&self.mount, MntFlags::MNT_DETACH) {
            // Not mounted: creating the disk failed, or it could not be mounted again.
            Ok(()) | Err(Errno::EINVAL | Errno::ENOENT) => {}
            Err(error) => tracing::warn!(%error, disk = %self.mount.display(), "a disk stays mounted"),
        }
    }
}
