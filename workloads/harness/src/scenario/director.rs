//! The state of a scenario while its steps are executed.

use super::nodes::{LEADER, Nodes, Roles};
use super::outcome::Miss;
use super::parse::WITHIN;
use super::trail::STOPPED;
use crate::ordered::{Call, Orders};
use crate::{Completion, Flag, duration};
use cluster::NodeIndex;
use cluster::events::{Awaited, Event, Kinds, Logs, Sighting, Watch};
use cluster::faults::ordered::{InForce, Nemesis, NoEffect};
use cluster::testbed::Testbed;
use cluster::testbed::gate::Standstill;
use parking_lot::Mutex;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

pub(super) struct Director<'a> {
    pub(super) testbed: &'a Arc<Testbed>,
    pub(super) stop: &'a Flag,
    pub(super) rng: ChaCha8Rng,
    pub(super) roles: Roles,

    /// Lines count from the latest action, or from the end of the latest event or sleep.
    pub(super) logs: Logs,
    /// The latest event, until it may go on.
    pub(super) sighting: Option<Sighting>,
    /// Whether that event is a message that its node has yet to send.
    pub(super) is_before_send: bool,
    /// Keeps messages waiting between two actions, so that they act as one.
    pub(super) standstill: Option<Standstill>,
    pub(super) disk_calls: Kinds,

    pub(super) nemesis: Arc<Nemesis>,
    pub(super) faults: Vec<Applied>,
    /// The numbers of the faults that the current step has begun.
    pub(super) begun: Vec<u64>,
    /// The ends of faults that have started a server, and wait for its answer.
    pub(super) starts: JoinSet<Result<(), NoEffect>>,
    /// The nodes of those starts whose processes were not seen yet.
    pub(super) launching: BTreeSet<NodeIndex>,

    pub(super) orders: Arc<dyn Orders>,
    /// See [`Scenario::is_drawn`](super::Scenario::is_drawn).
    pub(super) is_drawn: bool,
    /// The timeout of a request that names none.
    pub(super) deadline: Duration,
    pub(super) open: JoinSet<(NodeIndex, io::Result<Completion>)>,
    /// Open requests that leave only when the tracer of the next event has attached, and whether one is about to.
    pub(super) unsent: Mutex<Vec<(NodeIndex, Call)>>,
    pub(super) awaits_tracer: bool,
    /// The answers to open requests that no step has taken yet.
    pub(super) answers: Vec<(NodeIndex, Completion)>,
    /// For each member, the flag that ends its open requests.
    pub(super) aborts: Vec<Flag>,
}

/// A fault in force.
pub(super) struct Applied {
    pub(super) in_force: InForce,
    pub(super) label: Option<String>,
    pub(super) is_isolation: bool,
    /// Whether it keeps messages or bytes for a later `release`.
    pub(super) is_hold: bool,
}

impl Director<'_> {
    /// Lets the latest event and all messages go on.
    pub(super) async fn let_go(&mut self) {
        self.standstill = None;
        if let Some(mut sighting) = self.sighting.take() {
            sighting.release_call().await;
        }
    }

    pub(super) fn stand_still(&mut self) {
        self.standstill = self.testbed.hosts().traffic().map(|traffic| traffic.gate.stop());
    }

    /// The nodes of a step, which must be at least one. `among` is the number of nodes that may be chosen.
    pub(super) async fn select(&mut self, nodes: &Nodes, among: usize) -> Result<Vec<NodeIndex>, Miss> {
        let mut leader = None;
        if nodes.names().any(|name| name == LEADER) {
            self.standstill = None;
            let awaited = Awaited {
                at: self.possible_leaders().await,
                ..Awaited::anywhere(Event::Leader, self.testbed)
            };
            let mut watch = Watch::begin(self.testbed, awaited).await?;
            let found = limited(self.stop, WITHIN, watch.wait(&mut self.logs)).await?;
            leader = Some(
                found
                    .ok_or_else(|| {
                        Miss::Unreached(format!("no node led within {}", duration::format(WITHIN)))
                    })?
                    .node,
            );
        }
        let chosen = self.roles.select(nodes, among, leader, &mut self.rng);
        if chosen.is_empty() {
            return Err(Miss::Unreached(format!("{:?} leaves no node for this step", nodes.0)));
        }
        Ok(chosen)
    }

    pub(super) async fn any_nodes(&mut self, nodes: &Nodes) -> Result<Vec<NodeIndex>, Miss> {
        self.select(nodes, self.testbed.nodes().len()).await
    }

    /// A member that is stopped, or isolated in a minority, may still take itself for the leader.
    pub(super) async fn possible_leaders(&self) -> Vec<NodeIndex> {
        let members = self.testbed.members();
        let mut excluded = self.nemesis.stopped().await;
        excluded.retain(|node| !self.launching.contains(node));
        if let Some(isolation) = self.faults.iter().find(|applied| applied.is_isolation) {
            let side = &isolation.in_force.nodes;
            let is_minority = side.iter().filter(|node| node.0 < members).count() * 2 <= members;
            excluded.extend(self.testbed.indexes().filter(|node| side.contains(node) == is_minority));
        }
        excluded.extend(self.testbed.cut_off().await);
        (0..members).map(NodeIndex).filter(|node| !excluded.contains(node)).collect()
    }
}

/// Waits for some work; `None` after the time limit.
pub(super) async fn limited<T>(
    stop: &Flag,
    limit: Duration,
    work: impl Future<Output = T>,
) -> Result<Option<T>, Miss> {
    let ended = stop.run_until_cancelled(timeout(limit, work)).await;
    ended.map(Result::ok).ok_or_else(|| Miss::Unreached(STOPPED.to_owned()))
}
