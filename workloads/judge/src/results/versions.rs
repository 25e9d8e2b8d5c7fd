//! The versions that the nodes ran, in a run with upgrades.

use crate::words::counted;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Every node began with the `old` version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Versions {
    pub old: String,
    pub new: String,
    /// In their order.
    pub changes: Vec<VersionChange>,
}

/// An upgrade or a rollback of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VersionChange {
    /// From the start of the run.
    pub at_ms: u64,
    pub node: String,
    pub is_rollback: bool,
}

impl Versions {
    /// The time of the last change up to `at_ms`, and a sentence with the version of each node then. `None` before the first change.
    pub fn describe(&self, nodes: &[&str], at_ms: u64) -> Option<(u64, String)> {
        let past = &self.changes[..self.changes.partition_point(|change| change.at_ms <= at_ms)];
        let last = past.last()?;
        let version = |node: &&str| {
            let state = match past.iter().rfind(|change| change.node == *node) {
                None => self.old.clone(),
                Some(VersionChange { is_rollback: false, .. }) => self.new.clone(),
                Some(VersionChange { is_rollback: true, .. }) => format!("{} again", self.old),
            };
            format!("{node} runs {state}")
        };
        Some((last.at_ms, nodes.iter().map(version).collect::<Vec<_>>().join(", ")))
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rollbacks = self.changes.iter().filter(|change| change.is_rollback).count();
        let upgrades = counted(self.changes.len() - rollbacks, "upgrade");
        write!(
            f,
            "from {} to {}; {upgrades} and {} of nodes",
            self.old,
            self.new,
            counted(rollbacks, "rollback")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_node_has_the_version_of_its_last_change() {
        let changes = [(10, "n1", false), (20, "n2", false), (30, "n1", true)]
            .map(|(at_ms, node, is_rollback)| VersionChange { at_ms, node: node.into(), is_rollback });
        let versions = Versions { old: "1.0".into(), new: "2.0".into(), changes: changes.into() };
        let at = |at_ms| versions.describe(&["n1", "n2"], at_ms);
        assert_eq!(at(9), None);
        assert_eq!(at(15), Some((10, "n1 runs 2.0, n2 runs 1.0".into())));
        assert_eq!(at(30), Some((30, "n1 runs 1.0 again, n2 runs 2.0".into())));
        assert_eq!(versions.to_string(), "from 1.0 to 2.0; 2 upgrades and 1 rollback of nodes");
    }
}
