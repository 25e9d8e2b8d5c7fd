//! Load generation: an open-loop generator, its measurements, and their statistics.
//!
//! A part of the program `assay`, and not meant to be used alone.
//!
//! [`Bench`] sends the operations of a [`Workload`] at the times given by a [`Shape`], through the raw client in
//! [`http2`], and returns the measurements interval by interval. Response time starts when an operation is due, service
//! time when it is sent. If they differ, the operation waited for a free slot.
//!
//! [`Adapters`] carry the same loads to stores without etcd's API.

mod adapter;
mod bench;
mod budget;
mod capacity;
mod clock;
mod coded;
mod compactor;
mod cpu_meter;
mod drive;
mod end;
mod endpoint;
mod files;
mod flaw;
mod gauge;
mod grpc;
pub mod http2;
mod interval;
mod keys;
mod mix;
mod mix_file;
mod node_times;
mod null_server;
mod objective;
mod outage;
mod part;
mod preload;
mod request;
mod resources;
mod schedule;
mod slices;
mod slo;
mod socket;
mod source;
mod stamp;
pub mod statistics;
mod store_drive;
mod summary;
mod tasks;
#[cfg(test)]
mod tests;
mod times;
mod trace;
mod trace_phases;
mod transport;
mod values;
mod watchers;
mod worker;
mod written;

pub use adapter::{ADAPTER_SUFFIX, Adapters, Nodes, Pipes, Requests};
pub use bench::{Bench, Client, files_not_written};
pub use budget::WriteBudget;
pub use capacity::{AtRate, Found, Probe, search};
pub use drive::{Load, Plan};
pub use end::End;
pub use endpoint::{Endpoint, Security, check_reachable};
pub use evidence::timeline::{Outage, Timeline};
pub use files::{Journal, read_results, rewrite_results};
pub use flaw::{Flaw, FlawKind};
pub use interval::{Interval, Lookup};
pub use keys::Distribution;
pub use mix::{Action, Kind, Mix, Workload};
pub use null_server::{Behaviour, NullServer};
pub use objective::{Judged, Measurement, Outcome};
pub use part::{Part, PartResults};
pub use resources::{MonitoredServer, Sampler, Usage, metric};
pub use schedule::{Arrivals, Shape};
pub use slices::Slices;
pub use slo::Slo;
pub use summary::{BenchResults, Checked, Collected, Machine, OpSummary, Quantiles, Row};
pub use trace::Trace;
pub use values::Size;
pub use watchers::Watching;
