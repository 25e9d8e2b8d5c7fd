//! A member's data directory: its owner, the images, the log, and how they are combined into one state.
//!
//! ```text
//! lock       held by the process that uses the directory
//! identity   whose directory it is; written last when it is made, so one that has it is complete
//! peers      which data directory each member has (`KnownPeers`); directories of earlier versions get it when they
//!            are opened
//! restoring  there while the directory is made from a backup
//! images/    images of the state
//! log/       segments of the log
//! ```

use super::error::Doing;
use super::snapshot::CHUNK_BYTES_MAX;
use super::wal::{Recovered, segments_in};
use super::{
    AppendFile, Files, Identity, Images, Introduction, KnownPeers, OpenError, Wal, private, record, segment,
};
use crate::codec::{self, Decoder};
use bytes::{BufMut, Bytes};
use nix::fcntl::{Flock, FlockArg};
use raft::rare;
use raft::ready::{Storage, Write};
use raft::types::{Entry, HardState, LogIndex, Membership, SnapshotMeta, Term};
use std::fs;
use std::path::{Path, PathBuf};

/// Name of the file that identifies the directory's owner.
pub(crate) const IDENTITY: &str = "identity";
const RESTORING: &str = "restoring";
const MAGIC: &[u8; 8] = b"ASSAYDIR";
const VERSION: u32 = 1;
/// Number of entries before the image that a restarted member keeps for slow followers.
const KEPT_FOR_FOLLOWERS: usize = 5000;

