//! Checks an adapter against a server that is absent, dies, or loses a request or an answer, and against a change of the leader.
//!
//! The store starts as for a run. A second process of the first node's adapter reaches it through a relay, which breaks one
//! exchange of a request. The first process is the observer: it stays connected, and reads how often the request took effect.

mod caller;
mod candidate;
mod failover;
mod outcome;
mod plan;
mod probe;
mod trial;

pub use outcome::{Line, Outcome};
pub use plan::check;
pub use probe::has_writes;
