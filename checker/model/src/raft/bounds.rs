//! The bounds of a model.

use raft::{Membership, NodeId};
use std::fmt;
use std::str::FromStr;
use strum::{IntoStaticStr, VariantArray};

/// The bounds of a model. All counts apply to the whole run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Number of members, numbered from 1; at most [`Bounds::NODES_MAX`].
    pub nodes: u64,
    /// Number of members that start as learners. These are the last ones; the others are voters.
    pub learners: u64,
    /// Highest term.
    pub terms: u64,
    /// Maximum log length: clients propose nothing beyond it.
    pub log: u64,
    /// Number of commands that clients propose.
    pub puts: u8,
    /// Number of linearizable reads that clients request.
    pub reads: u8,
    /// Number of crashes. A crashed node restarts immediately, because a node that stays down behaves like one that
    /// receives no messages.
    pub crashes: u8,
    /// Number of snapshots taken.
    pub snapshots: u8,
    /// Number of membership changes.
    pub reconfigs: u8,
    /// Number of requested leadership transfers.
    pub transfers: u8,
    /// Number of heartbeat rounds that leaders start.
    pub beats: u8,
    /// Number of newest messages kept per link; older ones are lost. 0 keeps all messages ever sent.
    pub window: u8,
    /// Whether a write to disk is a separate step as long as crashes remain. Otherwise it is part of the step that
    /// caused it.
    pub slow_disk: bool,
    /// Whether, with a slow disk, a write is also delayed if it has no visible effect yet: no message was sent and
    /// nothing applied. A crash that loses such a write is like one that happened before its cause, so disabling this
    /// skips little.
    pub unheard: bool,
    /// Whether a request is still delivered after its receiver has durably left its term. The receiver would reject it.
    /// If disabled, the request is lost, and its sender learns of the newer term from other messages.
    pub late: bool,
    /// Whether elections begin with a pre-vote.
    pub pre_vote: bool,
    /// Whether a message may carry more than one entry.
    pub batches: bool,
    /// A bug planted in the core.
    #[cfg(feature = "plant")]
    pub mutation: Option<raft::Mutation>,
}

/// Named configurations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum Named {
    /// Exhausted in well under a minute on two cores; intended for every change.
    Smoke,
    /// Exhausted in minutes.
    Standard,
    /// For machines with spare time and memory; intended for random walks or a limited search.
    Deep,
    /// Short leaderships in quick succession, with one entry per message. This is the setting of figure 8 of the Raft
    /// paper. For random walks.
    Churn,
    /// Voters and learners are added and removed. For random walks.
    Members,
    /// One voter, and learners that are to become voters. For random walks.
    Growing,
    /// Five members, so that two are not yet a majority. For random walks.
    Five,
    /// Two of three voters are replaced at once, so that the majorities before and after need not overlap. For random
    /// walks.
    Exchange,
}

impl Named {
    /// Returns the name.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the bounds of this configuration.
    pub fn bounds(self) -> Bounds {
        let smoke = Bounds {
            nodes: 3,
            learners: 0,
            terms: 2,
            log: 8,
            puts: 1,
            reads: 1,
            crashes: 0,
            snapshots: 0,
            reconfigs: 0,
            transfers: 0,
            beats: 0,
            window: 1,
            slow_disk: false,
            unheard: true,
            late: true,
            pre_vote: false,
            batches: true,
            #[cfg(feature = "plant")]
            mutation: None,
        };
        let deep = Bounds {
            terms: 5,
            puts: 3,
            reads: 2,
            crashes: 2,
            snapshots: 1,
            transfers: 1,
            beats: 1,
            window: 0,
            slow_disk: true,
            ..smoke.clone()
        };
        match self {
            Named::Smoke => smoke,
            Named::Standard => {
                Bounds { terms: 3, crashes: 1, slow_disk: true, unheard: false, late: false, ..smoke }
            }
            Named::Deep => deep,
            // These and the following bounds contain only the necessary actions; others would only make interesting
            // walks rarer.
            Named::Churn => Bounds { terms: 5, puts: 0, reads: 0, window: 0, batches: false, ..smoke },
            Named::Members => Bounds { reconfigs: 3, transfers: 0, ..deep },
            Named::Growing => Bounds { learners: 2, reconfigs: 3, transfers: 0, ..deep },
            Named::Five => Bounds { nodes: 5, puts: 2, transfers: 0, ..deep },
            Named::Exchange => Bounds {
                nodes: 5,
                learners: 2,
                terms: 3,
                reads: 0,
                reconfigs: 1,
                beats: 1,
                window: 0,
                ..smoke
            },
        }
    }
}

