//! Creates the output folder of a run.

use crate::failure::Failure;
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use report::file_stamp;
use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};

/// Default folder for runs.
pub const RESULTS: &str = "assay-results";
/// Keeps a folder out of git, with no entry in the user's own files.
const IGNORE_FILE: &str = ".gitignore";
const IGNORE_ALL: &str = "# Results of Assay\n*\n";
/// Maximum number of runs that start in the same second.
const SAME_SECOND_MAX: u32 = 1000;

/// Creates the folder: `out`, which must be empty or missing, or a new one below `assay-results/NAME`. In the second case, the
/// links named `latest` are updated.
///
/// # Errors
/// If `out` is not empty or belongs to another run, or the folder cannot be created.
pub fn make(out: Option<&Path>, name: &str) -> Result<PathBuf, Failure> {
    let folder = create(out, name)?;
    secrets::seal_at_exit(&folder);
    cluster::linux::process::janitor::watch(&folder);
    Ok(folder)
}

fn create(out: Option<&Path>, name: &str) -> Result<PathBuf, Failure> {
    match out {
        Some(out) => {
            let usage = |error: io::Error| {
                Failure::Usage(format!("--out {}: {error}; name another folder", out.display()))
            };
            fs::create_dir_all(out).map_err(usage)?;
            claim(out).map_err(usage)?;
            if has_files(out).map_err(usage)? {
                let text = format!("--out {}: the folder is not empty; name another", out.display());
                return Err(Failure::Usage(text));
            }
            ignore_in_git(out).map_err(usage)?;
            Ok(out.to_path_buf())
        }
        None => results().and_then(|results| below(results, name, SystemTime::now())).map_err(|error| {
            let remedy = match error.kind() {
                // Docker creates missing folders as root when it mounts them.
                io::ErrorKind::PermissionDenied => {
                    format!("make it yours with `sudo chown -R \"$USER\" {RESULTS}`, or name another folder with --out")
                }
                _ => "name another folder with --out".to_owned(),
            };
            Failure::Usage(format!("no folder for the results can be made in {RESULTS}/: {error}; {remedy}"))
        }),
    }
}

/// Creates the default folder for results, if it is missing.
pub fn results() -> io::Result<&'static Path> {
    let folder = Path::new(RESULTS);
    fs::create_dir_all(folder)?;
    ignore_in_git(folder).map(|()| folder)
}

fn is_ignored(folder: &Path) -> bool {
    fs::read(folder.join(IGNORE_FILE)).is_ok_and(|text| text == IGNORE_ALL.as_bytes())
}

/// A folder within other results needs no file of its own. A file of the user's stays as it is.
fn ignore_in_git(folder: &Path) -> io::Result<()> {
    if fs::canonicalize(folder)?.ancestors().any(is_ignored) {
        return Ok(());
    }
    match fs::File::create_new(folder.join(IGNORE_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        file => file?.write_all(IGNORE_ALL.as_bytes()),
    }
}

/// Whether a folder has more than a command leaves that was refused.
pub(crate) fn has_files(folder: &Path) -> io::Result<bool> {
    Ok(fs::read_dir(folder)?.take(2).count() > usize::from(is_ignored(folder)))
}

/// Keeps other processes out of a folder that is still empty, until this one ends. The folder may exist, so creating it proves
/// nothing, and a marker file would outlive a refused command.
fn claim(folder: &Path) -> io::Result<()> {
    match Flock::lock(fs::File::open(folder)?, FlockArg::LockExclusiveNonblock) {
        Ok(lock) => std::mem::forget(lock),
        Err((_, Errno::EWOULDBLOCK)) => return Err(io::Error::other("another run writes into this folder")),
        // NFS has no exclusive locks on folders: flock(2).
        Err(_) => {}
    }
    Ok(())
}

/// Why nothing can be written beside this folder. A run on a full disk cannot even log that cause.
pub(crate) fn why_unwritable(folder: &Path) -> Option<String> {
    let parent = folder.parent().filter(|parent| parent.is_dir()).unwrap_or(Path::new("."));
    // A disk that is nearly full may still take a few bytes.
    let error = tempfile::tempfile_in(parent).and_then(|mut file| file.write_all(&vec![0; 1 << 20])).err()?;
    Some(format!("{} cannot be written: {error}; free some space, or name another --out", parent.display()))
}

fn below(store: &Path, name: &str, now: SystemTime) -> io::Result<PathBuf> {
    let parent = store.join(name);
    fs::create_dir_all(&parent)?;
    let stamp = file_stamp(now);
    for n in 1..=SAME_SECOND_MAX {
        let folder = if n == 1 { stamp.clone() } else { format!("{stamp}-{n}") };
        match fs::create_dir(parent.join(&folder)) {
            Ok(()) => {
                point(&parent.join("latest"), Path::new(&folder));
                point(&store.join("latest"), &Path::new(name).join(&folder));
                return Ok(parent.join(folder));
            }
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::other(format!("{SAME_SECOND_MAX} runs began in this second")))
}

/// Points a link to a folder. Errors are ignored, because the link is only a convenience.
fn point(link: &Path, to: &Path) {
    let is_link = fs::symlink_metadata(link).is_ok_and(|metadata| metadata.is_symlink());
    if is_link {
        let _ = fs::remove_file(link);
    }
    if let Err(error) = symlink(to, link) {
        tracing::debug!(link = %link.display(), %error, "no link to the latest run");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_of_the_same_second_get_separate_folders() {
        let store = tempfile::tempdir().unwrap();
        let now = SystemTime::UNIX_EPOCH;
        let first = below(store.path(), "all", now).unwrap();
        let second = below(store.path(), "all", now).unwrap();
        assert_eq!(first, store.path().join("all/19700101T000000Z"));
        assert_eq!(second, store.path().join("all/19700101T000000Z-2"));
        for link in ["latest", "all/latest"] {
            let target = fs::canonicalize(store.path().join(link)).unwrap();
            assert_eq!(target, fs::canonicalize(&second).unwrap());
        }
    }

    #[test]
    fn an_empty_folder_is_given_to_one_run() {
        let dir = tempfile::tempdir().unwrap();
        assert!(make(Some(dir.path()), "x").is_ok());
        let Err(Failure::Usage(text)) = make(Some(dir.path()), "x") else { panic!("taken twice") };
        assert!(text.contains("another run"), "{text}");
    }

    #[test]
    fn a_folder_with_something_in_it_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        assert!(make(Some(&dir.path().join("new")), "x").is_ok());
        let Err(Failure::Usage(text)) = make(Some(dir.path()), "x") else { panic!("taken") };
        assert!(text.contains("not empty"), "{text}");
    }

    #[test]
    fn only_the_outermost_folder_ignores_itself() {
        let dir = tempfile::tempdir().unwrap();
        let outer = make(Some(&dir.path().join("search")), "x").unwrap();
        assert!(is_ignored(&outer) && !has_files(&outer).unwrap());
        let inner = make(Some(&outer.join("round-1")), "x").unwrap();
        assert!(!is_ignored(&inner) && has_files(&outer).unwrap());
    }
}
