//! Answers the requests of the harness.

use super::super::protocol::{Facts, Powers, Request};
use super::super::stream::{self, Stream};
use super::account::Account;
use super::chain::{CUTS, FENCE, QUEUE, UDP_FENCE};
use super::firewall::Firewall;
use super::freezer::{Freezer, await_release, of_container};
use super::node::OwnNode;
use super::probes;
use super::sweep::{is_busy, sweep_here};
use cluster::ClusterError;
use cluster::hosts::preflight::no_loop_devices;
use cluster::linux::disk::Throttle;
use cluster::task::erased;
use cluster::testbed::{Port, Script};
use serde::Serialize;
use serde_json::Value;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::{Mutex, OnceCell};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Time between two looks whether the fence still stands, and covers all UDP ports.
const FENCE_POLL: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct Service {
    firewall: Mutex<Firewall>,
    /// The agent of a pod that exists has none, and needs no writable folder.
    node: OnceCell<OwnNode>,
    freezer: Mutex<Option<Freezer>>,
    listeners: Mutex<JoinSet<()>>,
}

impl Service {
    pub(super) async fn keep_fence(self: Arc<Self>) {
        loop {
            sleep(FENCE_POLL).await;
            // After an error, the next round tries again.
            let _ = self.firewall.lock().await.repair_fence().await;
        }
    }

    async fn listen(&self, addresses: Vec<SocketAddr>) -> Vec<u16> {
        let mut listeners = self.listeners.lock().await;
        listeners.shutdown().await;
        let mut open = Vec::new();
        for address in addresses {
            if let Ok(listener) = TcpListener::bind(address).await {
                listeners.spawn(erased(probes::receive(listener)));
                open.push(address.port());
            }
        }
        open
    }

    /// Heals the links first, since that is what others wait for. The fence outlives the server. It may be called repeatedly.
    pub(super) async fn end(&self) -> Result<(), ClusterError> {
        self.freezer.lock().await.take();
        let mut firewall = self.firewall.lock().await;
        let mut healed = firewall.remove(&[CUTS, QUEUE]).await;
        if let Some(node) = self.node.get() {
            healed = healed.and(node.remove().await);
        }
        healed.and(firewall.remove(&[FENCE, UDP_FENCE]).await)
    }

    /// Answers the request on a stream, or returns the stream if it asks for the end.
    pub(super) async fn answer(self: Arc<Self>, mut stream: Stream) -> Option<Stream> {
        let reply = match stream::read(&mut stream).await {
            Ok(Request::End) => return Some(stream),
            Ok(Request::Connect(address)) => return connect(address, &mut stream).await.ok().and(None),
            Ok(Request::Talk) => {
                return talk(self.node.get()?.take_pipes()?, &mut stream).await.ok().and(None);
            }
            Ok(request) => self.execute(request, &mut stream).await.map_err(|error| error.to_string()),
            Err(error) => Err(format!("the agent cannot read a request: {error}")),
        };
        let (reply, bytes) = match reply {
            Ok((value, bytes)) => (Ok(value), bytes),
            Err(error) => (Err(error), Vec::new()),
        };
        // After an error, the harness no longer waits for the reply.
        stream::write(&mut stream, &reply).await.ok()?;
        stream.write_all(&bytes).await.ok().and(None)
    }

