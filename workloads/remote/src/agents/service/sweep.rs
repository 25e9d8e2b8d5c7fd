//! Finds what agents and workers have left on this host, after they were killed together with their cleaning shells.

use super::folder::{self, OWNER_FILE, PREFIX};
use super::freezer::processes;
use super::{account, chain};
use crate::agents::Leftover;
use cluster::linux::disk::Throttle;
use cluster::linux::proc;
use nix::fcntl::{Flock, FlockArg};
use nix::unistd::geteuid;
use std::collections::BTreeSet;
use std::env;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Lists the leftovers, and removes them if asked. The parts of a run in progress are none.
pub(crate) async fn sweep_here(removes: bool) -> Vec<Leftover> {
    let dead: Vec<(PathBuf, String)> = folders().filter(|(path, _)| is_abandoned(path)).collect();
    let mut found = Vec::new();
    for mark in BTreeSet::from_iter(dead.iter().map(|(_, mark)| mark)) {
        found.extend(processes(|_| true).into_iter().filter_map(|pid| process_of(mark, pid)));
        found.extend(
            Throttle::removals(mark)
                .map(|(group, command)| Leftover::new(format!("control group {group}"), command)),
        );
    }
    found.extend(chain::leftovers().await);
    found.extend(dead.iter().map(|(path, _)| Leftover::folder(path)));
    if removes {
        for leftover in &mut found {
            leftover.remove().await;
        }
    }
    found
}

/// Whether a node or a worker of this user is at work.
pub(super) fn is_busy() -> bool {
    folders().any(|(path, _)| !is_abandoned(&path))
}

/// The folders of this user and of the login behind `sudo`, each with its mark. Other users could forge one.
fn folders() -> impl Iterator<Item = (PathBuf, String)> {
    let users = [Some(geteuid().as_raw()), env::var("SUDO_UID").ok().and_then(|uid| uid.parse().ok())];
    let entries =
        BTreeSet::from_iter(folder::parents()).into_iter().flat_map(fs::read_dir).flatten().flatten();
    entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX)).filter_map(move |entry| {
        entry.metadata().ok().filter(|found| found.is_dir() && users.contains(&Some(found.uid())))?;
        let mark = fs::read_to_string(entry.path().join(OWNER_FILE)).ok()?;
        // An incomplete mark would match the processes of other runs.
        (mark.matches('-').count() == 2).then(|| (entry.path(), mark))
    })
}

fn is_abandoned(folder: &Path) -> bool {
    File::open(folder.join(OWNER_FILE))
        .is_ok_and(|file| Flock::lock(file, FlockArg::LockSharedNonblock).is_ok())
}

/// Servers such as Redis overwrite their environment, so the group counts too.
fn process_of(mark: &str, pid: u32) -> Option<Leftover> {
    let read = |name| proc::text(pid, name);
    let is_marked = account::has_tag(pid, account::tag(mark))
        || read("environ").contains(&format!("ASSAY_PROCESS={mark}"));
    let command = format!("kill -s KILL {pid} || test ! -e /proc/{pid}");
    is_marked.then(|| {
        Leftover::new(format!("process {pid} ({})", read("comm").trim_end().escape_debug()), command)
    })
}
