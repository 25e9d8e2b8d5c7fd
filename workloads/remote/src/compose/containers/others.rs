//! The logs and the health of a project's containers, at the end of a run or after a failed start.

use super::super::engine::Engine;
use super::super::labels::COMPOSE_PROJECT;
use super::description::Description;
use chrono::DateTime;
use cluster::ClusterError;
use serde_json::Value;
use std::fs::File;
use std::path::Path;
use std::time::Duration;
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

/// Describes the containers that failed, were restarted or are unhealthy, with the end of their logs. Only the time `since`
/// (after 1970) counts.
pub(super) async fn troubles(containers: &[Value], since: Duration) -> Vec<String> {
    let mut troubles = Vec::new();
    for container in containers.iter().filter(|container| !has_ended_before(container, since)) {
        if let Some(trouble) = trouble(container) {
            let container = Description::of(container);
            let (service, log) = (container.service(), log_end(&container.name, since).await);
            troubles.push(format!("the service `{service}` {trouble}; its log ends: {log}"));
        }
    }
    troubles
}

/// Whether an earlier run has ended the container, and this one has not tried to start it.
fn has_ended_before(container: &Value, since: Duration) -> bool {
    let state = &container["State"];
    let end = state["FinishedAt"].as_str().and_then(|time| DateTime::parse_from_rfc3339(time).ok());
    state["Status"] == "exited"
        && state["Error"] == ""
        && end.is_some_and(|end| i128::from(end.timestamp_micros()) < since.as_micros().cast_signed())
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

fn logs(since: Duration) -> Command {
    let mut command = Command::new("docker");
    command.args(["logs", &format!("--since={:.6}", since.as_secs_f64())]).kill_on_drop(true);
    command
}

/// The last lines of a container's log, in one line.
async fn log_end(container: &str, since: Duration) -> String {
    let output = logs(since).args(["--tail=3", container]).output().await;
    let Ok(output) = output else { return String::new() };
    let text = [output.stdout, output.stderr].concat();
    String::from_utf8_lossy(&text).trim().replace('\n', " / ")
}

pub(super) async fn save_log(container: &str, since: Duration, path: &Path) -> Result<(), ClusterError> {
    let failed = || ClusterError::io(format!("writing {}", path.display()));
    let log = File::options().create(true).append(true).open(path).map_err(failed())?;
    let errors = log.try_clone().map_err(failed())?;
    logs(since).arg(container).stdout(log).stderr(errors).status().await.map_err(failed())?;
    secrets::seal(path);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn end_in_an_earlier_run_is_no_trouble() {
        let container = |error: &str| json!({ "State": { "Status": "exited", "Error": error, "FinishedAt": "1970-01-01T00:00:10.5Z" } });
        let at = Duration::from_secs;
        assert!(has_ended_before(&container(""), at(11)));
        assert!(!has_ended_before(&container(""), at(10)));
        assert!(!has_ended_before(&container("no such file"), at(11)));
    }
}
