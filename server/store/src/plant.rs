//! Planted bugs: faults in the server's own code, selected at run time, which prove that the checkers detect what they
//! should. Only in builds with the feature `plant`.
//!
//! Each is a line with the macro `planted!` at the place where it acts. A process has one bug ([`choose_for_process`]),
//! and a thread can override it ([`choose_for_thread`]), so that simulations in one process can have different bugs.

use std::cell::Cell;
use std::error::Error;
use std::fmt;
use std::str::FromStr;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

macro_rules! plants {
    ($($(#[doc = $doc:literal])+ $variant:ident = $name:literal in $area:ident,)+) => {
        /// A bug that can be planted in a server. Its text form is its name in kebab-case.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Plant {
            $($(#[doc = $doc])+ $variant,)+
        }

        impl Plant {
            /// Every planted bug, in the order of the variants.
            pub const ALL: &'static [Plant] = &[$(Plant::$variant,)+];

            /// The text form.
            pub fn name(self) -> &'static str {
                match self {
                    $(Plant::$variant => $name,)+
                }
            }

            /// The part of the server that the bug affects.
            pub fn area(self) -> Area {
                match self {
                    $(Plant::$variant => Area::$area,)+
                }
            }
        }
    };
}

/// A part of the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Area {
    /// The Raft core, through one of its own mutations.
    Raft,
    /// The log's files, and reading them.
    Disk,
    /// State images.
    Image,
    /// Linearizable reads.
    Read,
    /// Responses to clients.
    Reply,
    /// The keys and their history.
    Store,
    Lease,
    Watch,
    /// The cluster's membership.
    Members,
    /// Users and roles.
    Auth,
    /// Rare options and sizes of requests.
    Api,
    /// Refusals of valid requests.
    Refusal,
}

plants! {
    /// A linearizable read is served from local state, without asking a quorum.
    LocalRead = "local-read" in Read,
    /// A write is acknowledged before it is committed.
    AckBeforeCommit = "ack-before-commit" in Raft,
    /// Vote and term are not written to disk, so that a restarted member can vote twice in a term.
    VoteNotPersisted = "vote-not-persisted" in Raft,
    /// A follower acknowledges entries that it has not appended.
    AckUnappended = "ack-unappended" in Raft,
    /// After a restart, the last applied entry is applied once more.
    ApplyTwiceAfterRestart = "apply-twice-after-restart" in Image,
    /// A transaction with a put in its success branch takes that branch regardless of its comparisons.
    CasIgnoresCompare = "cas-ignores-compare" in Store,
    /// Deletions at every third revision are acknowledged but not carried out.
    LostDelete = "lost-delete" in Store,
    /// A range inside a transaction does not see the earlier writes of that transaction.
    StaleRange = "stale-range" in Store,
    /// The `count` of a range counts deleted keys too.
    CountIncludesTombstones = "count-includes-tombstones" in Store,
    /// A key that was deleted and written again continues its version count.
    VersionSurvivesDeletion = "version-survives-deletion" in Store,
    /// A range with exactly as many keys as its limit reports that there are more.
    MoreAtLimit = "more-at-limit" in Store,
    /// A range includes the key at its end.
    RangeEndIncluded = "range-end-included" in Store,
    /// A range at a future revision is answered from the newest one.
    FutureRevisionServed = "future-revision-served" in Store,
    /// A range at a compacted revision is answered from the remaining versions.
    CompactedRevisionServed = "compacted-revision-served" in Store,
    /// A compaction frees the versions that a reader at its own revision needs.
    CompactionFreesOneMore = "compaction-frees-one-more" in Store,
    /// A range watch from the compacted revision does not receive the deletions of that revision.
    TombstoneLostAtCompaction = "tombstone-lost-at-compaction" in Watch,
    /// The limit of a range counts pairs that the revision filters exclude.
    LimitBeforeFilters = "limit-before-filters" in Store,
    /// A deletion is forgotten while a scrub is in progress, which happens at a different time on each member.
    DeleteLostInScrub = "delete-lost-in-scrub" in Store,
    /// A comparison with a missing key holds.
    MissingKeyComparesTrue = "missing-key-compares-true" in Store,
    /// A deletion with `prev_kv` does not return the last deleted pair.
    PrevKvsShort = "prev-kvs-short" in Store,
    /// A deletion reports at most one deleted key.
    DeletedCountsOne = "deleted-counts-one" in Store,
    /// A put changes the creation revision of an existing key.
    CreateRevisionMoves = "create-revision-moves" in Store,
    /// The least modification revision of a range is excluded.
    MinRevisionExcluded = "min-revision-excluded" in Store,
    /// The filters for the creation revision are ignored.
    CreateFiltersIgnored = "create-filters-ignored" in Store,
    /// A limit is applied before the pairs are sorted.
    LimitBeforeSort = "limit-before-sort" in Store,
    /// Only a sort by key has an effect.
    SortIgnored = "sort-ignored" in Store,
    /// The `count` of a range is at most its limit.
    CountLimited = "count-limited" in Store,
    /// A put with `ignore_value` empties the value.
    IgnoreValueEmpties = "ignore-value-empties" in Store,
    /// The deletion of a range leaves the last of several keys.
    LastOfRangeKept = "last-of-range-kept" in Store,
    /// The compacted revision itself is no longer readable.
    CompactedRevisionRefused = "compacted-revision-refused" in Store,
    /// A transaction without a failure branch always reports success.
    SuccessAlwaysReported = "success-always-reported" in Reply,
    /// The checksums of the log are not compared.
    ChecksumIgnored = "checksum-ignored" in Disk,
    /// A record torn by a crash is accepted as complete, with zeros for its missing bytes.
    TornTailAccepted = "torn-tail-accepted" in Disk,
    /// A failed flush is treated as successful.
    FlushErrorSwallowed = "flush-error-swallowed" in Disk,
    /// A failed write is treated as successful.
    WriteErrorSwallowed = "write-error-swallowed" in Disk,
    /// Turns without entries are not flushed, so that a vote may be lost.
    VoteNotFlushed = "vote-not-flushed" in Disk,
    /// Every fourth turn is not flushed.
    SomeTurnsNotFlushed = "some-turns-not-flushed" in Disk,
    /// The directory is not flushed after a new log segment was renamed.
    DirectoryNotFlushed = "directory-not-flushed" in Disk,
    /// A log segment is removed before its last entry is in an image.
    SegmentReleasedEarly = "segment-released-early" in Disk,
    /// A new segment does not repeat the hard state of the earlier ones.
    RotationForgetsVote = "rotation-forgets-vote" in Disk,
    /// New records are appended to a log file without cutting off a torn tail.
    TornTailLeft = "torn-tail-left" in Disk,
    /// An image is renamed before it is flushed.
    ImageNotFlushed = "image-not-flushed" in Image,
    /// An image does not contain the compaction revision.
    ImageForgetsCompaction = "image-forgets-compaction" in Image,
    /// Keys restored from an image are not attached to their leases.
    ImageForgetsLeasedKeys = "image-forgets-leased-keys" in Image,
    /// Leases restored from an image have the shortest TTL.
    ImageForgetsTtl = "image-forgets-ttl" in Image,
    /// The newest image is used even if its checksums do not match.
    ImageChecksumIgnored = "image-checksum-ignored" in Image,
    /// A confirmed read is served before its index is applied.
    ReadBeforeApplied = "read-before-applied" in Read,
    /// A read joins a round that began before the read arrived.
    ReadJoinsRound = "read-joins-round" in Read,
    /// A leader answers the read requests of its followers without asking a quorum.
    FollowerReadUnconfirmed = "follower-read-unconfirmed" in Read,
    /// Answers to read rounds from before a restart are accepted.
    ReadOfEarlierLife = "read-of-earlier-life" in Read,
    /// A proposal is reported as lost as soon as any later entry of its own term is committed.
    LostTooEarly = "lost-too-early" in Reply,
    /// A leader accepts proposals that were forwarded in an earlier term.
    ForwardedTermIgnored = "forwarded-term-ignored" in Reply,
    /// A proposal is forwarded to the leader twice.
    ProposalSentTwice = "proposal-sent-twice" in Reply,
    /// Proposals that wait for a leader are refused when one appears, but still proposed.
    RefusedAndProposed = "refused-and-proposed" in Reply,
    /// The answers to the proposals of one batch are swapped.
    AnswersSwapped = "answers-swapped" in Reply,
    /// A former leader can revoke leases in a later term.
    ExpiryOfEarlierTerm = "expiry-of-earlier-term" in Lease,
    /// A leader renews a lease without confirming its leadership.
    RenewedUnconfirmed = "renewed-unconfirmed" in Lease,
    /// A new leader restarts leases with half their TTL.
    PromotionHalvesTtl = "promotion-halves-ttl" in Lease,
    /// A renewal is acknowledged but not recorded.
    RenewalForgotten = "renewal-forgotten" in Lease,
    /// The first key of an ended lease is not deleted.
    KeyOutlivesLease = "key-outlives-lease" in Lease,
    /// The keys of an ended lease are deleted at one revision each.
    KeysEndApart = "keys-end-apart" in Lease,
    /// A key that is written again without its lease stays attached to it.
    DetachedKeyEnds = "detached-key-ends" in Lease,
    /// A key that is written again under the same lease is no longer attached to it.
    RewrittenKeyOutlives = "rewritten-key-outlives" in Lease,
    /// A put with `ignore_lease` detaches the key from its lease.
    IgnoreLeaseDetaches = "ignore-lease-detaches" in Lease,
    /// A put of a lease's key renews the lease.
    WriteRenewsLease = "write-renews-lease" in Lease,
    /// Leases live three times as long as granted.
    TtlTripled = "ttl-tripled" in Lease,
    /// A revoked lease can still be renewed.
    RevokedLeaseRenewed = "revoked-lease-renewed" in Lease,
    /// A key that moves to another lease stays attached to the previous one too.
    MovedKeyInTwoLeases = "moved-key-in-two-leases" in Lease,
    /// Of the leases that expire together, only the first one ends.
    OneLeaseEnds = "one-lease-ends" in Lease,
    /// A lease ends with the deletion of one of its keys.
    DeletedKeyEndsLease = "deleted-key-ends-lease" in Lease,
    /// A key can be attached to a lease that does not exist.
    DeadLeaseAccepted = "dead-lease-accepted" in Lease,
    /// Leases never expire.
    NothingExpires = "nothing-expires" in Lease,
    /// A watch that fell behind reads history from one revision too late.
    WatchGapAfterLag = "watch-gap-after-lag" in Watch,
    /// A watch that fell behind reads history beginning with the last revision that it received.
    WatchRepeatsAfterLag = "watch-repeats-after-lag" in Watch,
    /// A watch of future events begins one revision too late.
    WatchStartsLate = "watch-starts-late" in Watch,
    /// Deletions are reported as puts.
    DeletionToldAsPut = "deletion-told-as-put" in Watch,
    /// Only the first event of each revision is sent.
    OneEventPerRevision = "one-event-per-revision" in Watch,
    /// A revision is left out between two pages of history.
    GapBetweenPages = "gap-between-pages" in Watch,
    /// Progress is reported up to the store's revision, even if events are still pending.
    ProgressTooEarly = "progress-too-early" in Watch,
    /// An event contains the pair before the previous one.
    PrevKvTooOld = "prev-kv-too-old" in Watch,
    /// Events read from history are not filtered.
    FilterIgnoredInHistory = "filter-ignored-in-history" in Watch,
    /// A watch from a compacted revision continues with the remaining history.
    CompactedWatchGoesOn = "compacted-watch-goes-on" in Watch,
    /// The events of one revision are in the order of their keys.
    EventsInKeyOrder = "events-in-key-order" in Watch,
    /// The events of one revision are sent in separate responses.
    RevisionSplit = "revision-split" in Watch,
    /// A removed member stays a voter, because Raft's membership is not changed.
    RemovedStaysVoter = "removed-stays-voter" in Members,
    /// A learner gets a vote as soon as it has caught up, without being promoted.
    LearnerGetsVote = "learner-gets-vote" in Members,
    /// An image does not contain the removed members.
    ImageForgetsRemoved = "image-forgets-removed" in Members,
    /// An image makes every learner a voter.
    ImageForgetsLearners = "image-forgets-learners" in Members,
    /// A member that lost its data directory takes part under its old id, because directories are not compared.
    DirectoryIgnored = "directory-ignored" in Members,
    /// An image contains only the first permission of each role.
    ImageForgetsPermissions = "image-forgets-permissions" in Auth,
    /// A role is read from local state, without asking a quorum.
    RoleReadLocally = "role-read-locally" in Auth,
    /// At every fifth revision of users and roles, a granted permission is acknowledged but not recorded.
    GrantLost = "grant-lost" in Auth,
    /// A put with `ignore_value` empties a large value.
    LargeValueNotKept = "large-value-not-kept" in Api,
    /// A range with `keys_only` returns large values.
    KeysOnlyHasLargeValues = "keys-only-has-large-values" in Api,
    /// The lease of every key equals every operand.
    LeaseComparesEqual = "lease-compares-equal" in Api,
    /// A put within a transaction may name a lease that does not exist.
    TxnAcceptsDeadLease = "txn-accepts-dead-lease" in Api,
    /// The failure branch of a transaction may write a key twice.
    FailureBranchUnchecked = "failure-branch-unchecked" in Api,
    /// A sort target without a sort order is ignored.
    SortTargetNeedsOrder = "sort-target-needs-order" in Api,
    /// Two leaves of the key map are merged in the wrong order.
    LeavesMergeBackwards = "leaves-merge-backwards" in Api,
    /// A lease deletes at most 128 keys.
    RevokeStopsEarly = "revoke-stops-early" in Api,
    /// Returned pairs have no lease.
    PairHidesLease = "pair-hides-lease" in Api,
    /// A grant replaces an existing lease with the same id.
    GrantReplacesLease = "grant-replaces-lease" in Api,
    /// A revocation is acknowledged, and has no effect.
    RevokeIgnored = "revoke-ignored" in Api,
    /// The end of a watch is confirmed, but its events go on.
    CanceledWatchGoesOn = "canceled-watch-goes-on" in Api,
    /// Events of different watches of a stream are merged into one response.
    WatchesMixed = "watches-mixed" in Api,
    /// A watch without an upper end gets no new events.
    OpenRangeUnwatched = "open-range-unwatched" in Api,
    /// A compaction frees versions that an unfinished image still needs.
    ScrubIgnoresImage = "scrub-ignores-image" in Image,
    /// Fragments of a response are not marked as such.
    FragmentsUnmarked = "fragments-unmarked" in Watch,
    /// Periodic progress notifications overtake events.
    PeriodicProgressTooEarly = "periodic-progress-too-early" in Watch,
    /// One serializable range makes a whole transaction serializable.
    OneRangeMakesSerializable = "one-range-makes-serializable" in Read,
    /// The remaining time of a lease is always its whole TTL.
    TtlNeverFalls = "ttl-never-falls" in Lease,
    /// A follower's question for the remaining time renews the lease.
    TimeToLiveRenews = "time-to-live-renews" in Lease,
    /// Of the renewals that are confirmed together, only the first takes effect.
    FirstRenewalOnly = "first-renewal-only" in Lease,
    /// Expired leases that do not fit into one command are never revoked.
    SecondExpiryLost = "second-expiry-lost" in Lease,
    /// A promotion is acknowledged, and has no effect.
    PromotionIgnored = "promotion-ignored" in Members,
    /// A proposal that could not be sent still counts as sent in its old term.
    UndeliveredStaysPending = "undelivered-stays-pending" in Reply,
    /// A permission replaces those with the same first key and another end.
    GrantReplacesOtherRange = "grant-replaces-other-range" in Auth,
    /// A range at the current revision is refused as a future one.
    CurrentRevisionRefused = "current-revision-refused" in Refusal,
    /// A future revision within a transaction is reported as compacted.
    FutureToldAsCompacted = "future-told-as-compacted" in Refusal,
    /// A nested transaction is refused if both its branches put the same key.
    BranchesShareNoKey = "branches-share-no-key" in Refusal,
    /// A put with `ignore_value` and a lease is refused.
    IgnoreValueRefusesLease = "ignore-value-refuses-lease" in Api,
    /// A watch without an upper end is refused.
    OpenRangeRefused = "open-range-refused" in Api,
    /// The cancellation of a watch is not confirmed.
    CancellationUnanswered = "cancellation-unanswered" in Api,
    /// Periodic progress notifications are never sent.
    NoPeriodicProgress = "no-periodic-progress" in Watch,
    /// Events are no longer distributed when only one watch is left.
    HubIdleTooEarly = "hub-idle-too-early" in Watch,
    /// An event lacks the previous pair if its value is large.
    LargePrevKvOmitted = "large-prev-kv-omitted" in Api,
    /// Renewals through a follower never succeed.
    FollowerNeverRenews = "follower-never-renews" in Lease,
    /// A lease whose revocation was refused is not tried again.
    RefusedExpiryForgotten = "refused-expiry-forgotten" in Lease,
    /// A round of reads that is retried keeps its number, so the answer to the first try confirms later reads.
    RetryReusesRound = "retry-reuses-round" in Read,
    /// The reads that wait for an entry are dropped when an image is installed.
    ImageDropsReads = "image-drops-reads" in Read,
    /// Requests that wait for a leader are refused once there is one.
    ParkedRefused = "parked-refused" in Reply,
    /// The events that no longer fit into a merged response are dropped.
    MergeDropsEvents = "merge-drops-events" in Watch,
    /// The hub does not notice that events are missing before a revision.
    HubIgnoresGap = "hub-ignores-gap" in Watch,
    /// A watch that has not reached its start revision gets progress notifications.
    ProgressBeforeStart = "progress-before-start" in Watch,
    /// A watch may take the id of another one on its stream.
    WatchIdReused = "watch-id-reused" in Watch,
    /// Large responses are divided also for watches that do not allow fragments.
    FragmentsUnasked = "fragments-unasked" in Api,
    /// Users keep a role that is deleted.
    DeletedRoleStays = "deleted-role-stays" in Auth,
    /// A new member of a young cluster gets its vote before it has answered.
    UnstartedVotes = "unstarted-votes" in Members,
    /// An image lacks the alarms.
    ImageForgetsAlarms = "image-forgets-alarms" in Image,
    /// A segment records the first entry of a write as its last one, and so is removed too early.
    SegmentEndsEarly = "segment-ends-early" in Disk,
}

impl fmt::Display for Plant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The process's bug: its index in [`Plant::ALL`] plus 1, or 0 for none.
static OF_PROCESS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// The thread's bug, if it overrides the process's.
    static OF_THREAD: Cell<Option<Option<Plant>>> = const { Cell::new(None) };
}

