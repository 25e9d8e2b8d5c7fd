//! Types shared by all kinds of faults: the selection of nodes, and the parts of a fault.

use super::{Detachment, Family, Target, View, target};
use crate::task::erased;
use crate::testbed::{Admin, Members, Testbed};
use crate::{ClusterError, NodeIndex};
use checker::history::event::What;
use parking_lot::{Mutex, MutexGuard};
use rand::RngExt;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Receives the nemesis's events in the order in which they happen, like the recorder's `append`.
pub type Sink = Arc<dyn Fn(What) + Send + Sync>;

#[derive(Debug)]
pub(super) enum FaultError {
    /// An operation on the cluster failed.
    Cluster(ClusterError),
    /// There is no proof that the fault took effect.
    NotProved(String),
    /// The fault could not be undone, or there is no proof that it was.
    NotUndone(String),
    /// It could not be undone, because the processes of these nodes ended when they were started again.
    EndedAtStart(Vec<NodeIndex>, String),
}

impl From<ClusterError> for FaultError {
    fn from(error: ClusterError) -> FaultError {
        FaultError::Cluster(error)
    }
}

impl fmt::Display for FaultError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FaultError::Cluster(error) => error.fmt(f),
            FaultError::NotProved(what) => write!(f, "no effect is proved: {what}"),
            FaultError::NotUndone(what) | FaultError::EndedAtStart(_, what) => {
                write!(f, "not undone: {what}")
            }
        }
    }
}

/// Nodes whose process a fault has stopped or affected. Other faults on processes must not use them at the same time.
#[derive(Debug, Default)]
pub(super) struct Held(Mutex<Reservations>);

#[derive(Debug, Default)]
struct Reservations {
    nodes: BTreeSet<NodeIndex>,
    /// The node that the latest fault aimed at.
    latest: Option<NodeIndex>,
    /// How often each fault has hit each node in turn.
    hits: BTreeMap<(String, NodeIndex), u64>,
    /// The same for all file faults together: a short run has too few to give each node each kind.
    file_hits: BTreeMap<NodeIndex, u64>,
}

impl Held {
    pub(super) fn of(nodes: BTreeSet<NodeIndex>) -> Held {
        Held(Mutex::new(Reservations { nodes, ..Reservations::default() }))
    }

    /// The node that the latest fault aimed at, unless its process is reserved.
    pub(super) fn latest(&self) -> Option<NodeIndex> {
        let held = self.lock();
        held.latest.filter(|node| !held.nodes.contains(node))
    }

    pub(super) fn reserved(&self) -> Vec<NodeIndex> {
        self.lock().nodes.iter().copied().collect()
    }

    pub(super) fn set_latest(&self, node: NodeIndex) {
        self.lock().latest = Some(node);
    }

    fn lock(&self) -> MutexGuard<'_, Reservations> {
        self.0.lock()
    }
}

/// The context of a fault.
pub(super) struct Scene {
    pub(super) testbed: Arc<Testbed>,
    /// Takes further events for the histories.
    pub(super) sink: Sink,
    pub(super) fault: String,
    pub(super) family: Family,
    /// The nodes that the plan names. If it names none, those that were taken in turn, for a repetition.
    pub(super) named: Vec<NodeIndex>,
    /// Whether the store tells its leader.
    pub(super) has_roles: bool,
    /// The fault's number in the plan.
    pub(super) number: u64,
    pub(super) lasts: Duration,
    /// See [`Plan::is_rough`](super::Plan::is_rough).
    pub(super) is_rough: bool,
    /// Whether the plan has no later fault.
    pub(super) is_last: bool,
    /// The leader and the most lagging node when the fault started.
    pub(super) view: View,
    /// Random generator, seeded with the number from the plan.
    pub(super) rng: ChaCha8Rng,
    pub(super) others_active: Arc<dyn Fn() -> bool + Send + Sync>,
    pub(super) detachment: Detachment,
    pub(super) held: Arc<Held>,
    /// The nodes that this fault has reserved.
    pub(super) taken: Vec<NodeIndex>,
}

impl fmt::Debug for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scene").field("number", &self.number).field("view", &self.view).finish()
    }
}

impl Scene {
    /// Selects the nodes for a target, and reserves their processes until this fault is undone. Returns no nodes if
    /// other faults have reserved all candidates.
    pub(super) fn take(&mut self, target: Target) -> Vec<NodeIndex> {
        self.take_among(target, self.testbed.nodes().len())
    }

    /// The same among the nodes that hold data.
    pub(super) fn take_members(&mut self, target: Target) -> Vec<NodeIndex> {
        self.take_among(target, self.testbed.members())
    }

    fn take_among(&mut self, target: Target, nodes: usize) -> Vec<NodeIndex> {
        if !self.named.is_empty() {
            return self.named.clone().into_iter().filter(|node| self.take_node(*node)).collect();
        }
        // Otherwise an unknown leader might be spared.
        if !self.has_roles && matches!(target, Target::One | Target::Leader) {
            return self.take_in_turn_among(nodes).into_iter().collect();
        }
        let mut held = self.held.lock();
        let sizes = (nodes, self.testbed.members());
        let chosen = target::draw(target, sizes, self.view, &held.nodes, &mut self.rng);
        held.nodes.extend(&chosen);
        self.taken.extend(&chosen);
        chosen
    }

