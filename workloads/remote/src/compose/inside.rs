//! Functions for a harness that runs in a container on the nodes' network.

use super::engine::Engine;
use super::{fleet, server};
use cluster::ClusterError;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::Path;
use std::{env, fs, io};

/// Environment variable that is `inside` in the harness's container.
const PART: &str = "ASSAY_COMPOSE";

/// Environment variable with the host's folder for the output.
const STORE: &str = "ASSAY_STORE";

/// Environment variable with the command that the user typed.
pub const PROGRAM: &str = "ASSAY_PROGRAM";

/// Whether this process runs in the harness's container.
pub fn inside() -> bool {
    env::var(PART).is_ok_and(|part| part == "inside")
}

/// Removes the remaining servers after a run, whether or not it succeeded. Gives the written files to the folder's
/// owner, because the harness runs as root, and its user may not.
///
/// # Errors
/// The first error. The remaining steps are still attempted.
pub async fn leave() -> Result<(), ClusterError> {
    let removed = match fleet::own_project(&Engine::mounted()).await {
        Ok(project) => server::remove_leftovers(&Engine::mounted(), &project).await,
        Err(error) => Err(error),
    };
    let given = match env::var(STORE) {
        Ok(store) => {
            give(Path::new(&store)).map_err(ClusterError::io(format!("giving {store} to its owner")))
        }
        Err(_) => Ok(()),
    };
    removed.and(given)
}

/// Changes the owner of all files below a folder that belong to this user to the folder's owner.
fn give(store: &Path) -> io::Result<()> {
    let owner = fs::symlink_metadata(store)?;
    let own = nix::unistd::geteuid().as_raw();
    if owner.uid() == own {
        return Ok(());
    }
    let mut folders = vec![store.to_path_buf()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let metadata = entry.metadata()?;
            // Files of other users are from earlier runs.
            if metadata.uid() == own {
                lchown(entry.path(), Some(owner.uid()), Some(owner.gid()))?;
            }
            if metadata.is_dir() {
                folders.push(entry.path());
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_root_are_given_to_the_folder_owner() {
        if !nix::unistd::geteuid().is_root() {
            crate::skip::skip("only root can give files away");
            return;
        }
        let store = tempfile::tempdir().unwrap();
        fs::create_dir_all(store.path().join("all/run/nodes")).unwrap();
        fs::write(store.path().join("all/run/nodes/n1.log"), "x").unwrap();
        std::os::unix::fs::symlink("all/run", store.path().join("latest")).unwrap();
        lchown(store.path(), Some(1234), Some(4321)).unwrap();
        lchown(store.path().join("all"), Some(1234), Some(4321)).unwrap();
        give(store.path()).unwrap();
        for path in ["all", "all/run", "all/run/nodes", "all/run/nodes/n1.log", "latest"] {
            let metadata = fs::symlink_metadata(store.path().join(path)).unwrap();
            assert_eq!((metadata.uid(), metadata.gid()), (1234, 4321), "{path}");
        }
    }
}
