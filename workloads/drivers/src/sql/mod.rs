//! The workloads, records and named requests in SQL, for any [`Protocol`].

mod client;
mod connection;
mod driver;
mod named;
mod rows;
mod schema;
mod session;
mod statement;
#[cfg(test)]
mod tests;
mod workloads;

pub(crate) use connection::{Connection, Isolation, Login, Protocol};
pub(crate) use driver::{VARIABLES, open};
pub(crate) use rows::Rows;
pub(crate) use schema::Dialect;
pub(crate) use statement::Statement;
