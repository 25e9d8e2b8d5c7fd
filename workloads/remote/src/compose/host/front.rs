//! The host's part of `assay run --cluster compose`: it runs the same command again in a container on the nodes'
//! network.
//!
//! It checks the requirements, lets compose create the machines and the harness, shows the harness's output, forwards
//! Ctrl-C, and finally removes everything. It never connects to a node.

use super::super::images::Image;
use super::super::inside;
use super::docker::{Compose, docker, docker_beside};
use super::owner::Owner;
use super::project::Project;
use super::subnet::{self, Subnet};
use super::watchdog::Watchdog;
use super::{fresh_image, leftovers, shared};
use crate::agents::Leftover;
use checker::render::shell_word;
use cluster::{ClusterError, System};
use nix::sys::statvfs::statvfs;
use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};
use tokio::process::Child;
use tokio::signal::unix::{SignalKind, signal};

/// Free disk space, in bytes, that docker needs for images, disks and logs.
const DISK_FREE_MIN: u64 = 1 << 30;

/// Number of subnets to try if other runs take the same ones.
const SUBNETS_TRIED: usize = 5;

/// Time limit for showing the remaining log after its container has ended.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);

/// A run that continues in a container.
#[derive(Debug)]
pub struct Front {
    /// Arguments of this program without its name. The harness gets the same ones.
    pub arguments: Vec<OsString>,
    /// Command with which the user started this program.
    pub program: String,
    /// The system under test.
    pub system: System,
    /// Number of nodes.
    pub nodes: usize,
    /// The output folder of the run, or its parent.
    pub store: PathBuf,
    /// Build time of this program in UTC, RFC 3339, if known. It replaces the program of an older image.
    pub built: Option<String>,
}

impl Front {
    /// Runs the harness in a container, and returns its exit status.
    ///
    /// # Errors
    /// Why the harness could not run. All containers are removed in that case.
    pub async fn run(self) -> Result<u8, ClusterError> {
        let mut interrupt =
            signal(SignalKind::interrupt()).map_err(ClusterError::io("waiting for Ctrl-C"))?;
        let mut terminate =
            signal(SignalKind::terminate()).map_err(ClusterError::io("waiting for SIGTERM"))?;
        let compose = Compose::find().await?;
        let socket = socket().await?;
        let mut stale = Vec::new();
        if self.is_older(&Image::harness()).await? {
            stale.push("HARNESS_IMAGE");
        }
        if self.is_older(&Image::of(&self.system)).await? && matches!(self.system, System::Assay { .. }) {
            stale.push("SERVER_IMAGE");
        }
        enough_disk().await?;
        let owner = Owner::own()?;
        leftovers::sweep(true).await?.iter().for_each(Leftover::warn);
        fs::create_dir_all(&self.store)
            .map_err(ClusterError::io(format!("creating {}", self.store.display())))?;

        let store = std::path::absolute(&self.store).unwrap_or_else(|_| self.store.clone());
        shared::visible(&store)?;

        let project = Project::new(compose);
        let watchdog = Watchdog::post(&project)?;
        // Signals are handled after the start. If compose were interrupted, it would leave unknown containers behind.
        let outcome = match self.start(&project, &owner, &socket, &stale).await {
            Ok(()) => follow(&project, &mut interrupt, &mut terminate).await,
            Err(error) => Err(error),
        };
        let cleared = project.remove().await;
        watchdog.dismiss();
        if let Err(error) = cleared {
            let _ =
                writeln!(secrets::stderr(), "assay: something of {} may be left: {error}", project.name());
        }
        outcome
    }

