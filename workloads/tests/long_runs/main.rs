//! The tests of the program that take long, or need docker or a browser. `cargo long-tests` runs them.

mod broken_nodes;
mod browser;
mod check_adapter;
mod clocks;
mod compose;
mod compose_files;
mod guest;
mod load;
mod operations;
mod own_server;
mod patience;
mod redis;
mod remedies;
mod rude_clients;
mod share;
#[path = "../../../tests/skip.rs"]
mod skip;
mod store;
#[path = "../support/mod.rs"]
pub mod support;
mod virtual_time;
mod workers;

use skip::skip;
