//! When the output of a process arrived. The log stays as the process wrote it, but for secrets. So `NAME.log.times` beside it has the times:
//! a line `OFFSET MICROSECONDS` says that the log from this byte on arrived so long after 1970.

use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Output that follows within this time gets no time of its own.
const RESOLUTION: Duration = Duration::from_millis(1);
/// So much of an unfinished line is kept, since the next output may complete a secret in it.
const UNFINISHED_BYTES_MAX: usize = 1024;

#[derive(Debug)]
pub struct TimedLog {
    path: PathBuf,
    log: File,
    times: File,
    noted: Duration,
    /// The end of the last line as it has arrived, if it has no line break yet.
    unfinished: Vec<u8>,
    /// The offset of each of those bytes. Another writer may have come between them.
    offsets: Vec<u64>,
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
        Ok(TimedLog {
            path: path.to_owned(),
            log: open(path)?,
            times: open(&times_path(path))?,
            noted: Duration::ZERO,
            unfinished: Vec::new(),
            offsets: Vec::new(),
        })
    }

    pub fn size(&self) -> io::Result<u64> {
        Ok(self.log.metadata()?.len())
    }

    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.write_masked(bytes)?;
        if now.abs_diff(self.noted) < RESOLUTION {
            return Ok(());
        }
        self.noted = now;
        let offset = self.log.stream_position()?.saturating_sub(bytes.len() as u64);
        self.times.write_all(format!("{offset} {}\n", now.as_micros()).as_bytes())
    }

    /// The folder of a run may be passed on at any moment, so a secret never reaches the file whole.
    fn write_masked(&mut self, bytes: &[u8]) -> io::Result<()> {
        let earlier = std::mem::take(&mut self.offsets);
        let text = [&std::mem::take(&mut self.unfinished)[..], bytes].concat();
        let lines_end = text.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let has_new_secret = secrets::learn_exports(&String::from_utf8_lossy(&text[..lines_end]));
        let mut masked = text.clone();
        secrets::mask_text(&mut masked);
        let (before, new) = masked.split_at(earlier.len());
        if !text.starts_with(before) {
            // A file that is open for appending takes no offset.
            let log = File::options().write(true).open(&self.path)?;
            for at in (0..before.len()).filter(|at| before[*at] != text[*at]) {
                log.write_all_at(&before[at..=at], earlier[at])?;
            }
        }
        self.log.write_all(new)?;
        if has_new_secret && let Some(folder) = self.path.parent().filter(|folder| folder.ends_with("nodes"))
        {
            secrets::seal(folder);
        }
        let kept = lines_end.max(text.len().saturating_sub(UNFINISHED_BYTES_MAX));
        if kept < text.len() {
            let start = self.log.stream_position()?.saturating_sub(new.len() as u64);
            let offset =
                |at: usize| earlier.get(at).copied().unwrap_or_else(|| start + (at - earlier.len()) as u64);
            self.offsets = (kept..text.len()).map(offset).collect();
            self.unfinished = text[kept..].to_vec();
        }
        Ok(())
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
    arrivals.sort();
    arrivals
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_is_masked_however_the_output_is_split() {
        secrets::learn_variable("PASSWORD", "Zq81xLm4");
        let folder = tempfile::tempdir().unwrap();
        let text = b"a\nb Zq81xLm4 c\n";
        for size in 1..=text.len() {
            let path = folder.path().join(size.to_string());
            let mut log = TimedLog::open(&path).unwrap();
            text.chunks(size).for_each(|piece| log.append(piece).unwrap());
            assert_eq!(fs::read_to_string(path).unwrap(), "a\nb ******** c\n", "pieces of {size}");
        }
    }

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
