//! A workload together with the driver of its store.

use crate::{Clients, Completion, Impossible, Invocation, Wanted};
use checker::history::event::{OpError, ProcessId};
use std::io;
use std::time::Duration;

/// Draws the operations of one workload, and executes them.
pub trait Load: Send + Sync + Sized + 'static {
    /// The connection of one process to one node.
    type Client: Send + 'static;
    type Op: Clone + Send + Sync + 'static;

    /// Whether a client tries the next node after an operation of unknown outcome.
    const FAILS_OVER: bool;
    /// Minimum timeout of an operation after the load.
    const FINAL_DEADLINE: Duration = Duration::ZERO;
    /// Maximum number of final reads that a node gets at a time.
    const FINAL_READS_AT_ONCE: usize = 1;
    /// Whether the audits send each function through each node. They then draw operations that they do not send.
    const IS_AUDITED: bool = false;

    /// `deadline` is the timeout of each operation.
    fn open(&self, node: usize, process: ProcessId, deadline: Duration) -> Self::Client;

    fn next(&self) -> Self::Op;

    /// The same if the node that gets the operation is known.
    fn next_for(&self, _node: usize) -> Self::Op {
        self.next()
    }

    /// A read of data that the load is changing; `None` if the workload has none to spare.
    fn next_read(&self) -> Option<Self::Op> {
        None
    }

    fn invocation(op: &Self::Op) -> Invocation;

    /// Sends the operation once.
    fn execute(&self, op: &Self::Op, client: &mut Self::Client) -> impl Future<Output = Completion> + Send;

    /// Called once the completion of the client's operation is in the history. `invocation` is the `i` of its invocation.
    fn on_recorded(&self, _op: &Self::Op, _client: &mut Self::Client, _invocation: u64) {}

    /// The operation that a step of a scenario asks for; `None` if it is to be found among the drawn ones.
    fn create(&self, _wanted: &Wanted) -> Option<Result<Self::Op, Impossible>> {
        None
    }

    /// A read and a new write of one of the keys that change only around backups, numbered from 0. `None` if the workload has no keys.
    fn read_and_write_for_backup(&self, _key: usize) -> Option<[Self::Op; 2]> {
        None
    }

    /// Called for an operation that was drawn and not sent, or whose execution was dropped.
    fn on_abandoned(&self, _op: &Self::Op, _completion: &Completion) {}

    /// Whether the operation changes the store if it succeeds.
    fn is_write(_op: &Self::Op) -> bool {
        false
    }

    /// Whether the node would reject the client's next operation at once.
    fn is_turned_away(client: &Self::Client, completion: &Completion) -> bool;

    /// Number of operations that the store has served after their deadline. It grows while the store works off a backlog.
    fn served_late(&self) -> u64 {
        0
    }

    /// Announces that the load has ended. Long operations then end early.
    fn wind_down(&self) {}

    /// The workload's own part of the second audit, once the nodes have passed the rest. Returns what the store has not served within
    /// `limit`.
    fn audit_data(
        _clients: &Clients<Self>,
        _limit: Duration,
    ) -> impl Future<Output = io::Result<Option<String>>> + Send {
        async { Ok(None) }
    }

    /// Resolves what the load has left open, before the final reads. `limit` is the time without progress after which it
    /// gives up. Returns why it did not succeed.
    fn conclude(
        _clients: &Clients<Self>,
        _limit: Duration,
    ) -> impl Future<Output = io::Result<Option<String>>> + Send {
        async { Ok(None) }
    }

    /// Reads that together cover everything that was written.
    fn final_reads(&self) -> Vec<Self::Op>;

    /// A final read as it is sent to one node, for reads that must differ from all earlier operations.
    fn renew(&self, read: &Self::Op) -> Self::Op {
        read.clone()
    }

    /// Whether the error answers a final read: the object does not exist, or the lock is held.
    fn answers_read(_op: &Self::Op, _error: &OpError) -> bool {
        false
    }

    /// A new write that a healthy store accepts. It follows the healing, and the final reads must cover it. `None` if
    /// [`Driver::settle`](crate::Driver::settle) writes.
    fn last_write(&self) -> Option<Self::Op>;
}
