//! Pods of the run's own as hosts. A pod only idles, and its agent starts the server: so signals reach the server, and it
//! restarts at once. The pods serve all runs of one command.

use super::{Kubectl, Namespace, waiting::text};
use crate::{
    ClusterError,
    remote::{Agent, Powers, Seat, Shell, Site},
};
use async_trait::async_trait;
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::Mutex;

const CONTAINER: &str = "node";
/// The volume, which holds the agent's folder and the copies of programs.
const FOLDER: &str = "/assay";
/// Room for the data of a run, and for the programs.
const VOLUME_SIZE: &str = "8Gi";
/// As process 1, the shell also reaps orphans.
const IDLE: &str = "trap exit TERM; while :; do sleep 3600 & wait; done";
/// Time limit for scheduling pods and pulling their image.
const START_LIMIT: Duration = Duration::from_secs(120);

/// The namespace is removed when this is dropped.
#[derive(Debug)]
pub struct Pods {
    namespace: Namespace,
    template: Template,
    seats: Mutex<Vec<Seat>>,
    powers: Powers,
}

#[derive(Debug)]
struct Template {
    image: String,
    /// `None` for a volume on the node's own disk.
    storage_class: Option<String>,
    may_cut_links: bool,
}

impl Pods {
    /// Creates a namespace with a first pod, and finds out what an agent can do in it.
    ///
    /// # Errors
    /// If the cluster refuses them, or the agent does not run in the image.
    pub async fn survey(
        kubectl: &Kubectl,
        image: &str,
        storage_class: Option<String>,
    ) -> Result<Pods, ClusterError> {
        let (namespace, template) = (
            Namespace::new(kubectl).await?,
            Template { image: image.to_owned(), storage_class, may_cut_links: true },
        );
        let mut pods = Pods { namespace, template, seats: Mutex::default(), powers: Powers::default() };
        let (seats, refusal) = match pods.reserve(1).await {
            Err(refusal) if refusal.to_string().contains("violates PodSecurity") => {
                pods.template.may_cut_links = false;
                (pods.reserve(1).await?, Some(refusal.to_string()))
            }
            seats => (seats?, None),
        };
        let agent = Agent::start(&seats[0].shell, &seats[0].program).await?;
        agent.end().await?;
        let no_links =
            refusal.or(agent.powers().no_links.as_ref().map(|lack| format!("in the image {image}, {lack}")));
        let no_disks = Some("a disk would need a privileged pod; use --cluster ssh or netns".to_owned());
        pods.powers = Powers { no_links, no_slow_disks: no_disks.clone(), no_disks, ..Powers::default() };
        Ok(pods)
    }

    pub fn namespace(&self) -> &str {
        self.namespace.name()
    }

    async fn seat(&self, pod: &Value) -> Result<Seat, ClusterError> {
        let name = text(&pod["metadata"]["name"]);
        let shell = Shell::new(&format!("pod {name}"), self.namespace.exec_words(name, CONTAINER));
        let status = &pod["status"];
        let ended = &status["containerStatuses"][0]["state"]["terminated"];
        let (true, Ok(address)) = (ended.is_null(), text(&status["podIP"]).parse()) else {
            let (image, why) =
                (&self.template.image, [&ended["reason"], &ended["message"]].map(text).join(" "));
            return Err(ClusterError::Spec(format!(
                "pod {name} has ended: {why}; the image {image} needs `sh` and `sleep`"
            )));
        };
        Ok(Seat { program: shell.install_assay().await?, shell, address })
    }
}

#[async_trait]
impl Site for Pods {
    fn name(&self) -> &'static str {
        "kubernetes"
    }

    fn size(&self) -> Option<usize> {
        None
    }

    fn powers(&self) -> &Powers {
        &self.powers
    }

    async fn reserve(&self, nodes: usize) -> Result<Vec<Seat>, ClusterError> {
        let mut seats = self.seats.lock().await;
        if seats.len() < nodes {
            let new: Vec<Value> = (seats.len()..nodes).map(|node| self.template.pod(node + 1)).collect();
            self.namespace.create(&new).await?;
            let pods = self.namespace.await_pods("app.kubernetes.io/name=node", nodes, START_LIMIT).await?;
            let new =
                try_join_all(Vec::from_iter(pods[seats.len()..].iter().map(|pod| self.seat(pod)))).await?;
            seats.extend(new);
        }
        Ok(seats[..nodes].to_vec())
    }
}

impl Template {
    fn pod(&self, number: usize) -> Value {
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
        let security = json!({ "runAsUser": 0, "capabilities": { "add": ["NET_ADMIN"] } });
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
                "containers": [{
                    "name": CONTAINER,
                    "image": self.image,
                    "command": ["sh", "-c", IDLE],
                    "env": [{ "name": "TMPDIR", "value": FOLDER }, { "name": "XDG_CACHE_HOME", "value": FOLDER }],
                    "volumeMounts": [{ "name": "data", "mountPath": FOLDER }],
                    "securityContext": self.may_cut_links.then_some(security),
                }],
            },
        })
    }
}
