//! Records the operations on some keys of a load as a history for the checkers, in the same format as `assay run`.
//!
//! Every write to such a key has a unique number in its value, so every read shows which write it found. The history
//! has the format of the workload `register`. Only puts and reads of single keys are recorded.

use super::http2::{Answer, Failure};
use super::part::Part;
use super::source::Token;
use checker::history::event::{OpError, ProcessId, What};
use checker::history::late;
use checker::history::recorder::Recorder;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The recorder of a load's history, shared by all workers.
pub struct Trace {
    recorder: Arc<Recorder>,
    /// Keys with lower numbers than this are recorded.
    keys: u64,
    pub(super) part: Part,
    /// Whether the store has revisions, as etcd does.
    has_revisions: bool,
    process: AtomicU64,
    value: AtomicU64,
    /// The error that made the history incomplete.
    failed: Mutex<Option<io::Error>>,
}

impl std::fmt::Debug for Trace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Trace").field("keys", &self.keys).finish_non_exhaustive()
    }
}

/// A recorded call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Act {
    Read {
        /// Whether a stale result is allowed.
        serializable: bool,
    },
    /// Writes the value with this number.
    Write(u64),
}

impl Act {
    fn f(self) -> &'static str {
        match self {
            Act::Read { .. } => "read",
            Act::Write(_) => "write",
        }
    }

    fn value(self) -> Value {
        match self {
            Act::Read { serializable: false } => Value::Null,
            Act::Read { serializable: true } => json!({ "serializable": true }),
            Act::Write(value) => json!(value),
        }
    }
}

impl Trace {
    /// Records the keys with numbers below `keys`.
    pub fn new(recorder: Arc<Recorder>, keys: u64) -> Trace {
        let (process, value) = (AtomicU64::new(0), AtomicU64::new(1));
        let part = Part { checked_keys: keys, ..Part::WHOLE };
        Trace { recorder, keys, part, has_revisions: true, process, value, failed: Mutex::new(None) }
    }

    /// Records the checked keys of one part of a load.
    pub fn of_part(recorder: Arc<Recorder>, part: Part) -> Trace {
        Trace { part, ..Trace::new(recorder, part.checked_keys) }
    }

    /// Like [`Trace::new`], for a store behind adapters, whose answers have no revisions.
    pub fn without_revisions(recorder: Arc<Recorder>, keys: u64) -> Trace {
        Trace { has_revisions: false, ..Trace::new(recorder, keys) }
    }

    /// Number of recorded keys.
    pub fn keys(&self) -> u64 {
        self.keys
    }

    /// A new process number.
    pub fn process(&self) -> ProcessId {
        self.process.fetch_add(1, Ordering::Relaxed)
    }

    /// A new value number.
    pub fn value(&self) -> u64 {
        self.value.fetch_add(1, Ordering::Relaxed)
    }

    /// The error that made the history incomplete, if any.
    pub fn failure(&self) -> Option<io::Error> {
        self.failed.lock().take()
    }

    /// Records the invocation of a call.
    pub(crate) fn invoke(&self, p: ProcessId, node: &str, key: &str, act: Act) {
        self.begin(p, node, key, act);
    }

    /// The same. Returns the `i` of the event, unless the history cannot be written.
    fn begin(&self, p: ProcessId, node: &str, key: &str, act: Act) -> Option<u64> {
        let node = Some(node.to_owned());
        let key = Some(key.to_owned());
        self.append(What::Invoke { p, node, f: act.f().to_owned(), key, value: act.value().into() })
    }

    /// Records the outcome of a call. Returns true if the outcome is known, so that the process may be reused.
    pub(crate) fn complete(
        &self,
        p: ProcessId,
        key: &str,
        act: Act,
        outcome: &Result<Answer, Failure>,
    ) -> bool {
        let what = self.completion(p, key, act, outcome);
        let certain = !matches!(what, What::Info { .. });
        self.append(what);
        certain
    }

    fn completion(&self, p: ProcessId, key: &str, act: Act, outcome: &Result<Answer, Failure>) -> What {
        let (f, key) = (act.f().to_owned(), Some(key.to_owned()));
        match outcome {
            Ok(answer) => {
                let value = match act {
                    Act::Write(_) => Value::Null,
                    Act::Read { .. } if answer.mod_revision == 0 => Value::Null,
                    Act::Read { .. } if !self.has_revisions => json!(answer.tag),
                    Act::Read { .. } => json!({ "value": answer.tag, "mod_revision": answer.mod_revision }),
                };
                let rev = self.has_revisions.then_some(answer.revision);
                What::Ok { p, f, key, value: value.into(), rev }
            }
            Err(failure) => {
                let error = OpError { kind: failure.kind(), text: String::new() };
                // A failed read had no effect, whatever the error was.
                if matches!(act, Act::Read { .. }) || failure.is_without_effect() {
                    What::Fail { p, f, key, error }
                } else {
                    What::Info { p, f, key, error }
                }
            }
        }
    }

    fn append(&self, what: What) -> Option<u64> {
        let keep = |error| _ = self.failed.lock().get_or_insert(error);
        self.recorder.append(what).map_err(keep).ok()
    }
}

/// A recorded call without its completion.
#[derive(Clone, Debug)]
pub(super) struct Open {
    /// The `i` of its invocation.
    invocation: Option<u64>,
    process: ProcessId,
    line: usize,
    key: String,
    act: Act,
}