    /// Creates the machines and the harness on a free subnet. `stale` has the variables of the images to replace.
    async fn start(
        &self,
        project: &Project,
        owner: &Owner,
        socket: &str,
        stale: &[&'static str],
    ) -> Result<(), ClusterError> {
        let images = replace_images(project, stale).await;
        let used = subnet::used().await?;
        let nodes: Vec<String> = (1..=self.nodes).map(|number| format!("n{number}")).collect();
        let mut arguments = vec!["up", "--detach", "--no-deps"];
        arguments.extend(nodes.iter().map(String::as_str));
        arguments.push("harness");
        let mut outcome = Err(subnet::exhausted(&used));
        for subnet in subnet::free(&used, u64::from(std::process::id())).take(SUBNETS_TRIED) {
            let variables = [self.variables(owner, subnet, socket)?, images.clone()].concat();
            outcome = project.compose(&variables, &arguments).await.map(drop);
            match &outcome {
                Err(ClusterError::Tool(tool)) if tool.message.to_lowercase().contains("overlap") => {}
                Ok(()) | Err(_) => break,
            }
        }
        outcome
    }

    /// Values for the variables in docker-compose.yml. Folders have the same paths in the container as on the host, so
    /// the paths in the harness's output are valid on both.
    fn variables(
        &self,
        owner: &Owner,
        subnet: Subnet,
        socket: &str,
    ) -> Result<Vec<(&'static str, String)>, ClusterError> {
        let absolute = |path: &Path| {
            let path = std::path::absolute(path).map_err(ClusterError::io("looking for the folder"))?;
            path.into_os_string().into_string().map_err(|path| {
                ClusterError::Spec(format!("{}: compose takes only names in UTF-8", path.display()))
            })
        };
        let words: Option<Vec<String>> =
            self.arguments.iter().map(|word| word.to_str().map(shell_word)).collect();
        let Some(words) = words else {
            return Err(ClusterError::Spec("compose takes only arguments in UTF-8".to_owned()));
        };
        // The command is split into two variables, because an empty one would make compose use the default command.
        let (first, rest) = words
            .split_first()
            .map_or(("run".to_owned(), String::new()), |(first, rest)| (first.clone(), rest.join(" ")));
        let store = absolute(&self.store)?;
        Ok(vec![
            ("ASSAY_OWNER", owner.label()),
            ("ASSAY_SUBNET", subnet.prefix()),
            ("ASSAY_COMMAND", first),
            ("ASSAY_ARGS", rest),
            (inside::PROGRAM, self.program.clone()),
            ("ASSAY_DIR", absolute(Path::new("."))?),
            ("ASSAY_STORE", store.clone()),
            ("ASSAY_STORE_INSIDE", store),
            ("DOCKER_SOCKET", socket.to_owned()),
        ])
    }

    /// Whether an image that our script builds is older than this program. It must exist.
    async fn is_older(&self, image: &Image) -> Result<bool, ClusterError> {
        if image.build.is_none() {
            return Ok(false);
        }
        let created = docker(["image", "inspect", "--format", "{{.Created}}", &image.name]).await;
        let Ok(created) = created else { return Err(image.missing()) };
        // Both are in UTC and start with the largest unit, so they can be compared as text.
        let built = self.built.as_deref().and_then(|built| built.get(..19));
        Ok(created.get(..19).zip(built).is_some_and(|(created, built)| created < built))
    }
}

/// Gives each of these variables an image with this program. If that fails, the old images stay: their static programs may
/// be of the same sources, and are the only ones that run there.
async fn replace_images(project: &Project, variables: &[&'static str]) -> Vec<(&'static str, String)> {
    if variables.is_empty() {
        return Vec::new();
    }
    let _ = writeln!(
        secrets::stderr(),
        "the images are older than this program; building one with it for this run"
    );
    match fresh_image::build(project).await {
        Ok(name) => variables.iter().map(|variable| (*variable, name.clone())).collect(),
        Err(error) => {
            let _ = writeln!(
                secrets::stderr(),
                "assay: {error}; the older images are tested; .docker/build-images makes them anew"
            );
            Vec::new()
        }
    }
}

/// Shows the harness's output until it ends, and returns its exit status.
async fn follow(
    project: &Project,
    interrupt: &mut tokio::signal::unix::Signal,
    terminate: &mut tokio::signal::unix::Signal,
) -> Result<u8, ClusterError> {
    let harness = project.harness();
    let mut log = docker_beside(&["logs", "--follow", &harness])?;
    let waiting = docker(["wait", &harness]);
    tokio::pin!(waiting);
    let status = loop {
        tokio::select! {
            status = &mut waiting => break status?,
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
        // The harness then heals the cluster, stops its servers, and writes its results. An error means that it has
        // already ended.
        let _ = docker(["kill", "--signal", "INT", &harness]).await;
    };
    shown(&mut log).await;
    let status = status.trim();
    match status.parse::<u8>() {
        Ok(code) if code <= 3 => Ok(code),
        Ok(_) | Err(_) => Err(ClusterError::Docker {
            doing: "waiting for the harness".to_owned(),
            message: format!("it ended with status {status}"),
            remedy: "see its last words above".to_owned(),
        }),
    }
}

async fn shown(log: &mut Child) {
    if tokio::time::timeout(LOG_TIMEOUT, log.wait()).await.is_err() {
        tracing::warn!("the end of the harness's log is missing");
    }
}

/// Path of the docker daemon's socket on this machine.
pub(in super::super) async fn socket() -> Result<String, ClusterError> {
    if let Ok(socket) = env::var("DOCKER_SOCKET") {
        return Ok(socket);
    }
    // Podman's `docker` command has no contexts, and its socket belongs to the user.
    let host = match docker(["context", "inspect", "--format", "{{.Endpoints.docker.Host}}"]).await {
        Ok(host) => host,
        Err(error) => podman_socket(|name| env::var(name).ok(), Path::exists).ok_or(error)?,
    };
    match host.trim().strip_prefix("unix://") {
        Some(path) => Ok(path.to_owned()),
        None => Err(ClusterError::Docker {
            doing: "looking for docker's socket".to_owned(),
            message: format!("the daemon is at {}", host.trim()),
            remedy: "Assay cannot reach the containers of another machine. If this one has a daemon, unset DOCKER_HOST and run \
                     `docker context use default`. On GitLab, extend the job `.assay-compose`, which starts one; see `assay manual ci`"
                .to_owned(),
        }),
    }
}

/// URL of podman's socket: from `DOCKER_HOST`, or the user's own socket, or that of root.
fn podman_socket(
    variable: impl Fn(&str) -> Option<String>,
    exists: impl Fn(&Path) -> bool,
) -> Option<String> {
    let own = variable("XDG_RUNTIME_DIR").map(|folder| format!("{folder}/podman/podman.sock"));
    let sockets = own.into_iter().chain(["/run/podman/podman.sock".to_owned()]);
    let found =
        || sockets.into_iter().find(|path| exists(Path::new(path))).map(|path| format!("unix://{path}"));
    variable("DOCKER_HOST").or_else(found)
}

async fn enough_disk() -> Result<(), ClusterError> {
    let root = docker(["info", "--format", "{{.DockerRootDir}}"]).await?;
    // The disk of a daemon in a virtual machine is not visible here.
    let Ok(disk) = statvfs(root.trim()) else { return Ok(()) };
    let free = disk.blocks_available().saturating_mul(disk.fragment_size());
    if free >= DISK_FREE_MIN {
        return Ok(());
    }
    Err(ClusterError::Docker {
        doing: format!("looking at {}", root.trim()),
        message: format!("only {} MiB are free, of {} that a run may need", free >> 20, DISK_FREE_MIN >> 20),
        remedy: "make room (docker system prune)".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_socket_of_podman_is_found() {
        let variable = |name: &str| (name == "XDG_RUNTIME_DIR").then(|| "/run/user/7".to_owned());
        let own = "/run/user/7/podman/podman.sock";
        assert_eq!(podman_socket(variable, |path| path == Path::new(own)), Some(format!("unix://{own}")));
        let of_root = podman_socket(|_| None, |path| path == Path::new("/run/podman/podman.sock"));
        assert_eq!(of_root.as_deref(), Some("unix:///run/podman/podman.sock"));
        assert_eq!(podman_socket(|_| None, |_| false), None);
    }

    #[test]
    fn the_harness_gets_the_same_arguments_and_folders() {
        let front = Front {
            arguments: ["run", "--cluster", "compose", "--out", "it's here"].map(OsString::from).to_vec(),
            program: "target/release/assay".to_owned(),
            system: System::Etcd { dir: PathBuf::new() },
            nodes: 3,
            store: PathBuf::from("/var/tmp/it's here"),
            built: None,
        };
        let owner = Owner::own().unwrap();
        let subnet = Subnet::parse("10.213.9.0/24").unwrap();
        let variables = front.variables(&owner, subnet, "/run/docker.sock").unwrap();
        let value = |name: &str| variables.iter().find(|(n, _)| *n == name).map(|(_, value)| value.as_str());
        assert_eq!(value("ASSAY_COMMAND"), Some("run"));
        assert_eq!(value("ASSAY_ARGS"), Some("--cluster compose --out \"it's here\""));
        assert_eq!(value("ASSAY_SUBNET"), Some("10.213.9"));
        assert_eq!(value("ASSAY_STORE"), Some("/var/tmp/it's here"));
        assert_eq!(value("ASSAY_STORE"), value("ASSAY_STORE_INSIDE"));
        assert_eq!(value("ASSAY_DIR"), env::current_dir().unwrap().to_str());
    }
}
