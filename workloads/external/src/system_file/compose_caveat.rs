//! `[[compose.caveats]]`: the settings under which a store does not promise to keep its writes.

use super::compose_source::Sources;
use remote::compose::Outline;
use serde::Deserialize;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Caveat {
    /// Without one, it applies to every store with `nodes_min` nodes.
    #[serde(default)]
    setting: Sources,
    /// The values of the setting, in lower case, with which it applies. Without any, all do.
    #[serde(default)]
    is: Vec<String>,
    #[serde(default)]
    nodes_min: usize,
    /// The starts of the names of the faults that can show it. Without any, it needs no fault.
    #[serde(default)]
    faults: Vec<String>,
    /// The guarantee that the store lacks, and the setting that adds it.
    pub says: String,
}

impl Caveat {
    /// Whether the settings of one of these nodes fit.
    pub(super) fn applies_to(&self, nodes: &[&Outline]) -> bool {
        let fits = |node: &&Outline| {
            let value = self.setting.find([*node]);
            value.is_some_and(|value| self.is.is_empty() || self.is.contains(&value.to_lowercase()))
        };
        nodes.iter().map(|node| node.containers).sum::<u64>() >= self.nodes_min as u64
            && (self.setting.is_empty() || nodes.iter().any(fits))
    }

    /// Whether it may explain an anomaly in a run with these faults.
    pub fn may_explain<'a>(&self, mut faults: impl Iterator<Item = &'a str>) -> bool {
        self.faults.is_empty() || faults.any(|fault| self.faults.iter().any(|start| fault.starts_with(start)))
    }
}
