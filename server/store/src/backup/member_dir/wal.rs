//! Reads the parts of etcd's Raft log that a conversion needs: the log's owner, and the entries that the database
//! contains.
//!
//! A segment is a sequence of frames: length and padding in 8 bytes (little-endian), a record, and zeros up to a
//! multiple of 8 bytes. Length 0 marks preallocated space. Each record has the CRC32C of the data of all records so
//! far.

use super::MoveError;
use prost::Message;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

const METADATA: i64 = 1;
const ENTRY: i64 = 2;
const CHECKSUM: i64 = 4;
const SNAPSHOT: i64 = 5;

#[derive(Clone, PartialEq, Message)]
struct Record {
    #[prost(int64, tag = "1")]
    kind: i64,
    #[prost(uint32, tag = "2")]
    checksum: u32,
    #[prost(bytes = "vec", tag = "3")]
    data: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct Metadata {
    #[prost(uint64, tag = "1")]
    node: u64,
    #[prost(uint64, tag = "2")]
    cluster: u64,
}

#[derive(Clone, PartialEq, Message)]
struct Entry {
    /// 0 for requests and for the entry that begins a term; others change the members.
    #[prost(uint64, tag = "1")]
    kind: u64,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
    #[prost(bytes = "vec", tag = "4")]
    data: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct Snapshot {
    #[prost(uint64, tag = "1")]
    index: u64,
}

/// The required information of the log.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Log {
    pub(super) node: u64,
    pub(super) cluster: u64,
    /// Term and index of the last entry with data that the database contains. Entries without data, which begin each
    /// term, are ignored, because members with equal states may differ in them.
    pub(super) last_applied: Option<(u64, u64)>,
    /// Number of entries with data that the database lacks.
    pub(super) missing: usize,
    /// Whether the member has had a leader. `etcdutl snapshot restore` only writes who the members are.
    pub(super) had_leader: bool,
}

/// Reads the log in `dir`. The database contains the entries up to index `applied`.
pub(super) fn read(dir: &Path, applied: u64) -> Result<Log, MoveError> {
    let fault = |file: &Path| {
        let file = file.to_path_buf();
        move |source| MoveError::Log { file, source }
    };
    let segments = segments(dir).map_err(fault(dir))?;
    let mut reader = LogReader::default();
    for (at, path) in segments.iter().enumerate() {
        let is_last = at + 1 == segments.len();
        let file = File::open(path).map_err(fault(path))?;
        reader.segment(BufReader::new(file), is_last).map_err(fault(path))?;
    }
    let LogReader { node, cluster, entries, copied, had_leader, .. } = reader;
    if node == 0 {
        return Err(fault(dir)(io::Error::other("no segment of the log says whose it is")));
    }
    let (applied, missing): (Vec<_>, Vec<_>) = entries.into_iter().partition(|(_, index)| *index <= applied);
    let last_applied = applied.last().copied().filter(|(_, index)| *index > copied);
    Ok(Log { node, cluster, last_applied, missing: missing.len(), had_leader })
}

/// The segments in order. Files with other extensions are preallocated or damaged ones.
fn segments(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let files = dir.read_dir()?.map(|file| file.map(|file| file.path())).collect::<io::Result<Vec<_>>>()?;
    let mut segments: Vec<_> =
        files.into_iter().filter(|path| path.extension().is_some_and(|end| end == "wal")).collect();
    segments.sort();
    Ok(segments)
}

#[derive(Default)]
struct LogReader {
    node: u64,
    cluster: u64,
    checksum: u32,
    /// Index of the last entry, with or without data.
    last: u64,
    /// Term and index of each entry with data.
    entries: Vec<(u64, u64)>,
    /// Index up to which the member has copied its state from another one.
    copied: u64,
    had_leader: bool,
}

impl LogReader {
    /// Reads a whole segment. The last segment may end with an incomplete record, which was never acknowledged.
    fn segment(&mut self, mut from: impl Read, is_last: bool) -> io::Result<()> {
        loop {
            match next_record(&mut from) {
                Ok(None) => return Ok(()),
                Ok(Some(record)) if self.matches(&record) => self.take(&record)?,
                Ok(Some(_)) | Err(_) if is_last => return Ok(()),
                Ok(Some(_)) => return Err(io::Error::other("a record's checksum does not match")),
                Err(error) => return Err(error),
            }
        }
    }

    fn matches(&mut self, record: &Record) -> bool {
        if record.kind == CHECKSUM {
            let continues = self.checksum == 0 || self.checksum == record.checksum;
            self.checksum = record.checksum;
            return continues;
        }
        self.checksum = crc32c::crc32c_append(self.checksum, &record.data);
        self.checksum == record.checksum
    }

