//! Drives a cluster of Assay from a test. `assay` must be on `$PATH`, or in `$ASSAY`.
//!
//! All functions panic if the cluster does not start, or a step is wrong or not reached. Dropping a [`Cluster`] asks for the verdict, and
//! panics unless it is `valid`. A cluster that is never dropped, as in a `static`, is judged when the process exits.

#![allow(dead_code, reason = "a test that includes this file as a module uses only a part")]

use serde_json::{Value, json};
use std::collections::HashMap;
use std::ffi::c_int;
use std::fmt::{self, Display};
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::ops::Deref;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Condvar, Mutex, Once};
use std::thread::{self, ThreadId};

const VERSION: u64 = 1;
const MISTAKE: &str = "a step or an operation of the test has panicked";
const NO_VERDICT: &str = "assay has ended; its message is on standard error";
const UNPOISONED: &str = "no thread panics while it holds a lock of the cluster";

/// The result of [`Cluster::verdict`]. Unless it is `valid`, dropping it panics if the test has read none of its fields.
#[derive(Debug)]
#[must_use = "compare its field `verdict`"]
pub struct CheckedVerdict {
    fields: Verdict,
    is_read: AtomicBool,
}

impl Deref for CheckedVerdict {
    type Target = Verdict;

    fn deref(&self) -> &Verdict {
        self.is_read.store(true, Relaxed);
        &self.fields
    }
}

impl Display for CheckedVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.fields.fmt(f)
    }
}

impl Drop for CheckedVerdict {
    fn drop(&mut self) {
        let is_excused = self.is_read.load(Relaxed) || self.fields.verdict == "valid" || thread::panicking();
        assert!(is_excused, "the test has not looked at this verdict; compare its field `verdict`\n\n{self}");
    }
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Verdict {
    /// `valid`, `anomaly` or `unknown`.
    pub verdict: String,
    pub reasons: Vec<String>,
    /// The path of the report.
    pub report: String,
    /// The result as a terminal shows it, with the witness of an anomaly.
    pub summary: String,
}

impl Verdict {
    fn of(line: &Value) -> Verdict {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        Verdict {
            verdict: text(&line["verdict"]),
            reasons: line["reasons"].as_array().into_iter().flatten().map(text).collect(),
            report: text(&line["report"]),
            summary: text(&line["summary"]),
        }
    }
}

impl Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n\nThe report is {}", self.summary.trim(), self.report)
    }
}

/// Why a request has no result. A mistake of the test is none of these, but a panic.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Failure {
    /// The request certainly had no effect.
    NoEffect(String),
    /// A `cas` found another value.
    Mismatch,
    /// The request may take effect, now or later.
    Unknown(String),
}

impl Failure {
    pub fn no_effect(error: impl Display) -> Failure {
        Failure::NoEffect(error.to_string())
    }

    pub fn unknown(error: impl Display) -> Failure {
        Failure::Unknown(error.to_string())
    }
}

/// A request of the test's own client.
#[derive(Clone, Debug)]
pub struct Operation(Value);

impl Operation {
    /// `f` is a function of the workload, such as `write`.
    pub fn new(f: &str, node: &str) -> Operation {
        Operation(json!({"invoke": f, "to": node}))
    }

    pub fn key(self, key: impl Display) -> Operation {
        self.with("key", key.to_string().into())
    }

    pub fn value(self, value: impl Into<Value>) -> Operation {
        self.with("value", value.into())
    }

    /// The name of its client, whose operations follow one another.
    pub fn session(self, name: impl Display) -> Operation {
        self.with("session", name.to_string().into())
    }

    fn with(mut self, field: &str, value: Value) -> Operation {
        self.0[field] = value;
        self
    }
}

/// It ends when it is dropped, and also when this process dies. Operations of other threads go on while a step lasts.
pub struct Cluster {
    process: Child,
    run: Arc<Run>,
    /// Steps have no tags, so only one is in progress.
    is_in_step: Mutex<()>,
    tags: AtomicU64,
    is_judged: bool,
    /// The thread that started the cluster, if it has a name, as the threads of tests have.
    test_thread: Option<ThreadId>,
    nodes: Vec<Value>,
}

