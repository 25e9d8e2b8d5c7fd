//! The connections of one client to the primaries, and the confirmation of its commands.

use super::connection::Connection;
use super::errors::checked;
use super::resp::Reply;
use super::slots::SlotMap;
use super::topology::{Route, Topology};
use crate::error::Error;
use std::sync::Arc;

/// Time for which `WAIT` waits for the replicas, in ms.
const WAIT_MS: &str = "500";

pub(super) struct Shards {
    pub(super) topology: Arc<Topology>,
    /// Only for Redis Cluster. After a redirection, a new client asks for it again.
    slots: Option<SlotMap>,
    connections: Vec<Option<Connection>>,
    /// A key on each primary; empty until it is needed.
    barriers: Vec<String>,
}

impl Shards {
    pub(super) fn new(topology: Arc<Topology>, route: Route) -> Shards {
        let (connections, slots): (Vec<_>, _) = match route {
            Route::Primary(connection) => (vec![Some(*connection)], None),
            Route::Cluster(slots) => (slots.primaries.iter().map(|_| None).collect(), Some(slots)),
        };
        Shards { topology, slots, barriers: vec![String::new(); connections.len()], connections }
    }

    pub(super) fn count(&self) -> usize {
        self.connections.len()
    }

    pub(super) fn is_cluster(&self) -> bool {
        self.slots.is_some()
    }

    pub(super) fn are_idle(&mut self) -> bool {
        self.connections.iter_mut().flatten().all(|connection| connection.stream.is_idle())
    }

    pub(super) fn shard_of(&self, key: &[u8]) -> Result<usize, Error> {
        self.slots.as_ref().map_or(Ok(0), |slots| slots.primary_of(key))
    }

    pub(super) async fn connection(&mut self, shard: usize) -> Result<&mut Connection, Error> {
        if let (None, Some(slots)) = (&self.connections[shard], &self.slots) {
            // Boxed, since the future of every command would else have the size of a TLS handshake.
            self.connections[shard] =
                Some(Box::pin(self.topology.open_announced(&slots.primaries[shard])).await?);
        }
        Ok(self.connections[shard].as_mut().expect("only a cluster connects later"))
    }

    /// A key of the namespace that this shard has.
    pub(super) fn barrier(&mut self, shard: usize) -> Result<String, Error> {
        if self.barriers[shard].is_empty() {
            // So many numbers reach every slot.
            let mut keys = (0..1 << 18)
                .map(|number| format!("{}:barrier:{{{number}}}", self.topology.settings.namespace));
            let found = keys.find(|key| self.shard_of(key.as_bytes()) == Ok(shard));
            self.barriers[shard] = found.ok_or_else(|| Error::unavailable("a primary has no slot"))?;
        }
        Ok(self.barriers[shard].clone())
    }

    /// Sends a command to the shard of the word at `key_at`. Returns its reply once `WAIT` and `WAITAOF` are met.
    pub(super) async fn call<W: AsRef<[u8]> + Sync>(
        &mut self,
        words: &[W],
        key_at: usize,
        access: Access,
    ) -> Result<Reply<'_>, Error> {
        let shard = self.shard_of(words[key_at].as_ref())?;
        let replicas = if access == Access::PartialRead { 0 } else { self.topology.wait };
        let waits_for_log = self.topology.waits_for_log && access == Access::Write;
        let barrier = if replicas > 0 { Some(self.barrier(shard)?) } else { None };
        let connection = self.connection(shard).await?;
        connection.push(words);
        if let Some(barrier) = &barrier {
            // WAIT covers only the earlier writes of its connection, and the command may have written nothing.
            connection.push(&["INCR", barrier]);
            connection.push(&["WAIT", &replicas.to_string(), WAIT_MS]);
        }
        if waits_for_log {
            connection.push(&["WAITAOF", "1", "0", "0"]);
        }
        let count = 1 + 2 * usize::from(barrier.is_some()) + usize::from(waits_for_log);
        let mut replies = connection.exchange(count).await?;
        let reply = checked(Reply::take(&mut replies)?)?;
        // The command has had its effect, whatever error follows.
        let mut confirmation = || {
            checked(Reply::take(&mut replies)?)
                .map_err(|error| Error::unknown(format!("no confirmation: {error}")))
        };
        if barrier.is_some() {
            confirmation()?;
            let copies = confirmation()?.integer()?;
            if copies < replicas.into() {
                return Err(Error::unknown(format!(
                    "only {copies} of {replicas} replicas have confirmed the command"
                )));
            }
        }
        if waits_for_log && confirmation()?.at(0)?.integer()? < 1 {
            return Err(Error::unknown("the server has not synced its log"));
        }
        Ok(reply)
    }

    /// A command whose second word is its key.
    pub(super) async fn read(&mut self, words: &[&str]) -> Result<Reply<'_>, Error> {
        self.call(words, 1, Access::Read).await
    }

    pub(super) async fn write(&mut self, words: &[&str]) -> Result<Reply<'_>, Error> {
        self.call(words, 1, Access::Write).await
    }

    /// Runs a script, which is atomic. It needs a key, and all its keys one slot.
    pub(super) async fn eval(
        &mut self,
        script: &str,
        keys: &[&str],
        arguments: &[&str],
    ) -> Result<Reply<'_>, Error> {
        let count = keys.len().to_string();
        self.call(&[&["EVAL", script, &count], keys, arguments].concat(), 3, Access::Write).await
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    /// Of one shard's part of a value. It needs no confirmation, since one shard without a replica would fail all such reads.
    PartialRead,
    Write,
}