    fn take(&mut self, record: &Record) -> io::Result<()> {
        match record.kind {
            METADATA => {
                let metadata = Metadata::decode(&record.data[..]).map_err(io::Error::other)?;
                (self.node, self.cluster) = (metadata.node, metadata.cluster);
            }
            ENTRY => {
                let Entry { kind, term, index, data } =
                    Entry::decode(&record.data[..]).map_err(io::Error::other)?;
                // A new leader has replaced the entries from here on.
                while self.entries.pop_if(|(_, last)| *last >= index).is_some() {}
                self.last = index;
                self.had_leader |= kind == 0;
                self.entries.extend((!data.is_empty()).then_some((term, index)));
            }
            SNAPSHOT => {
                let Snapshot { index } = Snapshot::decode(&record.data[..]).map_err(io::Error::other)?;
                if index > self.last {
                    (self.copied, self.last) = (index, index);
                }
            }
            _votes_and_commits => {}
        }
        Ok(())
    }
}

/// Reads the next record; `None` at the end of the segment.
fn next_record(from: &mut impl Read) -> io::Result<Option<Record>> {
    let mut head = [0; 8];
    match from.read_exact(&mut head) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        Err(error) => return Err(error),
    }
    let head = u64::from_le_bytes(head);
    let len = head & (u64::MAX >> 8);
    let padding = if head >> 63 == 1 { head >> 56 & 7 } else { 0 };
    if len == 0 {
        return Ok(None);
    }
    // A damaged length must not be allocated.
    let mut record = Vec::new();
    if from.take(len + padding).read_to_end(&mut record)? as u64 != len + padding {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Record::decode(&record[..len as usize]).map(Some).map_err(io::Error::other)
}

#[cfg(test)]
pub(in crate::backup) mod tests {
    use super::*;

    /// Creates a segment with records of these kinds and contents.
    fn segment(checksum: &mut u32, records: &[(i64, Vec<u8>)]) -> Vec<u8> {
        let mut out = Vec::new();
        for (kind, data) in records {
            if *kind != CHECKSUM {
                *checksum = crc32c::crc32c_append(*checksum, data);
            }
            let record = Record { kind: *kind, checksum: *checksum, data: data.clone() }.encode_to_vec();
            let padding = record.len().wrapping_neg() % 8;
            let flags = if padding == 0 { 0 } else { 0x80 | padding as u64 };
            out.extend((record.len() as u64 | flags << 56).to_le_bytes());
            out.extend(record);
            out.resize(out.len() + padding, 0);
        }
        out
    }

    fn entry(term: u64, index: u64, data: &str) -> (i64, Vec<u8>) {
        (ENTRY, Entry { kind: 0, term, index, data: data.into() }.encode_to_vec())
    }

    fn snapshot(index: u64) -> (i64, Vec<u8>) {
        (SNAPSHOT, Snapshot { index }.encode_to_vec())
    }

    /// Writes a log with one entry with data.
    pub(in crate::backup) fn write_log(dir: &Path, node: u64, cluster: u64, (term, index): (u64, u64)) {
        let records = [(METADATA, Metadata { node, cluster }.encode_to_vec()), entry(term, index, "data")];
        std::fs::create_dir_all(dir).expect("a directory");
        std::fs::write(dir.join("0-0.wal"), segment(&mut 0, &records)).expect("a file");
    }

    fn read_segments(applied: u64, segments: &[Vec<(i64, Vec<u8>)>]) -> Log {
        let dir = tempfile::tempdir().expect("a directory");
        let mut checksum = 0;
        for (at, records) in segments.iter().enumerate() {
            let head = (METADATA, Metadata { node: 7, cluster: 9 }.encode_to_vec());
            let records = [vec![(CHECKSUM, Vec::new()), head], records.clone()].concat();
            let mut bytes = segment(&mut checksum, &records);
            // Preallocated space.
            bytes.resize(bytes.len() + 100, 0);
            std::fs::write(dir.path().join(format!("{at:016x}-0.wal")), bytes).expect("a file");
        }
        std::fs::write(dir.path().join("0.tmp"), "not a segment").expect("a file");
        read(dir.path(), applied).expect("a log")
    }

    #[test]
    fn position_is_the_last_applied_entry_with_data() {
        let entries = vec![entry(1, 1, "a"), entry(2, 2, ""), entry(2, 3, "b")];
        let log =
            |last_applied, missing| Log { node: 7, cluster: 9, last_applied, missing, had_leader: true };
        let later = vec![entry(3, 4, "")];
        let segments = [entries, later];
        assert_eq!(read_segments(4, &segments), log(Some((2, 3)), 0));
        assert_eq!(read_segments(3, &segments), log(Some((2, 3)), 0));
        assert_eq!(read_segments(2, &segments), log(Some((1, 1)), 1), "the database lacks entry 3");
    }

    #[test]
    fn new_leader_replaces_entries() {
        let log =
            read_segments(1, &[vec![entry(1, 1, "a"), entry(1, 2, "b"), entry(1, 3, "c"), entry(2, 2, "")]]);
        assert_eq!((log.last_applied, log.missing), (Some((1, 1)), 0));
    }

    #[test]
    fn copied_state_has_a_position_only_after_another_write() {
        let mut records = vec![entry(1, 1, "a"), snapshot(1), snapshot(50)];
        assert_eq!(read_segments(50, &[records.clone()]).last_applied, None);
        records.push(entry(4, 51, "b"));
        assert_eq!(read_segments(51, &[records]).last_applied, Some((4, 51)));
    }

    #[test]
    fn damage_is_an_error_except_at_the_end() {
        let records = [(METADATA, Metadata { node: 7, cluster: 9 }.encode_to_vec()), entry(1, 1, "abc")];
        let mut bytes = segment(&mut 0, &records);
        // Changes a byte before the padding, which has at most 7 bytes.
        let at = bytes.len() - 9;
        bytes[at] ^= 1;
        let mut reader = LogReader::default();
        reader.segment(&bytes[..], true).expect("an unfinished record");
        assert!(reader.entries.is_empty() && reader.node == 7);
        LogReader::default().segment(&bytes[..], false).expect_err("a damaged record");
        for cut in 0..bytes.len() {
            LogReader::default().segment(&bytes[..cut], true).expect("an unfinished record");
        }
    }
}
