//! The ephemeral containers of a pod. Kubernetes never removes one from the pod's definition, but each ends after its agent.

use super::super::Kubectl;
use super::super::template::{FOR_LINKS, security_context};
use super::super::waiting::items;
use cluster::ClusterError;
use cluster::faults::{Family, Fault};
use serde_json::{Value, json};
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

pub(super) const COMMAND: [&str; 3] = ["assay", "agent", "--wait"];
/// Time limit for an ephemeral container to start. The node may have to pull its image.
pub(super) const CONTAINER_LIMIT: Duration = Duration::from_secs(120);

/// The job of an ephemeral container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// Carries the clients' connections.
    Tunnel,
    /// Also cuts links.
    Links,
    /// Pauses and kills the processes of the store's container.
    Processes,
}

impl Role {
    /// The containers that each pod needs for these faults: one for its network, and perhaps one for its processes.
    pub(super) fn for_faults(faults: &[Fault]) -> (Role, Option<Role>) {
        let has = |family| faults.iter().any(|fault| fault.family() == family);
        let network = if has(Family::Partition) { Role::Links } else { Role::Tunnel };
        (network, (has(Family::Kill) || has(Family::Pause)).then_some(Role::Processes))
    }

    pub(super) fn capabilities(self) -> &'static [&'static str] {
        match self {
            Role::Tunnel => &[],
            Role::Links => FOR_LINKS,
            Role::Processes => &["SYS_PTRACE"],
        }
    }

    /// The definition of the container, beside the store's container `store`.
    pub(super) fn container(self, image: &str, store: &str) -> Value {
        json!({
            "image": image,
            "command": COMMAND,
            "targetContainerName": (self == Role::Processes).then_some(store),
            "securityContext": security_context(self.capabilities()),
        })
    }
}

impl Kubectl {
    /// Adds an ephemeral container to a pod, and returns its name.
    pub(super) async fn add_container(
        &self,
        pod: &str,
        mut container: Value,
        is_dry: bool,
    ) -> Result<String, ClusterError> {
        let name = format!("assay-{:08x}", RandomState::new().hash_one(0) >> 32);
        container["name"] = name.as_str().into();
        // `kubectl debug` has no dry run, and only recent versions of `kubectl patch` know the subresource.
        let object = self.get(&["pod", pod]).await?;
        let (metadata, mut spec) = (&object["metadata"], object["spec"].clone());
        spec["ephemeralContainers"] = [items(&spec["ephemeralContainers"]), &[container]].concat().into();
        // Without a resource version, a change of the pod's status is no conflict.
        let kept = json!({ "name": pod, "namespace": metadata["namespace"], "uid": metadata["uid"] });
        let changed: Value = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": kept, "spec": spec });
        let path = self.pod_path(pod, "ephemeralcontainers", is_dry);
        self.run(&["replace", &path, "--filename=-"], &changed.to_string()).await.map(|_| name)
    }
}
