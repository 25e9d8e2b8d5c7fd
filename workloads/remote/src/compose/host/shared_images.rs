//! Lets the runs that one command starts, such as the rounds of a search, share the images that they build. So each image is built
//! once, and all rounds test the same sources.
//!
//! The images have the name of a project of the command itself, whose watchdog removes them.

use super::docker::Compose;
use super::project::Project;
use super::watchdog::Watchdog;
use cluster::ClusterError;
use parking_lot::Mutex;
use std::env;
use std::fs::{File, TryLockError};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

/// The environment variable that gives a run the name of that project.
const VARIABLE: &str = "ASSAY_IMAGES_OF";
const LOCK_POLL: Duration = Duration::from_millis(100);

/// Set when this process has read a compose file that builds an image.
static BUILDER: OnceLock<Compose> = OnceLock::new();
static OWN: Mutex<Option<(Project, Watchdog)>> = Mutex::new(None);

/// Notes that the runs of this command will build images.
pub(in super::super) fn expect(compose: Compose) {
    BUILDER.get_or_init(|| compose);
}

/// Lets the run that `command` starts use the shared images.
///
/// # Errors
/// If the watchdog cannot be started.
pub fn share_images(command: &mut Command) -> Result<(), ClusterError> {
    let Some(compose) = BUILDER.get().filter(|_| inherited().is_none()) else { return Ok(()) };
    let mut own = OWN.lock();
    if own.is_none() {
        let project = Project::new(*compose);
        let watchdog = Watchdog::post(&project)?;
        *own = Some((project, watchdog));
    }
    command.envs(own.as_ref().map(|(project, _)| (VARIABLE, project.name())));
    Ok(())
}

/// Removes the shared images, and waits for that. The runs must have ended.
pub fn remove_shared_images() {
    OWN.lock().take();
}

/// The project whose name the images of a run have. The run may build them while it holds the returned file.
pub(in super::super) async fn lock(own: &Project) -> Result<(Project, File), ClusterError> {
    let project = inherited().unwrap_or_else(|| own.clone());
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

fn inherited() -> Option<Project> {
    Project::from_words("plugin", &env::var(VARIABLE).ok()?)
}
