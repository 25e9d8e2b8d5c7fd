//! Where a store with etcd's API is.

use super::member::Member;
use super::settle::ABSENT;
use crate::cluster::{Kind, System};
use program::Placement;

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

/// A [`Target`] whose nodes may also run on other machines.
#[derive(Clone, Debug)]
pub(crate) enum Deployment {
    Start { placement: Placement, system: System, nodes: usize },
    Running { members: Vec<Member>, prefix: String, keep_keys: bool, may_compact: bool },
}

impl Deployment {
    /// A key that is never written.
    pub(super) fn absent_key(&self) -> String {
        match self {
            Deployment::Start { .. } => ABSENT.to_owned(),
            Deployment::Running { prefix, .. } => format!("{prefix}absent"),
        }
    }

    /// `None` for a running store.
    pub(crate) fn placement(&self) -> Option<&Placement> {
        if let Deployment::Start { placement, .. } = self { Some(placement) } else { None }
    }
}

impl Target {
    pub(crate) fn into_deployment(self) -> Deployment {
        match self {
            Target::Start { kind, system, nodes } => {
                Deployment::Start { placement: Placement::ThisMachine(kind), system, nodes }
            }
            Target::Running { members, prefix, keep_keys, may_compact } => {
                Deployment::Running { members, prefix, keep_keys, may_compact }
            }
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
