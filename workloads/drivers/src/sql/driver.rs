//! Finds the server for a client, and creates and removes the tables.

use super::client::SqlClient;
use super::named::Named;
use super::schema::{Dialect, Schema};
use super::session::Session;
use super::statement::Compiler;
use super::{Isolation, Protocol};
use crate::{Address, Client, Driver, Error, ErrorKind, Settings};
use async_trait::async_trait;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

pub(crate) const VARIABLES: &[&str] = &["DATABASE", "ISOLATION", "READ_FROM", "MULTI_PRIMARY"];

/// Time for one of several servers to take a login. The kernel of a paused one still accepts connections.
const LOGIN_LIMIT: Duration = Duration::from_secs(2);

pub(crate) fn open(
    settings: Settings,
    dialect: &Dialect,
    protocol: Box<dyn Protocol>,
) -> Result<Arc<dyn Driver>, Error> {
    let mut compiler = Compiler::new(dialect);
    let has_database = settings.variable("DATABASE").is_some();
    let schema = Schema::new(dialect, &settings.namespace, has_database, &mut compiler);
    let named = settings.requests.iter().map(|request| Named::compile(request, &settings, &mut compiler));
    Ok(Arc::new(SqlDriver(Arc::new(Store {
        protocol,
        schema,
        named: named.collect::<Result<_, _>>()?,
        isolation: settings.variable("ISOLATION").map(Isolation::parse).transpose()?,
        reads_from_own_node: match settings.variable("READ_FROM") {
            Some("primary") | None => false,
            Some("any") => true,
            Some(other) => return Err(Error::setting(format!("READ_FROM={other}: write primary or any"))),
        },
        has_counter: settings.workloads.iter().any(|name| name.ends_with("counter")),
        is_multi_primary: settings.flag("MULTI_PRIMARY")?,
        is_guest: settings.is_guest,
        nodes: settings.nodes,
        last_primary: Mutex::new(None),
    }))))
}

/// The state that all clients share.
pub(super) struct Store {
    pub schema: Schema,
    pub named: Vec<Named>,
    pub isolation: Option<Isolation>,
    pub reads_from_own_node: bool,
    /// Whether a `read` without a key is that of a counter, and not of a set.
    pub has_counter: bool,
    protocol: Box<dyn Protocol>,
    nodes: Vec<Address>,
    is_multi_primary: bool,
    is_guest: bool,
    /// `None` until a standby has shown that clients must look for the primary.
    last_primary: Mutex<Option<usize>>,
}

impl Store {
    async fn connect(&self, node: usize) -> Result<Session, Error> {
        self.protocol.connect(&self.nodes[node]).await.map(Session::new)
    }

    /// `None` if the node is a standby.
    async fn connect_if_primary(&self, node: usize) -> Result<Option<Session>, Error> {
        let mut session = self.connect(node).await?;
        let is_primary = self.is_multi_primary || !session.connection.is_standby().await?;
        Ok(is_primary.then_some(session))
    }

    /// A client stays with its own node unless the store has standbys. So it sees what that node answers while it is cut off.
    pub(super) async fn connect_to_primary(&self, node: usize) -> Result<Session, Error> {
        let last_primary = *self.last_primary.lock();
        if last_primary.is_none()
            && let Some(session) = self.connect_if_primary(node).await?
        {
            return Ok(session);
        }
        let (primary, session) = self.find_primary(last_primary.unwrap_or(node)).await?;
        *self.last_primary.lock() = Some(primary);
        Ok(session)
    }

    async fn find_primary(&self, first: usize) -> Result<(usize, Session), Error> {
        let count = self.nodes.len();
        let mut errors = Vec::new();
        for node in (first..first + count).map(|node| node % count) {
            let limit = if count == 1 { Duration::MAX } else { LOGIN_LIMIT };
            let address = &self.nodes[node];
            errors.push(match timeout(limit, self.connect_if_primary(node)).await {
                Ok(Ok(Some(session))) => return Ok((node, session)),
                Ok(Ok(None)) => Error::unavailable("it is a standby, and takes no writes").at(address),
                Ok(Err(error)) => error,
                Err(_) => Error::unavailable(format!("no login within {LOGIN_LIMIT:?}")).at(address),
            });
        }
        if errors.iter().all(|error| error.kind == ErrorKind::Setting) {
            return Err(errors.swap_remove(0));
        }
        let texts: Vec<String> = errors.into_iter().map(|error| error.text).collect();
        Err(Error::unavailable(texts.join("; ")))
    }

    async fn create_tables(&self, session: &mut Session) -> Result<(), Error> {
        for statement in &self.schema.create {
            session.query(statement).await.map_err(|error| match error.kind {
                ErrorKind::Refused => Error::setting(format!(
                    "the tables cannot be created: {error}; grant the login that right, or name a database in which it has the \
                     right with --env DATABASE=NAME"
                )),
                _ => error,
            })?;
        }
        Ok(())
    }

    /// A failover before a standby has caught up once would lose the tables.
    async fn check_replication(&self, primary: usize) -> Result<(), Error> {
        for node in (0..self.nodes.len()).filter(|node| *node != primary) {
            let probed = async { self.connect(node).await?.query(&self.schema.probe).await };
            probed.await.map_err(|why| {
                Error::unavailable(format!(
                    "{} does not show the tables that were created on {}: {why}",
                    self.nodes[node], self.nodes[primary]
                ))
            })?;
        }
        Ok(())
    }
}

struct SqlDriver(Arc<Store>);

#[async_trait]
impl Driver for SqlDriver {
    async fn connect(&self, node: usize) -> Result<Box<dyn Client>, Error> {
        if self.0.reads_from_own_node {
            return self.connect_to_node(node).await;
        }
        let session = self.0.connect_to_primary(node).await?;
        Ok(Box::new(SqlClient::new(Arc::clone(&self.0), node, session)))
    }

    async fn connect_to_node(&self, node: usize) -> Result<Box<dyn Client>, Error> {
        let session = self.0.connect(node).await?;
        Ok(Box::new(SqlClient::new(Arc::clone(&self.0), node, session)))
    }

    async fn set_up(&self) -> Result<String, Error> {
        let (primary, mut session) = self.0.find_primary(0).await?;
        if let Err(error) = self.0.create_tables(&mut session).await {
            // The harness cleans up only after a start. The first error says more than one of this attempt would.
            if self.0.is_guest && session.connection.is_usable() {
                session.query(&self.0.schema.drop).await.ok();
            }
            return Err(error);
        }
        if !self.0.is_guest {
            self.0.check_replication(primary).await?;
        }
        session.connection.version().await
    }

    async fn clean_up(&self) -> Result<(), Error> {
        self.0.find_primary(0).await?.1.query(&self.0.schema.drop).await
    }

    fn only_reads(&self, index: usize) -> bool {
        self.0.named[index].only_selects()
    }

    fn has_leader(&self) -> bool {
        !self.0.is_multi_primary
    }

    /// With several nodes, a client that waits for a paused primary misses the next one.
    fn time_limit(&self) -> Duration {
        Duration::from_secs(if self.0.nodes.len() > 1 { 5 } else { 10 })
    }
}
