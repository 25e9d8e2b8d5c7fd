//! Lends the pipes of a process to a benchmark. Its own thread reads and writes them, so no other thread adds to its times.

use super::input::Input;
use super::output::Output;
use std::os::fd::BorrowedFd;
use std::sync::Arc;

/// Standard input and output of a program or an adapter, until this is dropped. No method blocks.
#[derive(Debug)]
pub struct Loan {
    input: Arc<Input>,
    output: Arc<Output>,
}

impl Loan {
    /// `None` if the pipes are lent, or the process has ended.
    pub(crate) fn begin(input: Arc<Input>, output: Arc<Output>) -> Option<Loan> {
        output.network.calls.leave_to_benchmark();
        (input.is_open() && output.set_lent(true)).then(|| Loan { input, output })
    }

    /// Becomes readable when the process has printed something, or has ended.
    pub fn output(&self) -> BorrowedFd<'_> {
        self.output.fd()
    }

    /// Reads once, and offers each whole line to `take`. The network carries those that it declines. Returns false at the
    /// end of the output.
    pub fn receive(&self, take: &mut dyn FnMut(&[u8]) -> bool) -> bool {
        self.output.read_now(take)
    }

    /// Whether the process has answered its first requests, and has not ended.
    pub fn is_ready(&self) -> bool {
        self.input.is_ready()
    }

    /// Writes whole lines. They are lost while a fault keeps clients from the node.
    pub fn send(&self, lines: &[u8]) {
        if !self.output.network.with_links(|links| links.unreachable.contains(&self.output.node)) {
            self.input.write_now(lines);
        }
    }

    /// Size of the messages that wait for room in the pipe.
    pub fn buffered_bytes(&self) -> usize {
        self.input.waiting_bytes()
    }

    /// Size of the data in the pipe that the process has not read.
    pub fn unread_bytes(&self) -> usize {
        self.input.unread_bytes()
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        self.output.set_lent(false);
    }
}
