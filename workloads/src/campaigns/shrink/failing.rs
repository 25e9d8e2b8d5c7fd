//! The input of each method of shrinking.

use crate::report::Results;
use crate::run::folder::RecordedPlan;
use std::path::Path;

pub(super) struct FailingRun<'a> {
    /// The scenario is written here, and the tries go into its subfolder `shrink`.
    pub(super) folder: &'a Path,
    pub(super) results: Results,
    pub(super) plan: RecordedPlan,
}
