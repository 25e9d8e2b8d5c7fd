//! Decides whether two benchmarks differ. Accounts for correlated intervals, for testing several metrics at once, and
//! for the smallest relevant change.
//!
//! Sources: latte (effective sample size by batch means); Künsch, "The Jackknife and the Bootstrap for General
//! Stationary Observations" (moving blocks); Holm, "A Simple Sequentially Rejective Multiple Test Procedure".
mod bootstrap;
mod compare;
mod correlation;
mod errors;
mod sample;

pub use compare::{Comparison, Rules, Verdict, compare};
pub use errors::{ErrorComparison, compare_errors};
pub use sample::{Metric, Run};
