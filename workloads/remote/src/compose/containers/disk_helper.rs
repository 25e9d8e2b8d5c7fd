//! The disk of a node in a run without root. This program holds it in a privileged [helper](helper), which only works on that disk.
//!
//! The run writes an [`Order`] and then each [`Request`] as a line of JSON, and the helper answers each line with an [`Answer`].

use super::super::daemon;
use super::super::host::{Project, helper};
use super::super::labels::PROJECT;
use super::volume::put_first_content;
use cluster::linux::disk::Disk;
use cluster::linux::disk::work::{Storage, Work};
use cluster::linux::proc;
use cluster::{ClusterError, NodeIndex};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::io::{self, Write};
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::Mutex;

/// Name of the hidden subcommand.
pub const SUBCOMMAND: &str = "compose-disk";

/// Tells the user of the helpers' rights; `None` if this process needs no helpers for disks.
pub fn note() -> Option<String> {
    let text = "Assay has no root, so it lets docker start privileged helper containers, which mount the nodes' disks";
    daemon::lends_root().then(|| text.to_owned())
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Order {
    pub(super) node: NodeIndex,
    /// Gets the disk.
    pub(super) folder: PathBuf,
    /// A tar file with the first content.
    pub(super) archive: PathBuf,
    /// The folder on the disk whose files the faults hit.
    pub(super) data: PathBuf,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Reset,
    /// `pid` is the first process of the node's container, if that runs.
    Work {
        work: Work,
        pid: Option<u32>,
    },
}

#[derive(Debug, Serialize, Deserialize)]
enum Answer {
    Done(Value),
    Failed(String),
}

/// The run's end of a helper. The project removes the helper's container and its disk.
#[derive(Debug)]
pub(super) struct DiskHelper(Arc<Mutex<Channel>>);

#[derive(Debug)]
struct Channel {
    docker: Child,
    requests: ChildStdin,
    answers: Lines<BufReader<ChildStdout>>,
}

impl DiskHelper {
    /// Starts a helper, which makes an empty disk.
    pub(super) async fn start(project: &Project, order: &Order) -> Result<DiskHelper, ClusterError> {
        let label = format!("--label={PROJECT}={}", project.name());
        let program = format!("/proc/{}/exe", std::process::id());
        let arguments =
            helper::arguments_as_root(project, &["--interactive", &label], &[&program, SUBCOMMAND]).await?;
        tracing::debug!(?arguments, "running docker");
        let mut command = Command::new("docker");
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        // The run must still heal the disk after Ctrl-C.
        command.process_group(0).kill_on_drop(true);
        let mut docker = command.spawn().map_err(ClusterError::io("running docker"))?;
        let requests = docker.stdin.take().expect("its input is a pipe");
        let answers = BufReader::new(docker.stdout.take().expect("its output is a pipe")).lines();
        let helper = DiskHelper(Arc::new(Mutex::new(Channel { docker, requests, answers })));
        helper.ask(order).await.map_err(|error| ClusterError::Docker {
            doing: "making a disk in a privileged container".to_owned(),
            message: error.to_string(),
            remedy: "run the command with `sudo`, or name --faults without those of disks and files"
                .to_owned(),
        })?;
        Ok(helper)
    }

    pub(super) async fn ask(&self, request: &impl Serialize) -> Result<Value, ClusterError> {
        let ask = async {
            let line = serde_json::to_string(request)? + "\n";
            let channel = Arc::clone(&self.0);
            // If the caller gives up, the task still reads the answer, which the next request would take for its own.
            tokio::spawn(async move { channel.lock().await.exchange(&line).await }).await?
        };
        ask.await.map_err(ClusterError::io("asking the helper container of a disk"))
    }
}

impl Channel {
    async fn exchange(&mut self, line: &str) -> io::Result<Value> {
        // A helper that has ended explains the reason in its output.
        let _ = self.requests.write_all(line.as_bytes()).await;
        let Some(answer) = self.answers.next_line().await? else {
            let mut said = String::new();
            if let Some(errors) = &mut self.docker.stderr {
                errors.read_to_string(&mut said).await?;
            }
            return Err(io::Error::other(format!("it has ended: {}", said.trim())));
        };
        match serde_json::from_str(&answer)? {
            Answer::Done(value) => Ok(value),
            Answer::Failed(why) => Err(io::Error::other(why)),
        }
    }
}

/// Runs in the helper until its input ends, and then unmounts the disk.
///
/// # Errors
/// If the disk cannot be made, or the run breaks the protocol.
pub async fn serve() -> Result<(), ClusterError> {
    let Some(Order { node, folder, archive, data }) = read()? else { return Ok(()) };
    let disk = Disk::make(&folder, node).await?;
    let storage = Storage::at(node, data, folder.join(format!("{node}.older")));
    answer(Ok(Value::Null))?;
    while let Some(request) = read()? {
        answer(match request {
            Request::Reset => put_first_content(&disk, &archive).await.map(|()| {
                storage.note_wipe();
                storage.note_start();
                Value::Null
            }),
            Request::Work { work, pid } => {
                let pids = async { pid.map(|first| proc::family(first, drop)).unwrap_or_default() };
                storage.execute(work, Some(&disk), pids).await
            }
        })?;
    }
    Ok(())
}

/// It blocks, since the helper has nothing else to do meanwhile.
fn read<T: DeserializeOwned>() -> Result<Option<T>, ClusterError> {
    let parse = |line: io::Result<String>| io::Result::Ok(serde_json::from_str(&line?)?);
    io::stdin().lines().next().map(parse).transpose().map_err(ClusterError::io("reading a request"))
}

fn answer(outcome: Result<Value, ClusterError>) -> Result<(), ClusterError> {
    let answer = outcome.map_or_else(|error| Answer::Failed(error.to_string()), Answer::Done);
    let write = || writeln!(io::stdout(), "{}", serde_json::to_string(&answer)?);
    write().map_err(ClusterError::io("writing an answer"))
}
