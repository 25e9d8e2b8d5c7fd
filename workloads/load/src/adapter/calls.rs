//! The in-flight calls of a load. Each has a client of its own, because the protocol gives a client one request at a time.

use crate::source::Token;
use std::collections::VecDeque;

#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub token: Token,
    /// The node that got the request. Another one may answer.
    pub node: usize,
    pub client: usize,
    /// The `msg_id`, once the call has begun.
    pub id: u64,
}

/// Holds the calls from the oldest in-flight one on, so the deadline bounds its size.
#[derive(Debug, Default)]
pub(super) struct Calls {
    /// By `msg_id`; `None` if the call has ended.
    window: VecDeque<Option<Call>>,
    /// Number of the calls before the window. The first `msg_id` is 1.
    passed: u64,
    idle_clients: Vec<usize>,
    clients: usize,
}

/// An answer fits no call that was ever sent.
#[derive(Debug)]
pub(super) struct Stray;

impl Calls {
    pub(super) fn client(&mut self) -> usize {
        self.idle_clients.pop().unwrap_or_else(|| {
            self.clients += 1;
            self.clients - 1
        })
    }

    pub(super) fn release(&mut self, client: usize) {
        self.idle_clients.push(client);
    }

    /// Registers a call, and returns its `msg_id`.
    pub(super) fn begin(&mut self, call: Call) -> u64 {
        let id = self.passed + self.window.len() as u64 + 1;
        self.window.push_back(Some(Call { id, ..call }));
        id
    }

    /// Removes the call that an answer belongs to; `None` if the call has ended before.
    pub(super) fn answer(&mut self, id: u64, client: usize) -> Result<Option<Call>, Stray> {
        let Some(at) = id.checked_sub(1).ok_or(Stray)?.checked_sub(self.passed) else { return Ok(None) };
        let slot = usize::try_from(at).ok().and_then(|at| self.window.get_mut(at)).ok_or(Stray)?;
        if slot.is_some_and(|call| call.client != client) {
            return Err(Stray);
        }
        Ok(slot.take())
    }

    /// Removes the oldest call, if `is_late` holds for it.
    pub(super) fn expire(&mut self, is_late: impl Fn(&Token) -> bool) -> Option<Call> {
        while self.window.front()?.is_none_or(|call| is_late(&call.token)) {
            self.passed += 1;
            if let Some(call) = self.window.pop_front()? {
                return Some(call);
            }
        }
        None
    }

    pub(super) fn lose(&mut self, node: usize) -> Vec<Call> {
        self.window.iter_mut().filter_map(|slot| slot.take_if(|call| call.node == node)).collect()
    }
}
