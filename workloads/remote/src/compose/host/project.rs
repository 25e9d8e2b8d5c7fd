//! The compose project of one run on this host's docker.

use super::super::daemon;
use super::super::labels::{COMPOSE_PROJECT, PROJECT};
use super::docker::{Compose, docker};
use super::owner::Owner;
use super::{helper, parked_list, removal};
use cluster::ClusterError;
use cluster::linux::proc;
use futures_util::future::join_all;
use nix::mount::{MntFlags, umount2};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, geteuid};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::fs::{self, DirBuilder};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{env, io};

/// The environment variable that gives a run the name of its [parent's](super::parent) project.
pub(super) const PARENT_VARIABLE: &str = "ASSAY_PARENT_PROJECT";
const FOLDERS: &str = "/var/tmp";
/// The file in a project's folder that names its [`Owner`]. The containers of a user's file have no label for that.
const OWNER_FILE: &str = "owner";
/// The file beside it that names the watchdog's process, in the same form.
const WATCHDOG_FILE: &str = "watchdog";
/// The subfolder for the files that a later run of the project can use again.
const LASTING: &str = "lasting";
/// Time limit for other projects to remove the containers that use an image of this one.
const USERS_TIMEOUT: Duration = Duration::from_secs(60);
const USERS_POLL: Duration = Duration::from_millis(500);

/// A compose project.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super) struct Project {
    compose: Compose,
    name: String,
}

impl Project {
    /// Creates a project with a unique name, made from the process id and the time.
    pub(in super::super) fn new(compose: Compose) -> Project {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let name = format!("assay-{}-{:05x}", std::process::id(), since.subsec_micros());
        Project { compose, name }
    }

    /// The project of the command that has started this run, if that shares its parts.
    pub(super) fn of_parent() -> Option<Project> {
        Project::named(Compose::Plugin, &env::var(PARENT_VARIABLE).ok()?)
    }

    pub(in super::super) fn name(&self) -> &str {
        &self.name
    }

    /// The id of the process that has created it.
    pub(in super::super) fn creator(&self) -> u32 {
        creator_in(&self.name).expect("the name was made or checked here")
    }

    /// Name of the harness's container.
    pub(super) fn harness(&self) -> String {
        format!("{}-harness", self.name)
    }

    /// Runs compose in this project, with these environment variables.
    pub(super) async fn compose(
        &self,
        variables: &[(&str, String)],
        arguments: &[&str],
    ) -> Result<String, ClusterError> {
        let mut all = vec![("COMPOSE_PROJECT_NAME", self.name.clone())];
        all.extend_from_slice(variables);
        self.compose.run(&all, arguments).await
    }

    /// The same for the file that `arguments` name.
    pub(in super::super) async fn compose_with(
        &self,
        arguments: Vec<&OsStr>,
        variables: &BTreeMap<String, String>,
        limit: Duration,
    ) -> Result<String, ClusterError> {
        let own = vec![OsStr::new("--project-name"), OsStr::new(&self.name)];
        self.compose.run_with([own, arguments].concat(), variables, limit).await
    }

    /// The folder for copies of the user's folders.
    pub(in super::super) fn copies(&self) -> PathBuf {
        self.folder().join("copies")
    }

    /// The folder for the disks of [helpers](helper). It belongs to root.
    pub(in super::super) fn helpers_folder(&self) -> PathBuf {
        self.folder().join("helpers")
    }

    /// The folder for files that end with the project, such as disks. It is not below the run's folder: containers often mount a folder
    /// above that one, and would keep each other's disks in use.
    pub(super) fn folder(&self) -> PathBuf {
        Path::new(FOLDERS).join(&self.name)
    }

    /// Creates the folder for files that stay while the project is [parked](super::parking).
    pub(in super::super) fn make_lasting_folder(&self) -> Result<PathBuf, ClusterError> {
        let folder = self.make_folder()?.join(LASTING);
        fs::create_dir_all(&folder).map_err(ClusterError::io(format!("making {}", folder.display())))?;
        Ok(folder)
    }

