//! One pod of a StatefulSet, under its name: what the API server and the agents last said of it.

use super::super::waiting::{check_can_start, text, why_waiting};
use super::StatefulSet;
use super::ephemeral::{CONTAINER_LIMIT, Role};
use super::liveness::Outages;
use super::status::{container_status, describe_end, lasting_uid, running_container};
use crate::agents::{Agent, RemoteError, Shell};
use cluster::{ClusterError, Crash};
use serde_json::Value;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

#[derive(Debug)]
pub(super) struct Pod {
    pub(super) set: Arc<StatefulSet>,
    pub(super) name: String,
    pub(super) log: PathBuf,
    pub(super) known: watch::Sender<Known>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Known {
    /// The pod's object; `null` while there is none.
    pub(super) object: Arc<Value>,
    /// The latest container of the store for which all agents have started.
    pub(super) attached: Option<Attached>,
    /// The ids of the containers and pods whose end a fault has caused, or that is noted already.
    pub(super) accounted: BTreeSet<String>,
    pub(super) crashes: Vec<Crash>,
    /// Number of restarts after a failed liveness probe.
    pub(super) probe_restarts: usize,
    /// Number of those for which the kubelet's event is missing.
    pub(super) inferred_restarts: usize,
    pub(super) pauses: Outages,
    /// All partitions, since a probe may ask for a quorum.
    pub(super) partitions: Outages,
    /// Why the pod is out of the harness's reach.
    pub(super) loss: Option<RemoteError>,
}

#[derive(Clone, Debug)]
pub(super) struct Attached {
    pub(super) container: String,
    /// The agent among the container's processes, if a fault needs one.
    pub(super) agent: Option<Arc<Agent>>,
    /// The container's first process as that agent sees it, or else 0.
    pub(super) pid: u32,
}

impl Pod {
    pub(super) fn object(&self) -> Arc<Value> {
        Arc::clone(&self.known.borrow().object)
    }

    pub(super) fn error(&self, cause: impl std::fmt::Display, remedy: &str) -> ClusterError {
        RemoteError::new(&format!("pod {}", self.name), cause, remedy).into()
    }

    /// Waits until `look` finds something. `what` is the clause for the case that it does not.
    pub(super) async fn wait<T>(
        &self,
        limit: Duration,
        what: &str,
        look: impl Fn(&Known) -> Option<T>,
    ) -> Result<T, ClusterError> {
        let (mut known, mut found) = (self.known.subscribe(), None);
        let is_decided = |known: &Known| {
            found = look(known).map(Ok).or_else(|| known.loss.clone().map(Err));
            found.is_some()
        };
        // `found` has the outcome.
        drop(timeout(limit, known.wait_for(is_decided)).await);
        let Some(found) = found else {
            let object = self.object();
            let cause = format!("{what} after {} s", limit.as_secs());
            return Err(match running_container(&object, &self.set.container) {
                None if lasting_uid(&object).is_some() => self.error(cause, &why_waiting(&object)),
                Some(_) | None => {
                    self.error(cause, "`kubectl describe` shows the events of the pod and its owner")
                }
            });
        };
        Ok(found?)
    }

    /// Starts an agent in a new ephemeral container.
    pub(super) async fn start_agent(&self, role: Role) -> Result<Agent, ClusterError> {
        let StatefulSet { kubectl, image, container, .. } = &*self.set;
        let name = kubectl.add_container(&self.name, role.container(image, container), false).await?;
        let has_started = |known: &Known| {
            let status = container_status(&known.object, &name);
            let end = &status["state"]["terminated"];
            if end.is_object() {
                let cause = format!(
                    "`assay agent` of {image} ended with {} {}",
                    describe_end(end),
                    text(&end["message"])
                );
                return Some(Err(
                    self.error(cause.trim_end(), "--image needs `sh` and the `assay` of this release")
                ));
            }
            let failure = check_can_start(&known.object, status).err().map(Err);
            failure.or(status["state"]["running"].is_object().then_some(Ok(())))
        };
        self.wait(CONTAINER_LIMIT, "its ephemeral container does not run", has_started).await??;
        let shell = Shell::new(&format!("pod {}", self.name), kubectl.exec_words(&self.name, &name));
        let agent = Agent::start(&shell, "assay").await?;
        match &agent.powers().no_links {
            Some(why) if role == Role::Links => Err(self.error(format!("in the image {image}, {why}"), "")),
            Some(_) | None => Ok(agent),
        }
    }

    pub(super) fn address(&self, object: &Value) -> Result<IpAddr, ClusterError> {
        text(&object["status"]["podIP"]).parse().map_err(|_| self.error("it has no address", ""))
    }
}
