//! The transport for stores with etcd's API: gRPC calls on HTTP/2 connections.

use super::budget::WriteBudget;
use super::drive::Plan;
use super::endpoint::Endpoint;
use super::http2::{Answer, Connection, Failure, Method};
use super::socket::Socket;
use super::source::{Source, Token};
use super::trace::{Act, Tracer, complete};
use super::transport::{Ledger, RunMax, Transport};
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::time::TimeSpec;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Minimum and maximum delay before reconnecting, in ns. The delay doubles after each failure.
const RETRY_NS: (u64, u64) = (10_000_000, 500_000_000);
const CONNECT_NS: u64 = 2_000_000_000;
const READ_BYTES: usize = 256 << 10;

#[derive(Debug)]
struct ConnectionSlot {
    endpoint: Endpoint,
    /// Index of the endpoint in the plan.
    node: u16,
    state: State,
    retry_ns: u64,
    writable: bool,
}

#[derive(Debug)]
enum State {
    Down { until_ns: u64 },
    Connecting { socket: Socket, since_ns: u64 },
    Up { socket: Socket, connection: Box<Connection<Token>>, since_ns: u64 },
}

impl ConnectionSlot {
    fn is_up(&self) -> bool {
        matches!(&self.state, State::Up { connection, .. } if connection.is_established() && !connection.is_shutting_down())
    }
}

#[derive(Debug)]
pub(super) struct Grpc {
    source: Source,
    budget: Option<Arc<WriteBudget>>,
    nodes: Vec<String>,
    connections: Vec<ConnectionSlot>,
    tracer: Option<Tracer>,
    /// Operations that need another call, with the response to their last one.
    follow_ups: Vec<(usize, Token, Answer)>,
    buffer: Vec<u8>,
}

impl Transport for Grpc {
    fn maintain(&mut self, ledger: &mut Ledger, now: u64) {
        let deadline_ns = ledger.deadline_ns;
        for at in 0..self.connections.len() {
            let line = &mut self.connections[at];
            match &mut line.state {
                State::Down { until_ns } if *until_ns <= now => match Socket::connect(&line.endpoint) {
                    Ok(socket) => line.state = State::Connecting { socket, since_ns: now },
                    Err(error) => self.close_connection(ledger, at, now, &error),
                },
                State::Connecting { since_ns, .. } if now > *since_ns + CONNECT_NS => {
                    self.close_connection(ledger, at, now, &io::Error::from(io::ErrorKind::TimedOut));
                }
                State::Up { connection, since_ns, .. } => {
                    let silent = !connection.is_established() && now > *since_ns + CONNECT_NS;
                    let outcome = Err(Failure::Deadline);
                    connection.expire(
                        |token| token.call_ns + deadline_ns <= now,
                        |token| {
                            complete(&mut self.tracer, &token, &outcome);
                            ledger.end(&token, now, &outcome);
                        },
                    );
                    if connection.is_shutting_down() && connection.open() == 0 {
                        line.state = State::Down { until_ns: now };
                    } else if silent {
                        let text = "it does not answer: no settings of HTTP/2 came";
                        self.close_connection(ledger, at, now, &io::Error::other(text));
                    }
                }
                State::Down { .. } | State::Connecting { .. } => {}
            }
        }
    }

    fn nodes(&self) -> Vec<String> {
        self.nodes.clone()
    }

    fn established(&self) -> usize {
        self.connections.iter().filter(|line| line.is_up()).count()
    }

    fn start(&mut self, ledger: &mut Ledger, run_max: RunMax, due_ns: u64, now: u64) -> bool {
        let Some(at) = self.connection_with_capacity(ledger, run_max) else { return false };
        let (op, key, method) = self.source.draw();
        if !self.admits(method) {
            return false;
        }
        self.send(ledger, at, self.source.token(op, key, due_ns, now), method);
        true
    }

    fn skip(&mut self) -> u8 {
        self.source.draw().0
    }

    fn flush(&mut self, ledger: &mut Ledger) {
        for at in 0..self.connections.len() {
            self.write(ledger, at);
        }
    }

