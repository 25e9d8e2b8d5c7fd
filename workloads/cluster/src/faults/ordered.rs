//! Faults that begin and end on order, for the steps of a scenario. They have the proofs of planned faults.

use super::MessageTrouble;
use super::data::DataFolders;
use super::dispatch::inject;
use super::injection::{FaultError, Held, Scene};
use super::kinds::{intercept, partition};
use super::ledger::{Entry, Ledger};
use super::shape::Cut;
use super::{
    Change, Detachment, Family, Fault, FaultRecord, FaultSet, Planned, Result as FaultResult, Sink, Summary,
    begin, rename, run,
};
use crate::testbed::gate::{Handling, Interception};
use crate::testbed::{Need, Testbed};
use crate::{Block, Link, NodeIndex, ProcessState};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

impl Handling {
    /// The fault of the catalogue with this effect.
    pub fn fault(self) -> Fault {
        Fault::Message(match self {
            Handling::Hold => MessageTrouble::Hold,
            Handling::Drop => MessageTrouble::Drop,
            Handling::Copy => MessageTrouble::Repeat,
        })
    }
}

/// The part of the cluster that a fault hits.
#[derive(Clone, Debug)]
pub enum Aim {
    /// If there are none, the fault chooses as in a plan.
    Nodes(Vec<NodeIndex>),
    /// For a partition.
    Links(BTreeSet<Link>, Block),
    /// For a fault of the family `message`.
    Messages(Interception),
}

#[derive(Clone, Debug)]
pub struct Order {
    pub fault: Fault,
    pub aim: Aim,
    /// Some faults plan their course by this time. They still last until [`Nemesis::end`].
    pub lasts: Duration,
    /// Seed for all that the order leaves open.
    pub choice: u64,
    /// The event at which it begins.
    pub at: Option<String>,
}

/// Why a fault did not begin or end, for the user.
#[derive(Clone, Debug)]
pub struct NoEffect(String);

impl fmt::Display for NoEffect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A fault that has taken effect.
#[derive(Debug)]
pub struct InForce {
    planned: Planned,
    entry: Entry,
    /// The nodes that it has hit. A partition has the nodes of its first side.
    pub nodes: Vec<NodeIndex>,
}

impl InForce {
    pub fn fault(&self) -> Fault {
        self.planned.fault
    }

    pub fn number(&self) -> u64 {
        self.planned.number
    }
}

/// The numbers of the faults that have begun, and whose undoing has not.
#[derive(Default)]
struct Active(Mutex<BTreeSet<u64>>);

impl Active {
    fn begin(&self, number: u64) {
        self.0.lock().insert(number);
    }

    fn end(&self, number: u64) {
        let was_active = self.0.lock().remove(&number);
        debug_assert!(was_active, "fault {number} ends twice");
    }

    fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    fn finish(&self) {
        debug_assert!(self.is_empty(), "faults {:?} never ended", self.0.lock());
    }
}

pub struct Nemesis {
    pub detachment: Detachment,
    ledger: Ledger,
    next_number: AtomicU64,
    active: Arc<Active>,
    records: Mutex<Vec<FaultRecord>>,
}

impl Nemesis {
    /// `faults` are those that may be ordered. They are numbered from `first_number`.
    pub async fn new(testbed: &Arc<Testbed>, sink: Sink, faults: FaultSet, first_number: u64) -> Nemesis {
        let data = DataFolders::watch(testbed, faults).await;
        Nemesis {
            detachment: Detachment::default(),
            ledger: Ledger::new(Arc::clone(testbed), data, sink),
            next_number: first_number.into(),
            active: Arc::default(),
            records: Mutex::default(),
        }
    }

    /// Replaces the numbers of nodes in a text by their names.
    pub fn with_names(&self, text: &str) -> String {
        rename::text(self.ledger.testbed.nodes(), text)
    }

    /// The nodes whose servers are killed or paused.
    pub async fn stopped(&self) -> BTreeSet<NodeIndex> {
        let testbed = &self.ledger.testbed;
        let mut stopped = BTreeSet::new();
        for node in testbed.indexes() {
            if !matches!(testbed.state(node).await, ProcessState::Running { .. }) {
                stopped.insert(node);
            }
        }
        stopped
    }

