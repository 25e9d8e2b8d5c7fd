//! The project of a command that starts runs, such as a search. It has no containers. It owns the parts that its runs share: the images
//! that they build, the files as compose has resolved them, and the [parked](super::parking) projects. Its watchdog removes them.

use super::docker::Compose;
use super::project::{PARENT_VARIABLE, Project};
use super::watchdog::Watchdog;
use super::{parked_list, parking};
use cluster::ClusterError;
use parking_lot::Mutex;
use std::fs::{File, TryLockError};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const LOCK_POLL: Duration = Duration::from_millis(100);

static OWN: Mutex<Option<(Project, Watchdog)>> = Mutex::new(None);

/// Lets the run that `command` starts share images and containers with the other runs of this process.
///
/// # Errors
/// If the watchdog cannot be started.
pub fn share_with(command: &mut Command) -> Result<(), ClusterError> {
    if Project::of_parent().is_some() {
        return Ok(());
    }
    let mut own = OWN.lock();
    if own.is_none() {
        // It never calls compose, so the variant does not matter.
        let project = Project::new(Compose::Plugin);
        let watchdog = Watchdog::post(&project)?;
        let folder = project.make_folder()?;
        parked_list::open(&folder).map_err(ClusterError::io(format!("writing to {}", folder.display())))?;
        *own = Some((project, watchdog));
    }
    command.envs(own.as_ref().map(|(project, _)| (PARENT_VARIABLE, project.name())));
    Ok(())
}

/// Must be called at the end of a process, after all its runs. A run parks its project, and its parent removes all shared parts.
pub fn end_sharing() {
    parking::hand_over();
    let Some((project, watchdog)) = OWN.lock().take() else { return };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    match runtime.map_err(ClusterError::io("starting a runtime")).and_then(|it| it.block_on(project.remove()))
    {
        Ok(()) => watchdog.dismiss(),
        // The watchdog tries again when it is dropped.
        Err(error) => tracing::warn!(%error, "containers may be left; `assay clean` removes them"),
    }
}

/// The project whose name the images of a run have. The run may build them while it holds the returned file.
pub(in super::super) async fn lock_images(own: &Project) -> Result<(Project, File), ClusterError> {
    let project = Project::of_parent().unwrap_or_else(|| own.clone());
    let path = project.make_folder()?.join("images.lock");
    let locking = || ClusterError::io(format!("locking {}", path.display()));
    let file = File::create(&path).map_err(locking())?;
    // A thread that blocks would keep an interrupted run alive until the other build has ended.
    loop {
        match file.try_lock() {
            Ok(()) => return Ok((project, file)),
            Err(TryLockError::WouldBlock) => tokio::time::sleep(LOCK_POLL).await,
            Err(TryLockError::Error(error)) => return Err(locking()(error)),
        }
    }
}

/// A private folder that this run shares with the other runs of its parent.
pub(in super::super) fn shared_folder() -> Option<PathBuf> {
    Project::of_parent().map(|project| project.folder())
}
