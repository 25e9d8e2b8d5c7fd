//! The Raft consensus algorithm as a pure state machine: no disk, no network, no clock, no thread. This crate is meant
//! for users: it is a library of its own, and needs no other part of Assay.
//!
//! A [`Raft`] takes one [`Input`] at a time ([`Raft::step`]) and returns its outputs ([`Raft::ready`]): the data to
//! write, the messages to send at once and those to send once the write is durable, the entries to apply, and the reads
//! that may be served. Two equal nodes that get equal inputs stay equal: the only randomness is a generator that is
//! seeded by [`Config::seed`] and kept in the node. The server, the simulator and the model checker run this same code.
//!
//! ```text
//!   Input ----> Raft::step ----> Raft::ready ----> Ready { messages, committed, reads, soft_state }
//!     ^                                              |
//!     |                                              v
//!     +---- Persisted(mark) <---- Saved { messages, mark } <---- Ready::save(storage)
//! ```
//!
//! # Example
//! Three nodes in one thread. Messages are delivered in order, and a write is durable at once:
//!
//! ```
//! use raft::{Config, Durable, Input, Membership, NodeId, Payload, Raft, Role, Storage, Write};
//! use std::{collections::VecDeque, convert::Infallible};
//!
//! struct Disk;
//! impl Storage for Disk {
//!     type Error = Infallible;
//!     fn save(&mut self, _: &Write) -> Result<(), Infallible> {
//!         Ok(()) // A real node writes and flushes here.
//!     }
//! }
//!
//! /// Handles an input and everything that follows from it. Returns the applied commands of all nodes.
//! fn run(nodes: &mut [Raft], at: usize, input: Input) -> Vec<bytes::Bytes> {
//!     let (mut inputs, mut applied) = (VecDeque::from([(at, input)]), Vec::new());
//!     while let Some((at, input)) = inputs.pop_front() {
//!         nodes[at].step(input).expect("a valid input");
//!         while nodes[at].has_ready() {
//!             let mut ready = nodes[at].ready();
//!             let mut messages = std::mem::take(&mut ready.messages);
//!             for entry in std::mem::take(&mut ready.committed) {
//!                 if let Payload::Command(command) = entry.payload {
//!                     applied.push(command);
//!                 }
//!             }
//!             let Ok(saved) = ready.save(&mut Disk);
//!             messages.extend(saved.messages);
//!             nodes[at].step(Input::Persisted(saved.mark)).expect("the mark is from this node");
//!             inputs.extend(messages.into_iter().map(|sent| (sent.to.0 as usize - 1, Input::Receive(sent))));
//!         }
//!     }
//!     applied
//! }
//!
//! let voters = [1, 2, 3].map(NodeId);
//! let start = |id| Raft::new(Config::new(id, 7), Durable::bootstrap(Membership::of_voters(voters)));
//! let mut nodes = voters.map(|id| start(id).expect("a valid configuration"));
//! run(&mut nodes, 0, Input::Campaign);
//! assert_eq!(nodes[0].role(), Role::Leader);
//! assert_eq!(run(&mut nodes, 0, Input::Propose("x = 1".into())), ["x = 1"; 3]);
//! ```
//!
//! # Obligations of the caller
//! - Readies are saved one after the other in the order in which they were made, even those with nothing to write.
//!   [`Saved`] releases the messages that had to wait, and its mark is handed back as [`Input::Persisted`]. Steps and
//!   further readies need not wait for that.
//! - `committed` is applied in order, on top of the image in [`Write::install`] if there is one. It may be ahead of the
//!   node's own disk.
//! - [`Body::InstallSnapshot`] is delivered together with the image that it names, or with a newer one, whose `meta`
//!   then replaces the one in the message. The receiver stores the image before it handles the message. The sender's
//!   node is told the outcome ([`Input::SnapshotReport`]).
//! - An image is durable before its entries are dropped from the disk; [`Input::SnapshotTaken`] only drops them from
//!   memory. After a start, [`Raft::log`] and [`Raft::snapshot`] show which part of the stored state is still valid;
//!   the rest must be dropped from the disk before the next write.
//! - After a disk error the node must stop. The same holds after a panic: an invariant is broken.
//!
//! # Features
//! Elections with randomised timeouts, pre-vote and check-quorum; pipelined replication with conflict hints; the
//! leader's write in parallel with its sends; batched ReadIndex reads; leadership transfer; snapshots; membership
//! changes by joint consensus; learners.
//!
//! # Deliberately left out
//! - **Leader leases for reads.** They rely on clocks. Every read costs a round of heartbeats instead, shared by all
//!   reads of a turn.
//! - **Forwarding of proposals and reads** from follower to leader. This crate refuses them and names the leader; only
//!   the layer above knows how to forward without applying a command twice.
//! - **Single-step changes of one voter** (Raft thesis, section 4.1). All changes of voters use joint consensus: one
//!   method is easier to get right than two.
//! - **State images.** This crate only refers to them: see [`SnapshotMeta`].
//!
//! # What to read next
//! - [`input`] for everything that can happen to a node, and [`ready`] for its outputs and their order.
//! - [`config`] for the parameters, and for the state from which a node starts again.
//! - [`membership`] for adding and removing nodes.
//!
//! Sources: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (the *Raft paper*);
//! Ongaro, "Consensus: Bridging Theory and Practice" (the *Raft thesis*).
#![warn(missing_docs)]
#[macro_use]
mod planted;
#[macro_use]
pub mod rare;

mod audit;
mod candidate;
mod canonical;
mod config;
mod follower;
pub mod input;
mod invariants;
mod leader;
pub mod log;
pub mod membership;
pub mod message;
#[cfg(feature = "plant")]
pub mod mutation;
mod node;
pub mod progress;
mod quorum;
mod raft;
mod read_index;
pub mod ready;
mod rename;
mod rng;
pub mod types;
pub mod view;

pub use config::{Config, ConfigError, Durable, DurableError, StartError};
pub use input::{Input, StepError};
pub use membership::{MembershipChange, MembershipError};
pub use message::{Body, Message};
#[cfg(feature = "plant")]
pub use mutation::Mutation;
pub use raft::Raft;
pub use ready::{Mark, ReadState, Ready, Saved, SoftState, Storage, Write};
pub use rename::Rename;
pub use types::{Entry, HardState, LogIndex, Membership, NodeId, Payload, ReadId, Role, SnapshotMeta, Term};
pub use view::NodeView;
