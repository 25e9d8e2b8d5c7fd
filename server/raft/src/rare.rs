//! Rare situations that a search must reach: a check proves nothing about code that never ran.
//!
//! The list also has the situations of the store and the server, because this is the lowest crate that they share. Marks
//! belong to the thread, so parallel simulations do not share them. No decision of a member depends on them.

use std::cell::Cell;

/// Marks a [`Situation`] as reached by this thread: `rare!(LogTruncated)`, or `rare!(ImageFailed if !ok)`.
#[macro_export]
macro_rules! rare {
    ($situation:ident) => {
        $crate::rare::Situation::$situation.mark()
    };
    ($situation:ident if $when:expr) => {
        if $when {
            $crate::rare::Situation::$situation.mark()
        }
    };
}

macro_rules! situations {
    ($($name:ident = $about:literal,)+) => {
        /// A rare situation.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Situation {
            $(#[doc = $about] $name,)+
        }

        impl Situation {
            /// All situations.
            pub const ALL: &[Situation] = &[$(Situation::$name,)+];

            /// The name in the source and in results.
            pub fn name(self) -> &'static str {
                match self {
                    $(Situation::$name => stringify!($name),)+
                }
            }

            /// One-line description.
            pub fn about(self) -> &'static str {
                match self {
                    $(Situation::$name => $about,)+
                }
            }
        }
    };
}

situations! {
    // The Raft core.
    ElectionLost = "a majority refuses a candidate its vote",
    VoteRefusedForLog = "a vote is refused only because the candidate's log is older",
    VoteIgnoredForLeader = "a follower ignores a vote request because it hears from a leader",
    ElectedWhileJoint = "a leader is elected during a change of voters",
    QuorumLost = "a leader steps down because no majority answers",
    OldTermOnMajority = "a majority holds an uncommitted entry of an earlier term (Raft paper, figure 8)",
    LogTruncated = "a follower replaces entries of its log",
    MembershipRolledBack = "a follower's truncation undoes a membership",
    LateAppend = "an append repeats entries that the follower knows as committed",
    StaleRejection = "a leader receives an outdated rejection",
    AppendResent = "a leader repeats an append that seems lost",
    UncommittedFull = "a leader refuses a proposal because too many bytes are uncommitted",
    ReadTooEarly = "a read reaches a leader before its first commit",
    ReadsAbandoned = "a leader steps down with unconfirmed reads",
    TransferTimedOut = "a transfer of leadership times out",
    RemovedLeaderHandsOver = "a leader commits its own removal",
    ImageInstalled = "an image replaces a follower's log",
    ImageWhileJoint = "an installed image ends within a change of voters",
    ImageOutdated = "an image arrives that the follower no longer needs",
    ImageMatchesLog = "an image arrives whose last entry is in the follower's log, uncommitted",
    ImageFailed = "a leader learns that its image did not arrive",
    // The replica.
    ProposalLost = "a proposal is refused because a later term has committed without it",
    ProposalBehindImage = "an image hides the outcome of a proposal",
    ProposalOfOtherTerm = "a forwarded proposal arrives in another term",
    ProposalUndelivered = "a forwarded proposal cannot be sent, and is parked",
    ProposalWithoutLeader = "a parked proposal is refused because no leader appears",
    ReadRoundTimedOut = "a follower asks again for a read index that did not arrive",
    ReadIndexOfEarlierStart = "a read index arrives for an earlier start of the member",
    ReadServedByImage = "an image brings the entry that a read waits for",
    // The disk.
    TornTail = "a start cuts a torn write off the log",
    DamagedRecord = "a start finds a damaged record that had been flushed",
    DamagedImage = "a start finds a damaged image",
    ImageAheadOfLog = "a start finds an image that the log does not continue",
    WriteFailed = "a write or flush of the log fails",
    SegmentReleased = "a segment of the log is removed",
    TruncationAcrossSegments = "an entry replaces one of an earlier segment",
    // The store.
    ScrubPinned = "a scrub waits for an image that is being written",
    CompactionDuringScrub = "a compaction arrives before the last one is scrubbed",
    KeyScrubbed = "a scrub frees the last version of a key",
    LeavesJoined = "two leaves of the key index are joined",
    RevisionsFreed = "a segment of the revision log is freed",
    RefusedByAlarm = "an alarm refuses a committed command",
    RefusedByPermissions = "a committed command lacks a permission",
    // Leases.
    KeyChangesLease = "a key moves from one lease to another",
    ExpiryAfterRevocation = "an expiry names a lease that is already revoked",
    ExpiryOfEarlierTerm = "an expiry is committed in a later term, and ignored",
    ExpiryRefused = "the command that ends expired leases is refused",
    ExpiryInBatches = "more leases expire than one command ends",
    RenewalWhileEnding = "a renewal arrives while its lease is being revoked",
    ScanDelayed = "a late scan spares the expired leases",
    // Watches.
    OutboxFull = "a watch falls behind because its stream's queue is full",
    InboxFull = "the hub drops events because its inbox is full",
    RetainedFull = "all streams together hold too many events",
    RevisionsSkipped = "a watch falls behind because revisions reach the hub without events",
    JoinTooLate = "a watch must read more history before it can join the hub",
    HistoryInPages = "a watch reads history in several pages",
    HistoryCompacted = "a watch needs history that is compacted",
}

const _: () = assert!(Situation::ALL.len() <= u128::BITS as usize);

thread_local! {
    /// One bit for each situation.
    static REACHED: Cell<u128> = const { Cell::new(0) };
}

impl Situation {
    /// Records that this thread has reached the situation.
    #[inline]
    pub fn mark(self) {
        REACHED.set(REACHED.get() | self.bit());
    }

    fn bit(self) -> u128 {
        1 << self as u32
    }
}

/// Does `work`, and also returns the situations that it reached on this thread.
pub fn reached_by<T>(work: impl FnOnce() -> T) -> (T, Vec<Situation>) {
    let before = REACHED.replace(0);
    let result = work();
    let reached = REACHED.get();
    REACHED.set(before | reached);
    (result, Situation::ALL.iter().copied().filter(|situation| reached & situation.bit() != 0).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_belong_to_the_work_and_its_thread() {
        rare!(TornTail);
        let ((), reached) = reached_by(|| {
            rare!(HistoryCompacted);
            rare!(ElectionLost if Situation::ALL.len() > 1);
            rare!(QuorumLost if Situation::ALL.is_empty());
            std::thread::spawn(|| rare!(OutboxFull)).join().unwrap();
        });
        assert_eq!(reached, [Situation::ElectionLost, Situation::HistoryCompacted]);
    }
}
