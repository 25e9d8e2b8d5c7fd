//! A machine: the container that holds a node's network, disk and firewall rules. The harness starts an agent in it.

use super::engine::Engine;
use crate::agents::{Agent, Host, Shell};
use checker::render::shell_word;
use cluster::ClusterError;
use cluster::testbed::{Script, last_lines};
use std::io;
use std::net::Ipv4Addr;
use tokio::io::AsyncReadExt;
use tokio::signal::unix::{SignalKind, signal};

/// The agent's errors go to the container's log.
const START_AGENT: &str = "echo 'assay-connection '; exec assay agent 2>/proc/1/fd/2";
/// The server runs as another user.
const CLEAR_DISK: &str = "find /data -mindepth 1 -delete && chmod 777 /data";
const OUTPUT_BYTES_MAX: usize = 64 << 10;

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
        self.execute(engine, CLEAR_DISK, doing).await.map(drop)
    }

    /// Runs a script beside the node's server, with the same network and disk. Returns its output.
    pub(super) async fn run(&self, engine: &Engine, script: &Script) -> Result<String, ClusterError> {
        let variables: Vec<String> =
            script.variables.iter().map(|(name, value)| shell_word(&format!("{name}={value}"))).collect();
        let command = format!(
            "timeout -s KILL {} env {} sh -euc {}",
            script.limit.as_secs_f64(),
            variables.join(" "),
            shell_word(&script.text)
        );
        self.execute(engine, &command, format!("running a command in {}", self.name)).await
    }

    /// Returns the end of the output of a command, which must succeed.
    async fn execute(&self, engine: &Engine, command: &str, doing: String) -> Result<String, ClusterError> {
        // The engine's stream has no exit status. A file does not wait for processes that the command leaves behind.
        let script = format!(
            r#"output=$(mktemp); ({command}) </dev/null >"$output" 2>&1; echo $?; tail -c {OUTPUT_BYTES_MAX} "$output"; rm "$output""#
        );
        let (mut stream, _input) = engine.exec(&self.id, &script).await.map_err(|e| e.during(&doing))?;
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).await.map_err(ClusterError::io(doing.clone()))?;
        let text = String::from_utf8_lossy(&bytes);
        let failure = match text.split_once('\n') {
            Some(("0", output)) => return Ok(output.to_owned()),
            Some((status, output)) => format!("exit status: {status}; its log ends: {}", last_lines(output)),
            None => "the container has ended".to_owned(),
        };
        Err(ClusterError::io(doing)(io::Error::other(failure)))
    }
}
