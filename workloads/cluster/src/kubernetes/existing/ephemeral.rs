//! The ephemeral containers of a pod. Kubernetes never removes one from the pod's definition, but each ends after its agent.

use super::{super::waiting::items, StatefulSet};
use crate::{
    ClusterError,
    faults::{Family, Fault},
};
use serde_json::{Value, json};
use std::hash::{BuildHasher, RandomState};

/// The user of a container without capabilities.
const NOBODY: u32 = 65534;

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
            // The legacy variant of iptables opens a raw socket.
            Role::Links => &["NET_ADMIN", "NET_RAW"],
            Role::Processes => &["SYS_PTRACE"],
        }
    }
}

impl StatefulSet {
    /// Adds an ephemeral container to a pod, and returns its name. After a dry run, the API server keeps nothing.
    pub(super) async fn add_container(
        &self,
        pod: &str,
        role: Role,
        is_dry: bool,
    ) -> Result<String, ClusterError> {
        let name = format!("assay-{:08x}", RandomState::new().hash_one(0) >> 32);
        let has_root = !role.capabilities().is_empty();
        let container = json!({
            "name": name,
            "image": self.image,
            "command": ["assay", "agent", "--wait"],
            "targetContainerName": (role == Role::Processes).then_some(&self.container),
            "securityContext": {
                "runAsUser": if has_root { 0 } else { NOBODY },
                "runAsNonRoot": !has_root,
                "allowPrivilegeEscalation": false,
                "capabilities": { "drop": ["ALL"], "add": role.capabilities() },
                "seccompProfile": { "type": "RuntimeDefault" },
            },
        });
        // `kubectl debug` has no dry run, and only recent versions of `kubectl patch` know the subresource.
        let object = self.kubectl.get(&["pod", pod]).await?;
        let (metadata, mut spec) = (&object["metadata"], object["spec"].clone());
        spec["ephemeralContainers"] = [items(&spec["ephemeralContainers"]), &[container]].concat().into();
        // Without a resource version, a change of the pod's status is no conflict.
        let kept = json!({ "name": pod, "namespace": metadata["namespace"], "uid": metadata["uid"] });
        let changed: Value = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": kept, "spec": spec });
        let path = format!(
            "--raw=/api/v1/namespaces/{}/pods/{pod}/ephemeralcontainers{}",
            metadata["namespace"].as_str().unwrap_or_default(),
            if is_dry { "?dryRun=All" } else { "" }
        );
        self.kubectl.run(&["replace", &path, "--filename=-"], &changed.to_string()).await.map(|_| name)
    }
}
