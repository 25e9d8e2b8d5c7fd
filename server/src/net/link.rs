//! The connection to one peer, for messages to that peer.
//!
//! The sending thread writes directly to the socket as far as that does not block, so that a message needs no thread
//! switch. The link's own thread connects, writes the remaining bytes, and checks that the peer responds. Nothing waits
//! for a peer: without a connection, or if too much is queued, messages are refused. Raft is told so and tolerates the
//! loss.

use super::frame::{self, Frame, FrameBuffer, FrameError};
use super::handshake::{HandshakeError, Purpose};
use super::stream::{self, PeerStream};
use super::{Address, Settings, introduce, socket};
use crate::metrics::Traffic;
use crate::net::Receiver;
use crate::replica::peer::PeerMessage;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::socket::{MsgFlags, recv, send};
use parking_lot::{Condvar, Mutex, MutexGuard};
use raft::types::NodeId;
use rustls::Connection;
use std::io::{self, Read as _, Write};
use std::net::{Shutdown, TcpStream};
use std::os::fd::{AsFd as _, AsRawFd};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

/// Maximum number of bytes queued for a connected peer. Heartbeats must fit beside the largest entry.
const PENDING_BYTES_MAX: usize = 48 << 20;
/// Capacity above which the buffer is shrunk after a burst.
const PENDING_BYTES_KEPT: usize = 1 << 20;
/// Interval of round-trip measurements. As in etcd.
const MEASURE_EVERY: Duration = Duration::from_secs(5);
/// While the link's thread waits for a pong, it checks for data to write at this interval.
const MEASURE_SLICE_MS: u8 = 5;
/// Pause between attempts to connect.
const BACKOFF: Duration = Duration::from_millis(100);
/// Pause after the peer refused the connection, which lasts until an operator changes something.
const BACKOFF_REFUSED: Duration = Duration::from_secs(1);

/// The sending half of a link. Dropping it ends the link.
#[derive(Debug)]
pub(crate) struct Link {
    shared: Arc<LinkState>,
    thread: Option<thread::JoinHandle<()>>,
}

#[derive(Debug)]
struct LinkState {
    to: NodeId,
    traffic: Arc<Traffic>,
    state: Mutex<State>,
    wake: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// `None` without a connection.
    stream: Option<Arc<TcpStream>>,
    /// The TLS session, if the connection is encrypted.
    session: Option<Box<Connection>>,
    /// Complete frames, not encrypted yet.
    pending: Vec<u8>,
    /// Bytes for the socket: frames, encrypted if there is a TLS session. The first one may be partly sent.
    sealed: Vec<u8>,
    /// Whether the link's thread is writing bytes that precede `pending`.
    writing: bool,
    broken: bool,
    stopped: bool,
}

impl State {
    /// Moves the pending frames to `sealed`, encrypted if there is a TLS session.
    fn seal(&mut self) -> io::Result<()> {
        match &mut self.session {
            None if self.sealed.is_empty() => std::mem::swap(&mut self.sealed, &mut self.pending),
            None => self.sealed.append(&mut self.pending),
            Some(session) => {
                stream::seal(session, &self.pending, &mut self.sealed)?;
                // Messages of TLS itself, such as key updates.
                while session.wants_write() {
                    session.write_tls(&mut self.sealed)?;
                }
                self.pending.clear();
            }
        }
        Ok(())
    }

    /// Sends as much as the socket accepts without blocking.
    fn send_nonblocking(&mut self, stream: &TcpStream, traffic: &Traffic) -> io::Result<()> {
        self.seal()?;
        let sent = send_nonblocking(stream, &self.sealed)?;
        traffic.sent.add(sent as u64);
        if sent == self.sealed.len() {
            self.sealed.clear();
            self.sealed.shrink_to(PENDING_BYTES_KEPT);
            self.pending.shrink_to(PENDING_BYTES_KEPT);
        } else {
            self.sealed.drain(..sent);
        }
        Ok(())
    }

    fn is_waiting(&self) -> bool {
        !self.pending.is_empty() || !self.sealed.is_empty()
    }

    /// Resets the state of the connection.
    fn clear(&mut self) {
        self.stream = None;
        self.session = None;
        self.pending.clear();
        self.sealed.clear();
        self.writing = false;
    }
}

impl Link {
    /// Starts a thread that connects to member `to` at one of `addresses`, and reconnects when necessary.
    pub(crate) fn start(
        to: NodeId,
        addresses: Vec<Address>,
        settings: Settings,
        receiver: Arc<dyn Receiver>,
    ) -> io::Result<Link> {
        let traffic = settings.metrics.peers.of(to);
        let shared = Arc::new(LinkState { to, traffic, state: Mutex::default(), wake: Condvar::new() });
        let link_thread = LinkThread { shared: shared.clone(), addresses, settings, receiver };
        let thread = thread::Builder::new().name(format!("to-{to}")).spawn(move || link_thread.run())?;
        Ok(Link { shared, thread: Some(thread) })
    }

