//! The definition of a pod of the run's own, with no more rights than the run needs.

use super::lease::IDLE;
use cluster::faults::{Family, Fault, FaultSet};
use cluster::testbed::Need;
use serde_json::{Value, json};

/// The container of the server, and that of the agent which cuts links.
pub(super) const NODE: &str = "node";
pub(super) const NETWORK: &str = "network";
/// Name of the workers' Job, and of its container.
pub(super) const WORKER: &str = "worker";
const NOBODY: u32 = 65534;
/// The legacy variant of iptables opens a raw socket.
pub(super) const FOR_LINKS: &[&str] = &["NET_ADMIN", "NET_RAW"];
/// To start, signal and remove another user's server. Pod Security's level `baseline` allows them.
const FOR_USERS: &[&str] = &["SETUID", "SETGID", "CHOWN", "FOWNER", "DAC_OVERRIDE", "KILL"];
/// The volume, which holds the agent's folder and the copies of programs.
const FOLDER: &str = "/assay";
/// Room for the data of a run, and for the programs.
const VOLUME_SIZE: &str = "8Gi";

/// What a pod may do. The default is nothing, at Pod Security's level `restricted`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rights {
    pub cuts_links: bool,
    /// Whether the server must run as a certain user, which only root can become.
    pub changes_user: bool,
    /// The needs of their scripts are unknown.
    pub has_custom_faults: bool,
}

impl Rights {
    pub fn for_faults(faults: &FaultSet) -> Rights {
        let is_of_links =
            |need| matches!(need, Need::Links | Need::ClientLinks | Need::Payload | Need::Packets);
        Rights {
            cuts_links: faults.iter().flat_map(Fault::needs).any(is_of_links),
            changes_user: false,
            has_custom_faults: faults.families().contains(&Family::Custom),
        }
    }
}

/// The security context of a container with only these capabilities. Kubernetes gives them to no other user than root.
pub(super) fn security_context(capabilities: &[&str]) -> Value {
    let is_root = !capabilities.is_empty();
    let user = if is_root { 0 } else { NOBODY };
    json!({
        "runAsUser": user,
        "runAsGroup": user,
        "runAsNonRoot": !is_root,
        "allowPrivilegeEscalation": false,
        "capabilities": { "drop": ["ALL"], "add": is_root.then_some(capabilities) },
        "seccompProfile": { "type": "RuntimeDefault" },
    })
}

#[derive(Debug)]
pub(super) struct Template {
    pub(super) image: String,
    /// `None` for a volume on the node's own disk.
    pub(super) storage_class: Option<String>,
    pub(super) rights: Rights,
}

impl Template {
    fn containers(&self) -> Vec<Value> {
        let variables =
            ["TMPDIR", "XDG_CACHE_HOME", "HOME"].map(|name| json!({ "name": name, "value": FOLDER }));
        let container = |name: &str, security: Value| {
            json!({
                "name": name,
                "image": self.image,
                "command": ["sh", "-c", IDLE],
                "env": variables,
                "volumeMounts": [{ "name": "data", "mountPath": FOLDER }],
                "securityContext": security,
            })
        };
        let of_node = if self.rights.has_custom_faults {
            // Root needs SYS_PTRACE to see the open files of another user's server.
            json!({ "runAsUser": 0, "capabilities": { "add": ["NET_ADMIN", "SYS_PTRACE"] } })
        } else if self.rights.changes_user {
            security_context(FOR_USERS)
        } else {
            security_context(&[])
        };
        let network = self.rights.cuts_links.then(|| container(NETWORK, security_context(FOR_LINKS)));
        [container(NODE, of_node)].into_iter().chain(network).collect()
    }

    pub(super) fn pod(&self, number: usize) -> Value {
        let labels = json!({ "app.kubernetes.io/name": "node", "app.kubernetes.io/managed-by": "assay" });
        let mut volume = json!({ "name": "data" });
        match &self.storage_class {
            None => volume["emptyDir"] = json!({}),
            Some(class) => {
                let resources = json!({ "requests": { "storage": VOLUME_SIZE } });
                let claim = json!({ "storageClassName": class, "accessModes": ["ReadWriteOnce"], "resources": resources });
                volume["ephemeral"] = json!({ "volumeClaimTemplate": { "spec": claim } });
            }
        }

        json!({
            "apiVersion": "v1",
            "kind": "Pod",
            // Two digits keep the names in the order of the nodes.
            "metadata": { "name": format!("node-{number:02}"), "labels": labels },
            "spec": {
                "restartPolicy": "Never",
                "terminationGracePeriodSeconds": 2,
                "automountServiceAccountToken": false,
                "enableServiceLinks": false,
                "topologySpreadConstraints": [{
                    "maxSkew": 1,
                    "topologyKey": "kubernetes.io/hostname",
                    "whenUnsatisfiable": "ScheduleAnyway",
                    "labelSelector": { "matchLabels": labels },
                }],
                "volumes": [volume],
                // Servers and the agent's probes may listen on low ports. Every level of Pod Security allows this setting.
                "securityContext": {
                    "fsGroup": NOBODY,
                    "sysctls": [{ "name": "net.ipv4.ip_unprivileged_port_start", "value": "0" }],
                },
                "containers": self.containers(),
            },
        })
    }
}
