//! Judges the assertions that a store reports about itself. `docs/assertions.md` describes the lines.

mod ledger;
mod line;
mod scan;
#[cfg(test)]
mod tests;

pub use ledger::CHECK;
pub(crate) use scan::judge;