    /// Records the owner and the watchdog of another project as its own.
    pub(super) fn pass_to(&self, other: &Project) -> io::Result<()> {
        let copy = |file| fs::copy(other.folder().join(file), self.folder().join(file)).map(drop);
        [WATCHDOG_FILE, OWNER_FILE].into_iter().try_for_each(copy)
    }

    /// Records this process as the owner.
    pub(super) fn claim(&self) -> Result<(), ClusterError> {
        self.record(OWNER_FILE, &Owner::own()?)
    }

    pub(super) fn record_watchdog(&self, pid: u32) -> Result<(), ClusterError> {
        self.record(WATCHDOG_FILE, &Owner::of(pid)?)
    }

    pub(super) fn watchdog(&self) -> Option<Owner> {
        Owner::parse(&fs::read_to_string(self.folder().join(WATCHDOG_FILE)).ok()?)
    }

    fn record(&self, file: &str, process: &Owner) -> Result<(), ClusterError> {
        let file = self.make_folder()?.join(file);
        fs::write(&file, process.label()).map_err(ClusterError::io(format!("writing {}", file.display())))
    }

    /// The projects of this user, each with the label of its owner.
    pub(super) fn claimed() -> impl Iterator<Item = (Project, String)> {
        let entries = fs::read_dir(FOLDERS).into_iter().flatten().flatten();
        entries.filter(|entry| is_own(&entry.path())).filter_map(|entry| {
            let project = Project::named(Compose::Plugin, entry.file_name().to_str()?)?;
            Some((project, fs::read_to_string(entry.path().join(OWNER_FILE)).ok()?))
        })
    }

    /// Creates that folder, unless this user has done so.
    pub(in super::super) fn make_folder(&self) -> Result<PathBuf, ClusterError> {
        let folder = self.folder();
        if !is_own(&folder) {
            let making = ClusterError::io(format!("making {}", folder.display()));
            DirBuilder::new().mode(0o700).create(&folder).map_err(making)?;
        }
        Ok(folder)
    }

    /// Removes the disks and all other entries of the folder, except the `kept` ones.
    fn clear_folder(&self, kept: &[&str]) -> Result<(), ClusterError> {
        let entries = fs::read_dir(self.folder()).into_iter().flatten().flatten();
        let entries = entries.filter(|entry| kept.iter().all(|name| entry.file_name() != *name));
        let paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
        for path in &paths {
            // An error means that it is no mount point. The kernel frees a loop device with its last mount.
            let _ = umount2(path, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW);
        }
        paths.iter().try_for_each(|path| {
            let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
            removed.map_err(ClusterError::io(format!("removing {}", path.display())))
        })
    }

    fn remove_folder(&self) -> Result<(), ClusterError> {
        let folder = self.folder();
        if !is_own(&folder) {
            return Ok(());
        }
        self.clear_folder(&[OWNER_FILE])?;
        fs::remove_dir_all(&folder).map_err(ClusterError::io(format!("removing {}", folder.display())))
    }

    /// Kills the compose programs that still work on this project, because they would create more of it.
    pub(in super::super) fn stop_compose(&self) {
        let words = format!("\0--project-name\0{}\0", self.name);
        for pid in proc::pids().into_iter().filter(|pid| proc::text(pid, "cmdline").contains(&words)) {
            // An error means that it has just ended.
            let _ = kill(Pid::from_raw(pid.cast_signed()), Signal::SIGKILL);
        }
    }