    /// Returns the reply, and the bytes that follow it.
    async fn execute(&self, request: Request, stream: &mut Stream) -> Result<(Value, Vec<u8>), ClusterError> {
        let node = || self.node.get().ok_or_else(|| ClusterError::Spec("the agent has no node".to_owned()));
        let value = match request {
            Request::Hello => json(facts().await),
            Request::Addresses => json(addresses()),
            Request::Ping | Request::End | Request::Connect(_) | Request::Talk => Value::Null,
            Request::Block { rules, spared, disturbed } => {
                let mut firewall = self.firewall.lock().await;
                firewall.block(&rules, &spared).await?;
                firewall.disturb(&disturbed, &spared).await.map(json)?
            }
            Request::Disturbed => json(self.firewall.lock().await.disturbed()),
            Request::Fence(fence) => {
                let group = self.node.get().and_then(|node| node.home.account.as_ref()?.tag);
                json(self.firewall.lock().await.fence(&fence, group).await?)
            }
            Request::Listen(addresses) => json(self.listen(addresses).await),
            Request::Probe(address) => json(probes::send(address).await),
            Request::Sweep { removes } => json(sweep_here(removes).await),
            Request::IsBusy => json(is_busy()),
            Request::Dropped => json(self.firewall.lock().await.dropped().await?),
            Request::Knock(address) => json(Port::of(TcpStream::connect(address)).await),
            Request::Freeze { container, is_fatal } => {
                let frozen = Freezer::start(of_container(&container), is_fatal).await;
                let (freezer, threads) =
                    frozen.map_err(ClusterError::io("stopping the store's container"))?;
                *self.freezer.lock().await = Some(freezer);
                json(threads)
            }
            Request::Release { container } => {
                self.freezer.lock().await.take();
                let threads = await_release(of_container(&container)).await;
                json(threads.map_err(ClusterError::io("looking at the store's container"))?)
            }
            Request::Prepare { name, disk, reserved, user, programs } => {
                let account = Account::find(user)?;
                let node =
                    self.node.get_or_try_init(|| OwnNode::create(name, disk, &reserved, account)).await?;
                json(node.offer(&programs).await?)
            }
            Request::File { path, mode, bytes } => {
                let content = receive(stream, bytes).await?;
                node()?
                    .home
                    .store(&path, mode, &content)
                    .map(json)
                    .map_err(ClusterError::io(format!("writing {}", path.display())))?
            }
            Request::Script {
                text,
                variables,
                user,
                limit,
                is_logged,
                is_of_server,
                stdin_bytes,
                returns_stdout,
            } => {
                let account = if is_of_server { node()?.account(user)? } else { Account::find(user)? };
                let node = node()?;
                let mut script = Script { text, variables, limit, ..Script::default() };
                if let Some(bytes) = stdin_bytes {
                    let path = script.stdin.insert(node.home.spool("stdin"));
                    let content = receive(stream, bytes).await?;
                    fs::write(path, content).map_err(ClusterError::io("storing the input of a script"))?;
                }
                script.stdout = returns_stdout.then(|| node.home.spool("stdout"));
                let spooled = script.stdout.clone();
                let outcome = node.run(script, account, is_logged).await;
                let stdout = spooled.map(fs::read).transpose();
                let stdout = stdout.map_err(ClusterError::io("reading the output of a script"))?;
                return Ok((json(outcome), stdout.unwrap_or_default()));
            }
            Request::Server { role, expects_end, action } => {
                json(node()?.act(role, expects_end, action).await?)
            }
            Request::Wipe => node()?.wipe().await.map(json)?,
            Request::Work(work) => node()?.work(work).await?,
            Request::Log { role, offset, waits } => {
                return Ok((Value::Null, node()?.log(role, offset, waits).await));
            }
        };
        Ok((value, Vec::new()))
    }
}

async fn receive(stream: &mut Stream, bytes: u64) -> Result<Vec<u8>, ClusterError> {
    let mut content = Vec::new();
    stream.take(bytes).read_to_end(&mut content).await.map_err(ClusterError::io("receiving a file"))?;
    Ok(content)
}

fn json(value: impl Serialize) -> Value {
    serde_json::to_value(value).unwrap_or_default()
}

fn addresses() -> Vec<IpAddr> {
    let address = |interface: nix::ifaddrs::InterfaceAddress| {
        let address = interface.address?;
        let v6 = address.as_sockaddr_in6().map(|v6| v6.ip());
        address.as_sockaddr_in().map(|v4| IpAddr::from(v4.ip())).or(v6.map(IpAddr::from))
    };
    let all = nix::ifaddrs::getifaddrs().into_iter().flatten().filter_map(address);
    all.filter(|address| !address.is_loopback()).collect()
}

async fn facts() -> Facts {
    let mut addresses = addresses();
    addresses.retain(|address| !matches!(address, IpAddr::V6(v6) if v6.is_unicast_link_local()));
    let no_disks = no_loop_devices();
    let no_slow_disks = no_disks.clone().or_else(Throttle::lack);
    Facts {
        addresses,
        cuts_ipv6: Firewall::cuts_ipv6().await,
        powers: Powers { no_disks, no_slow_disks, ..Firewall::powers().await },
    }
}

async fn connect(address: SocketAddr, stream: &mut Stream) -> io::Result<()> {
    let connected = TcpStream::connect(address).await;
    let port = match &connected {
        Ok(_) => Port::Accepts,
        Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => Port::Refuses,
        Err(_) => Port::Silent,
    };
    stream::write(stream, &Ok::<Port, String>(port)).await?;
    let mut server = connected?;
    server.set_nodelay(true)?;
    tokio::io::copy_bidirectional(stream, &mut server).await.map(drop)
}

async fn talk((input, output): (ChildStdin, ChildStdout), stream: &mut Stream) -> io::Result<()> {
    stream::write(stream, &Ok::<(), String>(())).await?;
    tokio::io::copy_bidirectional(stream, &mut tokio::io::join(output, input)).await.map(drop)
}
