//! The logs and the health of a project's containers, at the end of a run or after a failed start.

use super::super::engine::Engine;
use super::super::labels::COMPOSE_PROJECT;
use super::description::Description;
use cluster::ClusterError;
use serde_json::Value;
use std::fs::File;
use std::path::Path;
use tokio::process::Command;

/// The engine's description of each container of a project, the oldest first.
pub(super) async fn describe_all(engine: &Engine, project: &str) -> Result<Vec<Value>, ClusterError> {
    let doing = || format!("listing the containers of {project}");
    let mut all = Vec::new();
    for id in engine.list(&[format!("{COMPOSE_PROJECT}={project}")]).await.map_err(|e| e.during(doing()))? {
        all.push(engine.describe(&id).await.map_err(|e| e.during(doing()))?);
    }
    // The engine lists the newest first.
    all.reverse();
    Ok(all)
}

/// Describes the containers that failed, were restarted or are unhealthy, with the end of their logs.
pub(super) async fn troubles(containers: &[Value]) -> Vec<String> {
    let mut troubles = Vec::new();
    for container in containers {
        if let Some(trouble) = trouble(container) {
            let container = Description::of(container);
            let (service, log) = (container.service(), log_end(&container.name).await);
            troubles.push(format!("the service `{service}` {trouble}; its log ends: {log}"));
        }
    }
    troubles
}

/// Describes a container that does not run well. A job that ended with status 0 is fine.
fn trouble(container: &Value) -> Option<String> {
    let (state, restarts) = (&container["State"], &container["RestartCount"]);
    if restarts.as_u64() > Some(0) {
        Some(format!("was restarted by docker (restarts: {restarts})"))
    } else if state["Status"] != "running" {
        (state["ExitCode"] != 0).then(|| format!("ended with status {}", state["ExitCode"]))
    } else {
        (state["Health"]["Status"] == "unhealthy").then(|| "is unhealthy".to_owned())
    }
}

/// The last lines of a container's log, in one line.
async fn log_end(container: &str) -> String {
    const LINES: &str = "3";
    let output =
        Command::new("docker").args(["logs", "--tail", LINES, container]).kill_on_drop(true).output().await;
    let Ok(output) = output else { return String::new() };
    let text = [output.stdout, output.stderr].concat();
    String::from_utf8_lossy(&text).trim().replace('\n', " / ")
}

pub(super) async fn save_log(container: &str, path: &Path) -> Result<(), ClusterError> {
    let failed = || ClusterError::io(format!("writing {}", path.display()));
    let log = File::options().create(true).append(true).open(path).map_err(failed())?;
    let errors = log.try_clone().map_err(failed())?;
    let mut command = Command::new("docker");
    command.args(["logs", container]).stdout(log).stderr(errors).kill_on_drop(true);
    command.status().await.map(drop).map_err(failed())
}
