//! Reads the messages that a node prints on standard output.

use super::network::Network;
use cluster::virtual_time::{self, Untrapped};
use evidence::complaint::ComplaintKind;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc::PIPE_BUF;
use parking_lot::{Mutex, MutexGuard};
use std::fs::File;
use std::io::{self, BufRead, ErrorKind, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use tokio::net::unix::pipe::Receiver;
use tokio::sync::Notify;
use tokio::task::coop::consume_budget;

/// Maximum length of a message, in bytes.
const LINE_BYTES_MAX: usize = 16 << 20;
/// Read buffer size in bytes.
const BUFFER_BYTES: usize = 1 << 16;
/// Linux's default limit for the capacity of a pipe. Source: pipe(7).
const WIDE_PIPE_BYTES: i32 = 1 << 20;
/// Antithesis's SDK for Python prints this when it opens its file.
const SDK_BANNER: &[u8] = b"Assertion output will be sent to: ";

/// Gets each line first, and returns whether it has taken it.
pub(crate) type Take<'a> = &'a mut dyn FnMut(&[u8]) -> bool;

/// The output of one process. [`Output::read_all`] gives it to the network, unless a benchmark has borrowed it.
#[derive(Debug)]
pub(crate) struct Output {
    pub(crate) network: Arc<Network>,
    pub(crate) node: String,
    pipe: File,
    /// Number of lines that the node has printed, over all its starts.
    lines: Arc<AtomicU64>,
    state: Mutex<LineReader>,
    /// Notified when a loan begins or ends.
    changed_hands: Notify,
}

#[derive(Debug, Default)]
struct LineReader {
    buffer: Vec<u8>,
    /// The start of a line whose end has not been read.
    line: Vec<u8>,
    is_too_long: bool,
    is_pipe_wide: bool,
    is_lent: bool,
    has_ended: bool,
}

impl Output {
    /// Takes a pipe that does not block.
    pub(crate) fn new(network: Arc<Network>, node: String, pipe: File, lines: Arc<AtomicU64>) -> Output {
        let state = Mutex::new(LineReader { buffer: vec![0; BUFFER_BYTES], ..LineReader::default() });
        Output { network, node, pipe, lines, state, changed_hands: Notify::new() }
    }

    fn lock(&self) -> MutexGuard<'_, LineReader> {
        self.state.lock()
    }

    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.pipe.as_fd()
    }

    /// Begins or ends a loan. Returns false if nothing has changed, or the output has ended.
    pub(crate) fn set_lent(&self, is_lent: bool) -> bool {
        let mut state = self.lock();
        if state.is_lent == is_lent || (is_lent && state.has_ended) {
            return false;
        }
        state.is_lent = is_lent;
        self.changed_hands.notify_one();
        true
    }

    /// Gives each line to the network, until the process closes its output.
    pub(crate) async fn read_all(&self) {
        while !self.lock().has_ended {
            let read_on = async {
                if self.lock().is_lent {
                    return std::future::pending().await;
                }
                // Registered only here, since each answer to a benchmark would wake this thread otherwise.
                let pipe = Receiver::from_file(self.pipe.try_clone()?)?;
                loop {
                    pipe.readable().await?;
                    let read = pipe.try_io(|| match &mut *self.lock() {
                        state if state.is_lent => Ok(false),
                        state => self.read_with(state, &mut |_| false),
                    });
                    if matches!(read, Ok(false)) {
                        return io::Result::Ok(());
                    }
                    // A process that prints without end must not starve the other tasks.
                    consume_budget().await;
                }
            };
            tokio::select! {
                read = read_on => if read.is_err() { return },
                () = self.changed_hands.notified() => {}
            }
        }
    }

    /// Reads once on the caller's thread. Returns false at the end of the output.
    pub(crate) fn read_now(&self, take: Take<'_>) -> bool {
        self.read_with(&mut self.lock(), take).unwrap_or(true)
    }

    /// A pause cuts short a long write that waits for a full pipe, and unbuffered Python then drops the rest of the line. A
    /// user's pipes share a quota, so this may fail, which would make a run on virtual time depend on other processes.
    fn widen_pipe(&self) {
        if !virtual_time::is_chosen() {
            let _ = fcntl(&self.pipe, FcntlArg::F_SETPIPE_SZ(WIDE_PIPE_BYTES));
        }
    }

    /// The only error is an empty pipe.
    fn read_with(&self, state: &mut LineReader, take: Take<'_>) -> io::Result<bool> {
        let LineReader { buffer, line, is_too_long, is_pipe_wide, has_ended, .. } = state;
        let length = match Untrapped(&self.pipe).read(buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Err(error),
            // A pipe that fails has ended too.
            read => read.unwrap_or(0),
        };
        *has_ended = length == 0;
        let mut rest = &buffer[..length];
        while !rest.is_empty() {
            rest.read_until(b'\n', line).expect("memory can be read");
            if line.len() > PIPE_BUF && !std::mem::replace(is_pipe_wide, true) {
                self.widen_pipe();
            }
            if line.len() > LINE_BYTES_MAX && !std::mem::replace(is_too_long, true) {
                let number = self.lines.load(Relaxed) + 1;
                let text = String::from_utf8_lossy(&line[..1000]);
                self.network.complaints.add(&self.node, ComplaintKind::LongLine, Some(number), &text);
            }
            if let Some(text) = line.strip_suffix(b"\n") {
                let number = self.lines.fetch_add(1, Relaxed) + 1;
                let is_ignored = text.iter().all(u8::is_ascii_whitespace) || text.starts_with(SDK_BANNER);
                if !std::mem::take(is_too_long) && !is_ignored && !take(text) {
                    self.network.on_line(&self.node, number, text);
                }
                line.clear();
            } else if *is_too_long {
                line.clear();
            }
        }
        Ok(length > 0)
    }
}
