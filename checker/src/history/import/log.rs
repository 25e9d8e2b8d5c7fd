//! Reads events from the log of a program. A line has the fields of an event as `name=value` pairs, as JSON or as a printed
//! object. Before them may stand a time, a thread, a level and a word such as `start`. The lines become JSON.

use std::io::{self, BufRead};

use serde_json::{Map, Value};

use super::super::numbers;
use super::elements::{Elements, Notation};
use super::event_limit::read_text;
use super::field_names::{Field, field};
use super::mapping::Mapping;
use super::table::JsonLines;
use super::time::Time;
use super::words::is_type;
use super::{cut_line, logfmt, record};

/// Number of lines of which one must describe an event.
const LINES_MAX: usize = 20;
/// Levels of lines, of which some are also types of events.
const LEVELS: [&str; 9] =
    ["info", "error", "warn", "warning", "debug", "trace", "notice", "fatal", "critical"];
/// Parts of the names of clients and threads.
const CLIENTS: [&str; 7] = ["client", "worker", "thread", "process", "session", "conn", "goroutine"];

/// Returns whether a text is such a log.
pub(super) fn is_log(start: &[u8], mapping: &Mapping) -> bool {
    let lines = start.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty());
    let mut lines = lines.take(LINES_MAX).filter_map(|line| std::str::from_utf8(line).ok());
    lines.any(|line| !line.starts_with(';') && !line.starts_with("# ") && event(line, mapping).is_some())
}

/// Returns the lines as JSON. Those that describe no event become observations.
pub(super) fn json_lines(
    mut input: impl BufRead,
    mapping: &Mapping,
) -> JsonLines<impl FnMut(&mut Vec<u8>) -> io::Result<bool>> {
    let mut buffer = Vec::new();
    JsonLines::new(move |line| {
        let Some(text) = read_text(&mut input, &mut buffer)? else { return Ok(false) };
        if !text.trim().is_empty() {
            let mut event = event(text, mapping).unwrap_or_else(|| other_line(mapping));
            if cut_line::may_be_cut(text.as_bytes()) {
                event.insert(cut_line::MARK.to_owned(), true.into());
            }
            serde_json::to_writer(line, &event)?;
        }
        Ok(true)
    })
}

fn other_line(mapping: &Mapping) -> Map<String, Value> {
    // With a mapping, the standard names may have no meaning. An element without fields is counted too.
    let fields = [("type", "info"), ("process", "log"), ("f", "other line")];
    fields
        .into_iter()
        .filter(|_| mapping.is_empty())
        .map(|(name, value)| (name.to_owned(), value.into()))
        .collect()
}

fn event(line: &str, mapping: &Mapping) -> Option<Map<String, Value>> {
    let line = line.trim();
    let names_event = |event: &Map<String, Value>| mapping.is_event_header(event.keys().map(String::as_str));
    if let Some(event) = logfmt::fields(line).or_else(|| record::fields(line)) {
        // k6 writes what a script logs into the message.
        let message = event.get("msg").and_then(Value::as_object).cloned();
        return Some(message.unwrap_or(event)).filter(names_event);
    }
    let (head, mut event) = split(line)?;
    add_head(&mut event, head);
    Some(event).filter(names_event)
}

/// Adds the time, type and client that stand before the fields, unless the fields tell them too.
fn add_head(event: &mut Map<String, Value>, head: &str) {
    let mut add = |wanted: Field, name: &str, value: Option<&str>| {
        let is_told = event.keys().any(|name| field(name).is_some_and(|(field, _)| field == wanted));
        if let Some(value) = value
            && !is_told
        {
            event.insert(name.to_owned(), value.into());
        }
    };
    let words = head.split_whitespace().map(|word| word.trim_matches(['[', ']', '(', ')', ':', '-', ',']));
    let words: Vec<&str> = words.collect();
    let (time, words) = time(&words);
    add(Field::Time, "time", time.as_deref());
    add(Field::Type, "type", words.iter().rev().copied().find(|word| is_kind(word)));
    add(Field::Client, "client", words.iter().copied().find(|word| is_client(word)));
}

fn is_kind(word: &str) -> bool {
    !LEVELS.iter().any(|level| word.eq_ignore_ascii_case(level)) && is_type(&Value::from(word).to_string())
}

fn is_client(word: &str) -> bool {
    let is_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '-' | '_' | '#');
    let word = word.to_ascii_lowercase();
    word.chars().all(is_name)
        && word.ends_with(|last: char| last.is_ascii_digit())
        && CLIENTS.iter().any(|known| word.contains(known))
}

/// Splits a line before its fields.
fn split(line: &str) -> Option<(&str, Map<String, Value>)> {
    if let Some(at) = line.find('{').filter(|at| *at > 0)
        && let Some(fields) = object(&line[at..])
    {
        return Some((&line[..at], fields));
    }
    // Pairs within a string are no fields.
    let first = line.find('=').filter(|at| line[..*at].matches('"').count().is_multiple_of(2))?;
    let at = line[..first].rfind(char::is_whitespace)?;
    Some((&line[..at], logfmt::fields(&line[at..])?))
}

/// Parses a JSON object, which may also hold `Infinity`.
fn object(text: &str) -> Option<Map<String, Value>> {
    numbers::parse(text).ok().or_else(|| {
        let mut elements = Elements::new(text.as_bytes(), Notation::Json);
        let (_, Value::Object(fields)) = elements.next_element().ok()?? else { return None };
        (text.ends_with('}') && elements.next_element().ok()?.is_none()).then_some(fields)
    })
}

/// Returns the time at the start, which may consist of two words, and the other words.
fn time<'a>(words: &'a [&'a str]) -> (Option<String>, &'a [&'a str]) {
    for length in [2, 1] {
        if let Some((time, rest)) = words.split_at_checked(length)
            && time.iter().all(|word| word.starts_with(|first: char| first.is_ascii_digit()))
            && Time::new(&time.join(" ").into()).is_some()
        {
            return (Some(time.join(" ")), rest);
        }
    }
    (None, words)
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn head_of_a_line_completes_the_event() {
        let want = r#"{"client":"client-0","key":"x","op":"write","time":"2024-05-01 12:00:00,003","type":"start","value":1}"#;
        for line in [
            "2024-05-01 12:00:00,003 - client-0 - INFO - start op=write key=x value=1",
            "2024-05-01 12:00:00,003 [client-0] INFO  c.e.StoreTest - start op=write key=x value=1",
            "2024-05-01 12:00:00,003\tINFO\tkv/client.go:41\tclient-0\tstart\t{\"op\": \"write\", \"key\": \"x\", \"value\": 1}",
        ] {
            let text = format!("the test begins\n{line}\n\n");
            assert!(is_log(text.as_bytes(), &Mapping::default()));
            let mut json = String::new();
            json_lines(text.as_bytes(), &Mapping::default()).read_to_string(&mut json).expect("reads");
            let lines: Vec<&str> = json.lines().collect();
            assert_eq!(lines, [r#"{"f":"other line","process":"log","type":"info"}"#, want, ""], "{line}");
        }
        for other in
            ["{\"f\":\"read\",\"type\":\"ok\",\"process\":1}", "{:type :ok, :f :read}", "w 1 5", "a=1 b=2"]
        {
            assert!(!is_log(other.as_bytes(), &Mapping::default()), "{other}");
        }
    }
}
