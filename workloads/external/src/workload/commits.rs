//! Keeps a later commit of an offset from hiding the loss of an earlier one.
//!
//! A node that has failed a request may have restarted. It must list a log's offset before it takes another commit of that log. If any node
//! then lists too old an offset, the log gets no more commits until that node has caught up, so the final reads still show a loss.

use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    Kept,
    /// Another node has failed a request since, and may have held the offsets of all.
    Watched,
    /// Its node has failed a request since.
    Doubted,
    /// Its node has then listed an older offset.
    Missing,
}

/// The last commit of one log that each node has acknowledged.
#[derive(Clone, Default)]
pub(super) struct Commits(BTreeMap<usize, (u64, Standing)>);

impl Commits {
    pub(super) fn note_acknowledged(&mut self, node: usize, offset: u64) {
        self.0.insert(node, (offset, Standing::Kept));
    }

    pub(super) fn note_failure(&mut self, node: usize) {
        for (other, (_, standing)) in &mut self.0 {
            *standing = (*standing).max(if *other == node { Standing::Doubted } else { Standing::Watched });
        }
    }

    /// `listed` is null or negative for no offset.
    pub(super) fn note_listing(&mut self, node: usize, listed: &Value) {
        if let Some((offset, standing)) = self.0.get_mut(&node)
            && *standing != Standing::Kept
        {
            *standing =
                if listed.as_u64().unwrap_or(0) < *offset { Standing::Missing } else { Standing::Watched };
        }
    }

    /// Whether a commit through this node could hide a loss.
    pub(super) fn needs_listing(&self, node: Option<usize>) -> bool {
        self.0.iter().any(|(other, (_, standing))| match standing {
            Standing::Kept | Standing::Watched => false,
            Standing::Doubted => node == Some(*other),
            Standing::Missing => true,
        })
    }
}
