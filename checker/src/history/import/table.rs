//! Reads events from a table, as spreadsheets save them: a row of names, and a row for each event. Titles may precede the
//! names. The rows become JSON, one line each.

use std::io::{self, Read, Write};

use serde_json::{Number, Value};

use super::super::numbers;
use super::cut_line;
use super::digits::{Digits, Marks};
use super::event_limit::Limited;
use super::field_names::Field;
use super::mapping::Mapping;

/// Maximum number of rows before the names.
const TITLES_MAX: usize = 10;

/// Returns the separator of a table; `None` if the text is no table of events.
pub(super) fn separator(start: &[u8], mapping: &Mapping) -> Option<u8> {
    let mut lines = start.split(|byte| *byte == b'\n').take(1 + TITLES_MAX);
    lines.find_map(|line| {
        let line =
            std::str::from_utf8(line).ok().filter(|line| !line.trim_start().starts_with(['{', '[']))?;
        let is_header = |separator: &u8| {
            let names = line.split(char::from(*separator));
            mapping.is_event_header(names.map(|name| name.trim().trim_matches('"')))
        };
        b",;\t|".iter().copied().find(is_header)
    })
}

struct Heading {
    name: String,
    /// Whether an empty cell is null: a call without an end, or an answer that found nothing.
    tells_nothing: bool,
    holds_time: bool,
    holds_end: bool,
    holds_data: bool,
}

impl Heading {
    fn new(name: &str, mapping: &Mapping) -> Heading {
        let field = mapping.column(name);
        Heading {
            name: name.to_owned(),
            tells_nothing: matches!(field, Some((Field::End | Field::Duration | Field::Answer, _)))
                || mapping.is_verbatim && field.is_none(),
            // `returned` may also hold the answer.
            holds_time: matches!(
                field,
                Some((Field::Time | Field::Start | Field::Duration, _) | (Field::End, 0))
            ),
            holds_end: matches!(field, Some((Field::End, _))),
            holds_data: match field {
                Some((Field::Value | Field::Answer, _)) => !mapping.is_verbatim,
                field => matches!(field, Some((Field::Key, _))),
            },
        }
    }

    /// Converts a cell. `decimal` is the mark that the user named.
    fn value(&self, cell: &str, separator: u8, decimal: Option<char>) -> Value {
        if cell.is_empty() {
            return Value::Null;
        }
        let digits = Digits::new(cell).filter(|digits| digits.marks != Marks::None);
        let number = match (digits, decimal) {
            // The timeline decides what the marks in a time mean.
            (Some(digits), _)
                if self.holds_time && (digits.marks != Marks::Decimal('.') || decimal.is_some()) =>
            {
                return cell.into();
            }
            (Some(digits), Some(decimal)) if digits.allows(decimal) => Some(digits.plain(decimal)),
            // Spreadsheets write a decimal comma where a semicolon separates the columns.
            (Some(digits), None)
                if separator == b';' && digits.decimal_mark() == ',' && !cell.contains('.') =>
            {
                Some(digits.plain(','))
            }
            _ => None,
        };
        value(number.as_deref().unwrap_or(cell), self.holds_data)
    }
}

