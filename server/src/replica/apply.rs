//! Applies committed entries in order, and determines which requests they answer.

use super::reads::Decided;
use crate::error::ApiError;
use crate::mvcc::SHARED_VALUE_BYTES;
use crate::proto::etcdserverpb::TxnRequest;
use crate::proto::etcdserverpb::request_op::Request as Operation;
use crate::proto::internal::Command;
use crate::proto::internal::command::Request;
use crate::state_machine::{Outcome, StateMachine};
use bytes::Bytes;
use prost::Message as _;
use raft::rare;
use raft::types::{Entry, LogIndex, NodeId, Payload, SnapshotMeta};
use std::collections::BTreeMap;

/// Answers to requests of this member.
#[derive(Debug, Default)]
pub(crate) struct Answers {
    /// Applied proposals: the caller's number and the outcome.
    pub outcomes: Vec<(u64, Outcome)>,
    /// Reads that may be served now.
    pub reads: Vec<u64>,
}

/// Entries that are decoded for applying, which needs no access to the state.
#[derive(Debug)]
pub(crate) struct Batch(Vec<Prepared>);

#[derive(Debug)]
struct Prepared {
    entry: Entry,
    /// `None` for an entry without a command or with malformed bytes, which no member can apply.
    command: Option<Command>,
}

impl Batch {
    /// Decodes the commands of the entries.
    pub(crate) fn prepare(entries: Vec<Entry>) -> Batch {
        let prepare = |entry: Entry| {
            let command = match &entry.payload {
                Payload::Command(bytes) => Command::decode(bytes.clone()).ok().map(|mut command| {
                    own_values(&mut command, bytes.len());
                    command
                }),
                Payload::Empty | Payload::Membership { .. } => None,
            };
            Prepared { entry, command }
        };
        Batch(entries.into_iter().map(prepare).collect())
    }

    /// Whether the commands only concern single keys, so that applying them takes microseconds.
    pub(crate) fn is_quick(&self) -> bool {
        self.0.iter().filter_map(|prepared| prepared.command.as_ref()).all(|command| match &command.request {
            Some(Request::Put(_)) | None => true,
            Some(Request::Txn(txn)) => concerns_single_keys(txn),
            Some(_) => false,
        })
    }

    /// The entries as they were.
    pub(crate) fn into_entries(self) -> Vec<Entry> {
        self.0.into_iter().map(|prepared| prepared.entry).collect()
    }
}

fn concerns_single_keys(txn: &TxnRequest) -> bool {
    txn.compare.iter().all(|compare| compare.range_end.is_empty())
        && txn.success.iter().chain(&txn.failure).all(|operation| match &operation.request {
            Some(Operation::RequestPut(_)) | None => true,
            Some(Operation::RequestRange(range)) => range.range_end.is_empty(),
            Some(Operation::RequestDeleteRange(delete)) => delete.range_end.is_empty(),
            Some(Operation::RequestTxn(txn)) => concerns_single_keys(txn),
        })
}

/// Copies the large values that a command writes, so that the state does not keep the whole command in memory; it copies
/// small ones itself. The exception is a command that consists mostly of one value: then the log and the state share a
/// single copy.
fn own_values(command: &mut Command, command_bytes: usize) {
    match &mut command.request {
        Some(Request::Put(put)) if put.value.len() >= command_bytes / 4 * 3 => {}
        Some(Request::Put(put)) => own(&mut put.value),
        Some(Request::Txn(txn)) => own_values_of_txn(txn),
        _ => {}
    }
}

fn own_values_of_txn(txn: &mut TxnRequest) {
    for operation in txn.success.iter_mut().chain(&mut txn.failure) {
        match &mut operation.request {
            Some(Operation::RequestPut(put)) => own(&mut put.value),
            Some(Operation::RequestTxn(txn)) => own_values_of_txn(txn),
            _ => {}
        }
    }
}

fn own(value: &mut Bytes) {
    if value.len() >= SHARED_VALUE_BYTES {
        *value = Bytes::copy_from_slice(value);
    }
}

/// Whether a command is ignored because it was not created by the leader of the entry's term. An earlier leader may
/// have found leases expired and forwarded the revocation to a new leader, which knows of later renewals. The same
/// holds for checkpoints.
fn is_void(command: &Command, entry: &Entry) -> bool {
    if let Some(Request::LeaseCheckpoints(checkpoints)) = &command.request {
        return checkpoints.term != entry.term.0;
    }
    planted!(ExpiryOfEarlierTerm => return false);
    matches!(&command.request, Some(Request::LeaseExpire(expire)) if expire.term != entry.term.0)
}

