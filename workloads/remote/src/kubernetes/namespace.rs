//! A namespace of the run's own, which does not outlive the run.

use super::Kubectl;
use super::kubectl::quoted;
use super::template::{NODE, WORKER};
use super::waiting::{items, text};
use cluster::ClusterError;
use cluster::linux::process::Cleanup;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::hash::{BuildHasher, RandomState};
use std::io::Write;
use std::ops::Deref;
use std::process::{Command, Stdio};
use std::time::{Duration, UNIX_EPOCH};

/// Time limit for the controller that gives a new namespace its service account. Pods are refused without one.
const ACCOUNT_LIMIT: Duration = Duration::from_secs(40);
/// A run has a pod that runs within this time, with room for clocks that differ.
pub(super) const START_TIME: Duration = Duration::from_secs(900);
/// The annotation with the end of that time, in seconds since 1970.
const START_BY: &str = "assay/start-by";

/// A namespace, and a [`Kubectl`] that works in it. It is deleted by [`Namespace::remove`], when it is dropped, and when the
/// harness is killed. If the harness's machine dies, the pods end by themselves, and the next run deletes it.
#[derive(Debug)]
pub struct Namespace {
    name: String,
    kubectl: Kubectl,
    /// `None` after the removal.
    cleanup: Mutex<Option<Cleanup>>,
}

impl Namespace {
    /// Creates a namespace with a new name, and the label `app.kubernetes.io/managed-by=assay`.
    ///
    /// # Errors
    /// If the API server refuses it.
    pub async fn new(kubectl: &Kubectl) -> Result<Namespace, ClusterError> {
        // A run does not need the right to list namespaces, and `assay clean` reports what stays.
        for name in kubectl.namespaces_of_runs().await.unwrap_or_default().0 {
            let _ = kubectl.run(&removal(&name), "").await;
        }
        // Not from the seed: two runs with one seed may share a cluster.
        let name = format!("assay-{:012x}", RandomState::new().hash_one(0) >> 16);
        let removal = quoted(&kubectl.words(&removal(&name)));
        // KUBECONFIG may be a relative path.
        let folder = std::env::current_dir().unwrap_or_default();
        let cleanup = Cleanup::new(&format!(r#"cd "$0"; {removal}"#), folder);
        let labels = json!({ "app.kubernetes.io/managed-by": "assay" });
        let annotations = json!({ START_BY: (now_s() + START_TIME.as_secs()).to_string() });
        let metadata = json!({ "name": name, "labels": labels, "annotations": annotations });
        let object = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": metadata });
        let namespace =
            Namespace { kubectl: kubectl.in_namespace(&name), name, cleanup: Mutex::new(Some(cleanup)) };
        if let Err(error) = kubectl.create(&[object]).await {
            // After a refusal there is nothing to delete.
            namespace.cleanup.lock().take_if(|_| error.is_usage());
            return Err(error);
        }
        let account = ["wait", "--for=create", "serviceaccount/default", "--timeout=30s"];
        namespace.run_within(ACCOUNT_LIMIT, &account, "").await?;
        Ok(namespace)
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Asks the API server to delete the namespace with all its objects, and does not wait for that. Returns a remark for the
    /// user if it fails.
    pub async fn remove(&self) -> Option<String> {
        let removed = self.run(&removal(&self.name), "").await;
        self.cleanup.lock().take();
        removed.err().map(|error| format!("{error}; {}", self.remedy()))
    }

    fn remedy(&self) -> String {
        let command = self.line(&["delete", "namespace", &self.name]);
        format!("a namespace may be left; remove it with `{command}`")
    }
}

impl Kubectl {
    /// The names of the namespaces whose runs have ended, and of those that are in use.
    pub(super) async fn namespaces_of_runs(&self) -> Result<(Vec<String>, Vec<String>), ClusterError> {
        let mut abandoned = Vec::new();
        let mut in_use = Vec::new();
        for namespace in self.list("namespaces", "app.kubernetes.io/managed-by=assay").await? {
            let name = text(&namespace["metadata"]["name"]);
            let is_drawn = |id: &str| id.len() == 12 && id.bytes().all(|digit| digit.is_ascii_hexdigit());
            if !name.strip_prefix("assay-").is_some_and(is_drawn) {
                continue;
            }
            if is_abandoned(&namespace, &self.in_namespace(name).list("pods", "").await?) {
                abandoned.push(name.to_owned());
            } else if namespace["status"]["phase"] != "Terminating" {
                in_use.push(name.to_owned());
            }
        }
        Ok((abandoned, in_use))
    }
}

/// Nodes and workers end when their harness falls silent, so one that runs is a sign of life.
fn is_abandoned(namespace: &Value, pods: &[Value]) -> bool {
    let runs = |pod: &Value| {
        // An injected sidecar may run for good.
        let has_ended = |status: &Value| {
            matches!(text(&status["name"]), NODE | WORKER) && status["state"]["terminated"].is_object()
        };
        pod["status"]["phase"] == "Running"
            && !items(&pod["status"]["containerStatuses"]).iter().any(has_ended)
    };
    let have_started = !pods.is_empty() && pods.iter().all(|pod| pod["status"]["phase"] != "Pending");
    let is_late =
        text(&namespace["metadata"]["annotations"][START_BY]).parse().is_ok_and(|end: u64| end < now_s());
    !pods.iter().any(runs) && (have_started || is_late)
}

fn now_s() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

pub(super) fn removal(name: &str) -> [&str; 6] {
    ["delete", "namespace", name, "--wait=false", "--ignore-not-found", "--request-timeout=10s"]
}

impl Deref for Namespace {
    type Target = Kubectl;

    fn deref(&self) -> &Kubectl {
        &self.kubectl
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        if self.cleanup.lock().is_none() {
            return;
        }
        let words = self.words(&removal(&self.name));
        let removed = Command::new(&words[0]).args(&words[1..]).stdin(Stdio::null()).output();
        if !removed.is_ok_and(|output| output.status.success()) {
            // The log may not have been set up.
            let _ = writeln!(secrets::stderr(), "assay: {}", self.remedy());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn namespace_is_deleted_once_whether_removed_or_dropped() {
        for removes in [true, false] {
            let log = tempfile::NamedTempFile::new().unwrap();
            let kubectl = Kubectl::fake(&format!(r#"echo "$*" >>{}"#, log.path().display()));
            let namespace = Namespace::new(&kubectl).await.unwrap();
            let deletion = format!("delete namespace {} ", namespace.name());
            if removes {
                assert_eq!(namespace.remove().await, None);
            }
            drop(namespace);
            assert_eq!(std::fs::read_to_string(log.path()).unwrap().matches(&deletion).count(), 1);
        }
    }
}
