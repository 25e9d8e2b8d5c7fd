//! Imports events as printed by Jepsen in `history.txt` and `jepsen.log`. Each line has
//! `PROCESS<tab>:TYPE<tab>:F<tab>VALUE` and optionally an error. The value is EDN, and a logger's prefix may precede
//! the process. Some editors replace the tabs by spaces.

use super::bad_line::BadLine;
use crate::terminal::without_colours;
use std::io::BufRead;
use std::path::Path;

use serde_json::{Map, Value};

use super::super::History;
use super::super::file::{ReadError, ReadErrorKind};
use super::dialect::Dialect;
use super::elements::{Elements, Notation};
use super::event_limit::read_line;
use super::line::{Line, NO_TYPE, Parsed};
use super::mapping::Mapping;
use super::{cut_line, jepsen};

const TYPES: [&str; 4] = [":invoke", ":ok", ":fail", ":info"];
/// Jepsen's loggers that begin a log, and those of the events.
const LOGGERS: [&str; 4] = ["jepsen.core", "jepsen.cli", "jepsen.util", "jepsen.print"];
const NO_OPERATIONS: &str =
    "this is a log of Jepsen without operations; if the test ended early, its last lines tell why";
const SECOND_TEST: &str = "a second test of Jepsen begins here; check the jepsen.log of each test";

/// Returns whether one of Jepsen's loggers wrote a line of a text.
pub(super) fn has_logger(start: &[u8]) -> bool {
    let mut lines = start.split(|byte| *byte == b'\n').filter_map(|line| std::str::from_utf8(line).ok());
    lines.any(|line| line.contains("jepsen.") && message(&without_colours(line)).is_some())
}

/// Returns the text after the level and the logger.
fn message(line: &str) -> Option<&str> {
    let splits = LOGGERS.iter().filter_map(|logger| line.split_once(logger));
    let (head, rest) = splits.min_by_key(|(head, _)| head.len())?;
    let has_level = ["INFO", "WARN", "ERROR"].iter().any(|level| head.contains(level));
    // A history may quote a log in a string or a comment.
    let is_quoted = head.contains('"') || head.trim_start().starts_with([';', '#']);
    let rest = rest.strip_prefix([':', ' ']).filter(|_| has_level && !is_quoted)?;
    Some(rest.trim_start_matches([' ', '-']))
}

/// Returns whether a text contains such lines.
pub(super) fn is_printed(start: &str) -> bool {
    start.lines().any(|line| columns(line).is_some())
}

/// Reads the events. Other lines are only counted.
pub(super) fn read(mut input: impl BufRead, path: &Path, mapping: &Mapping) -> Result<History, ReadError> {
    let refusal = |line, why: &str| ReadError::new(path, line, ReadErrorKind::Foreign(why.to_owned()));
    let mut numbers = 1..;
    let mut bytes = Vec::new();
    let mut others = 0;
    let mut has_operations = false;
    let next = || {
        for number in numbers.by_ref() {
            let has_line = read_line(&mut input, &mut bytes);
            if !has_line.map_err(|error| ReadError::new(path, number, ReadErrorKind::Io(error)))? {
                break;
            }
            let may_be_cut = cut_line::may_be_cut(&bytes);
            bytes.pop_if(|last| *last == b'\n');
            // Other lines may have the output of any program.
            let line = String::from_utf8_lossy(&bytes);
            let Some(columns) = columns(&line) else {
                if has_operations && message(&line).is_some_and(|text| text.starts_with("Running test")) {
                    return Err(refusal(number, SECOND_TEST));
                }
                others += u64::from(!line.trim().is_empty());
                continue;
            };
            if line.as_bytes() != bytes {
                return Err(refusal(number, "the text is not UTF-8; save the file as UTF-8 or UTF-16"));
            }
            has_operations |= !is_nemesis(&columns[0]);
            let mut event = event(&columns, mapping).map_err(|why| refusal(number, &why))?;
            event.others.extend(may_be_cut.then(|| (cut_line::MARK.to_owned(), true.to_string())));
            return Ok(Some((number, event)));
        }
        if has_operations { Ok(None) } else { Err(refusal(0, NO_OPERATIONS)) }
    };
    let mut history = jepsen::in_order(next, path, mapping, Notation::Edn)?;
    history.count_others("log lines without an event", others);
    Ok(history)
}

