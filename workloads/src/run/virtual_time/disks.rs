//! Tells which model of a disk a finding needs.

use super::execution::Execution;
use super::record::FOLDER;
use crate::report::Results;
use crate::request::DiskModel;
use crate::run::runner::RunSpec;
use crate::run::trial;

/// The note for an anomaly in a run with power losses. With `is_hasty`, it makes no further run.
pub(super) async fn needed_model(first: &Execution<'_>, results: &Results, is_hasty: bool) -> Option<String> {
    const ON_EXT4: &str = "the anomaly needs no weaker disk than ext4";
    if first.spec.disk_model == DiskModel::Ext4 {
        return Some(format!("{ON_EXT4}: the power losses took only what ext4 may lose"));
    }
    if is_hasty || first.stop.is_stopped() {
        return None;
    }
    let spec = &RunSpec { disk_model: DiskModel::Ext4, ..first.spec.clone() };
    let folder = &first.folder.join(FOLDER).join("on-ext4");
    let outcome = Execution { spec, folder, ..*first }.complete().await;
    trial::remove(folder);
    let (on_ext4, _) = outcome.ok().filter(|_| !first.stop.is_stopped())?;
    Some(if on_ext4.shares_anomaly(results) {
        format!("{ON_EXT4}: the run shows it with --disk-model ext4 too")
    } else {
        format!(
            "the anomaly may need a file system that promises only what POSIX does: with --disk-model ext4, this run is `{}`, \
             but a longer one may fail too",
            on_ext4.verdict
        )
    })
}
