//! Returns the containers of a project to their state before the first start, so that a later run can start them again.
//!
//! A value that survives in them would look like an anomaly there. So all containers and volumes are removed unless each of them is
//! known to be as new, and compose creates them again. Containers refer to each other's ids, so none is replaced alone.

use super::super::daemon;
use super::super::engine::{Engine, EngineError};
use super::super::host::{Project, removal};
use super::super::labels::PROJECT;
use super::description::Description;
use super::{others, volume};
use cluster::ClusterError;
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::{fs, io};

/// The places of the program for `init: true`. Source: moby, daemon/oci_linux.go.
const INIT: [&str; 2] = ["/sbin/docker-init", "/usr/sbin/docker-init"];
/// The files that fuse-overlayfs puts into each folder that it creates.
const NEW_FOLDER_MARKS: [&str; 2] = [".wh..wh..opq", ".wh..opq"];

/// Ends a run's use of a project. `first` describes its containers right after their creation.
pub(super) async fn stop(engine: &Engine, project: &Project, first: &[Value]) -> Result<(), ClusterError> {
    let all = others::describe_all(engine, project.name()).await?;
    let are_same = all.len() == first.len() && all.iter().zip(first).all(is_same);
    // The layers and volumes are folders of the daemon. Podman would not fill an emptied volume again.
    if !are_same || !daemon::can_enter() || !engine.is_docker().await.unwrap_or(false) {
        return project.remove_containers().await;
    }
    try_join_all(all.iter().map(|container| kill(engine, container))).await?;
    keep_only_if(restore(engine, project, first).await, project).await
}

/// Gives the volumes of a stopped project their first content. Many stopped projects get no further run, so [`stop`] leaves that out.
pub(super) async fn resume(engine: &Engine, project: &Project) -> Result<(), ClusterError> {
    let all = others::describe_all(engine, project.name()).await?;
    let filled = async {
        for container in &all {
            fill_volumes(engine, project, container).await?;
        }
        Ok(true)
    };
    keep_only_if(filled.await, project).await
}

async fn keep_only_if(is_as_new: Result<bool, EngineError>, project: &Project) -> Result<(), ClusterError> {
    tracing::debug!(project = project.name(), ?is_as_new, "resetting containers");
    if let Ok(true) = is_as_new { Ok(()) } else { project.remove_containers().await }
}

async fn kill(engine: &Engine, container: &Value) -> Result<(), ClusterError> {
    let name = Description::of(container).name;
    // An error means that it does not run. The wait shows any other cause.
    let _ = engine.kill(&name, "KILL").await;
    engine.wait(&name).await.map_err(|error| error.during(format!("ending {name}")))
}

/// Faults replace containers, and change their memory limits for good.
fn is_same((now, first): (&Value, &Value)) -> bool {
    now["Id"] == first["Id"] && now["HostConfig"]["Memory"] == first["HostConfig"]["Memory"]
}

/// Turns the restart policies on again, and empties the volumes. Returns `false` if that is not possible.
async fn restore(engine: &Engine, project: &Project, first: &[Value]) -> Result<bool, EngineError> {
    if !first.iter().all(|container| has_plain_volumes(container) && has_clean_layer(container)) {
        return Ok(false);
    }
    let volumes: BTreeSet<&str> =
        first.iter().flat_map(volume::writable).filter_map(|mount| mount["Name"].as_str()).collect();
    for name in volumes {
        if !folder_of(project, &engine.volume(name).await?).is_some_and(|folder| empty(folder).is_ok()) {
            return Ok(false);
        }
    }
    for container in first.iter().filter(|container| Description::of(container).has_restart_policy) {
        let policy = &container["HostConfig"]["RestartPolicy"];
        engine.set_restart_policy(&Description::of(container).name, policy).await?;
    }
    Ok(true)
}

/// Whether each volume of a container begins with the content that its image has at that place.
fn has_plain_volumes(container: &Value) -> bool {
    let settings = &container["HostConfig"];
    let mounts = format!("{}{}", settings["Binds"], settings["Mounts"]).to_lowercase();
    settings["VolumesFrom"].as_array().is_none_or(Vec::is_empty)
        && !mounts.contains("nocopy")
        && !mounts.contains("subpath")
}

/// The place of a volume, if it is a plain folder that belongs to the project.
fn folder_of<'a>(project: &Project, volume: &'a Value) -> Option<&'a Path> {
    let name = volume["Name"].as_str()?;
    let is_own = name.starts_with(project.name()) || removal::is_anonymous(name);
    let is_plain =
        volume["Driver"] == "local" && volume["Options"].as_object().is_none_or(|all| all.is_empty());
    (is_own && is_plain).then_some(Path::new(volume["Mountpoint"].as_str()?))
}

/// Also resets the owner and the mode, which entry points change. Source of the mode: moby, volume/local/local.go.
fn empty(folder: &Path) -> io::Result<()> {
    fs::remove_dir_all(folder)?;
    fs::create_dir(folder)?;
    fs::set_permissions(folder, PermissionsExt::from_mode(0o755))
}