    /// Removes the images that compose built for the services of a file. They have the project's name.
    pub(super) async fn remove_images(&self) -> Result<(), ClusterError> {
        let images = docker(["images", "--format", "{{.Repository}}:{{.Tag}}"]).await?;
        let built: Vec<&str> = images.lines().filter(|image| image.starts_with(&self.name)).collect();
        if built.is_empty() {
            return Ok(());
        }
        // If a search was killed, its rounds are still removing their containers. An image in use would only lose its name.
        let deadline = Instant::now() + USERS_TIMEOUT;
        while Instant::now() < deadline
            && docker(["ps", "--all", "--format", "{{.Image}}"]).await?.contains(&self.name)
        {
            tokio::time::sleep(USERS_POLL).await;
        }
        docker(["rmi", "--force"].into_iter().chain(built)).await.map(drop)
    }

    /// Removes the parts that each run makes anew: helper containers, copies and disks. `stop` must end all other containers.
    pub(in super::super) async fn vacate(
        &self,
        stop: impl Future<Output = Result<(), ClusterError>>,
    ) -> Result<(), ClusterError> {
        self.stop_compose();
        self.remove_servers().await?;
        let used_images = self.images_for_copies().await;
        stop.await?;
        self.remove_copies(&used_images).await;
        self.remove_disks_of_helpers().await?;
        self.clear_folder(&[OWNER_FILE, WATCHDOG_FILE, LASTING])
    }

    /// Removes all parts of the project: servers, harness, machines, disks and network, everything that another
    /// compose file created, and the projects that are parked with it.
    ///
    /// # Errors
    /// The first error. The remaining steps are still attempted.
    pub(in super::super) async fn remove(&self) -> Result<(), ClusterError> {
        let names = if is_own(&self.folder()) { parked_list::close(&self.folder()) } else { Vec::new() };
        let parked: Vec<Project> =
            names.iter().filter_map(|name| Project::named(self.compose, name)).collect();
        let removed = join_all(parked.iter().map(Project::remove_own_parts)).await;
        let own = self.remove_own_parts().await;
        removed.into_iter().collect::<Result<(), _>>().and(own)
    }

    async fn remove_own_parts(&self) -> Result<(), ClusterError> {
        let servers = self.remove_servers().await;
        let used_images = self.images_for_copies().await;
        let labelled = self.remove_labelled().await;
        self.remove_copies(&used_images).await;
        let disks = self.remove_disks_of_helpers().await;
        let images = self.remove_images().await;
        // Without the claim, which ends with the folder, `assay clean` would not find the remaining parts.
        let parts = servers.and(labelled).and(disks).and(images);
        parts.and(self.remove_folder()).inspect_err(|_| drop(self.claim()))
    }

    /// A helper that was killed has left its disk mounted.
    async fn remove_disks_of_helpers(&self) -> Result<(), ClusterError> {
        const SCRIPT: &str = r#"for disk in "$0"/*.disk; do umount -l "$disk"; done; rm -rf "$0""#;
        let folder = self.helpers_folder();
        if !is_own(&self.folder()) || !folder.symlink_metadata().is_ok_and(|found| found.is_dir()) {
            return Ok(());
        }
        let command = ["sh", "-c", SCRIPT, &folder.to_string_lossy()];
        docker(helper::arguments_as_root(self, &["--rm"], &command).await?).await.map(drop)
    }

    /// The images of the project's containers, if these may have written files that this user cannot remove.
    async fn images_for_copies(&self) -> BTreeSet<String> {
        if geteuid().is_root() || !self.copies().exists() {
            return BTreeSet::new();
        }
        let filter = format!("label={COMPOSE_PROJECT}={}", self.name);
        let listed = docker(["ps", "--all", "--format", "{{.Image}}", "--filter", &filter]).await;
        listed.unwrap_or_default().lines().map(str::to_owned).collect()
    }

    /// Removes the files of other users from the copies, in a container of the first image that has `rm`. The removal of the
    /// project's folder reports a failure.
    async fn remove_copies(&self, images: &BTreeSet<String>) {
        let mount = format!("--volume={}:/project", self.folder().display());
        for image in images {
            if fs::remove_dir_all(self.copies()).is_ok() || !self.copies().exists() {
                return;
            }
            let options = ["run", "--rm", "--network=none", "--user=0", "--entrypoint=rm", &mount];
            let _ = docker(options.into_iter().chain([image, "-rf", "/project/copies"])).await;
        }
    }