impl fmt::Display for Named {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Named {
    type Err = String;

    fn from_str(text: &str) -> Result<Named, String> {
        let found = Named::VARIANTS.iter().copied().find(|named| named.name() == text);
        let names = Named::VARIANTS.iter().map(|named| named.name()).collect::<Vec<_>>().join(", ");
        found.ok_or_else(|| format!("there is no configuration `{text}`; there are {names}"))
    }
}

impl Bounds {
    /// Maximum number of nodes.
    pub const NODES_MAX: u64 = 5;

    /// Returns all errors in these bounds.
    ///
    /// # Errors
    /// One sentence for each error.
    pub fn validate(&self) -> Result<(), Vec<String>> {
        let mut errors = Vec::new();
        if self.nodes == 0 || self.nodes > Bounds::NODES_MAX {
            errors.push(format!("{} nodes: a model has 1 to {}", self.nodes, Bounds::NODES_MAX));
        }
        if self.learners >= self.nodes.max(1) {
            errors.push(format!(
                "{} learners of {} nodes: at least one node must be a voter",
                self.learners, self.nodes
            ));
        }
        if self.terms == 0 || self.terms > 60 {
            errors.push(format!("{} terms: a model has 1 to 60", self.terms));
        }
        if u16::from(self.puts) + u16::from(self.reads) > 20 {
            errors.push(format!("{} operations: a model has at most 20", self.puts + self.reads));
        }
        if errors.is_empty() { Ok(()) } else { Err(errors) }
    }

    pub(super) fn membership(&self) -> Membership {
        let voters = self.nodes - self.learners;
        Membership {
            learners: (voters + 1..=self.nodes).map(NodeId).collect(),
            ..Membership::of_voters((1..=voters).map(NodeId))
        }
    }

    /// Returns the bounds as command-line options.
    pub fn flags(&self) -> String {
        let Bounds { nodes, learners, terms, log, puts, reads, crashes, snapshots, reconfigs, .. } = self;
        let Bounds { transfers, beats, window, slow_disk, unheard, late, pre_vote, batches, .. } = self;
        let mut text = format!(
            "--nodes {nodes} --learners {learners} --terms {terms} --log {log} --puts {puts} --reads {reads} \
             --crashes {crashes} --snapshots {snapshots} --reconfigs {reconfigs} --transfers {transfers} \
             --beats {beats} --window {window} --slow-disk {slow_disk} --unheard {unheard} --late {late} \
             --pre-vote {pre_vote} --batches {batches}"
        );
        #[cfg(feature = "plant")]
        if let Some(mutation) = self.mutation {
            text += &format!(" --plant {mutation}");
        }
        text.shrink_to_fit();
        text
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Used {
    pub(super) puts: u8,
    pub(super) reads: u8,
    pub(super) crashes: u8,
    pub(super) snapshots: u8,
    pub(super) reconfigs: u8,
    pub(super) transfers: u8,
    pub(super) beats: u8,
}

impl Used {
    pub(super) fn pack(self) -> u64 {
        let Used { puts, reads, crashes, snapshots, reconfigs, transfers, beats } = self;
        u64::from_le_bytes([puts, reads, crashes, snapshots, reconfigs, transfers, beats, 0])
    }

    pub(super) fn unpack(word: u64) -> Used {
        let [puts, reads, crashes, snapshots, reconfigs, transfers, beats, _] = word.to_le_bytes();
        Used { puts, reads, crashes, snapshots, reconfigs, transfers, beats }
    }

    /// Returns the number of the next client; each client sends only one request.
    pub(super) fn client(self) -> u8 {
        self.puts + self.reads
    }

    /// Returns whether writes to disk are delayed.
    pub(super) fn slow(self, bounds: &Bounds) -> bool {
        bounds.slow_disk && self.crashes < bounds.crashes
    }
}

/// Returns the index of a node in lists of all nodes.
pub(super) fn position(id: NodeId) -> usize {
    usize::try_from(id.0).expect("few nodes") - 1
}
