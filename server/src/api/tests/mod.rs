//! Tests the services over a loopback connection with the generated clients, on a store without a cluster.

mod auth;
mod election;
mod kv;
mod lease;
mod lock;
mod maintenance;
mod memory;
mod range_stream;
mod server;
mod show;
mod watch;
mod wire;

pub(crate) use server::Server;
use show::{Call, run};