/// Plants this bug in the process, or none.
pub fn choose_for_process(plant: Option<Plant>) {
    let place = plant.and_then(|plant| Plant::ALL.iter().position(|one| *one == plant));
    OF_PROCESS.store(place.map_or(0, |place| place + 1), Relaxed);
}

/// Plants this bug, or none, in the calling thread until the guard is dropped. Overrides the process's bug.
#[must_use = "the bug is there only as long as the guard"]
pub fn choose_for_thread(plant: Option<Plant>) -> PlantGuard {
    PlantGuard { before: OF_THREAD.replace(Some(plant)) }
}

/// Guard of a thread's planted bug.
#[derive(Debug)]
pub struct PlantGuard {
    before: Option<Option<Plant>>,
}

impl Drop for PlantGuard {
    fn drop(&mut self) {
        OF_THREAD.set(self.before);
    }
}

/// Whether this bug is planted for the calling thread.
pub fn is(plant: Plant) -> bool {
    let chosen = OF_THREAD.get().unwrap_or_else(|| {
        let place = OF_PROCESS.load(Relaxed);
        place.checked_sub(1).and_then(|place| Plant::ALL.get(place).copied())
    });
    chosen == Some(plant)
}

/// No planted bug has this name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownPlant(pub String);

impl fmt::Display for UnknownPlant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "no planted bug is called {:?}; there are", self.0)?;
        for (i, plant) in Plant::ALL.iter().enumerate() {
            write!(f, "{} {plant}", if i == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

impl Error for UnknownPlant {}

impl FromStr for Plant {
    type Err = UnknownPlant;

    fn from_str(name: &str) -> Result<Plant, UnknownPlant> {
        let found = Plant::ALL.iter().find(|plant| plant.name() == name);
        found.copied().ok_or_else(|| UnknownPlant(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plant_names_are_parsed_back() {
        for plant in Plant::ALL {
            assert_eq!(plant.to_string().parse(), Ok(*plant));
        }
        let error = "lost-put".parse::<Plant>().expect_err("not a plant");
        assert!(error.to_string().contains("lost-delete"), "the message lists the names: {error}");
    }

    #[test]
    fn planted_bug_lasts_as_long_as_its_guard() {
        assert!(!is(Plant::LostDelete));
        let chosen = choose_for_thread(Some(Plant::LostDelete));
        assert!(is(Plant::LostDelete) && !is(Plant::StaleRange));
        std::thread::spawn(|| assert!(!is(Plant::LostDelete))).join().expect("other threads have none");
        drop(chosen);
        assert!(!is(Plant::LostDelete));
    }
}
