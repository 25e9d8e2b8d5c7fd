//! TLS connections between members, for both sides.

use super::check::{self, Anybody, PeerVerifier};
use super::reloading::Reloading;
use super::{Accept, Own, TlsError};
use rustls::client::Resumption;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::ServerName;
use rustls::server::NoServerSessionStorage;
use rustls::{ClientConfig, ClientConnection, Connection, ServerConfig, ServerConnection};
use std::path::PathBuf;
use std::sync::Arc;

/// The TLS settings for calls to and from other members.
#[derive(Debug)]
pub struct PeerTls {
    accept: Reloading<ServerConfig>,
    call: Reloading<ClientConfig>,
}

impl PeerTls {
    /// Reads the files. `caller` is the certificate for calls to other members. The authority in `accept` must have
    /// signed all members' certificates; without one, every certificate is accepted.
    ///
    /// # Errors
    /// The file and its error.
    pub fn open(accept: Accept, caller: Own) -> Result<PeerTls, TlsError> {
        let ca = accept.ca.clone();
        PeerTls::open_with(accept, caller, ca)
    }

    /// Like [`PeerTls::open`], with other authorities for the members that are called.
    ///
    /// # Errors
    /// The file and its error.
    pub fn open_with(accept: Accept, caller: Own, ca: Option<PathBuf>) -> Result<PeerTls, TlsError> {
        let own = vec![caller.cert.clone(), caller.key.clone()];
        let files = [accept.files(), own, ca.iter().cloned().collect()].concat();
        let allowed = accept.allowed.clone();
        let call = Reloading::new(files, move || {
            let fault = |error: rustls::Error| TlsError::new(&caller.cert, error);
            let provider = Arc::new(crate::provider());
            let authority_verifier: Arc<dyn ServerCertVerifier> = match &ca {
                None => Arc::new(Anybody { provider: provider.clone() }),
                Some(ca) => check::servers(ca, &provider)?,
            };
            let verifier = Arc::new(PeerVerifier {
                authority_verifier,
                allowed: allowed.clone(),
                provider: provider.clone(),
            });
            let (chain, key) = caller.read()?;
            let mut config = ClientConfig::builder_with_provider(provider)
                .with_safe_default_protocol_versions()
                .map_err(fault)?
                .dangerous()
                .with_custom_certificate_verifier(verifier)
                .with_client_auth_cert(chain, key)
                .map_err(fault)?;
            config.resumption = Resumption::disabled();
            Ok(config)
        })?;
        let accept = Reloading::new(accept.files(), move || {
            let mut config = accept.config()?;
            // Sessions are never resumed: connections are long-lived, and each certificate must be checked again.
            config.session_storage = Arc::new(NoServerSessionStorage {});
            config.send_tls13_tickets = 0;
            Ok(config)
        })?;
        Ok(PeerTls { accept, call })
    }

    /// Creates the TLS session for a connection to `host`.
    ///
    /// # Errors
    /// If the name is not valid in a certificate.
    pub fn call(&self, host: &str) -> Result<Connection, rustls::Error> {
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_string())
            .map_err(|error| rustls::Error::General(format!("{host:?}: {error}")))?;
        Ok(ClientConnection::new(self.call.get(), name)?.into())
    }

    /// Creates the TLS session for an incoming connection.
    ///
    /// # Errors
    /// An error of the library; none is expected.
    pub fn accept(&self) -> Result<Connection, rustls::Error> {
        Ok(ServerConnection::new(self.accept.get())?.into())
    }
}