/// Returns the rows of a table as lines of JSON.
pub(super) fn json_rows(
    input: impl Read,
    separator: u8,
    mapping: &Mapping,
) -> JsonLines<impl FnMut(&mut Vec<u8>) -> io::Result<bool>> {
    let mut rows = csv::ReaderBuilder::new()
        .delimiter(separator)
        .has_headers(false)
        .flexible(true)
        .trim(csv::Trim::All)
        .from_reader(Limited::new(input));
    let mut row = csv::StringRecord::new();
    let mut columns: Vec<Heading> = Vec::new();
    JsonLines::new(move |line| {
        rows.get_mut().begin_event();
        if !rows.read_record(&mut row).map_err(io::Error::other)? {
            return Ok(false);
        }
        // Joined tables have names before each part.
        let may_be_names = columns.is_empty()
            || row.get(0).is_some_and(|cell| columns.iter().any(|column| column.name == cell));
        if may_be_names && mapping.is_event_header(row.iter()) {
            columns = row.iter().map(|name| Heading::new(name, mapping)).collect();
        } else if !columns.is_empty() && !row.iter().all(is_rule) {
            let cells = columns.iter().zip(&row);
            let told = cells.filter(|(column, cell)| {
                !column.name.is_empty() && (column.tells_nothing || !cell.is_empty())
            });
            line.push(b'{');
            for (at, (column, cell)) in told.enumerate() {
                line.extend((at > 0).then_some(b','));
                serde_json::to_writer(&mut *line, &column.name)?;
                line.push(b':');
                serde_json::to_writer(&mut *line, &column.value(cell, separator, mapping.times.decimal))?;
            }
            // A row that is cut off before or within its end has no end, or one before its start.
            if rows.get_ref().has_ended() && !columns.last().is_some_and(|column| column.holds_end) {
                write!(line, r#","{}":true"#, cut_line::MARK)?;
            }
            line.push(b'}');
        }
        Ok(true)
    })
}

/// Lines of JSON that are made while they are read.
pub(super) struct JsonLines<F> {
    /// Adds the next line, which may be empty. Returns `false` at the end.
    next: F,
    line: Vec<u8>,
    /// Number of bytes of `line` that were returned.
    at: usize,
}

impl<F: FnMut(&mut Vec<u8>) -> io::Result<bool>> JsonLines<F> {
    pub(super) fn new(next: F) -> JsonLines<F> {
        JsonLines { next, line: Vec::new(), at: 0 }
    }
}

impl<F: FnMut(&mut Vec<u8>) -> io::Result<bool>> Read for JsonLines<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.at == self.line.len() {
            self.line.clear();
            self.at = 0;
            if !(self.next)(&mut self.line)? {
                return Ok(0);
            }
            self.line.push(b'\n');
        }
        let read = (&self.line[self.at..]).read(buffer)?;
        self.at += read;
        Ok(read)
    }
}

/// Returns whether a cell only belongs to the frame of a table, as `psql` and Markdown draw it.
fn is_rule(cell: &str) -> bool {
    let is_count = || cell.starts_with('(') && (cell.ends_with(" rows)") || cell.ends_with(" row)"));
    cell.bytes().all(|byte| matches!(byte, b'-' | b'+' | b':' | b'=' | b'`' | b' ')) || is_count()
}

/// Converts a cell: a number, a truth value, nothing, JSON, or otherwise text.
pub(super) fn value(cell: &str, is_data: bool) -> Value {
    match cell.to_ascii_lowercase().as_str() {
        // Programs write truth values in different letter cases.
        flag @ ("true" | "false") if is_data => return flag.into(),
        _ if is_data => {}
        "true" => return true.into(),
        "false" => return false.into(),
        "" | "null" | "nil" | "none" => return Value::Null,
        _ => {}
    }
    // Spreadsheets and pandas write whole numbers as 7.0. Other notations of a number, such as the version 1.10, are text.
    let plain = cell.strip_suffix(".0").unwrap_or(cell);
    if let Some(number) =
        serde_json::from_str::<Number>(plain).ok().filter(|number| number.to_string() == plain)
    {
        return number.into();
    }
    if !cell.starts_with(['[', '{', '"']) {
        return cell.into();
    }
    // pandas writes lists as Python prints them.
    let python =
        || cell.replace('\'', "\"").replace("None", "null").replace("True", "true").replace("False", "false");
    let read = numbers::parse(cell).ok();
    read.or_else(|| numbers::parse(&python()).ok()).unwrap_or_else(|| cell.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_become_lines_of_json() {
        for (text, wanted) in [
            ("process,type,f,value\n0,invoke,write,1\n\n0,ok,write,\"[1, \"\"a\"\"]\"\n", b','),
            (
                "\n process | type   | f     | value\n---------+--------\n 0 | invoke | write | 1\n 0|ok|write|[1, \"a\"]\n(2 rows)\n",
                b'|',
            ),
            ("My run;;;\n\nprocess;type;f;value\n0;invoke;write;1,0\n0;ok;write;[1, \"a\"]\n;;;\n", b';'),
        ] {
            assert_eq!(separator(text.as_bytes(), &Mapping::default()), Some(wanted));
            let mut json = String::new();
            json_rows(text.as_bytes(), wanted, &Mapping::default()).read_to_string(&mut json).expect("reads");
            let lines: Vec<&str> = json.lines().filter(|line| !line.is_empty()).collect();
            let want = [
                r#"{"process":0,"type":"invoke","f":"write","value":1}"#,
                r#"{"process":0,"type":"ok","f":"write","value":[1,"a"]}"#,
            ];
            assert_eq!(lines, want);
        }
        assert_eq!(separator(b"{\"process\":0,\"type\":\"ok\",\"f\":\"read\"}\n", &Mapping::default()), None);
        assert_eq!(separator(b"w 1 5\nr 1 5\n", &Mapping::default()), None);
    }
}
