//! Deletes a pod through the Eviction API, which honours disruption budgets. Source: Kubernetes, "API-initiated Eviction".

use super::StatefulSet;
use cluster::ClusterError;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const RETRY: Duration = Duration::from_secs(2);

impl StatefulSet {
    /// Waits up to `limit` for the budget to allow it. The pod gets its own grace period: without one, the StatefulSet would start
    /// a second member while the first one still runs.
    pub(super) async fn evict(&self, pod: &str, limit: Duration, is_dry: bool) -> Result<(), ClusterError> {
        let eviction = json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": pod } });
        let path = self.kubectl.pod_path(pod, "eviction", is_dry);
        let deadline = Instant::now() + limit;
        loop {
            match self.kubectl.run(&["create", &path, "--filename=-"], &eviction.to_string()).await {
                Err(error)
                    if error.to_string().contains("(TooManyRequests)") && Instant::now() < deadline =>
                {
                    sleep(RETRY).await;
                }
                outcome => return outcome.map(drop),
            }
        }
    }
}
