//! Carries the bytes of TCP connections. The kernel's TCP follows real timers, so programs get Unix sockets instead, and the
//! supervisor holds the other end of each.

use super::clock::{MILLISECOND, NEVER, SECOND};
use super::descriptor::{Descriptor, abstract_address};
use super::links::{Links, Route};
use super::sys::{self, Arrivals};
use crate::{Host, Rule};
use rand_chacha::ChaCha8Rng;
use socket2::{Domain, SockAddr, Socket, Type};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, ErrorKind, Read};
use std::net::{Ipv4Addr, Shutdown, SocketAddrV4};
use std::ops::Range;

/// Bytes on their way in one direction, after which the sender has to wait.
const WINDOW: usize = 1 << 20;
const CONNECT_RETRY: i64 = SECOND;
const FULL_RETRY: i64 = 2 * MILLISECOND;
/// Linux's default.
const EPHEMERAL_PORTS: Range<u16> = 32768..61000;

pub struct Network {
    pub links: Links,
    /// The listener through which the supervisor gets its end of a client's socket.
    gate: Socket,
    arrivals: Arrivals,
    connections: BTreeMap<u64, Connection>,
    /// Times at which a connection has work.
    due: BTreeSet<(i64, u64)>,
    next_id: u64,
    ports: std::iter::Cycle<Range<u16>>,
    buffer: Vec<u8>,
}

/// In each pair, the client comes first.
struct Connection {
    route: Route,
    addresses: [SocketAddrV4; 2],
    client: Socket,
    /// `None` until the handshake. So long the client's buffer is full of `filler` bytes, so that it is not writable.
    server: Option<Socket>,
    filler: usize,
    lanes: [Lane; 2],
}

/// The bytes from one side.
#[derive(Default)]
struct Lane {
    /// With their times of arrival. An empty one is the end of the stream.
    packets: VecDeque<(i64, Vec<u8>)>,
    bytes: usize,
    has_input: bool,
    has_read_end: bool,
    /// Whether the end has arrived, or the receiver has closed its socket.
    is_done: bool,
}

pub fn listener_address(host: Host, address: SocketAddrV4) -> io::Result<SockAddr> {
    abstract_address(&format!("listener {host} {address}"))
}

/// The addresses of the client and the server of an accepted socket.
pub fn addresses_of(accepted: &Descriptor) -> Option<[SocketAddrV4; 2]> {
    let peer = accepted.socket().peer_addr().ok()?;
    let mut words = str::from_utf8(peer.as_abstract_namespace()?).ok()?.split(' ').flat_map(str::parse);
    Some([words.next()?, words.next()?])
}

impl Network {
    pub fn new(rng: ChaCha8Rng) -> io::Result<Network> {
        let gate = Socket::new(Domain::UNIX, Type::STREAM, None)?;
        gate.bind(&abstract_address("gate")?)?;
        gate.listen(1)?;
        Ok(Network {
            links: Links::new(rng),
            gate,
            arrivals: Arrivals::new()?,
            connections: BTreeMap::new(),
            due: BTreeSet::new(),
            next_id: 0,
            ports: EPHEMERAL_PORTS.cycle(),
            buffer: vec![0; 1 << 16],
        })
    }

    pub fn next_port(&mut self) -> u16 {
        self.ports.next().expect("a cycle has no end")
    }

    pub fn set_rules(&mut self, layer: u8, rules: Vec<Rule>) {
        self.links.layers.entry(layer).or_default().rules = rules;
        let established = self.connections.iter().filter(|(_, connection)| connection.server.is_some());
        self.due.extend(established.map(|(id, _)| (0, *id)));
    }

    /// Connects a program's socket. It becomes writable after the handshake.
    pub fn connect(
        &mut self,
        socket: &Descriptor,
        route: Route,
        addresses: [SocketAddrV4; 2],
        now: i64,
    ) -> io::Result<()> {
        let id = self.next_id;
        self.next_id += 1;
        let server = self.dial(id, route, addresses, now)?;
        socket.socket().connect(&self.gate.local_addr()?)?;
        let (client, _) = self.gate.accept()?;
        client.set_nonblocking(true)?;
        let mut filler = 0;
        if server.is_some() {
            self.arrivals.watch(&client, 2 * id)?;
        } else {
            while let written @ 1.. = socket.write_some(&self.buffer)? {
                filler += written;
            }
            self.due.insert((now + CONNECT_RETRY, id));
        }
        self.connections
            .insert(id, Connection { route, addresses, client, server, filler, lanes: Default::default() });
        Ok(())
    }

