//! The harness's side of [`supervisor::tracer`]. A node has at most one tracer, which lives as long as it has a failpoint.

use crate::task::erased;
use nix::sys::socket::{MsgFlags, send};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use supervisor::{Failpoint, Notice, Order, Seen};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_blocking;

/// The tracer of a node, if it has one.
#[derive(Debug, Default)]
pub(super) struct TracerSlot {
    tracer: Mutex<Weak<Tracer>>,
    /// Locked until the tracer's process has ended, since the kernel allows no second one.
    turn: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Debug)]
struct Tracer {
    /// An order to arm comes with the place for its notices.
    orders: mpsc::UnboundedSender<(Order, Option<watch::Sender<Progress>>)>,
    starts: Arc<UnixStream>,
    next_number: AtomicUsize,
}

#[derive(Debug, Default)]
struct Progress {
    is_armed: bool,
    hits: Vec<String>,
    seen: Vec<Seen>,
}

/// A failpoint of a tracer. It is disarmed when it is dropped.
#[derive(Debug)]
pub(super) struct Traced {
    number: usize,
    /// `None` after it was disarmed.
    tracer: Option<Arc<Tracer>>,
    /// It closes after the last notice.
    progress: watch::Receiver<Progress>,
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl TracerSlot {
    /// `pids` are the processes of the node. The caller must keep others from starting meanwhile.
    pub(super) async fn arm(&self, pids: &[u32], failpoint: Failpoint) -> io::Result<Traced> {
        let running = self.tracer.lock().upgrade();
        let tracer = match running {
            Some(tracer) => tracer,
            None => self.spawn(pids).await?,
        };
        let number = tracer.next_number.fetch_add(1, Relaxed);
        let (notices, progress) = watch::channel(Progress::default());
        // If the tracer has ended, the channel of the notices closes.
        let _ = tracer.orders.send((Order::Arm(number, failpoint), Some(notices)));
        let mut traced = Traced { number, tracer: Some(tracer), progress, turn: Arc::clone(&self.turn) };
        let is_armed = traced.progress.wait_for(|progress| progress.is_armed).await.is_ok();
        is_armed.then_some(traced).ok_or_else(|| io::Error::other("the tracer has ended"))
    }

    async fn spawn(&self, pids: &[u32]) -> io::Result<Arc<Tracer>> {
        let turn = Arc::clone(&self.turn).lock_owned().await;
        let (socket, its_orders) = UnixStream::pair()?;
        let (starts, its_starts) = UnixStream::pair()?;
        socket.set_nonblocking(true)?;
        let socket = tokio::net::UnixStream::from_std(socket)?;
        let command = supervisor::tracer(pids, its_orders, its_starts)
            .ok_or_else(|| io::Error::other("that needs an x86-64 processor"))?;
        let mut process =
            tokio::process::Command::from(command).process_group(0).kill_on_drop(true).spawn()?;
        let (orders, unsent) = mpsc::unbounded_channel();
        let starts = Arc::new(starts);
        // It stays open until the tracer has read its last order.
        let open_starts = Arc::clone(&starts);
        tokio::spawn(erased(async move {
            if let Err(error) = converse(socket, unsent).await {
                tracing::warn!(%error, "a tracer has failed");
                let _ = process.start_kill();
            }
            let _ = process.wait().await;
            drop((open_starts, turn));
        }));
        let tracer = Arc::new(Tracer { orders, starts, next_number: 0.into() });
        *self.tracer.lock() = Arc::downgrade(&tracer);
        Ok(tracer)
    }

    fn starts(&self) -> Option<Arc<UnixStream>> {
        self.tracer.lock().upgrade().map(|tracer| Arc::clone(&tracer.starts))
    }

    /// Has the tracer attach to processes that a daemon has started. It misses their first calls.
    pub(super) async fn adopt(&self, pids: Vec<u32>) {
        let Some(starts) = self.starts() else { return };
        // An error means that the runtime is shutting down.
        let _ = spawn_blocking(move || pids.into_iter().for_each(|pid| announce(&starts, pid))).await;
    }

    /// Has the tracer attach to the process of a command before its program starts.
    #[expect(unsafe_code, reason = "code between fork and exec")]
    pub(super) fn follow(&self, command: &mut Command) {
        let Some(starts) = self.starts() else { return };
        let join = move || {
            announce(&starts, std::process::id());
            Ok(())
        };
        // SAFETY: it makes only system calls.
        unsafe { command.pre_exec(join) };
    }
}

/// Waits until the tracer has attached to a process.
fn announce(mut starts: &UnixStream, pid: u32) {
    // Errors mean that the tracer has ended since.
    let _ = send(starts.as_raw_fd(), &pid.to_ne_bytes(), MsgFlags::MSG_NOSIGNAL);
    let _ = starts.read_exact(&mut [0]);
}

/// Passes the orders to a tracer, and its notices to their failpoints, until both have ended.
async fn converse(
    mut socket: tokio::net::UnixStream,
    mut orders: mpsc::UnboundedReceiver<(Order, Option<watch::Sender<Progress>>)>,
) -> io::Result<()> {
    let (notices, mut input) = socket.split();
    let mut notices = BufReader::new(notices).lines();
    let mut failpoints = BTreeMap::new();
    let mut has_orders = true;
    loop {
        tokio::select! {
            order = orders.recv(), if has_orders => {
                let Some((order, progress)) = order else {
                    has_orders = false;
                    input.shutdown().await?;
                    continue;
                };
                if let Order::Arm(number, _) = &order && let Some(progress) = progress {
                    failpoints.insert(*number, progress);
                }
                input.write_all((serde_json::to_string(&order)? + "\n").as_bytes()).await?;
            }
            line = notices.next_line() => {
                let Some(line) = line? else { return Ok(()) };
                deliver(serde_json::from_str(&line)?, &mut failpoints);
            }
        }
    }
}

fn deliver(notice: Notice, failpoints: &mut BTreeMap<usize, watch::Sender<Progress>>) {
    let (Notice::Armed(number) | Notice::Hit(number, _) | Notice::Disarmed(number, _)) = notice;
    let is_last = matches!(notice, Notice::Disarmed(..));
    if let Some(progress) = failpoints.get(&number) {
        progress.send_modify(|progress| match notice {
            Notice::Armed(_) => progress.is_armed = true,
            Notice::Hit(_, call) => progress.hits.push(call),
            Notice::Disarmed(_, seen) => progress.seen = seen,
        });
    }
    if is_last {
        failpoints.remove(&number);
    }
}

impl Traced {
    pub(super) fn hits(&self) -> Vec<String> {
        self.progress.borrow().hits.clone()
    }

