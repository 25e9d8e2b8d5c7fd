//! Where a store with etcd's API is.

use super::member::Member;
use super::settle::ABSENT;
use cluster::System;
use external::Placement;

/// The store under test.
#[derive(Clone, Debug)]
pub enum Deployment {
    /// A cluster that the run starts and stops.
    Start { placement: Placement, system: System, nodes: usize },
    /// An existing store that may hold other data. The run injects no faults, and does not stop it.
    Running { members: Vec<Member>, prefix: String, keep_keys: bool, may_compact: bool, quota: Option<u64> },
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
    pub fn placement(&self) -> Option<&Placement> {
        if let Deployment::Start { placement, .. } = self { Some(placement) } else { None }
    }
}
