//! The harness's end of the stream to an agent.

use super::install::marked;
use super::protocol::{Facts, GREETING, PING_INTERVAL, Request, SILENCE_LIMIT, Threads, VERSION};
use super::shell::{ANSWER_LIMIT, pipes};
use super::stream::{self, CONNECTION_WINDOW, STREAM_WINDOW, Stream};
use super::{Leftover, Login, RemoteError, Shell};
use bytes::Bytes;
use cluster::linux::process::last_lines;
use cluster::task::erased;
use h2::client::SendRequest;
use serde::de::DeserializeOwned;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::process::Child;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Starts the program `$1` as the agent, through sudo if that needs no password. The login's variables are kept if sudo's
/// rules allow it. Even `-E` replaces `PATH`, and the C library hides the other two from a setuid program.
const START: &str = concat!(
    r#"echo "assay-connection ${SSH_CONNECTION:-}"; export PATH="$PATH:/usr/sbin:/sbin"; "#,
    r#"test "$(id -u)" -ne 0 && sudo -n "$1" --version </dev/null >/dev/null 2>&1 || exec "$1" agent; "#,
    r#"for keep in -EH -H; do sudo -n $keep env true </dev/null 2>/dev/null && exec sudo -n $keep env "PATH=$PATH" "#,
    r#"${TMPDIR:+"TMPDIR=$TMPDIR"} ${LD_LIBRARY_PATH:+"LD_LIBRARY_PATH=$LD_LIBRARY_PATH"} "$1" agent; done; "#,
    r#"test -z "${TMPDIR:-}" || echo "assay-loses TMPDIR"; exec sudo -n "$1" agent"#,
);
/// Maximum size of what a login prints before the agent starts, and of the error output that is kept.
const NOISE_BYTES_MAX: usize = 1 << 20;
/// Time for the last words of a command whose output has ended.
const LAST_WORDS: Duration = Duration::from_millis(500);

type Output = Box<dyn AsyncRead + Send + Unpin>;
/// Standard input, output and error of a command.
type Streams = (Box<dyn AsyncWrite + Send + Unpin>, Output, Output);

/// A running agent. It heals its host and ends when this is dropped.
#[derive(Debug)]
pub struct Agent {
    line: Line,
    pub(crate) facts: Facts,
    /// The client's and the server's end of the SSH connection, as the host sees them.
    pub(crate) connection: Option<(SocketAddr, SocketAddr)>,
    pub(super) loses_tmpdir: bool,
    _tasks: JoinSet<()>,
}

#[derive(Clone, Debug)]
struct Line {
    host: String,
    sender: SendRequest<Bytes>,
    /// The cause, once the agent is lost.
    loss: watch::Receiver<Option<String>>,
}

impl Agent {
    /// Starts `program`, an `assay` on the host, as its agent.
    ///
    /// # Errors
    /// If the host does not answer, or the program speaks another protocol.
    pub async fn start(shell: &Shell, program: &str) -> Result<Agent, RemoteError> {
        let mut login = Login::begin().await;
        loop {
            let mut child = shell.spawn(START, &[program])?;
            let (stdin, stdout, stderr) = pipes(&mut child);
            let streams: Streams = (Box::new(stdin), Box::new(stdout), Box::new(stderr));
            match Agent::attach(shell, program, streams, Some(child)).await {
                Err(error) if login.retries(&error.cause).await => {}
                outcome => return outcome,
            }
        }
    }

