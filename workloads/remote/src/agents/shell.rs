//! Runs commands on another machine, through a program of the user's: `ssh` or `kubectl exec`.

use super::{Login, RemoteError};
use checker::render::shell_word;
use cluster::linux::process::last_lines;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::Child;
use tokio::time::timeout;

/// Time limit for a login and a short script, and for each part of a script's input.
pub(super) const ANSWER_LIMIT: Duration = Duration::from_secs(30);
/// Size of such a part, and of the output that is kept, in bytes.
const CHUNK: usize = 1 << 20;

/// Nothing may wait for a terminal, or come between the two ends of the stream. No session may depend on another one as
/// its master, and a failure must tell its cause. Source: ssh_config(5).
const SSH_OPTIONS: [&str; 8] = [
    "BatchMode=yes",
    "ConnectTimeout=10",
    "RequestTTY=no",
    "RemoteCommand=none",
    "ClearAllForwardings=yes",
    "PermitLocalCommand=no",
    "ControlMaster=no",
    "LogLevel=ERROR",
];

/// The same, but unknown to older versions of `ssh`.
static NEWER_OPTIONS: LazyLock<&[&str]> = LazyLock::new(|| {
    const ALL: &[&str] =
        &["-o", "StdinNull=no", "-o", "SessionType=default", "-o", "ForkAfterAuthentication=no"];
    if Command::new("ssh").args(ALL).arg("-V").output().is_ok_and(|ended| ended.status.success()) {
        ALL
    } else {
        &[]
    }
});

/// Words of OpenSSH's messages, each with the remedy.
const SSH_REMEDIES: [(&str, &str); 7] = [
    ("IDENTIFICATION HAS CHANGED", "the host's key is not the known one; verify it, and correct known_hosts"),
    ("Host key verification failed", "the host's key is unknown; log in once with `ssh`, and verify it"),
    ("Permission denied (", "Assay cannot ask for a password; add a key to the host and to `ssh-agent`"),
    ("Could not resolve", "check the name, or add it to the SSH configuration"),
    ("connect to host", "check that the host runs, and that `ssh` reaches it"),
    ("Can't open user config", "check --ssh-config"),
    (
        "_exchange_identification",
        "the SSH server drops new connections; check its `MaxStartups` and the way to it",
    ),
];

/// A way to run commands on one host.
#[derive(Clone, Debug)]
pub struct Shell {
    name: String,
    prefix: Vec<OsString>,
    /// Whether the words reach a login shell, which splits them again.
    is_ssh: bool,
    config: Option<PathBuf>,
}

impl Shell {
    /// `prefix` is a command line that runs the words after it as they are, such as `kubectl exec -i POD --`.
    pub fn new(name: &str, prefix: impl IntoIterator<Item = impl Into<OsString>>) -> Shell {
        Shell {
            name: name.to_owned(),
            prefix: prefix.into_iter().map(Into::into).collect(),
            is_ssh: false,
            config: None,
        }
    }

