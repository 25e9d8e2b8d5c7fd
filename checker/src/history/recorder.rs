//! Writes histories.
//!
//! A [`Recorder`] writes one event per line to `history.jsonl`. All lines go through one buffer, which is flushed to
//! the operating system at least every [`FLUSH_EVERY`], at the start of each phase, and when the recorder is dropped.
//! So if the harness crashes, the file is complete up to the last flush: at most the last 100 ms are missing, and one
//! line may be incomplete. Only a crash of the machine can lose more, because the file is not synced to disk. The
//! meaning of the events is defined in [`crate::history`].

use super::event::{Event, Header, HeaderLine, What};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError, Sender, SyncSender};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Maximum time that a line stays in the recorder's buffer.
pub(crate) const FLUSH_EVERY: Duration = Duration::from_millis(100);

/// Name of the observation that records, during the load, which leader a member knows. Its value has `leader` (a name,
/// null if the member knows no leader) and `term`, or `error` if the member did not respond.
pub const ROLE: &str = "role";

static MASK: OnceLock<fn(&mut [u8])> = OnceLock::new();

/// Has every recorder of this process pass its lines through `mask`, which overwrites secrets. Only the first call counts.
pub fn mask_with(mask: fn(&mut [u8])) {
    MASK.get_or_init(|| mask);
}

/// `line` is a buffer.
fn write_line(out: &mut impl Write, line: &mut Vec<u8>, value: &impl serde::Serialize) -> io::Result<()> {
    line.clear();
    serde_json::to_writer(&mut *line, value)?;
    if let Some(mask) = MASK.get() {
        mask(line);
    }
    line.push(b'\n');
    out.write_all(line)
}

/// A destination for events that concern a whole run, such as faults.
pub trait Record: Send + Sync {
    /// Writes one event.
    ///
    /// # Errors
    /// Any I/O error. The history is incomplete from then on.
    fn record(&self, what: What) -> io::Result<()>;
}

/// Writes one history. It can be shared between threads: events get their number and time under one lock, so neither
/// ever decreases.
pub struct Recorder {
    inner: Arc<Mutex<Inner>>,
    path: PathBuf,
    start: Instant,
    flusher: Option<(Sender<()>, JoinHandle<()>)>,
}

struct Inner {
    out: BufWriter<File>,
    line: Vec<u8>,
    next: u64,
    /// Receives a copy of every event as it is written.
    tap: Option<SyncSender<Event>>,
    /// The first error of the background flusher, returned to the next caller.
    failed: Option<io::Error>,
}

impl Recorder {
    /// Creates the file with the header as its first line. Time starts now.
    ///
    /// # Errors
    /// If the file exists or cannot be written.
    pub fn create(path: &Path, header: &Header) -> io::Result<Recorder> {
        Recorder::create_at(path, header, Instant::now())
    }

    /// Like [`Recorder::create`], but time starts at `start`, so that several histories of one run share a clock.
    ///
    /// # Errors
    /// If the file exists or cannot be written.
    pub fn create_at(path: &Path, header: &Header, start: Instant) -> io::Result<Recorder> {
        Recorder::create_with_level(path, header, start, None)
    }

    /// Like [`Recorder::create_at`], and notes the consistency level against which transactions are to be checked.
    ///
    /// # Errors
    /// If the file exists or cannot be written.
    pub fn create_with_level(
        path: &Path,
        header: &Header,
        start: Instant,
        level: Option<&str>,
    ) -> io::Result<Recorder> {
        let line = HeaderLine { header: header.clone(), level: level.map(str::to_owned) };
        let mut out = BufWriter::with_capacity(1 << 16, File::create_new(path)?);
        write_line(&mut out, &mut Vec::new(), &line)?;
        out.flush()?;
        let inner = Arc::new(Mutex::new(Inner { out, line: Vec::new(), next: 0, tap: None, failed: None }));
        let flusher = spawn_flusher(Arc::clone(&inner))?;
        Ok(Recorder { inner, path: path.to_path_buf(), start, flusher: Some(flusher) })
    }

