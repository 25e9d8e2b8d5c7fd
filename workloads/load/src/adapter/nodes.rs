//! What a load needs from the code that starts the nodes.

use crate::interval::Lookup;
use std::os::fd::BorrowedFd;

/// Among the monitored servers, an adapter has the name of its node with this suffix.
pub const ADAPTER_SUFFIX: &str = " adapter";

/// The nodes of a running store.
pub trait Nodes: Send + Sync {
    /// The names to which messages are addressed.
    fn names(&self) -> Vec<String>;

    /// Takes over the pipes of a node's current process; `None` while there is none.
    fn open(&self, node: usize) -> Option<Box<dyn Pipes>>;

    /// The first process of the monitored server with this name, if it runs on this machine.
    fn pid(&self, name: &str) -> Option<u32>;
}

/// Standard input and output of one process. No method blocks.
pub trait Pipes: Send {
    /// Becomes readable when the process has printed something, or has ended.
    fn output(&self) -> BorrowedFd<'_>;

    /// Reads from the output once, and offers each whole line to `take`, which declines messages that are not for the
    /// load. Returns false if the process has ended.
    fn receive(&mut self, take: &mut dyn FnMut(&[u8]) -> bool) -> bool;

    /// Whether the process has answered `init`, and has not ended.
    fn is_ready(&self) -> bool;

    /// Writes whole lines, and buffers the part that does not fit into the pipe.
    fn send(&mut self, lines: &[u8]);

    /// Size of that buffer.
    fn buffered_bytes(&self) -> usize;

    /// Size of the data in the pipe that the process has not read.
    fn unread_bytes(&self) -> usize;
}

/// Generates requests in place of a mix of operations. Each client has one request at a time.
pub trait Requests: Send {
    /// Names of the kinds of requests in results. A request may add one at the end.
    fn names(&self) -> Vec<&'static str>;

    /// Appends the fields of a client's next request, without braces and `msg_id`. Returns its index in the names.
    fn next(&mut self, client: usize, fields: &mut Vec<u8>) -> u8;

    /// Whether the request that a client has just drawn may change the store.
    fn is_write(&self, _client: usize) -> bool {
        true
    }

    /// Returns the kind of a request that is due but not sent.
    fn skip(&mut self, client: usize) -> u8 {
        let kind = self.next(client, &mut Vec::new());
        self.complete(client, None);
        kind
    }

    /// Takes the body of the answer, or `None` if there is none. Returns false if the answer does not fit the request.
    fn complete(&mut self, client: usize, body: Option<&[u8]>) -> bool;

    /// The answer to the request that was completed last, if that has read a key.
    fn lookup(&self) -> Option<Lookup> {
        None
    }

    /// Ends a client's request, which went to `node` with this `msg_id`, without an answer.
    fn give_up(&mut self, client: usize, _node: &str, _id: u64) {
        self.complete(client, None);
    }

    /// Takes the body of an answer to a request that has ended.
    fn complete_late(&mut self, _id: u64, _body: Option<&[u8]>) {}
}
