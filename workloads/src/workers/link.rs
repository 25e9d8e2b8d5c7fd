//! The coordinator's end of the stream to one worker.

use super::protocol::{GREETING_START, HEARTBEAT, Report, SILENCE_MAX, greeting};
use cluster::task::erased;
use remote::Login;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdin, Command};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Time limit for the worker's greeting, which includes the login.
const GREETING_LIMIT: Duration = Duration::from_secs(60);
/// Maximum length of a line in bytes.
const LINE_BYTES_MAX: u64 = 16 << 20;
/// Number of the last lines on the command's standard error that explain a loss.
const COMPLAINTS_MAX: usize = 3;

/// Why a worker is lost.
#[derive(Debug)]
pub(super) struct Loss(pub(super) String);

/// A report, or why the worker is lost. The greeting counts as [`Report::Done`].
pub(super) struct Message {
    pub(super) worker: usize,
    pub(super) arrived: Instant,
    pub(super) report: Result<Report, Loss>,
}

/// The worker's input ends when `lines` is dropped.
pub(super) struct Link {
    pub(super) lines: mpsc::UnboundedSender<String>,
    pub(super) received_bytes: Arc<AtomicU64>,
    /// Ends after the command has.
    pub(super) reader: JoinHandle<()>,
}

impl Link {
    /// Starts a command that carries the streams of `assay worker`. Must be called in a runtime.
    pub(super) fn open(mut command: Command, worker: usize, messages: mpsc::Sender<Message>) -> Link {
        // In a group of its own, Ctrl-C does not reach it, and the coordinator can still fetch results.
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true);
        let (lines, unsent) = mpsc::unbounded_channel();
        let received_bytes = Arc::<AtomicU64>::default();
        let bytes = Arc::clone(&received_bytes);
        let reader = tokio::spawn(erased(async move {
            let why = carry(command, unsent, worker, &messages, &bytes).await;
            let _ = messages.send(Message { worker, arrived: Instant::now(), report: Err(Loss(why)) }).await;
        }));
        Link { lines, received_bytes, reader }
    }
}

async fn write(mut input: ChildStdin, mut lines: mpsc::UnboundedReceiver<String>) {
    while let Some(line) = timeout(HEARTBEAT, lines.recv()).await.unwrap_or(Some(String::new()))
        && input.write_all((line + "\n").as_bytes()).await.is_ok()
    {}
}

/// Runs the command, and returns why the worker is lost.
async fn carry(
    mut command: Command,
    lines: mpsc::UnboundedReceiver<String>,
    worker: usize,
    messages: &mpsc::Sender<Message>,
    bytes: &AtomicU64,
) -> String {
    let mut login = Login::begin().await;
    let (child, mut output, complaints) = loop {
        if lines.is_closed() {
            return "it is no longer needed".to_owned();
        }
        let mut child = match command.spawn() {
            Ok(child) => child,
            Err(error) => return format!("it cannot start: {error}"),
        };
        let complaints = tokio::spawn(erased(last_lines(child.stderr.take().expect("it is a pipe"))));
        let mut output = BufReader::new(child.stdout.take().expect("it is a pipe"));
        let mut input = child.stdin.take().expect("it is a pipe");
        // A command that has ended explains the reason in its output.
        let _ = input.write_all((greeting() + "\n").as_bytes()).await;
        let Err(Loss(why)) = greet(&mut output).await else {
            tokio::spawn(erased(write(input, lines)));
            break (child, output, complaints);
        };
        let why = explain(why, child, complaints).await;
        if !login.retries(&why).await {
            return why;
        }
    };
    drop(login);
    let mut report = Report::Done;
    loop {
        // Without a receiver the coordinator is ending, and only waits for the end of the stream.
        let _ = messages.send(Message { worker, arrived: Instant::now(), report: Ok(report) }).await;
        report = match next_report(&mut output, bytes).await {
            Ok(report) => report,
            Err(Loss(why)) => return explain(why, child, complaints).await,
        };
    }
}

