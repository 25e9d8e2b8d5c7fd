//! The evidence that a run needs for the verdict `valid`.

use serde::{Deserialize, Serialize};

/// Error kinds that do not count as service. Every other kind, also those of workloads, is a response of the store.
const NO_SERVICE: [&str; 20] = [
    "refused",
    "connect_timeout",
    "not_sent",
    "deadline",
    "lost",
    "too_many_requests",
    "no_space",
    "unavailable",
    "no_leader",
    "proposal_dropped",
    "leader_changed",
    "server_timeout",
    "stopped",
    "status",
    "malformed",
    "crash",
    "abort",
    "node_not_found",
    "not_supported",
    "malformed_request",
];
/// Prefix of the kinds of errors whose code Maelstrom's protocol does not define. They say nothing about the data.
const UNDEFINED_CODE: &str = "code_";

/// Whether an error of this kind says something about the data, such as a failed guard.
pub fn is_answer(kind: &str) -> bool {
    !NO_SERVICE.contains(&kind) && !kind.starts_with(UNDEFINED_CODE)
}

/// Evidence that a phase lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    pub kind: GapKind,
    pub sentence: String,
    /// Whether the store or a node had its full time after healing, and did not serve or took no write.
    pub is_outage: bool,
    /// For an outage: the node that it concerns, and the end of its log.
    pub node: Option<String>,
    pub log_tail: String,
    /// The number of the fault that has failed.
    pub fault: Option<u64>,
}

impl Gap {
    pub fn new(kind: GapKind, sentence: impl Into<String>) -> Gap {
        Gap {
            kind,
            sentence: sentence.into(),
            is_outage: false,
            node: None,
            log_tail: String::new(),
            fault: None,
        }
    }

    #[must_use]
    pub fn outage_if(self, is_outage: bool, node: Option<&str>) -> Gap {
        Gap { is_outage, node: node.map(str::to_owned), ..self }
    }
}

/// The kinds of missing evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GapKind {
    /// A planned fault was not seen to take effect, or to end.
    FaultFailed,
    /// The store was not whole again after the faults.
    NotHealed,
    /// A node served nothing before the faults.
    NotServed,
    /// This node did not serve after healing.
    Unread(String),
    /// After healing the nodes did not agree, or took no write.
    NotSettled,
    /// The harness itself failed.
    Harness,
}
