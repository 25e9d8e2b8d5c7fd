//! The differences between clocks that a store promises to survive.

use std::time::Duration;

/// Each bound holds between any two nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockBounds {
    /// Of the time of day. Without it, a fault draws a jump of up to a day.
    pub skew: Option<Duration>,
    /// Of the rate of the monotonic clock, in parts per million. Without it, no fault changes that rate.
    pub drift_ppm: Option<u32>,
}