    /// Takes one member: the leader in half of the cases.
    pub(super) fn take_leader_or_one(&mut self) -> Option<NodeIndex> {
        let target = if self.rng.random() { Target::Leader } else { Target::One };
        self.take_members(target).first().copied()
    }

    /// Takes the member that this fault has hit least often, so that each has its turn.
    pub(super) fn take_in_turn(&mut self) -> Option<NodeIndex> {
        match self.named.first().copied() {
            Some(node) => self.take_node(node).then_some(node),
            None => self.take_in_turn_among(self.testbed.members()),
        }
    }

    fn take_in_turn_among(&mut self, nodes: usize) -> Option<NodeIndex> {
        let mut held = self.held.lock();
        let mut free: Vec<NodeIndex> =
            (0..nodes).map(NodeIndex).filter(|node| !held.nodes.contains(node)).collect();
        free.shuffle(&mut self.rng);
        let is_file = self.family == Family::File;
        let node = free.into_iter().min_by_key(|&node| {
            let of_files = if is_file { held.file_hits.get(&node).copied() } else { None };
            (of_files, held.hits.get(&(self.fault.clone(), node)).copied())
        })?;
        *held.hits.entry((self.fault.clone(), node)).or_default() += 1;
        if is_file {
            *held.file_hits.entry(node).or_default() += 1;
        }
        held.nodes.insert(node);
        self.taken.push(node);
        self.named = vec![node];
        Some(node)
    }

    /// Reserves one more node. Returns false if another fault has reserved it.
    pub(super) fn take_node(&mut self, node: NodeIndex) -> bool {
        let is_free = self.held.lock().nodes.insert(node);
        self.taken.extend(is_free.then_some(node));
        is_free
    }

    /// Time limit for the server to reach the moment that the fault waits for. A rough plan has many more faults.
    pub(super) fn patience(&self) -> Duration {
        Duration::from_secs(if self.is_rough { 2 } else { 10 })
    }

    /// Asks for a defragmentation, at whose end etcd renames the new database. Whether it succeeds does not matter.
    pub(super) fn provoke_rename(&self, node: NodeIndex) {
        let testbed = Arc::clone(&self.testbed);
        tokio::spawn(erased(async move { Some(testbed.database().admin()?.defragment(node).await) }));
    }

    pub(super) async fn leader(&self) -> Option<NodeIndex> {
        self.testbed.database().view().await?.leader
    }

    pub(super) fn admin(&self) -> Result<&dyn Admin, FaultError> {
        let admin = self.testbed.database().admin();
        admin.ok_or_else(|| FaultError::NotProved("the store has no API for operators".to_owned()))
    }

    pub(super) fn members(&self) -> Result<&dyn Members, FaultError> {
        let members = self.testbed.database().members();
        members.ok_or_else(|| FaultError::NotProved("the store cannot change its members".to_owned()))
    }

    pub(super) fn release(&mut self) {
        self.held.lock().nodes.retain(|node| !self.taken.contains(node));
        self.taken.clear();
    }
}

/// A kind of faults that only differ in the nodes that they hit.
pub(super) trait NodeFault {
    /// Starts the fault on these nodes. Returns how to undo it, and the proof that it took effect.
    fn start(
        scene: &Scene,
        nodes: Vec<NodeIndex>,
    ) -> impl Future<Output = Result<Started, FaultError>> + Send;
}

/// An active fault, and the proof that it took effect.
pub(super) type Started = (Box<dyn Active>, Result<Value, FaultError>);

pub(super) async fn inject_on_nodes<F: NodeFault>(
    scene: &mut Scene,
    target: Target,
) -> Result<Option<Injection>, FaultError> {
    let nodes = scene.take(target);
    if nodes.is_empty() {
        return Ok(None);
    }
    let detail = json!({"nodes": names(&nodes)});
    let act_at = Instant::now();
    let (active, proof) = F::start(scene, nodes).await?;
    Ok(Some(Injection { active, detail, act_at, proof }))
}

/// Future that undoes a fault, and returns the proof.
pub(super) type Undoing<'a> = Pin<Box<dyn Future<Output = Result<Value, FaultError>> + Send + 'a>>;

pub(super) trait Active: Send + Sync + fmt::Debug {
    /// Undoes the fault, and returns the proof.
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a>;
}

/// A fault with nothing to undo.
#[derive(Debug)]
pub(super) struct Done;

impl Active for Done {
    fn undo<'a>(&'a mut self, _scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async { Ok(json!({})) })
    }
}

/// The result of starting a fault.
#[derive(Debug)]
pub(super) struct Injection {
    /// Data for undoing the fault. It is needed even without proof, because the fault may have taken effect partly.
    pub(super) active: Box<dyn Active>,
    /// Targets and parameters of the fault.
    pub(super) detail: Value,
    /// When the fault was caused. The proof took the time since then.
    pub(super) act_at: Instant,
    /// Evidence that the fault took effect.
    pub(super) proof: Result<Value, FaultError>,
}

pub(super) fn merged(mut into: Value, from: Value) -> Value {
    if let (Value::Object(all), Value::Object(more)) = (&mut into, from) {
        all.extend(more);
    }
    into
}

pub(super) fn names(nodes: &[NodeIndex]) -> Vec<String> {
    nodes.iter().map(NodeIndex::to_string).collect()
}
