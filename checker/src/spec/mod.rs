//! Sequential specifications: the responses of a correct system that runs one operation at a time.
//!
//! A [`SequentialSpec`] judges an operation together with its response, so a search for an order needs nothing else. An
//! operation without a response has an unknown outcome.

pub mod append;
pub(crate) mod bank;
pub(crate) mod conditional;
pub mod counter;
pub(crate) mod deletions;
pub mod kv;
pub mod kv_types;
pub(crate) mod lock;
pub mod log;
pub mod members;
pub mod multi_register;
pub mod mutex;
pub mod queue;
pub mod register;
pub mod selection;
pub mod set;
pub mod shared;
pub(crate) mod starts_at;
pub mod strings;
pub(crate) mod whole_set;

pub use crate::linearizability::SequentialSpec;
