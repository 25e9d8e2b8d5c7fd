use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The outcome of a fault that hit the leader, or any node of a store without a known leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Takeover {
    pub is_leader_known: bool,
    /// From the proof of the fault until another node led and took writes; `None` if the fault ended first.
    pub after: Option<Duration>,
    /// The same if that happened only after the fault had ended.
    pub late: Option<Duration>,
    /// The nodes that the fault hit.
    pub nodes: Vec<String>,
    /// The old leader and the new one, if both claimed to lead at once.
    pub rivals: Option<[String; 2]>,
}
