//! What a phase has observed of activities and states. The judge turns it into a verdict.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Exercised {
    /// For each activity that was tried, or was to be mixed in.
    pub tallies: BTreeMap<String, Tally>,
    /// The numbers of comparisons without a difference: across a restart, and among the nodes.
    pub restarts: u64,
    pub agreements: u64,
    pub differences: Vec<Difference>,
    /// The comparisons that do not suit the store's `state`, each with the reason.
    pub untested: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Tally {
    pub succeeded: u64,
    pub first_failure: Option<Attempt>,
}

/// One execution of an activity. It is also the value of its event in the history.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Attempt {
    pub name: String,
    pub node: String,
    pub seed: u32,
    /// By the clock of the history.
    pub span_s: [f64; 2],
    pub ok: bool,
    /// The end of its output, or its error.
    pub output: String,
}

/// Two states that should be the same.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Difference {
    pub node: String,
    pub occasion: Occasion,
    /// From the other state to that of `node`.
    pub change: Change,
    /// By the clock of the history. It covers the faults that may have caused the difference.
    pub span_s: [f64; 2],
    /// The time for which both states stayed as they were.
    pub lasted_s: u64,
    /// The activities since the last such comparison without a difference, and their latest executions.
    pub activities: BTreeSet<String>,
    pub attempts: Vec<Attempt>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Occasion {
    /// The other state is that of the same node before this fault.
    Restart { fault: String, nodes: Vec<String> },
    /// The other state is that of this node.
    Replica(String),
}

/// The name under which a check counts [`Change::shrunk_by`].
pub const LINES_LOST: &str = "lines_lost";

/// The first lines in which two states differ.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub lost: Vec<String>,
    pub gained: Vec<String>,
    /// By how many lines the state has become shorter. The lists may be cut, and a changed line is in both.
    #[serde(default)]
    pub shrunk_by: u64,
}

impl Change {
    /// One line without its numbers, so that all runs of a search quote the same.
    pub fn example(&self) -> String {
        let line = self.gained.iter().chain(&self.lost).next().map_or("", |line| line.trim());
        let mask = |word| if str::contains(word, char::is_numeric) { "*" } else { word };
        line.split_whitespace().map(mask).collect::<Vec<_>>().join(" ")
    }
}
