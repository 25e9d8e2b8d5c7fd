//! Imports transactions on registers by session, without times, in the text formats of AWDIT and Plume. The converters
//! of IsoVista and Cobra also write the latter.
//!
//! AWDIT: one step per line, `r KEY VALUE` or `w KEY VALUE`; `-----` ends a transaction, `=====` a session. Plume: one
//! step per line, `r(KEY,VALUE,SESSION,TRANSACTION)`. All transactions took effect. Initial values are written by a
//! transaction, so a read of a value without a writer means that the history lacks a write, as in Elle's histories.
//! Sources: <https://github.com/lassemoldrup/AWDIT>, <https://github.com/dracoooooo/Plume>.

use super::bad_line::BadLine;
use super::event_limit::read_text;
use std::collections::BTreeMap;
use std::io::BufRead;
use std::path::Path;

use rustc_hash::FxHashSet;
use serde_json::{Value, json};

use super::super::event::{CLOCK_SESSIONS, Event, Header, ProcessId, What};
use super::super::file::{ReadError, ReadErrorKind};
use super::super::{Builder, History};

const COMMENT: &[u8] = b"#";

/// The text format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// The format of AWDIT's tests.
    Awdit,
    /// The format of Plume.
    Plume,
}

/// A step: whether it writes, the key, and the value.
type Step = (bool, String, i64);

/// A transaction of a session: its first line, its number if it has one, and its steps.
#[derive(Debug)]
struct SessionTxn {
    line: u64,
    number: i64,
    steps: Vec<Step>,
}

type Sessions = BTreeMap<ProcessId, Vec<SessionTxn>>;

/// Detects the format from the first line that is not empty, a comment or a separator; `None` if it is neither of the
/// two. That line may have an error, which is reported when the file is read.
pub fn style(start: &[u8]) -> Option<Style> {
    let mut lines = start.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let line = lines.find(|line| !line.is_empty() && !line.starts_with(COMMENT) && !is_border(line))?;
    match line {
        [b'r' | b'w', b' ' | b'\t', rest @ ..] if !rest.is_empty() => Some(Style::Awdit),
        [b'r' | b'w', b'(', ..] => Some(Style::Plume),
        _ => None,
    }
}

fn is_border(line: &[u8]) -> bool {
    [&b"-----"[..], b"====="].contains(&line)
}

/// Reads a history. The events of each session follow one another, and the header's clock is [`CLOCK_SESSIONS`].
///
/// # Errors
/// [`ReadError`] with the line, if a step cannot be parsed or another transaction interrupts a transaction.
pub fn read(mut input: impl BufRead, path: &Path, style: Style) -> Result<History, ReadError> {
    let mut sessions = Sessions::new();
    let (mut session, mut fresh) = (0, true);
    let mut begun = FxHashSet::default();
    let mut buffer = Vec::new();
    for number in 1.. {
        let line = read_text(&mut input, &mut buffer);
        let Some(line) = line.map_err(|error| ReadError::new(path, number, ReadErrorKind::Io(error)))? else {
            break;
        };
        let text = line.trim();
        let broken = |BadLine(why)| ReadError::new(path, number, ReadErrorKind::Foreign(why));
        match (style, text) {
            (_, "") => {}
            (_, text) if text.as_bytes().starts_with(COMMENT) => {}
            (Style::Awdit, "-----") => fresh = true,
            (Style::Awdit, "=====") => (session, fresh) = (session + 1, true),
            (Style::Awdit, _) => {
                let step = awdit(text).map_err(broken)?;
                let txns = sessions.entry(session).or_default();
                if std::mem::take(&mut fresh) {
                    txns.push(SessionTxn { line: number, number: 0, steps: Vec::new() });
                }
                if let Some(txn) = txns.last_mut() {
                    txn.steps.push(step);
                }
            }
            (Style::Plume, _) => {
                let (step, of, txn) = plume(text).map_err(broken)?;
                let is_new = begun.insert((of, txn));
                add(sessions.entry(of).or_default(), number, txn, is_new, step).map_err(broken)?;
            }
        }
    }
    if sessions.is_empty() {
        let why = "the history has no transactions".to_owned();
        return Err(ReadError::new(path, 0, ReadErrorKind::Foreign(why)));
    }
    Ok(history(sessions))
}

/// Adds a step to the session's newest transaction, or to a new one. `is_new`: the session had no step with this number.
fn add(txns: &mut Vec<SessionTxn>, line: u64, number: i64, is_new: bool, step: Step) -> Result<(), BadLine> {
    match txns.last_mut() {
        Some(last) if last.number == number => last.steps.push(step),
        Some(last) if !is_new => {
            let why = format!("transaction {number} goes on after {} of the same session began", last.number);
            return Err(why.into());
        }
        Some(_) | None => txns.push(SessionTxn { line, number, steps: vec![step] }),
    }
    Ok(())
}

