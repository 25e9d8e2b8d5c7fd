//! A machine: the container that holds a node's network, disk and firewall rules. The harness starts an agent in it.

use super::engine::Engine;
use crate::ClusterError;
use crate::hosts::remote::{Agent, Host, Shell};
use std::io;
use std::net::Ipv4Addr;
use tokio::io::AsyncReadExt;
use tokio::signal::unix::{SignalKind, signal};

/// The agent's errors go to the container's log.
const START_AGENT: &str = "echo 'assay-connection '; exec assay agent 2>/proc/1/fd/2";
/// The server runs as another user.
const CLEAR_DISK: &str = "find /data -mindepth 1 -delete && chmod 777 /data && echo cleared";

/// Keeps a machine's container alive until SIGTERM or SIGINT.
///
/// # Errors
/// If the signals cannot be awaited.
pub async fn machine() -> Result<(), ClusterError> {
    let mut terminate = signal(SignalKind::terminate()).map_err(ClusterError::io("waiting for SIGTERM"))?;
    tokio::select! {
        _ = terminate.recv() => Ok(()),
        interrupted = tokio::signal::ctrl_c() => interrupted.map_err(ClusterError::io("waiting for SIGINT")),
    }
}

#[derive(Clone, Debug)]
pub(super) struct Machine {
    /// The node's name.
    pub(super) node: String,
    /// The container's id.
    pub(super) id: String,
    /// The container's name.
    pub(super) name: String,
    pub(super) address: Ipv4Addr,
}

impl Machine {
    pub(super) async fn start_agent(&self, engine: &Engine) -> Result<Host, ClusterError> {
        let doing = format!("starting the agent in {}", self.name);
        let (output, input) = engine.exec(&self.id, START_AGENT).await.map_err(|e| e.during(&doing))?;
        let shell = Shell::new(&self.name, ["docker", "exec", "-i", &self.name]);
        let streams = (Box::new(input) as _, Box::new(output) as _, Box::new(tokio::io::empty()) as _);
        let agent = Agent::attach(&shell, "assay", streams, None).await?;
        if let Some(message) = agent.powers().no_links.clone() {
            return Err(ClusterError::Docker { doing, message, remedy: "use another --cluster".to_owned() });
        }
        agent.heal().await;
        Ok(Host::new(agent, self.address.into()))
    }

    pub(super) async fn clear_disk(&self, engine: &Engine) -> Result<(), ClusterError> {
        let doing = format!("emptying the disk of {}", self.node);
        let (mut output, _input) = engine.exec(&self.id, CLEAR_DISK).await.map_err(|e| e.during(&doing))?;
        let mut text = String::new();
        output.read_to_string(&mut text).await.map_err(ClusterError::io(doing.clone()))?;
        if text == "cleared\n" { Ok(()) } else { Err(ClusterError::io(doing)(io::Error::other(text))) }
    }
}
