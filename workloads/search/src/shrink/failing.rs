//! The input of each method of shrinking.

use std::path::Path;

use judge::Results;
use run::folder::RecordedPlan;

pub(super) struct FailingRun<'a> {
    /// The scenario is written here, and the tries go into its subfolder `shrink`.
    pub(super) folder: &'a Path,
    pub(super) results: Results,
    pub(super) plan: RecordedPlan,
}
