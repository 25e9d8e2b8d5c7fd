//! Puts the data folder of a container on a disk of its own.
//!
//! The disk starts with a copy of what the container has in that folder, with owners and modes: the content of the
//! image, or of a folder or volume of the user. The original is not changed.

use super::super::daemon;
use super::super::host::{Project, docker};
use super::description::Description;
use super::disk_helper::{DiskHelper, Order, Request};
use cluster::linux::disk::{self, Disk};
use cluster::linux::tool::run;
use cluster::{ClusterError, NodeIndex};
use serde_json::Value;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The data of a node on its disk.
#[derive(Debug)]
pub(super) struct Volume {
    pub(super) holder: Holder,
    /// The folder on this machine.
    pub(super) source: PathBuf,
    /// The folder in the container.
    pub(super) target: String,
    /// A tar file with the first content.
    archive: PathBuf,
}

/// The process that has mounted a disk.
#[derive(Debug)]
pub(super) enum Holder {
    Own(Disk),
    Helper(DiskHelper),
}

impl Volume {
    /// Writes the content that a container of a service has at `target` to a tar file.
    pub(super) async fn save_first_content(
        (container, service): (&str, &str),
        target: &str,
        archive: &Path,
    ) -> Result<(), ClusterError> {
        let copying = || ClusterError::io(format!("copying {target} of {service}"));
        let mut command = tokio::process::Command::new("docker");
        command.args(["cp", "--follow-link", &format!("{container}:{target}"), "-"]);
        command.stdout(File::create(archive).map_err(copying())?).stderr(Stdio::piped()).kill_on_drop(true);
        let output = command.spawn().map_err(copying())?.wait_with_output().await.map_err(copying())?;
        if !output.status.success() {
            let said = String::from_utf8_lossy(&output.stderr);
            return Err(ClusterError::Spec(format!(
                "the service `{service}` has no folder {target} ({}); name one of its image or a volume with \
                 --data-folder",
                said.trim()
            )));
        }
        Ok(())
    }

    /// Creates a disk with the content of such a file. Faults hit the files in its `subfolder`.
    pub(super) async fn make(
        project: &Project,
        node: NodeIndex,
        target: String,
        subfolder: &Path,
        archive: PathBuf,
    ) -> Result<Volume, ClusterError> {
        let folder = if daemon::lends_root() { project.helpers_folder() } else { project.make_folder()? };
        let source = disk::data_folder(&folder, node);
        let holder = if daemon::lends_root() {
            let order = Order { node, folder, archive: archive.clone(), data: source.join(subfolder) };
            Holder::Helper(DiskHelper::start(project, &order).await?)
        } else {
            Holder::Own(Disk::make(&folder, node).await?)
        };
        let volume = Volume { holder, source, target, archive };
        volume.reset().await?;
        Ok(volume)
    }

    /// Replaces the data with the first content. The container must not run.
    pub(super) async fn reset(&self) -> Result<(), ClusterError> {
        match &self.holder {
            Holder::Own(disk) => put_first_content(disk, &self.archive).await,
            Holder::Helper(helper) => helper.ask(&Request::Reset).await.map(drop),
        }
    }
}

pub(super) async fn put_first_content(disk: &Disk, archive: &Path) -> Result<(), ClusterError> {
    let data = disk.data();
    if data.exists() {
        fs::remove_dir_all(&data).map_err(ClusterError::io(format!("clearing {}", data.display())))?;
    }
    let mount = data.parent().unwrap_or(&data);
    let name = data.file_name().unwrap_or_default().display();
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--same-permissions", "--numeric-owner", "--file"]).arg(archive);
    // The archive's top folder has the name that it has in the container. `S` leaves symbolic links as they are.
    run(tar.arg(format!("--transform=s,^[^/]*,{name},S")).arg("--directory").arg(mount), "").await?;
    // The first content must survive a power loss.
    disk.sync().await
}

/// The writable volumes and folders of a container, as the engine describes them.
pub(super) fn writable(container: &Value) -> impl Iterator<Item = &Value> {
    container["Mounts"].as_array().into_iter().flatten().filter(|mount| {
        let is_folder = || !Path::new(mount["Source"].as_str().unwrap_or_default()).is_file();
        mount["RW"] == true && (mount["Type"] == "volume" || mount["Type"] == "bind" && is_folder())
    })
}

/// Chooses the data folder of `container`, which is one of `all`. The error continues a sentence about its service.
pub(super) fn choose(container: &Value, all: &[Value], named: Option<&str>) -> Result<String, String> {
    let place = |mount: &Value| mount["Destination"].as_str().unwrap_or_default().to_owned();
    let mut places: Vec<String> = writable(container).map(place).collect();
    places.sort();
    let remedy = "name the folder with its data: --data-folder PATH";
    let target = match (named, places.as_slice()) {
        (Some(named), _) => named.to_owned(),
        (None, [only]) => only.clone(),
        (None, []) => return Err(format!("has no writable volume; {remedy}")),
        (None, several) => return Err(format!("has the writable volumes {}; {remedy}", several.join(", "))),
    };
    for mount in writable(container).filter(|mount| Path::new(&place(mount)).starts_with(&target)) {
        if Path::new(&place(mount)) != Path::new(&target) {
            return Err(format!("has the volume {} inside {target}; {remedy}", place(mount)));
        }
        let mounts_it = |other: &&Value| {
            let mut mounts = other["Mounts"].as_array().into_iter().flatten();
            !mount["Source"].is_null()
                && other["Id"] != container["Id"]
                && mounts.any(|its| its["Source"] == mount["Source"])
        };
        if let Some(other) = all.iter().find(mounts_it) {
            let other = Description::of(other);
            return Err(format!(
                "shares {target} with a container of `{}`, and a disk belongs to one container; give each its own \
                 volume, or {remedy}",
                other.service()
            ));
        }
    }
    Ok(target)
}

/// Removes the volumes of a container that was removed. Compose creates them again.
pub(super) async fn remove_named(project: &str, container: &Value) -> Result<(), ClusterError> {
    let label = format!("{}={project}", super::super::labels::COMPOSE_PROJECT);
    let own = docker(["volume", "ls", "--quiet", "--filter", &format!("label={label}")]).await?;
    for name in own.lines().filter(|name| writable(container).any(|mount| mount["Name"] == *name)) {
        docker(["volume", "rm", name]).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn data_folder_is_chosen_only_if_it_is_certain() {
        let mount = |name: &str, writable| json!({ "Type": "volume", "Source": name, "Destination": name, "RW": writable });
        let container =
            |id: &str, mounts: &[Value]| json!({ "Id": id, "Name": id, "Config": {}, "Mounts": mounts });
        let all = [
            container("one", &[mount("/data", true), mount("/config", false)]),
            container("two", &[mount("/x/a", true), mount("/x/b", true)]),
            container("reader", &[mount("/x/b", false)]),
        ];
        for (at, named, wanted) in [
            (0, None, Ok("/data")),
            (0, Some("/data/inner"), Ok("/data/inner")),
            (1, Some("/x/a"), Ok("/x/a")),
            (1, None, Err("volumes /x/a, /x/b; name")),
            (1, Some("/x"), Err("/x/a inside /x")),
            (1, Some("/x/b"), Err("shares /x/b with a container of `reader`")),
            (2, None, Err("no writable volume")),
        ] {
            match (choose(&all[at], &all, named), wanted) {
                (Err(error), Err(say)) => assert!(error.contains(say), "{error}"),
                (chosen, wanted) => assert_eq!(chosen.as_deref().ok(), wanted.ok(), "{at} {named:?}"),
            }
        }
    }
}