    /// Starts a fault, and proves it.
    ///
    /// # Errors
    /// If it has no proved effect. It is undone then.
    pub async fn start(&self, Order { fault, aim, lasts, choice, at }: Order) -> Result<InForce, NoEffect> {
        let Ledger { testbed, data, sink, .. } = &self.ledger;
        let mut planned = Planned::new(fault, self.ledger.now_ms(), lasts.as_millis() as u64, choice);
        planned.number = self.next_number.fetch_add(1, SeqCst);
        planned.is_ordered = true;
        let stopped = self.stopped().await;
        data.observe(testbed, &stopped.iter().copied().collect::<Vec<_>>()).await;
        let mut view = None;
        let mut held = Held::default();
        if let Aim::Nodes(nodes) = &aim {
            planned.nodes.clone_from(nodes);
            if nodes.is_empty() || matches!(fault.family(), Family::Member | Family::Upgrade) {
                view = begin::view(testbed, &planned, false).await;
                // An operator also removes a member that is down, and adds one whose server has ended.
                let is_of_operator = matches!(fault, Fault::Member(Change::Shrink | Change::Grow));
                if nodes.is_empty() || !is_of_operator {
                    held = Held::of(stopped);
                }
            }
        }
        let active = Arc::clone(&self.active);
        let others_active = Arc::new(move || !active.is_empty());
        let mut scene = Scene::new(testbed, sink, &planned, view, Arc::new(held), others_active);
        scene.detachment = self.detachment.clone();
        let injection = match aim {
            Aim::Nodes(_) => inject(fault, &mut scene).await,
            Aim::Links(links, block) => partition::block(&scene, cut(&links, block), false).await,
            Aim::Messages(interception) => intercept::inject(&scene, interception),
        };
        let error = match begin::conclude(scene, fault, injection, at).await {
            Ok(Some(injected)) => {
                let value = &injected.value;
                let hit = value.get("nodes").unwrap_or(&value["groups"][0]).as_array();
                let is_hit =
                    |node: &NodeIndex| hit.is_some_and(|names| names.contains(&node.to_string().into()));
                let nodes = testbed.indexes().filter(is_hit).collect();
                self.active.begin(planned.number);
                let entry = self.ledger.open(&planned, injected);
                return Ok(InForce { planned, entry, nodes });
            }
            Ok(None) => FaultError::NotProved("it found no free node or no suitable moment".to_owned()),
            Err(error) => error,
        };
        let result = self.ledger.fail(&planned, &error);
        self.records.lock().push(FaultRecord { planned, result });
        Err(NoEffect(format!("{fault}: {}", self.with_names(&error.to_string()))))
    }

    /// Undoes a fault, and proves it. It no longer counts as active when this function returns its future.
    pub fn end(
        self: &Arc<Self>,
        InForce { planned, entry, .. }: InForce,
    ) -> impl Future<Output = Result<(), NoEffect>> + use<> {
        self.active.end(planned.number);
        let nemesis = Arc::clone(self);
        async move {
            let result = nemesis.ledger.close(&planned, entry).await;
            let outcome = match &result {
                FaultResult::Failed { error } => Err(NoEffect(format!("{}: {error}", planned.fault))),
                FaultResult::Proved { .. } | FaultResult::Skipped | FaultResult::NotReached => Ok(()),
            };
            nemesis.records.lock().push(FaultRecord { planned, result });
            outcome
        }
    }

    /// Whether a fault that has ended never touched the store.
    pub fn has_missed(&self, number: u64) -> bool {
        self.ledger.has_missed(number)
    }

    /// Checks that the cluster is whole again. All faults must have ended.
    pub async fn finish(&self) -> Summary {
        self.active.finish();
        let outcomes = std::mem::take(&mut *self.records.lock());
        let cuts = outcomes.iter().any(|record| record.planned.fault.needs().contains(&Need::Links));
        let heal_errors = run::heal(&self.ledger.testbed, cuts).await;
        let mut summary = Summary { outcomes, heal_errors, ..Summary::default() };
        self.ledger.add_to(&mut summary);
        summary
    }
}

/// The first group has the sender of the first link, and the nodes that it still reaches.
fn cut(links: &BTreeSet<Link>, block: Block) -> Cut {
    let first = links.first().map(|link| link.from);
    let ends: BTreeSet<NodeIndex> = links.iter().flat_map(|link| [link.from, link.to]).collect();
    let (far, near) = ends
        .into_iter()
        .partition(|&node| first.is_some_and(|first| links.contains(&Link::new(first, node))));
    Cut { links: links.iter().map(|link| (*link, block)).collect(), groups: vec![near, far] }
}

#[cfg(all(test, debug_assertions))]
mod tests {
    use super::*;
    use std::panic::{AssertUnwindSafe, catch_unwind};

    #[test]
    fn each_fault_must_end_once() {
        let trips = [0, 1, 2].map(|ends| {
            let active = Active::default();
            active.begin(7);
            catch_unwind(AssertUnwindSafe(|| {
                (0..ends).for_each(|_| active.end(7));
                active.finish();
            }))
            .is_err()
        });
        assert_eq!(trips, [true, false, true]);
    }
}
