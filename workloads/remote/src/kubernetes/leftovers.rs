//! Finds and removes what runs have left in a cluster: their namespaces, and their rules in the pods of StatefulSets.

use super::Kubectl;
use super::existing::{heal, unhealed};
use super::namespace::removal;
use super::waiting::{items, text};
use crate::agents::Leftover;
use cluster::ClusterError;
use futures_util::future::join_all;
use serde_json::Value;
use std::time::Duration;

/// Time limit for a namespace to disappear.
const REMOVAL_LIMIT: Duration = Duration::from_secs(120);

impl Kubectl {
    /// The namespaces of runs that have ended, and the names of those that are in use.
    ///
    /// # Errors
    /// If they cannot be listed.
    pub async fn sweep_namespaces(
        &self,
        removes: bool,
    ) -> Result<(Vec<Leftover>, Vec<String>), ClusterError> {
        let (abandoned, in_use) = self.namespaces_of_runs().await?;
        let remove = async |name: &str| {
            self.run(&removal(name), "").await?;
            let wait = ["wait", "--for=delete", "namespace", name, "--timeout=110s"];
            self.run_within(REMOVAL_LIMIT, &wait, "").await
        };
        let sweep = async |name: &String| Leftover {
            place: "Kubernetes".to_owned(),
            what: format!("namespace {name}"),
            command: self.line(&["delete", "namespace", name]),
            failure: if removes { remove(name).await.err().map(|error| error.to_string()) } else { None },
        };
        Ok((join_all(abandoned.iter().map(&sweep)).await, in_use))
    }

    /// The pods of StatefulSets in which a killed agent may have left rules, in one namespace or in all.
    ///
    /// # Errors
    /// If they cannot be listed.
    pub async fn sweep_pods(
        &self,
        namespace: Option<&str>,
        removes: bool,
    ) -> Result<Vec<Leftover>, ClusterError> {
        let scope = namespace.map_or("--all-namespaces".to_owned(), |name| format!("--namespace={name}"));
        let pods = self.get(&["pods", &scope, "--selector=statefulset.kubernetes.io/pod-name"]).await?;
        let sweep = async |pod: &Value| {
            let image = unhealed(pod)?;
            let [namespace, name] = ["namespace", "name"].map(|key| text(&pod["metadata"][key]));
            let kubectl = self.in_namespace(namespace);
            let failure = if removes { heal(&kubectl, name, image).await.err() } else { None };
            Some(Leftover {
                place: "Kubernetes".to_owned(),
                what: format!("rules of a killed agent in pod {namespace}/{name}"),
                command: kubectl.line(&["delete", "pod", name]),
                failure: failure.map(|error| error.to_string()),
            })
        };
        Ok(join_all(items(&pods["items"]).iter().map(&sweep)).await.into_iter().flatten().collect())
    }
}
