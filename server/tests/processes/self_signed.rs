//! Uses one self-signed certificate, as created by `openssl req -x509`, for peers, for the server, and for clients.

use crate::fleet::{Fleet, PATIENCE, serves};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::ClientConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use server::tls::Anybody;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

/// Creates a self-signed certificate in own.pem and own.key.
fn make_certificate(dir: &Path) {
    let mut params = CertificateParams::new(["localhost".to_string(), "127.0.0.1".to_string()]).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    fs::write(dir.join("own.pem"), params.self_signed(&key).unwrap().pem()).unwrap();
    fs::write(dir.join("own.key"), key.serialize_pem()).unwrap();
}

/// Requests /version over TLS, with or without the client certificate.
async fn version(address: &str, dir: &Path, with_certificate: bool) -> io::Result<String> {
    let provider = Arc::new(tls::provider());
    let config = ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Anybody { provider }));
    let config = if with_certificate {
        let chain = CertificateDer::from_pem_file(dir.join("own.pem")).map_err(io::Error::other)?;
        let key = PrivateKeyDer::from_pem_file(dir.join("own.key")).map_err(io::Error::other)?;
        config.with_client_auth_cert(vec![chain], key).map_err(io::Error::other)?
    } else {
        config.with_no_client_auth()
    };
    crate::tls::version_with(address, config).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn self_signed_certificate_works_for_peers_and_clients() {
    let mut fleet = Fleet::with_encrypted_peers(3);
    make_certificate(fleet.dir());
    let [cert, key] = ["own.pem", "own.key"].map(|name| fleet.dir().join(name).display().to_string());
    for at in 0..3 {
        let http = fleet.client_url(at).to_string();
        let urls = format!("--listen-client-urls={http},{}", http.replace("http://", "https://"));
        let mut flags = vec![urls, "--client-cert-auth".into(), "--peer-client-cert-auth".into()];
        for side in ["", "peer-"] {
            flags.push(format!("--{side}cert-file={cert}"));
            flags.push(format!("--{side}key-file={key}"));
            flags.push(format!("--{side}trusted-ca-file={cert}"));
        }
        let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
        fleet.spawn(at, &[0, 1, 2], &flags);
    }
    // The members can communicate, and the client port also accepts http.
    serves(fleet.channel(0)).await;
    let address = fleet.client_url(0).trim_start_matches("http://").to_string();
    let answer = version(&address, fleet.dir(), true).await.unwrap();
    assert!(answer.contains("etcdserver"), "{answer}");

    let refused = version(&address, fleet.dir(), false).await;
    assert!(refused.is_err() || refused.is_ok_and(|answer| answer.is_empty()), "no certificate");
    let begun = Instant::now();
    let is_told = |line: &str| {
        line.contains("WARN") && line.contains("127.0.0.1") && line.contains("shows no certificate")
    };
    while !fleet.log(0).lines().any(is_told) {
        assert!(begun.elapsed() < PATIENCE, "the log does not name the refused client:\n{}", fleet.log(0));
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