/// The part of a cluster that outlives it if its verdict has reached no test.
struct Run {
    input: Mutex<Option<ChildStdin>>,
    answers: Answers,
    /// Whether the test has panicked in an operation. The thread may be one that the test never joins.
    has_mistake: AtomicBool,
    is_used: AtomicBool,
    /// The name of the thread that started the cluster.
    starter: String,
}

/// The runs whose verdict has reached no test.
static UNSETTLED: Mutex<Vec<Arc<Run>>> = Mutex::new(Vec::new());

impl Run {
    fn send(&self, line: &Value) {
        if let Some(input) = &mut *self.input.lock().expect(UNPOISONED) {
            // If the pipe is closed, the end of the output tells why.
            let _ = input.write_all(format!("{line}\n").as_bytes());
        }
    }

    /// `None` if Assay has ended without a verdict. It may be called again.
    fn verdict(&self) -> Option<Verdict> {
        self.send(&json!({"verdict": true}));
        let inbox = self.answers.inbox.lock().expect(UNPOISONED);
        let inbox = self.answers.changed.wait_while(inbox, |inbox| !inbox.has_ended).expect(UNPOISONED);
        inbox.verdict.as_ref().map(Verdict::of)
    }

    fn settle(self: &Arc<Run>) {
        UNSETTLED.lock().expect(UNPOISONED).retain(|run| !Arc::ptr_eq(run, self));
    }

    /// Why the process must fail. A cluster that no test has used has an empty history, which is no reason.
    fn objection(&self) -> Option<String> {
        let has_mistake = self.has_mistake.load(Relaxed);
        match self.verdict() {
            Some(verdict) if verdict.verdict == "anomaly" => Some(verdict.to_string()),
            _ if has_mistake => Some(MISTAKE.to_owned()),
            _ if !self.is_used.load(Relaxed) => None,
            Some(verdict) => (verdict.verdict != "valid").then(|| verdict.to_string()),
            None => Some(NO_VERDICT.to_owned()),
        }
    }
}

/// Rust drops no statics, and its test harness has no hook after the last test. So the C library calls the check.
#[expect(unsafe_code, reason = "the standard library has no hook for the exit of the process")]
fn judge_at_exit(run: &Arc<Run>) {
    // SAFETY: These are the signatures of POSIX, and neither function has a precondition.
    unsafe extern "C" {
        safe fn atexit(handler: extern "C" fn()) -> c_int;
        safe fn _exit(status: c_int) -> !;
    }

    extern "C" fn judge_unsettled() {
        let runs = std::mem::take(&mut *UNSETTLED.lock().expect(UNPOISONED));
        let mut has_failed = false;
        for run in runs {
            if let Some(objection) = run.objection() {
                let starter = &run.starter;
                let _ = writeln!(
                    std::io::stderr(),
                    "error: the cluster that `{starter}` started has failed outside its test:\n{objection}"
                );
                has_failed = true;
            }
        }
        if has_failed {
            // The status of a failed test. An exit handler must not call `exit`.
            _exit(101);
        }
    }

    static REGISTRATION: Once = Once::new();
    REGISTRATION.call_once(|| assert_eq!(atexit(judge_unsettled), 0, "atexit has failed"));
    UNSETTLED.lock().expect(UNPOISONED).push(Arc::clone(run));
}

#[derive(Default)]
struct Answers {
    inbox: Mutex<Inbox>,
    changed: Condvar,
}

#[derive(Default)]
struct Inbox {
    by_tag: HashMap<Option<u64>, Value>,
    verdict: Option<Value>,
    has_ended: bool,
}

