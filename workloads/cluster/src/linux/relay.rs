//! Carries the TCP connections of one client process, and loses a chosen request or answer. It knows no protocol.
//!
//! The client runs in a network namespace of its own, in which every remote IPv4 address leads to the relay. So the relay
//! also carries connections to servers that the client discovers by itself.

use crate::ClusterError;
use crate::linux::place::Place;
use crate::linux::tool::run_in;
use crate::task::erased;
use nix::libc::linger;
use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{getsockopt, setsockopt, sockopt};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::fs::File;
use std::future::pending;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::Arc;
use std::{io, mem};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

/// The relay's port in the client's namespace.
const PORT: u16 = 1;
const BUFFER_BYTES: usize = 16 << 10;
/// Maximum number of chunks that [`Relay::take_sent`] returns.
const SENT_MAX: usize = 1000;

/// A half of an exchange. A request is all that the client sends on a connection until the server sends something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Half {
    Request,
    Answer,
}

#[derive(Debug)]
pub struct Relay {
    inside: Place,
    shared: Arc<Relaying>,
    /// Owns the listener and all connections.
    acceptor: JoinSet<()>,
}

#[derive(Debug)]
struct Relaying {
    outside: Place,
    is_held: watch::Sender<bool>,
    trap: Mutex<Option<Trap>>,
    sent: Mutex<Vec<Vec<u8>>>,
}

#[derive(Debug)]
struct Trap {
    lost: Half,
    /// Index of the exchange to break.
    exchange: usize,
    /// The connection of each exchange so far.
    begun: Vec<u64>,
    /// Connections that wait for an answer.
    waiting: BTreeSet<u64>,
    cut: oneshot::Sender<Cut>,
}

/// A connection that has lost a request or an answer. The client notices nothing until this is dropped.
#[derive(Debug)]
pub struct Cut {
    client: TcpStream,
    server: Option<TcpStream>,
    shared: Arc<Relaying>,
    /// Whether no other connection waited for an answer. Otherwise this one may only have carried a heartbeat.
    pub is_alone: bool,
}

impl Relay {
    /// Starts a relay that reaches the servers as the process `pid` does. Requires root in the user namespace.
    ///
    /// On loopback it carries only `server_port`, because some libraries connect to themselves to wake a thread.
    pub async fn beside(pid: u32, server_port: Option<u16>) -> Result<Relay, ClusterError> {
        let failed = || ClusterError::io("making the network namespace of the relay");
        let inside = Place::apart("client").map_err(failed())?;
        let routes = "link set lo up\nroute add local default dev lo src 127.0.0.1\n";
        run_in(&inside, Command::new("ip").args(["-batch", "-"]), routes).await?;
        let other_ports = server_port.map(|port| format!("! --dport {port}")).unwrap_or_default();
        let rules = format!(
            "*nat\n-A OUTPUT -d 127.0.0.0/8 -p tcp {other_ports} -j RETURN\n\
             -A OUTPUT -p tcp -j REDIRECT --to-ports {PORT}\nCOMMIT\n"
        );
        run_in(&inside, Command::new("iptables-restore").arg("-w"), &rules).await?;
        let shared = Arc::new(Relaying {
            outside: Place::beside("relay", pid).map_err(failed())?,
            is_held: watch::Sender::new(false),
            trap: Mutex::default(),
            sent: Mutex::default(),
        });
        let mut relay = Relay { inside, shared, acceptor: JoinSet::new() };
        relay.heal().await?;
        Ok(relay)
    }

    /// Makes a command a client of the relay.
    #[expect(unsafe_code, reason = "only the child itself can move there, between fork and exec")]
    pub fn enclose(&self, command: &mut Command) -> Result<(), ClusterError> {
        let namespace = File::open(self.inside.namespace())
            .map_err(ClusterError::io("opening the network namespace of the relay"))?;
        // SAFETY: setns is a plain system call, and the conversion of its error does not allocate.
        unsafe {
            command.pre_exec(move || Ok(setns(&namespace, CloneFlags::CLONE_NEWNET)?));
        }
        Ok(())
    }

    /// Loses a half of a coming exchange, counted from 0. All other traffic then waits for [`Relay::release`].
    pub fn lose(&self, lost: Half, exchange: usize) -> oneshot::Receiver<Cut> {
        let (cut, receiver) = oneshot::channel();
        self.take_sent();
        *self.shared.trap.lock() =
            Some(Trap { lost, exchange, begun: Vec::new(), waiting: BTreeSet::new(), cut });
        receiver
    }

    /// Lets all traffic pass.
    pub fn release(&self) {
        *self.shared.trap.lock() = None;
        self.shared.is_held.send_replace(false);
    }

