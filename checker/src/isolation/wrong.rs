//! Anomalies that single versions and reads show, without a search for cycles.

use super::txns::Key;
use crate::anomaly_kind::AnomalyKind;
use crate::history::OpId;

/// An anomaly that needs no cycle as proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionAnomaly {
    /// A transaction's read contradicts its own writes or its earlier read.
    Internal {
        /// The transaction.
        txn: OpId,
        /// The key.
        key: Key,
        /// The expected value. For a list that the transaction had not read before, the expected last elements.
        expected: Vec<i64>,
        /// The value read.
        found: Vec<i64>,
    },
    /// A list contains an element twice.
    Duplicate {
        /// The transaction that read it.
        reader: OpId,
        /// The list.
        key: Key,
        /// The element.
        element: i64,
    },
    /// A read of a value whose writer certainly failed (G1a), or that no transaction wrote.
    Unwritten {
        /// The transaction that read it.
        reader: OpId,
        /// The key.
        key: Key,
        /// The value or element.
        value: i64,
        /// The transaction that failed.
        failed: Option<OpId>,
    },
    /// A read of another transaction's intermediate state (G1b).
    Intermediate {
        /// The transaction that read it.
        reader: OpId,
        /// The key.
        key: Key,
        /// The value, or the last element of the list.
        value: i64,
        /// The transaction that wrote further values.
        writer: OpId,
    },
    /// A read reports another revision for a value than its write or another read does.
    OtherRevision {
        /// The transaction that read it.
        reader: OpId,
        /// The key.
        key: Key,
        /// The value.
        value: i64,
        /// The revision that the read reported.
        rev: i64,
        /// The transaction that wrote it.
        writer: OpId,
        /// The revision at which it is known to have been written.
        known: i64,
    },
    /// A transaction read a value before it wrote that value itself.
    FutureRead {
        /// The transaction.
        txn: OpId,
        /// The key.
        key: Key,
        /// The value.
        value: i64,
    },
    /// A committed write is based on a write of a failed transaction.
    DirtyUpdate {
        /// The transaction that failed.
        failed: OpId,
        /// The value that it wrote.
        dirty: i64,
        /// The transaction whose write follows.
        writer: OpId,
        /// The key.
        key: Key,
        /// The value of the following write.
        element: i64,
    },
    /// A transaction read a version and wrote the key, although another transaction overwrote that version.
    LostUpdate {
        /// The key.
        key: Key,
        /// The transaction that overwrote the version.
        one: OpId,
        /// The transaction that read it.
        other: OpId,
    },
    /// Two reads of a list disagree: neither is a prefix of the other.
    IncompatibleOrder {
        /// The list.
        key: Key,
        /// A reader that agrees with the longest version, and what it read.
        one: (OpId, Vec<i64>),
        /// The other reader, and what it read.
        other: (OpId, Vec<i64>),
    },
    /// The known version order of a register has a cycle.
    CyclicVersions {
        /// The register.
        key: Key,
        /// The values in the cycle; `None` for absent.
        values: Vec<Option<i64>>,
        /// The transactions that wrote them.
        txns: Vec<OpId>,
    },
    /// A list contains a later append of a transaction, but not its earlier append before that: a cycle of two
    /// versions.
    OwnOrder {
        /// The transaction.
        writer: OpId,
        /// The list.
        key: Key,
        /// The earlier element.
        before: i64,
        /// The later element.
        element: i64,
        /// A transaction that read it.
        reader: OpId,
    },
    /// An acknowledged append is missing from a read that began afterwards, and from every other read.
    Lost {
        /// The transaction that appended.
        writer: OpId,
        /// The list.
        key: Key,
        /// The element.
        element: i64,
        /// The first transaction that began after the append and did not read it.
        reader: OpId,
    },
}

impl VersionAnomaly {
    /// Returns the latest of the transactions that show the anomaly.
    pub(crate) fn latest(&self) -> Option<OpId> {
        match self {
            VersionAnomaly::Internal { txn, .. } | VersionAnomaly::FutureRead { txn, .. } => Some(*txn),
            VersionAnomaly::Duplicate { reader, .. }
            | VersionAnomaly::Unwritten { reader, .. }
            | VersionAnomaly::Intermediate { reader, .. }
            | VersionAnomaly::OtherRevision { reader, .. }
            | VersionAnomaly::OwnOrder { reader, .. }
            | VersionAnomaly::Lost { reader, .. } => Some(*reader),
            VersionAnomaly::DirtyUpdate { writer, .. } => Some(*writer),
            VersionAnomaly::LostUpdate { one, other, .. } => Some(*one.max(other)),
            VersionAnomaly::IncompatibleOrder { one, other, .. } => Some(one.0.max(other.0)),
            VersionAnomaly::CyclicVersions { txns, .. } => txns.iter().max().copied(),
        }
    }

    /// Returns the established name of the anomaly.
    pub fn kind(&self) -> AnomalyKind {
        match self {
            VersionAnomaly::Internal { .. } => AnomalyKind::Internal,
            VersionAnomaly::Duplicate { .. } => AnomalyKind::DuplicateElement,
            VersionAnomaly::Unwritten { failed: Some(_), .. } => AnomalyKind::G1a,
            VersionAnomaly::Unwritten { failed: None, .. } => AnomalyKind::PhantomElement,
            VersionAnomaly::Intermediate { .. } => AnomalyKind::G1b,
            VersionAnomaly::OtherRevision { .. } => AnomalyKind::WrongAnswer,
            VersionAnomaly::FutureRead { .. } => AnomalyKind::FutureRead,
            VersionAnomaly::DirtyUpdate { .. } => AnomalyKind::DirtyUpdate,
            VersionAnomaly::LostUpdate { .. } => AnomalyKind::LostUpdate,
            VersionAnomaly::IncompatibleOrder { .. } => AnomalyKind::IncompatibleOrder,
            VersionAnomaly::CyclicVersions { .. } | VersionAnomaly::OwnOrder { .. } => {
                AnomalyKind::CyclicVersions
            }
            VersionAnomaly::Lost { .. } => AnomalyKind::LostAppend,
        }
    }
}
