//! Measures the speed of the machine during a run.
//!
//! Other programs that use the CPU or the disk slow down the store. So each run times a fixed piece of work that
//! resembles a write, but does not use the store: a message to another thread and back, some computation, and a flushed
//! write to the run's disk. Comparisons of runs use it to tell a slow machine from a slow store.

use crate::machine_load;
use parking_lot::Mutex;
use std::fs::{self, File};
use std::hint::black_box;
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Time between two measurements, long enough not to affect the store.
const PAUSE: Duration = Duration::from_millis(100);
/// Steps of the computation, which take some tenths of a millisecond.
const STEPS: u64 = 200_000;
/// Size of the write, in bytes.
const WRITE_BYTES: usize = 512;
/// Minimum number of measurements for a result.
const MEASUREMENTS_MIN: usize = 10;

/// The time of the work, and the number of runnable threads on the machine after it.
type Sample = (Duration, usize);

/// The medians of all samples.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Speed {
    pub(super) work_ms: f64,
    pub(super) runnable_threads: usize,
}

pub(super) struct SpeedProbe {
    stop: Sender<()>,
    measured: Arc<Mutex<Vec<Sample>>>,
    thread: JoinHandle<io::Result<()>>,
}

impl SpeedProbe {
    /// Starts measuring with a file in `dir`, which is removed at the end.
    pub(super) fn start(dir: &Path) -> SpeedProbe {
        SpeedProbe::every(PAUSE, dir)
    }

    fn every(pause: Duration, dir: &Path) -> SpeedProbe {
        let (stop, stopped) = mpsc::channel();
        let measured = Arc::new(Mutex::new(Vec::new()));
        let (path, all) = (dir.join(".yardstick"), Arc::clone(&measured));
        let thread = thread::spawn(move || {
            let outcome = measure(&path, pause, &stopped, &all);
            let _ = fs::remove_file(&path);
            outcome
        });
        SpeedProbe { stop, measured, thread }
    }

    /// `None` if there were too few samples.
    pub(super) fn stop(self) -> Option<Speed> {
        drop(self.stop);
        // A write error only ends the measurements early.
        let _ = self.thread.join();
        let mut all = std::mem::take(&mut *self.measured.lock());
        all.sort();
        let mut threads: Vec<usize> = all.iter().map(|(_, threads)| *threads).collect();
        threads.sort();
        let middle = all.len() / 2;
        (all.len() >= MEASUREMENTS_MIN)
            .then(|| Speed { work_ms: all[middle].0.as_secs_f64() * 1e3, runnable_threads: threads[middle] })
    }
}

fn measure(path: &Path, pause: Duration, stopped: &Receiver<()>, all: &Mutex<Vec<Sample>>) -> io::Result<()> {
    let file = File::create(path)?;
    let (mut near, mut far) = UnixStream::pair()?;
    let echo = thread::spawn(move || {
        let mut byte = [0];
        while far.read_exact(&mut byte).is_ok() && far.write_all(&byte).is_ok() {}
    });
    while stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
        let start = Instant::now();
        near.write_all(&[0])?;
        near.read_exact(&mut [0])?;
        black_box((0..STEPS).fold(0, |sum: u64, step| sum.rotate_left(5) ^ black_box(step)));
        file.write_all_at(&[0; WRITE_BYTES], 0)?;
        file.sync_data()?;
        let sample = (start.elapsed(), machine_load::runnable_threads().unwrap_or(0));
        all.lock().push(sample);
    }
    drop(near);
    let _ = echo.join();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn speed_probe_gives_a_time_and_removes_its_file() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(SpeedProbe::start(dir.path()).stop(), None, "too few measurements");
        let speed_probe = SpeedProbe::every(Duration::ZERO, dir.path());
        while speed_probe.measured.lock().len() < MEASUREMENTS_MIN {
            thread::yield_now();
        }
        assert!(speed_probe.stop().is_some_and(|speed| speed.work_ms > 0.0));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
