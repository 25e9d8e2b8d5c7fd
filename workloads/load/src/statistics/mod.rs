//! Decides whether two benchmarks differ. Accounts for correlated intervals, for testing several metrics at once, and
//! for the smallest relevant change.
//!
//! Sources: latte (effective sample size by batch means); Künsch, "The Jackknife and the Bootstrap for General
//! Stationary Observations" (moving blocks); Holm, "A Simple Sequentially Rejective Multiple Test Procedure";
//! Tukey and McLaughlin, "Less Vulnerable Confidence and Significance Procedures" (the trimmed mean of rounds).
mod bootstrap;
mod compare;
mod correlation;
mod errors;
mod latencies;
mod rounds;
mod sample;
mod student;
mod trend;

pub use compare::{Comparison, Rules, Verdict, compare};
pub use errors::{ErrorComparison, compare_errors};
pub use latencies::{LatencyComparison, Method, compare_latencies};
pub use rounds::{ROUNDS_MAX, ROUNDS_MIN, compare_rounds};
pub use sample::{Metric, Run, percentile_curve};
pub use trend::{Change, Figure, changes};