    /// The ids that a listing of docker has with compose's label of this project. Volumes and networks that existed before have
    /// another one.
    pub(in super::super) async fn labelled(&self, list: &[&str]) -> Result<Vec<String>, ClusterError> {
        let filter = format!("label={COMPOSE_PROJECT}={}", self.name);
        let found = docker(list.iter().chain(&["--quiet", "--filter", &filter])).await?;
        Ok(found.split_whitespace().map(str::to_owned).collect())
    }

    pub(in super::super) async fn remove_labelled(&self) -> Result<(), ClusterError> {
        if let Some(own) = daemon::own_container() {
            for network in self.labelled(&["network", "ls"]).await? {
                // An error means that it has not joined. Otherwise the removal of the network reports it.
                let _ = docker(["network", "disconnect", "--force", &network, &own]).await;
            }
        }
        self.remove_containers().await?;
        self.remove_all("network").await
    }

    /// Removes compose's containers with their volumes. The networks stay.
    pub(in super::super) async fn remove_containers(&self) -> Result<(), ClusterError> {
        removal::remove_with_volumes(&self.labelled(&["ps", "--all"]).await?).await?;
        self.remove_all("volume").await
    }

    /// `kind` is `network` or `volume`.
    async fn remove_all(&self, kind: &str) -> Result<(), ClusterError> {
        let found = self.labelled(&[kind, "ls"]).await?;
        if found.is_empty() {
            return Ok(());
        }
        docker([kind, "rm"].into_iter().chain(found.iter().map(String::as_str))).await.map(drop)
    }

    async fn remove_servers(&self) -> Result<(), ClusterError> {
        let filter = format!("label={PROJECT}={}", self.name);
        let servers = docker(["ps", "--all", "--quiet", "--filter", &filter]).await?;
        if servers.is_empty() {
            return Ok(());
        }
        docker(["rm", "--force", "--volumes"].into_iter().chain(servers.split_whitespace())).await.map(drop)
    }

    /// The project as command-line arguments, for [`Project::from_words`].
    pub(super) fn words(&self) -> [OsString; 2] {
        let compose = match self.compose {
            Compose::Plugin => "plugin",
            Compose::Program => "program",
        };
        [compose.into(), self.name.clone().into()]
    }

    /// The project for the arguments from [`Project::words`].
    pub(super) fn from_words(compose: &str, name: &str) -> Option<Project> {
        let compose = match compose {
            "plugin" => Compose::Plugin,
            "program" => Compose::Program,
            _ => return None,
        };
        Project::named(compose, name)
    }

    /// `None` for a name that [`Project::new`] does not make. It is also that of a folder, and the start of the names of images.
    pub(super) fn named(compose: Compose, name: &str) -> Option<Project> {
        creator_in(name).map(|_| Project { compose, name: name.to_owned() })
    }
}

fn creator_in(name: &str) -> Option<u32> {
    let (pid, time) = name.strip_prefix("assay-")?.split_once('-')?;
    pid.parse().ok().filter(|_| u32::from_str_radix(time, 16).is_ok())
}

/// Whether this is a folder of this user, and no link.
fn is_own(folder: &Path) -> bool {
    fs::symlink_metadata(folder).is_ok_and(|found| found.is_dir() && found.uid() == geteuid().as_raw())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_project_survives_being_said_in_words() {
        for compose in [Compose::Plugin, Compose::Program] {
            let project = Project::new(compose);
            let words = project.words().map(|word| word.into_string().unwrap());
            assert_eq!(Project::from_words(&words[0], &words[1]), Some(project));
        }
        assert_eq!(Project::from_words("podman", "assay-1-2"), None);
        assert_eq!(Project::from_words("plugin", "assay-1-2/.."), None);
    }
}
