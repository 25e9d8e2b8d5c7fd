//! Finds the flags that would have no effect, and refuses them or says so.
//!
//! clap's `requires` cannot do this: it knows no values, and is waived if the required flag conflicts with a given one.

mod of_command;
mod of_run;
mod rule;

pub use of_command::{check_command, check_search};
pub use of_run::Resolved;
pub(crate) use of_run::remove_misleading;
