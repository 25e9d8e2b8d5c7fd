//! The process of a model. Reads and writes its pipes on the caller's thread, with limits on time and size.

use crate::protocol::wide;
use checker::Cancel;
use checker::user_model::{Channel, Failure};
use cluster::testbed::last_lines;
use evidence::duration;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, poll};
use std::io::{self, ErrorKind, PipeReader, PipeWriter, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

const ANSWER_BYTES_MAX: usize = 64 << 20;
const LOG_BYTES: usize = 1000;
/// The capacity of a pipe.
const READ_BYTES: usize = 64 << 10;
/// Time between two checks for the end of the process or of the run.
const LOOK_MS: u16 = 20;

/// Ends its process group when its input closes, so a model that hangs outlives neither its check nor this program.
struct Guard(Child);

impl Drop for Guard {
    fn drop(&mut self) {
        // Closes the input first.
        let _ = self.0.wait();
    }
}

pub(super) struct Process {
    child: Child,
    _guard: Guard,
    input: PipeWriter,
    /// Standard output and error, until they close.
    outputs: [Option<PipeReader>; 2],
    answer: Vec<u8>,
    log: Vec<u8>,
    buffer: Vec<u8>,
    cancel: Cancel,
}

impl Process {
    pub(super) fn start(mut command: Command, cancel: Cancel) -> io::Result<Process> {
        let mut guard = Command::new("/bin/sh");
        guard.args(["-c", "read _; kill -s KILL 0"]).process_group(0);
        let guard = Guard(guard.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?);
        let [(stdin, input), (output, stdout), (errors, stderr)] = [io::pipe()?, io::pipe()?, io::pipe()?];
        for pipe in [input.as_fd(), output.as_fd(), errors.as_fd()] {
            fcntl(pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        }
        command.stdin(stdin).stdout(stdout).stderr(stderr).process_group(guard.0.id().cast_signed());
        let child = command.spawn().map_err(|why| {
            io::Error::other(format!(
                "{} or its interpreter cannot start: {why}; install it",
                command.get_program().display()
            ))
        })?;
        let outputs = [Some(output), Some(errors)];
        Ok(Process {
            child,
            _guard: guard,
            input,
            outputs,
            answer: Vec::new(),
            log: Vec::new(),
            buffer: vec![0; READ_BYTES],
            cancel,
        })
    }

    /// Waits until a pipe is ready, and reads each output once. Returns whether the answer has grown.
    fn receive(&mut self, wants_to_write: bool, wait_ms: u16) -> bool {
        let readable = self.outputs.iter().flatten().map(|pipe| PollFd::new(pipe.as_fd(), PollFlags::POLLIN));
        let writable = wants_to_write.then(|| PollFd::new(self.input.as_fd(), PollFlags::POLLOUT));
        // After a signal, the reads find nothing.
        let _ = poll(&mut Vec::from_iter(readable.chain(writable)), wait_ms);
        let before = self.answer.len();
        for (pipe, bytes) in self.outputs.iter_mut().zip([&mut self.answer, &mut self.log]) {
            match pipe.as_mut().map(|pipe| pipe.read(&mut self.buffer)) {
                Some(Ok(0)) => *pipe = None,
                Some(Ok(count)) => bytes.extend_from_slice(&self.buffer[..count]),
                Some(Err(_)) | None => {}
            }
        }
        self.log.drain(..self.log.len().saturating_sub(LOG_BYTES));
        self.answer.len() > before
    }

    fn failure(&self, what: &str) -> Failure {
        let start = String::from_utf8_lossy(&self.answer[..self.answer.len().min(200)]);
        let output = if start.is_empty() { String::new() } else { format!("; it had printed `{start}`") };
        Failure(format!("the model {what}{output}"))
    }
}

impl Channel for Process {
    fn exchange(&mut self, line: &str, limit: Duration) -> Result<String, Failure> {
        let begun = Instant::now();
        let line = (wide::unwrap(line.to_owned()) + "\n").into_bytes();
        let mut unsent = &line[..];
        let mut status: Option<ExitStatus> = None;
        loop {
            if !unsent.is_empty() {
                match self.input.write(unsent) {
                    Ok(count) => unsent = &unsent[count..],
                    Err(why) if why.kind() == ErrorKind::BrokenPipe => unsent = &[],
                    Err(_) => {}
                }
            }
            let searched = self.answer.len();
            let has_more = self.receive(!unsent.is_empty(), LOOK_MS);
            // Further lines are a part of the answer, which is then no JSON.
            if self.answer[searched..].contains(&b'\n') {
                let answer = std::mem::take(&mut self.answer);
                return Ok(wide::wrap(String::from_utf8_lossy(&answer).trim_end()).into_owned());
            }
            if self.answer.len() > ANSWER_BYTES_MAX {
                return Err(
                    self.failure(&format!("printed a line of more than {} MiB", ANSWER_BYTES_MAX >> 20))
                );
            }
            if let Some(status) = status
                && !has_more
            {
                let hint = if status.success() {
                    " (it must answer until its input ends; with a library, call `run`)"
                } else {
                    ""
                };
                return Err(self.failure(&format!("ended with {status}{hint}")));
            }
            status = self.child.try_wait().ok().flatten();
            if self.cancel.is_cancelled() {
                return Err(self.failure("was interrupted"));
            }
            if begun.elapsed() > limit {
                let limit = duration::format(limit);
                return Err(self.failure(&format!("did not answer within {limit} (it must flush each line)")));
            }
        }
    }

    fn log(&mut self) -> String {
        self.receive(false, 0);
        last_lines(&String::from_utf8_lossy(&self.log))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
