//! Connections from peers. Each has a thread that reads messages and passes them on.

use super::frame::{self, Frame, FrameError, FrameReader};
use super::handshake::{self, Call, HandshakeError, Purpose};
use super::stream::PeerStream;
use super::{Port, Receiver, Settings, image, introduce, question, socket};
use crate::metrics::Traffic;
use crate::replica::peer::PeerMessage;
use parking_lot::{Condvar, Mutex};
use raft::message::{Body, Message};
use raft::types::NodeId;
use socket2::SockRef;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// Accepts connections until it is dropped.
#[derive(Debug)]
pub(crate) struct Listener {
    shared: Arc<Listening>,
    listeners: Vec<TcpListener>,
    threads: Vec<thread::JoinHandle<()>>,
}

#[derive(Debug)]
struct Listening {
    settings: Settings,
    stopped: AtomicBool,
    inbound: Mutex<Inbound>,
    /// Notified when a connection has released its descriptors.
    closed: Condvar,
}

/// The open connections.
#[derive(Debug, Default)]
struct Inbound {
    next: u64,
    /// Also counts evicted connections until their threads end.
    count: usize,
    streams: BTreeMap<u64, TcpStream>,
    /// The newest connection of each caller and purpose. Older ones are closed, so that their messages never mix.
    newest: BTreeMap<(NodeId, Purpose), u64>,
}