    /// A host as `ssh` takes it, with the user's configuration or with the file `config`.
    ///
    /// # Errors
    /// If the name has other characters than those of users, hosts and addresses. A `ProxyCommand` would pass it to a shell.
    pub fn ssh(host: &str, config: Option<&Path>) -> Result<Shell, RemoteError> {
        let is_plain = |letter: char| letter.is_alphanumeric() || "._-@:%/[]".contains(letter);
        if host.is_empty() || host.starts_with('-') || !host.chars().all(is_plain) {
            let remedy = "write HOST or USER@HOST, and put other settings into the SSH configuration";
            return Err(RemoteError::new(&format!("{host:?}"), "this is no name of a host", remedy));
        }
        let mut prefix: Vec<OsString> = vec!["ssh".into()];
        prefix.extend(config.into_iter().flat_map(|config| ["-F".into(), config.into()]));
        prefix.extend(SSH_OPTIONS.into_iter().flat_map(|option| ["-o".into(), option.into()]));
        prefix.extend(NEWER_OPTIONS.iter().map(OsString::from));
        prefix.extend(["--".into(), host.into()]);
        Ok(Shell { name: host.to_owned(), prefix, is_ssh: true, config: config.map(Path::to_owned) })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// The command that removes leftovers from an SSH host.
    pub(super) fn clean_command(&self) -> Option<String> {
        let config =
            self.config.as_ref().map(|file| format!(" --ssh-config {}", shell_word(&file.to_string_lossy())));
        self.is_ssh.then(|| format!("assay clean --hosts {}{}", self.name, config.unwrap_or_default()))
    }

    /// The command that runs these words on the host. It has pipes for all three streams, and Ctrl-C does not reach it.
    pub fn command(&self, words: impl IntoIterator<Item = impl AsRef<str>>) -> Command {
        let word = |word: &str| if self.is_ssh { shell_word(word) } else { word.to_owned() };
        let mut command = Command::new(&self.prefix[0]);
        command.args(&self.prefix[1..]).args(words.into_iter().map(|one| word(one.as_ref())));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
        tracing::debug!(?command, "running");
        command
    }

    /// Starts a script for `sh`. It must be one line, since some login shells take no more.
    pub(super) fn spawn(&self, script: &str, arguments: &[&str]) -> Result<Child, RemoteError> {
        let command = self.command(["sh", "-c", script, "sh"].iter().chain(arguments));
        tokio::process::Command::from(command).kill_on_drop(true).spawn().map_err(|error| {
            let cause = format!("`{}` cannot be run: {error}", self.prefix[0].to_string_lossy());
            self.error(cause, "install it on this machine")
        })
    }

    /// Runs a script with `input`, and returns its output.
    pub(super) async fn run(
        &self,
        script: &str,
        arguments: &[&str],
        input: &[u8],
    ) -> Result<String, RemoteError> {
        let mut login = Login::begin().await;
        loop {
            match self.run_once(script, arguments, input).await {
                Err(error) if login.retries(&error.cause).await => {}
                outcome => return outcome,
            }
        }
    }

    async fn run_once(&self, script: &str, arguments: &[&str], input: &[u8]) -> Result<String, RemoteError> {
        let mut child = self.spawn(script, arguments)?;
        let (mut stdin, stdout, stderr) = pipes(&mut child);
        let (mut output, mut said) = (Vec::new(), Vec::new());
        let feed = async {
            for chunk in input.chunks(CHUNK) {
                // A script that ends early explains the reason in its output.
                if timeout(ANSWER_LIMIT, stdin.write_all(chunk)).await?.is_err() {
                    break;
                }
            }
            drop(stdin);
            timeout(ANSWER_LIMIT, child.wait()).await?
        };
        let mut stdout = stdout.take(CHUNK as u64);
        let mut stderr = stderr.take(CHUNK as u64);
        match tokio::try_join!(feed, stdout.read_to_end(&mut output), stderr.read_to_end(&mut said)) {
            Ok((status, ..)) if status.success() => Ok(String::from_utf8_lossy(&output).into_owned()),
            Ok((status, ..)) => Err(self.explain(&String::from_utf8_lossy(&said), &status.to_string())),
            Err(error) if error.kind() == io::ErrorKind::TimedOut => Err(self.silence()),
            Err(error) => Err(self.error(error, "")),
        }
    }

    /// The error for a command that has failed with this output; `otherwise` stands in for an empty one.
    pub fn explain(&self, stderr: &str, otherwise: &str) -> RemoteError {
        let known = SSH_REMEDIES.iter().find(|(words, _)| self.is_ssh && stderr.contains(words));
        let said = last_lines(stderr);
        self.error(if said.is_empty() { otherwise } else { &said }, known.map_or("", |(_, remedy)| remedy))
    }

    pub(super) fn silence(&self) -> RemoteError {
        let cause = format!("no answer in {} s", ANSWER_LIMIT.as_secs());
        self.error(cause, "check that the host runs, and that a login asks for no input")
    }

    pub(super) fn error(&self, cause: impl std::fmt::Display, remedy: &str) -> RemoteError {
        RemoteError::new(&self.name, cause, remedy)
    }
}

pub(super) fn pipes(
    child: &mut Child,
) -> (tokio::process::ChildStdin, tokio::process::ChildStdout, tokio::process::ChildStderr) {
    let pipes = child.stdin.take().zip(child.stdout.take()).zip(child.stderr.take());
    let ((stdin, stdout), stderr) = pipes.expect("a shell's command has three pipes");
    (stdin, stdout, stderr)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn words_pass_a_login_shell_as_data() {
        // Like sshd, this joins the words and gives them to a shell.
        let prefix = ["sh", "-c", r#"exec sh -c "$*""#, "sh"].map(OsString::from).to_vec();
        let shell = Shell { name: "a".to_owned(), prefix, is_ssh: true, config: None };
        let word = "it's $(echo x) `y`; \\ \"z\" *";
        assert_eq!(shell.run(r#"printf %s "$1"; cat"#, &[word], b"!").await.unwrap(), format!("{word}!"));
        let error =
            shell.run("echo Host key verification failed. >&2; exit 255", &[], b"").await.unwrap_err();
        assert!(error.to_string().starts_with("a: Host key verification failed; the host's key is unknown"));
    }

    #[tokio::test]
    async fn dropped_login_is_retried() {
        let folder = tempfile::tempdir().unwrap();
        let script = r#"if mkdir "$1/tried"; then echo kex_exchange_identification: reset >&2; exit 255; fi"#;
        Shell::new("a", ["env"]).run(script, &[folder.path().to_str().unwrap()], b"").await.unwrap();
    }

    #[test]
    fn options_and_shell_syntax_are_no_hosts() {
        for name in ["", "-oProxyCommand=x", "a b", "a;b", "$(a)", "`a`"] {
            assert!(Shell::ssh(name, None).is_err(), "{name}");
        }
        for name in ["db-1.example", "me@10.0.0.1", "fe80::1%eth0", "ssh://me@a:2222"] {
            assert!(Shell::ssh(name, None).is_ok(), "{name}");
        }
    }
}