    /// Takes over an agent that has been started. `child` carries the streams.
    pub(crate) async fn attach(
        shell: &Shell,
        program: &str,
        (stdin, stdout, mut stderr): Streams,
        child: Option<Child>,
    ) -> Result<Agent, RemoteError> {
        let (mut stdout, mut said) = (BufReader::new(stdout), Vec::new());
        let preamble = tokio::select! {
            preamble = timeout(ANSWER_LIMIT, read_preamble(&mut stdout)) => preamble.map_err(|_| shell.silence())?,
            never = keep_reading(&mut stderr, &mut said) => never,
        };
        let remedy = "put the `assay` of this release on the host's PATH";
        match marked(&preamble, GREETING) {
            Some(version) if version == VERSION => {}
            Some(version) => {
                let cause =
                    format!("{program} speaks version {version} of the agent's protocol, not {VERSION}");
                return Err(shell.error(cause, remedy));
            }
            None => {
                let _ = timeout(LAST_WORDS, keep_reading::<()>(&mut stderr, &mut said)).await;
                let error = shell.explain(&String::from_utf8_lossy(&said), "no output");
                // Without the first line, the login has failed.
                let is_login = marked(&preamble, "assay-connection").is_none();
                let cause = format!("{program} did not start as an agent: {}", error.cause);
                return Err(if is_login { error } else { shell.error(cause, remedy) });
            }
        }
        let handshake = h2::client::Builder::new()
            .initial_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .max_local_error_reset_streams(None)
            .handshake(tokio::io::join(stdout, stdin));
        let (sender, connection) = handshake.await.map_err(|error| shell.error(error, ""))?;
        let (report, loss) = watch::channel(None);
        let line = Line { host: shell.name().to_owned(), sender, loss };
        let (mut tasks, pinged) = (JoinSet::new(), line.clone());
        tasks.spawn(erased(async move {
            let cause = tokio::select! {
                _ = connection => {
                    let _ = timeout(LAST_WORDS, keep_reading::<()>(&mut stderr, &mut said)).await;
                    let said = last_lines(&String::from_utf8_lossy(&said));
                    format!("the connection to its agent has ended{}{said}", if said.is_empty() { "" } else { ": " })
                }
                () = pinged.ping() => format!("its agent has not answered for {} s", SILENCE_LIMIT.as_secs()),
                never = keep_reading(&mut stderr, &mut said) => never,
            };
            report.send_replace(Some(cause));
            drop(child);
        }));
        let facts = line.open(&Request::Hello, b"").await?.0;
        let loses_tmpdir = marked(&preamble, "assay-loses").is_some();
        Ok(Agent { line, loses_tmpdir, facts, connection: ssh_connection(&preamble), _tasks: tasks })
    }

    /// The host, as the user named it.
    pub fn host(&self) -> &str {
        &self.line.host
    }

    pub fn powers(&self) -> &super::Powers {
        &self.facts.powers
    }

    /// Waits until the agent is lost. It then heals its host by itself.
    pub async fn lost(&self) -> RemoteError {
        self.line.lost().await
    }

    /// Makes the agent heal its host and end what it has started, and waits for that.
    ///
    /// # Errors
    /// If it is lost, or something remains.
    pub async fn end(&self) -> Result<(), RemoteError> {
        self.call(&Request::End).await
    }

    /// Lists what dead agents have left on the host, and removes it if asked.
    ///
    /// # Errors
    /// If the agent is lost, or of an earlier release.
    pub async fn sweep(&self, removes: bool) -> Result<Vec<Leftover>, RemoteError> {
        let found: Vec<Leftover> = self.call(&Request::Sweep { removes }).await?;
        Ok(found.into_iter().map(|leftover| Leftover { place: self.host().to_owned(), ..leftover }).collect())
    }

    /// Removes leftovers, which would disturb a run.
    pub(crate) async fn heal(&self) {
        self.sweep(true).await.iter().flatten().for_each(Leftover::warn);
    }

    pub(crate) async fn freeze(&self, container: &str, is_fatal: bool) -> Result<Threads, RemoteError> {
        self.call(&Request::Freeze { container: container.to_owned(), is_fatal }).await
    }

    pub(crate) async fn release(&self, container: &str) -> Result<Threads, RemoteError> {
        self.call(&Request::Release { container: container.to_owned() }).await
    }

    pub(crate) async fn call<T: DeserializeOwned>(&self, request: &Request) -> Result<T, RemoteError> {
        Ok(self.open(request, b"").await?.0)
    }

    /// Sends a request with bytes after it. Returns the reply, and the stream for the bytes after that.
    pub(super) async fn open<T: DeserializeOwned>(
        &self,
        request: &Request,
        bytes: &[u8],
    ) -> Result<(T, Stream), RemoteError> {
        self.line.open(request, bytes).await
    }
}

