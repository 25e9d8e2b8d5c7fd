//! The drivers against real servers. A test is skipped if its server is not installed.

#[path = "../../../../tests/skip.rs"]
mod skip;
mod sql;
