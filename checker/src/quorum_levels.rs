//! The levels of registers and sets in stores with quorums and no consensus.
//!
//! Read-after-write is the weak regularity of Shao, Welch, Pierce and Lee ("Multiwriter Consistency Conditions for Shared
//! Memory Registers", 2011). The others follow Terry et al. ("Session Guarantees for Weakly Consistent Replicated Data", 1994),
//! for each key by itself.

use Guarantee::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Guarantee {
    ReadAfterWrite,
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
}

/// A level for single operations. Each also demands that the final reads show all acknowledged writes.
#[derive(Debug, PartialEq, Eq)]
pub struct QuorumLevel {
    /// The value of `--level`.
    pub name: &'static str,
    /// The guarantee, in words.
    pub means: &'static str,
    /// A violation, in words.
    pub broken: &'static str,
    /// The same as calls on a set that do not overlap: process, function and value.
    calls: &'static [(u8, &'static str, &'static str)],
    guarantees: &'static [Guarantee],
}

const READ_YOUR_WRITES: QuorumLevel = QuorumLevel {
    name: "read-your-writes",
    means: "A read of a register or set shows the earlier writes of its own process, or newer ones.",
    broken: "A process adds 1 to a set, and then finds the set empty.",
    calls: &[(0, "add", "1"), (0, "read", "[]")],
    guarantees: &[ReadYourWrites],
};

/// The levels, in the order in which `assay list` shows them.
pub const ALL: &[QuorumLevel] = &[
    QuorumLevel {
        name: "read-after-write",
        means: "A read of a register or set shows every write that was acknowledged before the read began, or a newer one.",
        broken: "A process adds 1 to a set and is answered; then another process finds the set empty.",
        calls: &[(0, "add", "1"), (1, "read", "[]")],
        guarantees: &[ReadAfterWrite],
    },
    READ_YOUR_WRITES,
    QuorumLevel {
        name: "monotonic-reads",
        means: "A read of a register or set shows no older state than the earlier reads of its process.",
        broken: "A process finds 1 in a set, and then finds the set empty.",
        calls: &[(0, "add", "1"), (1, "read", "[1]"), (1, "read", "[]")],
        guarantees: &[MonotonicReads],
    },
    QuorumLevel {
        name: "monotonic-writes",
        means: "The writes of one process to a register or set take effect in their order.",
        broken: "A process adds 1 and then 2 to a set; another process finds only 2.",
        calls: &[(0, "add", "1"), (0, "add", "2"), (1, "read", "[2]")],
        guarantees: &[MonotonicWrites],
    },
    QuorumLevel {
        name: "writes-follow-reads",
        means: "A write to a register or set takes effect after the writes that its process has read there.",
        broken: "A process finds 1 in a set and then adds 2; another process finds only 2.",
        calls: &[(0, "add", "1"), (1, "read", "[1]"), (1, "add", "2"), (2, "read", "[2]")],
        guarantees: &[WritesFollowReads],
    },
    QuorumLevel {
        name: "session-guarantees",
        means: "All of read-your-writes, monotonic-reads, monotonic-writes and writes-follow-reads hold.",
        guarantees: &[ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads],
        ..READ_YOUR_WRITES
    },
];

impl QuorumLevel {
    /// Finds a level, in any letter case.
    pub fn named(name: &str) -> Option<&'static QuorumLevel> {
        ALL.iter().find(|level| level.name.eq_ignore_ascii_case(name))
    }

    pub(crate) fn has(&self, guarantee: Guarantee) -> bool {
        self.guarantees.contains(&guarantee)
    }

    /// Returns whether a read may miss an acknowledged write, so that the final reads must wait.
    pub fn allows_lag(&self) -> bool {
        !self.has(ReadAfterWrite)
    }

    /// Explains that a workload does not have this level.
    pub fn refusal(&self, workload: &str) -> String {
        format!(
            "the level {} is for registers and sets, not for {workload}; transactions have strong-session-causal, which \
             implies the session guarantees",
            self.name
        )
    }

    /// Returns a history that violates the level, in EDN with one event per line.
    pub fn history(&self) -> String {
        let mut text = String::new();
        for &(process, f, value) in self.calls {
            for (kind, value) in [("invoke", if f == "read" { "nil" } else { value }), ("ok", value)] {
                text += &format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n");
            }
        }
        text
    }
}
