//! Everything that faults do to the disk and the files of a node, as data. The host of the node executes it: the harness
//! itself, or an agent.

use super::damage::{self, Flips};
use super::{Cached, Contents, Disk, Lengths, blocking, files};
use crate::linux::process::written_files;
use crate::{ClusterError, Node, NodeIndex};
use parking_lot::{Mutex, MutexGuard};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{fs, io};

/// A comment names the result, if there is one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Work {
    /// On a disk of the node's own.
    Disk(OnDisk),
    /// On its data folder.
    Files(OnFiles),
}

/// See the methods of [`Disk`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum OnDisk {
    Sync,
    CommitJournal,
    /// A number that grows with the syncs on the disk, if the kernel tells.
    CountSyncs,
    CutPower,
    Replug,
    /// The number of bytes written.
    Fill,
    Unfill,
    MakeReadOnly,
    Slow {
        writes_per_s: u32,
    },
    /// The duration of these writes.
    Time {
        writes: u32,
    },
    SpeedUp,
    /// The system's error for a test write, if it fails.
    Trial,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum OnFiles {
    /// A [`Stamp`] for each file that the server has written, the latest one first; in the older copy, if asked.
    List { is_older: bool },
    /// The same for each file outside the folder that the server has open for writing.
    ListOutside,
    /// Makes the older copy.
    Copy,
    /// Harms the first of these files that it changes, or all. A sentence for each change.
    Damage { harm: Harm, files: Vec<PathBuf>, hits_all: bool, seed: u64 },
    /// Undoes the latest flips. The number of restored sectors.
    TakeBackFlips,
    /// Notes the lengths of the files, by which `Tear` knows those that grow.
    ReadLengths,
    /// Reads the files as the page cache has them.
    ReadCache,
    /// Writes a part of what has been lost since. The numbers of unsynced and of kept sectors.
    Tear { seed: u64 },
    /// Notes what the server has written, before a power loss.
    ReadContents,
    /// A `Loss` for each file that differs from that now.
    ListLosses,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Harm {
    Flip,
    Truncate,
    Remove,
    /// Puts the older copy back.
    PutBack,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stamp {
    /// Relative for a file below the data folder.
    pub path: PathBuf,
    pub bytes: u64,
    /// Since 1970 on the host's clock, so only of use for comparing stamps.
    modified: Duration,
}

impl Stamp {
    /// `None` for a name that is not UTF-8, since JSON cannot hold it.
    fn of((path, metadata): (PathBuf, fs::Metadata)) -> Option<Stamp> {
        path.to_str()?;
        let modified = metadata.modified().ok()?.duration_since(UNIX_EPOCH).ok()?;
        Some(Stamp { path, bytes: metadata.len(), modified })
    }
}

/// The data folder of a node, with what faults remember of it.
#[derive(Debug)]
pub struct Storage {
    node: NodeIndex,
    data: PathBuf,
    /// The place for a copy of the data folder.
    older: PathBuf,
    memory: Mutex<Memory>,
}

#[derive(Debug, Default)]
struct Memory {
    /// When the server first started on the present folder. Older files are settings.
    first_start: Option<SystemTime>,
    flips: Flips,
    lengths: Lengths,
    cached: Cached,
    contents: Contents,
}

impl Storage {
    pub fn of(node: &Node) -> Arc<Storage> {
        Storage::at(node.index, node.data.clone(), node.log.with_extension("older"))
    }

    pub fn at(node: NodeIndex, data: PathBuf, older: PathBuf) -> Arc<Storage> {
        Arc::new(Storage { node, data, older, memory: Mutex::default() })
    }

    pub fn note_start(&self) {
        self.memory().first_start.get_or_insert_with(SystemTime::now);
    }

    pub fn note_wipe(&self) {
        self.memory().first_start = None;
    }

    /// `pids` are the server's processes.
    pub async fn execute(
        self: &Arc<Self>,
        work: Work,
        disk: Option<&Disk>,
        pids: impl Future<Output = Vec<u32>>,
    ) -> Result<Value, ClusterError> {
        let (work, disk) = match (work, disk) {
            (Work::Files(work), _) => {
                let storage = Arc::clone(self);
                let pids = if matches!(work, OnFiles::ListOutside) { pids.await } else { Vec::new() };
                return blocking("working on the files of", self.node, move || storage.on_files(work, &pids))
                    .await;
            }
            // A host without a disk has nothing that a power loss could take.
            (Work::Disk(OnDisk::Sync), None) => return Ok(Value::Null),
            (Work::Disk(work), disk) => (work, disk.ok_or_else(no_disk)?),
        };
        let nothing = |()| Value::Null;
        match work {
            OnDisk::Sync => disk.sync().await.map(nothing),
            OnDisk::CommitJournal => disk.commit_journal().await.map(nothing),
            OnDisk::CountSyncs => Ok(json!(disk.count_syncs())),
            OnDisk::CutPower => disk.cut_power().map(nothing),
            OnDisk::Replug => disk.replug().await.map(nothing),
            OnDisk::Fill => disk.fill().map(Value::from),
            OnDisk::Unfill => disk.unfill().map(nothing),
            OnDisk::MakeReadOnly => disk.make_read_only().await.map(nothing),
            OnDisk::Slow { writes_per_s } => disk.slow(&pids.await, writes_per_s).map(nothing),
            OnDisk::Time { writes } => disk.time(writes).await.map(|took| json!(took)),
            OnDisk::SpeedUp => disk.speed_up().map(nothing),
            OnDisk::Trial => Ok(json!(disk.trial().err().map(|error| error.to_string()))),
        }
    }

    fn on_files(&self, work: OnFiles, pids: &[u32]) -> io::Result<Value> {
        match work {
            OnFiles::List { is_older } => {
                return Ok(json!(self.list(if is_older { &self.older } else { &self.data })));
            }
            OnFiles::ListOutside => return Ok(json!(self.list_outside(pids))),
            OnFiles::Copy => {
                self.drop_older();
                damage::copy(&self.data, &self.older)?;
            }
            OnFiles::Damage { harm, files, hits_all, seed } => {
                let changes = self.damage(harm, &files, hits_all, &mut ChaCha8Rng::seed_from_u64(seed));
                self.drop_older();
                return changes.map(Value::from);
            }
            OnFiles::TakeBackFlips => {
                return std::mem::take(&mut self.memory().flips).take_back().map(Value::from);
            }
            OnFiles::ReadLengths => self.memory().lengths = Lengths::read(&self.data),
            OnFiles::ReadCache => self.memory().cached = Cached::read(&self.data)?,
            OnFiles::ReadContents => {
                let files = self.list(&self.data).into_iter().map(|file| (file.path, file.bytes));
                self.memory().contents = Contents::read(&self.data, files);
            }
            OnFiles::ListLosses => {
                return Ok(json!(std::mem::take(&mut self.memory().contents).losses(&self.data)));
            }
            OnFiles::Tear { seed } => {
                let cached = std::mem::take(&mut self.memory().cached);
                let lengths = std::mem::take(&mut self.memory().lengths);
                cached.take_back_appends(&lengths)?;
                let torn = cached.tear(&mut ChaCha8Rng::seed_from_u64(seed))?;
                return Ok(json!([torn.unsynced, torn.kept]));
            }
        }
        Ok(Value::Null)
    }

    /// Compares inodes, since a container has other paths.
    fn list_outside(&self, pids: &[u32]) -> Vec<Stamp> {
        let inode = |file: &fs::Metadata| (file.dev(), file.ino());
        let mut open = written_files(pids);
        let inside: Vec<_> = files::list(&self.data).iter().map(|(_, file)| inode(file)).collect();
        open.retain(|(_, file)| !inside.contains(&inode(file)));
        open.sort_by_cached_key(|(_, file)| Reverse(file.modified().ok()));
        open.into_iter().filter_map(Stamp::of).collect()
    }

    fn list(&self, folder: &Path) -> Vec<Stamp> {
        let first_start = self.memory().first_start;
        let written = files::list(folder).into_iter().filter(|(_, file)| file.modified().ok() >= first_start);
        written.filter_map(Stamp::of).collect()
    }

    fn damage(
        &self,
        harm: Harm,
        files: &[PathBuf],
        hits_all: bool,
        rng: &mut ChaCha8Rng,
    ) -> io::Result<Vec<String>> {
        let mut changes = Vec::new();
        for file in
            files.iter().filter(|file| harm == Harm::PutBack || damage::holds_data(&self.data.join(file)))
        {
            let change = damage::observe(&self.data, file, |path| match harm {
                Harm::Flip => Flips::make(path, rng).map(|made| self.memory().flips = made),
                Harm::Truncate => damage::truncate(path, rng),
                Harm::Remove => fs::remove_file(path),
                Harm::PutBack => damage::put_back(path, &self.older.join(file)),
            })?;
            changes.extend(change.map(|change| change.to_string()));
            if !changes.is_empty() && !hits_all {
                break;
            }
        }
        Ok(changes)
    }

    fn drop_older(&self) {
        // Mostly there is none.
        let _ = fs::remove_dir_all(&self.older);
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock()
    }
}

impl Drop for Storage {
    fn drop(&mut self) {
        self.drop_older();
    }
}

pub fn no_disk() -> ClusterError {
    ClusterError::Spec("nodes of this cluster have no disks of their own".to_owned())
}
