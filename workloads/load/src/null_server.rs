//! A server without a store, to measure the generator and to test the measurements.
//!
//! It implements just enough HTTP/2 to send a minimal etcd response to any unary call. Its response times follow a known
//! model, so the generator's results can be verified.

use ::http2::frame::{self, HEAD_BYTES, Head, flag, kind, setting};
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::time::TimeSpec;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum wait before the server checks whether it must stop.
const LOOK: Duration = Duration::from_millis(20);

/// How the server responds to calls.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Behaviour {
    /// Responds immediately.
    Echo,
    /// Responds to one call after the other at a fixed rate, with one queue for all connections.
    Queue {
        /// Calls per second.
        per_s: f64,
        /// Unused capacity of at most this duration is saved for later. So a pause of the whole machine, in which no
        /// calls arrive, leaves no queue behind.
        saved: Duration,
    },
    /// Responds immediately, except during one pause.
    Stall {
        /// Start of the pause, counted from the first call.
        after: Duration,
        /// Length of the pause.
        lasts: Duration,
    },
    /// Returns this gRPC status.
    Status(u8),
    /// Accepts connections, and sends nothing.
    Silent,
    /// Sends bytes that are not HTTP/2.
    Garbage,
    /// Sends GOAWAY after a number of calls on a connection, and does not respond to later ones.
    Leaves {
        /// Number of calls that get a response.
        after: u32,
    },
}

/// A running server. It stops when dropped.
#[derive(Debug)]
pub struct NullServer {
    address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    behaviour: Behaviour,
    end: AtomicBool,
    calls: AtomicU64,
    /// When the first call came, and when the queue is empty.
    clock: Mutex<Option<(Instant, Instant)>>,
}

impl NullServer {
    /// Starts a server on a free port of 127.0.0.1.
    ///
    /// # Errors
    /// If no port is available.
    pub fn start(behaviour: Behaviour) -> io::Result<NullServer> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let shared = Arc::new(Shared {
            behaviour,
            end: AtomicBool::new(false),
            calls: AtomicU64::new(0),
            clock: Mutex::new(None),
        });
        let server = NullServer { address, shared: Arc::clone(&shared) };
        thread::spawn(move || {
            while let Ok((stream, _)) = listener.accept() {
                if shared.end.load(Ordering::Relaxed) {
                    return;
                }
                let shared = Arc::clone(&shared);
                // Connection errors are the client's to handle.
                thread::spawn(move || drop(ClientConnection::serve(stream, &shared)));
            }
        });
        Ok(server)
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Number of received calls.
    pub fn calls(&self) -> u64 {
        self.shared.calls.load(Ordering::Relaxed)
    }
}

impl Drop for NullServer {
    fn drop(&mut self) {
        self.shared.end.store(true, Ordering::Relaxed);
        // Wakes the thread that accepts connections.
        drop(TcpStream::connect(self.address));
    }
}

impl Shared {
    /// When to respond to a call that arrives now.
    fn answer_at(&self, now: Instant) -> Instant {
        let mut clock = self.clock.lock();
        let (first, free) = clock.get_or_insert((now, now));
        match self.behaviour {
            Behaviour::Queue { per_s, saved } => {
                // No capacity is saved before the first call.
                let earliest = now.checked_sub(saved).map_or(now, |earliest| earliest.max(*first));
                *free = earliest.max(*free) + Duration::from_secs_f64(1.0 / per_s);
                now.max(*free)
            }
            Behaviour::Stall { after, lasts } => {
                let (from, to) = (*first + after, *first + after + lasts);
                if (from..to).contains(&now) { to } else { now }
            }
            _without_delay => now,
        }
    }
}

struct ClientConnection<'a> {
    stream: TcpStream,
    shared: &'a Shared,
    input: Vec<u8>,
    out: Vec<u8>,
    waiting: VecDeque<(u32, Instant)>,
    window: i64,
    calls: u32,
}

