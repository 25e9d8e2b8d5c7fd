//! The network namespace of a running container, for rules and probes. The container's image needs no program for them.

use super::super::daemon;
use super::super::host::{Project, docker, helper};
use super::super::images::Image;
use super::super::labels::PROJECT;
use cluster::linux::iptables::PROBE_PORTS;
use cluster::linux::place::Place;
use cluster::linux::probe::{ACCEPT_RETRY, Responder};
use cluster::linux::tool::{run, run_in, tool_path};
use cluster::{ClusterError, Probe};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::process::Command;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpSocket};
use tokio::time::sleep;

/// Time limit for a port of probes to become free.
const PORT_TIMEOUT: Duration = Duration::from_secs(10);

/// The longest time that every `sleep` accepts, in s.
const FOREVER: &str = "2147483647";

/// The port of the discard service. A host refuses or accepts a connection there; both show that packets pass.
pub(super) const DISCARD_PORT: u16 = 9;

/// Connects to address $1 and port $2, and prints whether the host answered within a second.
const CONNECT: &str = r#"case $(LC_ALL=C timeout 1 bash -c 'exec 3<>"/dev/tcp/$0/$1" && echo accepted' "$1" "$2" 2>&1) in
    *accepted* | *refused*) echo answered ;; esac"#;

#[derive(Debug)]
pub(super) enum Namespace {
    /// A thread of this process in it, which needs root on the daemon's machine.
    Thread(Place),
    /// The id of a further container in it.
    Sidecar(String),
}

impl Namespace {
    /// Enters the namespace of a container whose first process is `pid`.
    pub(super) async fn enter(
        project: &Project,
        container: &str,
        pid: u32,
    ) -> Result<Namespace, ClusterError> {
        if daemon::can_enter() {
            let entering = ClusterError::io(format!("entering the network of {container}"));
            return Place::beside(container, pid).map(Namespace::Thread).map_err(entering);
        }
        let label = format!("--label={PROJECT}={}", project.name());
        let network = format!("--network=container:{container}");
        let options = ["--detach", "--cap-add=NET_ADMIN", "--entrypoint=sleep", &label, &network];
        let id = match Image::named_helper() {
            Some(image) => docker([&["run"][..], &options, &[&image, FOREVER]].concat()).await?,
            None => docker(helper::arguments(project, &options, &[FOREVER]).await?).await?,
        };
        Ok(Namespace::Sidecar(id.trim().to_owned()))
    }

    /// Releases the namespace of a container that has ended.
    pub(super) async fn leave(&self) {
        if let Namespace::Sidecar(id) = self {
            // After an error, it is removed with the project.
            let _ = docker(["rm", "--force", id]).await;
        }
    }

    /// Runs a program with `input`, and returns its output.
    pub(super) async fn run(
        &self,
        program: &str,
        words: &[&str],
        input: &str,
    ) -> Result<String, ClusterError> {
        match self {
            Namespace::Thread(place) => {
                run_in(place, Command::new(program).env("PATH", tool_path()).args(words), input).await
            }
            Namespace::Sidecar(id) => {
                run(Command::new("docker").args(["exec", "--interactive", id, program]).args(words), input)
                    .await
            }
        }
    }

    /// Sends a probe to an address in another namespace.
    pub(super) async fn probe(&self, other: &Namespace, address: IpAddr) -> Result<Probe, ClusterError> {
        if let (Namespace::Thread(from), Namespace::Thread(to)) = (self, other) {
            return send(from, to, address).await.map_err(ClusterError::io(format!("probing {address}")));
        }
        let words = ["-c", CONNECT, "bash", &address.to_string(), &DISCARD_PORT.to_string()];
        let answered = self.run("bash", &words, "").await?.contains("answered");
        Ok(if answered { Probe::Arrived } else { Probe::NotConnected })
    }
}

async fn send(from: &Place, to: &Place, address: IpAddr) -> io::Result<Probe> {
    let new_socket = if address.is_ipv4() { TcpSocket::new_v4 } else { TcpSocket::new_v6 };
    // Several nodes may probe the same address at a time, and each needs a port.
    let begun = Instant::now();
    let listener = loop {
        match to.run(move || listen(address)).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && begun.elapsed() < PORT_TIMEOUT => {
                sleep(ACCEPT_RETRY).await
            }
            listener => break TcpListener::from_std(listener?)?,
        }
    };
    let bound = listener.local_addr()?;
    let mut responder = Responder::default();
    responder.listen(listener);
    responder.probe(from.run(new_socket).await?, bound).await
}

fn listen(address: IpAddr) -> io::Result<std::net::TcpListener> {
    let free = PROBE_PORTS.filter(|port| *port != DISCARD_PORT).map(|port| SocketAddr::new(address, port));
    let listener = std::net::TcpListener::bind(&Vec::from_iter(free)[..])?;
    listener.set_nonblocking(true).map(|()| listener)
}
