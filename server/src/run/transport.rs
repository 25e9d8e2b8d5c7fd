//! Loads the certificates named in the configuration.

use super::RunError;
use crate::config::{Certificate, Config, Transport, Url};
use crate::tls::{Accept, Own, PeerTls, Tls, TlsError, system_authorities};
use std::sync::Arc;

/// Directory of self-signed certificates within the data directory. As in etcd.
const FIXTURES: &str = "fixtures";

/// The TLS settings of the client ports, if any of them is encrypted.
pub(super) fn clients(config: &Config) -> Result<Option<Arc<Tls>>, RunError> {
    let Some(transport) = &config.client_tls else { return Ok(None) };
    let tls = accept(transport, config, "client", &config.listen_client)
        .and_then(|accept| Tls::open(accept, transport.names_users));
    tls.map(|tls| Some(Arc::new(tls))).map_err(|source| RunError::Tls { flag: "cert-file", source })
}

/// The TLS settings between members, if certificates are configured.
pub(super) fn peers(config: &Config) -> Result<Option<Arc<PeerTls>>, RunError> {
    let Some(transport) = &config.peer_tls else { return Ok(None) };
    let tls = accept(transport, config, "peer", &config.listen_peer).and_then(|accept| {
        let caller = transport.caller.clone().unwrap_or_else(|| accept.own.clone());
        let called_ca = match &transport.certificate {
            Certificate::Files(_) if accept.ca.is_none() => {
                tracing::warn!("every caller is accepted as a member; --peer-trusted-ca-file restricts that");
                system_authorities()
            }
            Certificate::Files(_) | Certificate::SelfSigned { .. } => accept.ca.clone(),
        };
        PeerTls::open_with(accept, caller, called_ca)
    });
    tls.map(|tls| Some(Arc::new(tls))).map_err(|source| RunError::Tls { flag: "peer-cert-file", source })
}

fn accept(
    transport: &Transport,
    config: &Config,
    subdirectory: &str,
    listen: &[Url],
) -> Result<Accept, TlsError> {
    let own = match &transport.certificate {
        Certificate::Files(own) => own.clone(),
        Certificate::SelfSigned { years } => {
            let host = |url: &Url| {
                url.address.rsplit_once(':').map(|(host, _)| host.trim_matches(['[', ']']).into())
            };
            let hosts: Vec<String> = listen.iter().filter_map(host).collect();
            Own::made_in(&config.data_dir.join(FIXTURES).join(subdirectory), &hosts, *years)?
        }
    };
    let ca = transport.ca.clone();
    let crl = transport.crl.clone();
    let allowed = transport.allowed.clone();
    Ok(Accept { own, ca, crl, allowed, spoken: config.tls_spoken.clone() })
}
