//! The names of the anomalies that checks can find.

use std::fmt;

use serde::Serialize;

/// The kinds of violations, with their established names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum AnomalyKind {
    /// No order of the operations explains the responses.
    NotLinearizable,
    /// A response differs from the store's state at the response's revision.
    WrongAnswer,
    /// An operation began after another one returned, but reports an older revision.
    StaleRead,
    /// A revision was used twice.
    DuplicateRevision,
    /// No operation can have created a revision.
    UnexplainedRevision,
    /// A revision went back.
    RevisionWentBack,
    /// An acknowledged revision is missing at the end.
    LostRevision,
    /// An operation that certainly failed took effect.
    FailedOpObserved,
    /// One operation took effect twice.
    AppliedTwice,
    /// A value was read that no operation wrote.
    PhantomValue,
    /// A compacted revision was read after the compaction.
    ReadBelowCompaction,
    /// Members differ at the same applied index.
    Divergence,
    /// No later read contains an acknowledged element.
    LostElement,
    /// An acknowledged element is missing from one later read and present in another.
    StaleElement,
    /// An element was read that no operation added.
    PhantomElement,
    /// An element that was added once occurs twice.
    DuplicateElement,
    /// Elements of a queue or a stack came out in the wrong order.
    OutOfOrder,
    /// An offset of a log holds two messages.
    DuplicateOffset,
    /// An offset of a log is lower than an earlier one.
    OffsetWentBack,
    /// A poll of a log passed over a message.
    SkippedOffset,
    /// A log reported a committed offset that is higher than all that clients committed.
    CommittedAhead,
    /// Each of two reads lacks an element that the other contains.
    ForkedReads,
    /// A transaction contradicts its own writes.
    Internal,
    /// A read of an aborted transaction's write.
    #[serde(rename = "G1a")]
    G1a,
    /// A read of a transaction's intermediate state.
    #[serde(rename = "G1b")]
    G1b,
    /// Two reads of one list disagree on its order.
    IncompatibleOrder,
    /// No later read contains an acknowledged append.
    LostAppend,
    /// A cycle of write dependencies.
    #[serde(rename = "G0")]
    G0,
    /// A cycle of write and read dependencies.
    #[serde(rename = "G1c")]
    G1c,
    /// A cycle with exactly one anti-dependency.
    #[serde(rename = "G-single")]
    GSingle,
    /// A cycle with several anti-dependencies, no two of them adjacent. No snapshot explains it.
    #[serde(rename = "G-nonadjacent")]
    GNonadjacent,
    /// A cycle with several anti-dependencies.
    #[serde(rename = "G2-item")]
    G2Item,
    /// Two transactions each missed a row that the other inserted.
    #[serde(rename = "G2")]
    G2,
    /// [`AnomalyKind::G0`] in combination with process order.
    #[serde(rename = "G0-process")]
    G0Process,
    /// [`AnomalyKind::G1c`] in combination with process order.
    #[serde(rename = "G1c-process")]
    G1cProcess,
    /// [`AnomalyKind::GSingle`] in combination with process order.
    #[serde(rename = "G-single-process")]
    GSingleProcess,
    /// [`AnomalyKind::GNonadjacent`] in combination with process order.
    #[serde(rename = "G-nonadjacent-process")]
    GNonadjacentProcess,
    /// [`AnomalyKind::G2Item`] in combination with process order.
    #[serde(rename = "G2-item-process")]
    G2ItemProcess,
    /// [`AnomalyKind::G0`] in combination with real time.
    #[serde(rename = "G0-realtime")]
    G0Realtime,
    /// [`AnomalyKind::G1c`] in combination with real time.
    #[serde(rename = "G1c-realtime")]
    G1cRealtime,
    /// [`AnomalyKind::GSingle`] in combination with real time.
    #[serde(rename = "G-single-realtime")]
    GSingleRealtime,
    /// [`AnomalyKind::GNonadjacent`] in combination with real time.
    #[serde(rename = "G-nonadjacent-realtime")]
    GNonadjacentRealtime,
    /// [`AnomalyKind::G2Item`] in combination with real time.
    #[serde(rename = "G2-item-realtime")]
    G2ItemRealtime,
    /// A transaction read a value before it wrote that value itself.
    FutureRead,
    /// A committed write is based on an aborted transaction's write.
    DirtyUpdate,
    /// Two transactions read the same version and both overwrote it.
    LostUpdate,
    /// The known version order of a register has a cycle.
    CyclicVersions,
    /// A transaction saw a write of another one, and later missed a further write of it.
    NonMonotonicRead,
    /// [`AnomalyKind::NonMonotonicRead`] in combination with process order.
    NonMonotonicReadProcess,
    /// A transaction saw one write of another one and missed a second.
    FracturedRead,
    /// [`AnomalyKind::FracturedRead`] in combination with process order.
    FracturedReadProcess,
    /// A transaction read an older version than its process had written or read before.
    StaleReadProcess,
    /// A transaction saw an effect without its cause.
    CausalViolation,
    /// [`AnomalyKind::CausalViolation`] in combination with process order.
    CausalViolationProcess,
    /// No order of the writes explains the reads.
    NotSerializable,
    /// No order of the writes that respects process order explains the reads.
    NotSerializableProcess,
    /// No order of the writes that respects real time explains the reads.
    NotSerializableRealtime,
    /// Each of two reads saw one of two writes and missed the other.
    LongFork,
    /// A watch's events are not in the order of revisions.
    WatchNotOrdered,
    /// A watch delivered an event twice.
    WatchDuplicate,
    /// The events of one revision were split over several responses.
    WatchSplit,
    /// A progress notification was ahead of the delivered events.
    WatchBookmarkBroken,
    /// A watch delivered an event that it did not request.
    WatchNotAskedFor,
    /// An event differs from the write, or between members.
    WatchWrongEvent,
    /// A watch skipped an event.
    WatchMissed,
    /// A watch did not begin at the requested revision.
    WatchGap,
    /// An event's creation revision or version contradicts earlier events.
    WatchWrongCreation,
    /// The previous state in an event is wrong.
    WatchWrongPrevKv,
    /// The balances do not add up to the initial total.
    WrongTotal,
    /// An account was overdrawn.
    NegativeBalance,
    /// An identifier was returned twice.
    DuplicateId,
    /// Two clients held one lock at the same time.
    TwoHolders,
    /// A client's write took effect after it had lost the lock.
    StaleHolder,
    /// One term of an election had two leaders.
    TwoLeaders,
    /// A lease expired although it was kept alive.
    LeaseExpiredEarly,
    /// A lease's keys existed for too long after its end.
    LeaseOutlived,
    /// A lease's keys were deleted at different revisions.
    LeaseSplit,
    /// A lease had other keys than those that were last written under it.
    LeaseWrongKeys,
    /// The store did not recover after the faults were over.
    NoRecovery,
    /// A restored store lacks a write that was acknowledged before its backup began.
    StaleBackup,
    /// A restored store has a state that it had at no instant during its backup.
    TornBackup,
    /// A restored store has a write that began after its backup had ended.
    IncompleteRestore,
}

impl fmt::Display for AnomalyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The name in JSON is used everywhere.
        self.serialize(f)
    }
}
