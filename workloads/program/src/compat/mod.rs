//! Released names that no other code uses.
#![expect(deprecated, reason = "this module defines them")]

mod fault;
mod run;
mod system;

pub use fault::Fault;
pub use run::{Config, Outcome, run};
pub use system::System;
