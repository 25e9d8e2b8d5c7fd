//! Passes the project of a run that has ended to a later run of the same [parent](super::parent).
//!
//! A *parked* project has stopped containers, and a *key*: a hash of the settings that it was created with. A project always has a
//! watchdog: that of its run, or that of the parent while it is parked.

use super::docker::Compose;
use super::parked_list;
use super::project::Project;
use super::watchdog::Watchdog;
use cluster::ClusterError;
use parking_lot::Mutex;

/// Maximum number of parked projects. Each keeps a subnet and the logs of its containers.
const PARKED_MAX: usize = 8;

/// The project that this process parks at its end. Before that, an adapter might still send it a request, or a disk be unmounted in it.
static ENDED: Mutex<Option<(Project, Watchdog, u64)>> = Mutex::new(None);

/// Whether a later run may take the project of this one.
pub(in super::super) fn is_available() -> bool {
    Project::of_parent().is_some()
}

/// Returns a parked project with this key, or else a new one. Files with fixed addresses need the subnets of a parked project, so
/// `is_exclusive` removes that first.
pub(in super::super) async fn take(
    compose: Compose,
    key: u64,
    is_exclusive: bool,
) -> Result<(Project, Watchdog), ClusterError> {
    // Its watchdog removes it.
    drop(ENDED.lock().take());
    let limit = if is_exclusive { 1 } else { PARKED_MAX };
    let taken = Project::of_parent().and_then(|parent| parked_list::take(&parent.folder(), key, limit));
    if let Some((name, is_match)) = taken
        && let Some(project) = Project::named(compose, &name)
    {
        let watchdog = Watchdog::post(&project)?;
        if is_match {
            return Ok((project, watchdog));
        }
        project.remove().await?;
        watchdog.dismiss();
    }
    let project = Project::new(compose);
    let watchdog = Watchdog::post(&project)?;
    Ok((project, watchdog))
}

/// Keeps a project for [`hand_over`]. None of its containers may run.
pub(in super::super) fn keep(project: Project, watchdog: Watchdog, key: u64) {
    *ENDED.lock() = Some((project, watchdog, key));
}

/// Parks the kept project. If the parent has ended, the project's own watchdog removes it instead.
pub(super) fn hand_over() {
    let (Some((project, watchdog, key)), Some(parent)) = (ENDED.lock().take(), Project::of_parent()) else {
        return;
    };
    if project.pass_to(&parent).and_then(|()| parked_list::add(&parent.folder(), project.name(), key)).is_ok()
    {
        watchdog.dismiss();
    }
}
