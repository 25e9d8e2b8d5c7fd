//! The record of a run's system calls. Two runs are the same execution only if their traces are equal.

use crate::Host;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::path::Path;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    pub time_ns: u64,
    pub host: Host,
    /// Ids have at most 22 bits. Source: proc(5), `pid_max`.
    pub thread: u32,
    /// The number of the system call, below 1,024.
    pub call: u32,
}

impl Event {
    fn words(self) -> [u64; 2] {
        [self.time_ns, u64::from(self.host.to_bits()) << 32 | u64::from(self.thread << 10 | self.call)]
    }

    fn read(file: &mut BufReader<File>) -> io::Result<Option<Event>> {
        if file.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let mut words = [[0; 8]; 2];
        file.read_exact(words.as_flattened_mut())?;
        let [time_ns, rest] = words.map(u64::from_le_bytes);
        let host = Host::from_bits((rest >> 32) as u32);
        Ok(Some(Event { time_ns, host, thread: rest as u32 >> 10, call: rest as u32 % 1024 }))
    }
}

pub(crate) struct Trace {
    file: BufWriter<File>,
    pub calls: u64,
    pub hash: u64,
}

impl Trace {
    pub(crate) fn create(path: &Path) -> io::Result<Trace> {
        Ok(Trace { file: BufWriter::with_capacity(1 << 16, File::create(path)?), calls: 0, hash: 1 })
    }

    pub(crate) fn append(&mut self, event: Event) -> io::Result<()> {
        self.calls += 1;
        for word in event.words() {
            // Source of the factor: Steele et al., SplitMix64.
            self.hash = (self.hash ^ word).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            self.hash ^= self.hash >> 29;
        }
        self.file.write_all(event.words().map(u64::to_le_bytes).as_flattened())
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// The first events in which two traces differ, with `None` for a trace that has ended.
///
/// # Errors
/// If a file cannot be read, or ends within an event.
pub fn first_difference(first: &Path, second: &Path) -> io::Result<Option<[Option<Event>; 2]>> {
    let mut first = BufReader::new(File::open(first)?);
    let mut second = BufReader::new(File::open(second)?);
    loop {
        match [Event::read(&mut first)?, Event::read(&mut second)?] {
            [None, None] => return Ok(None),
            [one, other] if one == other => {}
            events => return Ok(Some(events)),
        }
    }
}
