//! The settings of workloads that flags can change.

use super::{Mix, Topology, WorkloadName};

/// Settings that flags make for all workloads. As in Maelstrom, those of keys apply only to transactions and `kafka`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Overrides {
    /// Number of keys in use at a time.
    pub keys: Option<u32>,
    /// Maximum number of steps of a transaction.
    pub steps: Option<u32>,
    /// Number of writes after which a key is replaced.
    pub writes_per_key: Option<u32>,
    pub topology: Option<Topology>,
    /// Whether settings that are made nowhere have Maelstrom's defaults.
    pub is_maelstrom: bool,
}

impl Mix {
    /// The settings of a workload with these overrides.
    #[must_use]
    pub fn with(mut self, workload: WorkloadName, given: &Overrides) -> Mix {
        self.topology = given.topology.unwrap_or(self.topology);
        if workload.has_levels() || workload == WorkloadName::Kafka {
            (self.keys, self.steps) = (given.keys.or(self.keys), given.steps.or(self.steps));
            self.writes_per_key = given.writes_per_key;
            if given.is_maelstrom {
                (self.keys, self.is_skewed) = (self.keys.or(Some(10)), true);
                self.writes_per_key = self.writes_per_key.or(self.uses_per_key.is_none().then_some(16));
            }
        } else if workload == WorkloadName::LinKv && given.is_maelstrom {
            (self.keys, self.uses_per_key) = (self.keys.or(Some(1)), self.uses_per_key.or(Some(20)));
        }
        self
    }
}
