//! The write-ahead log: appends turns, begins new segments, and is read at a start.

use super::error::Doing;
use super::record::{self, InvalidRecord, Record};
use super::repair::{self, End};
use super::segment::{self, Header};
use super::{AppendFile, Files, Identity, OpenError, SaveError};
use raft::rare;
use raft::ready::{Storage, Write};
use raft::types::{Entry, HardState, LogIndex};
use std::path::{Path, PathBuf};

/// Capacity above which the buffer is shrunk after a large turn.
const BUFFER_BYTES_KEPT: usize = 4 << 20;
/// Number of bytes that are reserved in a segment at a time.
const RESERVED_BYTES: u64 = 256 << 10;
/// Turns above this size are appended without a reservation: their flush takes long enough anyway.
const RESERVED_TURN_BYTES_MAX: u64 = 16 << 10;

/// A member's log, open for appending.
#[derive(Debug)]
pub struct Wal<F: Files> {
    files: F,
    dir: PathBuf,
    identity: Identity,
    segment_bytes: u64,
    /// All segments, in order; the last one is appended to.
    segments: Vec<Segment>,
    file: F::File,
    seed: u32,
    /// Size of the last segment, and the flushed part of it, in bytes.
    len: u64,
    durable: u64,
    /// End of the reserved part of the last segment.
    reserved: u64,
    next_record: u64,
    next_index: LogIndex,
    hard_state: HardState,
    installed: LogIndex,
    buffer: Vec<u8>,
    failed: bool,
}

#[derive(Clone, Copy, Debug)]
struct Segment {
    seq: u64,
    /// Largest index of an entry in the segment, 0 for none.
    last_index: LogIndex,
}

/// The content of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// The newest hard state.
    pub hard_state: HardState,
    /// The newest image that replaced the log. An image at least as new must exist.
    pub installed: LogIndex,
    /// Consecutive entries. The first one's index is at most one after the oldest image kept.
    pub entries: Vec<Entry>,
}

/// Segments that are no longer needed.
#[derive(Debug)]
#[must_use = "the files are still there"]
pub(crate) struct Obsolete<F: Files> {
    files: F,
    dir: PathBuf,
    names: Vec<String>,
}

impl<F: Files> Obsolete<F> {
    /// Removes the segments, oldest first, so that a crash leaves no gap.
    ///
    /// # Errors
    /// An error of the operating system; the remaining files are removed another time.
    pub(crate) fn remove(self) -> std::io::Result<usize> {
        for name in &self.names {
            self.files.remove(&self.dir.join(name))?;
        }
        if !self.names.is_empty() {
            self.files.sync_dir(&self.dir)?;
        }
        Ok(self.names.len())
    }
}

impl<F: Files> Wal<F> {
    /// Creates a log in the empty directory `dir`.
    ///
    /// # Errors
    /// An error of the operating system.
    pub fn create(files: F, dir: &Path, identity: Identity) -> Result<Wal<F>, OpenError> {
        let header = Header { identity, seq: 1, first_record: 1, first_index: 1 };
        let (file, len) = new_segment(&files, dir, &header, &HardState::default(), LogIndex::ZERO)
            .map_err(|error| error.into_open())?;
        let segment = Segment { seq: 1, last_index: LogIndex::ZERO };
        Ok(Wal {
            files,
            dir: dir.into(),
            identity,
            segment_bytes: segment::SEGMENT_BYTES,
            segments: vec![segment],
            file,
            seed: header.seed(),
            len,
            durable: len,
            reserved: len,
            next_record: 2,
            next_index: LogIndex(1),
            hard_state: HardState::default(),
            installed: LogIndex::ZERO,
            buffer: Vec::new(),
            failed: false,
        })
    }

