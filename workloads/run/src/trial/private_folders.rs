//! Gives a run its own temporary folders and System V objects, so that the nodes of runs side by side share no socket or lock.
//!
//! Each folder becomes an overlay: the run reads the machine's files, and its changes end with it. A subfolder that the run's request,
//! environment or working folder names stays shared, since results and the files of a project may lie there. Sources: the kernel's
//! `overlayfs.rst`, and user_namespaces(7).

use nix::errno::Errno;
use nix::mount::{MsFlags, mount, umount};
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{getegid, geteuid};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::{env, io};

const FOLDERS: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];
const NONE: Option<&str> = None;

/// A process cannot leave a user namespace in which it has no rights, as under AppArmor. So a throwaway one tries it first.
static ARE_POSSIBLE: LazyLock<bool> = LazyLock::new(|| {
    let mut trial = Command::new("true");
    apply(&mut trial, Vec::new());
    trial.stdin(Stdio::null()).status().is_ok_and(|status| status.success())
});

struct Overlay {
    folder: PathBuf,
    /// The names of its subfolders that stay shared.
    shared: BTreeSet<PathBuf>,
}

/// Does nothing if the machine allows no namespaces. `words` is the command of the run, and `results` the parent of its folder.
pub(super) fn give(command: &mut Command, words: &str, results: &Path) {
    let Ok(results) = results.canonicalize() else { return };
    if !*ARE_POSSIBLE {
        return;
    }
    let values = env::vars_os().map(|(_, value)| value.to_string_lossy().into_owned());
    let text = values.chain([words.to_owned()]).collect::<Vec<_>>().join(" ");
    let named = text.split(|letter: char| letter.is_whitespace() || "=:,'\"".contains(letter));
    let paths = named.filter(|word| word.contains('/')).map(PathBuf::from).chain([".".into()]);
    let existing = |path: PathBuf| path.ancestors().find_map(|part| part.canonicalize().ok());
    let paths: Vec<PathBuf> = paths.filter_map(existing).chain([results.clone()]).collect();
    let folders: BTreeSet<PathBuf> =
        FOLDERS.map(PathBuf::from).into_iter().chain([env::temp_dir()]).flat_map(fs::canonicalize).collect();
    // The folder of the run does not exist yet, so it would become private too.
    let overlays = folders.into_iter().filter(|folder| *folder != results);
    apply(command, overlays.map(|folder| Overlay::of(folder, &paths)).collect());
}

#[expect(unsafe_code, reason = "only the child itself can move there, between fork and exec")]
fn apply(command: &mut Command, overlays: Vec<Overlay>) {
    let enter = move || {
        enter_namespaces()?;
        let working = env::current_dir();
        overlays.iter().try_for_each(Overlay::mount)?;
        // Else relative paths would stay on the covered mount, and miss the disks that the run mounts. The user may lack the right.
        let _ = working.and_then(env::set_current_dir);
        Ok(())
    };
    // SAFETY: it makes system calls and allocates, which glibc and musl allow in a forked child.
    unsafe { command.pre_exec(enter) };
}

/// An ordinary user keeps their ids.
fn enter_namespaces() -> io::Result<()> {
    let spaces = CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWIPC;
    let [user, group] = [geteuid().as_raw(), getegid().as_raw()];
    match unshare(spaces) {
        Err(Errno::EPERM) if user != 0 => {
            unshare(spaces | CloneFlags::CLONE_NEWUSER)?;
            fs::write("/proc/self/setgroups", "deny")?;
            fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
            fs::write("/proc/self/gid_map", format!("{group} {group} 1"))?;
        }
        entered => entered?,
    }
    Ok(mount(NONE, "/", NONE, MsFlags::MS_REC | MsFlags::MS_SLAVE, NONE)?)
}

impl Overlay {
    fn of(folder: PathBuf, paths: &[PathBuf]) -> Overlay {
        let subfolder = |path: &PathBuf| Some(PathBuf::from(path.strip_prefix(&folder).ok()?.iter().next()?));
        let shared = paths.iter().filter_map(subfolder).filter(|name| folder.join(name).is_dir()).collect();
        Overlay { folder, shared }
    }

    /// Leaves the folder as it is if the kernel has no overlay for it.
    fn mount(&self) -> io::Result<()> {
        let Overlay { folder, shared } = self;
        let Ok(machine) = File::open(folder) else { return Ok(()) };
        let lower = PathBuf::from(format!("/proc/self/fd/{}", machine.as_raw_fd()));
        if mount(Some("tmpfs"), folder, Some("tmpfs"), MsFlags::empty(), NONE).is_err() {
            return Ok(());
        }
        let [upper, work] = ["upper", "work"].map(|name| folder.join(name));
        [&upper, &work].into_iter().try_for_each(fs::create_dir)?;
        fs::set_permissions(&upper, machine.metadata()?.permissions())?;
        let layers =
            format!("lowerdir={},upperdir={},workdir={}", lower.display(), upper.display(), work.display());
        let overlay =
            |options: &str| mount(Some("overlay"), folder, Some("overlay"), MsFlags::empty(), Some(options));
        // In a user namespace, the overlay needs that option to replace a folder of the machine.
        if overlay(&format!("{layers},userxattr")).or_else(|_| overlay(&layers)).is_err() {
            return Ok(umount(folder)?);
        }
        for name in shared {
            let flags = MsFlags::MS_BIND | MsFlags::MS_REC;
            match mount(Some(&lower.join(name)), &folder.join(name), NONE, flags, NONE) {
                Ok(()) | Err(Errno::ENOENT) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_and_absolute_paths_lead_to_the_same_mount() {
        let project = tempfile::tempdir_in("/tmp").unwrap();
        let script = r#"exec 3< . 4< "$0"; grep -h mnt_id /proc/self/fdinfo/3 /proc/self/fdinfo/4"#;
        let mut run = Command::new("sh");
        run.args(["-c", script]).arg(project.path()).current_dir(&project);
        give(&mut run, "", project.path());
        let output = String::from_utf8(run.output().unwrap().stdout).unwrap();
        let (relative, absolute) = output.trim_end().split_once('\n').unwrap();
        assert_eq!(relative, absolute);
    }

    #[test]
    fn only_named_folders_get_the_changes_of_a_run() {
        let [results, named, other] = [(); 3].map(|()| tempfile::tempdir_in("/tmp").unwrap());
        let [results, named, other] = [&results, &named, &other].map(tempfile::TempDir::path);
        fs::write(other.join("program"), "found").unwrap();
        let mut run = Command::new("sh");
        let script = r#"for folder; do touch "$folder/new"; done; cat "$3/program"; stat -f -c ' %T' /tmp"#;
        run.args(["-c", script, "sh"]).args([results, named, other]);
        give(&mut run, &format!("--env TRACE={}/trace", named.display()), results);
        let output = String::from_utf8(run.output().unwrap().stdout).unwrap();
        assert!(output.starts_with("found"), "{output}");
        assert!(results.join("new").exists() && named.join("new").exists());
        if *ARE_POSSIBLE && output.contains("overlay") {
            assert!(!other.join("new").exists());
        }
    }
}
