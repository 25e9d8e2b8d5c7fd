//! The command phase. Each statement waits for the answer to the one before, since the server goes on after an error: it would commit
//! the rest of a transaction.

use super::packets::{EOF, ERROR, OK, Packets, Reader, malformed, write_string};
use super::server_error::ServerError;
use crate::sql::{Connection, Isolation, Rows, Statement};
use crate::{Argument, Error, ErrorKind};
use async_trait::async_trait;
use core::fmt::NumBuffer;

const COM_QUIT: u8 = 0x01;
const COM_QUERY: u8 = 0x03;
const COM_STMT_PREPARE: u8 = 0x16;
const COM_STMT_EXECUTE: u8 = 0x17;

/// Bits of the server's status.
const IN_TRANSACTION: u64 = 1;
const MORE_RESULTS: u64 = 1 << 3;

const TYPE_LONGLONG: u8 = 0x08;
const TYPE_VAR_STRING: u8 = 0xFD;

#[derive(Clone, Copy, Debug)]
enum RowFormat {
    Text,
    /// That of prepared statements.
    Binary,
}

pub(super) struct Commands {
    packets: Packets,
    /// The server's ids, by the number of a statement.
    prepared: Vec<Option<u32>>,
    /// Of the columns of the current result.
    types: Vec<u8>,
    status: u64,
    /// The level that the session has been given.
    isolation: Option<Isolation>,
}

impl Commands {
    pub(super) fn new(packets: Packets) -> Commands {
        Commands { packets, prepared: Vec::new(), types: Vec::new(), status: 0, isolation: None }
    }

    /// The next packet, unless it is an error.
    async fn receive(packets: &mut Packets) -> Result<Reader<'_>, Error> {
        let packet = packets.next().await?;
        if packet.first()? == ERROR {
            return Err(ServerError::parse(packet)?.of_statement());
        }
        Ok(packet)
    }

    /// Prepares the statement on its first use.
    async fn id_of(&mut self, statement: &Statement) -> Result<u32, Error> {
        if let Some(Some(id)) = self.prepared.get(statement.number) {
            return Ok(*id);
        }
        self.prepare(statement).await.map_err(|error| match error.kind {
            ErrorKind::Unknown => error.before_request(),
            _ => error,
        })
    }

    async fn prepare(&mut self, statement: &Statement) -> Result<u32, Error> {
        self.packets.begin_command(COM_STMT_PREPARE).extend_from_slice(statement.text.as_bytes());
        self.packets.send().await?;
        let mut packet = Commands::receive(&mut self.packets).await?;
        packet.bytes(1)?;
        let id = packet.integer(4)? as u32;
        let columns = packet.integer(2)?;
        let parameters = packet.integer(2)?;
        if parameters != statement.parameter_count() as u64 {
            return Err(Error::setting(format!(
                "the server finds {parameters} placeholders in `{}`; a placeholder stands for a whole value, without quotes",
                statement.text
            )));
        }
        // Each list of definitions that is not empty ends with an EOF packet.
        for _ in 0..parameters + parameters.min(1) + columns + columns.min(1) {
            Commands::receive(&mut self.packets).await?;
        }
        self.prepared.resize(self.prepared.len().max(statement.number + 1), None);
        self.prepared[statement.number] = Some(id);
        Ok(id)
    }

    /// Sends the command that has been begun, and reads all its results.
    async fn round_trip(&mut self, format: RowFormat, rows: &mut Rows) -> Result<(), Error> {
        self.packets.send().await?;
        loop {
            let mut packet = Commands::receive(&mut self.packets).await?;
            if packet.first()? == OK {
                packet.bytes(1)?;
                rows.affected = packet.packed_integer()?;
                let _insert_id = packet.packed_integer()?;
                self.status = packet.integer(2)?;
            } else {
                let columns = packet.packed_integer()?;
                self.read_rows(columns, format, rows).await?;
            }
            if self.status & MORE_RESULTS == 0 {
                return Ok(());
            }
        }
    }

    async fn read_rows(&mut self, columns: u64, format: RowFormat, rows: &mut Rows) -> Result<(), Error> {
        self.types.clear();
        for _ in 0..u16::try_from(columns).map_err(|_| malformed())? {
            self.types.push(column_type(Commands::receive(&mut self.packets).await?)?);
        }
        let _end_of_columns = Commands::receive(&mut self.packets).await?;
        loop {
            let mut packet = Commands::receive(&mut self.packets).await?;
            // A row that begins with this byte would be larger than a packet.
            if packet.first()? == EOF {
                // The first byte, and the number of warnings.
                packet.bytes(3)?;
                self.status = packet.integer(2)?;
                return Ok(());
            }
            rows.count_row(packet.0.len())?;
            if !rows.discards_cells {
                push_row(packet, &self.types, format, rows)?;
            }
        }
    }

    /// Empty if there is no row.
    async fn select_text(&mut self, sql: &str) -> Result<String, Error> {
        let mut rows = Rows::default();
        self.query(sql, &mut rows).await?;
        let cells: Vec<_> = rows.cells().map(String::from_utf8_lossy).collect();
        Ok(cells.join(" "))
    }
}

