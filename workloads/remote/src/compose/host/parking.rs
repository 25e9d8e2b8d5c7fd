//! Passes the project of a run that has ended to a later run of the same [parent](super::parent).
//!
//! A *parked* project has stopped containers, and a file in the parent's folder. That file has the project's name, and holds its *key*:
//! a hash of the settings that it was created with. A project always has a watchdog: that of its run, or that of the parent while it
//! is parked.

use super::docker::Compose;
use super::parent;
use super::project::Project;
use super::watchdog::Watchdog;
use cluster::ClusterError;
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// The folder with the files of the parked projects, and its name once the parent has begun to remove them.
const OPEN: &str = "parked";
const CLOSED: &str = "abandoned";
/// Maximum number of parked projects. Each keeps a subnet and the logs of its containers.
const PARKED_MAX: usize = 8;

/// The project that this process parks at its end. Before that, an adapter might still send it a request, or a disk be unmounted in it.
static ENDED: Mutex<Option<(Project, Watchdog, u64)>> = Mutex::new(None);

pub(super) fn open(parent: &Project) -> Result<(), ClusterError> {
    let folder = parent.make_folder()?.join(OPEN);
    fs::create_dir(&folder).map_err(ClusterError::io(format!("making {}", folder.display())))
}

/// Whether a later run may take the project of this one.
pub(in super::super) fn is_available() -> bool {
    parent::inherited().is_some()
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
    let taken = parent::inherited().and_then(|parent| take_entry(&parent.folder(), key, limit));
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
    let (Some((project, watchdog, key)), Some(parent)) = (ENDED.lock().take(), parent::inherited()) else {
        return;
    };
    if project.pass_to(&parent).and_then(|()| add_entry(&parent.folder(), project.name(), key)).is_ok() {
        watchdog.dismiss();
    }
}

/// Returns the names of the parked projects. From now on, no run can park or take one.
pub(super) fn close(folder: &Path) -> Vec<String> {
    // An error means that the project is no parent, or that this is a second attempt.
    let _ = lock(folder).and_then(|_lock| fs::rename(folder.join(OPEN), folder.join(CLOSED)));
    entries(&folder.join(CLOSED)).iter().filter_map(|entry| name_of(entry)).collect()
}

fn lock(folder: &Path) -> io::Result<File> {
    let file = File::open(folder)?;
    file.lock().map(|()| file)
}

fn add_entry(folder: &Path, name: &str, key: u64) -> io::Result<()> {
    let _lock = lock(folder)?;
    fs::write(folder.join(OPEN).join(name), key.to_string())
}

/// Takes an entry with this key, or the oldest one if there are `limit` others. Returns its name, and whether it has the key.
fn take_entry(folder: &Path, key: u64, limit: usize) -> Option<(String, bool)> {
    let _lock = lock(folder).ok()?;
    let all = entries(&folder.join(OPEN));
    let matching =
        all.iter().find(|entry| fs::read_to_string(entry).is_ok_and(|text| text == key.to_string()));
    let oldest = || all.iter().min_by_key(|entry| entry.metadata().and_then(|found| found.modified()).ok());
    let entry = matching.or_else(|| oldest().filter(|_| all.len() >= limit))?;
    fs::remove_file(entry).ok()?;
    Some((name_of(entry)?, matching.is_some()))
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

fn name_of(entry: &Path) -> Option<String> {
    Some(entry.file_name()?.to_str()?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    fn parked(names: &[&str]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join(OPEN)).unwrap();
        for (key, name) in (1..).zip(names) {
            add_entry(folder.path(), name, key).unwrap();
        }
        folder
    }

    #[test]
    fn project_goes_to_one_run_with_its_key() {
        let folder = parked(&["a", "b"]);
        assert_eq!(take_entry(folder.path(), 2, PARKED_MAX), Some(("b".to_owned(), true)));
        assert_eq!(take_entry(folder.path(), 2, PARKED_MAX), None);
    }

    #[test]
    fn oldest_project_is_evicted_at_the_limit() {
        let folder = parked(&["a", "old", "c"]);
        File::open(folder.path().join(OPEN).join("old")).unwrap().set_modified(UNIX_EPOCH).unwrap();
        assert_eq!(take_entry(folder.path(), 9, 4), None);
        assert_eq!(take_entry(folder.path(), 9, 3), Some(("old".to_owned(), false)));
    }

    #[test]
    fn nothing_is_parked_or_taken_after_the_close() {
        let folder = parked(&["a"]);
        assert_eq!(close(folder.path()), ["a"]);
        assert!(add_entry(folder.path(), "b", 2).is_err());
        assert_eq!(take_entry(folder.path(), 1, 1), None);
        assert_eq!(close(folder.path()), ["a"]);
    }
}
