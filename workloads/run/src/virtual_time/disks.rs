//! Tells which model of a disk a finding needs.

use judge::{Fact, Results};

use super::execution::Execution;
use super::record::FOLDER;
use crate::request::DiskModel;
use crate::runner::RunSpec;
use crate::trial;

/// The note for an anomaly in a run with power losses. With `is_hasty`, it makes no further run.
pub(super) async fn needed_model(first: &Execution<'_>, results: &Results, is_hasty: bool) -> Option<Fact> {
    if first.spec.disk_model == DiskModel::Ext4 {
        let evidence = "the power losses took only what ext4 may lose".to_owned();
        return Some(Fact::DiskModel { is_on_ext4: true, evidence });
    }
    if is_hasty || first.stop.is_stopped() {
        return None;
    }
    let spec = &RunSpec { disk_model: DiskModel::Ext4, ..first.spec.clone() };
    let folder = &first.folder.join(FOLDER).join("on-ext4");
    let outcome = Execution { spec, folder, ..*first }.complete().await;
    trial::remove(folder);
    let (on_ext4, _) = outcome.ok().filter(|_| !first.stop.is_stopped())?;
    let is_on_ext4 = on_ext4.shares_anomaly(results);
    let evidence = if is_on_ext4 {
        "the run shows it with --disk-model ext4 too".to_owned()
    } else {
        format!("with --disk-model ext4, this run is `{}`, but a longer one may fail too", on_ext4.verdict)
    };
    Some(Fact::DiskModel { is_on_ext4, evidence })
}
