//! Requests that wait for their outcome, by their number.

use crate::error::ApiError;
use crate::state_machine::Outcome;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use tokio::sync::oneshot;

/// The channel to a waiting request.
pub(super) enum Waiter {
    Proposal(oneshot::Sender<Outcome>),
    /// A linearizable read.
    Read(oneshot::Sender<Result<(), ApiError>>),
}

impl Waiter {
    fn refuse(self, why: ApiError) {
        // The caller may have stopped waiting.
        match self {
            Waiter::Proposal(sender) => drop(sender.send(Err(why))),
            Waiter::Read(sender) => drop(sender.send(Err(why))),
        }
    }
}

#[derive(Default)]
pub(super) struct Waiters(Mutex<FxHashMap<u64, Waiter>>);

impl Waiters {
    pub(super) fn add(&self, number: u64, waiter: Waiter) {
        self.0.lock().insert(number, waiter);
    }

    pub(super) fn remove(&self, number: u64) {
        self.0.lock().remove(&number);
    }

    pub(super) fn refuse(&self, refused: Vec<(u64, ApiError)>) {
        let mut waiters = self.0.lock();
        for (number, why) in refused {
            if let Some(waiter) = waiters.remove(&number) {
                waiter.refuse(why);
            }
        }
    }

    pub(super) fn serve_reads(&self, numbers: Vec<u64>) {
        let mut waiters = self.0.lock();
        for number in numbers {
            if let Some(Waiter::Read(sender)) = waiters.remove(&number) {
                let _ = sender.send(Ok(()));
            }
        }
    }

    /// Delivers all outcomes and clears `outcomes`.
    pub(super) fn answer(&self, outcomes: &mut Vec<(u64, Outcome)>) {
        if !outcomes.is_empty() {
            let mut waiters = self.0.lock();
            for (number, outcome) in outcomes.drain(..) {
                if let Some(Waiter::Proposal(sender)) = waiters.remove(&number) {
                    let _ = sender.send(outcome);
                }
            }
        }
    }

    /// Drops all waiters. Their callers then return the error that the server stops.
    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }
}