    /// Reads the log in `dir`. A torn tail is cut off.
    ///
    /// # Errors
    /// Damage or foreign files, by name; then nothing was changed.
    pub fn open(files: F, dir: &Path, identity: Identity) -> Result<(Wal<F>, Recovered), OpenError> {
        let seqs = segments_in(&files, dir)?;
        let (Some(&first), Some(&last)) = (seqs.first(), seqs.last()) else {
            return Err(OpenError::Missing { place: dir.into(), what: "the log".into() });
        };
        let mut replay = Replay::default();
        let mut segments = Vec::with_capacity(seqs.len());
        let mut tail = None;
        for (seq, wanted) in seqs.iter().copied().zip(first..) {
            if seq != wanted {
                let what = format!("log segment {}", segment::name(wanted));
                return Err(OpenError::Missing { place: dir.into(), what });
            }
            let path = dir.join(segment::name(seq));
            let bytes = files.read(&path).doing("read", &path)?;
            files.evict(&path, bytes.len() as u64);
            let header = Header::read(&bytes, &path, seq, identity)?;
            let (last_index, end) = replay.segment(&bytes, &header, &path, seq == last)?;
            segments.push(Segment { seq, last_index });
            tail = Some((path, header, end, bytes.len()));
        }
        let (path, header, end, found) = tail.expect("there is a last segment");
        let mut file = files.open_append(&path).doing("open", &path)?;
        planted!(TornTailLeft => let found = end);
        if end < found {
            file.truncate(end as u64).doing("truncate", &path)?;
        }
        // Data that a crash left unflushed must be durable before anything is appended to it.
        file.sync().doing("flush", &path)?;
        let next_index = replay.next_index.expect("a segment was read");
        let recovered = replay.recovered;
        let wal = Wal {
            files,
            dir: dir.into(),
            identity,
            segment_bytes: segment::SEGMENT_BYTES,
            segments,
            file,
            seed: header.seed(),
            len: end as u64,
            durable: end as u64,
            reserved: end as u64,
            next_record: replay.next_record,
            next_index,
            hard_state: recovered.hard_state,
            installed: recovered.installed,
            buffer: Vec::new(),
            failed: false,
        };
        Ok((wal, recovered))
    }

    /// Index of the next entry, unless it replaces others.
    pub fn next_index(&self) -> LogIndex {
        self.next_index
    }

    /// Sets the size at which a new segment is begun. Tests and simulations use small ones.
    pub fn set_segment_bytes(&mut self, bytes: u64) {
        self.segment_bytes = bytes;
    }

    /// Returns the segments without entries after `index` for removal. Images up to there must already be durable.
    pub(crate) fn release(&mut self, index: LogIndex) -> Obsolete<F> {
        planted!(SegmentReleasedEarly => let index = index.next());
        let all_but_last = &self.segments[..self.segments.len() - 1];
        let count = all_but_last.iter().take_while(|segment| segment.last_index <= index).count();
        rare!(SegmentReleased if count > 0);
        let names = self.segments.drain(..count).map(|segment| segment::name(segment.seq)).collect();
        Obsolete { files: self.files.clone(), dir: self.dir.clone(), names }
    }

    /// Completes the last segment for a graceful stop.
    ///
    /// # Errors
    /// As [`Storage::save`].
    pub fn flush(&mut self) -> Result<(), SaveError> {
        if self.failed { Ok(()) } else { self.checked(Wal::complete) }
    }

    /// Cuts off what is reserved in the last segment, and flushes data that was written without a flush.
    fn complete(&mut self) -> Result<(), SaveError> {
        if self.reserved > self.len {
            self.file.truncate(self.len).saving("truncate", || self.path())?;
        } else if self.durable == self.len {
            return Ok(());
        }
        self.file.sync().saving("flush", || self.path())?;
        (self.durable, self.reserved) = (self.len, self.len);
        Ok(())
    }

    /// Reserves space for a turn of this size, unless the disk is full: there may still be room for the turn itself.
    fn reserve(&mut self, turn_bytes: u64) {
        if turn_bytes > RESERVED_TURN_BYTES_MAX || self.len + turn_bytes <= self.reserved {
            return;
        }
        let bytes = RESERVED_BYTES.min(self.segment_bytes).max(turn_bytes);
        if self.file.reserve(bytes).is_ok() {
            self.reserved = self.len + bytes;
        }
    }

    fn path(&self) -> PathBuf {
        self.dir.join(segment::name(self.segments.last().expect("there is a last segment").seq))
    }

    /// Runs `act` unless an earlier operation failed, and records a failure.
    fn checked(&mut self, act: impl FnOnce(&mut Self) -> Result<(), SaveError>) -> Result<(), SaveError> {
        if self.failed {
            let source = std::io::Error::other("an earlier write or flush failed");
            return Err(SaveError { doing: "append to", file: self.path(), source });
        }
        let result = act(self);
        self.failed = result.is_err();
        rare!(WriteFailed if self.failed);
        result
    }

    /// Stops the member before it writes a turn after which the log would be unreadable, or break a promise.
    fn assert_continued_by(&self, write: &Write) {
        let mut next = write.install.as_ref().map_or(self.next_index, |image| image.index.next());
        if let Some(first) = write.entries.first() {
            next = next.min(first.index);
        }
        for entry in &write.entries {
            assert!(entry.index == next, "entry {} is written where the log needs entry {next}", entry.index);
            next = next.next();
        }
        let Some(HardState { term, vote, commit }) = write.hard_state else { return };
        let before = self.hard_state;
        assert!(commit < next, "commit {commit} is written to a log that ends before entry {next}");
        assert!(term >= before.term, "term {term} is written after term {}", before.term);
        let keeps_vote = term > before.term || before.vote.is_none() || vote == before.vote;
        assert!(keeps_vote, "the vote for {:?} in term {term} is overwritten by {vote:?}", before.vote);
    }