/// Docker copies the image's content into an empty volume only when it creates a container. So this creates one, and never starts it.
/// Source: moby, daemon/create_unix.go, `populateVolumes`.
async fn fill_volumes(engine: &Engine, project: &Project, container: &Value) -> Result<(), EngineError> {
    let all = container["Mounts"].as_array().into_iter().flatten();
    let mounts: Vec<Value> = all
        .filter(|mount| mount["Type"] == "volume")
        .map(|mount| json!({ "Type": "volume", "Source": mount["Name"], "Target": mount["Destination"], "ReadOnly": mount["RW"] == false }))
        .collect();
    if mounts.is_empty() {
        return Ok(());
    }
    let settings = json!({
        "Image": container["Image"],
        "Cmd": ["none"],
        "Labels": { PROJECT: project.name() },
        "HostConfig": { "Mounts": mounts, "NetworkMode": "none" },
    });
    let id = engine.create(&format!("{}.filler", project.name()), &settings).await?;
    engine.remove_with_volumes(&id).await
}

/// Whether a container has written only to its mounts. `docker diff` would compare all files of the image, which takes longer than
/// creating a container. Only the overlay drivers name the folder of the writable layer.
fn has_clean_layer(container: &Value) -> bool {
    fn is_clean(container: &Value, folder: &Path, inside: &Path) -> io::Result<bool> {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            if NEW_FOLDER_MARKS.iter().any(|mark| entry.file_name() == *mark) {
                continue;
            }
            let path = inside.join(entry.file_name());
            if !is_mount_point(container, &path)
                || entry.file_type()?.is_dir() && !is_clean(container, &entry.path(), &path)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }
    let layer = container["GraphDriver"]["Data"]["UpperDir"].as_str();
    layer.is_some_and(|layer| is_clean(container, Path::new(layer), Path::new("/")).unwrap_or(false))
}

/// Whether docker itself creates a path in the container's writable layer, or one below it.
fn is_mount_point(container: &Value, path: &Path) -> bool {
    let mounts = container["Mounts"].as_array().into_iter().flatten().map(|mount| &mount["Destination"]);
    let in_memory = container["HostConfig"]["Tmpfs"].as_object().into_iter().flatten();
    let places = mounts.chain([&container["Config"]["WorkingDir"]]).filter_map(Value::as_str);
    let mut places = places.chain(in_memory.map(|(place, _)| place.as_str())).chain(INIT);
    places.any(|place| Path::new(place).starts_with(path))
}

#[cfg(test)]
mod tests {
    use super::super::super::host::Compose;
    use super::*;

    #[test]
    fn only_mount_points_leave_a_layer_clean() {
        let is_clean_with = |path: &str| {
            let layer = tempfile::tempdir().unwrap();
            fs::create_dir_all(layer.path().join(path)).unwrap();
            has_clean_layer(&json!({
                "Mounts": [{ "Destination": "/var/lib/db" }],
                "HostConfig": { "Tmpfs": { "/scratch": "" } },
                "Config": { "WorkingDir": "/work" },
                "GraphDriver": { "Data": { "UpperDir": layer.path() } },
            }))
        };
        for path in ["var/lib/db", "scratch", "work/.wh..opq"] {
            assert!(is_clean_with(path), "{path}");
        }
        for path in ["var/lib/db.lock", "var/log", "work/state", "work/.wh.removed", "tmp"] {
            assert!(!is_clean_with(path), "{path}");
        }
        assert!(!has_clean_layer(&json!({ "GraphDriver": { "Data": null } })));
    }

    #[test]
    fn only_plain_volumes_of_the_project_are_emptied() {
        let project = Project::new(Compose::Plugin);
        let own = format!("{}_data", project.name());
        for (name, driver, options, is_emptied) in [
            (&*own, "local", Value::Null, true),
            (&"a".repeat(64), "local", json!({}), true),
            ("shop_data", "local", Value::Null, false),
            (&own, "local", json!({ "device": "/home" }), false),
            (&own, "nfs", Value::Null, false),
        ] {
            let volume = json!({ "Name": name, "Driver": driver, "Options": options, "Mountpoint": "/v" });
            assert_eq!(folder_of(&project, &volume).is_some(), is_emptied, "{volume}");
        }
    }

    #[test]
    fn volumes_with_another_first_content_are_not_plain() {
        assert!(has_plain_volumes(&json!({ "HostConfig": { "Binds": ["v:/data:rw"], "VolumesFrom": [] } })));
        for settings in [
            json!({ "Binds": ["v:/data:nocopy"] }),
            json!({ "Mounts": [{ "VolumeOptions": { "Subpath": "one" } }] }),
            json!({ "VolumesFrom": ["db:rw"] }),
        ] {
            assert!(!has_plain_volumes(&json!({ "HostConfig": settings })), "{settings}");
        }
    }
}
