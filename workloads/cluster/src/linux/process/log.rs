//! The output of processes: copied to a file of bounded size, and quoted in errors.

use super::arrivals::TimedLog;
use checker::render::without_colours;
use evidence::stack;
use std::fs::File;
use std::io::{self, PipeWriter, Read, Seek, SeekFrom};
use std::path::Path;
use std::thread;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// Maximum size of a log in bytes. Beyond it, only the end of each process's output is kept.
const LOG_BYTES_MAX: u64 = 64 << 20;
/// Maximum size of a log excerpt in an error.
const LOG_TAIL_LINES: usize = 20;
const LOG_TAIL_BYTES: usize = 64 << 10;
/// Time limit for the rest of an ended process's output. A process that escaped may still hold the pipe.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(500);

/// A thread that reads a pipe to its end. It does not depend on the runtime, so a busy harness never blocks a server.
#[derive(Debug)]
pub struct Output(oneshot::Receiver<String>);

impl Output {
    /// Returns the pipe for a process's output, which is appended to `log`.
    pub fn begin(mut log: Option<TimedLog>) -> io::Result<(Output, PipeWriter)> {
        let ((mut reader, writer), (sender, receiver)) = (io::pipe()?, oneshot::channel());
        let mut size = log.as_ref().map_or(Ok(0), TimedLog::size)?;
        let copy = move || {
            let mut buffer = vec![0; LOG_TAIL_BYTES];
            let mut tail = Vec::new();
            let mut dropped = 0;
            while let Ok(read @ 1..) = reader.read(&mut buffer) {
                tail.extend(&buffer[..read]);
                if tail.len() > 2 * LOG_TAIL_BYTES {
                    tail.drain(..tail.len() - LOG_TAIL_BYTES);
                }
                size += read as u64;
                match &mut log {
                    // On a full disk the pipe must still be read, or the process would hang.
                    Some(log) if size <= LOG_BYTES_MAX => drop(log.append(&buffer[..read])),
                    Some(_) | None => dropped += read,
                }
            }
            if let Some(log) = log.as_mut()
                && dropped > 0
            {
                let kept = &tail[tail.len().saturating_sub(dropped)..];
                let note = format!("\n--- the log is full; {} bytes were dropped\n", dropped - kept.len());
                drop(log.append(&[note.as_bytes(), kept].concat()));
            }
            drop(sender.send(String::from_utf8_lossy(&tail).into_owned()));
        };
        thread::Builder::new().name("output".to_owned()).spawn(copy)?;
        Ok((Output(receiver), writer))
    }

    /// Waits until the output of an ended process is read, and returns its end.
    pub async fn drain(self) -> String {
        timeout(DRAIN_TIMEOUT, self.0).await.ok().and_then(Result::ok).unwrap_or_default()
    }
}

pub fn log_tail(log: &Path) -> String {
    let read = || -> io::Result<String> {
        let mut file = File::open(log)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(LOG_TAIL_BYTES as u64)))?;
        let mut bytes = Vec::new();
        file.take(LOG_TAIL_BYTES as u64).read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    };
    match read() {
        Ok(text) => tail(&without_colours(&text)),
        Err(error) => format!("({}: {error})", log.display()),
    }
}

/// The last lines of some output in one line, without the harness's own. The last one alone often names only a file with
/// details. The message of a crash stands in place of its stack trace.
pub fn last_lines(output: &str) -> String {
    const LINES: usize = 4;
    let output = without_colours(output);
    let lines = stack::of_last_start(&output);
    let last = &lines[lines.len().saturating_sub(LINES)..];
    let message = stack::message(&lines);
    let shown = if message.iter().all(|line| last.contains(line)) { last } else { message };
    shown.iter().map(|line| line.trim()).collect::<Vec<_>>().join(" / ").replace(char::is_control, " ")
}

/// The last lines of a log. The cause of a crash is put before them if a long stack trace separates it from them.
fn tail(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    let last = &lines[lines.len().saturating_sub(LOG_TAIL_LINES)..];
    let of_last_start = stack::of_last_start(log);
    let hidden = stack::cause(&of_last_start).iter().filter(|line| !last.contains(line));
    hidden.chain(last).copied().collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_words_of_a_process_hold_its_panic() {
        let trace: String = (0..100).map(|n| format!("{n}: at main.rs\n")).collect();
        let words = tail(&format!("started\nthread 'main' panicked at main.rs:1:\nout of luck\n{trace}"));
        let lines: Vec<&str> = words.lines().collect();
        assert_eq!(lines[..2], ["thread 'main' panicked at main.rs:1:", "out of luck"]);
        assert_eq!(lines.len(), 2 + LOG_TAIL_LINES);
        assert_eq!(lines.last(), Some(&"99: at main.rs"));
        assert_eq!(tail("one\ntwo"), "one\ntwo");
        assert_eq!(tail(""), "");
    }
}
