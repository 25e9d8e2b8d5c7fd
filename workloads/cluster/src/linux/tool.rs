//! Runs external programs.

use crate::linux::place::Place;
use crate::{ClusterError, Tool};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{env, io};
use tokio::io::AsyncWriteExt;
use tokio::process::Child;

/// Folders of the network tools, which are often missing in an ordinary user's search path.
const TOOL_DIRS: [&str; 3] = ["/usr/local/sbin", "/usr/sbin", "/sbin"];

/// The caller's search path, extended by the folders of the network tools.
pub fn tool_path() -> OsString {
    let path = env::var_os("PATH").unwrap_or_default();
    let dirs = env::split_paths(&path).chain(TOOL_DIRS.iter().map(PathBuf::from));
    env::join_paths(dirs).unwrap_or(path)
}

/// Runs a program with `input`, and returns its output.
pub async fn run(command: &mut Command, input: &str) -> Result<String, ClusterError> {
    let command = prepared(command);
    let line = line(&command);
    // Ctrl-C must not end a tool halfway through a change of the rules.
    let child = tokio::process::Command::from(command).process_group(0).kill_on_drop(true).spawn();
    converse(line, child, input).await
}

/// Like [`run`], in the network namespace of `place`.
pub async fn run_in(place: &Place, command: &mut Command, input: &str) -> Result<String, ClusterError> {
    let command = prepared(command);
    let line = line(&command);
    let child = place.spawn(command).await;
    converse(line, child, input).await
}

fn prepared(command: &mut Command) -> Command {
    let mut command = std::mem::replace(command, Command::new("true"));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn line(command: &Command) -> String {
    format!("{command:?}").replace('"', "")
}

async fn converse(line: String, child: io::Result<Child>, input: &str) -> Result<String, ClusterError> {
    tracing::debug!(command = %line, input, "running");
    let failed = |message: String| ClusterError::Tool(Tool { command: line.clone(), message });
    let mut child = child.map_err(|e| failed(e.to_string()))?;
    let mut stdin = child.stdin.take().expect("its input is a pipe");
    // A program that ends without reading its input explains the reason in its output.
    let _ = stdin.write_all(input.as_bytes()).await;
    drop(stdin);
    let output = child.wait_with_output().await.map_err(|e| failed(e.to_string()))?;
    if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    } else {
        let said = String::from_utf8_lossy(&output.stderr);
        Err(failed(format!("{}: {}", output.status, said.trim())))
    }
}
