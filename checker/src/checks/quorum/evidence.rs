//! The evidence that `valid` needs. Nodes that share nothing keep every session guarantee, and a store that loses everything
//! keeps most. Final reads expose both, but not every history has them from every node.

use crate::checks::context::{Context, not_observed};
use crate::history::Operation;
use crate::history::clients::client;
use crate::quorum_levels::QuorumLevel;
use crate::verdict::Verdict;

#[derive(Default)]
pub(super) struct Evidence<'a> {
    /// Whether a read began after a write of its key had been acknowledged.
    has_late_read: bool,
    is_shared: bool,
    /// The last read of a key, if it found nothing after such a write.
    empty_read: Option<&'a Operation>,
}

/// Compares the nodes of two operations, or their clients if the history names no nodes.
fn are_apart(one: &Operation, other: &Operation) -> bool {
    match (&one.node, &other.node) {
        (Some(one), Some(other)) => one != other,
        _ => client(one.process) != client(other.process),
    }
}

impl<'a> Evidence<'a> {
    pub(super) fn note_shown(&mut self, write: &Operation, read: &Operation) {
        self.is_shared = self.is_shared || are_apart(write, read);
    }

    /// Takes the last read of a key, and the position at which the first write of that key was acknowledged.
    pub(super) fn note_last(&mut self, read: &'a Operation, is_empty: bool, acknowledged: Option<u64>) {
        if acknowledged.is_some_and(|at| at < read.invoked.i) {
            self.has_late_read = true;
            self.empty_read = self.empty_read.or(is_empty.then_some(read));
        }
    }

    pub(super) fn verdict(&self, context: Context<'_>, level: &QuorumLevel) -> Verdict {
        let has_several =
            context.history.operations().array_windows().any(|[one, next]| are_apart(one, next));
        if !self.has_late_read {
            not_observed("a read that began after a write of its key had been acknowledged")
        } else if let Some(read) = self.empty_read {
            not_observed(format!(
                "whether writes were kept: {} is the last read of its key and shows no write, which {} allows for a \
                 while; record final reads, and mark them with `final? true`",
                context.mention(read.id),
                level.name
            ))
        } else if has_several && !self.is_shared {
            not_observed(
                "whether the nodes share their data: no read shows a write of another node or client",
            )
        } else {
            Verdict::Valid
        }
    }
}
