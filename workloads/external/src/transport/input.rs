//! Writes messages to the standard input of a node's process.

use cluster::virtual_time::Untrapped;
use nix::libc::{FIONREAD, c_int};
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsRawFd;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use tokio::net::unix::pipe::Sender;
use tokio::sync::Notify;

/// Maximum number of messages that wait for a node, or for their time. Further ones are dropped, as in a real network.
pub(crate) const WAITING_MAX: usize = 200_000;
/// Maximum size of the messages that wait for a node, or for their time, in bytes.
pub(crate) const WAITING_BYTES_MAX: usize = 256 << 20;

/// Result of sending a message to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    Done,
    /// The process does not run.
    Down,
    /// The node reads too slowly, and the message was dropped.
    Full,
}

/// The network and a benchmark both write here, so one queue keeps their lines whole.
#[derive(Debug)]
pub(crate) struct Input {
    pipe: File,
    waiting: Mutex<Waiting>,
    has_waiting: Notify,
    /// Whether the node has answered its first requests. Before that, no client reaches it.
    is_ready: AtomicBool,
    is_closed: AtomicBool,
}

/// The messages that are not yet in the pipe.
#[derive(Debug, Default)]
struct Waiting {
    bytes: VecDeque<u8>,
    messages: usize,
}

impl Input {
    /// Takes a pipe that does not block.
    pub(crate) fn new(pipe: File) -> Input {
        let (is_ready, is_closed) = Default::default();
        Input { pipe, waiting: Mutex::default(), has_waiting: Notify::new(), is_ready, is_closed }
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock()
    }

    pub(crate) fn set_ready(&self) {
        self.is_ready.store(true, Relaxed);
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.is_ready.load(Relaxed) && self.is_open()
    }

    /// Refuses all further messages, and drops the waiting ones.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Relaxed);
        *self.waiting() = Waiting::default();
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.is_closed.load(Relaxed)
    }

    /// Queues a message for [`Input::write_all`]. A node that is not ready gets only messages that are `early`.
    pub(crate) fn deliver(&self, line: &[u8], early: bool) -> Delivery {
        if !(self.is_ready() || (early && self.is_open())) {
            return Delivery::Down;
        }
        let mut waiting = self.waiting();
        if waiting.messages >= WAITING_MAX || waiting.bytes.len() > WAITING_BYTES_MAX {
            return Delivery::Full;
        }
        if waiting.bytes.is_empty() {
            self.has_waiting.notify_one();
        }
        waiting.bytes.extend(line);
        waiting.messages += 1;
        Delivery::Done
    }

    /// Writes lines on the caller's thread. The part that does not fit into the pipe follows later.
    pub(crate) fn write_now(&self, lines: &[u8]) {
        let mut waiting = self.waiting();
        waiting.bytes.extend(lines);
        if self.flush(&mut waiting).is_err() {
            self.has_waiting.notify_one();
        }
    }

    /// Writes the waiting messages. A full pipe is an error.
    fn flush(&self, waiting: &mut Waiting) -> io::Result<()> {
        while !waiting.bytes.is_empty() {
            let (first, _) = waiting.bytes.as_slices();
            let written = Untrapped(&self.pipe).write(first)?;
            let lines = || first[..written].iter().filter(|byte| **byte == b'\n').count();
            waiting.messages =
                if written == waiting.bytes.len() { 0 } else { waiting.messages.saturating_sub(lines()) };
            waiting.bytes.drain(..written);
        }
        Ok(())
    }

    /// Writes messages as they come, until the process closes its input.
    pub(crate) async fn write_all(&self) {
        let pipe = self.pipe.try_clone().and_then(Sender::from_file);
        while let Ok(pipe) = &pipe
            && pipe.writable().await.is_ok()
        {
            match pipe.try_io(|| self.flush(&mut self.waiting())) {
                Ok(()) => self.has_waiting.notified().await,
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(_) => break,
            }
        }
        self.close();
    }

    /// Size of the messages that are not yet in the pipe.
    pub(crate) fn waiting_bytes(&self) -> usize {
        self.waiting().bytes.len()
    }

    /// Size of the data in the pipe that the process has not read.
    #[expect(unsafe_code, reason = "nix has no call for it")]
    pub(crate) fn unread_bytes(&self) -> usize {
        let mut bytes: c_int = 0;
        // SAFETY: the descriptor is open, and FIONREAD writes one int. Source: pipe(7).
        unsafe { nix::libc::ioctl(self.pipe.as_raw_fd(), FIONREAD, &raw mut bytes) };
        usize::try_from(bytes).unwrap_or(0)
    }
}
