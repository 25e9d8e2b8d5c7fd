//! Where a store with etcd's API is.

use super::{member::Member, settle::ABSENT};
use crate::cluster::{Kind, System};

/// The store under test.
#[derive(Clone, Debug)]
pub enum Target {
    /// A cluster that the run starts and stops.
    Start {
        /// How the cluster's traffic is carried.
        kind: Kind,
        /// The program that the nodes run.
        system: System,
        /// Number of nodes.
        nodes: usize,
    },
    /// An existing store that may hold other data. The run injects no faults, and does not stop it.
    Running {
        /// The store's members.
        members: Vec<Member>,
        /// Prefix of all keys of this run.
        prefix: String,
        /// Whether the run's keys stay in the store afterwards.
        keep_keys: bool,
        /// Whether workloads may compact the store.
        may_compact: bool,
    },
}

impl Target {
    /// A key that is never written.
    pub(super) fn absent_key(&self) -> String {
        match self {
            Target::Start { .. } => ABSENT.to_owned(),
            Target::Running { prefix, .. } => format!("{prefix}absent"),
        }
    }

    /// How the cluster's traffic is carried: `netns`, `local`, ..., or `endpoints` for an existing store.
    pub fn cluster_name(&self) -> String {
        match self {
            Target::Start { kind, .. } => kind.to_string(),
            Target::Running { .. } => "endpoints".into(),
        }
    }
}
