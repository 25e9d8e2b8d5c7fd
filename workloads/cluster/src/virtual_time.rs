//! Whether the runs of this process are on virtual time. Like its namespaces, that is a state of the whole process.

use crate::ClusterError;
pub use crate::linux::subnet::{HUB, node_at};
use serde::de::DeserializeOwned;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use supervisor::Request;
pub use supervisor::Untrapped;

static IS_CHOSEN: AtomicBool = AtomicBool::new(false);

/// From now on, hosts on this machine are the supervisor's. A process without one can only plan their faults.
pub fn choose() {
    IS_CHOSEN.store(true, Relaxed);
}

pub fn is_chosen() -> bool {
    IS_CHOSEN.load(Relaxed)
}

pub(crate) fn ask<T: DeserializeOwned>(request: &Request) -> Result<T, ClusterError> {
    request.send().map_err(ClusterError::io("asking the supervisor"))
}
