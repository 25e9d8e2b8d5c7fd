//! Maelstrom's protocol: its messages, errors and services, and how a node can break it.

pub(crate) mod calls;
pub(crate) mod complaint;
pub(crate) mod error_code;
pub(crate) mod message;
pub(crate) mod schema;
pub(crate) mod services;
pub(crate) mod wide;
