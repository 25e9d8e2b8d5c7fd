//! The protocol of an adapter: JSON messages, one per line, on standard input and output.
//! Standard output is for messages only, so print with `eprintln!`.

use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    io::{self, Write},
    panic::{self, AssertUnwindSafe},
    process,
    sync::Mutex,
    thread,
};

/// Takes the body of a request, and returns the fields of the answer as an object. [`serve`] adds `type` and
/// `in_reply_to`. A panic is answered with [`Code::Crash`].
pub type Handler<'a> = &'a (dyn Fn(&Value) -> Result<Value, Error> + Sync);

/// Error codes. All but `Crash` promise that the request had no effect and never will.
#[derive(Clone, Copy, Debug)]
#[allow(dead_code, reason = "an adapter needs only some of them")]
pub enum Code {
    NotSupported = 10,
    Unavailable = 11,
    Crash = 13,
    KeyDoesNotExist = 20,
    PreconditionFailed = 22,
    TxnConflict = 30,
}

/// An answer with an error code and a text.
#[derive(Debug)]
pub struct Error(pub Code, pub String);

/// Lets `?` answer any other error with [`Code::Crash`].
impl<E: std::error::Error> From<E> for Error {
    fn from(error: E) -> Error {
        eprintln!("{error}");
        Error(Code::Crash, error.to_string())
    }
}

/// Answers requests by their type until standard input ends, in `threads` threads.
/// A handler for `init` is optional: it can wait until the store serves.
pub fn serve(threads: usize, handlers: &[(&str, Handler)]) {
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                if let Err(error) = work(handlers) {
                    eprintln!("cannot exchange messages: {error}");
                    process::exit(1);
                }
            });
        }
    });
}

/// Only an idle thread reads. Further requests stay in the pipe, where `assay bench` sees that all are busy.
fn work(handlers: &[(&str, Handler)]) -> io::Result<()> {
    let mut line = String::new();
    while io::stdin().read_line(&mut line)? > 0 {
        let request: Value = serde_json::from_str(&line)?;
        line.clear();
        let mut body = panic::catch_unwind(AssertUnwindSafe(|| call(handlers, &request["body"])))
            .unwrap_or_else(|_| Err(Error(Code::Crash, "the handler panicked".into())))
            .unwrap_or_else(|Error(code, text)| json!({"type": "error", "code": code as u8, "text": text}));
        body["in_reply_to"] = request["body"]["msg_id"].clone();
        writeln!(io::stdout(), "{}", json!({"src": request["dest"], "dest": request["src"], "body": body}))?;
    }
    Ok(())
}

fn call(handlers: &[(&str, Handler)], request: &Value) -> Result<Value, Error> {
    let kind = request["type"].as_str().unwrap_or_default();
    let mut body = match handlers.iter().find(|(name, _)| *name == kind) {
        Some((_, handler)) => handler(request)?,
        None if kind == "init" => json!({}),
        None => return Err(Error(Code::NotSupported, format!("there is no handler for {kind}"))),
    };
    body["type"] = format!("{kind}_ok").into();
    Ok(body)
}

/// A false condition is an anomaly.
#[allow(dead_code, reason = "assertions are optional")]
#[track_caller]
pub fn always(condition: bool, message: &'static str, details: Value) {
    report_once("always", condition, message, details);
}

/// The condition should be true at least once in a run. The results tell if it never was.
#[allow(dead_code, reason = "assertions are optional")]
#[track_caller]
pub fn sometimes(condition: bool, message: &'static str) {
    report_once("sometimes", condition, message, Value::Null);
}

/// Two values for one name and key are an anomaly, from any nodes and at any time.
#[allow(dead_code, reason = "assertions are optional")]
pub fn agree(name: &str, key: impl Into<Value>, value: impl Into<Value>) {
    report(json!({"assay_agree": {"name": name, "key": key.into(), "value": value.into()}}));
}

#[track_caller]
fn report_once(kind: &'static str, condition: bool, message: &'static str, details: Value) {
    static REPORTED: Mutex<BTreeSet<(&str, &str, bool)>> = Mutex::new(BTreeSet::new());
    if REPORTED.lock().unwrap().insert((kind, message, condition)) {
        let caller = panic::Location::caller();
        report(json!({"antithesis_assert": {
            "assert_type": kind, "message": message, "condition": condition, "details": shown(details),
            "location": {"file": caller.file(), "begin_line": caller.line()},
        }}));
    }
}

/// Details only illustrate, so they must not fill the log.
fn shown(details: Value) -> Value {
    /// A witness shows no more.
    const CHARS_MAX: usize = 4000;
    let text = details.to_string();
    if text.len() > CHARS_MAX { text.chars().take(CHARS_MAX).collect::<String>().into() } else { details }
}

fn report(fields: Value) {
    // Standard error has no buffer, so the line is put together first.
    let line = format!("{fields}\n");
    eprint!("{line}");
}
