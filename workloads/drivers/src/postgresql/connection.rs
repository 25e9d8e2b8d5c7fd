//! Statements in the extended query protocol. All messages up to a `Sync` take one round trip, and after an error the server skips
//! the rest of them.

use super::messages::{Messages, malformed, unsendable};
use super::notice::Notice;
use crate::sql::{Connection, Isolation, Rows, Statement};
use crate::{Argument, Error};
use async_trait::async_trait;
use core::fmt::NumBuffer;
use fallible_iterator::FallibleIterator;
use postgres_protocol::IsNull;
use postgres_protocol::message::backend::{DataRowBody, Message};
use postgres_protocol::message::frontend::{self, BindError};
use std::collections::VecDeque;
use std::{io, iter};

/// The name of a statement or a portal that lasts only until the next one.
const UNNAMED: &str = "";

pub(super) struct Backend {
    messages: Messages,
    /// By the number of a statement.
    is_prepared: Vec<bool>,
    /// For each `Parse` without an answer, the number of its statement if it has a name.
    parsing: VecDeque<Option<usize>>,
    is_in_transaction: bool,
}

impl Backend {
    pub(super) fn new(messages: Messages) -> Backend {
        Backend { messages, is_prepared: Vec::new(), parsing: VecDeque::new(), is_in_transaction: false }
    }

    fn write_unnamed(&mut self, sql: &str) -> Result<(), Error> {
        frontend::parse(UNNAMED, sql, [], &mut self.messages.output).map_err(unsendable)?;
        self.parsing.push_back(None);
        self.write_call(UNNAMED, &mut iter::empty())
    }

    fn write_prepared(&mut self, statement: &Statement, arguments: &[Argument<'_>]) -> Result<(), Error> {
        if self.is_prepared.len() <= statement.number {
            self.is_prepared.resize(statement.number + 1, false);
        }
        if !self.is_prepared[statement.number] {
            frontend::parse(&statement.name, &statement.text, [], &mut self.messages.output)
                .map_err(unsendable)?;
            self.parsing.push_back(Some(statement.number));
        }
        self.write_call(&statement.name, &mut statement.values(arguments))
    }

    /// Values go as text, so the server chooses their types.
    fn write_call(
        &mut self,
        name: &str,
        values: &mut dyn Iterator<Item = Argument<'_>>,
    ) -> Result<(), Error> {
        let output = &mut self.messages.output;
        let bound = frontend::bind(
            UNNAMED,
            name,
            [],
            values,
            |value, output| {
                let mut digits = NumBuffer::new();
                let text = match value {
                    Argument::Integer(number) => number.format_into(&mut digits),
                    Argument::Text(text) => text,
                };
                output.extend_from_slice(text.as_bytes());
                Ok(IsNull::No)
            },
            [],
            output,
        );
        bound.map_err(|error| match error {
            BindError::Conversion(why) => unsendable(io::Error::other(why)),
            BindError::Serialization(why) => unsendable(why),
        })?;
        frontend::execute(UNNAMED, 0, output).map_err(unsendable)
    }

    /// Reads until the server is ready again. A statement outside of a transaction commits only after its `CommandComplete`.
    async fn round_trip(&mut self, rows: &mut Rows) -> Result<(), Error> {
        frontend::sync(&mut self.messages.output);
        self.messages.flush().await?;
        let mut outcome = Ok(());
        loop {
            match self.messages.next().await? {
                Message::ParseComplete => {
                    if let Some(Some(number)) = self.parsing.pop_front() {
                        self.is_prepared[number] = true;
                    }
                }
                Message::DataRow(row) => push_row(&row, rows)?,
                Message::CommandComplete(body) => {
                    let count = body.tag().map_err(malformed)?.rsplit(' ').next();
                    rows.affected = count.and_then(|count| count.parse().ok()).unwrap_or(0);
                }
                Message::ErrorResponse(body) => {
                    let notice = Notice::parse(body.fields())?;
                    outcome = outcome.and(Err(notice.of_statement()));
                    if notice.is_fatal() {
                        return outcome;
                    }
                }
                Message::NoticeResponse(body) => {
                    let notice = Notice::parse(body.fields())?;
                    if notice.is_cancelled_replication() {
                        return Err(Error::unknown(notice.text()));
                    }
                }
                Message::ReadyForQuery(body) => {
                    self.is_in_transaction = body.status() != b'I';
                    self.parsing.clear();
                    return outcome;
                }
                Message::BindComplete
                | Message::EmptyQueryResponse
                | Message::ParameterStatus(_)
                | Message::NotificationResponse(_) => {}
                _ => {
                    return Err(Error::unknown(
                        "the server's answer has no rows, but other data, as after COPY",
                    ));
                }
            }
        }
    }

    async fn select_text(&mut self, sql: &str) -> Result<String, Error> {
        let mut rows = Rows::default();
        self.query(sql, &mut rows).await?;
        Ok(String::from_utf8_lossy(rows.first().unwrap_or_default()).into_owned())
    }
}

impl Drop for Backend {
    fn drop(&mut self) {
        self.messages.terminate();
    }
}

fn push_row(row: &DataRowBody, rows: &mut Rows) -> Result<(), Error> {
    rows.count_row(row.buffer().len())?;
    if !rows.discards_cells {
        let mut ranges = row.ranges();
        while let Some(range) = ranges.next().map_err(malformed)? {
            rows.push_cell(&row.buffer()[range.unwrap_or_default()]);
        }
    }
    Ok(())
}

#[async_trait]
impl Connection for Backend {
    fn is_usable(&mut self) -> bool {
        !self.is_in_transaction && self.messages.is_idle()
    }

    async fn query(&mut self, sql: &str, rows: &mut Rows) -> Result<(), Error> {
        self.write_unnamed(sql)?;
        self.round_trip(rows).await
    }

    async fn execute(
        &mut self,
        statement: &Statement,
        arguments: &[Argument<'_>],
        rows: &mut Rows,
    ) -> Result<(), Error> {
        self.write_prepared(statement, arguments)?;
        self.round_trip(rows).await
    }

    async fn enqueue(
        &mut self,
        statement: &Statement,
        arguments: &[Argument<'_>],
        _rows: &mut Rows,
    ) -> Result<(), Error> {
        self.write_prepared(statement, arguments)
    }

    /// Each transaction names its level, because a pooler may hand the settings of a session to other clients.
    async fn begin(&mut self, isolation: Option<Isolation>) -> Result<(), Error> {
        match isolation {
            Some(Isolation(level)) => self.write_unnamed(&format!("BEGIN ISOLATION LEVEL {level}")),
            None => self.write_unnamed("BEGIN"),
        }
    }

    async fn is_standby(&mut self) -> Result<bool, Error> {
        Ok(self.select_text("SELECT pg_is_in_recovery()").await? == "t")
    }

    async fn version(&mut self) -> Result<String, Error> {
        let text = self.select_text("SELECT version()").await?;
        // The platform and the compiler follow.
        let words = text.split(' ').take_while(|word| *word != "on" && !word.starts_with('('));
        Ok(words.collect::<Vec<_>>().join(" "))
    }
}
