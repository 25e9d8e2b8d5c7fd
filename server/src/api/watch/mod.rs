//! The Watch service: many watches on one stream.
//!
//! - `wire` is the response, which is assembled from events that were encoded once;
//! - `session` implements the protocol of a stream: creating and cancelling watches, events, progress and errors.
//!
//! A stream gives the same guarantees for each of its watches as etcd: events arrive in the order of their revisions,
//! exactly once and without gaps; all events of one revision arrive together (or in marked fragments); and a response
//! without events states a revision up to which all events have been sent.

mod session;
mod wire;

pub(crate) use session::Session;
pub(crate) use wire::Outgoing;
