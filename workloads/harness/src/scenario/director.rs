//! The state of a scenario while its steps are executed.

use super::detached::Detached;
use super::nodes::{LEADER, Nodes, Roles};
use super::outcome::Miss;
use super::parse::WITHIN;
use super::step::Step;
use crate::activity::{Failure, Runner};
use crate::ordered::Orders;
use crate::{Completion, Flag};
use cluster::events::{Kinds, Logs, Sighting, Watch, await_leader};
use cluster::faults::Written;
use cluster::faults::ordered::{InForce, Nemesis, NoEffect};
use cluster::testbed::Testbed;
use cluster::testbed::gate::Standstill;
use cluster::{NodeIndex, ProcessState};
use evidence::duration;
use evidence::steps::SeenEvent;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

/// Why a step ends when an anomaly or an interruption has stopped the run.
const STOPPED: &str = "the run was stopped";

/// Time between two looks at the answers that clients have got.
const WRITES_POLL: Duration = Duration::from_millis(20);

pub(super) struct Director<'a> {
    pub(super) testbed: &'a Arc<Testbed>,
    pub(super) stop: &'a Flag,
    /// Unlike `stop`, it is not set when the run is wound up.
    pub(super) interrupt: &'a Flag,
    pub(super) rng: ChaCha8Rng,
    pub(super) roles: Roles,

    /// Lines count from the latest action, or from the end of the latest event or sleep.
    pub(super) logs: Logs,
    /// The latest event, until it may go on.
    pub(super) sighting: Option<Sighting>,
    /// The calls that stay held, since their nodes are paused.
    pub(super) frozen: Vec<Sighting>,
    pub(super) ahead: Option<Ahead<'a>>,
    /// Whether the latest event is a message that its node has yet to send.
    pub(super) is_before_send: bool,
    /// Keeps messages waiting between two actions, so that they act as one.
    pub(super) standstill: Option<Standstill>,
    pub(super) disk_calls: Kinds,
    /// The events of the current step, if it is a `watch`.
    pub(super) seen: Vec<SeenEvent>,
    pub(super) written: Written,
    /// The probes of the steps `reach`.
    pub(super) demands: Option<reach::Demands>,

    pub(super) nemesis: Arc<Nemesis>,
    pub(super) faults: Vec<Applied>,
    pub(super) detached: Option<Detached>,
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
    /// The answers to open requests that no step has taken yet.
    pub(super) answers: Vec<(NodeIndex, Completion)>,
    /// For each member, the flag that ends its open requests.
    pub(super) aborts: Vec<Flag>,

    pub(super) runner: Option<Arc<Runner>>,
    pub(super) open_activities: Vec<JoinHandle<Result<String, Failure>>>,
    /// Whether the next step that causes no event takes images.
    pub(super) precedes_images: bool,
    /// The open activities that begin when that step is ready.
    pub(super) deferred: Mutex<Vec<BoxFuture<'static, Result<String, Failure>>>>,
}

/// The next step that watches calls, if only their causes lie before it.
pub(super) struct Ahead<'a> {
    pub(super) step: Step,
    /// Empty until they have begun.
    pub(super) watches: Vec<Watch<'a>>,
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
        let Some(mut sighting) = self.sighting.take() else { return };
        // The kernel would complete the call before it stops the thread.
        if sighting.holds_call()
            && matches!(self.testbed.state(sighting.node).await, ProcessState::Paused { .. })
        {
            self.frozen.push(sighting);
        } else {
            sighting.release_call().await;
        }
    }

    /// `None` after the time limit.
    pub(super) async fn await_leader(
        &self,
        candidates: &[NodeIndex],
        within: Duration,
    ) -> Result<Option<NodeIndex>, Miss> {
        let since = Instant::now();
        let has_written = &self.written;
        let written = async move {
            while candidates.iter().all(|node| has_written(*node, since) != Some(true)) {
                sleep(WRITES_POLL).await;
            }
        };
        limited(self.stop, within, await_leader(self.testbed, candidates, written)).await
    }

    pub(super) fn stand_still(&mut self) {
        self.standstill = self.testbed.hosts().traffic().map(|traffic| traffic.gate.stop());
    }

    /// The nodes of a step, which must be at least one. `among` is the number of nodes that may be chosen.
    pub(super) async fn select(&mut self, nodes: &Nodes, among: usize) -> Result<Vec<NodeIndex>, Miss> {
        let mut leader = None;
        if nodes.names().any(|name| name == LEADER) {
            self.standstill = None;
            let found = self.await_leader(&self.possible_leaders().await, WITHIN).await?;
            let none = || Miss::Unreached(format!("no node led within {}", duration::format(WITHIN)));
            leader = Some(found.ok_or_else(none)?);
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
        let members = self.testbed.current_members();
        let mut excluded = self.nemesis.stopped().await;
        excluded.retain(|node| !self.launching.contains(node));
        if let Some(isolation) = self.faults.iter().find(|applied| applied.is_isolation) {
            let side = &isolation.in_force.nodes;
            let is_minority = side.iter().filter(|node| members.contains(node)).count() * 2 <= members.len();
            excluded.extend(self.testbed.indexes().filter(|node| side.contains(node) == is_minority));
        }
        excluded.extend(self.testbed.cut_off().await);
        members.into_iter().filter(|node| !excluded.contains(node)).collect()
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
