//! A namespace of the run's own, which does not outlive the run.

use super::Kubectl;
use crate::{ClusterError, process::Cleanup};
use serde_json::json;
use std::{
    hash::{BuildHasher, RandomState},
    ops::Deref,
    process::{Command, Stdio},
    sync::{Mutex, PoisonError},
    time::Duration,
};

/// Time limit for the controller that gives a new namespace its service account. Pods are refused without one.
const ACCOUNT_LIMIT: Duration = Duration::from_secs(40);

/// A namespace, and a [`Kubectl`] that works in it. It is deleted by [`Namespace::remove`], when it is dropped, and when the
/// harness is killed.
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
        // Not from the seed: two runs with one seed may share a cluster.
        let name = format!("assay-{:012x}", RandomState::new().hash_one(0) >> 16);
        let quoted = |word: &String| format!("'{}'", word.replace('\'', r"'\''"));
        let removal: Vec<String> = kubectl.words(&removal(&name)).iter().map(quoted).collect();
        // KUBECONFIG may be a relative path.
        let folder = std::env::current_dir().unwrap_or_default();
        let cleanup = Cleanup::new(&format!(r#"cd "$0"; {}"#, removal.join(" ")), folder);
        let labels = json!({ "app.kubernetes.io/managed-by": "assay" });
        let object = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name, "labels": labels } });
        let namespace =
            Namespace { kubectl: kubectl.in_namespace(&name), name, cleanup: Mutex::new(Some(cleanup)) };
        kubectl.create(&[object]).await?;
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
        self.cleanup.lock().unwrap_or_else(PoisonError::into_inner).take();
        removed.err().map(|error| format!("the namespace {} is left; delete it: {error}", self.name))
    }
}

fn removal(name: &str) -> [&str; 6] {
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
        if self.cleanup.get_mut().unwrap_or_else(PoisonError::into_inner).is_none() {
            return;
        }
        let words = self.words(&removal(&self.name));
        let removed = Command::new(&words[0]).args(&words[1..]).stdin(Stdio::null()).output();
        if !removed.is_ok_and(|output| output.status.success()) {
            tracing::warn!(namespace = self.name, "a namespace may be left");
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