    /// Writes one event and returns its number.
    ///
    /// # Errors
    /// If this write or an earlier flush in the background failed. The history is then incomplete.
    pub fn append(&self, what: What) -> io::Result<u64> {
        let phase = matches!(what, What::Phase { .. });
        let mut inner = lock(&self.inner);
        if let Some(error) = inner.failed.take() {
            return Err(error);
        }
        let event = Event { i: inner.next, t: self.now_ns(), what };
        let Inner { out, line, .. } = &mut *inner;
        write_line(out, line, &event)?;
        inner.next += 1;
        if phase {
            inner.out.flush()?;
        }
        let i = event.i;
        // The load must not wait for the listener: if its channel is full or closed, it gets no further events.
        if inner.tap.as_ref().is_some_and(|tap| tap.try_send(event).is_err()) {
            inner.tap = None;
        }
        Ok(i)
    }

    /// Sends a copy of every event to `events` from now on. If the channel is full or closed, sending stops for good;
    /// [`Recorder::untap`] reports this.
    pub fn tap(&self, events: SyncSender<Event>) {
        lock(&self.inner).tap = Some(events);
    }

    /// Stops sending copies of events. Returns whether all events were sent.
    pub fn untap(&self) -> bool {
        lock(&self.inner).tap.take().is_some()
    }

    /// Flushes the buffer to the operating system.
    ///
    /// # Errors
    /// Any I/O error.
    pub fn flush(&self) -> io::Result<()> {
        let mut inner = lock(&self.inner);
        if let Some(error) = inner.failed.take() {
            return Err(error);
        }
        inner.out.flush()
    }

    /// Returns the nanoseconds since the start of the run: the `t` of an event written now.
    pub fn now_ns(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).expect("the run is shorter than 584 years")
    }

    /// Returns the path of the file.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Record for Recorder {
    fn record(&self, what: What) -> io::Result<()> {
        self.append(what).map(drop)
    }
}

/// Several histories at once: an event that concerns the cluster is written to every history recorded on it.
impl Record for [Arc<Recorder>] {
    fn record(&self, what: What) -> io::Result<()> {
        self.iter().try_for_each(|recorder| recorder.record(what.clone()))
    }
}

impl Record for Vec<Arc<Recorder>> {
    fn record(&self, what: What) -> io::Result<()> {
        self.as_slice().record(what)
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.flusher.take() {
            drop(stop);
            // A panic of the flusher needs no further report; the flush below still runs.
            let _ = thread.join();
        }
        if let Err(error) = lock(&self.inner).out.flush() {
            tracing::error!(path = %self.path.display(), %error, "the end of a history is lost");
        }
    }
}

fn spawn_flusher(inner: Arc<Mutex<Inner>>) -> io::Result<(Sender<()>, JoinHandle<()>)> {
    let (stop, stopped) = mpsc::channel();
    let thread = std::thread::Builder::new().name("recorder".into()).spawn(move || {
        while stopped.recv_timeout(FLUSH_EVERY) == Err(RecvTimeoutError::Timeout) {
            let mut inner = lock(&inner);
            if let Err(error) = inner.out.flush() {
                inner.failed.get_or_insert(error);
            }
        }
    })?;
    Ok((stop, thread))
}

