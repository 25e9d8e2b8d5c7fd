//! Short tests of the program and of the harness; `long_runs` has the others. They are one program, since each would be linked
//! with the whole harness.

mod activities;
mod adapter_load;
mod agent;
mod backups;
mod cli;
mod dead_store;
mod driver;
mod init;
mod machine;
mod maelstrom;
mod objectives;
mod program;
mod ready_stores;
mod request;
mod run;
mod scenario;
mod search;
mod secrets;
#[path = "../../../tests/skip.rs"]
mod skip;
mod statefulset;
mod stored;
#[path = "../support/mod.rs"]
pub mod support;
mod system_file;
mod user_models;

use skip::skip;
