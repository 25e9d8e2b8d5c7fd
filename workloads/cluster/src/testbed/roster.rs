//! Which nodes belong to the cluster now.

use crate::NodeIndex;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Number of hosts that a run keeps ready if its cluster may grow. With two, three members become five, which need a larger majority.
pub const SPARES: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    Member,
    /// Its data was removed, and it is being added.
    Joining,
    /// It has left the cluster. Its server may still run, and clients still ask it.
    Removed,
    /// A spare node that takes no part in the run.
    Idle,
}

/// The spare nodes are the last ones. They are idle at the beginning and at the end of a run, and all others are members then.
#[derive(Debug, Default)]
pub struct Roster {
    spares: Range<usize>,
    changed: Mutex<BTreeMap<NodeIndex, Standing>>,
    /// The nodes whose removal has failed, and may still have taken effect.
    doubtful: Mutex<BTreeSet<NodeIndex>>,
}

impl Roster {
    pub(super) fn with_spares(spares: Range<usize>) -> Roster {
        Roster { spares, ..Roster::default() }
    }

    pub fn spares(&self) -> impl DoubleEndedIterator<Item = NodeIndex> + ExactSizeIterator + use<> {
        self.spares.clone().map(NodeIndex)
    }

    pub fn is_spare(&self, node: NodeIndex) -> bool {
        self.spares.contains(&node.0)
    }

    pub fn standing(&self, node: NodeIndex) -> Standing {
        let first = if self.is_spare(node) { Standing::Idle } else { Standing::Member };
        self.changed.lock().get(&node).copied().unwrap_or(first)
    }

    pub fn is_member(&self, node: NodeIndex) -> bool {
        self.standing(node) == Standing::Member
    }

    /// Whether it is no member, and is not about to become one.
    pub fn is_outside(&self, node: NodeIndex) -> bool {
        matches!(self.standing(node), Standing::Removed | Standing::Idle)
    }

    pub fn set(&self, node: NodeIndex, standing: Standing) {
        self.changed.lock().insert(node, standing);
        self.doubtful.lock().remove(&node);
    }

    /// Marks the node's standing as unknown until it is set again.
    pub(crate) fn doubt(&self, node: NodeIndex) {
        self.doubtful.lock().insert(node);
    }

    pub(crate) fn doubtful(&self) -> BTreeSet<NodeIndex> {
        self.doubtful.lock().clone()
    }

    /// The number of idle nodes after the last one that takes part.
    pub(super) fn idle_at_end(&self) -> usize {
        self.spares().rev().take_while(|node| self.standing(*node) == Standing::Idle).count()
    }
}