impl Drop for Commands {
    fn drop(&mut self) {
        self.packets.stream.send_last(&[1, 0, 0, 0, COM_QUIT]);
    }
}

fn column_type(mut definition: Reader<'_>) -> Result<u8, Error> {
    // The catalogue, the schema, and two names each of the table and the column.
    for _ in 0..6 {
        definition.string()?;
    }
    // The length of the fixed fields, the collation, and the column's width.
    definition.bytes(7)?;
    definition.first()
}

/// The driver's own tables have only 64-bit integers and strings, and no null.
fn push_row(mut row: Reader<'_>, types: &[u8], format: RowFormat, rows: &mut Rows) -> Result<(), Error> {
    if let RowFormat::Binary = format {
        // A header, and a bit for each null after two unused ones.
        row.bytes(1 + (types.len() + 2).div_ceil(8))?;
    }
    for kind in types {
        if let (RowFormat::Binary, TYPE_LONGLONG) = (format, *kind) {
            rows.push_cell(row.integer(8)?.cast_signed().format_into(&mut NumBuffer::new()).as_bytes());
        } else {
            rows.push_cell(row.string()?);
        }
    }
    Ok(())
}

fn write_parameters(output: &mut Vec<u8>, statement: &Statement, arguments: &[Argument<'_>]) {
    // No value is null, and the types follow.
    output.resize(output.len() + statement.parameter_count().div_ceil(8), 0);
    output.push(1);
    for value in statement.values(arguments) {
        output.extend_from_slice(match value {
            Argument::Integer(_) => &[TYPE_LONGLONG, 0],
            Argument::Text(_) => &[TYPE_VAR_STRING, 0],
        });
    }
    for value in statement.values(arguments) {
        match value {
            Argument::Integer(number) => output.extend_from_slice(&number.to_le_bytes()),
            Argument::Text(text) => write_string(output, text.as_bytes()),
        }
    }
}

#[async_trait]
impl Connection for Commands {
    fn is_usable(&mut self) -> bool {
        self.status & IN_TRANSACTION == 0 && self.packets.stream.is_idle()
    }

    async fn query(&mut self, sql: &str, rows: &mut Rows) -> Result<(), Error> {
        self.packets.begin_command(COM_QUERY).extend_from_slice(sql.as_bytes());
        self.round_trip(RowFormat::Text, rows).await
    }

    async fn execute(
        &mut self,
        statement: &Statement,
        arguments: &[Argument<'_>],
        rows: &mut Rows,
    ) -> Result<(), Error> {
        let id = self.id_of(statement).await?;
        let output = self.packets.begin_command(COM_STMT_EXECUTE);
        output.extend_from_slice(&id.to_le_bytes());
        // No cursor, and one iteration.
        output.extend_from_slice(&[0, 1, 0, 0, 0]);
        if statement.parameter_count() > 0 {
            write_parameters(output, statement, arguments);
        }
        self.round_trip(RowFormat::Binary, rows).await
    }

    /// If Galera aborts a transaction during a `COM_STMT_PREPARE`, MariaDB 10.11 reports no error, and commits the later statements.
    /// Only new connections would meet that bug, so it would spoil runs at random.
    async fn expect(&mut self, statement: &Statement) -> Result<(), Error> {
        self.id_of(statement).await.map(drop)
    }

    async fn begin(&mut self, isolation: Option<Isolation>) -> Result<(), Error> {
        let rows = &mut Rows::default();
        if let Some(Isolation(level)) = isolation
            && isolation != self.isolation
        {
            self.query(&format!("SET SESSION TRANSACTION ISOLATION LEVEL {level}"), rows).await?;
            self.isolation = isolation;
        }
        self.query("BEGIN", rows).await
    }

    /// Many replicas are not read-only, and an administrator may write to those that are. So any source of replication counts too.
    async fn is_standby(&mut self) -> Result<bool, Error> {
        if !matches!(&*self.select_text("SELECT @@read_only").await?, "0" | "OFF") {
            return Ok(true);
        }
        // Old servers know only the second spelling, and new ones only the first. The login may lack the right for both.
        for sql in ["SHOW REPLICA STATUS", "SHOW SLAVE STATUS"] {
            match self.select_text(sql).await {
                Err(error) if error.kind == ErrorKind::Refused => {}
                outcome => return outcome.map(|status| !status.is_empty()),
            }
        }
        Ok(false)
    }

    async fn version(&mut self) -> Result<String, Error> {
        self.select_text("SELECT @@version_comment, version()").await
    }
}