    pub(super) fn seen(&self) -> Vec<Seen> {
        self.progress.borrow().seen.clone()
    }

    /// Returns `false` if no hit can come any more.
    pub(super) async fn await_hit(&self) -> bool {
        self.progress.clone().wait_for(|progress| !progress.hits.is_empty()).await.is_ok()
    }

    /// Waits for the last notice, and after the last failpoint for the end of the tracer.
    pub(super) async fn disarm(&mut self) {
        let was_last = self.send_disarm();
        while self.progress.changed().await.is_ok() {}
        if was_last {
            drop(self.turn.lock().await);
        }
    }

    /// Returns whether that ends the tracer.
    fn send_disarm(&mut self) -> bool {
        let Some(tracer) = self.tracer.take() else { return false };
        // It fails if the tracer has ended.
        let _ = tracer.orders.send((Order::Disarm(self.number), None));
        Arc::into_inner(tracer).is_some()
    }
}

impl Drop for Traced {
    fn drop(&mut self) {
        self.send_disarm();
    }
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;
    use std::path::Path;
    use supervisor::Action;

    fn before_creating(folder: &Path, name: &str) -> Failpoint {
        let calls = vec!["open".to_owned(), "openat".to_owned()];
        Failpoint {
            except: Vec::new(),
            host: Ipv4Addr::UNSPECIFIED,
            reported: calls.clone(),
            calls,
            files: vec![folder.canonicalize().unwrap()],
            pattern: Some(name.to_owned()),
            is_by_peer: false,
            when: Some(1),
            action: Action::HoldBefore,
        }
    }

    #[tokio::test]
    async fn no_call_is_missed_after_a_start_or_after_a_held_call() {
        let folder = tempfile::tempdir().unwrap();
        let files = || ["a", "b", "c"].map(|name| folder.path().join(name).exists());
        let slot = TracerSlot::default();
        let mut first = slot.arm(&[], before_creating(folder.path(), "a")).await.unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", ": > a; : > b; : > c"]).current_dir(&folder);
        slot.follow(&mut command);
        let mut shell = tokio::process::Command::from(command).kill_on_drop(true).spawn().unwrap();
        assert!(first.await_hit().await);
        assert_eq!(files(), [false; 3]);

        let mut second = slot.arm(&[], before_creating(folder.path(), "c")).await.unwrap();
        first.disarm().await;
        assert!(second.await_hit().await);
        assert_eq!(files(), [true, true, false]);

        second.disarm().await;
        assert!(matches!(&second.seen()[..], [seen] if seen.call.ends_with("/b)")), "{:?}", second.seen());
        assert!(shell.wait().await.unwrap().success());
        assert_eq!(files(), [true; 3]);
    }
}
