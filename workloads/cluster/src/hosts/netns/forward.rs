//! Lets a client outside of the run's namespaces reach the nodes, through ports on the machine's loopback address.
//!
//! A socket stays in the network namespace in which it was made. So the outer process opens the ports, and the harness inherits
//! them.

use super::enter::entered;
use crate::task::erased;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use parking_lot::Mutex;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::fd::{FromRawFd, IntoRawFd};
use std::{env, io};
use tokio::io::copy_bidirectional;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

/// Environment variable with the descriptors of the ports.
const PORTS: &str = "ASSAY_FORWARDED_PORTS";
/// The number of nodes is not known before the namespaces are made.
const PORTS_MAX: usize = 16;

/// The inherited ports that lead to no node yet.
static UNUSED: Mutex<Vec<TcpListener>> = Mutex::new(Vec::new());

/// Carries connections to the nodes until it is dropped.
#[derive(Debug, Default)]
pub struct Forwarding {
    tasks: JoinSet<()>,
}

impl Forwarding {
    /// Opens the ports, or inherits them. Must be called once in each process, before [`enter`](super::enter) and any thread.
    ///
    /// # Errors
    /// If no port is free.
    #[expect(unsafe_code, reason = "descriptors pass through the environment of a new program")]
    pub fn prepare() -> io::Result<()> {
        match env::var(PORTS) {
            Ok(numbers) if entered() => {
                for number in numbers.split(',').flat_map(str::parse) {
                    // SAFETY: the outer process has opened it for this function alone.
                    let listener = unsafe { TcpListener::from_raw_fd(number) };
                    fcntl(&listener, FcntlArg::F_SETFD(FdFlag::FD_CLOEXEC))?;
                    UNUSED.lock().push(listener);
                }
            }
            // The first process of the namespaces only passes them on.
            Ok(_) => {}
            Err(_) => {
                let mut numbers = Vec::new();
                for _ in 0..PORTS_MAX {
                    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
                    fcntl(&listener, FcntlArg::F_SETFD(FdFlag::empty()))?;
                    numbers.push(listener.into_raw_fd().to_string());
                }
                // SAFETY: the process has one thread.
                unsafe { env::set_var(PORTS, numbers.join(",")) };
            }
        }
        Ok(())
    }

    /// The address at which a process outside reaches `server`, which the harness can connect to.
    ///
    /// # Errors
    /// If there are too many nodes.
    pub fn open(&mut self, server: SocketAddr) -> io::Result<SocketAddr> {
        if !entered() {
            return Ok(server);
        }
        let listener = UNUSED.lock().pop();
        let listener = listener
            .ok_or_else(|| io::Error::other(format!("a client reaches at most {PORTS_MAX} nodes")))?;
        listener.set_nonblocking(true)?;
        let listener = tokio::net::TcpListener::from_std(listener)?;
        let address = listener.local_addr()?;
        self.tasks.spawn(erased(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                while connections.try_join_next().is_some() {}
                // After an error, the client sees its connection end.
                connections.spawn(erased(async move { drop(carry(client, server).await) }));
            }
        }));
        Ok(address)
    }
}

async fn carry(mut client: TcpStream, server: SocketAddr) -> io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    copy_bidirectional(&mut client, &mut server).await.map(drop)
}
