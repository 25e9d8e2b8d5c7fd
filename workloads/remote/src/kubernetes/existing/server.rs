//! The store's container in a pod, as the server of a node. The kubelet and the StatefulSet start it again by themselves.

use super::super::waiting::text;
use super::follower::REPORT_LIMIT;
use super::pod::{Attached, Known, Pod};
use super::status::{describe_end, ends, lasting_uid, running_container};
use crate::agents::{Agent, Threads};
use async_trait::async_trait;
use cluster::testbed::{Hosts, Launcher, Server};
use cluster::{ClusterError, Crash, Ended, MemoryLimit, Node, ProcessState};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// Time limit for a restart. The kubelet's back-off grows to five minutes.
const RESTART_LIMIT: Duration = Duration::from_secs(360);
/// Time limit for a disruption budget to allow a deletion. Other pods of the same fault may have to return first.
const BUDGET_LIMIT: Duration = Duration::from_secs(360);

#[derive(Debug)]
pub(super) struct PodServer {
    pod: Arc<Pod>,
    /// The container that a fault has ended, until the next one runs.
    ended: Option<String>,
    paused: Option<Attached>,
    /// The agent's last look at the container's threads.
    threads: Threads,
}

impl PodServer {
    pub(super) fn new(pod: Arc<Pod>) -> PodServer {
        PodServer { pod, ended: None, paused: None, threads: Threads::default() }
    }

    /// The container, if it runs and has its agents.
    fn running(&self, known: &Known) -> Option<Attached> {
        let id = running_container(&known.object, &self.pod.set.container)?;
        known
            .attached
            .clone()
            .filter(|attached| attached.container == id && self.ended.as_deref() != Some(id))
    }

    /// Waits for that. After its liveness probe has failed, a container may be restarting at any time.
    async fn await_running(&self) -> Result<Attached, ClusterError> {
        let crashes = self.pod.known.borrow().crashes.len();
        let outcome = |known: &Known| match known.crashes.get(crashes) {
            Some(crash) => {
                Some(Err(self.pod.error(format!("it ended with {}", crash.status), "see its log")))
            }
            None => self.running(known).map(Ok),
        };
        self.pod.wait(RESTART_LIMIT, "the store does not run again", outcome).await?
    }

    fn agent<'a>(&self, container: &'a Attached) -> Result<&'a Agent, ClusterError> {
        container.agent.as_deref().ok_or_else(|| self.unsupported("signals in this run"))
    }

    fn account_for(&self, id: &str) {
        self.pod.known.send_if_modified(|known| known.accounted.insert(id.to_owned()));
    }

    /// Waits for the kubelet's report on the end of a container.
    async fn await_end(&mut self, id: &str) -> Result<String, ClusterError> {
        let report = |known: &Known| {
            ends(&known.object, &self.pod.set.container)
                .find(|end| end["containerID"] == id)
                .map(describe_end)
        };
        let status = self.pod.wait(REPORT_LIMIT, "the kubelet reports no end of the store", report).await?;
        self.ended = Some(id.to_owned());
        Ok(status)
    }

    fn unsupported(&self, what: &str) -> ClusterError {
        ClusterError::Spec(format!("pod {} gets no {what}", self.pod.name))
    }
}

#[async_trait]
impl Server for PodServer {
    async fn start(&mut self, _: &Node, _: Launcher<'_>, _: &dyn Hosts) -> Result<u32, ClusterError> {
        let pid = self.await_running().await?.pid;
        self.ended = None;
        Ok(pid)
    }

    async fn state(&mut self) -> ProcessState {
        let known = self.pod.known.borrow();
        match (&self.paused, self.running(&known)) {
            _ if self.ended.is_some() => ProcessState::Killed,
            (Some(paused), _) => ProcessState::Paused { pid: paused.pid },
            (None, Some(container)) => ProcessState::Running { pid: container.pid },
            (None, None) => {
                let status = ends(&known.object, &self.pod.set.container).last().map(describe_end);
                ProcessState::Exited { status: status.unwrap_or_else(|| "its pod is deleted".to_owned()) }
            }
        }
    }

    fn evidence(&self, _: &ProcessState) -> Value {
        let Threads { pid, all, stopped } = self.threads;
        json!({ "pid": pid, "threads": all, "stopped": stopped })
    }

    async fn kill(&mut self, _: &Node) -> Result<Option<Ended>, ClusterError> {
        let running = self.await_running().await?;
        let (agent, container) = (self.agent(&running)?, &running.container);
        self.account_for(container);
        agent.freeze(container, true).await?;
        // The agent dies with process 1, so only the kubelet can tell the outcome.
        let _ = agent.release(container).await;
        Ok(Some(Ended { pid: running.pid, status: self.await_end(container).await? }))
    }

    async fn delete(&mut self) -> Result<Value, ClusterError> {
        let container = self.await_running().await?.container;
        let object = self.pod.object();
        let uid = text(&object["metadata"]["uid"]);
        self.account_for(uid);
        if let Err(refusal) = self.pod.set.evict(&self.pod.name, BUDGET_LIMIT, false).await {
            self.pod.known.send_if_modified(|known| known.accounted.remove(uid));
            return Err(refusal);
        }
        self.ended = Some(container);
        let grace =
            Duration::from_secs(object["spec"]["terminationGracePeriodSeconds"].as_u64().unwrap_or(0));
        let is_gone = |known: &Known| (known.object["metadata"]["uid"] != uid).then_some(());
        self.pod.wait(grace.saturating_add(REPORT_LIMIT), "it is not deleted", is_gone).await?;
        Ok(json!({ "gone": uid, "address": object["status"]["podIP"] }))
    }

    fn identity(&self) -> Value {
        let object = self.pod.object();
        json!({ "uid": lasting_uid(&object), "address": object["status"]["podIP"] })
    }

    async fn terminate(&mut self, _: &Node, _: Duration) -> Result<Option<Ended>, ClusterError> {
        Err(self.unsupported("SIGTERM except by its deletion"))
    }

    async fn pause(&mut self) -> Result<ProcessState, ClusterError> {
        let running = self.await_running().await?;
        self.threads = self.agent(&running)?.freeze(&running.container, false).await?;
        self.paused = Some(running);
        self.pod.known.send_modify(|known| known.pauses.set_active(true));
        Ok(self.state().await)
    }

    async fn resume(&mut self) -> Result<ProcessState, ClusterError> {
        let Some(paused) = self.paused.take() else { return Ok(self.state().await) };
        self.pod.known.send_modify(|known| known.pauses.set_active(false));
        self.threads = match self.agent(&paused)?.release(&paused.container).await {
            Ok(threads) => threads,
            // The kubelet may have ended the container for its liveness probe.
            Err(error) => {
                self.await_end(&paused.container).await.or(Err(error))?;
                let next = self.await_running().await?;
                self.ended = None;
                self.agent(&next)?.release(&next.container).await?
            }
        };
        Ok(ProcessState::Running { pid: self.threads.pid })
    }

    fn expect_end(&mut self) {}

    async fn expected_end(&mut self) -> Option<Ended> {
        None
    }

    async fn crashes(&mut self, _: &Node) -> Vec<Crash> {
        self.pod.known.borrow().crashes.clone()
    }

    async fn limit_memory(&mut self) -> Result<MemoryLimit, ClusterError> {
        Err(self.unsupported("memory limit"))
    }

    async fn unlimit_memory(&mut self) -> Result<(), ClusterError> {
        Ok(())
    }

    /// The store is not ours to end.
    async fn end(&mut self, _: &Node) -> Result<(), ClusterError> {
        Ok(())
    }
}
