//! Pods of the run's own as hosts. A pod only idles, and its agent starts the server: so signals reach the server, and it
//! restarts at once. The pods serve all runs of one command.

use super::lease::Lease;
use super::template::{NETWORK, NODE, Rights, Template};
use super::waiting::text;
use super::{Kubectl, Namespace};
use crate::agents::{Agent, Powers, Seat, Shell, Site};
use async_trait::async_trait;
use cluster::ClusterError;
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::Mutex;

/// Time limit for scheduling pods and pulling their image.
const START_LIMIT: Duration = Duration::from_secs(120);

/// The namespace is removed when this is dropped.
#[derive(Debug)]
pub struct Pods {
    namespace: Namespace,
    template: Template,
    seats: Mutex<Vec<(Seat, Lease)>>,
    powers: Powers,
}

impl Pods {
    /// Creates a namespace with a first pod, and finds out what an agent can do in it. If the cluster refuses
    /// the rights to cut links, the pods do without.
    ///
    /// # Errors
    /// If the cluster refuses them, or the agent does not run in the image.
    pub async fn survey(
        kubectl: &Kubectl,
        image: &str,
        storage_class: Option<String>,
        rights: Rights,
    ) -> Result<Pods, ClusterError> {
        let namespace = Namespace::new(kubectl).await?;
        let mut template = Template { image: image.to_owned(), storage_class, rights };
        let no_rights = match namespace.create(&[template.pod(1)]).await {
            Err(refusal) if refusal.is_usage() && rights.cuts_links => {
                template.rights.cuts_links = false;
                namespace.create(&[template.pod(1)]).await?;
                Some(refusal.to_string())
            }
            Err(error) => return Err(error),
            Ok(()) => (!rights.cuts_links).then(|| "pods cut links only if --faults needs it".to_owned()),
        };
        let mut pods = Pods { namespace, template, seats: Mutex::default(), powers: Powers::default() };
        let seat = pods.reserve(1).await?.remove(0);
        let seat = pods.network_seat(&seat).unwrap_or(seat);
        let agent = Agent::start(&seat.shell, &seat.program).await?;
        agent.end().await?;
        let no_links = no_rights.or(agent
            .powers()
            .no_links
            .as_ref()
            .map(|lack| format!("in the image {image}, {lack}")));
        let no_disks = Some("a disk would need a privileged pod; use --cluster ssh or netns".to_owned());
        pods.powers =
            Powers { no_links, no_slow_disks: no_disks.clone(), no_disks, ..agent.powers().clone() };
        Ok(pods)
    }

    pub fn namespace(&self) -> &str {
        self.namespace.name()
    }

    /// Lets only the pods of this namespace connect to each other. Clients come through the agents.
    ///
    /// # Errors
    /// If the cluster refuses the NetworkPolicy.
    pub async fn isolate(&self) -> Result<(), ClusterError> {
        let policy = json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "NetworkPolicy",
            "metadata": { "name": "only-nodes" },
            "spec": { "podSelector": {}, "ingress": [{ "from": [{ "podSelector": {} }] }] },
        });
        self.namespace.create(&[policy]).await
    }

    async fn seat(&self, pod: &Value) -> Result<(Seat, Lease), ClusterError> {
        let name = text(&pod["metadata"]["name"]);
        let shell = Shell::new(&format!("pod {name}"), self.namespace.exec_words(name, NODE));
        let status = &pod["status"];
        let ended = &status["containerStatuses"][0]["state"]["terminated"];
        let (true, Ok(address)) = (ended.is_null(), text(&status["podIP"]).parse()) else {
            let image = &self.template.image;
            let why = [&ended["reason"], &ended["message"]].map(text).join(" ");
            return Err(ClusterError::Spec(format!(
                "pod {name} has ended: {why}; the image {image} needs `sh` and `sleep`"
            )));
        };
        let lease = Lease::hold(&self.namespace, name, NODE).map_err(ClusterError::io("starting kubectl"))?;
        Ok((Seat { program: shell.install_assay().await?, shell, address }, lease))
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

    fn network_seat(&self, seat: &Seat) -> Option<Seat> {
        let name = seat.shell.name();
        let shell = Shell::new(name, self.namespace.exec_words(name.strip_prefix("pod ")?, NETWORK));
        self.template.rights.cuts_links.then(|| Seat { shell, ..seat.clone() })
    }

    async fn reserve(&self, nodes: usize) -> Result<Vec<Seat>, ClusterError> {
        let mut seats = self.seats.lock().await;
        if seats.len() < nodes {
            // The survey has created the first.
            let new: Vec<Value> =
                (seats.len().max(1)..nodes).map(|node| self.template.pod(node + 1)).collect();
            if !new.is_empty() {
                self.namespace.create(&new).await?;
            }
            let pods = self.namespace.await_pods("app.kubernetes.io/name=node", nodes, START_LIMIT).await?;
            let new =
                try_join_all(Vec::from_iter(pods[seats.len()..].iter().map(|pod| self.seat(pod)))).await?;
            seats.extend(new);
        }
        Ok(seats[..nodes].iter().map(|(seat, _)| seat.clone()).collect())
    }
}
