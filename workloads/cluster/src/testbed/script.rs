//! Scripts of a store's description.

use crate::linux::process::{Output, SIGNAL_TIMEOUT, TimedLog, Tree, last_lines};
use nix::sys::signal::Signal;
use nix::unistd::User;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use tokio::process::Child;
use tokio::time::sleep;

/// Time between two looks whether a script has ended.
const POLL: Duration = Duration::from_millis(3);

/// A script for `sh`, with its surroundings.
#[derive(Clone, Debug, Default)]
pub struct Script {
    pub text: String,
    pub variables: BTreeMap<String, String>,
    /// Its working directory.
    pub folder: PathBuf,
    /// `None` for the user of the harness.
    pub user: Option<RunAs>,
    /// Time after which it is killed.
    pub limit: Duration,
    /// File to which its output is appended.
    pub log: Option<PathBuf>,
    /// File on this machine that it reads as its standard input.
    pub stdin: Option<PathBuf>,
    /// File on this machine that takes its standard output. Only the standard error then counts as its output.
    pub stdout: Option<PathBuf>,
}

/// How root runs a script as another user.
#[derive(Clone, Debug)]
pub enum RunAs {
    User(User),
    /// In a user namespace. Its files belong to root, so the user needs no access to the folders of the run.
    Mapped(User),
    /// A name that the agent of another machine looks up, if it runs as root. Empty for the default user.
    OnHost(String),
    /// As `User`, but only after the start of the process, which may need root for a namespace.
    Switched(User),
}

impl Script {
    /// The command that runs the script on this machine.
    pub fn command(&self) -> Command {
        let mut command = Command::new("sh");
        match &self.user {
            None | Some(RunAs::OnHost(_)) => {}
            Some(RunAs::User(user)) => drop(command.gid(user.gid.as_raw()).uid(user.uid.as_raw())),
            Some(RunAs::Switched(User { uid, gid, .. })) => {
                command = Command::new("setpriv");
                command.args([format!("--reuid={uid}"), format!("--regid={gid}")]);
                command.args(["--clear-groups", "--pdeathsig=keep", "--", "sh"]);
            }
            Some(RunAs::Mapped(User { uid, gid, .. })) => {
                command = Command::new("unshare");
                command.args([
                    "--user",
                    &format!("--map-user={uid}"),
                    &format!("--map-group={gid}"),
                    "--",
                    "sh",
                ]);
            }
        }
        // A variable that does not exist is a typo.
        command.args(["-euc", &self.text]).current_dir(&self.folder).envs(&self.variables);
        command
    }

    pub fn user_on_host(&self) -> Option<String> {
        match &self.user {
            Some(RunAs::OnHost(name)) => Some(name.clone()).filter(|name| !name.is_empty()),
            Some(RunAs::User(_) | RunAs::Mapped(_) | RunAs::Switched(_)) | None => None,
        }
    }

    /// Creates the file of [`Script::stdout`], which only its owner can read.
    pub fn create_stdout(&self) -> io::Result<Option<File>> {
        let create = |path| File::options().write(true).create(true).truncate(true).mode(0o600).open(path);
        self.stdout.as_ref().map(create).transpose()
    }

    /// Runs the script, and returns the end of its output. Whatever it leaves running is killed.
    pub async fn run<F: Future<Output = io::Result<Child>>>(
        &self,
        spawn: impl FnOnce(Command) -> F,
    ) -> Result<String, String> {
        self.run_as(self.command(), spawn).await
    }

    /// The same with another command, such as one that runs the script in a container.
    pub async fn run_as<F: Future<Output = io::Result<Child>>>(
        &self,
        mut command: Command,
        spawn: impl FnOnce(Command) -> F,
    ) -> Result<String, String> {
        let start = async {
            let log = self.log.as_deref().map(TimedLog::open);
            let (output, pipe) = Output::begin(log.transpose()?)?;
            command.stdin(Stdio::null()).stdout(pipe.try_clone()?).stderr(pipe);
            if let Some(path) = &self.stdin {
                command.stdin(File::open(path)?);
            }
            if let Some(file) = self.create_stdout()? {
                command.stdout(file);
            }
            io::Result::Ok((Tree::spawn(command, spawn).await?, output))
        };
        let (mut tree, output) = start.await.map_err(|error| match &self.user {
            Some(RunAs::User(user)) => {
                format!(
                    "it cannot be run: {error}; can the user {} enter {}?",
                    user.name,
                    self.folder.display()
                )
            }
            Some(RunAs::Mapped(_) | RunAs::OnHost(_) | RunAs::Switched(_)) | None => {
                format!("it cannot be run: {error}")
            }
        })?;
        let begun = Instant::now();
        let failure = loop {
            match tree.ended() {
                Some(status) if status.success() => return Ok(output.drain().await),
                Some(status) => break status.to_string(),
                None if begun.elapsed() > self.limit => {
                    // It has got its signal, and ends as soon as the kernel can do it.
                    let _ = tree.end(Signal::SIGKILL, SIGNAL_TIMEOUT).await;
                    break format!("it did not end in {} s", self.limit.as_secs_f64());
                }
                None => sleep(POLL).await,
            }
        };
        let output = output.drain().await;
        // The script may have failed after an export.
        secrets::learn_exports(&output);
        match last_lines(&output) {
            lines if lines.is_empty() => Err(failure),
            lines => Err(format!("{failure}; its log ends: {lines}")),
        }
    }
}
