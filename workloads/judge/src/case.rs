//! The inputs of the judge's rules.

use super::observations::{Observations, Part};
use super::{Availability, FaultResult, WorkloadResult};
use checker::History;

/// One history with the results of its checks.
pub(super) struct Checked<'a> {
    pub observed: &'a Observations,
    pub part: &'a Part,
    pub history: &'a History,
    pub workload: &'a mut WorkloadResult,
}

/// A whole run.
pub(super) struct Case<'a> {
    pub observed: &'a Observations,
    pub workloads: &'a [WorkloadResult],
    pub faults: &'a [FaultResult],
    pub availability: Availability,
    /// Number of due operations within the store's throughput.
    pub possible: u64,
}
