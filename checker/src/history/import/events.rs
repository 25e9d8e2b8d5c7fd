//! Reads the events of a file in Jepsen's format, one after the other.

use std::collections::VecDeque;
use std::io::Read;
use std::path::Path;

use rustc_hash::FxHashMap;

use super::super::file::{ReadError, ReadErrorKind, Torn};
use super::bad_line::{BadLine, foreign};
use super::dialect::Dialect;
use super::digits::Marks;
use super::document::Document;
use super::elements::{Element, ElementError, Elements, KeptElement, Notation};
use super::line::{Client, Line, Parsed};
use super::mapping::Mapping;
use super::standard;
use super::time::{self, Time};
use super::words::Kind;

/// After so many other elements in a row, the file is not one of standard events, and they are no longer tried.
const IRREGULAR_MAX: u32 = 1000;

pub(super) struct EventReader<'a, R> {
    elements: Elements<R>,
    /// `None` if it is empty.
    mapping: Option<&'a Mapping>,
    /// The mapping that tells events from other maps, until the first element is read.
    at_start: Option<&'a Mapping>,
    /// The map around the events, if the file has one.
    document: Option<(Document, &'a Mapping)>,
    dialect: Dialect,
    /// Elements that were read to learn how the times are meant, each with the index of its list.
    ahead: VecDeque<(u32, KeptElement)>,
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
    pub(super) fn new(
        input: R,
        path: &'a Path,
        notation: Notation,
        mapping: &'a Mapping,
    ) -> EventReader<'a, R> {
        EventReader {
            elements: Elements::new(input, notation),
            mapping: Some(mapping).filter(|mapping| !mapping.is_empty()),
            at_start: Some(mapping),
            document: None,
            dialect: Dialect { is_of_tool: notation == Notation::Edn, ..Dialect::new(mapping) },
            ahead: VecDeque::new(),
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
        if self.irregular < IRREGULAR_MAX && self.mapping.is_none() && self.ahead.is_empty() {
            if let Some((number, mut line)) =
                self.elements.try_next(|parser| standard::event(parser, self.dialect.is_verbatim))
            {
                self.irregular = 0;
                self.dialect.names.has_invocations |= line.kind == Kind::Invoke;
                if line.time > Some(time::whole(0)) {
                    self.dialect.timeline.note_marks(Marks::None);
                }
                line.list = self.elements.lists();
                return Ok(Some((number, line)));
            }
            self.irregular += 1;
        }
        self.next_of_any_form()
    }

    /// Returns what was learned about the file, once it has been read.
    pub(super) fn into_dialect(self) -> Dialect {
        self.dialect
    }

    /// Reads this file as the continuation of another one.
    pub(super) fn after(mut self, mut dialect: Dialect) -> EventReader<'a, R> {
        dialect.timeline.next_file();
        dialect.names.has_invocations = false;
        self.dialect = dialect;
        self
    }

    /// Reads ahead until an element tells how the times are meant, or to the end.
    fn survey(&mut self) -> Result<(), ReadError> {
        let mut at = 0;
        while self.dialect.timeline.needs_survey() {
            if at == self.ahead.len() {
                let kept = self.elements.next_text().map(|element| element.as_ref().map(Element::keep));
                let Some(kept) = kept.map_err(|broken| self.unreadable(broken))? else { break };
                self.ahead.push_back((self.elements.lists(), kept));
            }
            let element = self.ahead[at].1.element();
            Parsed::survey(element, self.mapping, &mut self.dialect)
                .map_err(|BadLine(why)| foreign(self.path, element.line, why))?;
            at += 1;
        }
        self.dialect.timeline.end_survey();
        Ok(())
    }

    fn unreadable(&self, broken: ElementError) -> ReadError {
        match broken {
            ElementError::Io(error) => {
                ReadError::new(self.path, self.elements.line(), ReadErrorKind::Io(error))
            }
            ElementError::Torn | ElementError::Syntax(_) => {
                foreign(self.path, self.elements.line(), broken.to_string())
            }
        }
    }

    fn end(&mut self) -> Result<(), ReadError> {
        if let Some((document, mapping)) = self.document.take() {
            let others =
                document.leave(&mut self.elements, mapping).map_err(|broken| self.unreadable(broken))?;
            others.iter().for_each(|name| self.dialect.notes.unread(name));
        }
        Ok(())
    }

    /// Without a torn last event, its call stays open. That does not hold for a line with a whole call, whose write others may have read.
    fn end_at(&mut self, broken: ElementError) -> Result<(), ReadError> {
        let line = self.elements.line();
        match self.elements.torn_bytes() {
            None => Err(self.unreadable(broken)),
            Some(bytes) if self.dialect.names.has_invocations => {
                self.dialect.torn = Some(Torn { line, bytes, reason: broken.to_string() });
                Ok(())
            }
            Some(_) => Err(foreign(self.path, line, format!("{broken}; complete or delete the last line"))),
        }
    }

    fn next_of_any_form(&mut self) -> Result<Option<(u64, Line)>, ReadError> {
        if let Some(mapping) = self.at_start.take() {
            let document =
                Document::enter(&mut self.elements, mapping).map_err(|broken| self.unreadable(broken))?;
            self.document = document.map(|document| (document, mapping));
        }
        let kept = self.ahead.pop_front();
        let element = match &kept {
            Some((_, kept)) => kept.element(),
            None => match self.elements.next_text() {
                Ok(Some(element)) => element,
                Ok(None) => return self.end().map(|()| None),
                Err(broken) => return self.end_at(broken).map(|()| None),
            },
        };
        let number = element.line;
        let parsed = Parsed::new(element, self.mapping, &mut self.dialect);
        let again = (parsed.is_err() && self.dialect.timeline.needs_survey()).then(|| element.keep());
        let list = kept.map_or(self.elements.lists(), |(list, _)| list);
        if let Some(element) = again {
            self.ahead.push_front((list, element));
            self.survey()?;
            return self.next_of_any_form();
        }
        let mut parsed = parsed.map_err(|BadLine(why)| foreign(self.path, number, why))?;
        if let Some(Parsed { line, answer }) = &mut parsed
            && line.client == Client::Unnamed
            && (answer.is_some() || line.call.is_none())
        {
            line.client.clone_from(&self.client);
            answer.iter_mut().for_each(|answer| answer.client.clone_from(&self.client));
        }
        let mut line = match parsed {
            Some(Parsed { line, answer: None }) if !line.source.is_whole => line,
            Some(Parsed { mut line, mut answer }) => {
                // A client may stand for several threads. Then a call gets a process of its own.
                let last = self.ends.get(&line.client).copied();
                if last.is_some() && line.time < last {
                    line.client = Client::Unnamed;
                    line.call = Some(format!("line {number}"));
                    if let Some(answer) = &mut answer {
                        answer.client = Client::Unnamed;
                        answer.call.clone_from(&line.call);
                    }
                } else if let Some(end) = answer.as_ref().map_or(line.time, |answer| answer.time) {
                    self.ends.insert(line.client.clone(), end);
                }
                self.answer = answer.map(|answer| (number, Line { list, ..*answer }));
                line
            }
            None => Line::description(),
        };
        line.list = list;
        Ok(Some((number, line)))
    }
}