/// A member's information about its applied state.
#[derive(Debug)]
pub(crate) struct Applier {
    id: NodeId,
    epoch: u64,
    /// Identifies the state: the last applied entry, its term, and its membership.
    meta: SnapshotMeta,
    /// Reads that wait for an index to be applied.
    reads: BTreeMap<LogIndex, Vec<u64>>,
    #[cfg(feature = "plant")]
    again: Option<LogIndex>,
}

impl Applier {
    /// Continues from the state that `meta` identifies. Only commands of this `id` and `epoch` are answered.
    pub(crate) fn new(id: NodeId, epoch: u64, meta: SnapshotMeta) -> Applier {
        Applier {
            id,
            epoch,
            meta,
            reads: BTreeMap::new(),
            #[cfg(feature = "plant")]
            again: None,
        }
    }

    /// Identifies the current state.
    pub(crate) fn meta(&self) -> &SnapshotMeta {
        &self.meta
    }

    /// Last entry applied.
    pub(crate) fn applied(&self) -> LogIndex {
        self.meta.index
    }

    /// Applies entries. Skips entries that the state already contains because of an image.
    ///
    /// # Panics
    /// If an entry is missing in between; Raft delivers them without gaps.
    pub(crate) fn apply(&mut self, state: &mut StateMachine, batch: Batch, answers: &mut Answers) {
        for Prepared { entry, command } in batch.0 {
            if entry.index <= self.meta.index {
                continue;
            }
            if entry.term != self.meta.term {
                state.begin_term(entry.term);
            }
            match command {
                Some(command) => {
                    let outcome = if is_void(&command, &entry) {
                        rare!(ExpiryOfEarlierTerm if matches!(command.request, Some(Request::LeaseExpire(_))));
                        state.note_applied(entry.index);
                        Err(ApiError::NotLeader)
                    } else {
                        state.apply(entry.index, &command)
                    };
                    #[cfg(feature = "plant")]
                    self.repeat_if_chosen(state, entry.index, &command);
                    if command.origin == self.id.0 && command.epoch == self.epoch {
                        answers.outcomes.push((command.number, outcome));
                    }
                }
                None => state.note_applied(entry.index),
            }
            planted!(AnswersSwapped => plant::swap_last_outcomes(answers));
            self.meta.index = entry.index;
            self.meta.term = entry.term;
            if let Payload::Membership { membership, .. } = entry.payload {
                self.meta.membership = membership;
            }
        }
        self.serve_reads(answers);
    }

    /// Answers reads once their index is applied.
    pub(crate) fn wait(&mut self, decided: Decided, answers: &mut Answers) {
        let served = decided.index <= self.meta.index;
        planted!(ReadBeforeApplied => let served = true);
        if served {
            answers.reads.extend(decided.numbers);
        } else {
            self.reads.entry(decided.index).or_default().extend(decided.numbers);
        }
    }

    /// Records that an image replaced the state.
    ///
    /// # Panics
    /// If the image is older than the state.
    pub(crate) fn installed(&mut self, meta: SnapshotMeta, answers: &mut Answers) {
        let (old, new) = (self.meta.index, meta.index);
        assert!(new >= old, "an image of {new} replaces a state at {old}");
        self.meta = meta;
        rare!(ReadServedByImage if self.reads.range(..=new).next().is_some());
        planted!(ImageDropsReads => self.reads.clear());
        self.serve_reads(answers);
    }

    fn serve_reads(&mut self, answers: &mut Answers) {
        while let Some(first) = self.reads.first_entry() {
            if *first.key() > self.meta.index {
                return;
            }
            answers.reads.extend(first.remove());
        }
    }
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;

    impl Applier {
        /// Planted bug: applies the entry at `index` a second time.
        pub(crate) fn apply_again(&mut self, index: LogIndex) {
            self.again = Some(index);
        }

        pub(super) fn repeat_if_chosen(&self, state: &mut StateMachine, index: LogIndex, command: &Command) {
            if self.again == Some(index) {
                let _ = state.apply_again(command);
            }
        }
    }

    pub(super) fn swap_last_outcomes(answers: &mut Answers) {
        if let [.., (_, one), (_, other)] = &mut answers.outcomes[..] {
            std::mem::swap(one, other);
        }
    }
}