    fn wait(&mut self, ledger: &mut Ledger, timeout: Duration) {
        let mut polled = Vec::with_capacity(self.connections.len());
        let mut places = Vec::with_capacity(self.connections.len());
        for (at, line) in self.connections.iter().enumerate() {
            let (socket, flags) = match &line.state {
                State::Down { .. } => continue,
                State::Connecting { socket, .. } => (socket, PollFlags::POLLOUT),
                State::Up { socket, .. } if line.writable => (socket, PollFlags::POLLIN),
                State::Up { socket, .. } => (socket, PollFlags::POLLIN | PollFlags::POLLOUT),
            };
            polled.push(PollFd::new(socket.fd(), flags));
            places.push(at);
        }
        // A wait that a signal interrupts is treated as a short wait.
        let ready = ppoll(&mut polled, Some(TimeSpec::from(timeout)), None).unwrap_or(0);
        if ready == 0 {
            return;
        }
        let events: Vec<PollFlags> =
            polled.iter().map(|fd| fd.revents().unwrap_or(PollFlags::POLLIN)).collect();
        for (at, events) in places.into_iter().zip(events) {
            if !events.is_empty() {
                self.handle_events(ledger, at, events);
            }
        }
        self.send_follow_ups(ledger);
    }
}

impl Grpc {
    /// `endpoints` has an index into those of the plan for each connection.
    pub(super) fn new(endpoints: Vec<usize>, source: Source, plan: &Plan) -> Grpc {
        let slot = |node: usize| ConnectionSlot {
            endpoint: plan.endpoints[node].clone(),
            node: node as u16,
            state: State::Down { until_ns: 0 },
            retry_ns: RETRY_NS.0,
            writable: false,
        };
        Grpc {
            budget: plan.budget.clone(),
            nodes: plan.endpoints.iter().map(|endpoint| endpoint.url.clone()).collect(),
            tracer: plan.trace.clone().map(|trace| Tracer::new(trace, endpoints.len())),
            connections: endpoints.into_iter().map(slot).collect(),
            source,
            follow_ups: Vec::new(),
            buffer: vec![0; READ_BYTES],
        }
    }

    /// Closes a connection, and fails all its calls.
    fn close_connection(&mut self, ledger: &mut Ledger, at: usize, now: u64, error: &dyn std::fmt::Display) {
        let line = &mut self.connections[at];
        let down = State::Down { until_ns: now + line.retry_ns };
        line.retry_ns = (line.retry_ns * 2).min(RETRY_NS.1);
        if let State::Up { mut connection, .. } = std::mem::replace(&mut line.state, down) {
            connection.fail_all(|token| {
                let outcome = Err(Failure::Lost);
                complete(&mut self.tracer, &token, &outcome);
                ledger.end(&token, now, &outcome);
            });
        }
        ledger.interval.disconnects += 1;
        ledger.interval.error = Some(format!("{}: {error}", line.endpoint.address));
    }

    fn handle_events(&mut self, ledger: &mut Ledger, at: usize, events: PollFlags) {
        let now = ledger.now();
        let line = &mut self.connections[at];
        let state = std::mem::replace(&mut line.state, State::Down { until_ns: now });
        match state {
            State::Down { .. } => {}
            State::Connecting { socket, .. } => match socket.connected() {
                Ok(()) => {
                    let connection = Box::new(Connection::new(&line.endpoint.peer));
                    line.state = State::Up { socket, connection, since_ns: now };
                    line.writable = true;
                    self.write(ledger, at);
                }
                Err(error) => self.close_connection(ledger, at, now, &error),
            },
            State::Up { socket, connection, since_ns } => {
                line.state = State::Up { socket, connection, since_ns };
                line.writable |= events.contains(PollFlags::POLLOUT);
                if events.intersects(PollFlags::POLLIN | PollFlags::POLLERR | PollFlags::POLLHUP)
                    && let Err(error) = self.read(ledger, at)
                {
                    let now = ledger.now();
                    self.close_connection(ledger, at, now, &error);
                    return;
                }
                self.write(ledger, at);
            }
        }
    }

