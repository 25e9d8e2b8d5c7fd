//! Whole runs of programs and of servers.

mod nodes;
mod run;
mod servers;
#[path = "../../../../tests/skip.rs"]
mod skip;

use skip::skip;
