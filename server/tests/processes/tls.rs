//! Tests encrypted client connections, with and without client certificates.

use crate::authority::Authority;
use crate::fleet::{Fleet, PATIENCE};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{env, fs, io};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// Requests /version, with the client certificate `name` if there is one.
async fn version(address: &str, authority: &Authority, name: Option<&str>) -> io::Result<String> {
    let mut roots = RootCertStore::empty();
    let ca = CertificateDer::from_pem_file(authority.file("ca", "pem")).map_err(io::Error::other)?;
    roots.add(ca).map_err(io::Error::other)?;
    let config = ClientConfig::builder_with_provider(Arc::new(tls::provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(roots);
    let config = match name {
        None => config.with_no_client_auth(),
        Some(name) => {
            let chain =
                CertificateDer::from_pem_file(authority.file(name, "pem")).map_err(io::Error::other)?;
            let key = PrivateKeyDer::from_pem_file(authority.file(name, "key")).map_err(io::Error::other)?;
            config.with_client_auth_cert(vec![chain], key).map_err(io::Error::other)?
        }
    };
    version_with(address, config).await
}

pub(crate) async fn version_with(address: &str, config: ClientConfig) -> io::Result<String> {
    let socket = TcpStream::connect(address).await?;
    let server = ServerName::try_from("localhost").map_err(io::Error::other)?;
    let mut socket = TlsConnector::from(Arc::new(config)).connect(server, socket).await?;
    socket.write_all(b"GET /version HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").await?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer).await?;
    Ok(answer)
}

async fn answers(address: &str, authority: &Authority, name: Option<&str>) {
    let begun = Instant::now();
    loop {
        match version(address, authority, name).await {
            Ok(answer) => return assert!(answer.contains("etcdserver"), "{answer}"),
            Err(error) => assert!(begun.elapsed() < PATIENCE, "no answer: {error}"),
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Starts a server with the certificate `server`, and returns its address.
fn start(fleet: &mut Fleet, authority: &Authority, more: &[&str]) -> String {
    let url = fleet.client_url(0).replace("http://", "https://");
    let address = url.trim_start_matches("https://").to_string();
    let flags = [
        format!("--listen-client-urls={url}"),
        format!("--advertise-client-urls={url}"),
        format!("--initial-cluster=n0={}", fleet.peer_url(0)),
        format!("--cert-file={}", authority.file("server", "pem").display()),
        format!("--key-file={}", authority.file("server", "key").display()),
    ];
    let flags: Vec<&str> = flags.iter().map(String::as_str).chain(more.iter().copied()).collect();
    fleet.spawn_with(0, &flags);
    address
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn renewed_certificate_needs_no_restart() {
    let mut fleet = Fleet::of(1);
    let authority = Authority::new(fleet.dir());
    authority.sign("server");
    let address = start(&mut fleet, &authority, &[]);
    answers(&address, &authority, None).await;
    let mut plain = TcpStream::connect(&address).await.unwrap();
    plain.write_all(b"GET /version HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
    let mut answer = Vec::new();
    let _ = plain.read_to_end(&mut answer).await;
    assert!(!String::from_utf8_lossy(&answer).contains("etcdserver"), "without TLS nothing is told");
    // The server's certificate is replaced by one of another authority. Clients that trust only that authority are
    // served without a restart.
    let other = Authority::new(&fleet.dir().join("other"));
    other.sign("server");
    assert!(version(&address, &other, None).await.is_err(), "not trusted yet");
    for ending in ["key", "pem"] {
        fs::copy(other.file("server", ending), authority.file("server", ending)).unwrap();
    }
    answers(&address, &other, None).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn required_client_certificate_is_enforced() {
    let mut fleet = Fleet::of(1);
    let authority = Authority::new(fleet.dir());
    authority.sign("server");
    authority.sign("root");
    let ca = format!("--trusted-ca-file={}", authority.file("ca", "pem").display());
    let address = start(&mut fleet, &authority, &["--client-cert-auth", &ca]);
    answers(&address, &authority, Some("root")).await;
    let refused = version(&address, &authority, None).await;
    assert!(refused.is_err() || refused.is_ok_and(|answer| answer.is_empty()), "no certificate");
    let other = Authority::new(&fleet.dir().join("other"));
    other.sign("root");
    fs::copy(authority.file("ca", "pem"), other.file("ca", "pem")).unwrap();
    let refused = version(&address, &other, Some("root")).await;
    assert!(refused.is_err() || refused.is_ok_and(|answer| answer.is_empty()), "another authority's");
    etcdctl_is_who_its_certificate_says(&address, &authority);
}

/// The response of a port without encryption: its headers and body.
async fn unencrypted(address: &str, request: &str) -> io::Result<String> {
    let mut socket = TcpStream::connect(address).await?;
    socket
        .write_all(format!("{request} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").as_bytes())
        .await?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer).await?;
    Ok(answer)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_starts_from_the_manifest_of_kubeadm() {
    let mut fleet = Fleet::of(2);
    let authority = Authority::new(fleet.dir());
    authority.sign("server");
    let [cert, key, ca] = [("server", "pem"), ("server", "key"), ("ca", "pem")]
        .map(|(name, ending)| authority.file(name, ending));
    let peer = fleet.peer_url(0).replace("http://", "https://");
    let manifest = [
        "--client-cert-auth=true",
        "--experimental-initial-corrupt-check=true",
        "--experimental-watch-progress-notify-interval=5s",
        &format!("--initial-advertise-peer-urls={peer}"),
        &format!("--initial-cluster=n0={peer}"),
        // Uses the port of a member that is never started.
        &format!("--listen-metrics-urls={}", fleet.client_url(1)),
        &format!("--listen-peer-urls={peer}"),
        &format!("--peer-cert-file={}", cert.display()),
        "--peer-client-cert-auth=true",
        &format!("--peer-key-file={}", key.display()),
        &format!("--peer-trusted-ca-file={}", ca.display()),
        "--snapshot-count=10000",
        &format!("--trusted-ca-file={}", ca.display()),
    ];
    let address = start(&mut fleet, &authority, &manifest);
    answers(&address, &authority, Some("server")).await;
    let watched = fleet.client_url(1).trim_start_matches("http://").to_string();
    for probe in ["/health?exclude=NOSPACE&serializable=true", "/livez", "/readyz"] {
        let answer = unencrypted(&watched, &format!("GET {probe}")).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 200"), "{probe}: {answer}");
    }
    let metrics = unencrypted(&watched, "GET /metrics").await.unwrap();
    assert!(metrics.contains("etcd_server_has_leader 1"), "{metrics}");
    for other in ["POST /v3/kv/range", "POST /etcdserverpb.KV/Range", "GET /version"] {
        let answer = unencrypted(&watched, other).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 404"), "{other}: {answer}");
    }
}

/// The common name of the certificate identifies the user, so no password is needed.
fn etcdctl_is_who_its_certificate_says(address: &str, authority: &Authority) {
    let Some(bin) = env::var_os("ASSAY_ETCD_BIN").map(PathBuf::from) else {
        crate::skip("etcdctl with TLS: ASSAY_ETCD_BIN does not name a folder with etcdctl");
        return;
    };
    authority.sign("nobody");
    let run = |name: &str, args: &[&str]| {
        let output = Command::new(bin.join("etcdctl"))
            .env_clear()
            .env("ETCDCTL_API", "3")
            .arg(format!("--endpoints=https://{address}"))
            .arg(format!("--cacert={}", authority.file("ca", "pem").display()))
            .arg(format!("--cert={}", authority.file(name, "pem").display()))
            .arg(format!("--key={}", authority.file(name, "key").display()))
            .args(args)
            .output()
            .unwrap();
        let said =
            String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
        (output.status.success(), said)
    };
    for args in [
        &["put", "k", "v"][..],
        &["user", "add", "root:secret"],
        &["role", "add", "root"],
        &["user", "grant-role", "root", "root"],
        &["auth", "enable"],
        &["put", "k", "w"],
        &["get", "k"],
        &["user", "list"],
    ] {
        let (ok, said) = run("root", args);
        assert!(ok, "{args:?}: {said}");
    }
    let (ok, said) = run("nobody", &["get", "k"]);
    assert!(!ok && said.contains("permission denied"), "{said}");
    let (ok, said) = run("nobody", &["--user=root:secret", "get", "k"]);
    assert!(ok && said.contains('w'), "a password counts more than a certificate: {said}");
}