impl Listener {
    /// Starts to accept connections.
    ///
    /// # Errors
    /// An error of the operating system.
    pub(crate) fn start(
        ports: Vec<Port>,
        settings: Settings,
        receiver: Arc<dyn Receiver>,
    ) -> io::Result<Listener> {
        let shared = Arc::new(Listening {
            settings,
            stopped: AtomicBool::new(false),
            inbound: Mutex::default(),
            closed: Condvar::new(),
        });
        let mut started = Listener { shared, listeners: Vec::new(), threads: Vec::new() };
        for port in ports {
            started.listeners.push(port.listener.try_clone()?);
            let (shared, receiver) = (started.shared.clone(), receiver.clone());
            let accept = move || shared.accept(&port, &receiver);
            started.threads.push(thread::Builder::new().name("peers".into()).spawn(accept)?);
        }
        Ok(started)
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.shared.stopped.store(true, Ordering::SeqCst);
        for stream in self.shared.inbound.lock().streams.values() {
            let _ = stream.shutdown(Shutdown::Both);
        }
        for listener in &self.listeners {
            // Wakes the thread that waits in `accept`: on Linux it then returns an error.
            let _ = SockRef::from(listener).shutdown(Shutdown::Both);
        }
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

impl Listening {
    fn accept(self: &Arc<Self>, port: &Port, receiver: &Arc<dyn Receiver>) {
        loop {
            let accepted = socket::accept(&port.listener);
            if self.stopped.load(Ordering::SeqCst) {
                return;
            }
            match accepted {
                Ok((stream, from)) => {
                    if let Err(error) = self.admit(stream, port.tls, &from, receiver) {
                        tracing::warn!(%from, %error, "cannot serve a connection");
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    thread::sleep(Duration::from_millis(50)); // e.g. out of file descriptors: no busy loop
                }
            }
        }
    }

    fn admit(
        self: &Arc<Self>,
        stream: TcpStream,
        tls: bool,
        from: &str,
        receiver: &Arc<dyn Receiver>,
    ) -> io::Result<()> {
        socket::prepare(&stream, &self.settings)?;
        let number = {
            let mut inbound = self.inbound.lock();
            let max = self.settings.connections_max;
            if inbound.count >= max {
                // Callers that stall must not lock the members out, so the oldest one of no member makes room.
                let is_stranger = |number: &u64| !inbound.newest.values().any(|newest| newest == number);
                let oldest = inbound.streams.keys().copied().find(is_stranger);
                let oldest = oldest.and_then(|number| inbound.streams.remove(&number));
                let _ =
                    oldest.ok_or_else(|| io::Error::other("too many connections"))?.shutdown(Shutdown::Both);
                self.closed.wait_while_for(
                    &mut inbound,
                    |inbound| inbound.count >= max,
                    self.settings.election,
                );
            }
            if inbound.count >= max {
                return Err(io::Error::other("too many connections"));
            }
            inbound.next += 1;
            let number = inbound.next;
            inbound.streams.insert(number, stream.try_clone()?);
            inbound.count += 1;
            number
        };
        let shared = self.clone();
        let receiver = receiver.clone();
        let caller = from.to_owned();
        let serve = move || {
            match shared.start_tls(stream, tls) {
                Ok(stream) => shared.serve(stream, number, &caller, receiver.as_ref()),
                Err(error) => log_failed_handshake(&caller, error),
            }
            shared.remove_stream(number);
        };
        let spawned = thread::Builder::new().name(format!("from-{from}")).spawn(serve);
        if spawned.is_err() {
            self.remove_stream(number);
        }
        spawned.map(drop)
    }

    fn remove_stream(&self, number: u64) {
        let mut inbound = self.inbound.lock();
        inbound.streams.remove(&number);
        inbound.newest.retain(|_, newest| *newest != number);
        inbound.count -= 1;
        self.closed.notify_all();
    }

    /// Makes the TLS handshake, if the port requires encryption.
    fn start_tls(&self, stream: TcpStream, tls: bool) -> Result<PeerStream, HandshakeError> {
        match &self.settings.tls {
            _ if !tls => Ok(PeerStream::plain(stream)),
            Some(tls) => PeerStream::encrypted(stream, tls.accept()),
            None => Err(HandshakeError::NoCertificate),
        }
    }

    fn serve(&self, mut stream: PeerStream, number: u64, from: &str, receiver: &dyn Receiver) {
        let own = self.settings.own;
        let introduction = receiver.introduction();
        let call_result =
            handshake::answer(&mut stream, own, introduction.is_some(), |id| receiver.is_removed(id))
                .and_then(|call| {
                    if let (true, Some(caller), Some(own)) = (call.introduces, call.caller, introduction) {
                        introduce::answer(&mut stream, caller, own, receiver)?;
                    }
                    Ok(call)
                });
        let Call { caller, purpose, introduces: _ } = match call_result {
            Ok(call) => call,
            Err(error) => return log_failed_handshake(from, error),
        };
        let Some(caller) = caller.filter(|_| purpose != Purpose::Question) else {
            if let Err(error) = question::serve(stream, own.node, caller, receiver) {
                tracing::debug!(%from, %error, "a question was not answered");
            }
            return;
        };
        {
            let mut inbound = self.inbound.lock();
            // The threads of two connections may arrive here in any order; the numbers show which connection is newer.
            if inbound.newest.get(&(caller, purpose)).is_some_and(|newest| *newest > number) {
                return tracing::debug!(peer = %caller, %from, "a newer connection is there already");
            }
            let older = inbound.newest.insert((caller, purpose), number);
            if let Some(older) = older.and_then(|older| inbound.streams.get(&older)) {
                let _ = older.shutdown(Shutdown::Both);
            }
        }
        // From here on, stopping the listener closes the stream too, because it is registered.
        if self.stopped.load(Ordering::SeqCst) {
            return;
        }
        tracing::debug!(peer = %caller, %from, ?purpose, "peer connected");
        let reader = FrameReader::new(stream, caller, own.node);
        let end = match purpose {
            Purpose::Messages => {
                let traffic = self.settings.metrics.peers.of(caller);
                serve_messages(reader, caller, receiver, &traffic)
            }
            Purpose::Image => image::receive(reader, caller, receiver),
            Purpose::Question => Ok(()),
        };
        match end {
            Ok(()) => {}
            Err(FrameError::Io(error)) => tracing::debug!(peer = %caller, %error, "peer disconnected"),
            Err(error) => tracing::warn!(peer = %caller, %error, "closed a connection"),
        }
    }
}

fn log_failed_handshake(from: &str, error: HandshakeError) {
    match error {
        HandshakeError::Io(error) => tracing::debug!(%from, %error, "a connection ended before it began"),
        error => {
            let error = match error {
                HandshakeError::Tls(rustls::Error::InvalidCertificate(why)) => {
                    format!("client certificate authentication failed: {why}")
                }
                error => error.to_string(),
            };
            tracing::warn!(%from, error, "rejected connection on peer endpoint");
        }
    }
}

fn serve_messages(
    mut reader: FrameReader<PeerStream>,
    caller: NodeId,
    receiver: &dyn Receiver,
    traffic: &Traffic,
) -> Result<(), FrameError> {
    let mut messages = Vec::new();
    let mut pong = Vec::new();
    loop {
        while let Some(frame) = reader.buffered()? {
            match frame {
                // This message is only valid after its image, on a connection of its own.
                Frame::Message(PeerMessage::Raft(Message { body: Body::InstallSnapshot { .. }, .. })) => {
                    return Err(FrameError::OutOfPlace);
                }
                Frame::Message(message) => messages.push(message),
                Frame::Ping(number) => {
                    pong.clear();
                    frame::put(&mut pong, &Frame::Pong(number));
                }
                Frame::Pong(_)
                | Frame::ImageBegin(_)
                | Frame::ImageChunk(_)
                | Frame::ImageEnd
                | Frame::ImageStored(_)
                | Frame::Question(_)
                | Frame::Answer(_) => return Err(FrameError::OutOfPlace),
            }
        }
        // All messages that arrived together are passed on together, so that they form one turn.
        if !messages.is_empty() {
            receiver.messages(caller, &mut messages);
            messages.clear();
        }
        if !pong.is_empty() {
            reader.get_mut().write_all(&pong)?;
            pong.clear();
        }
        // The caller sends a ping every heartbeat, so a read timeout means that it is silent.
        let read = reader.fill()?;
        if read == 0 {
            return Ok(());
        }
        traffic.received.add(read as u64);
    }
}
