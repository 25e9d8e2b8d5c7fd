//! The driver of the system under test. Each process has its own [`Client`], which uses a single member.
//!
//! A driver never retries, and reports every response unchanged. Each call is one request on one connection with one
//! deadline. Errors are returned as [`DriverError`], whose [`certainty`](DriverError::certainty) alone determines
//! whether an operation ends as `fail` or as `info`.

mod access;
mod auth;
mod client;
mod clock;
mod connection;
mod encoded;
mod error;
mod lease;
mod metrics;
mod padding;
mod range_stream;
mod status;
mod watch;

pub use access::{Access, Token};
pub use auth::AuthChange;
pub use client::{Answer, Client, Port, revision};
pub use clock::{Clock, VirtualTime};
pub(crate) use encoded::Credentials;
pub use encoded::Signature;
pub use error::{Certainty, DriverError};
pub use watch::{Responses, WatchStream};
