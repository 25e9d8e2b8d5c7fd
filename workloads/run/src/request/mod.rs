//! A run as data: its store, hosts, load, faults, checks and clock.
//!
//! The command line makes a [`Request`]. Searches, shrinking, soaks and the gallery change one, and pass it to a child process as
//! JSON. Each field is also the flag of `assay run` with the same name, and a field that is not set has that flag's default.
//!
//! ```no_run
//! use std::{path::Path, time::Duration};
//! use workloads::{report::Conclusion, request::Request};
//!
//! let mut request = Request::default();
//! request.store.program = Some("./node.py".into());
//! request.load.workload = Some("lin-kv".into());
//! request.load.time_limit = Some(Duration::from_secs(10));
//! request.faults.names = Some("kill,partition".into());
//! let results = request.run(Path::new("assay"), Path::new("results"))?;
//! assert_eq!(results.verdict, Conclusion::Valid, "{:?}", results.reasons);
//! # Ok::<(), workloads::request::Failure>(())
//! ```

mod checks;
mod clock_start;
mod command;
mod counts;
mod flags;
mod given;
mod hosts;
pub(crate) mod implementation;
mod latency;
mod load;
mod maelstrom;
pub mod model;
mod on;
mod references;
mod scenario;
mod series;
mod server;
mod settings;
mod stop_at;
mod store;
pub mod stores;
mod text;
mod whole;
mod workload;

pub use crate::failure::Failure;
pub(crate) use checks::Checks;
pub use checks::Guarantee;
pub use clock_start::ClockStart;
pub use command::{Flag, flags_of};
pub use counts::{Concurrency, Nodes};
pub use flags::RunArgs;
pub use given::Given;
pub(crate) use hosts::Hosts;
pub use hosts::{Clock, Cluster, DiskModel, Network, Remote};
pub(crate) use latency::Latencies;
pub use load::{Faults, Load};
pub(crate) use maelstrom::Maelstrom;
pub use on::On;
pub use scenario::ScenarioName;
pub use series::{Format, Output, Profile, Series};
pub use server::{Access, Running, Server};
pub(crate) use server::{Rewrites, Transactions};
pub use settings::Settings;
pub(crate) use stop_at::StopAt;
pub(crate) use store::Pods;
pub use store::Store;
pub use stores::StoreName;
pub use text::variable;
pub(crate) use whole::RATE_PER_S;
pub use whole::Request;
