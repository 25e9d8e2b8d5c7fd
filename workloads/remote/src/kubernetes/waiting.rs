//! Waits for pods to start, and tells why they do not.

use super::Kubectl;
use super::kubectl::explain;
use cluster::{ClusterError, Tool};
use serde_json::Value;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time between two looks at the pods.
const POLL: Duration = Duration::from_millis(500);
/// The kubelet's reasons for a container that waits for an image which it cannot get.
const NO_IMAGE: [&str; 4] = ["ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"];
/// Its reasons for a container whose definition it cannot follow.
const MISCONFIGURED: [&str; 2] = ["CreateContainerConfigError", "RunContainerError"];

/// The elements of a JSON array; none for another value.
pub(super) fn items(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

/// A JSON string; empty for another value.
pub(super) fn text(string: &Value) -> &str {
    string.as_str().unwrap_or_default()
}

impl Kubectl {
    /// Waits until all containers of `count` pods with these labels have started, and returns the pods that match, sorted by
    /// name. A container may have ended again.
    ///
    /// # Errors
    /// At once for an image that cannot be pulled, and for pods that a controller may not create. After `limit`, with the
    /// reason of the scheduler or the kubelet.
    pub(crate) async fn await_pods(
        &self,
        selector: &str,
        count: usize,
        limit: Duration,
    ) -> Result<Vec<Value>, ClusterError> {
        let deadline = Instant::now() + limit;
        let command = format!("kubectl get pods --selector={selector}");
        loop {
            let mut pods = self.list("pods", selector).await?;
            for pod in &pods {
                items(&pod["status"]["initContainerStatuses"])
                    .iter()
                    .chain(items(&pod["status"]["containerStatuses"]))
                    .try_for_each(|status| check_can_start(pod, status))?;
            }
            if pods.iter().filter(|pod| has_started(pod)).count() >= count {
                pods.sort_by_key(|pod| text(&pod["metadata"]["name"]).to_owned());
                return Ok(pods);
            }
            let refusal = if pods.len() < count { self.refusal().await } else { None };
            if let Some(error) = refusal.map(|refusal| explain(command.clone(), &refusal))
                && (error.is_usage() || Instant::now() >= deadline)
            {
                return Err(error);
            }
            if Instant::now() >= deadline {
                let why = match pods.iter().find(|pod| !has_started(pod)) {
                    Some(pod) => why_waiting(pod),
                    None => format!("only {} of {count} pods exist", pods.len()),
                };
                let message = format!("after {} s, {why}", limit.as_secs());
                return Err(ClusterError::Tool(Tool { command, message }));
            }
            sleep(POLL).await;
        }
    }

    /// The API server's latest reason for refusing a controller's pod, if the user may read events.
    async fn refusal(&self) -> Option<String> {
        let events = self.get(&["events", "--field-selector=reason=FailedCreate"]).await.ok()?;
        items(&events["items"]).last().map(|event| text(&event["message"]).to_owned())
    }
}

fn has_started(pod: &Value) -> bool {
    let statuses = items(&pod["status"]["containerStatuses"]);
    let has_run = |status: &Value| status["state"]["waiting"].is_null() || status["restartCount"] != 0;
    !statuses.is_empty() && statuses.iter().all(has_run)
}

/// Fails if the container with this status will not start without the user's help.
pub(super) fn check_can_start(pod: &Value, status: &Value) -> Result<(), ClusterError> {
    let waiting = &status["state"]["waiting"];
    let name = text(&pod["metadata"]["name"]);
    let reason = text(&waiting["reason"]);
    let remedy = if NO_IMAGE.contains(&reason) {
        "check the image's name, and push it to a registry that the nodes can reach, or load it into them"
    } else if MISCONFIGURED.contains(&reason) {
        "`kubectl describe pod` shows more"
    } else {
        return Ok(());
    };
    let (image, message) = (text(&status["image"]), text(&waiting["message"]));
    Err(ClusterError::Spec(format!(
        "pod {name} cannot start the image {image}: {reason}: {message}; {remedy}"
    )))
}

/// A clause that says why a pod does not run.
pub(super) fn why_waiting(pod: &Value) -> String {
    let (name, status) = (text(&pod["metadata"]["name"]), &pod["status"]);
    let is_unscheduled =
        |condition: &&Value| condition["type"] == "PodScheduled" && condition["status"] == "False";
    if let Some(condition) = items(&status["conditions"]).iter().find(is_unscheduled) {
        let message = text(&condition["message"]).trim_end_matches('.');
        return format!("pod {name} is pending: {message}; add nodes or volumes, or ask for fewer pods");
    }
    let mut states = items(&status["containerStatuses"]).iter().map(|status| &status["state"]["waiting"]);
    let reason = states.find_map(|waiting| waiting["reason"].as_str()).unwrap_or(text(&status["phase"]));
    format!("pod {name} does not run ({reason}); `kubectl describe pod` shows its events")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    async fn wait_for(status: Value, limit: Duration) -> Result<Vec<Value>, ClusterError> {
        let list = json!({ "items": [{ "metadata": { "name": "a" }, "status": status }] });
        Kubectl::fake(&format!("echo '{list}'")).await_pods("app=a", 1, limit).await
    }

    #[tokio::test]
    async fn missing_image_fails_at_once() {
        let status = json!({ "image": "x:1", "state": { "waiting": { "reason": "ErrImageNeverPull" } } });
        let error = wait_for(json!({ "containerStatuses": [status] }), Duration::from_secs(3600)).await;
        assert!(error.unwrap_err().to_string().contains("pod a cannot start the image x:1"));
    }

    #[tokio::test]
    async fn pending_pod_fails_with_the_schedulers_reason() {
        let condition =
            json!({ "type": "PodScheduled", "status": "False", "message": "0/3 nodes are free." });
        let error = wait_for(json!({ "conditions": [condition] }), Duration::ZERO).await;
        assert!(error.unwrap_err().to_string().contains("pod a is pending: 0/3 nodes are free;"));
    }

    #[tokio::test]
    async fn running_pod_is_returned() {
        let status = json!({ "containerStatuses": [{ "state": { "running": {} } }] });
        assert_eq!(wait_for(status, Duration::ZERO).await.unwrap().len(), 1);
    }
}
