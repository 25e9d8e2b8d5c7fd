//! Checks the isolation of transactions on lists and registers.
//!
//! Every element is appended only once, so the content of a list tells the writers and their order. Registers tell the
//! same with the store's revisions, or partly without them (Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies
//! from Experimental Observations", VLDB 2020).
//!
//! - [`mod@lists`] and [`registers`] find anomalies that single versions show ([`VersionAnomaly`]).
//! - [`graph`] holds the dependencies between transactions: write (ww), read (wr) and anti-dependencies (rw), process
//!   order and real time.
//! - [`cycles`] finds cycles in the graph and classifies them as Adya does.
//! - [`mod@levels`] tells which levels these anomalies rule out.
//! - [`weak`] checks the weak levels by their own definition, without a known version order.
//! - `snapshots` checks prefix consistency, and guesses the part of the version order that is unknown.
//! - `write_orders` searches that part if no guess has snapshot isolation.
//! - `key_order` holds the part of real time that linearizable keys demand.
//! - [`mod@serial`] searches small histories for any serial order, and `strict` all for one that keeps real time.
//!
//! Without anomalies and cycles, a history is strictly serializable as far as the version order is known. For lists it
//! is known up to the appends that no read contains.
pub(crate) mod components;
pub mod cycles;
pub mod dependencies;
pub mod examples;
pub mod graph;
pub(crate) mod key_order;
pub mod levels;
mod list_appends;
mod list_reads;
pub(crate) mod list_sessions;
pub mod lists;
pub mod registers;
pub mod serial;
pub(crate) mod snapshots;
pub(crate) mod strict;
pub mod txns;
pub mod weak;
pub(crate) mod write_orders;
mod wrong;

pub use wrong::VersionAnomaly;
