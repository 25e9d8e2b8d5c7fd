//! Kubernetes, through the user's `kubectl` and a context that the user has named.

mod existing;
mod job;
mod kubectl;
mod namespace;
mod pods;
mod waiting;

pub use existing::{Choice, StatefulSet};
pub use kubectl::Kubectl;
pub use namespace::Namespace;
pub use pods::Pods;
