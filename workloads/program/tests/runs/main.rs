//! Whole runs of programs and of servers.
#![expect(deprecated, reason = "the released way to do a run is tested here")]

mod nodes;
mod servers;
#[path = "../../../../tests/skip.rs"]
mod skip;

use skip::skip;
