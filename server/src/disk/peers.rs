//! The record of the members' data directories. A member that lost its directory has forgotten its votes and its log:
//! under its old id it could help to elect a leader that lacks an acknowledged write. So each directory has a random
//! identity, every member records those of its peers, and a peer that returns with another one is refused.
//!
//! The file `peers` is replaced as a whole:
//! ```text
//! "ASSAYPRS" | version u32 | directory u64 | takes part u8 | count u32 | peers | crc u32
//! peer: member u64 | directory u64 | early u8
//! ```

use super::error::Doing;
use super::{AppendFile, Files, OpenError};
use crate::codec::{self, DecodeError, Decoder};
use bytes::{BufMut, Bytes};
use raft::types::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

const NAME: &str = "peers";
const MAGIC: &[u8; 8] = b"ASSAYPRS";
const VERSION: u32 = 1;
/// Maximum number of recorded peers, far more than a cluster has, so that a faulty peer cannot fill the disk.
const PEERS_MAX: usize = 1000;

/// A member's description of its own data directory for its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Introduction {
    /// Random identity of the directory.
    pub directory: u64,
    /// Whether the member may already have voted or acknowledged entries.
    pub takes_part: bool,
}

/// The result of comparing a peer's directory with the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meeting {
    /// This directory is recorded durably.
    Known {
        /// Whether it was recorded before this member took part in the cluster.
        early: bool,
    },
    /// Another directory is recorded for this peer.
    Replaced,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Peer {
    directory: u64,
    early: bool,
}

/// The record of a member: its own directory and those of its peers.
///
/// A new member takes part only once enough other voters have recorded its directory: a majority of them, or, for a new
/// cluster, as many as form a quorum together with this member and are as new as it is.
#[derive(Debug)]
pub struct KnownPeers<F: Files> {
    files: F,
    dir: PathBuf,
    own: Introduction,
    peers: BTreeMap<NodeId, Peer>,
    /// The other voters at this member's start.
    others: BTreeSet<NodeId>,
    /// Peers that have recorded this directory, and whether they did so before they took part themselves.
    recorded_by: BTreeMap<NodeId, bool>,
}

impl<F: Files> KnownPeers<F> {
    pub(super) fn create(files: F, dir: &Path, own: Introduction) -> Result<KnownPeers<F>, OpenError> {
        let known = KnownPeers {
            files,
            dir: dir.into(),
            own,
            peers: BTreeMap::new(),
            others: BTreeSet::new(),
            recorded_by: BTreeMap::new(),
        };
        known.save(own, &known.peers).doing("write", &dir.join(NAME))?;
        Ok(known)
    }