    fn read(&mut self, ledger: &mut Ledger, at: usize) -> io::Result<()> {
        let line = &mut self.connections[at];
        let State::Up { socket, connection, .. } = &mut line.state else { return Ok(()) };
        loop {
            let Some(length) = socket.read(&mut self.buffer)? else { return Ok(()) };
            if length == 0 {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the server closed the connection"));
            }
            let now = ledger.now();
            let source = &mut self.source;
            let follow = &mut self.follow_ups;
            let tracer = &mut self.tracer;
            let received = connection.receive(&self.buffer[..length], |token, outcome| {
                complete(tracer, &token, &outcome);
                let outcome =
                    outcome.and_then(|answer| source.on_answer(&token, answer, &mut ledger.interval));
                if let Ok(answer) = &outcome
                    && source.may_follow_up(&token)
                {
                    follow.push((at, token, *answer));
                    return;
                }
                ledger.end(&token, now, &outcome);
            });
            if let Some(error) = connection.take_error() {
                ledger.interval.error = Some(error);
            }
            received.map_err(io::Error::other)?;
            if connection.is_established() {
                line.retry_ns = RETRY_NS.0;
            }
            // With TLS, data may have been read from the socket but not yet decrypted.
            if length < self.buffer.len() && line.endpoint.encryption.is_none() {
                return Ok(());
            }
        }
    }

    fn write(&mut self, ledger: &mut Ledger, at: usize) {
        let line = &mut self.connections[at];
        let State::Up { socket, connection, .. } = &mut line.state else { return };
        while line.writable && (!connection.output().is_empty() || socket.holds_output()) {
            match socket.write(connection.output()) {
                Ok(Some(bytes)) => connection.wrote(bytes),
                Ok(None) => line.writable = false,
                Err(error) => {
                    let now = ledger.now();
                    return self.close_connection(ledger, at, now, &error);
                }
            }
        }
    }

    fn send_follow_ups(&mut self, ledger: &mut Ledger) {
        if self.follow_ups.is_empty() {
            return;
        }
        let now = ledger.now();
        for (at, token, answer) in std::mem::take(&mut self.follow_ups) {
            let has_room = matches!(&self.connections[at].state, State::Up { connection, .. } if connection.has_capacity());
            let at =
                if has_room { Some(at) } else { self.connection_with_capacity(ledger, RunMax::Calls(1)) };
            match (self.source.follow_up(&token, &answer), at) {
                (Some(method), Some(at)) if self.admits(method) => {
                    self.send(ledger, at, Token { call_ns: now, calls: token.calls + 1, ..token }, method);
                }
                (followed, _) => {
                    let outcome = if followed.is_some() { Err(Failure::NotSent) } else { Ok(answer) };
                    ledger.end(&token, now, &outcome);
                }
            }
        }
        self.flush(ledger);
    }

    /// The next connection, round-robin, with capacity for a call.
    fn connection_with_capacity(&self, ledger: &mut Ledger, run_max: RunMax) -> Option<usize> {
        ledger.turn.next(self.connections.len(), run_max, |at| match &self.connections[at].state {
            State::Up { connection, .. } => {
                (connection.is_established() && connection.has_capacity()).then(|| connection.open())
            }
            State::Down { .. } | State::Connecting { .. } => None,
        })
    }

    /// Charges the request that the source holds.
    fn admits(&self, method: Method) -> bool {
        self.budget.as_ref().is_none_or(|budget| budget.admit(method.path(), &self.source.message).is_ok())
    }

    /// Sends the call whose request the source holds.
    fn send(&mut self, ledger: &Ledger, at: usize, token: Token, method: Method) {
        let (mut token, mut tag) = (token, 0);
        token.trace = 0;
        token.node = self.connections[at].node;
        if let Some(tracer) = &mut self.tracer
            && tracer.covers(token.key)
        {
            let act = self.source.act(token.op, method, || tracer.value());
            tag = if let Act::Write(value) = act { value } else { 0 };
            token.trace = tracer.invoke(at, &self.connections[at].endpoint.url, self.source.key(), act);
        }
        self.source.stamp(ledger.start_ns + token.due_ns, ledger.start_ns + token.sent_ns, tag);
        if let State::Up { connection, .. } = &mut self.connections[at].state {
            connection.send(token, method, &self.source.message);
        }
    }
}
