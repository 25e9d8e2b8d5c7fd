//! The server of a node, in its own container that shares its machine's network and disk.

use super::container::{Container, Origin};
use super::engine::{Engine, EngineError};
use super::frames::Frames;
use super::images::Image;
use super::labels::PROJECT;
use super::machine::Machine;
use async_trait::async_trait;
use cluster::testbed::Launcher;
use cluster::version_in;
use cluster::{ClusterError, System};
use http_body_util::BodyExt;
use serde_json::json;
use std::collections::BTreeMap;

/// The user and the group of a server. Its image may have no `/etc/passwd`.
const NOBODY: &str = "65534:65534";

/// Creates the container of a server from its command.
#[derive(Debug)]
struct OnMachine {
    engine: Engine,
    name: String,
    /// Id of the machine's container.
    machine: String,
    labels: BTreeMap<String, String>,
    image: Image,
    /// Arguments with which the container was created, if it exists.
    arguments: Option<Vec<String>>,
}

/// The server on a machine. Its container is created at the first start.
pub(super) fn on_machine(
    engine: &Engine,
    machine: &Machine,
    labels: BTreeMap<String, String>,
    system: &System,
) -> Container {
    let name = format!("{}-server", machine.name);
    let (machine, image) = (machine.id.clone(), Image::of(system));
    let origin =
        OnMachine { engine: engine.clone(), name: name.clone(), machine, labels, image, arguments: None };
    Container::new(engine.clone(), name, origin)
}

#[async_trait]
impl Origin for OnMachine {
    async fn provide(&mut self, launch: Launcher<'_>) -> Result<String, ClusterError> {
        let command = launch()?.command;
        let arguments: Vec<String> =
            command.get_args().map(|word| word.to_string_lossy().into_owned()).collect();
        // A container keeps the arguments with which it was created, but a member that joins again needs different ones.
        if self.arguments.as_ref() != Some(&arguments) {
            self.remove().await?;
            let container = json!({
                "Image": self.image.name,
                "Entrypoint": [self.image.program],
                "Cmd": arguments,
                "User": NOBODY,
                "Labels": self.labels,
                "HostConfig": {
                    "NetworkMode": format!("container:{}", self.machine),
                    "VolumesFrom": [self.machine],
                    "CapDrop": ["ALL"],
                    "RestartPolicy": {"Name": "no"},
                    // This log driver supports reading logs back, whatever the daemon's default is.
                    "LogConfig": {"Type": "json-file", "Config": {"max-size": "64m", "max-file": "2"}},
                },
            });
            self.image.create(&self.engine, &self.name, &container).await?;
            self.arguments = Some(arguments);
        }
        Ok(format!("{command:?}"))
    }

    async fn remove(&mut self) -> Result<bool, ClusterError> {
        if self.arguments.take().is_some() {
            self.engine.remove(&self.name).await.map_err(|e| e.during(format!("removing {}", self.name)))?;
        }
        Ok(true)
    }
}

/// Removes the servers that an earlier, aborted run left in a project.
pub(super) async fn remove_leftovers(engine: &Engine, project: &str) -> Result<(), ClusterError> {
    let doing = || format!("removing what an earlier run left in project {project}");
    for container in engine.list(&[format!("{PROJECT}={project}")]).await.map_err(|e| e.during(doing()))? {
        tracing::info!(container, "removing a server of an earlier run");
        engine.remove(&container).await.map_err(|e| e.during(doing()))?;
    }
    Ok(())
}

/// The version that a system's program reports.
pub(super) async fn version(
    engine: &Engine,
    labels: &BTreeMap<String, String>,
    system: &System,
) -> Result<String, ClusterError> {
    let image = Image::of(system);
    let doing = || format!("asking {} for its version", image.name);
    let container = json!({
        "Image": image.name,
        "Entrypoint": [image.program],
        "Cmd": ["--version"],
        "Labels": labels,
        "HostConfig": {
            "NetworkMode": "none", "CapDrop": ["ALL"], "LogConfig": {"Type": "json-file", "Config": {}}
        },
    });
    let project = labels.get(PROJECT).map_or("assay", String::as_str);
    let id = image.create(engine, &format!("{project}-version"), &container).await?;
    let asking = async {
        engine.start(&id).await?;
        engine.wait(&id).await?;
        let said = engine.logs(&id, 0.0, false).await?.collect().await;
        Ok(said.map(|said| said.to_bytes()).unwrap_or_default())
    };
    let said = asking.await;
    engine.remove(&id).await.map_err(|e| e.during(doing()))?;
    let said = Frames::default().take(&said.map_err(|e: EngineError| e.during(doing()))?);
    let text = String::from_utf8_lossy(&said);
    version_in(&text)
        .ok_or_else(|| image.fault(format!("--version says {:?} instead of a version", text.trim())))
}
