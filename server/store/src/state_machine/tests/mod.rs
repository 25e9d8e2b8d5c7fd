//! Tests of the state machine.

mod images;
mod replicas;

use super::{Outcome, StateMachine};
use crate::cluster::{Member, Roster};
use crate::mvcc::tests::random::{LEASE, Step};
use crate::proto::etcdserverpb::CompactionRequest;
use crate::proto::internal::command::Request;
use crate::proto::internal::{Command, MemberAttributes};
use raft::types::{LogIndex, NodeId};

/// A state with two members and the lease that random requests use.
fn state() -> StateMachine {
    let member = |name: &str| Member { name: name.into(), ..Member::default() };
    let members = [(NodeId(1), member("one")), (NodeId(2), member("two"))].into();
    let mut state = StateMachine::of_new_cluster(Roster { members, ..Roster::default() });
    state.leases.grant(LEASE, 60, raft::types::LogIndex::ZERO).expect("a new lease");
    state
}

fn command(request: Request) -> Command {
    Command { origin: 1, epoch: 2, number: 3, request: Some(request), ..Command::default() }
}

fn attributes(member_id: u64, name: &str) -> Command {
    let client_urls = vec![format!("http://{name}:2379")];
    command(Request::MemberAttributes(MemberAttributes { member_id, name: name.into(), client_urls }))
}

fn compaction(revision: i64) -> Command {
    command(Request::Compaction(CompactionRequest { revision, physical: false }))
}

/// The command of a step; `None` for reads and scrubs.
fn to_command(state: &StateMachine, step: &Step) -> Option<Command> {
    match step {
        Step::Put(request) => Some(command(Request::Put(request.clone()))),
        Step::Delete(request) => Some(command(Request::DeleteRange(request.clone()))),
        Step::Txn(request) => Some(command(Request::Txn(request.clone()))),
        Step::Compact(below) => Some(compaction(state.kv().revision() - below)),
        Step::Range(_) | Step::Scrub(_) => None,
    }
}

fn apply(state: &mut StateMachine, command: &Command) -> Outcome {
    state.apply(LogIndex(state.applied().0 + 1), command)
}

/// Executes a step like a node.
fn advance(state: &mut StateMachine, step: &Step) {
    if let Some(command) = to_command(state, step) {
        // An error is a valid outcome.
        let _ = apply(state, &command);
    } else if let Step::Scrub(budget) = step {
        state.scrub(*budget);
    }
    state.audit();
}

/// A complete image, in chunks of about this size.
fn chunks(state: &StateMachine, max_bytes: usize) -> Vec<Vec<u8>> {
    let mut image = state.begin_image();
    let chunks = std::iter::from_fn(|| state.image_chunk(&mut image, max_bytes)).collect();
    drop(image);
    chunks
}