    fn append(&mut self, write: &Write) -> Result<(), SaveError> {
        self.assert_continued_by(write);
        if self.len >= self.segment_bytes {
            self.rotate()?;
        }
        assert!(self.durable <= self.len, "{} bytes of a segment of {} are flushed", self.durable, self.len);
        let durable = u32::try_from(self.durable).expect("a segment is shorter than 4 GiB");
        self.buffer.clear();
        record::put_turn(&mut self.buffer, self.seed, self.next_record, durable, write);
        self.reserve(self.buffer.len() as u64);
        let appended = self.file.append(&self.buffer);
        planted!(WriteErrorSwallowed => let appended = Ok(()));
        appended.saving("append to", || self.path())?;
        self.len += self.buffer.len() as u64;
        self.next_record += 1;
        if self.buffer.capacity() > BUFFER_BYTES_KEPT {
            self.buffer = Vec::new();
        }
        let must_sync = write.must_sync || write.install.is_some();
        planted!(VoteNotFlushed if write.entries.is_empty() && write.install.is_none() => let must_sync = false);
        planted!(SomeTurnsNotFlushed if self.next_record.is_multiple_of(4) => let must_sync = false);
        if must_sync {
            let flushed = self.file.sync();
            planted!(FlushErrorSwallowed => let flushed = Ok(()));
            flushed.saving("flush", || self.path())?;
            self.durable = self.len;
        }
        if let Some(meta) = &write.install {
            self.installed = meta.index;
            self.next_index = meta.index.next();
        }
        if let Some(entry) = write.entries.last() {
            let first = write.entries[0].index;
            let earlier = self.segments.iter().rev().nth(1);
            rare!(TruncationAcrossSegments if earlier.is_some_and(|segment| first <= segment.last_index));
            self.next_index = entry.index.next();
            planted!(SegmentEndsEarly => let entry = &write.entries[0]);
            let segment = self.segments.last_mut().expect("there is a last segment");
            segment.last_index = segment.last_index.max(entry.index);
        }
        self.hard_state = write.hard_state.unwrap_or(self.hard_state);
        Ok(())
    }

    fn rotate(&mut self) -> Result<(), SaveError> {
        // Only the last segment may have a torn or reserved tail.
        self.complete()?;
        assert!(self.durable == self.len, "a segment gets a successor before it is flushed");
        let header = Header {
            identity: self.identity,
            seq: self.segments.last().expect("there is a last segment").seq + 1,
            first_record: self.next_record,
            first_index: self.next_index.0,
        };
        let hard_state = self.hard_state;
        planted!(RotationForgetsVote => let hard_state = HardState { vote: None, ..hard_state });
        let (file, len) = new_segment(&self.files, &self.dir, &header, &hard_state, self.installed)?;
        self.segments.push(Segment { seq: header.seq, last_index: LogIndex::ZERO });
        self.file = file;
        self.seed = header.seed();
        self.len = len;
        self.durable = len;
        self.reserved = len;
        self.next_record += 1;
        Ok(())
    }
}

impl<F: Files> Storage for Wal<F> {
    type Error = SaveError;

    fn save(&mut self, write: &Write) -> Result<(), SaveError> {
        self.checked(|wal| wal.append(write))
    }
}

/// The sequence numbers of the segments in `dir`, ascending.
pub(super) fn segments_in<F: Files>(files: &F, dir: &Path) -> Result<Vec<u64>, OpenError> {
    let names = files.list(dir).doing("list", dir)?;
    let mut seqs: Vec<u64> = names.iter().filter_map(|name| segment::parse_name(name)).collect();
    seqs.sort_unstable();
    Ok(seqs)
}

/// Creates a segment with its checkpoint, and makes it durable before it gets its name.
fn new_segment<F: Files>(
    files: &F,
    dir: &Path,
    header: &Header,
    hard_state: &HardState,
    installed: LogIndex,
) -> Result<(F::File, u64), SaveError> {
    let path = dir.join(segment::name(header.seq));
    let temporary = path.with_extension("tmp");
    let mut bytes = Vec::with_capacity(2 * segment::HEADER_BYTES);
    header.put(&mut bytes);
    record::put_checkpoint(&mut bytes, header.seed(), header.first_record, hard_state, installed);
    let mut file = files.create(&temporary).saving("create", || temporary.clone())?;
    file.append(&bytes).saving("write", || temporary.clone())?;
    file.sync().saving("flush", || temporary.clone())?;
    files.rename(&temporary, &path).saving("rename", || temporary.clone())?;
    planted!(DirectoryNotFlushed if header.seq > 1 => return Ok((file, bytes.len() as u64)));
    files.sync_dir(dir).saving("flush", || dir.into())?;
    Ok((file, bytes.len() as u64))
}

