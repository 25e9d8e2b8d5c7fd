//! Finds the flags that would have no effect, and refuses them or says so.
//!
//! clap's `requires` cannot do this: it knows no values, and is waived if the required flag conflicts with a given one.

mod of_command;
mod of_run;
mod rule;
#[cfg(test)]
mod tests;

pub(super) use of_command::{check_command, check_search};
pub(super) use of_run::Resolved;
pub(in crate::cli) use rule::print_notes;