/// Locks a data directory against a second server. The lock is released when dropped, and by the kernel whenever the
/// process ends.
#[derive(Debug)]
pub(crate) struct Lock(#[expect(dead_code, reason = "held, never read")] Flock<fs::File>);

impl Lock {
    /// Locks the directory `dir`, which is created if needed.
    ///
    /// # Errors
    /// [`OpenError::Locked`] if another process holds the lock, [`OpenError::HalfRestored`] if a [`Restoring`] was
    /// interrupted.
    pub(crate) fn acquire(dir: &Path) -> Result<Lock, OpenError> {
        private::create_dir(dir).doing("create", dir)?;
        let path = dir.join("lock");
        let file = private::options().write(true).create(true).truncate(false).open(&path);
        match Flock::lock(file.doing("open", &path)?, FlockArg::LockExclusiveNonblock) {
            Ok(_) if dir.join(RESTORING).exists() => Err(OpenError::HalfRestored { dir: dir.into() }),
            Ok(held) => {
                if dir.join(IDENTITY).exists() {
                    private::tighten(dir);
                }
                Ok(Lock(held))
            }
            Err((_, nix::errno::Errno::EWOULDBLOCK)) => Err(OpenError::Locked { file: path }),
            Err((_, errno)) => Err(OpenError::Io { doing: "lock", file: path, source: errno.into() }),
        }
    }
}

/// Marks a directory while a backup is restored into it. Otherwise a server could mistake a partial directory for that
/// of a new member, and serve an empty store.
#[derive(Debug)]
pub(crate) struct Restoring {
    dir: PathBuf,
}

impl Restoring {
    /// Marks the directory `dir`; the caller must hold its lock.
    ///
    /// # Errors
    /// [`OpenError::Io`].
    pub(crate) fn begin(dir: &Path) -> Result<Restoring, OpenError> {
        let marker = dir.join(RESTORING);
        let made = private::options().write(true).create_new(true).open(&marker);
        made.and_then(|_| flush(dir)).doing("create", &marker)?;
        Ok(Restoring { dir: dir.into() })
    }

    /// Removes the mark, because the directory is complete.
    ///
    /// # Errors
    /// [`OpenError::Io`].
    pub(crate) fn end(self) -> Result<(), OpenError> {
        let marker = self.dir.join(RESTORING);
        fs::remove_file(&marker).and_then(|()| flush(&self.dir)).doing("remove", &marker)
    }
}

fn flush(dir: &Path) -> std::io::Result<()> {
    fs::File::open(dir)?.sync_all()
}

/// The initial data of a new member.
#[derive(Clone, Debug)]
pub struct Birth {
    /// The cluster's first membership.
    pub membership: Membership,
    /// Data of the layers above (names and addresses), which is returned at every start.
    pub roster: Bytes,
}

/// An open data directory.
#[derive(Debug)]
pub struct Opened<F: Files> {
    /// The log.
    pub wal: Wal<F>,
    pub images: Images<F>,
    /// The newest image; index 0 stands for the empty state, which has no chunks.
    pub image: SnapshotMeta,
    /// The newest hard state.
    pub hard_state: HardState,
    /// The log: begins at or before the entry after the image.
    pub entries: Vec<Entry>,
    /// [`Birth::roster`] as given when the directory was created.
    pub roster: Bytes,
    /// Whether the directory existed already.
    pub restarted: bool,
    /// The record of the members' data directories.
    pub peers: KnownPeers<F>,
}

/// A data directory.
#[derive(Clone, Debug)]
pub struct DataDir<F: Files> {
    files: F,
    path: PathBuf,
    /// Identity for a new directory; random if `None`.
    directory: Option<u64>,
}

impl<F: Files> DataDir<F> {
    /// Describes the directory at `path` without accessing it.
    pub fn new(files: F, path: &Path) -> DataDir<F> {
        DataDir { files, path: path.into(), directory: None }
    }

    /// Sets the identity of a new directory, for reproducible runs. It must never have been used before.
    #[must_use]
    pub fn with_directory(self, directory: u64) -> DataDir<F> {
        DataDir { directory: Some(directory), ..self }
    }

    /// The introduction for peers, if the directory has no identity yet.
    fn introduction(&self, takes_part: bool) -> Introduction {
        Introduction { directory: self.directory.unwrap_or_else(rand::random), takes_part }
    }

    /// The owner of the directory and its roster; `None` if the directory was not created yet.
    ///
    /// # Errors
    /// An error of the operating system, damage, or an unsupported version.
    pub fn identity(&self) -> Result<Option<(Identity, Bytes)>, OpenError> {
        let path = self.path.join(IDENTITY);
        match self.files.read(&path) {
            Ok(bytes) => decode_identity(bytes, &path).map(Some),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(OpenError::Io { doing: "read", file: path, source }),
        }
    }

    /// Opens the directory, or creates it from `birth`. A torn tail of the log is cut off.
    ///
    /// # Errors
    /// Any [`OpenError`]; then nothing was changed.
    pub fn open(&self, identity: Identity, birth: Birth) -> Result<Opened<F>, OpenError> {
        let (log, images) = (self.path.join("log"), self.path.join("images"));
        for dir in [&self.path, &log, &images] {
            self.files.create_dir(dir).doing("create", dir)?;
        }
        let Some((found, roster)) = self.identity()? else {
            return self.create(&log, &images, identity, birth);
        };
        identity.check(&self.path.join(IDENTITY), found.cluster, Some(found.node.0))?;
        for dir in [&self.path, &log, &images] {
            self.remove_temporary(dir)?;
        }
        let images = Images::new(self.files.clone(), &images, identity);
        let (wal, recovered) = Wal::open(self.files.clone(), &log, identity)?;
        let peers = match KnownPeers::open(self.files.clone(), &self.path)? {
            Some(peers) => peers,
            // The directory was created by an earlier version, so the member may have voted already.
            None => KnownPeers::create(self.files.clone(), &self.path, self.introduction(true))?,
        };
        combine(wal, images, recovered, roster, peers)
    }

    fn create(
        &self,
        log: &Path,
        images: &Path,
        identity: Identity,
        birth: Birth,
    ) -> Result<Opened<F>, OpenError> {
        self.remove_incomplete(log, images)?;
        let images = Images::new(self.files.clone(), images, identity);
        let image = SnapshotMeta { index: LogIndex::ZERO, term: Term::ZERO, membership: birth.membership };
        images
            .write(image.clone(), "birth")
            .and_then(|writer| writer.finish())
            .doing("write an image in", log)?;
        let wal = Wal::create(self.files.clone(), log, identity)?;
        let peers = KnownPeers::create(self.files.clone(), &self.path, self.introduction(false))?;
        // The directories are flushed first, then the file that marks them as complete.
        self.files.sync_dir(&self.path).doing("flush", &self.path)?;
        let path = self.path.join(IDENTITY);
        let temporary = path.with_extension("tmp");
        let written = self.files.create(&temporary).and_then(|mut file| {
            file.append(&encode_identity(identity, &birth.roster))?;
            file.sync()?;
            self.files.rename(&temporary, &path)?;
            self.files.sync_dir(&self.path)
        });
        written.doing("write", &path)?;
        Ok(Opened {
            wal,
            images,
            image,
            hard_state: HardState::default(),
            entries: Vec::new(),
            roster: birth.roster,
            restarted: false,
            peers,
        })
    }

    /// Removes the remains of a directory whose creation was interrupted by a crash, before the member ever ran. If
    /// there is more data, the file `identity` of a real member was lost, which is an error.
    fn remove_incomplete(&self, log: &Path, images: &Path) -> Result<(), OpenError> {
        let seqs = segments_in(&self.files, log)?;
        let is_incomplete = match seqs[..] {
            [] => true,
            [1] => {
                let path = log.join(segment::name(1));
                let checkpoint = segment::HEADER_BYTES + record::HEADER_BYTES + 32;
                self.files.read(&path).doing("read", &path)?.len() <= checkpoint
            }
            _ => false,
        };
        if !is_incomplete {
            let what = format!("the file {IDENTITY}, which tells whose log this is,");
            return Err(OpenError::Missing { place: self.path.clone(), what });
        }
        for dir in [log, images] {
            for name in self.files.list(dir).doing("list", dir)? {
                let path = dir.join(name);
                self.files.remove(&path).doing("remove", &path)?;
            }
        }
        self.remove_temporary(&self.path)
    }

    /// Removes incomplete files left by a crash.
    fn remove_temporary(&self, dir: &Path) -> Result<(), OpenError> {
        for name in self.files.list(dir).doing("list", dir)? {
            if name.ends_with(".tmp") {
                let path = dir.join(name);
                self.files.remove(&path).doing("remove", &path)?;
            }
        }
        Ok(())
    }
}

/// Combines the newest image and the log into one state.
fn combine<F: Files>(
    mut wal: Wal<F>,
    images: Images<F>,
    recovered: Recovered,
    roster: Bytes,
    peers: KnownPeers<F>,
) -> Result<Opened<F>, OpenError> {
    let Recovered { mut hard_state, installed, mut entries } = recovered;
    let image = images.newest()?;
    if image.index < installed {
        let what =
            format!("an intact image of entry {installed} or later (the newest ends at {})", image.index);
        return Err(OpenError::Missing { place: images.dir().into(), what });
    }
    let first = entries.first().map_or(wal.next_index(), |entry| entry.index);
    if first > image.index.next() {
        return Err(OpenError::Gap { image: image.index, first });
    }
    images.set_aside_after(image.index)?;
    let behind = (image.index.0 + 1 - first.0) as usize;
    // The log continues the image if it begins right after it or contains the image's last entry.
    let continues = match behind.checked_sub(1) {
        None => true,
        Some(at) => entries.get(at).is_some_and(|entry| entry.term == image.term),
    };
    if continues {
        entries.drain(..behind.saturating_sub(KEPT_FOR_FOLLOWERS));
        entries.shrink_to_fit();
    } else {
        // The image was received, but a crash came before the log was replaced. The image holds only committed entries,
        // so a log that contradicts it has no committed entries beyond it (Raft paper, figure 13).
        rare!(ImageAheadOfLog);
        entries.clear();
        if hard_state.term < image.term {
            hard_state = HardState { term: image.term, vote: None, commit: image.index };
        }
        hard_state.commit = image.index;
    }
    if !continues {
        let write = Write {
            install: Some(image.clone()),
            entries: Vec::new(),
            hard_state: Some(hard_state),
            must_sync: true,
        };
        wal.save(&write).map_err(|error| OpenError::Io {
            doing: error.doing,
            file: error.file,
            source: error.source,
        })?;
    }
    Ok(Opened { wal, images, image, hard_state, entries, roster, restarted: true, peers })
}

fn encode_identity(identity: Identity, roster: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    out.put_slice(MAGIC);
    out.put_u32_le(VERSION);
    out.put_u64_le(identity.cluster);
    out.put_u64_le(identity.node.0);
    codec::put_bytes(&mut out, roster);
    let crc = crc32c::crc32c(&out);
    out.put_u32_le(crc);
    out
}

fn decode_identity(bytes: Vec<u8>, path: &Path) -> Result<(Identity, Bytes), OpenError> {
    let damaged = |why: String| OpenError::Damaged { file: path.into(), offset: 0, why };
    if bytes.len() > CHUNK_BYTES_MAX || bytes.len() < 16 || &bytes[..8] != MAGIC {
        return Err(damaged("it does not start as an identity does".into()));
    }
    let (content, crc) = bytes.split_at(bytes.len() - 4);
    let crc_matches = crc == crc32c::crc32c(content).to_le_bytes();
    let mut from = Decoder::new(Bytes::copy_from_slice(&content[8..]));
    let mut decode = || Ok((from.u32()?, from.u64()?, from.node()?, from.bytes()?));
    let decoded: Result<_, codec::DecodeError> = decode();
    match decoded {
        Ok((version, ..)) if version != VERSION => {
            Err(OpenError::Version { file: path.into(), wanted: VERSION, got: version })
        }
        Ok((_, cluster, node, roster)) if crc_matches => Ok((Identity { cluster, node }, roster)),
        Ok(_) => Err(damaged("the checksum does not match".into())),
        Err(error) => Err(damaged(error.to_string())),
    }
}
