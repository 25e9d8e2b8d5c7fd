//! When the output of a process arrived. The log stays as the process wrote it, so `NAME.log.times` beside it has the times:
//! a line `OFFSET MICROSECONDS` says that the log from this byte on arrived so long after 1970.

use checker::sort::SharedSort;
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Output that follows within this time gets no time of its own.
const RESOLUTION: Duration = Duration::from_millis(1);

#[derive(Debug)]
pub struct TimedLog {
    log: File,
    times: File,
    noted: Duration,
}

fn times_path(log: &Path) -> PathBuf {
    let mut name = log.as_os_str().to_owned();
    name.push(".times");
    name.into()
}

impl TimedLog {
    /// Opens a log to append to it. Several writers may do that at once.
    pub fn open(path: &Path) -> io::Result<TimedLog> {
        let open = |path: &Path| File::options().create(true).append(true).open(path);
        Ok(TimedLog { log: open(path)?, times: open(&times_path(path))?, noted: Duration::ZERO })
    }

    pub fn size(&self) -> io::Result<u64> {
        Ok(self.log.metadata()?.len())
    }

    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.log.write_all(bytes)?;
        if now.abs_diff(self.noted) < RESOLUTION {
            return Ok(());
        }
        self.noted = now;
        let offset = self.log.stream_position()?.saturating_sub(bytes.len() as u64);
        self.times.write_all(format!("{offset} {}\n", now.as_micros()).as_bytes())
    }
}

/// Offsets of a node's log in ascending order, each with the time after 1970 at which the bytes from there on arrived. Empty if
/// the log has no times.
pub fn log_arrivals(log: &Path) -> Vec<(u64, Duration)> {
    let text = fs::read_to_string(times_path(log)).unwrap_or_default();
    let parse = |line: &str| {
        let (offset, us) = line.strip_suffix('\n')?.split_once(' ')?;
        Some((offset.parse().ok()?, Duration::from_micros(us.parse().ok()?)))
    };
    let mut arrivals: Vec<_> = text.split_inclusive('\n').filter_map(parse).collect();
    arrivals.shared_sort();
    arrivals
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writers_of_one_log_note_their_own_offsets() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("n1.log");
        let mut writers = [TimedLog::open(&path).unwrap(), TimedLog::open(&path).unwrap()];
        writers[0].append(b"one\n").unwrap();
        writers[1].append(b"two\n").unwrap();
        writers[0].times.write_all(b"8 17").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "one\ntwo\n");
        assert_eq!(Vec::from_iter(log_arrivals(&path).iter().map(|(offset, _)| *offset)), [0, 4]);
    }
}