    /// Connects to the server's listener; `None` if the link is cut or the backlog full.
    fn dial(
        &mut self,
        id: u64,
        route: Route,
        [client, server]: [SocketAddrV4; 2],
        now: i64,
    ) -> io::Result<Option<Socket>> {
        if !self.links.shakes_hands(route, now) {
            return Ok(None);
        }
        let socket =
            Socket::new(Domain::UNIX, Type::STREAM, None).map_err(sys::fatal("creating a socket"))?;
        socket.set_nonblocking(true)?;
        socket.bind(&abstract_address(&format!("{client} {server} {id}"))?)?;
        let connect =
            |ip| socket.connect(&listener_address(route.hosts[1], SocketAddrV4::new(ip, server.port()))?);
        let connected = match connect(*server.ip()) {
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => connect(Ipv4Addr::UNSPECIFIED),
            connected => connected,
        };
        match connected {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
            connected => {
                connected.and_then(|()| self.arrivals.watch(&socket, 2 * id + 1)).map(|()| Some(socket))
            }
        }
    }

    /// Takes what programs have sent, and delivers what is due. Returns the time of the next delivery.
    pub fn advance(&mut self, now: i64) -> io::Result<i64> {
        if self.connections.is_empty() {
            return Ok(NEVER);
        }
        for token in self.arrivals.take()? {
            if let Some(connection) = self.connections.get_mut(&(token / 2)) {
                connection.lanes[token as usize % 2].has_input = true;
                self.due.insert((now, token / 2));
            }
        }
        while let Some(&(_, id)) = self.due.first().filter(|(time, _)| *time <= now) {
            self.due.pop_first();
            let Some(mut connection) = self.connections.remove(&id) else { continue };
            if let Some(next) = self.serve(id, &mut connection, now)? {
                self.due.extend((next != NEVER).then_some((next, id)));
                self.connections.insert(id, connection);
            }
        }
        Ok(self.due.first().map_or(NEVER, |(time, _)| *time))
    }

    /// Returns when the connection next has work; `None` if it is over.
    fn serve(&mut self, id: u64, connection: &mut Connection, now: i64) -> io::Result<Option<i64>> {
        let Connection { route, addresses, client, server, filler, lanes: [up, down] } = connection;
        if server.is_none() {
            // An empty send fails if the client has given up. After a refusal, the unread filler gives its socket an error.
            let Ok(dialled) = client.send(&[]).and_then(|_| self.dial(id, *route, *addresses, now)) else {
                return Ok(None);
            };
            *server = dialled;
        }
        let Some(server) = server else { return Ok(Some(now + CONNECT_RETRY)) };
        if *filler > 0 {
            client.read_exact(&mut vec![0; std::mem::take(filler)])?;
            self.arrivals.watch(client, 2 * id)?;
        }
        self.collect(up, client, *route, now);
        self.collect(down, server, route.reversed(), now);
        let next =
            self.deliver(up, server, *route, now).min(self.deliver(down, client, route.reversed(), now));
        Ok((!up.is_done || !down.is_done).then_some(next))
    }

    fn collect(&mut self, lane: &mut Lane, mut sender: &Socket, route: Route, now: i64) {
        while lane.wants_input() {
            match sender.read(&mut self.buffer) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => lane.has_input = false,
                read => {
                    let count = read.unwrap_or(0);
                    lane.packets
                        .push_back((self.links.send(route, count, now), self.buffer[..count].to_vec()));
                    lane.bytes += count;
                    lane.has_read_end = count == 0;
                }
            }
        }
    }

    /// Returns when the lane next has work.
    fn deliver(&self, lane: &mut Lane, receiver: &Socket, route: Route, now: i64) -> i64 {
        while let Some((arrival, bytes)) =
            lane.packets.front_mut().filter(|_| !lane.is_done && !self.links.holds(route))
        {
            if *arrival > now {
                return *arrival;
            }
            match if bytes.is_empty() {
                receiver.shutdown(Shutdown::Write).map(|()| 0)
            } else {
                receiver.send(bytes)
            } {
                Err(error) if error.kind() == ErrorKind::WouldBlock => return now + FULL_RETRY,
                Ok(0) | Err(_) => lane.is_done = true,
                Ok(count) => {
                    lane.bytes -= bytes.drain(..count).len();
                    if bytes.is_empty() {
                        lane.packets.pop_front();
                    }
                }
            }
        }
        if lane.wants_input() { now } else { NEVER }
    }
}

impl Lane {
    fn wants_input(&self) -> bool {
        self.has_input && !self.has_read_end && self.bytes < WINDOW
    }
}