impl ClientConnection<'_> {
    fn serve(stream: TcpStream, shared: &Shared) -> io::Result<()> {
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        let mut client = ClientConnection {
            stream,
            shared,
            input: Vec::new(),
            out: Vec::new(),
            waiting: VecDeque::new(),
            window: frame::WINDOW_BYTES_DEFAULT,
            calls: 0,
        };
        match shared.behaviour {
            Behaviour::Silent => {}
            Behaviour::Garbage => client.out.extend_from_slice(b"HTTP/1.1 400 Bad Request\r\n\r\n"),
            _ => frame::write_settings(
                &mut client.out,
                &[(setting::MAX_CONCURRENT_STREAMS, 1 << 20), (setting::INITIAL_WINDOW_SIZE, 1 << 24)],
            ),
        }
        let mut buffer = vec![0; 256 << 10];
        let mut preface = frame::PREFACE.len();
        while !shared.end.load(Ordering::Relaxed) {
            client.answer();
            client.flush()?;
            let wake =
                client.waiting.front().map_or(LOOK, |(_, at)| at.saturating_duration_since(Instant::now()));
            let mut fds = [PollFd::new(client.stream.as_fd(), PollFlags::POLLIN)];
            ppoll(&mut fds, Some(TimeSpec::from(wake.min(LOOK))), None)?;
            let length = match client.stream.read(&mut buffer) {
                Ok(0) => return Ok(()),
                Ok(length) => length,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
                Err(error) => return Err(error),
            };
            let skipped = preface.min(length);
            preface -= skipped;
            if !matches!(shared.behaviour, Behaviour::Silent | Behaviour::Garbage) {
                client.input.extend_from_slice(&buffer[skipped..length]);
                client.take_frames();
            }
        }
        Ok(())
    }

    fn take_frames(&mut self) {
        let now = Instant::now();
        let (mut used, mut data) = (0, 0);
        while let Some(octets) = self.input[used..].first_chunk::<HEAD_BYTES>() {
            let head = Head::read(octets);
            let Some(payload) = self.input.get(used + HEAD_BYTES..used + HEAD_BYTES + head.length) else {
                break;
            };
            match head.kind {
                kind::SETTINGS if !head.has(flag::ACK) => {
                    frame::write(&mut self.out, kind::SETTINGS, flag::ACK, 0, &[]);
                }
                kind::PING if !head.has(flag::ACK) => {
                    frame::write(&mut self.out, kind::PING, flag::ACK, 0, payload);
                }
                kind::WINDOW_UPDATE if head.stream == 0 => {
                    let more = payload.first_chunk::<4>().map_or(0, |octets| u32::from_be_bytes(*octets));
                    self.window += i64::from(more);
                }
                kind::RST_STREAM => self.waiting.retain(|(stream, _)| *stream != head.stream),
                kind::DATA => data += u32::try_from(head.length).unwrap_or(0),
                _ => {}
            }
            if matches!(head.kind, kind::DATA | kind::HEADERS) && head.has(flag::END_STREAM) {
                self.calls += 1;
                self.shared.calls.fetch_add(1, Ordering::Relaxed);
                match self.shared.behaviour {
                    Behaviour::Leaves { after } if self.calls > after => {}
                    _ => self.waiting.push_back((head.stream, self.shared.answer_at(now))),
                }
                if self.shared.behaviour == (Behaviour::Leaves { after: self.calls }) {
                    let goodbye = [head.stream.to_be_bytes(), [0; 4]].concat();
                    frame::write(&mut self.out, kind::GOAWAY, 0, 0, &goodbye);
                }
            }
            used += HEAD_BYTES + head.length;
        }
        self.input.drain(..used);
        frame::write_window_update(&mut self.out, 0, data);
    }

    /// Writes the responses that are due, as far as the client's flow-control windows allow.
    fn answer(&mut self) {
        // gRPC's prefix, and an etcd response header with revision 7, and a key with that mod revision.
        const MESSAGE: [u8; 13] = [0, 0, 0, 0, 8, 0x0a, 2, 0x18, 7, 0x12, 2, 0x18, 7];
        // Only indexed fields and literals that are not added to the table, so the bytes are the same for every
        // response.
        const HEADERS: &[u8] = b"\x88\x0f\x10\x10application/grpc";
        let mut trailers = b"\x00\x0bgrpc-status".to_vec();
        let status = match self.shared.behaviour {
            Behaviour::Status(code) => code,
            _ => 0,
        };
        let digits = status.to_string();
        trailers.push(u8::try_from(digits.len()).unwrap_or(0));
        trailers.extend_from_slice(digits.as_bytes());
        let now = Instant::now();
        while let Some(&(stream, at)) = self.waiting.front() {
            if at > now || self.window < MESSAGE.len() as i64 {
                return;
            }
            self.waiting.pop_front();
            frame::write(&mut self.out, kind::HEADERS, flag::END_HEADERS, stream, HEADERS);
            if status == 0 {
                self.window -= MESSAGE.len() as i64;
                frame::write(&mut self.out, kind::DATA, 0, stream, &MESSAGE);
            }
            let flags = flag::END_HEADERS | flag::END_STREAM;
            frame::write(&mut self.out, kind::HEADERS, flags, stream, &trailers);
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        let mut at = 0;
        while at < self.out.len() {
            match self.stream.write(&self.out[at..]) {
                Ok(length) => at += length,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    let mut fds = [PollFd::new(self.stream.as_fd(), PollFlags::POLLOUT)];
                    ppoll(&mut fds, Some(TimeSpec::from(LOOK)), None)?;
                    if self.shared.end.load(Ordering::Relaxed) {
                        return Ok(());
                    }
                }
                Err(error) => return Err(error),
            }
        }
        self.out.clear();
        Ok(())
    }
}
