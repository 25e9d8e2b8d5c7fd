//! An Indexed Job whose pods each run one command on a stream from the harness.

use super::Kubectl;
use super::namespace::START_TIME;
use super::template::{WORKER, security_context};
use super::waiting::text;
use cluster::ClusterError;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::process::Command;

/// Time limit for all pods to start, which includes pulling the image.
const START_LIMIT: Duration = Duration::from_secs(180);

impl Kubectl {
    /// Starts `count` pods that run `words`. Returns the name of each in the order of their indexes, with the command that
    /// carries its standard streams. A pod's input ends with that command, and a pod that fails is not replaced.
    ///
    /// # Errors
    /// If the Job is refused, or a pod does not start.
    pub async fn start_job(
        &self,
        image: &str,
        words: &[&str],
        count: usize,
    ) -> Result<Vec<(String, Command)>, ClusterError> {
        self.create(&[job(image, words, count)]).await?;
        let mut pods = self.await_pods(&format!("app={WORKER}"), count, START_LIMIT).await?;
        let index = |pod: &Value| {
            text(&pod["metadata"]["annotations"]["batch.kubernetes.io/job-completion-index"])
                .parse::<usize>()
                .ok()
        };
        pods.sort_by_key(index);
        pods.dedup_by_key(|pod| index(pod));
        let attach = |pod: &Value| {
            let name = text(&pod["metadata"]["name"]);
            (name.to_owned(), self.command(&["attach", "--stdin", "--quiet", name, "--container", WORKER]))
        };
        Ok(pods.iter().map(attach).collect())
    }
}

/// Its pods meet the Pod Security level `restricted`.
fn job(image: &str, words: &[&str], count: usize) -> Value {
    let labels = json!({ "app": WORKER });
    let container = json!({
        "name": WORKER,
        "image": image,
        "command": words,
        "stdin": true,
        "stdinOnce": true,
        "workingDir": "/tmp",
        "volumeMounts": [{ "name": "tmp", "mountPath": "/tmp" }],
        "securityContext": security_context(&[]),
    });
    let pod = json!({
        "containers": [container],
        "volumes": [{ "name": "tmp", "emptyDir": {} }],
        "restartPolicy": "Never",
        // Process 1 ignores SIGTERM.
        "terminationGracePeriodSeconds": 1,
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "topologySpreadConstraints": [{
            "maxSkew": 1,
            "topologyKey": "kubernetes.io/hostname",
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": { "matchLabels": labels },
        }],
    });
    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": { "name": WORKER },
        "spec": {
            "completionMode": "Indexed",
            "completions": count,
            "parallelism": count,
            "backoffLimitPerIndex": 0,
            "ttlSecondsAfterFinished": START_TIME.as_secs(),
            "template": { "metadata": { "labels": labels }, "spec": pod },
        },
    })
}
