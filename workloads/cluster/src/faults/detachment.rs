//! Lets an operation, such as a join or a backup, run beside the later steps of a scenario.
//!
//! Their faults may make the operation fail, which is no mistake of the store. So a detached operation repeats its requests without a time
//! limit, and postpones its proof until the scenario has healed those faults and attached it again.

use crate::NodeIndex;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// A scenario has at most one detached operation at a time.
#[derive(Clone, Debug, Default)]
pub struct Detachment(watch::Sender<State>);

#[derive(Clone, Copy, Debug, Default)]
struct State {
    is_detached: bool,
    /// Whether the operation has finished its preparations, so that faults may hit it.
    has_begun: bool,
    node: Option<NodeIndex>,
}

/// For the scenario.
impl Detachment {
    /// Applies to the next operation.
    pub fn detach(&self) {
        self.0.send_replace(State { is_detached: true, ..State::default() });
    }

    pub fn attach(&self) {
        self.0.send_modify(|state| state.is_detached = false);
    }

    pub async fn await_begin(&self) {
        self.await_state(|state| state.has_begun).await;
    }

    /// The node on which the operation works now.
    pub fn node(&self) -> Option<NodeIndex> {
        self.0.borrow().node
    }

    async fn await_state(&self, is_reached: fn(&State) -> bool) {
        self.0.subscribe().wait_for(is_reached).await.expect("`self` is a sender");
    }
}

/// For the operation.
impl Detachment {
    pub(super) fn is_detached(&self) -> bool {
        self.0.borrow().is_detached
    }

    pub(super) fn begin_on(&self, node: NodeIndex) {
        self.0.send_modify(|state| state.node = Some(node));
        self.begin();
    }

    /// Returns at once unless the operation is detached.
    pub(super) async fn await_healing(&self) {
        self.begin();
        self.await_state(|state| !state.is_detached).await;
    }

    /// `limit` counts from the end of the last attempt that a fault may have disturbed.
    pub(super) fn retries(&self, limit: Duration) -> Retries<'_> {
        Retries { detachment: self, limit, since: Instant::now(), is_excused: self.is_detached() }
    }

    fn begin(&self) {
        self.0.send_modify(|state| state.has_begun = true);
    }
}

pub(super) struct Retries<'a> {
    detachment: &'a Detachment,
    limit: Duration,
    since: Instant,
    /// Whether the current attempt began while the operation was detached.
    is_excused: bool,
}

impl Retries<'_> {
    /// Ends an attempt. Returns whether there is time for another one.
    pub(super) fn allow_another(&mut self) -> bool {
        if std::mem::replace(&mut self.is_excused, self.detachment.is_detached()) {
            // The scenario could otherwise wait for ever for a preparation that keeps failing.
            self.detachment.begin();
            self.since = Instant::now();
            return true;
        }
        self.since.elapsed() < self.limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_beside_faults_do_not_use_up_the_time_limit() {
        let detachment = Detachment::default();
        assert!(!detachment.retries(Duration::ZERO).allow_another());
        detachment.detach();
        let mut retries = detachment.retries(Duration::ZERO);
        assert!(retries.allow_another());
        detachment.attach();
        assert!(retries.allow_another(), "this attempt began before the healing");
        assert!(!retries.allow_another());
    }
}