fn history(sessions: Sessions) -> History {
    let header = Header { clock: CLOCK_SESSIONS.to_owned(), ..Header::new("rw-register", "unknown") };
    let mut builder = Builder::foreign(header);
    "its lines are reads and writes by session".clone_into(&mut builder.origin_mut().workload_reason);
    let mut i = 0;
    for (p, txns) in sessions {
        for SessionTxn { line, steps, .. } in txns {
            let steps = |answered: bool| -> Value {
                let step = |(write, key, value): &Step| match (*write, answered) {
                    (true, _) => json!(["w", key, value]),
                    (false, true) => json!(["r", key, value]),
                    (false, false) => json!(["r", key, null]),
                };
                steps.iter().map(step).collect()
            };
            let f = || "txn".to_owned();
            let invoke = What::Invoke { p, node: None, f: f(), key: None, value: steps(false).into() };
            let ok = What::Ok { p, f: f(), key: None, value: steps(true).into(), rev: None };
            for what in [invoke, ok] {
                builder.push(line, Event { i, t: 0, what });
                i += 1;
            }
        }
    }
    builder.finish()
}

/// Parses `w KEY VALUE`.
fn awdit(text: &str) -> Result<Step, BadLine> {
    let parts: Vec<&str> = text.split_whitespace().collect();
    match parts.as_slice() {
        [name, key, value] => step(name, key, value),
        _ => Err(format!("`{text}` is none of `r KEY VALUE`, `w KEY VALUE`, `-----` and `=====`").into()),
    }
}

/// Parses `w(KEY,VALUE,SESSION,TRANSACTION)`.
fn plume(text: &str) -> Result<(Step, ProcessId, i64), BadLine> {
    let wrong = || BadLine(format!("`{text}` is not `r` or `w` with `(KEY,VALUE,SESSION,TRANSACTION)`"));
    let (name, rest) = text.trim_end_matches([',', ';']).split_once('(').ok_or_else(wrong)?;
    let parts: Vec<&str> = rest.strip_suffix(')').ok_or_else(wrong)?.split(',').map(str::trim).collect();
    let [key, value, session, txn] = parts[..] else { return Err(wrong()) };
    let session = session.parse().map_err(|_| wrong())?;
    Ok((step(name, key, value)?, session, txn.parse().map_err(|_| wrong())?))
}

fn step(name: &str, key: &str, value: &str) -> Result<Step, BadLine> {
    let value = value.parse().map_err(|_| format!("the value `{value}` is no whole number of 64 bits"))?;
    let write = match name {
        "w" => true,
        "r" => false,
        _ => return Err(format!("a step is `r` or `w`, not `{name}`").into()),
    };
    Ok((write, key.to_owned(), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str) -> Result<Vec<(u64, String)>, String> {
        let style = style(text.as_bytes()).expect("a style");
        let history = read(text.as_bytes(), Path::new("h.txt"), style).map_err(|error| error.to_string())?;
        assert_eq!(history.problems(), []);
        assert_eq!(history.header().clock, CLOCK_SESSIONS);
        let operations = history.operations().iter();
        Ok(operations.map(|op| (op.process, op.answer().expect("answered").to_string())).collect())
    }

    #[test]
    fn both_styles_give_the_same_history() {
        let want = vec![
            (0, r#"[["w","1",5]]"#.to_owned()),
            (0, r#"[["r","1",5],["w","2",-6]]"#.to_owned()),
            (2, r#"[["r","2",-6]]"#.to_owned()),
        ];
        let awdit = "# by my test\nw 1 5\n-----\nr 1 5\nw 2 -6\n=====\n\n=====\nr 2 -6";
        assert_eq!(lines(awdit), Ok(want.clone()));
        assert_eq!(lines("w(1,5,0,0)\nr(2,-6,2,9)\nr(1,5,0,7)\nw(2, -6, 0, 7)\n"), Ok(want));
    }

    #[test]
    fn errors_are_reported_with_their_line() {
        for (text, why) in [
            ("w 1 5\nr 1", "h.txt:2: `r 1` is none of `r KEY VALUE`, `w KEY VALUE`, `-----` and `=====`"),
            ("w 1 5\nx 1 5", "h.txt:2: a step is `r` or `w`, not `x`"),
            ("w 1 5\nr 1 y", "h.txt:2: the value `y` is no whole number of 64 bits"),
            (
                "w(1,5,0,0)\nw(1,5,0)",
                "h.txt:2: `w(1,5,0)` is not `r` or `w` with `(KEY,VALUE,SESSION,TRANSACTION)`",
            ),
            (
                "w(1,5,0,0)\nw(2,5,0,1)\nw(3,5,0,0)",
                "h.txt:3: transaction 0 goes on after 1 of the same session began",
            ),
        ] {
            assert_eq!(lines(text), Err(why.to_owned()), "{text}");
        }
        assert_eq!(style(b"{:type :ok}"), None);
        assert_eq!(style(b"=====\n-----\n"), None);
    }
}