impl Answers {
    fn read(&self, output: ChildStdout) {
        let lines = BufReader::new(output).lines().map_while(Result::ok);
        for answer in lines.map_while(|line| serde_json::from_str::<Value>(&line).ok()) {
            let mut inbox = self.inbox.lock().expect(UNPOISONED);
            if answer.get("verdict").is_some() {
                inbox.verdict = Some(answer);
            } else {
                inbox.by_tag.insert(answer["tag"].as_u64(), answer);
            }
            self.changed.notify_all();
        }
        self.inbox.lock().expect(UNPOISONED).has_ended = true;
        self.changed.notify_all();
    }

    /// If the run ends first, the error has its verdict.
    fn take(&self, tag: Option<u64>) -> Result<Value, Option<Verdict>> {
        let inbox = self.inbox.lock().expect(UNPOISONED);
        let is_pending = |inbox: &mut Inbox| !inbox.has_ended && !inbox.by_tag.contains_key(&tag);
        let mut inbox = self.changed.wait_while(inbox, is_pending).expect(UNPOISONED);
        inbox.by_tag.remove(&tag).ok_or_else(|| inbox.verdict.as_ref().map(Verdict::of))
    }
}

#[track_caller]
fn ended(verdict: Option<Verdict>) -> ! {
    match verdict {
        Some(verdict) => panic!("the run has ended: {verdict}"),
        None => panic!("{NO_VERDICT}"),
    }
}

/// Notes a panic while it lives.
struct Guard<'a>(&'a AtomicBool);

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        self.0.fetch_or(thread::panicking(), Relaxed);
    }
}

impl Cluster {
    /// Starts a cluster with these flags of `assay run`.
    #[track_caller]
    pub fn start(flags: &[&str]) -> Cluster {
        let mut command = Command::new(std::env::var_os("ASSAY").unwrap_or("assay".into()));
        command.args(["run", "--scenario", "-"]).args(flags).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().expect("assay is on $PATH, or in $ASSAY");
        let output = process.stdout.take().expect("it is piped");
        let starter = thread::current();
        let run = Arc::new(Run {
            input: Mutex::new(process.stdin.take()),
            answers: Answers::default(),
            has_mistake: AtomicBool::default(),
            is_used: AtomicBool::default(),
            starter: starter.name().unwrap_or("a thread").to_owned(),
        });
        let mut cluster = Cluster {
            process,
            run: Arc::clone(&run),
            is_in_step: Mutex::default(),
            tags: AtomicU64::default(),
            // Until the cluster is up, it has no verdict.
            is_judged: true,
            test_thread: starter.name().map(|_| starter.id()),
            nodes: Vec::new(),
        };
        thread::spawn(move || run.answers.read(output));
        let greeting = cluster.run.answers.take(None).unwrap_or_else(|verdict| ended(verdict));
        assert_eq!(greeting["version"], VERSION, "the cluster did not start: {greeting}");
        cluster.nodes = greeting["nodes"].as_array().cloned().unwrap_or_default();
        cluster.is_judged = false;
        judge_at_exit(&cluster.run);
        cluster
    }

    pub fn nodes(&self) -> impl Iterator<Item = &str> {
        self.nodes.iter().filter_map(|node| node["name"].as_str())
    }

    /// The client port of a node. It needs `--own-client`.
    #[track_caller]
    pub fn address(&self, node: &str) -> SocketAddr {
        let found = self.nodes.iter().find(|one| one["name"] == node);
        let address = found.and_then(|one| one["address"].as_str()?.parse().ok());
        address.expect("the cluster has this node, and was started with --own-client")
    }

    /// Executes a step, or a list of steps as one: no message travels between an event and the actions after it.
    #[track_caller]
    pub fn perform(&self, steps: Value) -> Value {
        let _guard = Guard(&self.run.has_mistake);
        let answer = {
            let _step = self.is_in_step.lock().expect(UNPOISONED);
            self.ask(None, &steps)
        };
        accepted(&steps, answer)
    }

