//! Reads the status of a pod's object.

use super::super::waiting::{items, text};
use serde_json::Value;

/// The status of the container with this name.
pub(super) fn container_status<'a>(pod: &'a Value, name: &str) -> &'a Value {
    let lists = ["containerStatuses", "ephemeralContainerStatuses"];
    let mut all = lists.into_iter().flat_map(|list| items(&pod["status"][list]));
    all.find(|status| status["name"] == name).unwrap_or(&Value::Null)
}

/// The pod's id, unless it is deleted or being deleted.
pub(super) fn lasting_uid(pod: &Value) -> Option<&str> {
    pod["metadata"]["uid"].as_str().filter(|_| pod["metadata"]["deletionTimestamp"].is_null())
}

/// The id of a container that runs in a pod that is not being deleted.
pub(super) fn running_container<'a>(pod: &'a Value, name: &str) -> Option<&'a str> {
    let status = container_status(pod, name);
    let runs = status["state"]["running"].is_object() && pod["metadata"]["deletionTimestamp"].is_null();
    status["containerID"].as_str().filter(|_| runs)
}

/// The kubelet's reports on the last two runs of a container, as far as they have ended.
pub(super) fn ends<'a>(pod: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    let status = container_status(pod, name);
    [&status["lastState"]["terminated"], &status["state"]["terminated"]]
        .into_iter()
        .filter(|end| end.is_object())
}

pub(super) fn describe_end(end: &Value) -> String {
    format!("exit code {} ({})", end["exitCode"], text(&end["reason"]))
}
