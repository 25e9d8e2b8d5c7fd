//! Runs the docker and compose programs of the host.

use cluster::hosts::preflight::on_path;
use cluster::{ClusterError, Tool};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// The compose file with machines, network and harness. In this crate it is a link to the file in the repository's
/// root.
const FILE: &str = include_str!("../../../docker-compose.yml");

/// Compose's environment variables that could make it use another file.
const STRAY: [&str; 4] = ["COMPOSE_FILE", "COMPOSE_PROFILES", "COMPOSE_ENV_FILES", "COMPOSE_PATH_SEPARATOR"];

/// Time limit of a call that names none. On a busy machine, docker needs minutes to build a small image.
const TIMEOUT: Duration = Duration::from_secs(600);

/// Runs docker with these arguments, and returns its output.
///
/// # Errors
/// If docker cannot be run, or fails.
pub(in super::super) async fn docker<S: AsRef<OsStr>>(
    arguments: impl IntoIterator<Item = S>,
) -> Result<String, ClusterError> {
    let mut command = Command::new("docker");
    command.args(arguments);
    converse(command, "", TIMEOUT).await
}

/// Starts docker with these arguments. It shares this program's output.
pub(super) fn docker_beside(arguments: &[&str]) -> Result<Child, ClusterError> {
    let mut command = Command::new("docker");
    // In its own process group, because this program forwards Ctrl-C itself.
    command.args(arguments).stdin(Stdio::null()).process_group(0).kill_on_drop(true);
    command.spawn().map_err(|error| missing("docker", &error))
}

/// Runs a command with `input`, and returns its standard output.
async fn converse(mut command: Command, input: &str, limit: Duration) -> Result<String, ClusterError> {
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true);
    let program = command.as_std().get_program().to_string_lossy().into_owned();
    // The message omits the environment variables. There are many, and compose names a wrong one itself.
    let words = command.as_std().get_args().map(OsStr::to_string_lossy);
    let line = words.fold(program.clone(), |line, word| line + " " + &word);
    tracing::debug!(command = ?command.as_std(), "running");
    let mut child = command.spawn().map_err(|error| missing(&program, &error))?;
    let mut stdin = child.stdin.take().expect("its input is a pipe");
    // A program that ends without reading its input explains the reason in its output.
    let _ = stdin.write_all(input.as_bytes()).await;
    drop(stdin);
    let failed = |message: String| ClusterError::Tool(Tool { command: line.clone(), message });
    let late = |_| {
        failed(format!(
            "it has not ended after {} s; see what the containers and the docker daemon log",
            limit.as_secs()
        ))
    };
    let output =
        timeout(limit, child.wait_with_output()).await.map_err(late)?.map_err(|e| failed(e.to_string()))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(failed(format!("{}: {}", output.status, said.trim())))
}

fn missing(program: &str, error: &std::io::Error) -> ClusterError {
    ClusterError::Docker {
        doing: format!("running {program}"),
        message: error.to_string(),
        remedy: "install docker and compose (Debian: docker.io, docker-compose), or use another --cluster \
                 if you have no --compose-file"
            .to_owned(),
    }
}

/// The installed variant of compose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) enum Compose {
    /// `docker compose`.
    Plugin,
    /// `docker-compose`.
    Program,
}

impl Compose {
    /// Finds compose. The docker daemon must answer.
    ///
    /// # Errors
    /// The missing part, and how to install or start it.
    pub(in super::super) async fn find() -> Result<Compose, ClusterError> {
        if let Err(error) = docker(["version", "--format", "{{.Server.Version}}"]).await {
            return Err(match error {
                ClusterError::Tool(Tool { message, .. }) => ClusterError::Docker {
                    doing: "asking docker for its version".to_owned(),
                    message,
                    remedy:
                        "start the docker daemon (systemctl start docker), see that this user may use it \
                             (group docker), or use another --cluster if you have no --compose-file; \
                             podman: systemctl --user start podman.socket"
                            .to_owned(),
                },
                other => other,
            });
        }
        if converse(Compose::Plugin.command(["version"]), "", TIMEOUT).await.is_ok() {
            return Ok(Compose::Plugin);
        }
        // docker-compose 1.29 would take half a second to print its version.
        if on_path("docker-compose") {
            return Ok(Compose::Program);
        }
        Err(ClusterError::Docker {
            doing: "looking for compose".to_owned(),
            message: "neither `docker compose` nor `docker-compose` is there".to_owned(),
            remedy: "install one of them (Debian: docker-compose), or use another --cluster if you have no \
                     --compose-file"
                .to_owned(),
        })
    }

    fn command<S: AsRef<OsStr>>(self, arguments: impl IntoIterator<Item = S>) -> Command {
        let mut command = match self {
            Compose::Plugin => {
                let mut command = Command::new("docker");
                command.arg("compose");
                command
            }
            Compose::Program => Command::new("docker-compose"),
        };
        command.args(arguments);
        command
    }

    /// Runs compose with further environment variables.
    ///
    /// # Errors
    /// Compose's error message.
    pub(in super::super) async fn run_with(
        self,
        arguments: Vec<&OsStr>,
        variables: &BTreeMap<String, String>,
        limit: Duration,
    ) -> Result<String, ClusterError> {
        let mut command = self.command(arguments);
        command.envs(variables);
        converse(command, "", limit).await
    }

    /// Runs compose on our compose file, with these environment variables.
    ///
    /// # Errors
    /// Compose's error message.
    pub(super) async fn run(
        self,
        variables: &[(&str, String)],
        arguments: &[&str],
    ) -> Result<String, ClusterError> {
        let mut command = self.command(["-f", "-"]);
        for name in STRAY {
            command.env_remove(name);
        }
        command.args(arguments).envs(variables.iter().map(|(name, value)| (name, value)));
        converse(command, FILE, TIMEOUT).await
    }
}
