//! The way from a client to a node.

use std::time::Duration;

/// The differences between nodes that read requests themselves, and servers behind adapters.
#[derive(Debug)]
pub struct Channel {
    /// Where a node gets its requests, for the results.
    pub name: &'static str,
    /// The extension of the log of the process that answers.
    pub log: &'static str,
    pub has_adapters: bool,
    /// Whether requests come in bursts. A program answers so quickly that evenly spaced ones would never overlap.
    pub(crate) has_bursts: bool,
    /// Time limit for an answer after a load with faults.
    pub(crate) final_limit: Duration,
}

pub(super) const DIRECT: Channel = Channel {
    name: "its standard input",
    log: "log",
    has_adapters: false,
    has_bursts: true,
    final_limit: Duration::from_secs(10),
};

pub(super) const ADAPTER: Channel = Channel {
    name: "its adapter",
    log: "adapter.log",
    has_adapters: true,
    has_bursts: false,
    final_limit: Duration::from_secs(30),
};