/// Returns process, type, function, value and error, if the line has them.
fn columns(line: &str) -> Option<Vec<String>> {
    let line = without_colours(line);
    let separators = ['\t', ';', ','].into_iter().filter(|separator| line.contains(*separator));
    separators
        .filter_map(|separator| separated_columns(&line, separator))
        .next()
        .or_else(|| spaced_columns(&line))
        .or_else(|| spaced_columns(message(&line)?))
}

fn is_nemesis(process: &str) -> bool {
    process.trim_start_matches(':') == "nemesis"
}

fn is_usual_process(process: &str) -> bool {
    process.parse::<u64>().is_ok() || is_nemesis(process)
}

/// Returns the columns of a line, as Jepsen (tabs) and spreadsheets write them.
fn separated_columns(line: &str, separator: char) -> Option<Vec<String>> {
    let mut is_quoted = false;
    let is_end = |letter: char| {
        is_quoted ^= letter == '"';
        letter == separator && !is_quoted
    };
    let columns: Vec<&str> = line.split(is_end).map(str::trim).collect();
    let quoted =
        columns.iter().any(|column| column.starts_with("\":") && TYPES.contains(&column.trim_matches('"')));
    let columns: Vec<String> = if quoted {
        // Spreadsheets quote every column and double the quotes inside.
        let unquote =
            |column: &str| column.strip_prefix('"')?.strip_suffix('"').map(|text| text.replace("\"\"", "\""));
        columns.into_iter().map(|column| unquote(column).unwrap_or(column.to_owned())).collect()
    } else {
        // Other ones quote only text.
        let unquote = |column: &str| {
            column.strip_prefix("\"\"\"")?.strip_suffix("\"\"\"").map(|text| format!("\"{text}\""))
        };
        columns.into_iter().map(|column| unquote(column).unwrap_or(column.to_owned())).collect()
    };
    let of_type = columns.iter().position(|column| TYPES.contains(&column.as_str()))?;
    let mut columns = columns.into_iter().skip(of_type.checked_sub(1)?);
    // A logger's prefix may precede the process.
    let first = columns.next()?;
    let process = first.rsplit([' ', ']']).next()?.to_owned();
    // Other text has commas too.
    if separator != '\t' && !is_usual_process(&process) && (of_type > 1 || process != first) {
        return None;
    }
    let columns: Vec<String> = std::iter::once(process).chain(columns).collect();
    (columns.len() >= 3 && !columns[0].is_empty()).then_some(columns)
}

/// Returns the columns of a line without tabs.
fn spaced_columns(line: &str) -> Option<Vec<String>> {
    let mut rest = line;
    let mut word = || {
        rest = rest.trim_start();
        let (word, after) = rest.split_at(rest.find(char::is_whitespace).unwrap_or(rest.len()));
        rest = after;
        (!word.is_empty()).then(|| word.to_owned())
    };
    let process = word()?;
    let kind = word()?;
    let f = word()?;
    if !is_usual_process(&process) || !TYPES.contains(&kind.as_str()) {
        return None;
    }
    let rest = rest.trim();
    let (value, error) = rest.split_at(form_length(rest));
    let columns = [process, kind, f, value.to_owned(), error.trim().to_owned()];
    Some(columns.into_iter().take_while(|column| !column.is_empty()).collect())
}

/// Returns the length of the EDN value at the start of a text.
fn form_length(text: &str) -> usize {
    let mut depth = 0_usize;
    let mut quoted = false;
    let mut escaped = false;
    for (at, letter) in text.char_indices() {
        match letter {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => quoted = !quoted,
            _ if quoted => {}
            '[' | '(' | '{' => depth += 1,
            ']' | ')' | '}' => depth = depth.saturating_sub(1),
            letter if letter.is_whitespace() && depth == 0 => return at,
            _ => {}
        }
    }
    text.len()
}