impl Line {
    async fn lost(&self) -> RemoteError {
        let cause = self.loss.clone().wait_for(Option::is_some).await.ok().and_then(|cause| cause.clone());
        RemoteError::new(
            &self.host,
            cause.unwrap_or_default(),
            "check the host and the way to it, and run again",
        )
    }

    async fn open<T: DeserializeOwned>(
        &self,
        request: &Request,
        bytes: &[u8],
    ) -> Result<(T, Stream), RemoteError> {
        let exchange = async {
            let head = hyper::Request::post("http://agent/").body(()).map_err(io::Error::other)?;
            let mut sender = self.sender.clone().ready().await.map_err(io::Error::other)?;
            let (response, send) = sender.send_request(head, false).map_err(io::Error::other)?;
            let mut stream = stream::open(send, async { Ok(response.await?.into_body()) });
            stream::write(&mut stream, request).await?;
            stream.write_all(bytes).await?;
            io::Result::Ok((stream::read::<Result<T, String>>(&mut stream).await?, stream))
        };
        let outcome = tokio::select! {
            biased;
            outcome = exchange => outcome,
            loss = self.lost() => return Err(loss),
        };
        match outcome {
            Ok((Ok(value), stream)) => Ok((value, stream)),
            Ok((Err(cause), _)) => Err(RemoteError::new(&self.host, cause, "")),
            // The loss is known a moment later, and has the better explanation.
            Err(error) => Err(timeout(2 * LAST_WORDS, self.lost()).await.unwrap_or_else(|_| {
                RemoteError::new(&self.host, format!("its agent's reply cannot be read: {error}"), "")
            })),
        }
    }

    /// Returns when a ping gets no answer.
    async fn ping(&self) {
        while let Ok(Ok(((), _))) = timeout(SILENCE_LIMIT, self.open(&Request::Ping, b"")).await {
            sleep(PING_INTERVAL).await;
        }
    }
}

/// Reads lines up to the agent's greeting, or to the end of the output.
async fn read_preamble(stdout: &mut BufReader<impl AsyncRead + Unpin>) -> String {
    let mut limited = stdout.take(NOISE_BYTES_MAX as u64);
    let mut text = String::new();
    let mut line = Vec::new();
    while !String::from_utf8_lossy(&line).contains(GREETING) {
        line.clear();
        let Ok(1..) = limited.read_until(b'\n', &mut line).await else { break };
        text += &String::from_utf8_lossy(&line);
    }
    text
}

/// Keeps the end of an output in `kept`, and never returns. A full pipe would stop the command.
async fn keep_reading<T>(output: &mut (impl AsyncRead + Unpin), kept: &mut Vec<u8>) -> T {
    while let Ok(1..) = output.read_buf(kept).await {
        kept.drain(..kept.len().saturating_sub(NOISE_BYTES_MAX));
    }
    std::future::pending().await
}

/// `SSH_CONNECTION` holds the client's address and port, and then the server's. Source: ssh(1).
fn ssh_connection(preamble: &str) -> Option<(SocketAddr, SocketAddr)> {
    let text = marked(preamble, "assay-connection")?;
    let mut words = text.split(' ');
    let mut end = || Some(SocketAddr::new(words.next()?.parse().ok()?, words.next()?.parse().ok()?));
    end().zip(end())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The error for a host whose login does this instead of starting an agent.
    async fn error_of(script: &str) -> String {
        Agent::start(&Shell::new("a", ["sh", "-c", script]), "assay").await.unwrap_err().to_string()
    }

    #[tokio::test]
    async fn other_programs_and_versions_are_named() {
        let error = error_of("printf Welcome; echo assay-agent-protocol 7").await;
        assert!(
            error.starts_with(&format!(
                "a: assay speaks version 7 of the agent's protocol, not {VERSION}; put"
            )),
            "{error}"
        );
        let error = error_of("echo 'assay-connection '; echo unrecognized subcommand >&2").await;
        assert!(
            error.starts_with("a: assay did not start as an agent: unrecognized subcommand; put"),
            "{error}"
        );
        let error =
            error_of(&format!("echo {GREETING} {VERSION}; head -c 24 >/dev/null; echo broken pipe >&2"))
                .await;
        assert!(error.starts_with("a: the connection to its agent has ended: broken pipe"), "{error}");
    }
}
