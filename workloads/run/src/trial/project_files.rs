//! Notices that several runs change the same file in the project's folder, also if none keeps it open: a socket, or a file that is
//! replaced as a whole.
//!
//! The files that change until the first run ends are *suspects*. One that changes again later is shared. So a cache that is filled once,
//! or a source that the user saves meanwhile, is not.

use super::cpu::TICK_MS;
use crate::out::RESULTS;
use crate::request::Request;
use cluster::linux::proc;
use cluster::linux::process::open_files;
use nix::time::ClockId;
use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process;
use std::sync::OnceLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A walk ends after so many entries, which take some ms. It begins with the upper folders, where files with fixed names usually are.
const ENTRIES_MAX: usize = 5000;

/// The files that have changed between the start of this process and its first run, such as the one to which `tee` copies its output.
/// In a pid namespace, this process cannot see the programs that have them open.
static OF_OTHERS: OnceLock<BTreeMap<PathBuf, SystemTime>> = OnceLock::new();

pub(super) struct ProjectFiles {
    folder: PathBuf,
    /// The folder that holds those of the runs.
    results: PathBuf,
    /// The start of the first run.
    begun: SystemTime,
    /// Each with its last change.
    suspects: BTreeMap<PathBuf, SystemTime>,
    has_first_run_ended: bool,
}

impl ProjectFiles {
    /// For runs like this one, which is about to start. `None` if its nodes run no code of the project.
    pub(super) fn of(request: &Request, out: &Path) -> Option<ProjectFiles> {
        if request.store.name.is_some() && request.store.compose_file.is_empty() {
            return None;
        }
        let system_file = request.store.system_file.as_deref().and_then(|file| file.canonicalize().ok());
        let folder = system_file.as_deref().and_then(Path::parent).unwrap_or(Path::new("."));
        let results =
            Path::new(".").join(out).ancestors().skip(1).find_map(|part| part.canonicalize().ok())?;
        let files = ProjectFiles::new(folder.canonicalize().ok()?, results);
        OF_OTHERS.get_or_init(|| files.changed_since(start_of_process().unwrap_or(files.begun)));
        Some(files)
    }

    fn new(folder: PathBuf, results: PathBuf) -> ProjectFiles {
        let begun = SystemTime::now();
        ProjectFiles { folder, results, begun, suspects: BTreeMap::new(), has_first_run_ended: false }
    }

    /// To be called whenever a run has come up or ended. Returns a suspect that has changed again.
    pub(super) fn look(&mut self, has_one_ended: bool) -> Option<PathBuf> {
        if !self.has_first_run_ended {
            self.has_first_run_ended = has_one_ended;
            self.find_suspects();
            return None;
        }
        let has_changed = |path: &PathBuf, last: &mut SystemTime| {
            path.symlink_metadata().is_ok_and(|file| changed(&file) > *last)
        };
        self.suspects.extract_if(.., has_changed).map(|(path, _)| path).next()
    }

    /// A file that a run with this start may have shared, although no later run has changed it yet.
    pub(super) fn suspect_since(&self, start: SystemTime) -> Option<&Path> {
        self.suspects.iter().find(|(_, last)| **last >= start).map(|(path, _)| path.as_path())
    }

    fn changed_since(&self, start: SystemTime) -> BTreeMap<PathBuf, SystemTime> {
        let mut files = BTreeMap::new();
        let mut folders = VecDeque::from([self.folder.clone()]);
        let mut room = ENTRIES_MAX;
        while let Some(folder) = folders.pop_front() {
            for entry in fs::read_dir(folder).into_iter().flatten().flatten().take(room) {
                room -= 1;
                let path = entry.path();
                let Ok(file) = entry.metadata() else { continue };
                if file.is_dir() {
                    // Editors and git write to hidden folders at any time.
                    let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
                    if !is_hidden && entry.file_name() != RESULTS && !self.results.starts_with(&path) {
                        folders.push_back(path);
                    }
                } else if changed(&file) >= start && self.results != self.folder {
                    files.insert(path, changed(&file));
                }
            }
        }
        files
    }

    fn find_suspects(&mut self) {
        let mut changed = self.changed_since(self.begun);
        changed.retain(|path, _| OF_OTHERS.get().is_none_or(|others| !others.contains_key(path)));
        self.suspects.extend(changed);
        if !self.suspects.is_empty() {
            // Such as the file that takes the output of this command.
            let runs = proc::family(process::id(), |_| {});
            let others = proc::pids().into_iter().filter(|pid| *pid == process::id() || !runs.contains(pid));
            for file in others.flat_map(open_files) {
                self.suspects.remove(&file);
            }
        }
    }
}

fn start_of_process() -> Option<SystemTime> {
    let after_boot = Duration::from_millis(proc::stat(process::id())?.starttime * TICK_MS);
    let uptime = Duration::from(ClockId::CLOCK_BOOTTIME.now().ok()?);
    SystemTime::now().checked_sub(uptime.checked_sub(after_boot)?)
}

/// Unlike the time of the last write, no program can set it, and a rename changes it too.
fn changed(file: &Metadata) -> SystemTime {
    UNIX_EPOCH + Duration::new(file.ctime().max(0).cast_unsigned(), file.ctime_nsec() as u32)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;

    #[test]
    fn working_folder_is_not_watched_for_a_ready_store() {
        let mut request = Request::default();
        request.store.name = Some("redis".parse().unwrap());
        assert!(ProjectFiles::of(&request, Path::new("out")).is_none());
    }

    #[test]
    fn new_file_has_changed_since_the_start_of_this_process() {
        let project = tempfile::tempdir().unwrap();
        let files = ProjectFiles::new(project.path().to_owned(), project.path().join("out"));
        let start = start_of_process().unwrap();
        assert!(start <= SystemTime::now());
        // The times of files are coarse.
        let log = project.path().join("log");
        while !files.changed_since(start).contains_key(&log) {
            fs::write(&log, "line").unwrap();
        }
        assert_eq!(files.changed_since(SystemTime::now() + Duration::from_secs(1)), BTreeMap::new());
    }

    #[test]
    fn file_is_shared_if_it_changes_in_the_first_run_and_later() {
        let project = tempfile::tempdir().unwrap();
        let at = |name: &str| project.path().join(name);
        for folder in ["run", "out", ".git"] {
            fs::create_dir(at(folder)).unwrap();
        }
        let mut files = ProjectFiles { begun: UNIX_EPOCH, ..ProjectFiles::new(at(""), at("out")) };
        let run = |names: &[&str]| {
            names.iter().for_each(|name| fs::write(at(name), "").unwrap());
            let _ = fs::remove_file(at("run/socket"));
            UnixListener::bind(at("run/socket")).unwrap()
        };
        let _output = fs::File::create(at("output")).unwrap();
        run(&["cache", "output", "out/ledger", ".git/index"]);
        assert_eq!([files.look(true), files.look(true)], [None, None]);
        assert_eq!(files.suspect_since(UNIX_EPOCH), Some(at("cache").as_path()));
        // The times of files are coarse.
        let shared = std::iter::repeat_with(|| {
            run(&["source", "output", "out/ledger", ".git/index"]);
            files.look(true)
        });
        assert_eq!(shared.flatten().next(), Some(at("run/socket")));
        assert_eq!(files.suspects.into_keys().collect::<Vec<_>>(), [at("cache")]);
    }
}
