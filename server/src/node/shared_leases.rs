//! The state of leases that the threads of a node share.

use crate::lease::{Change, Lessor};
use crate::proto::internal::LeaseAnswer;
use crate::replica::Tag;
use crate::runtime;
use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message as _;
use raft::types::NodeId;
use rustc_hash::FxHashMap;
use tokio::sync::{Notify, mpsc, oneshot, watch};

/// Maximum number of queued questions from peers. Peers repeat unanswered questions.
const QUESTIONS_MAX: usize = 1024;

#[derive(Debug)]
pub(super) struct LeaseQuestion {
    pub(super) from: NodeId,
    pub(super) tag: Tag,
    pub(super) query: Bytes,
}

/// Passes lease changes, questions and answers between threads.
#[derive(Debug)]
pub(super) struct SharedLeases {
    pub(super) lessor: Mutex<Lessor>,
    pub(super) questions: mpsc::Sender<LeaseQuestion>,
    pub(super) waiting: Mutex<FxHashMap<u64, oneshot::Sender<LeaseAnswer>>>,
    /// Notified when the first entry of a term is applied.
    pub(super) term_begun: Notify,
    pub(super) stopped: watch::Sender<bool>,
}

impl SharedLeases {
    pub(super) fn new() -> (SharedLeases, mpsc::Receiver<LeaseQuestion>) {
        let (questions, receiver) = mpsc::channel(QUESTIONS_MAX);
        let leases = SharedLeases {
            lessor: Mutex::default(),
            questions,
            waiting: Mutex::default(),
            term_begun: Notify::new(),
            stopped: watch::Sender::new(false),
        };
        (leases, receiver)
    }

    /// Records lease changes of applied entries.
    pub(super) fn note(&self, changes: &[Change]) {
        if !changes.is_empty() {
            self.lessor.lock().note(changes, runtime::now());
        }
    }

    pub(super) fn queue_question(&self, question: LeaseQuestion) {
        if self.questions.try_send(question).is_err() {
            tracing::debug!("dropped a question about leases: too many wait");
        }
    }

    pub(super) fn deliver_answer(&self, number: u64, answer: &[u8]) {
        match LeaseAnswer::decode(answer) {
            Ok(answer) => {
                if let Some(waiting) = self.waiting.lock().remove(&number) {
                    // The caller may have stopped waiting.
                    let _ = waiting.send(answer);
                }
            }
            Err(error) => tracing::warn!(%error, "a peer's answer about leases cannot be read"),
        }
    }

    pub(super) fn stop(&self) {
        self.stopped.send_replace(true);
    }
}