    /// Queues a message; [`flush`](Self::flush) sends it. Returns `false` if it is certain that the message will not be
    /// sent.
    pub(crate) fn queue(&self, message: &PeerMessage) -> bool {
        let mut state = self.shared.state.lock();
        if state.stream.is_none()
            || state.broken
            || state.pending.len() + state.sealed.len() > PENDING_BYTES_MAX
        {
            return false;
        }
        frame::put_peer_message(&mut state.pending, message);
        true
    }

    /// Sends queued messages as far as the socket accepts them without blocking; the link's thread sends the rest.
    pub(crate) fn flush(&self) {
        let mut state = self.shared.state.lock();
        let Some(stream) = state.stream.clone() else { return };
        if state.pending.is_empty() {
            return;
        }
        if !state.writing && !state.broken {
            match state.send_nonblocking(&stream, &self.shared.traffic) {
                Ok(()) if !state.is_waiting() => return,
                Ok(()) => {}
                Err(error) => {
                    tracing::debug!(peer = %self.shared.to, %error, "cannot send");
                    state.broken = true;
                }
            }
        }
        self.shared.wake.notify_one();
    }

    fn stop(&self) {
        let mut state = self.shared.state.lock();
        state.stopped = true;
        if let Some(stream) = &state.stream {
            let _ = stream.shutdown(Shutdown::Both);
        }
        self.shared.wake.notify_one();
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.stop();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// Writes as much as the socket accepts without blocking.
fn send_nonblocking(stream: &TcpStream, bytes: &[u8]) -> io::Result<usize> {
    let mut sent = 0;
    while sent < bytes.len() {
        match send(stream.as_raw_fd(), &bytes[sent..], MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL) {
            Ok(count) => sent += count,
            Err(Errno::EAGAIN) => break,
            Err(Errno::EINTR) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
    Ok(sent)
}

/// The state of the link's thread.
struct LinkThread {
    shared: Arc<LinkState>,
    addresses: Vec<Address>,
    settings: Settings,
    receiver: Arc<dyn Receiver>,
}

impl LinkThread {
    fn run(self) {
        let peer = self.shared.to;
        let mut last_error = String::new();
        for address in self.addresses.iter().cycle() {
            let pause = match self.connect(address) {
                Ok(stream) => {
                    tracing::info!(%peer, %address, "connected to peer");
                    last_error.clear();
                    let why = self.run_connection(stream);
                    if self.stopped() {
                        return;
                    }
                    tracing::warn!(%peer, %address, why, "lost the connection to peer");
                    self.receiver.unreachable(peer);
                    Duration::ZERO
                }
                Err(error) => {
                    // The same error is logged only once in a row.
                    let text = error.to_string();
                    let is_new = last_error != text;
                    if is_new {
                        tracing::warn!(%peer, %address, error = text, "cannot connect to peer");
                        last_error = text;
                    }
                    match error {
                        HandshakeError::Io(_) => BACKOFF,
                        HandshakeError::Removed => {
                            self.receiver.removed(peer);
                            BACKOFF_REFUSED
                        }
                        HandshakeError::Replaced { member } => {
                            if is_new && member == self.settings.own.node {
                                self.receiver.replaced(peer);
                            }
                            BACKOFF_REFUSED
                        }
                        HandshakeError::NotPeerProtocol
                        | HandshakeError::Tls(_)
                        | HandshakeError::Encrypted
                        | HandshakeError::NoCertificate
                        | HandshakeError::Version { .. }
                        | HandshakeError::Cluster { .. }
                        | HandshakeError::Node { .. }
                        | HandshakeError::Refused => BACKOFF_REFUSED,
                    }
                }
            };
            let mut state = self.shared.state.lock();
            if !state.stopped && !pause.is_zero() {
                self.shared.wake.wait_for(&mut state, pause);
            }
            if state.stopped {
                return;
            }
        }
    }

    fn stopped(&self) -> bool {
        self.shared.state.lock().stopped
    }

    fn connect(&self, address: &Address) -> Result<PeerStream, HandshakeError> {
        let mut stream = socket::connect(address, &self.settings)?;
        let (own, to) = (self.settings.own, self.shared.to);
        introduce::call(&mut stream, own, to, Purpose::Messages, self.receiver.as_ref())?;
        Ok(stream)
    }

    /// Serves a connection until it ends. Returns the reason.
    fn run_connection(&self, stream: PeerStream) -> String {
        let (stream, session) = stream.into_parts();
        let stream = Arc::new(stream);
        let mut state = self.shared.state.lock();
        state.clear();
        state.broken = false;
        (state.stream, state.session) = (Some(stream.clone()), session);
        drop(state);
        self.receiver.reachable(self.shared.to);
        let why = self.serve(&stream);
        let mut state = self.shared.state.lock();
        state.clear();
        let _ = stream.shutdown(Shutdown::Both);
        why
    }

    fn serve(&self, stream: &TcpStream) -> String {
        let (from, to) = (self.shared.to, self.settings.own.node);
        let mut replies = Replies { buffer: FrameBuffer::default(), from, to };
        let mut last_received = Instant::now();
        let mut next_ping = last_received;
        let mut next_measure = last_received;
        let mut pings = 0;
        loop {
            let mut state = self.shared.state.lock();
            if !state.stopped && !state.broken && !state.is_waiting() {
                self.shared.wake.wait_until(&mut state, next_ping);
            }
            if state.stopped {
                return "stopping".into();
            }
            if state.broken {
                return "cannot send".into();
            }
            let now = Instant::now();
            let pinged = now >= next_ping;
            if pinged {
                pings += 1;
                frame::put(&mut state.pending, &Frame::Ping(pings));
                next_ping = now + self.settings.heartbeat;
            }
            let is_measuring = pinged && now >= next_measure;
            if let Err(error) = self.write(stream, state) {
                return error.to_string();
            }
            let last_pong = if is_measuring {
                next_measure = now + MEASURE_EVERY;
                self.measure(stream, &mut replies, pings)
            } else {
                replies.read(stream, &self.shared.state)
            };
            match last_pong {
                Ok(Some(_)) => last_received = now,
                Ok(None) if last_received.elapsed() > self.settings.election => {
                    return "nothing was heard for an election timeout".into();
                }
                Ok(None) => {}
                Err(why) => return why,
            }
        }
    }

    /// Waits for the pong to a ping that was just sent, and records the round-trip time. Stops early if there is data
    /// to write. Returns the last pong received.
    fn measure(&self, stream: &TcpStream, replies: &mut Replies, ping: u64) -> Result<Option<u64>, String> {
        let sent = Instant::now();
        let mut last_pong = None;
        while sent.elapsed() < self.settings.election / 2 {
            let mut sockets = [PollFd::new(stream.as_fd(), PollFlags::POLLIN)];
            match poll(&mut sockets, MEASURE_SLICE_MS) {
                Ok(_) | Err(Errno::EINTR) => {}
                Err(errno) => return Err(errno.to_string()),
            }
            last_pong = last_pong.max(replies.read(stream, &self.shared.state)?);
            if last_pong >= Some(ping) {
                self.shared.traffic.round_trips.observe(sent.elapsed());
                break;
            }
            let state = self.shared.state.lock();
            if state.stopped || state.broken || state.is_waiting() {
                break;
            }
        }
        Ok(last_pong)
    }

    /// Writes all queued data. Senders can queue more in the meantime.
    fn write(&self, mut stream: &TcpStream, mut state: MutexGuard<'_, State>) -> io::Result<()> {
        state.seal()?;
        if state.sealed.is_empty() {
            return Ok(());
        }
        let bytes = std::mem::take(&mut state.sealed);
        state.writing = true;
        drop(state);
        let result = stream.write_all(&bytes);
        self.shared.traffic.sent.add(bytes.len() as u64);
        self.shared.state.lock().writing = false;
        result
    }
}

/// Reads the peer's replies on this connection, which are pongs.
struct Replies {
    buffer: FrameBuffer,
    from: NodeId,
    to: NodeId,
}

impl Replies {
    /// Reads the available bytes. Returns the last ping that was answered, or `None` if nothing arrived.
    fn read(&mut self, stream: &TcpStream, state: &Mutex<State>) -> Result<Option<u64>, String> {
        let mut scratch = [0; 1024];
        let mut last_pong = None;
        loop {
            match recv(stream.as_raw_fd(), &mut scratch, MsgFlags::MSG_DONTWAIT) {
                Ok(0) => return Err("the peer closed it".into()),
                Ok(count) => {
                    let mut state = state.lock();
                    self.take(&scratch[..count], state.session.as_deref_mut())
                        .map_err(|error| error.to_string())?;
                }
                Err(Errno::EAGAIN) => return Ok(last_pong),
                Err(Errno::EINTR) => {}
                Err(errno) => return Err(errno.to_string()),
            }
            while let Some(content) = self.buffer.next().map_err(|error| error.to_string())? {
                let frame = frame::decode(content, self.from, self.to).map_err(|error| error.to_string())?;
                let Frame::Pong(number) = frame else { return Err(FrameError::OutOfPlace.to_string()) };
                last_pong = last_pong.max(Some(number));
            }
        }
    }

    /// Processes bytes received from the socket.
    fn take(&mut self, bytes: &[u8], session: Option<&mut Connection>) -> io::Result<()> {
        let Some(session) = session else {
            self.buffer.push(bytes);
            return Ok(());
        };
        let mut from = io::Cursor::new(bytes.to_vec());
        let mut plain = Vec::new();
        while from.position() < bytes.len() as u64 {
            stream::receive(session, &mut from)?;
            match session.reader().read_to_end(&mut plain) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                done => drop(done?),
            }
        }
        self.buffer.push(&plain);
        Ok(())
    }
}