/// Ends the command, and adds its last errors to `why`.
async fn explain(why: String, mut child: Child, complaints: JoinHandle<Vec<String>>) -> String {
    // A command that has closed its output gets a moment to say why.
    if timeout(HEARTBEAT, child.wait()).await.is_err() {
        let _ = child.kill().await;
    }
    let complaints = timeout(HEARTBEAT, complaints).await.ok().and_then(Result::ok).unwrap_or_default();
    if complaints.is_empty() { why } else { format!("{why} ({})", complaints.join("; ")) }
}

async fn greet(output: &mut (impl AsyncBufRead + Unpin)) -> Result<(), Loss> {
    let until = Instant::now() + GREETING_LIMIT;
    while Instant::now() < until {
        let line = next_line(output, GREETING_LIMIT).await?;
        match line.find(GREETING_START).map(|start| &line[start..]) {
            Some(other) if other == greeting() => return Ok(()),
            Some(other) => {
                let own = greeting();
                return Err(Loss(format!("it is `{other}`, and the coordinator `{own}`; use one version")));
            }
            None => {}
        }
    }
    Err(Loss(format!("it sent no greeting in {} s", GREETING_LIMIT.as_secs())))
}

async fn next_report(output: &mut (impl AsyncBufRead + Unpin), bytes: &AtomicU64) -> Result<Report, Loss> {
    loop {
        let line = next_line(output, SILENCE_MAX).await?;
        bytes.fetch_add(line.len() as u64 + 1, Relaxed);
        if !line.is_empty() {
            return serde_json::from_str(&line)
                .map_err(|error| Loss(format!("its report is unreadable: {error}")));
        }
    }
}

async fn next_line(output: &mut (impl AsyncBufRead + Unpin), limit: Duration) -> Result<String, Loss> {
    let mut line = Vec::new();
    match timeout(limit, output.take(LINE_BYTES_MAX).read_until(b'\n', &mut line)).await {
        Ok(Ok(_)) if line.pop() == Some(b'\n') => Ok(String::from_utf8_lossy(&line).into_owned()),
        Ok(Ok(length)) if length as u64 == LINE_BYTES_MAX => {
            Err(Loss("it sent a line without an end".to_owned()))
        }
        Ok(Ok(_)) => Err(Loss("its stream has ended".to_owned())),
        Ok(Err(error)) => Err(Loss(format!("its stream is broken: {error}"))),
        Err(_) => Err(Loss(format!("it was silent for {} s", limit.as_secs()))),
    }
}

async fn last_lines(errors: ChildStderr) -> Vec<String> {
    let (mut errors, mut last) = (BufReader::new(errors), Vec::new());
    while let Ok(line) = next_line(&mut errors, Duration::MAX).await {
        last.extend(Some(line.trim().to_owned()).filter(|line| !line.is_empty()));
        last.drain(..last.len().saturating_sub(COMPLAINTS_MAX));
    }
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn loss_is_explained() {
        let greets = format!("echo Welcome; echo '{}'", greeting());
        for (script, reports, why) in [
            ("echo 'no route to host' >&2".to_owned(), 0, "its stream has ended (no route to host)"),
            (format!("echo '{GREETING_START}protocol 0'"), 0, "use one version"),
            (format!("{greets}; echo; echo '\"done\"'; printf '\"do'"), 2, "its stream has ended"),
            (format!("{greets}; echo nonsense"), 1, "unreadable"),
        ] {
            let (sender, mut messages) = mpsc::channel(8);
            let mut command = Command::new("sh");
            command.args(["-c", &script]);
            let _link = Link::open(command, 0, sender);
            for _ in 0..reports {
                assert!(matches!(messages.recv().await.unwrap().report, Ok(Report::Done)), "{script}");
            }
            let Loss(told) = messages.recv().await.unwrap().report.unwrap_err();
            assert!(told.contains(why), "{script}: {told}");
        }
    }
}
