//! Drives a cluster of Assay from a test. `assay` must be on `$PATH`, or in `$ASSAY`.
//!
//! All functions panic if the cluster does not start, or a step is wrong or not reached.

use serde_json::{Value, json};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::net::SocketAddr;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Mutex;

const VERSION: u64 = 1;

#[derive(Debug)]
pub struct Verdict {
    /// `valid`, `anomaly` or `unknown`.
    pub verdict: String,
    pub reasons: Vec<String>,
    pub report: String,
}

/// It ends when it is dropped, and also when this process dies.
pub struct Cluster {
    pipes: Mutex<Pipes>,
    nodes: Vec<Value>,
}

struct Pipes {
    process: Child,
    output: BufReader<ChildStdout>,
}

impl Pipes {
    fn receive(&mut self) -> Value {
        let mut line = String::new();
        self.output.read_line(&mut line).expect("a line of assay");
        serde_json::from_str(&line).expect("assay has ended; its message is on standard error")
    }
}

impl Drop for Pipes {
    fn drop(&mut self) {
        // This closes the input first. The status only repeats the verdict.
        let _ = self.process.wait();
    }
}

impl Cluster {
    /// Starts a cluster with these flags of `assay run`.
    pub fn start(flags: &[&str]) -> Cluster {
        let mut command = Command::new(std::env::var_os("ASSAY").unwrap_or("assay".into()));
        command.args(["run", "--scenario", "-"]).args(flags).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().expect("assay is on $PATH, or in $ASSAY");
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        let mut pipes = Pipes { process, output };
        let greeting = pipes.receive();
        assert_eq!(greeting["version"], VERSION, "the cluster did not start: {greeting}");
        Cluster { nodes: greeting["nodes"].as_array().cloned().unwrap_or_default(), pipes: Mutex::new(pipes) }
    }

    /// The client port of a node. It needs `--own-client`.
    pub fn address(&self, node: &str) -> SocketAddr {
        let found = self.nodes.iter().find(|one| one["name"] == node);
        found.and_then(|one| one["address"].as_str()?.parse().ok()).expect("a node with a port")
    }

    /// Executes a step, or a list of steps as one: no message travels between an event and the actions after it.
    pub fn perform(&self, steps: Value) -> Value {
        let answer = self.ask(&steps);
        assert_eq!(answer["ok"], true, "{steps}: {answer}");
        answer
    }

    /// Records an operation around `call`, which returns its result. Only `ConnectionRefused` says that it had no effect.
    pub fn record(
        &self,
        f: &str,
        key: Option<&str>,
        value: Value,
        node: &str,
        call: impl FnOnce() -> io::Result<Value>,
    ) -> io::Result<Value> {
        let mut invocation = json!({"invoke": f, "value": value, "to": node});
        if let Some(key) = key {
            invocation["key"] = key.into();
        }
        let id = self.perform(invocation)["id"].take();
        let result = call();
        self.perform(match &result {
            Ok(value) => json!({"complete": id, "outcome": "ok", "value": value}),
            Err(error) => {
                let outcome = if error.kind() == ErrorKind::ConnectionRefused { "fail" } else { "info" };
                json!({"complete": id, "outcome": outcome, "text": error.to_string()})
            }
        });
        result
    }

    /// Ends all faults and the cluster, and checks the history.
    pub fn verdict(self) -> Verdict {
        let answer = self.ask(&json!({"verdict": true}));
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let reasons = answer["reasons"].as_array().into_iter().flatten().map(text).collect();
        Verdict { verdict: text(&answer["verdict"]), reasons, report: text(&answer["report"]) }
    }

    pub fn assert_valid(self) {
        let Verdict { verdict, reasons, report } = self.verdict();
        assert!(verdict == "valid", "{verdict}\n{}\n{report}", reasons.join("\n"));
    }

    fn ask(&self, line: &Value) -> Value {
        let pipes = &mut *self.pipes.lock().expect("no other thread has failed");
        writeln!(pipes.process.stdin.as_ref().expect("it is piped"), "{line}").expect("assay runs");
        pipes.receive()
    }
}
