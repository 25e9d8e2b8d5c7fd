//! Reads the events of a file in Jepsen's format, one after the other.

use std::io::Read;
use std::path::Path;

use rustc_hash::FxHashMap;

use super::super::file::{ReadError, ReadErrorKind};
use super::elements::{ElementError, Elements, Notation};
use super::field_names::FieldNames;
use super::jepsen::foreign;
use super::line::{Client, Line, Parsed};
use super::standard;
use super::time::Time;
use super::words::Kind;

/// After so many other elements in a row, the file is not one of standard events, and they are no longer tried.
const IRREGULAR_MAX: u32 = 1000;

pub(super) struct EventReader<'a, R> {
    elements: Elements<R>,
    names: FieldNames,
    path: &'a Path,
    /// The answer of the call that was read last, if one element held both.
    answer: Option<(u64, Line)>,
    /// The latest end of each client's calls, if elements hold whole calls.
    ends: FxHashMap<Client, Time>,
    /// The client of calls that name none.
    client: Client,
    /// Number of elements since the last standard event.
    irregular: u32,
}

impl<'a, R: Read> EventReader<'a, R> {
    pub(super) fn new(input: R, path: &'a Path, notation: Notation) -> EventReader<'a, R> {
        EventReader {
            elements: Elements::new(input, notation),
            names: FieldNames::default(),
            path,
            answer: None,
            ends: FxHashMap::default(),
            client: Client::Unnamed,
            irregular: 0,
        }
    }

    /// Names the client of all calls that name none.
    pub(super) fn with_client(self, name: String) -> EventReader<'a, R> {
        EventReader { client: Client::Name(name), ..self }
    }

    /// Returns the next event and its line in the file.
    #[inline]
    pub(super) fn next(&mut self) -> Result<Option<(u64, Line)>, ReadError> {
        if let Some(answer) = self.answer.take() {
            return Ok(Some(answer));
        }
        if self.irregular < IRREGULAR_MAX {
            if let Some((number, mut line)) = self.elements.try_next(standard::event) {
                self.irregular = 0;
                self.names.has_invocations |= line.kind == Kind::Invoke;
                line.list = self.elements.lists();
                return Ok(Some((number, line)));
            }
            self.irregular += 1;
        }
        self.next_of_any_form()
    }

    fn next_of_any_form(&mut self) -> Result<Option<(u64, Line)>, ReadError> {
        let element = match self.elements.next_text() {
            Ok(Some(element)) => element,
            Ok(None) => return Ok(None),
            Err(ElementError::Io(error)) => {
                return Err(ReadError::new(self.path, self.elements.line(), ReadErrorKind::Io(error)));
            }
            Err(broken @ (ElementError::Torn | ElementError::Syntax(_))) => {
                return Err(foreign(self.path, self.elements.line(), broken.to_string()));
            }
        };
        let number = element.line;
        let mut parsed =
            Parsed::new(element, &mut self.names).map_err(|why| foreign(self.path, number, why))?;
        if let Some(Parsed { line, answer }) = &mut parsed
            && line.client == Client::Unnamed
            && (answer.is_some() || line.call.is_none())
        {
            line.client.clone_from(&self.client);
            answer.iter_mut().for_each(|answer| answer.client.clone_from(&self.client));
        }
        let list = self.elements.lists();
        let mut line = match parsed {
            Some(Parsed { line, answer: None }) => line,
            Some(Parsed { mut line, answer: Some(mut answer) }) => {
                // A client may stand for several threads. Then a call gets a process of its own.
                let last = self.ends.get(&line.client).copied();
                if last.is_some() && line.time < last {
                    line.client = Client::Unnamed;
                    line.call = Some(format!("line {number}"));
                    answer.client = Client::Unnamed;
                    answer.call.clone_from(&line.call);
                } else if let Some(end) = answer.time {
                    self.ends.insert(line.client.clone(), end);
                }
                self.answer = Some((number, Line { list, ..*answer }));
                line
            }
            None => Line::description(),
        };
        line.list = list;
        Ok(Some((number, line)))
    }
}
