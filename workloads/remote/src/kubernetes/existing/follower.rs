//! Follows the pods through restarts and deletions: notes each end, and starts new agents.

use super::super::waiting::{items, text};
use super::ephemeral::Role;
use super::liveness::{is_reported, may_be_unreported};
use super::pod::{Attached, Known, Pod};
use super::stateful_set::selector;
use super::status::{describe_end, ends, lasting_uid, running_container};
use crate::agents::{Host, RemoteError};
use cluster::linux::place::Place;
use cluster::linux::process::{Output, TimedLog, log_tail};
use cluster::{ClusterError, Crash};
use serde_json::Value;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;
use tokio::time::sleep;

/// Time in which the API server learns of the end of a container, if its node works.
pub(super) const REPORT_LIMIT: Duration = Duration::from_secs(20);
/// Time before a watch that has ended starts again.
const WATCH_RETRY: Duration = Duration::from_secs(1);

/// A command of kubectl that runs for long. It is started in a [`Place`], so that it ends with the harness.
fn lasting(pod: &Pod, arguments: &[&str]) -> Command {
    let mut command = pod.set.kubectl.command(arguments).into_std();
    command.stdin(Stdio::null()).stderr(Stdio::null());
    command
}

/// Keeps the objects of these pods current. Each watch begins with the present ones.
pub(super) async fn watch(pods: Vec<Arc<Pod>>, here: Arc<Place>) {
    let selector = format!("--selector={}", selector(&pods[0].set.pods));
    loop {
        let mut command = lasting(
            &pods[0],
            &["get", "pods", &selector, "--watch", "--output-watch-events", "--output=json"],
        );
        command.stdout(Stdio::piped());
        if let Ok(mut child) = here.spawn(command).await {
            let mut lines = BufReader::new(child.stdout.take().expect("its output is a pipe")).lines();
            while let Ok(Some(line)) = lines.next_line().await {
                let event: Value = serde_json::from_str(&line).unwrap_or_default();
                let object = if event["type"] == "DELETED" { &Value::Null } else { &event["object"] };
                if let Some(pod) = pods.iter().find(|pod| event["object"]["metadata"]["name"] == pod.name) {
                    pod.known.send_modify(|known| known.object = Arc::new(object.clone()));
                }
            }
        }
        sleep(WATCH_RETRY).await;
    }
}

/// Looks after one pod.
pub(super) struct Follower {
    pub(super) pod: Arc<Pod>,
    pub(super) host: Arc<Host>,
    /// The id of the pod in which the agent of `host` runs.
    pub(super) uid: String,
    pub(super) roles: (Role, Option<Role>),
    pub(super) here: Arc<Place>,
    /// The commands that copy the log of each container. They end with it.
    pub(super) log_copies: Vec<Child>,
}

impl Follower {
    /// Runs until the pod is lost, and notes the cause.
    pub(super) async fn run(mut self) {
        let loss = self.follow().await;
        self.pod.known.send_modify(|known| known.loss = Some(loss));
    }

    async fn follow(&mut self) -> RemoteError {
        let pod = Arc::clone(&self.pod);
        let mut changes = pod.known.subscribe();
        loop {
            let Known { object, attached, .. } = changes.borrow_and_update().clone();
            self.note_ends(&object).await;
            if let Some(container) = running_container(&object, &pod.set.container)
                && attached.is_none_or(|attached| attached.container != container)
                && let Err(error) = self.attach(&object, container).await
            {
                // A container that ends takes the new agent with it.
                let has_ended = |known: &Known| {
                    (running_container(&known.object, &pod.set.container) != Some(container)).then_some(())
                };
                if error.is_usage() || pod.wait(REPORT_LIMIT / 4, "", has_ended).await.is_err() {
                    return RemoteError::new("--statefulset", error, "");
                }
                continue;
            }
            let (agent, uid) = (self.host.agent(), Some(self.uid.as_str()));
            tokio::select! {
                _ = changes.changed() => {}
                loss = agent.lost(), if lasting_uid(&object) == uid => {
                    let is_deleted = |known: &Known| (lasting_uid(&known.object) != uid).then_some(());
                    if pod.wait(REPORT_LIMIT / 4, "", is_deleted).await.is_err() {
                        return loss;
                    }
                }
            }
        }
    }

    /// Starts the agents for a new container of the store, and the copy of its log.
    async fn attach(&mut self, object: &Value, container: &str) -> Result<(), ClusterError> {
        let (pod, uid) = (Arc::clone(&self.pod), text(&object["metadata"]["uid"]));
        self.copy_log().await.map_err(ClusterError::io(format!("writing {}", pod.log.display())))?;
        if uid != self.uid {
            self.host.replace(pod.start_agent(self.roles.0).await?, pod.address(object)?);
            uid.clone_into(&mut self.uid);
        }
        let mut attached = Attached { container: container.to_owned(), agent: None, pid: 0 };
        if let Some(role) = self.roles.1 {
            let agent = pod.start_agent(role).await?;
            attached.pid = agent.release(container).await?.pid;
            attached.agent = Some(Arc::new(agent));
        }
        pod.known.send_modify(|known| known.attached = Some(attached));
        Ok(())
    }

    async fn copy_log(&mut self) -> std::io::Result<()> {
        // The first container may have run for months.
        let tail = if self.log_copies.is_empty() { "--tail=100" } else { "--tail=-1" };
        let mut command =
            lasting(&self.pod, &["logs", &self.pod.name, "-c", &self.pod.set.container, "--follow", tail]);
        command.stdout(Output::begin(Some(TimedLog::open(&self.pod.log)?))?.1);
        self.log_copies.push(self.here.spawn(command).await?);
        Ok(())
    }

    /// Notes the ends that no fault has caused.
    async fn note_ends(&self, object: &Value) {
        let pod = &self.pod;
        let is_news = |id: &str| pod.known.send_if_modified(|known| known.accounted.insert(id.to_owned()));
        let note_crash = |status: String| {
            let crash = Crash { node: pod.name.clone(), status, log_tail: log_tail(&pod.log), cause: None };
            pod.known.send_modify(|known| known.crashes.push(crash));
        };
        if lasting_uid(object) != Some(&self.uid) && is_news(&self.uid) {
            note_crash("its pod was evicted or deleted, but not by Assay".to_owned());
        }
        if lasting_uid(object).is_some() {
            for end in ends(object, &pod.set.container) {
                if !is_news(text(&end["containerID"])) {
                    continue;
                }
                if !self.note_probe_restart(object, end).await {
                    note_crash(describe_end(end));
                }
            }
        }
    }

    /// Notes and returns whether the kubelet has ended a container for its liveness probe, as it may after a pause or a partition.
    async fn note_probe_restart(&self, object: &Value, end: &Value) -> bool {
        let Pod { set, known, .. } = &*self.pod;
        let Known { pauses, partitions, .. } = known.borrow().clone();
        let is_due = [pauses, partitions].iter().any(|all| all.may_have_failed_probe(object, &set.container));
        let selector = format!("--field-selector=involvedObject.uid={}", text(&object["metadata"]["uid"]));
        let events = set.kubectl.get(&["events", &selector]).await.unwrap_or_default();
        let events = items(&events["items"]);
        let has_event = is_reported(events, &set.container, end);
        let is_restart = has_event || is_due && may_be_unreported(events, end);
        known.send_modify(|known| {
            known.probe_restarts += usize::from(is_restart);
            known.inferred_restarts += usize::from(is_restart && !has_event);
        });
        is_restart
    }
}
