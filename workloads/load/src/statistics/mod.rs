//! Decides whether a figure of one system is worse than that of another by more than a given size.
//!
//! Sources: Woodruff, "Confidence Intervals for Medians and Other Position Measures"; Kott, "The Delete-a-Group Jackknife"; Zou and
//! Donner, "Construction of confidence limits about effect measures" (the sum of two margins); Jennison and Turnbull, "Interim Analyses:
//! the Repeated Confidence Interval Approach"; latte (effective sample size by batch means).
mod calm;
mod compare;
mod correlation;
mod errors;
mod estimate;
mod metric;
mod pool;
mod sample;
#[cfg(test)]
mod simulation;
mod sizes;
mod student;
mod trend;

pub use calm::Calm;
pub use compare::{Comparison, Doubt, Rules, Verdict, compare};
pub use errors::{ErrorComparison, compare_errors};
pub use estimate::{Cause, Design};
pub use metric::Metric;
pub use sample::{Run, percentile_curve};
pub use sizes::{Sizes, share};
pub use trend::{Change, Figure, changes};
