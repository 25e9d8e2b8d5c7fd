//! The conversation with one process of a model.

use std::fmt;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::history::{Json, Operation, Outcome};

const VERSION: u64 = 1;
const ANSWER_LIMIT: Duration = Duration::from_secs(20);
/// Number of operations in one message.
pub(super) const CHUNK: usize = 2000;
const QUOTED_CHARS: usize = 400;
const REFUSALS: [&str; 3] = ["key_does_not_exist", "key_already_exists", "precondition_failed"];

/// The pipes of a model.
pub trait Channel: Send {
    /// Sends a line, and returns the next one.
    fn exchange(&mut self, line: &str, limit: Duration) -> Result<String, Failure>;
    /// The end of the model's standard error.
    fn log(&mut self) -> String;
}

/// Why a model is of no use, as a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure(pub String);

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Default, Deserialize)]
struct Hello {
    version: u64,
    #[serde(default)]
    can: Vec<String>,
    refusals: Option<Vec<String>>,
    #[serde(default)]
    process: bool,
    #[serde(default)]
    late: bool,
}

#[derive(Deserialize)]
struct Error {
    error: Value,
}

/// An operation as a model sees it.
#[derive(Serialize)]
struct Fields<'a> {
    f: &'a str,
    key: Option<&'a str>,
    input: &'a Json,
    output: Option<&'a Json>,
    outcome: &'a str,
    error: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    process: Option<u64>,
}

/// A process that has answered `hello`.
pub struct Session {
    channel: Box<dyn Channel>,
    hello: Hello,
    /// For one answer.
    pub(super) limit: Duration,
    /// Number of steps so far, and of the impossible ones among them.
    pub(super) steps: usize,
    pub(super) refused: usize,
}

impl Session {
    /// Greets the model. `limit` bounds the wait for each answer.
    pub fn open(channel: Box<dyn Channel>, limit: Duration) -> Result<Session, Failure> {
        let limit = limit.min(ANSWER_LIMIT);
        let mut session = Session { channel, hello: Hello::default(), limit, steps: 0, refused: 0 };
        session.hello = session.ask(&format!(r#"{{"type":"hello","version":{VERSION}}}"#))?;
        match session.hello.version {
            VERSION => Ok(session),
            other => Err(Failure(format!(
                "the model speaks version {other} of the protocol; use version {VERSION}"
            ))),
        }
    }

    /// Whether the model answers messages of this type.
    pub fn can(&self, message: &str) -> bool {
        self.hello.can.iter().any(|known| known == message)
    }

    /// Whether the generator wants an operation again if its answer comes after the deadline.
    pub fn learns_late(&self) -> bool {
        self.hello.late
    }

    /// Sends one line of JSON, and parses the model's answer.
    pub fn ask<T: DeserializeOwned>(&mut self, request: &str) -> Result<T, Failure> {
        let answer = self.exchange(request)?;
        serde_json::from_str(&answer).map_err(|why| {
            self.failure(&format!("the model broke the protocol with `{}` ({why})", quoted(&answer)), request)
        })
    }

    fn exchange(&mut self, request: &str) -> Result<String, Failure> {
        let answer =
            self.channel.exchange(request, self.limit).map_err(|why| self.failure(&why.0, request))?;
        if answer.contains("\"error\"")
            && let Ok(Error { error }) = serde_json::from_str(&answer)
            && !error.is_null()
        {
            let text = error.as_str().map_or_else(|| error.to_string(), str::to_owned);
            return Err(self.failure(&format!("the model failed: {}", quoted(&text)), request));
        }
        Ok(answer)
    }

    /// Adds the request and the model's output to a sentence.
    pub fn failure(&mut self, sentence: &str, request: &str) -> Failure {
        let log = self.channel.log();
        let log = if log.is_empty() { log } else { format!("; its standard error ends: {log}") };
        Failure(format!("{sentence}; the request was {}{log}", quoted(request)))
    }

    pub(super) fn load(&mut self, operations: &[String]) -> Result<(), Failure> {
        for (number, chunk) in operations.chunks(CHUNK).enumerate() {
            let request =
                format!(r#"{{"type":"load","first":{},"operations":[{}]}}"#, number * CHUNK, chunk.join(","));
            self.ask::<Map<String, Value>>(&request)?;
        }
        Ok(())
    }

    /// Whether the operation may have had an effect, or failed with an error that the model judges.
    pub(super) fn is_relevant(&self, operation: &Operation) -> bool {
        let Outcome::Fail { error, .. } = &operation.outcome else { return true };
        match &self.hello.refusals {
            Some(kinds) => kinds.iter().any(|kind| kind == "*" || *kind == error.kind),
            None => REFUSALS.contains(&&*error.kind),
        }
    }

    pub(super) fn encode(&self, operation: &Operation) -> String {
        encode(operation, self.hello.process)
    }
}

pub(super) fn encode(operation: &Operation, with_process: bool) -> String {
    let (outcome, error) = match &operation.outcome {
        Outcome::Ok { .. } => ("ok", None),
        Outcome::Fail { error, .. } => ("fail", Some(&*error.kind)),
        // Its error proves nothing, and would keep equal operations apart.
        Outcome::Info { .. } => ("info", None),
    };
    let fields = Fields {
        f: &operation.f,
        key: operation.key.as_deref(),
        input: &operation.value,
        output: operation.answer(),
        outcome,
        error,
        process: with_process.then_some(operation.process),
    };
    // A value keeps the layout of its file. If it is no JSON, the model refuses the empty object.
    let text = serde_json::to_string(&fields).unwrap_or_else(|_| "{}".to_owned());
    if text.contains('\n') { text.replace(['\n', '\r'], " ") } else { text }
}

pub(super) fn quoted(text: &str) -> String {
    match text.char_indices().nth(QUOTED_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}
