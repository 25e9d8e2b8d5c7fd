//! Finds the events of a file that is one map, such as `{"meta": {...}, "ops": [...]}`.

use std::io::Read;

use super::super::text::{fields, plain};
use super::elements::{ElementError, Elements, Notation};
use super::mapping::Mapping;
use super::parse::{Parser, syntax};

pub(super) const SEVERAL_LISTS: &str =
    "the events are in several lists of this map; `jq -c '.[][]'` joins them";

/// A position within the maps of such a file.
#[derive(Clone, Debug)]
pub(super) struct Document {
    /// Number of open maps.
    depth: usize,
    /// The names of the outermost fields that were passed over.
    skipped: Vec<String>,
}

impl Document {
    /// Moves to the first event. Returns `None` and reads nothing if the file is no such map.
    pub(super) fn enter(
        elements: &mut Elements<impl Read>,
        mapping: &Mapping,
    ) -> Result<Option<Document>, ElementError> {
        elements.enter(|parser| {
            let mut document = Document { depth: 1, skipped: Vec::new() };
            parser.at += 1;
            let has_list = document.find_list(parser, mapping)?;
            // An event may have a list of steps.
            let names = document.skipped.iter().map(String::as_str);
            let is_event = !mapping.takes_any_names && mapping.is_event_header(names);
            Ok((has_list && !is_event).then_some(document))
        })
    }

    /// Reads the rest of the file after the last event, and returns the names of the other fields.
    pub(super) fn leave(
        self,
        elements: &mut Elements<impl Read>,
        mapping: &Mapping,
    ) -> Result<Vec<String>, ElementError> {
        elements.leave(|parser| {
            let mut rest = self.clone();
            // The name of each list may be that of a client, but also that of a key or a test.
            if rest.find_list(parser, mapping)? { Err(syntax(SEVERAL_LISTS)) } else { Ok(rest.skipped) }
        })
    }

    /// Parses on to the first event of the next list, or to the end of the outermost map. Returns whether there is such a list.
    fn find_list(&mut self, parser: &mut Parser<'_>, mapping: &Mapping) -> Result<bool, ElementError> {
        while self.depth > 0 {
            parser.skip_space()?;
            if parser.peek()? == b'}' {
                parser.at += 1;
                self.depth -= 1;
                continue;
            }
            let name = plain(&value(parser)?).into_owned();
            parser.skip_space()?;
            if parser.notation == Notation::Json && parser.peek()? == b':' {
                parser.at += 1;
                parser.skip_space()?;
            }
            let is_outer = self.depth == 1;
            if parser.peek()? == b'{' {
                parser.at += 1;
                self.depth += 1;
            } else if enter_events(parser, mapping)? {
                // The last outer field then holds the events.
                self.skipped.pop_if(|_| !is_outer);
                return Ok(true);
            } else {
                value(parser)?;
            }
            self.skipped.extend(is_outer.then_some(name));
        }
        Ok(false)
    }
}

/// Passes the `[` of a list whose first element is an event. Returns whether the value at the position is such a list.
fn enter_events(parser: &mut Parser<'_>, mapping: &Mapping) -> Result<bool, ElementError> {
    /// A step of a transaction has a function, a key and a value, but no client, type or time.
    const STEP_FIELDS: usize = 3;
    let start = parser.at;
    let mut is_event = false;
    if parser.next()? == b'[' {
        parser.skip_space()?;
        if parser.peek()? == b'{' {
            let first = value(parser)?;
            let names: Vec<_> = fields(&first).into_iter().flatten().map(|(name, _)| plain(name)).collect();
            is_event = names.len() > STEP_FIELDS && mapping.is_event_header(names.iter().map(AsRef::as_ref));
        }
    }
    parser.at = start + usize::from(is_event);
    Ok(is_event)
}

/// Parses the next value, and returns it as JSON text.
fn value(parser: &mut Parser<'_>) -> Result<String, ElementError> {
    parser.event = None;
    loop {
        parser.text.clear();
        parser.skip_space()?;
        if parser.value(1)? {
            return Ok(String::from_utf8_lossy(parser.text).into_owned());
        }
    }
}