    /// Records an operation around `call`, which returns its result.
    #[track_caller]
    pub fn record(
        &self,
        Operation(invocation): Operation,
        call: impl FnOnce() -> Result<Value, Failure>,
    ) -> Result<Value, Failure> {
        let _guard = Guard(&self.run.has_mistake);
        let id = self.tagged(invocation)["id"].take();
        let result = call();
        self.tagged(match &result {
            Ok(value) => json!({"complete": id, "outcome": "ok", "value": value}),
            Err(Failure::NoEffect(text)) => json!({"complete": id, "outcome": "fail", "text": text}),
            Err(Failure::Mismatch) => {
                json!({"complete": id, "outcome": "fail", "error": "precondition_failed"})
            }
            Err(Failure::Unknown(text)) => json!({"complete": id, "outcome": "info", "text": text}),
        });
        result
    }

    /// Ends all faults and the cluster, and checks the history.
    #[track_caller]
    pub fn verdict(mut self) -> CheckedVerdict {
        self.is_judged = true;
        self.run.settle();
        CheckedVerdict { fields: self.judge(), is_read: AtomicBool::default() }
    }

    #[track_caller]
    pub fn assert_valid(mut self) {
        self.demand_valid("");
    }

    /// Ends the cluster without a verdict, for a test that skips itself.
    pub fn abandon(mut self) {
        self.is_judged = true;
        self.run.settle();
    }

    /// Demands `valid` if `test` succeeds, and else returns its error. After a bare `?`, the verdict of the drop would hide that error.
    #[track_caller]
    pub fn run_test<T, E>(self, test: impl FnOnce(&Cluster) -> Result<T, E>) -> Result<T, E> {
        let result = test(&self);
        if result.is_ok() {
            self.assert_valid()
        } else {
            self.abandon()
        }
        result
    }

    /// A panic fails a test for certain only on the test's own thread.
    fn is_on_test_thread(&self) -> bool {
        self.test_thread == Some(thread::current().id())
    }

    #[track_caller]
    fn demand_valid(&mut self, hint: &str) {
        self.is_judged = true;
        if self.is_on_test_thread() {
            self.run.settle();
        }
        let verdict = self.judge();
        let hint = if verdict.verdict == "unknown" { hint } else { "" };
        assert!(verdict.verdict == "valid", "{verdict}{hint}");
        self.run.settle();
    }

    #[track_caller]
    fn judge(&self) -> Verdict {
        assert!(!self.run.has_mistake.load(Relaxed), "{MISTAKE}");
        self.run.verdict().unwrap_or_else(|| ended(None))
    }

    #[track_caller]
    fn tagged(&self, mut line: Value) -> Value {
        let tag = self.tags.fetch_add(1, Relaxed);
        line["tag"] = tag.into();
        accepted(&line, self.ask(Some(tag), &line))
    }

    fn ask(&self, tag: Option<u64>, line: &Value) -> Result<Value, Option<Verdict>> {
        self.run.is_used.store(true, Relaxed);
        self.run.send(line);
        self.run.answers.take(tag)
    }
}

#[track_caller]
fn accepted(line: &Value, answer: Result<Value, Option<Verdict>>) -> Value {
    let answer = answer.unwrap_or_else(|verdict| ended(verdict));
    assert!(answer["ok"] == true, "{line}: {}", answer["error"].as_str().unwrap_or_default());
    answer
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if !self.is_judged && !thread::panicking() {
            self.demand_valid("\n\nIf the test has returned early, as with `?`, see `Cluster::run_test` and `Cluster::abandon`.");
        } else if !self.is_judged {
            // The panic of another thread may go unnoticed, and must not hide an anomaly.
            let is_anomaly = |verdict: Verdict| verdict.verdict == "anomaly";
            if self.is_on_test_thread() || !self.run.verdict().is_some_and(is_anomaly) {
                self.run.settle();
            }
        }
        *self.run.input.lock().expect(UNPOISONED) = None;
        // The status only repeats the verdict.
        let _ = self.process.wait();
    }
}
