//! Clients for the protocols of well-known stores, so that these need no adapter.
//!
//! A part of the program `assay`, and not meant to be used alone.
//!
//! A [`Driver`] connects [`Client`]s, and a [`Session`] gives each of them its time limits. A run reaches the sessions through
//! [`serve`], in a process beside each node. A bench calls them on its own threads.

mod catalog;
mod driver;
mod encryption;
mod error;
mod http;
mod mysql;
mod named;
mod postgresql;
mod redis;
mod request;
mod serve;
mod session;
mod settings;
mod sql;
mod stream;
mod template;

pub use catalog::DriverName;
pub use driver::{Client, Definition, Driver, Operation, Usage};
pub use encryption::Encryption;
pub use error::{Error, ErrorKind};
pub use named::{Argument, NamedRequest};
pub use request::{Request, stored};
pub use serve::{ORDER_VARIABLE, Order, serve};
pub use session::Session;
pub use settings::{Address, Settings};
pub use stream::Stream;
pub use template::{Part, Template};