fn event(columns: &[String], mapping: &Mapping) -> Result<Line, String> {
    let mut fields = Map::new();
    for (name, text) in ["process", "type", "f", "value"].into_iter().zip(columns) {
        let value = Elements::new(text.as_bytes(), Notation::Edn).next_value();
        let value = value.map_err(|broken| format!("the {name} `{text}` is no EDN: {broken}"))?;
        fields.insert(name.to_owned(), value.unwrap_or(Value::Null));
    }
    if let Some(error) = columns.get(4) {
        fields.insert("error".to_owned(), Value::from(error.trim_start_matches(':')));
    }
    let text = Value::from(fields).to_string();
    let mut elements = Elements::new(text.as_bytes(), Notation::Json);
    let event = elements.next_text().map_err(|broken| broken.to_string())?;
    let renames = (!mapping.functions.is_empty()).then_some(mapping);
    let parsed = Parsed::new(
        event.ok_or("the event is empty")?,
        renames,
        &mut Dialect { is_of_tool: true, ..Dialect::new(mapping) },
    )
    .map_err(|BadLine(why)| why)?;
    parsed.map(|parsed| parsed.line).ok_or_else(|| NO_TYPE.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> History {
        assert!(is_printed(text));
        super::read(text.as_bytes(), Path::new("history.txt"), &Mapping::default()).expect("reads")
    }

    #[test]
    fn mapping_names_the_functions() {
        let mut mapping = Mapping::default();
        mapping.set("function.add=write-set").expect("a setting");
        let text = "0\t:invoke\t:write-set\t1\n0\t:ok\t:write-set\t1\n";
        let history = super::read(text.as_bytes(), Path::new("history.txt"), &mapping).expect("reads");
        assert_eq!(history.operations()[0].f, "add");
    }

    #[test]
    fn history_txt_is_read_as_its_edn() {
        let history = read(
            "0\t:invoke\t:read\t[1 nil]\n:nemesis\t:info\t:start\tnil\n0\t:ok\t:read\t[1 \"a b\"]\n\
             1\t:invoke\t:cas\t[1 [2 3]]\n1\t:info\t:cas\t[1 [2 3]]\t:timed out (ms)\n",
        );
        assert_eq!((history.problems(), &*history.header().scenario), (&[][..], "register"));
        let [read, cas] = history.operations() else { panic!("two operations") };
        assert_eq!(read.key.as_deref(), Some("1"));
        assert_eq!(read.answer().map(ToString::to_string), Some("\"a b\"".into()));
        assert!(cas.is_info() && history.faults().len() == 1);
    }

    #[test]
    fn tabs_may_have_become_spaces() {
        let history = read(
            "0  :invoke  :cas  [1 \"a ] b\"]\n:nemesis :info :start nil\n0  :fail  :cas  [1 \"a ] b\"]  :lost it\n",
        );
        assert_eq!(history.operations()[0].value.to_string(), "[1,\"a ] b\"]");
        let super::super::super::Outcome::Fail { error, .. } = &history.operations()[0].outcome else {
            panic!("it failed")
        };
        assert_eq!(error.kind, "lost it");
        assert!(!is_printed("{:process 1 :type :invoke :f :read}"));
    }

    #[test]
    fn columns_may_have_other_separators_and_colours() {
        for line in [
            "0,:invoke,:write,\"\"\"a, b\"\"\"",
            "0;:invoke;:write;\"a, b\"",
            "0\t\x1b[32m:invoke\x1b[0m\t:write\t\"a, b\"",
        ] {
            let history = read(&format!("{line}\n{}", line.replace("invoke", "ok")));
            assert_eq!(
                history.operations()[0].answer().map(ToString::to_string).as_deref(),
                Some("\"a, b\""),
                "{line}"
            );
        }
    }

    #[test]
    fn columns_may_be_quoted() {
        let history = read(
            "\"0\"\t\":invoke\"\t\":write\"\t\"\"\"a\"\"\"\n\"0\"\t\":ok\"\t\":write\"\t\"\"\"a\"\"\"\n",
        );
        assert_eq!(history.operations()[0].value.to_string(), "\"a\"");
    }

    #[test]
    fn a_log_has_other_lines_that_are_counted() {
        let history = read(
            "2024-05-01 12:00:00,123{GMT}\tINFO\t[jepsen test runner] jepsen.core: Running test\n\
             2024-05-01 12:00:01,123{GMT}\tINFO\t[jepsen worker 3] jepsen.util: 3\t:invoke\t:write\t5\n\
             2024-05-01 12:00:01,127{GMT}\tINFO\t[jepsen worker 3] jepsen.util: 3\t:ok\t:write\t5\n",
        );
        assert_eq!((history.operations().len(), history.operations()[0].process), (1, 3));
        assert_eq!(history.origin().rest().values().collect::<Vec<_>>(), [&1]);
    }
}