    /// Reads the record of a directory; `None` if it does not exist, as in directories of earlier versions.
    pub(super) fn open(files: F, dir: &Path) -> Result<Option<KnownPeers<F>>, OpenError> {
        let path = dir.join(NAME);
        let bytes = match files.read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.doing("read", &path)?,
        };
        let (own, peers) = decode(bytes, &path)?;
        let (others, recorded_by) = (BTreeSet::new(), BTreeMap::new());
        Ok(Some(KnownPeers { files, dir: dir.into(), own, peers, others, recorded_by }))
    }

    /// The description of this member's directory for its peers.
    pub(crate) fn introduction(&self) -> Introduction {
        self.own
    }

    /// Sets the other voters. Returns whether this member may take part.
    ///
    /// # Errors
    /// An error of the disk.
    pub(crate) fn count_on(&mut self, others: BTreeSet<NodeId>) -> io::Result<bool> {
        self.others = others;
        self.admit()
    }

    /// Compares a peer's directory with the record. If there is none yet, records it durably.
    ///
    /// # Errors
    /// An error of the disk; then this member must not communicate with the peer.
    pub(crate) fn meet(&mut self, peer: NodeId, introduction: Introduction) -> io::Result<Meeting> {
        planted!(DirectoryIgnored => return Ok(Meeting::Known { early: true }));
        if let Some(known) = self.peers.get(&peer) {
            let same = known.directory == introduction.directory;
            return Ok(if same { Meeting::Known { early: known.early } } else { Meeting::Replaced });
        }
        if self.peers.len() >= PEERS_MAX {
            return Err(io::Error::other("too many members are on record"));
        }
        let early = !self.own.takes_part;
        let mut peers = self.peers.clone();
        peers.insert(peer, Peer { directory: introduction.directory, early });
        self.save(self.own, &peers)?;
        self.peers = peers;
        Ok(Meeting::Known { early })
    }

    /// Registers that a peer has recorded this directory. Returns whether this member may take part.
    ///
    /// # Errors
    /// An error of the disk.
    pub(crate) fn vouched(&mut self, by: NodeId, early: bool) -> io::Result<bool> {
        self.recorded_by.insert(by, early);
        self.admit()
    }

    /// Whether enough other voters have recorded this directory. A positive result is stored durably.
    fn admit(&mut self) -> io::Result<bool> {
        if self.own.takes_part {
            return Ok(true);
        }
        let count = self.others.len();
        let recordings: Vec<bool> =
            self.others.iter().filter_map(|id| self.recorded_by.get(id)).copied().collect();
        let early = recordings.iter().filter(|early| **early).count();
        // Any two majorities of the other voters share a member, which would know of an earlier directory. In a new
        // cluster, no member can have had an earlier one.
        let enough = recordings.len() > count / 2 || early >= count.div_ceil(2);
        planted!(DirectoryIgnored => let enough = true);
        if enough {
            let own = Introduction { takes_part: true, ..self.own };
            self.save(own, &self.peers)?;
            self.own = own;
        }
        Ok(enough)
    }

    fn save(&self, own: Introduction, peers: &BTreeMap<NodeId, Peer>) -> io::Result<()> {
        let path = self.dir.join(NAME);
        let temporary = path.with_extension("tmp");
        let mut file = self.files.create(&temporary)?;
        file.append(&encode(own, peers))?;
        file.sync()?;
        self.files.rename(&temporary, &path)?;
        self.files.sync_dir(&self.dir)
    }
}

fn encode(own: Introduction, peers: &BTreeMap<NodeId, Peer>) -> Vec<u8> {
    let mut out = Vec::new();
    out.put_slice(MAGIC);
    out.put_u32_le(VERSION);
    out.put_u64_le(own.directory);
    out.put_u8(own.takes_part.into());
    codec::put_count(&mut out, peers.len());
    for (id, peer) in peers {
        out.put_u64_le(id.0);
        out.put_u64_le(peer.directory);
        out.put_u8(peer.early.into());
    }
    let crc = crc32c::crc32c(&out);
    out.put_u32_le(crc);
    out
}

fn decode(bytes: Vec<u8>, path: &Path) -> Result<(Introduction, BTreeMap<NodeId, Peer>), OpenError> {
    let damaged = |why: String| OpenError::Damaged { file: path.into(), offset: 0, why };
    if bytes.len() < 16 || &bytes[..8] != MAGIC {
        return Err(damaged("it does not start as a record of peers does".into()));
    }
    let (content, crc) = bytes.split_at(bytes.len() - 4);
    if crc != crc32c::crc32c(content).to_le_bytes() {
        return Err(damaged("the checksum does not match".into()));
    }
    let mut from = Decoder::new(Bytes::copy_from_slice(&content[8..]));
    let version = from.u32().map_err(|error| damaged(error.to_string()))?;
    if version != VERSION {
        return Err(OpenError::Version { file: path.into(), wanted: VERSION, got: version });
    }
    let decode = || -> Result<_, DecodeError> {
        let own = Introduction { directory: from.u64()?, takes_part: from.bool()? };
        let mut peers = BTreeMap::new();
        for _ in 0..from.u32()? {
            peers.insert(from.node()?, Peer { directory: from.u64()?, early: from.bool()? });
        }
        from.end()?;
        Ok((own, peers))
    };
    decode().map_err(|error| damaged(error.to_string()))
}
