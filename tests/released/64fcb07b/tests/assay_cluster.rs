//! Drives a cluster of Assay from a test. `assay` must be on `$PATH`, or in `$ASSAY`.
//!
//! All functions panic if the cluster does not start, or a step is wrong or not reached. Dropping a [`Cluster`] asks for the verdict, and
//! panics unless it is `valid`.

#![allow(dead_code, reason = "a test that includes this file as a module uses only a part")]

use serde_json::{Value, json};
use std::collections::HashMap;
use std::fmt::{self, Display};
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Condvar, Mutex};
use std::thread;

const VERSION: u64 = 1;
const UNPOISONED: &str = "no thread panics while it holds a lock of the cluster";

#[derive(Debug)]
#[must_use = "a verdict that is not looked at fails no test"]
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
    input: Mutex<Option<ChildStdin>>,
    answers: Arc<Answers>,
    /// Steps have no tags, so only one is in progress.
    is_in_step: Mutex<()>,
    tags: AtomicU64,
    /// Whether the test has panicked in an operation. The thread may be one that the test never joins.
    has_mistake: AtomicBool,
    is_judged: bool,
    nodes: Vec<Value>,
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
        None => panic!("assay has ended; its message is on standard error"),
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
        let mut cluster = Cluster {
            input: Mutex::new(process.stdin.take()),
            process,
            answers: Arc::default(),
            is_in_step: Mutex::default(),
            tags: AtomicU64::default(),
            has_mistake: AtomicBool::default(),
            is_judged: false,
            nodes: Vec::new(),
        };
        let answers = Arc::clone(&cluster.answers);
        thread::spawn(move || answers.read(output));
        let greeting = cluster.answers.take(None).unwrap_or_else(|verdict| ended(verdict));
        assert_eq!(greeting["version"], VERSION, "the cluster did not start: {greeting}");
        cluster.nodes = greeting["nodes"].as_array().cloned().unwrap_or_default();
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
        let _guard = Guard(&self.has_mistake);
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
        let _guard = Guard(&self.has_mistake);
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
    pub fn verdict(mut self) -> Verdict {
        self.judge()
    }

    #[track_caller]
    pub fn assert_valid(mut self) {
        self.demand_valid();
    }

    #[track_caller]
    fn demand_valid(&mut self) {
        let verdict = self.judge();
        assert!(verdict.verdict == "valid", "{verdict}");
    }

    #[track_caller]
    fn judge(&mut self) -> Verdict {
        self.is_judged = true;
        assert!(!self.has_mistake.load(Relaxed), "a step or an operation of the test has panicked");
        let answer = self.ask(None, &json!({"verdict": true}));
        answer.expect_err("the run ends with its verdict").unwrap_or_else(|| ended(None))
    }

    #[track_caller]
    fn tagged(&self, mut line: Value) -> Value {
        let tag = self.tags.fetch_add(1, Relaxed);
        line["tag"] = tag.into();
        accepted(&line, self.ask(Some(tag), &line))
    }

    fn ask(&self, tag: Option<u64>, line: &Value) -> Result<Value, Option<Verdict>> {
        if let Some(input) = &mut *self.input.lock().expect(UNPOISONED) {
            // If the pipe is closed, the end of the output tells why.
            let _ = input.write_all(format!("{line}\n").as_bytes());
        }
        self.answers.take(tag)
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
            self.demand_valid();
        }
        self.input = Mutex::default();
        // The status only repeats the verdict.
        let _ = self.process.wait();
    }
}
