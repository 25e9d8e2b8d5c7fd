//! The state of a load, which its requests and their late answers share.

use super::support::Support;
use super::written_keys::WrittenKeys;
use crate::transport::connections::Connections;
use crate::workload::Sender;
use checker::history::event::ProcessId;
use parking_lot::Mutex;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) struct Shared {
    pub(crate) connections: Arc<Connections>,
    pub(crate) state: Mutex<State>,
}

pub(crate) struct State {
    pub(crate) workload: Box<dyn Sender>,
    pub(crate) support: Support,
    pub(crate) rng: ChaCha8Rng,
    /// Number of requests of the load.
    pub(crate) drawn: u64,
    /// Number of recorded requests other than `dequeue`, which bounds that of the elements of queues.
    pub(crate) sent: u64,
    /// The number up to which old keys are read more often.
    pub(crate) wary_until: u64,
    /// See [`Load::served_late`](harness::Load::served_late).
    pub(crate) served_late: u64,
    /// The clients of the load that may have prefetched elements of a queue, each with its node.
    pub(crate) consumers: BTreeSet<(usize, ProcessId)>,
    pub(crate) written: WrittenKeys,
    /// Whether the drain or the final reads have begun.
    pub(crate) is_closing: bool,
}
