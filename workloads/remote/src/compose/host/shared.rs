//! Checks whether the docker daemon sees the same folders as this program. A program in a container has its own file
//! system, for example in jobs of GitLab's docker executor.

use cluster::ClusterError;
use cluster::linux::proc;
use procfs_core::process::MountInfo;
use std::fs;
use std::path::{Path, PathBuf};

/// Marker files in containers of docker and podman.
const MARKS: [&str; 2] = ["/.dockerenv", "/run/.containerenv"];

/// Whether the daemon's process is visible to this program.
fn daemon_is_here() -> bool {
    proc::pids().into_iter().any(|pid| proc::text(pid, "comm").trim_end() == "dockerd")
}

/// Checks that the daemon sees `folder` at the same path.
///
/// # Errors
/// If this program runs in a container and `folder` has another path on the daemon's machine. The text contains a
/// remedy.
pub(super) fn visible(folder: &Path) -> Result<(), ClusterError> {
    // Some virtual machines are created from a container image, including the marker file. There, the daemon runs next
    // to this program.
    if !MARKS.iter().any(|mark| Path::new(mark).exists()) || daemon_is_here() {
        return Ok(());
    }
    let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    if same_place(&mounts, folder) {
        return Ok(());
    }
    Err(ClusterError::Docker {
        doing: format!("looking for {}", folder.display()),
        message: "this program runs in a container, and the daemon does not see that folder".to_owned(),
        remedy: "mount it at the same path as on the host (GitLab's docker executor: volumes = \
                 [\"/builds:/builds\"]), or use --cluster local"
            .to_owned(),
    })
}

/// Whether the folder is on a mount of a host folder with the same path.
fn same_place(mounts: &str, folder: &Path) -> bool {
    let mounts = mounts
        .lines()
        .filter_map(|line| MountInfo::from_line(line).ok())
        .map(|mount| (PathBuf::from(mount.root), mount.mount_point));
    let innermost = mounts
        .filter(|(_, point)| folder.starts_with(point))
        .max_by_key(|(_, point)| point.as_os_str().len());
    // The root is relative to its file system, which may itself be mounted below another path.
    innermost.is_some_and(|(root, point)| {
        root.strip_prefix("/").is_ok_and(|root| !root.as_os_str().is_empty() && point.ends_with(root))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_shared_only_at_the_same_path() {
        let mounts = "1 0 0:50 / / rw - overlay overlay rw\n\
            2 1 8:1 /var/lib/docker/volumes/x/_data /builds rw - ext4 /dev/sda1 rw\n\
            3 1 8:1 /srv/ci /srv/ci rw - ext4 /dev/sda1 rw\n\
            4 1 8:2 /user/ci /home/user/ci rw - ext4 /dev/sda2 rw\n";
        for (folder, shared) in [
            ("/tmp/store", false),
            ("/builds/group/project/store", false),
            ("/srv/ci/store", true),
            ("/home/user/ci/store", true),
        ] {
            assert_eq!(same_place(mounts, Path::new(folder)), shared, "{folder}");
        }
    }
}
