//! What the protocol of an SQL server provides.

use super::{Rows, Statement};
use crate::{Address, Argument, Encryption, Error, Settings};
use async_trait::async_trait;

#[async_trait]
pub(crate) trait Protocol: Send + Sync {
    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, Error>;
}

/// A statement outside of a transaction commits itself. An error is `Unknown` unless the server promises that the statement had no
/// effect, even if it was a commit. A duplicate key is a `Precondition`.
#[async_trait]
pub(crate) trait Connection: Send {
    /// Whether the connection is open, and outside of a transaction.
    fn is_usable(&mut self) -> bool;

    /// Runs a statement without parameters, and does not prepare it.
    async fn query(&mut self, sql: &str, rows: &mut Rows) -> Result<(), Error>;

    /// Runs a statement, which the connection prepares on its first use.
    async fn execute(
        &mut self,
        statement: &Statement,
        arguments: &[Argument<'_>],
        rows: &mut Rows,
    ) -> Result<(), Error>;

    /// The same within a transaction. The statement may be sent with the next one, which then has its rows and its error.
    async fn enqueue(
        &mut self,
        statement: &Statement,
        arguments: &[Argument<'_>],
        rows: &mut Rows,
    ) -> Result<(), Error> {
        self.execute(statement, arguments, rows).await
    }

    /// Announces a statement of the next transaction.
    async fn expect(&mut self, _statement: &Statement) -> Result<(), Error> {
        Ok(())
    }

    /// Begins a transaction, perhaps only with the next statement. `None` leaves the level to the server.
    async fn begin(&mut self, isolation: Option<Isolation>) -> Result<(), Error>;

    /// Whether the server only follows another one.
    async fn is_standby(&mut self) -> Result<bool, Error>;

    /// The server's name and version.
    async fn version(&mut self) -> Result<String, Error>;
}

/// An isolation level as SQL spells it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Isolation(pub &'static str);

impl Isolation {
    pub(super) const SERIALIZABLE: Isolation = Isolation("serializable");

    pub(super) fn parse(text: &str) -> Result<Isolation, Error> {
        const LEVELS: [&str; 4] = ["serializable", "repeatable read", "read committed", "read uncommitted"];
        let words = text.to_lowercase().replace(['-', '_'], " ");
        let level = LEVELS.into_iter().find(|level| *level == words);
        level
            .map(Isolation)
            .ok_or_else(|| Error::setting(format!("ISOLATION={text}: write one of {}", LEVELS.join(", "))))
    }
}

/// It has no `Debug`, since it holds a password.
pub(crate) struct Login {
    pub user: String,
    /// Empty if there is none.
    pub password: String,
    pub database: Option<String>,
    pub encryption: Option<Encryption>,
}

impl Login {
    pub(crate) fn of(settings: &Settings, default_user: &str) -> Result<Login, Error> {
        Ok(Login {
            user: settings.login().unwrap_or(default_user).to_owned(),
            password: settings.password().unwrap_or_default().to_owned(),
            database: settings.variable("DATABASE").map(str::to_owned),
            encryption: Encryption::of(settings)?,
        })
    }

    pub(crate) fn refused(why: &str) -> Error {
        Error::setting(format!("{why}; check --user NAME:PASSWORD, or LOGIN and PASSWORD"))
    }

    pub(crate) fn wrong_database(why: &str) -> Error {
        Error::setting(format!("{why}; name another one with --env DATABASE=NAME"))
    }

    pub(crate) fn lacks_tls() -> Error {
        Error::setting("the server does not offer TLS; enable it there, or connect without TLS")
    }
}