/// One worker's part of a trace. Each process uses only one connection, and so only one member.
#[derive(Debug)]
pub(super) struct Tracer {
    trace: Arc<Trace>,
    /// Reusable processes of each connection.
    free_processes: Vec<Vec<ProcessId>>,
    open: Vec<Option<Open>>,
    free_slots: Vec<u32>,
}

impl Tracer {
    pub(super) fn new(trace: Arc<Trace>, lines: usize) -> Tracer {
        Tracer { trace, free_processes: vec![Vec::new(); lines], open: Vec::new(), free_slots: Vec::new() }
    }

    /// Whether calls on this key are recorded.
    pub(super) fn covers(&self, key: u64) -> bool {
        key < self.trace.keys
    }

    pub(super) fn value(&self) -> u64 {
        self.trace.value()
    }

    /// Records a call on a connection. Returns a number other than 0, which identifies the call when it ends.
    pub(super) fn invoke(&mut self, line: usize, node: &str, key: &[u8], act: Act) -> u32 {
        let process = self.free_processes[line].pop().unwrap_or_else(|| self.trace.process());
        let key = String::from_utf8_lossy(key).into_owned();
        let invocation = self.trace.begin(process, node, &key, act);
        let open = Some(Open { invocation, process, line, key, act });
        if let Some(at) = self.free_slots.pop() {
            self.open[at as usize] = open;
            return at + 1;
        }
        self.open.push(open);
        u32::try_from(self.open.len()).expect("fewer calls are under way than 2^32")
    }

    /// Records the end of a call, and returns the call. 0 stands for a call that is not recorded.
    pub(super) fn complete(&mut self, call: u32, outcome: &Result<Answer, Failure>) -> Option<Open> {
        let at = call.checked_sub(1)?;
        let open = self.open[at as usize].take()?;
        self.free_slots.push(at);
        if self.trace.complete(open.process, &open.key, open.act, outcome) {
            self.free_processes[open.line].push(open.process);
        }
        Some(open)
    }

    /// Records the answer to a call that has ended without one.
    pub(super) fn complete_late(&self, open: &Open, node: &str, outcome: &Result<Answer, Failure>) {
        let completion = self.trace.completion(open.process, &open.key, open.act, outcome);
        if let Some(event) = open.invocation.and_then(|at| late::observation(node, at, completion)) {
            self.trace.append(event);
        }
    }
}

pub(super) fn complete(tracer: &mut Option<Tracer>, token: &Token, outcome: &Result<Answer, Failure>) {
    if let Some(tracer) = tracer {
        tracer.complete(token.trace, outcome);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::History;
    use checker::history::event::Header;
    use std::assert_matches;

    fn traced(dir: &std::path::Path) -> (Arc<Trace>, std::path::PathBuf) {
        let path = dir.join("history.jsonl");
        let header = Header { nodes: 1, ..Header::new("register", "none") };
        (Arc::new(Trace::new(Arc::new(Recorder::create(&path, &header).unwrap()), 10)), path)
    }

    #[test]
    fn process_is_reused_only_after_a_known_outcome() {
        let dir = tempfile::tempdir().unwrap();
        let (trace, path) = traced(dir.path());
        let mut tracer = Tracer::new(trace, 2);
        let write = |tracer: &mut Tracer, line| {
            let value = tracer.value();
            tracer.invoke(line, "n1", b"k", Act::Write(value))
        };
        let first = write(&mut tracer, 0);
        tracer.complete(first, &Ok(Answer { revision: 5, ..Answer::default() }));
        let lost = write(&mut tracer, 0);
        tracer.complete(lost, &Err(Failure::Lost));
        let read = tracer.invoke(0, "n1", b"k", Act::Read { serializable: false });
        tracer.complete(read, &Ok(Answer { revision: 6, mod_revision: 6, tag: 2, ..Answer::default() }));
        let other = tracer.invoke(1, "n2", b"k", Act::Read { serializable: false });
        tracer.complete(other, &Err(Failure::Status(14)));
        tracer.complete(0, &Err(Failure::Lost));
        assert!(tracer.covers(9) && !tracer.covers(10));
        drop(tracer);
        let history = History::load(&path).unwrap();
        let processes: Vec<ProcessId> =
            history.operations().iter().map(|operation| operation.process).collect();
        // The first write's process is reused for the second. The second write's outcome is unknown, so its process
        // stays unused.
        assert_eq!(processes, [0, 0, 1, 2]);
        let options = checker::Options { ok_min: 1, shared_store: true, ..checker::Options::default() };
        let report = checker::check(&history, &options);
        assert!(report.problems.is_empty(), "{:?}", report.problems);
        assert!(report.results.iter().all(|result| result.verdict.anomalies().is_empty()));
    }

    #[test]
    fn stale_read_in_a_trace_is_an_anomaly() {
        let dir = tempfile::tempdir().unwrap();
        let (trace, path) = traced(dir.path());
        let mut tracer = Tracer::new(trace, 1);
        for revision in 1..=40 {
            let value = tracer.value();
            let call = tracer.invoke(0, "n1", b"k", Act::Write(value));
            tracer.complete(call, &Ok(Answer { revision, ..Answer::default() }));
        }
        let read = tracer.invoke(0, "n1", b"k", Act::Read { serializable: false });
        tracer.complete(read, &Ok(Answer { revision: 40, mod_revision: 3, tag: 3, ..Answer::default() }));
        drop(tracer);
        let options = checker::Options { shared_store: true, ..checker::Options::default() };
        let report = checker::check(&History::load(&path).unwrap(), &options);
        assert_matches!(report.verdict, checker::Verdict::Anomaly(_));
    }
}
