//! Opens the ports, before anything else is done.

use super::RunError;
use crate::api::ClientListener;
use crate::config::Url;
use crate::net::Port;
use std::io;
use std::net::{TcpListener, ToSocketAddrs};
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileTypeExt as _;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;

const PEERS: &str = "listen-peer-urls";
const CLIENTS: &str = "listen-client-urls";
const METRICS: &str = "listen-metrics-urls";

pub(super) fn peers(urls: &[Url]) -> Result<Vec<Port>, RunError> {
    let mut ports = Vec::new();
    for url in urls {
        let bound = if url.unix {
            unix(Path::new(&url.address)).map(|listener| vec![TcpListener::from(OwnedFd::from(listener))])
        } else {
            tcp(url)
        };
        let bound = bound.map_err(|source| listen_error(PEERS, url, source))?;
        ports.extend(bound.into_iter().map(|listener| Port { listener, tls: url.tls }));
    }
    Ok(ports)
}

#[derive(Debug)]
pub(super) struct ClientPort {
    pub(super) listener: ClientListener,
    pub(super) schemes: Schemes,
    /// Whether the port serves only metrics and health checks.
    pub(super) monitoring_only: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Schemes {
    Http,
    Https,
    Both,
}

impl Schemes {
    fn combine(self, other: Schemes) -> Schemes {
        if self == other { self } else { Schemes::Both }
    }
}

pub(super) fn clients(clients: &[Url], metrics: &[Url]) -> Result<Vec<ClientPort>, RunError> {
    let clients = clients.iter().map(|url| (CLIENTS, url));
    let mut client_ports = Vec::new();
    for (flag, url, schemes) in merge_urls(clients.chain(metrics.iter().map(|url| (METRICS, url)))) {
        let bound = if url.unix {
            unix(Path::new(&url.address)).map(|listener| vec![ClientListener::from(listener)])
        } else {
            tcp(url).map(|bound| bound.into_iter().map(ClientListener::from).collect())
        };
        let bound = bound.map_err(|source| listen_error(flag, url, source))?;
        let port = |listener| ClientPort { listener, schemes, monitoring_only: flag == METRICS };
        client_ports.extend(bound.into_iter().map(port));
    }
    Ok(client_ports)
}

/// Merges URLs with the same address: returns the first one of each address, with the schemes used there.
fn merge_urls<'a>(
    urls: impl Iterator<Item = (&'static str, &'a Url)>,
) -> Vec<(&'static str, &'a Url, Schemes)> {
    let mut merged_urls: Vec<(&'static str, &Url, Schemes)> = Vec::new();
    for (flag, url) in urls {
        let schemes = if url.tls { Schemes::Https } else { Schemes::Http };
        let same = merged_urls
            .iter_mut()
            .find(|(other, merged_url, _)| *other == flag && merged_url.address == url.address);
        match same {
            Some((_, _, known_schemes)) => *known_schemes = known_schemes.combine(schemes),
            None => merged_urls.push((flag, url, schemes)),
        }
    }
    merged_urls
}

fn listen_error(flag: &'static str, url: &Url, source: io::Error) -> RunError {
    RunError::Listen { flag, url: url.text.clone(), source }
}

fn tcp(url: &Url) -> io::Result<Vec<TcpListener>> {
    // `localhost` may have two addresses, one of which may not exist on this machine.
    let addresses: Vec<_> = url.address.to_socket_addrs()?.collect();
    let bound: Vec<_> = addresses.iter().map(TcpListener::bind).collect();
    let in_use = |result: &io::Result<TcpListener>| {
        result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
    };
    if bound.iter().all(Result::is_err) || bound.iter().any(in_use) {
        let error = bound.into_iter().find_map(Result::err);
        return Err(error.unwrap_or_else(|| io::Error::other("the name stands for no address")));
    }
    Ok(bound.into_iter().flatten().collect())
}

/// Listens on a Unix socket. Removes the file of an earlier server if no process listens on it any more.
fn unix(path: &Path) -> io::Result<UnixListener> {
    match std::fs::symlink_metadata(path) {
        Ok(file) if file.file_type().is_socket() && UnixStream::connect(path).is_err() => {
            std::fs::remove_file(path)?;
        }
        _missing_or_no_socket => {}
    }
    UnixListener::bind(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_abandoned_unix_sockets_are_replaced() {
        let dir = tempfile::tempdir().expect("a folder");
        let url = Url::parse(&format!("unix://{}", dir.path().join("s").display())).expect("a URL");
        let first = clients(std::slice::from_ref(&url), &[]).expect("it is new");
        let in_use = clients(std::slice::from_ref(&url), &[]).expect_err("somebody listens").to_string();
        assert!(in_use.contains("--listen-client-urls: unix://") && in_use.contains("in use"), "{in_use}");
        drop(first);
        clients(&[url], &[]).expect("nobody listens any more");
        let file = dir.path().join("file");
        std::fs::write(&file, "precious").expect("a file");
        let url = Url::parse(&format!("unix://{}", file.display())).expect("a URL");
        assert!(clients(&[url], &[]).is_err());
        assert_eq!(std::fs::read(&file).expect("it is still there"), b"precious");
    }
}
