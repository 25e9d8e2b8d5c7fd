//! A violated guarantee of a watch.

use super::Watch;
use crate::anomaly_kind::AnomalyKind;
use crate::history::OpId;

/// A guarantee that a watch violated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchViolation {
    /// The kind of violation.
    pub kind: AnomalyKind,
    /// The expected and the observed behaviour.
    pub text: String,
    /// The watch, and the operation that proves the violation, if any.
    pub ops: Vec<OpId>,
}

impl WatchViolation {
    pub(crate) fn new(
        kind: AnomalyKind,
        watch: &Watch<'_>,
        other: Option<OpId>,
        text: String,
    ) -> WatchViolation {
        WatchViolation { kind, text, ops: std::iter::once(watch.id).chain(other).collect() }
    }
}
