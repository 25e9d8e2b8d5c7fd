//! Bugs that can be planted in a node, to prove that tests and checkers detect them.

use crate::ready::Write;
use crate::types::{LogIndex, Payload};
use std::fmt;
use std::str::FromStr;

macro_rules! mutations {
    ($($(#[doc = $doc:literal])+ $variant:ident = $name:literal,)+) => {
        /// A planted bug.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Mutation {
            $($(#[doc = $doc])+ $variant,)+
        }

        impl Mutation {
            /// All mutations.
            pub const ALL: &'static [Mutation] = &[$(Mutation::$variant,)+];

            /// The name on the command line.
            pub fn name(self) -> &'static str {
                match self {
                    $(Mutation::$variant => $name,)+
                }
            }
        }
    };
}

mutations! {
    /// A leader delivers entries for applying, and so acknowledges them, as soon as it has appended them.
    AckBeforeCommit = "ack-before-commit",
    /// Vote and term are not written to disk, so that a node may vote again after a crash.
    VoteNotPersisted = "vote-not-persisted",
    /// A follower now and then acknowledges entries that it did not append.
    AckWithoutAppend = "ack-without-append",
    /// A leader answers reads without asking a majority whether it still leads.
    ReadWithoutQuorum = "read-without-quorum",
    /// A leader commits entries of earlier terms by counting (Raft paper, figure 8).
    CommitsOldTerm = "commits-old-term",
    /// A vote goes to any candidate, however old its log is.
    VoteWithoutLogCheck = "vote-without-log-check",
    /// A node votes for every candidate of a term.
    VotesTwice = "votes-twice",
    /// Votes and acknowledgements go out before what they promise is durable.
    AckBeforeDurable = "ack-before-durable",
    /// A leader counts itself before its own write is durable.
    CountsUnsaved = "counts-unsaved",
    /// A follower drops the end of its log at every append, not only where it contradicts the leader's.
    TruncatesAlways = "truncates-always",
    /// A follower acknowledges its whole log, not what the leader is known to have. It also lets the leader
    /// probe from its commit index on; that is no mistake, but with exact hints the other one never shows.
    AckWholeLog = "ack-whole-log",
    /// A follower does not compare the term of the entry before the new ones.
    PrevTermUnchecked = "prev-term-unchecked",
    /// A follower takes entries from leaders of earlier terms.
    StaleTermAccepted = "stale-term-accepted",
    /// During a change of membership the new majority commits alone.
    NewMajorityOnly = "new-majority-only",
    /// A heartbeat of an old term is answered with its own round's number, which may be one of the new term's
    /// too.
    StaleRoundConfirmed = "stale-round-confirmed",
    /// A follower commits up to the leader's commit index, even beyond the entries that are known to match.
    CommitNotClamped = "commit-not-clamped",
    /// Heartbeats carry the leader's commit index even if the follower is not known to hold that entry.
    HeartbeatCommitNotClamped = "heartbeat-commit-not-clamped",
    /// Reads are taken before an entry of the leader's own term is committed.
    ReadTooEarly = "read-too-early",
    /// A confirmed read may be served at once, even if the serving node has not applied its index yet.
    ReadIndexForgotten = "read-index-forgotten",
    /// The term is not written to disk.
    TermNotPersisted = "term-not-persisted",
    /// The last entry of each turn is not written to disk.
    EntriesNotPersisted = "entries-not-persisted",
    /// A candidate counts its own vote before it is durable.
    OwnVoteCountsUnsaved = "own-vote-counts-unsaved",
    /// A candidate counts votes that were given for an earlier term.
    StaleVotesCounted = "stale-votes-counted",
    /// One vote fewer than a majority elects.
    ElectedByMinority = "elected-by-minority",
    /// One acknowledgement fewer than a majority commits.
    CommitsByMinority = "commits-by-minority",
    /// A conflicting tail is kept: entries that contradict the leader's are not replaced.
    ConflictKept = "conflict-kept",
    /// A leader that sees a newer term in a reply stays leader.
    IgnoresNewerTerm = "ignores-newer-term",
    /// All election timeouts are the shortest.
    TimeoutsNotRandom = "timeouts-not-random",
    /// Appends that were lost are never sent again.
    LossNotRepaired = "loss-not-repaired",
    /// A rejected append is retried at the same index.
    NoBacktrack = "no-backtrack",
    /// A follower that needs truncated entries gets no image.
    NoImageSent = "no-image-sent",
    /// The target of a transfer is told to campaign before it has the whole log.
    UnsafeTransfer = "transfer-before-caught-up",
    /// A membership change is accepted while another one is in progress.
    TwoChangesAtOnce = "two-changes-at-once",
    /// A new leader changes the membership before an entry of its own term is committed.
    ChangeTooEarly = "change-too-early",
    /// During a change of membership the new majority elects alone.
    NewMajorityElects = "new-majority-elects",
    /// Entries held by a learner count towards the majority.
    LearnerCounts = "learner-counts",
    /// A membership stays in force after its entry was truncated.
    MembershipNotRolledBack = "membership-not-rolled-back",
    /// A new leader appends no entry of its own.
    NoFirstEntry = "no-first-entry",
    /// An image names the first membership, not that of its last entry.
    ImageForgetsMembership = "image-forgets-membership",
    /// An image is acknowledged before the log is replaced by it on disk.
    ImageAckBeforeDurable = "image-ack-before-durable",
    /// The leader believes every rejection, even an outdated one.
    StaleRejectionBelieved = "stale-rejection-believed",
    /// The reply of one other member confirms a read, whatever the cluster's size.
    ReadByMinority = "read-by-minority",
    /// The vote of the previous term is kept in a new term.
    VoteKept = "vote-kept",
    /// A node that answers a newer term's request stays in its own term.
    TermNotRaisedByVote = "term-not-raised-by-vote",
    /// A node campaigns without a pre-vote, although its configuration asks for one.
    PreVoteSkipped = "pre-vote-skipped",
    /// A transfer of leadership to a node that does not take it over never ends, so the leader accepts no proposals.
    TransferNeverEnds = "transfer-never-ends",
    /// The target of a transfer asks for votes like any candidate, so nodes that know a leader refuse it.
    TransferVoteUnmarked = "transfer-vote-unmarked",
    /// A node grants pre-votes although it hears from a leader.
    PreVoteDespiteLeader = "pre-vote-despite-leader",
    /// A follower that has answered once counts as active for good, so a leader without a majority stays.
    ActiveForever = "active-forever",
    /// A restart accepts a write that a crash cut short as complete: see [`torn`].
    TornTailAccepted = "torn-tail-accepted",
}

impl fmt::Display for Mutation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// No mutation has this name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownMutation(String);

impl fmt::Display for UnknownMutation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = Mutation::ALL.iter().map(|mutation| mutation.name()).collect();
        write!(f, "no mutation is named `{}`; there are {}", self.0, names.join(", "))
    }
}

impl std::error::Error for UnknownMutation {}

impl FromStr for Mutation {
    type Err = UnknownMutation;

    fn from_str(name: &str) -> Result<Mutation, UnknownMutation> {
        let found = Mutation::ALL.iter().find(|mutation| mutation.name() == name);
        found.copied().ok_or_else(|| UnknownMutation(name.to_string()))
    }
}

/// State that some mutations need.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Planted {
    /// Last entry of the newest append that was acknowledged but dropped.
    pub(crate) dropped: LogIndex,
}

/// A write that a crash cut short, as seen by a log that does not notice it: its entries are there, but the last one's
/// payload is missing, and so is the hard state, which is written last. Restarting from it would be a bug of the log's
/// storage, not of this crate. Models and tests of this crate simulate it if [`Mutation::TornTailAccepted`] is planted.
pub fn torn(write: &Write) -> Write {
    let mut torn = Write { hard_state: None, ..write.clone() };
    if let Some(last) = torn.entries.last_mut() {
        last.payload = Payload::Command(bytes::Bytes::new());
    }
    torn
}
