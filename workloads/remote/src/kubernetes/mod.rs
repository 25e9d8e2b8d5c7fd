//! Kubernetes, through the user's `kubectl` and a context that the user has named.

mod existing;
mod job;
mod kubectl;
mod lease;
mod leftovers;
mod namespace;
mod pods;
mod template;
mod waiting;

pub use existing::{Choice, StatefulSet};
pub use kubectl::Kubectl;
pub use namespace::Namespace;
pub use pods::Pods;
pub use template::Rights;
