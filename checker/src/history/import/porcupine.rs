//! Imports logs of Jepsen's etcd test of 2014, as in Porcupine's test data. Each line is one event on a single
//! register: `INFO  jepsen.util - PROCESS<tab>:TYPE<tab>:F<tab>VALUE`.
//!
//! The logs have no times, only an order. A `:fail` of a `cas` means that the compare failed, which is a response. A
//! `:fail` of a read carries no information.

use super::bad_line::BadLine;
use std::io::BufRead;
use std::path::Path;

use serde_json::Value;

use super::super::event::{CLOCK_POSITION, Event, Header, OpError, ProcessId, What};
use super::super::file::{ReadError, ReadErrorKind};
use super::super::{Builder, History, Json};
use super::event_limit::read_text;

const KEY: &str = "r";
/// The text before each event.
const LOGGER: &str = "jepsen.util - ";

/// Returns whether a log of Jepsen is of this test. Other tests have the same logger, but other functions or several keys,
/// and later versions of Jepsen name the thread.
pub(super) fn is_of_2014(start: &[u8]) -> bool {
    const EVENTS: usize = 10;
    let lines = start.split(|byte| *byte == b'\n').filter_map(|line| std::str::from_utf8(line).ok());
    let mut events = lines.filter_map(|line| line.split_once(LOGGER)).take(EVENTS).peekable();
    let fits = |(head, text): (&str, &str)| {
        let words = words(text);
        let has_more =
            matches!(words[..], [_, _, ":read" | ":write", _, _, ..] | [_, _, ":cas", _, _, _, ..]);
        !head.contains("jepsen worker") && !has_more && event(&words).is_ok()
    };
    events.peek().is_some() && events.all(fits)
}

/// Reads a log. Lines without an event, such as etcd's own output, are counted in
/// [`Origin::rest`](crate::history::Origin::rest).
///
/// # Errors
/// [`ReadError`] with the line, if an event cannot be parsed.
pub fn read(mut input: impl BufRead, path: &Path) -> Result<History, ReadError> {
    let header = Header { clock: CLOCK_POSITION.to_owned(), ..Header::new("register", "etcd") };
    let mut builder = Builder::foreign(header);
    builder.origin_mut().start_known = true;
    "it is a log of Jepsen's etcd test of 2014, on one register"
        .clone_into(&mut builder.origin_mut().workload_reason);
    let (mut i, mut others) = (0, 0);
    let mut buffer = Vec::new();
    for number in 1.. {
        let line = read_text(&mut input, &mut buffer);
        let Some(line) = line.map_err(|error| ReadError::new(path, number, ReadErrorKind::Io(error)))? else {
            break;
        };
        // A search for the first letter needs no preparation, unlike one for the whole text.
        let Some(text) = line.match_indices('j').find_map(|(at, _)| line[at..].strip_prefix(LOGGER)) else {
            others += u64::from(!line.trim().is_empty());
            continue;
        };
        let what = event(&words(text))
            .map_err(|BadLine(why)| ReadError::new(path, number, ReadErrorKind::Foreign(why)))?;
        builder.push(number, Event { i, t: 0, what });
        i += 1;
    }
    let mut history = builder.finish();
    history.count_others("log lines without an event", others);
    Ok(history)
}

/// Splits a text at white space. Usual lines are split by bytes, which is faster than by characters.
fn words(text: &str) -> Vec<&str> {
    const VERTICAL_TAB: u8 = 0x0b;
    let is_usual = text.bytes().fold(true, |all, byte| all & byte.is_ascii() & (byte != VERTICAL_TAB));
    if is_usual { text.split_ascii_whitespace().collect() } else { text.split_whitespace().collect() }
}

fn event(fields: &[&str]) -> Result<What, BadLine> {
    let [process, kind, f, argument @ ..] = fields else {
        return Err("an event has a process, a type, a function and a value".into());
    };
    let name = f.trim_start_matches(':').to_owned();
    if *kind == ":info" && process.trim_start_matches(':') == "nemesis" {
        return Ok(What::Observe { node: "nemesis".to_owned(), f: name, value: argument.join(" ").into() });
    }
    let p: ProcessId = process.parse().map_err(|_| format!("`{process}` is no process"))?;
    let key = Some(KEY.to_owned());
    match (*kind, *f) {
        (":invoke", ":read") => Ok(What::Invoke { p, node: None, f: name, key, value: Json::default() }),
        (":invoke", ":write" | ":cas") => {
            Ok(What::Invoke { p, node: None, f: name, key, value: value(argument)?.into() })
        }
        (":ok", ":read") => Ok(What::Ok { p, f: name, key, value: value(argument)?.into(), rev: None }),
        (":ok", ":write") => Ok(What::Ok { p, f: name, key, value: Json::default(), rev: None }),
        (":ok" | ":fail", ":cas") if argument.first().is_some_and(|first| first.starts_with('[')) => {
            let answer = if *kind == ":ok" { r#"{"swapped":true}"# } else { r#"{"swapped":false}"# };
            Ok(What::Ok { p, f: name, key, value: Json::from_text(answer), rev: None })
        }
        (":fail", ":read") => Ok(What::Fail { p, f: name, key, error: error(argument) }),
        (":info", _) => Ok(What::Info { p, f: name, key, error: error(argument) }),
        _ => Err(format!("`{kind} {f}` is no event of a register").into()),
    }
}

fn error(argument: &[&str]) -> OpError {
    OpError { kind: argument.join(" ").trim_start_matches(':').to_owned(), text: String::new() }
}

/// Parses `nil`, a number, or `[a b]`.
fn value(argument: &[&str]) -> Result<Value, BadLine> {
    let number = |text: &str| -> Result<Value, BadLine> {
        let text = text.trim_matches(['[', ']']);
        if text == "nil" {
            return Ok(Value::Null);
        }
        text.parse::<i64>().map(Value::from).map_err(|_| format!("`{text}` is no number").into())
    };
    match argument {
        [one] => number(one),
        [old, new] => Ok(Value::Array(vec![number(old)?, number(new)?])),
        _ => Err(format!("`{}` is no value", argument.join(" ")).into()),
    }
}
