//! The agents on SSH hosts, pods and containers, and the hosts that they make.
//!
//! A [`Shell`] runs commands on a host. One of them is the agent ([`serve`]), this same program, which does everything else
//! there for as long as its input stays open; [`Agent`] is the harness's end of that stream. A [`Site`] provides hosts, and
//! [`lay_out`] makes them the [`Hosts`](cluster::testbed::Hosts) of a testbed.

mod access;
mod agent;
mod error;
mod host;
mod hosts;
mod install;
mod leftover;
mod login;
mod network;
mod protocol;
mod server;
mod service;
mod shell;
mod site;
mod ssh;
mod stream;
mod tunnel;

pub use agent::Agent;
pub use error::RemoteError;
pub(crate) use host::Host;
pub use hosts::{Order, lay_out};
pub use leftover::Leftover;
pub use login::Login;
pub(crate) use network::End;
pub use network::Network;
pub use protocol::Powers;
pub(crate) use protocol::Threads;
pub(crate) use service::sweep_here;
pub use service::{Folder, serve, wait_for_agent};
pub use shell::Shell;
pub use site::{Seat, Site};
pub use ssh::SshHosts;