    /// Closes all connections and refuses new ones, as the kernel does after the death of a server.
    pub async fn refuse(&mut self) {
        self.acceptor.shutdown().await;
    }

    /// Accepts connections, and lets all traffic pass.
    pub async fn heal(&mut self) -> Result<(), ClusterError> {
        self.release();
        if self.acceptor.is_empty() {
            let listener = self.listen().await.map_err(ClusterError::io("opening the port of the relay"))?;
            self.acceptor.spawn(erased(Arc::clone(&self.shared).accept(listener)));
        }
        Ok(())
    }

    async fn listen(&self) -> io::Result<TcpListener> {
        let socket = self.inside.run(TcpSocket::new_v4).await?;
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv4Addr::LOCALHOST, PORT).into())?;
        socket.listen(1024)
    }

    /// The chunks that servers have got since the last call, or since [`Relay::lose`].
    pub fn take_sent(&self) -> Vec<Vec<u8>> {
        mem::take(&mut self.shared.sent.lock())
    }
}

impl Relaying {
    async fn accept(self: Arc<Self>, listener: TcpListener) {
        let mut connections = JoinSet::new();
        for id in 0.. {
            let Ok((client, _)) = listener.accept().await else { return };
            let shared = Arc::clone(&self);
            connections.spawn(erased(async move {
                // An error closes both sockets, which tells the other side.
                let _ = shared.carry(id, client).await;
                if let Some(trap) = &mut *shared.trap.lock() {
                    trap.waiting.remove(&id);
                }
            }));
            while connections.try_join_next().is_some() {}
        }
    }

    async fn carry(self: &Arc<Self>, id: u64, mut client: TcpStream) -> io::Result<()> {
        let wanted = getsockopt(&client, sockopt::OriginalDst)?;
        let address = SocketAddr::from((wanted.sin_addr.s_addr.to_ne_bytes(), u16::from_be(wanted.sin_port)));
        let mut server = self.outside.run(TcpSocket::new_v4).await?.connect(address).await?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let mut request = vec![0; BUFFER_BYTES];
        let mut answer = vec![0; BUFFER_BYTES];
        let mut is_sending = true;
        loop {
            let (half, bytes) = tokio::select! {
                bytes = client.read(&mut request), if is_sending => (Half::Request, bytes?),
                bytes = server.read(&mut answer) => (Half::Answer, bytes?),
            };
            self.is_held.subscribe().wait_for(|is_held| !is_held).await.map_err(io::Error::other)?;
            let sprung = self.trap.lock().take_if(|trap| bytes > 0 && trap.springs(id, half));
            if let Some(trap) = sprung {
                self.is_held.send_replace(true);
                let is_alone = trap.waiting.iter().all(|other| *other == id);
                let server = (half == Half::Answer).then_some(server);
                // Without a receiver, the connection just ends.
                let _ = trap.cut.send(Cut { client, server, shared: Arc::clone(self), is_alone });
                return Ok(());
            }
            match (half, bytes) {
                (Half::Request, 0) => {
                    is_sending = false;
                    server.shutdown().await?;
                }
                (Half::Request, _) => self.send(&mut server, &request[..bytes]).await?,
                (Half::Answer, 0) => return Ok(()),
                (Half::Answer, _) => client.write_all(&answer[..bytes]).await?,
            }
        }
    }

    async fn send(&self, server: &mut TcpStream, chunk: &[u8]) -> io::Result<()> {
        server.write_all(chunk).await?;
        let mut sent = self.sent.lock();
        if sent.len() < SENT_MAX {
            sent.push(chunk.to_vec());
        }
        Ok(())
    }
}

impl Trap {
    /// Counts a chunk, and returns whether it is the one to lose.
    fn springs(&mut self, connection: u64, half: Half) -> bool {
        if half == Half::Answer {
            self.waiting.remove(&connection);
        } else if self.waiting.insert(connection) {
            self.begun.push(connection);
        }
        half == self.lost && self.begun.get(self.exchange) == Some(&connection)
    }
}

impl Cut {
    /// Closes the server's side, so that the server releases the locks of an open transaction.
    pub fn close_server(&mut self) {
        self.server = None;
    }

    /// Passes further requests on while the server's side is open, and no answers. Never returns.
    pub async fn stay_silent(&mut self) {
        let mut request = vec![0; BUFFER_BYTES];
        while let Some(server) = &mut self.server
            && let Ok(bytes @ 1..) = self.client.read(&mut request).await
            && self.shared.send(server, &request[..bytes]).await.is_ok()
        {}
        self.close_server();
        pending().await
    }

    pub fn reset(self) -> Result<(), ClusterError> {
        setsockopt(&self.client, sockopt::Linger, &linger { l_onoff: 1, l_linger: 0 })
            .map_err(|error| ClusterError::io("resetting a connection")(error.into()))
    }
}
