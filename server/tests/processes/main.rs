//! Tests real server processes with real files, over the network.
mod authority;
mod defaults;
mod discovery;
mod fleet;
mod kill;
mod lost_disk;
mod members;
mod operations;
mod peer_tls;
mod relay;
mod self_signed;
#[path = "../../../tests/skip.rs"]
mod skip;
mod stored;
mod takeover;
mod tls;

use skip::skip;
