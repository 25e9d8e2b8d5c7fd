//! The interface between a worker, which knows when operations are due, and the protocol that carries them.

use super::http2::{Answer, Failure};
use super::interval::Interval;
use super::node_times::NodeRecorder;
use super::schedule::Schedule;
use super::source::{Sweep, Token};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Number of consecutive operations of a schedule on one connection. One write per operation would cost more than
/// everything else.
pub(super) const RUN: usize = 8;

/// The connections of one worker, and the generator of its requests.
pub(super) trait Transport {
    /// Reconnects lost connections, and ends calls after their deadline.
    fn maintain(&mut self, ledger: &mut Ledger, now: u64);

    fn nodes(&self) -> Vec<String>;

    /// The names of the kinds of operations so far, if further ones can appear during the load.
    fn kinds(&self) -> Option<Vec<&'static str>> {
        None
    }

    fn established(&self) -> usize;

    /// Draws an operation, and buffers its first call. Returns false if no connection has capacity, or the budget is spent.
    fn start(&mut self, ledger: &mut Ledger, run_max: RunMax, due_ns: u64, now: u64) -> bool;

    /// Draws an operation that is too late to be sent. Returns its index in the mix.
    fn skip(&mut self) -> u8;

    fn flush(&mut self, ledger: &mut Ledger);

    /// Waits at most `timeout` for responses, and handles them.
    fn wait(&mut self, ledger: &mut Ledger, timeout: Duration);
}

#[derive(Debug)]
pub(super) enum Pace {
    /// Open loop: operations follow a schedule, independent of the server's speed.
    Open {
        schedule: Box<Schedule>,
        /// Due time of the next operation that is not yet in the backlog; `None` if there is none.
        next_ns: Option<u64>,
        /// Due times of the operations that are due but not sent.
        backlog: VecDeque<u64>,
    },
    /// Closed loop: each client sends its next operation after the response to the last one.
    Closed {
        /// Number of clients without an in-flight operation.
        idle: u64,
        /// Number of operations that may still start.
        left: u64,
    },
}

impl Pace {
    /// Starts no further operation.
    pub(super) fn halt(&mut self) {
        match self {
            Pace::Open { next_ns, backlog, .. } => {
                *next_ns = None;
                backlog.clear();
            }
            Pace::Closed { left, .. } => *left = 0,
        }
    }
}

#[derive(Debug)]
pub(super) struct Ledger {
    /// Time 0 of the load.
    pub start: Instant,
    /// The start time on the clock that all threads share.
    pub start_ns: u64,
    pub deadline_ns: u64,
    /// See [`Interval::record_call`].
    pub first_due_ns: u64,
    pub pace: Pace,
    pub turn: Turn,
    pub in_flight: usize,
    pub interval: Interval,
    pub nodes: NodeRecorder,
    pub sweep: Option<Arc<Sweep>>,
}

impl Ledger {
    pub(super) fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    pub(super) fn end(&mut self, token: &Token, now: u64, outcome: &Result<Answer, Failure>) {
        self.interval.record_call(token.op, [token.due_ns, token.sent_ns], self.first_due_ns, now, outcome);
        self.in_flight -= 1;
        if let Pace::Closed { idle, .. } = &mut self.pace {
            *idle += 1;
            if let (Err(_), Some(sweep)) = (outcome, &self.sweep) {
                sweep.failed.lock().push(token.key);
            }
            self.nodes.record(token.node.into(), token.op.into(), now.saturating_sub(token.due_ns), outcome);
        }
    }
}

/// When to switch to the next connection.
#[derive(Clone, Copy, Debug)]
pub(super) enum RunMax {
    /// After this many calls.
    Calls(usize),
    /// When the connection has this many in-flight calls. Each connection gets an equal share of the clients, so that
    /// clients whose responses arrived together also send together.
    Open(usize),
}

/// Chooses connections round-robin.
#[derive(Debug, Default)]
pub(super) struct Turn {
    at: usize,
    /// Number of operations sent on it in a row.
    run: usize,
}

impl Turn {
    /// The next of `count` connections for a call. `in_flight` counts the calls of a connection that has capacity.
    pub(super) fn next(
        &mut self,
        count: usize,
        run_max: RunMax,
        in_flight: impl Fn(usize) -> Option<usize>,
    ) -> Option<usize> {
        // One extra iteration, because the current connection may have reached its limit.
        for _ in 0..=count {
            let fits = |open| match run_max {
                RunMax::Calls(max) => self.run < max,
                RunMax::Open(max) => open < max,
            };
            if in_flight(self.at).is_some_and(fits) {
                self.run += 1;
                return Some(self.at);
            }
            self.at = (self.at + 1) % count;
            self.run = 0;
        }
        None
    }

    /// The next operation of a schedule goes to another connection.
    pub(super) fn end_run(&mut self) {
        self.run = RUN;
    }
}
