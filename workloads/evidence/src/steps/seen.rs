//! The events that a `watch` step has seen, in the terms of the steps that can wait for them.

use crate::disk_call::DiskCall;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenEvent {
    pub node: SeenNode,
    pub kind: SeenKind,
    pub count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenNode {
    pub name: String,
    /// At the end of the step.
    pub roles: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SeenKind {
    /// `file` is a pattern that also matches the later files of its kind.
    Disk { call: DiskCall, file: String },
    /// A server has written to a socket that leads to a peer.
    Send { to: SeenNode },
    /// A program has sent a message of this type.
    Message { name: String, to: SeenNode },
}
