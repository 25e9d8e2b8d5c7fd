//! Writes a trace, through a bounded queue to a thread that owns the file.

use super::{Reader, format};
use crate::disk::private;
use crate::replica::Recorder;
use bytes::Bytes;
use raft::ready::Ready;
use raft::{Config, Durable, Input};
use std::io::Write as _;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::{fs, io, thread};

/// Maximum number of pieces in the queue. A piece holds the records of one turn, or this many bytes.
const PIECES_MAX: usize = 4096;
const PIECE_BYTES: usize = 64 << 10;

/// Writes the trace of one member. It never waits for the disk: records that the disk cannot take in time are dropped
/// and counted.
#[derive(Debug)]
pub struct Writer {
    pieces: SyncSender<Vec<u8>>,
    piece: Vec<u8>,
    records: u64,
    /// Number of records dropped since the last one that was written.
    lost: u64,
}

impl Writer {
    /// Creates the trace at `path` or continues it, and writes the start of a Raft node.
    ///
    /// # Errors
    /// An error of the operating system; [`io::ErrorKind::InvalidData`] if the file exists and is not a trace.
    pub fn open(path: &Path, config: &Config, durable: &Durable) -> io::Result<Writer> {
        let mut piece = Vec::new();
        let mut file = private::options().create(true).append(true).open(path)?;
        match fs::read(path)? {
            old if old.is_empty() => format::put_header(&mut piece),
            old => file.set_len(valid_length(Bytes::from(old))? as u64)?,
        }
        private::tighten_file(&file, path);
        format::put_start(&mut piece, config, durable);
        file.write_all(&piece)?;
        let (pieces, queue) = sync_channel(PIECES_MAX);
        thread::Builder::new().name("trace".into()).spawn(move || write(file, &queue))?;
        Ok(Writer { pieces, piece: Vec::new(), records: 0, lost: 0 })
    }

    fn send_piece(&mut self) {
        let piece = std::mem::take(&mut self.piece);
        let records = std::mem::take(&mut self.records);
        match self.pieces.try_send(piece) {
            Ok(()) => self.lost = 0,
            Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => self.lost += records,
        }
        if self.lost > 0 {
            format::put_gap(&mut self.piece, self.lost);
        }
    }
}

/// The length of the valid part of an existing trace. An incomplete record at its end is removed, or later records
/// could not be read.
fn valid_length(bytes: Bytes) -> io::Result<usize> {
    let foreign = |error: super::TraceError| io::Error::new(io::ErrorKind::InvalidData, error.to_string());
    let mut reader = Reader::new(bytes).map_err(foreign)?;
    loop {
        let before = reader.offset();
        if reader.record().map_err(foreign)?.is_none() {
            return Ok(before);
        }
    }
}

impl Recorder for Writer {
    fn input(&mut self, input: &Input) {
        format::put_input(&mut self.piece, input);
        self.records += 1;
        if self.piece.len() >= PIECE_BYTES {
            self.send_piece();
        }
    }

    fn turn(&mut self, ready: &Ready) {
        format::put_turn(&mut self.piece, ready);
        self.records += 1;
        self.send_piece();
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.send_piece();
    }
}

/// The writer thread: writes all pieces in order, until the member stops or the file fails.
fn write(mut file: fs::File, queue: &Receiver<Vec<u8>>) {
    for piece in queue {
        if let Err(error) = file.write_all(&piece) {
            tracing::error!(%error, "the trace cannot be written any more");
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Record, TraceError, digest};
    use super::*;
    use raft::{Membership, NodeId, Raft};

    /// Runs a traced single-node cluster that elects itself and takes two commands. Returns the digests of its turns.
    fn traced(path: &Path) -> Vec<u64> {
        let config = Config::new(NodeId(1), 7);
        let durable = Durable::bootstrap(Membership::of_voters([NodeId(1)]));
        let mut writer = Writer::open(path, &config, &durable).expect("a new file");
        let mut raft = Raft::new(config, durable).expect("a valid start");
        let mut digests = Vec::new();
        let inputs = [Input::Campaign, Input::Tick, Input::Propose(Bytes::from_static(b"a"))];
        for input in inputs {
            writer.input(&input);
            raft.step(input).expect("it is taken");
            let ready = raft.ready();
            writer.turn(&ready);
            digests.push(digest(&ready));
            let persisted = Input::Persisted(ready.mark());
            writer.input(&persisted);
            raft.step(persisted).expect("its own mark");
        }
        digests
    }

    fn records(bytes: &[u8]) -> Result<Vec<Record>, TraceError> {
        let mut reader = Reader::new(Bytes::copy_from_slice(bytes))?;
        let mut records = Vec::new();
        while let Some(record) = reader.record()? {
            records.push(record);
        }
        Ok(records)
    }

    /// Waits until the file contains this many turns, because its thread writes it in the background.
    fn written(path: &Path, turns: usize) -> Vec<u8> {
        loop {
            let bytes = fs::read(path).expect("it is there");
            let records = records(&bytes).expect("what is there is whole");
            let starts = records.iter().filter(|record| matches!(record, Record::Start(_))).count();
            let inputs = records.iter().filter(|record| matches!(record, Record::Persisted(_))).count();
            if starts > 0 && inputs >= turns {
                return bytes;
            }
            thread::yield_now();
        }
    }

    #[test]
    fn trace_survives_a_restart() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("trace");
        let first = traced(&path);
        written(&path, 3);
        let second = traced(&path);
        let bytes = written(&path, 6);
        let records = records(&bytes).expect("whole");
        let digests: Vec<u64> = records
            .iter()
            .filter_map(|record| if let Record::Turn { digest, .. } = record { Some(*digest) } else { None })
            .collect();
        assert_eq!(digests, [first, second].concat());
        assert!(records.contains(&Record::Input(Input::Propose(Bytes::from_static(b"a")))));
        assert_eq!(records.iter().filter(|record| matches!(record, Record::Start(_))).count(), 2);
    }

    #[test]
    fn trace_reports_damage_and_accepts_a_torn_end() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("trace");
        traced(&path);
        let bytes = written(&path, 3);
        let all = records(&bytes).expect("whole");
        let fewer = records(&bytes[..bytes.len() - 1]).expect("a torn end");
        assert_eq!(fewer.len(), all.len() - 1);
        let mut flipped = bytes.clone();
        flipped[40] ^= 1;
        assert_eq!(records(&flipped), Err(TraceError::Checksum { offset: 16 }));
        let mut foreign = bytes.clone();
        foreign[0] = b'X';
        assert_eq!(records(&foreign), Err(TraceError::Foreign));
        let mut newer = bytes.clone();
        newer[8] = 9;
        assert_eq!(records(&newer), Err(TraceError::Format(9)));
        let mut endless = bytes;
        endless[16..20].fill(0xff);
        assert_eq!(records(&endless), Err(TraceError::Length { offset: 16 }));
    }
}
