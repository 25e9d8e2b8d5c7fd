//! Starts the container of a node again after a fault.

use super::super::container::Origin;
use super::super::engine::Engine;
use super::derived::Derived;
use super::links::Links;
use super::mapping::entries;
use super::services::{SHARING, container_name};
use async_trait::async_trait;
use cluster::testbed::Launcher;
use cluster::{ClusterError, NodeIndex};
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

#[derive(Debug)]
pub(super) struct Starter {
    /// `None` for a file that this program has written. It has no hooks, so the engine can start a container, which is faster.
    pub(super) derived: Option<Arc<Derived>>,
    pub(super) links: Arc<Links>,
    pub(super) node: NodeIndex,
    /// The node's service in the derived file.
    pub(super) service: String,
    pub(super) what: String,
    /// The id of the container at its latest start.
    pub(super) id: Value,
    /// Time limit of a call of compose.
    pub(super) limit: Duration,
}

impl Starter {
    /// The services in a namespace of the node, except jobs that are done. The namespaces are new after each start.
    async fn sidecars(&self, derived: &Derived, engine: &Engine) -> Vec<String> {
        let mode = format!("service:{}", self.service);
        let mut sidecars = Vec::new();
        for (name, service) in entries(&derived.content()["services"]) {
            let container = container_name(derived.project.name(), name);
            if SHARING.iter().any(|key| service[key] == mode)
                && !engine
                    .inspect(&container)
                    .await
                    .is_ok_and(|found| !found.state.running && found.state.exit_code == 0)
            {
                sidecars.push(name.clone());
            }
        }
        sidecars
    }
}

fn has_hooks(service: &Value) -> bool {
    ["pre_start", "post_start"].iter().any(|key| !service[key].is_null())
}

#[async_trait]
impl Origin for Starter {
    async fn provide(&mut self, _launch: Launcher<'_>) -> Result<String, ClusterError> {
        Ok(self.what.clone())
    }

    async fn start(&mut self, engine: &Engine, container: &str) -> Result<(), ClusterError> {
        let starting = || format!("starting the container {container}");
        let Some(derived) = &self.derived else {
            return engine.start(container).await.map_err(|error| error.during(starting()));
        };
        let before = engine.describe(container).await.map_err(|error| error.during(starting()))?;
        // Without `--no-deps`, compose would undo the faults on other nodes, and run jobs again.
        let up = ["up", "--detach", "--no-deps"];
        // Only hooks need compose, which takes much longer than the engine.
        let started = if has_hooks(&derived.content()["services"][&self.service]) {
            derived.compose(&[&up[..], &["--no-recreate", &self.service]].concat(), self.limit).await
        } else {
            engine.start(container).await.map_err(|error| error.during(starting()))
        };
        let after = engine.describe(container).await.map_err(|error| error.during(starting()))?;
        // A hook fails if the server has ended at once. The caller reports that end.
        if after["State"]["Running"] == false && after["State"]["StartedAt"] != before["State"]["StartedAt"] {
            return Ok(());
        }
        started?;
        self.links.notice(self.node).await?;
        let is_new = std::mem::replace(&mut self.id, after["Id"].clone()) != self.id;
        for sidecar in self.sidecars(derived, engine).await {
            // An error means that it has ended with the node.
            let _ = engine.kill(&container_name(derived.project.name(), &sidecar), "KILL").await;
            // A sidecar refers to the id of the node's container.
            let mode = if is_new { "--force-recreate" } else { "--no-recreate" };
            derived.compose(&[&up[..], &[mode, &sidecar]].concat(), self.limit).await?;
        }
        Ok(())
    }

    async fn started(&self) -> Result<(), ClusterError> {
        self.links.notice(self.node).await
    }

    /// Other services might fail without the node, and would then be reported.
    async fn remove(&mut self) -> Result<bool, ClusterError> {
        Ok(false)
    }
}
