//! Answers the requests of the harness.

use super::{
    super::{
        protocol::{Facts, Powers, Request},
        stream::{self, Stream},
    },
    firewall::Firewall,
    freezer::{Freezer, await_release, of_container},
    node::OwnNode,
};
use crate::{ClusterError, disk::Throttle, preflight::no_loop_devices, testbed::Port};
use serde::Serialize;
use serde_json::Value;
use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    process::{ChildStdin, ChildStdout},
    sync::{Mutex, OnceCell},
};

#[derive(Debug)]
pub(super) struct Service {
    firewall: Mutex<Firewall>,
    /// The agent of a pod that exists has none, and needs no writable folder.
    node: OnceCell<OwnNode>,
    freezer: Mutex<Option<Freezer>>,
}

impl Service {
    pub(super) fn new() -> Service {
        Service { firewall: Mutex::new(Firewall::new()), node: OnceCell::new(), freezer: Mutex::default() }
    }

    /// Heals the links first, since that is what others wait for. It may be called repeatedly.
    pub(super) async fn end(&self) -> Result<(), ClusterError> {
        self.freezer.lock().await.take();
        let healed = self.firewall.lock().await.remove().await;
        match self.node.get() {
            Some(node) => healed.and(node.remove().await),
            None => healed,
        }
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
            Request::Block { rules, spared } => {
                self.firewall.lock().await.block(rules, &spared).await.map(json)?
            }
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
            Request::Prepare { name, disk, reserved } => {
                json(self.node.get_or_try_init(|| OwnNode::create(name, disk, &reserved)).await?.paths())
            }
            Request::File { path, mode, bytes } => {
                let mut content = Vec::new();
                stream
                    .take(bytes)
                    .read_to_end(&mut content)
                    .await
                    .map_err(ClusterError::io("receiving a file"))?;
                node()?
                    .store(&path, mode, &content)
                    .map(json)
                    .map_err(ClusterError::io(format!("writing {}", path.display())))?
            }
            Request::Script { text, variables, user, limit, is_logged } => {
                json(node()?.run(text, variables, user, limit, is_logged).await?)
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
        powers: Powers { no_links: Firewall::lack().await, no_disks, no_slow_disks },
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