/// Locks the state even after a panic of another writer. Such a panic leaves at most one incomplete line, which a
/// reader reports; the rest of the history is still useful.
fn lock(inner: &Mutex<Inner>) -> MutexGuard<'_, Inner> {
    inner.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn header() -> Header {
        Header { seed: 7, faults: vec!["kill".into()], nodes: 3, ..Header::new("register", "assay") }
    }

    fn invoke(p: u64) -> What {
        What::Invoke {
            p,
            node: Some("n1".into()),
            f: "read".into(),
            key: Some("k1".into()),
            value: Value::Null.into(),
        }
    }

    fn events(text: &str) -> Vec<Event> {
        text.lines().skip(1).map(|line| serde_json::from_str(line).expect(line)).collect()
    }

    #[test]
    fn concurrent_writers_keep_numbers_and_times_in_order() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let recorder = Recorder::create(&path, &header()).unwrap();
        std::thread::scope(|scope| {
            for p in 0..8 {
                let recorder = &recorder;
                scope.spawn(move || {
                    for _ in 0..200 {
                        recorder.append(invoke(p)).unwrap();
                    }
                });
            }
        });
        drop(recorder);
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(serde_json::from_str::<Header>(text.lines().next().unwrap()).unwrap(), header());
        let events = events(&text);
        assert_eq!(events.len(), 1600);
        for (n, pair) in events.windows(2).enumerate() {
            assert_eq!(pair[1].i, pair[0].i + 1, "after event {n}");
            assert!(pair[1].t >= pair[0].t, "time goes back after event {n}: {pair:?}");
        }
    }

    /// If the harness is killed, no destructor runs, so the background flush must write the events.
    #[test]
    fn lines_reach_the_file_without_a_drop() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let recorder = std::mem::ManuallyDrop::new(Recorder::create(&path, &header()).unwrap());
        recorder.append(invoke(3)).unwrap();
        let written = (0..2000).find(|_| {
            std::thread::sleep(Duration::from_millis(5));
            events(&std::fs::read_to_string(&path).unwrap()).len() == 1
        });
        assert!(written.is_some(), "the line stayed in the buffer for 10 s");
    }

    #[test]
    fn untap_reports_missed_events() {
        let dir = tempfile::tempdir().unwrap();
        let recorder = Recorder::create(&dir.path().join("history.jsonl"), &header()).unwrap();
        let (tap, events) = mpsc::sync_channel(2);
        recorder.tap(tap);
        recorder.append(invoke(1)).unwrap();
        recorder.append(invoke(2)).unwrap();
        assert_eq!(events.try_iter().map(|event| event.i).collect::<Vec<_>>(), [0, 1]);
        assert!(recorder.untap(), "all were told of");
        let (tap, events) = mpsc::sync_channel(1);
        recorder.tap(tap);
        recorder.append(invoke(1)).unwrap();
        recorder.append(invoke(2)).unwrap();
        recorder.append(invoke(3)).unwrap();
        assert_eq!(events.iter().map(|event| event.i).collect::<Vec<_>>(), [2]);
        assert!(!recorder.untap(), "it could not follow");
    }

    #[test]
    fn phase_is_flushed_immediately() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let recorder = std::mem::ManuallyDrop::new(Recorder::create(&path, &header()).unwrap());
        recorder.append(invoke(3)).unwrap();
        recorder.append(What::Phase { f: "heal".into() }).unwrap();
        assert_eq!(events(&std::fs::read_to_string(&path).unwrap()).len(), 2);
    }

    #[test]
    fn a_history_is_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        drop(Recorder::create(&path, &header()).unwrap());
        let error = Recorder::create(&path, &header()).err().expect("the file exists");
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
    }

    #[test]
    fn cluster_events_go_to_every_history() {
        let dir = tempfile::tempdir().unwrap();
        let start = Instant::now();
        let create =
            |name: &str| Arc::new(Recorder::create_at(&dir.path().join(name), &header(), start).unwrap());
        let all = vec![create("a"), create("b")];
        all.record(What::NemesisStart {
            f: "kill".into(),
            fault: 1,
            value: json!(["n1"]),
            proof: Value::Null,
        })
        .unwrap();
        drop(all);
        for name in ["a", "b"] {
            let text = std::fs::read_to_string(dir.path().join(name)).unwrap();
            assert!(matches!(&events(&text)[0].what, What::NemesisStart { fault: 1, .. }), "{text}");
        }
    }
}
