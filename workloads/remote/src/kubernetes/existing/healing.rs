//! Removes the rules of an agent whose container was killed. They belong to the pod's network, and outlive the container.

use super::super::Kubectl;
use super::super::waiting::{check_can_start, items, text};
use super::ephemeral::{COMMAND, CONTAINER_LIMIT, Role};
use super::status::{container_status, lasting_uid};
use crate::agents::{Agent, RemoteError, Shell};
use cluster::ClusterError;
use serde_json::Value;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL: Duration = Duration::from_millis(500);

/// The image of a container of ours that could cut links and was killed, unless a later one has removed its rules.
pub(in super::super) fn unhealed(pod: &Value) -> Option<&str> {
    lasting_uid(pod).filter(|_| pod["status"]["phase"] == "Running")?;
    let ours = items(&pod["spec"]["ephemeralContainers"]).iter().filter(|container| {
        items(&container["command"]) == COMMAND
            && items(&container["securityContext"]["capabilities"]["add"]).contains(&"NET_ADMIN".into())
    });
    let ends = ours.filter_map(|container| {
        let end = container_status(pod, text(&container["name"]))["state"].get("terminated")?;
        (end["reason"] != "StartError").then_some((container, end))
    });
    let (container, end) = ends.max_by_key(|(_, end)| text(&end["finishedAt"]))?;
    container["image"].as_str().filter(|_| end["exitCode"] != 0)
}

/// Starts one more agent in the pod, which removes the rules of all that have ended.
pub(in super::super) async fn heal(kubectl: &Kubectl, pod: &str, image: &str) -> Result<(), ClusterError> {
    let place = format!("pod {pod}");
    let name = kubectl.add_container(pod, Role::Links.container(image, ""), false).await?;
    let deadline = Instant::now() + CONTAINER_LIMIT;
    let await_state = async |state: &str| loop {
        let object = kubectl.get(&["pod", pod]).await?;
        let status = container_status(&object, &name);
        check_can_start(&object, status)?;
        if status["state"][state].is_object() || status["state"]["terminated"].is_object() {
            return Ok::<(), ClusterError>(());
        }
        if Instant::now() > deadline {
            let cause = format!("its container {name} is not {state} after {} s", CONTAINER_LIMIT.as_secs());
            return Err(RemoteError::new(&place, cause, "check its node").into());
        }
        sleep(POLL).await;
    };
    await_state("running").await?;
    let agent = Agent::start(&Shell::new(&place, kubectl.exec_words(pod, &name)), "assay").await?;
    if let Some(failure) = agent.sweep(true).await?.into_iter().find_map(|rules| rules.failure) {
        return Err(RemoteError::new(&place, failure, "").into());
    }
    agent.end().await?;
    // Its exit code is the record that the pod is healed.
    await_state("terminated").await
}