trait Saving<T> {
    fn saving(self, doing: &'static str, file: impl FnOnce() -> PathBuf) -> Result<T, SaveError>;
}

impl<T> Saving<T> for std::io::Result<T> {
    fn saving(self, doing: &'static str, file: impl FnOnce() -> PathBuf) -> Result<T, SaveError> {
        self.map_err(|source| SaveError { doing, file: file(), source })
    }
}

impl SaveError {
    fn into_open(self) -> OpenError {
        OpenError::Io { doing: self.doing, file: self.file, source: self.source }
    }
}

/// Rebuilds the log's content from its records.
#[derive(Debug, Default)]
struct Replay {
    recovered: Recovered,
    /// `None` before the first segment.
    next_index: Option<LogIndex>,
    next_record: u64,
}

impl Replay {
    /// Reads one segment. Returns its largest index and the end offset of its valid records.
    fn segment(
        &mut self,
        bytes: &[u8],
        header: &Header,
        path: &Path,
        is_last: bool,
    ) -> Result<(LogIndex, usize), OpenError> {
        let damaged =
            |offset: usize, why: String| OpenError::Damaged { file: path.into(), offset: offset as u64, why };
        let next = self.next_index.unwrap_or(LogIndex(header.first_index));
        if next.0 != header.first_index || (self.next_record != 0 && self.next_record != header.first_record)
        {
            let (index, record) = (header.first_index, header.first_record);
            let why = format!(
                "it begins at entry {index}, record {record}, but {} ends before entry {next}, record {}",
                segment::name(header.seq - 1),
                self.next_record
            );
            return Err(damaged(0, why));
        }
        self.next_index = Some(next);
        let scan = repair::scan(bytes, header);
        self.next_record = header.first_record + scan.records.len() as u64;
        let end = match scan.end {
            End::Clean => bytes.len(),
            End::Reserved { at } if is_last && at > segment::HEADER_BYTES => at,
            End::Reserved { at } => {
                return Err(damaged(at, "zeros follow where records were flushed".into()));
            }
            End::Damaged { at, why, proof } => {
                rare!(DamagedRecord);
                return Err(damaged(
                    at,
                    format!("{why}, and the record at offset {proof} shows that it had been durable"),
                ));
            }
            // These cannot be torn writes: the first record is flushed before the segment gets its name, intact bytes
            // with invalid content were written that way, and a segment with a successor was flushed completely.
            End::Torn { at, why }
                if !is_last || at == segment::HEADER_BYTES || matches!(why, InvalidRecord::Contents(_)) =>
            {
                return Err(damaged(at, why.to_string()));
            }
            End::Torn { at, .. } => {
                rare!(TornTail);
                tracing::warn!(
                    file = %path.display(), offset = at, bytes = bytes.len() - at,
                    "cutting off a torn write at the end of the log; it had not been acknowledged"
                );
                at
            }
        };
        if !matches!(scan.records.first(), Some((_, Record::Checkpoint { .. }))) {
            return Err(damaged(segment::HEADER_BYTES, "it does not begin with a checkpoint".into()));
        }
        let mut last_index = LogIndex::ZERO;
        for (at, record) in scan.records {
            self.record(record, &mut last_index).map_err(|why| damaged(at, why))?;
        }
        Ok((last_index, end))
    }

    fn record(&mut self, record: Record, last_index: &mut LogIndex) -> Result<(), String> {
        match record {
            Record::Checkpoint { hard_state, installed } => {
                self.recovered.hard_state = hard_state;
                self.recovered.installed = installed;
            }
            Record::Turn { install, entries, hard_state } => {
                if let Some(meta) = install {
                    self.recovered.entries.clear();
                    self.recovered.installed = meta.index;
                    self.next_index = Some(meta.index.next());
                }
                for entry in entries {
                    *last_index = (*last_index).max(entry.index);
                    self.entry(entry)?;
                }
                self.recovered.hard_state = hard_state.unwrap_or(self.recovered.hard_state);
            }
        }
        Ok(())
    }

    fn entry(&mut self, entry: Entry) -> Result<(), String> {
        let next = self.next_index.expect("set by the segment's header");
        let entries = &mut self.recovered.entries;
        let first = entries.first().map_or(next, |first| first.index);
        if entry.index > next || entry.index == LogIndex::ZERO {
            return Err(format!("entry {} where the log holds {first} up to {next}", entry.index));
        }
        // The entry may replace one whose segment was released since. An image covers that one by now, and the caller
        // checks that the log begins within the range of the images.
        entries.truncate(entry.index.0.saturating_sub(first.0) as usize);
        self.next_index = Some(entry.index.next());
        entries.push(entry);
        Ok(())
    }
}
