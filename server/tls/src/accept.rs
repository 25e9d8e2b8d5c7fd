//! TLS settings for incoming connections.

use super::reloading::Reloading;
use super::{Allowed, Own, TlsError, TlsVersions, check};
use rustls::ServerConfig;
use std::path::PathBuf;
use std::sync::Arc;

/// The certificate of a port, and its requirements for the callers' certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Accept {
    /// The port's own certificate.
    pub own: Own,
    /// The authorities that must have signed the callers' certificates; `None` if callers need no certificate.
    pub ca: Option<PathBuf>,
    /// A list of revoked certificates.
    pub crl: Option<PathBuf>,
    /// Further restrictions on the callers' certificates.
    pub allowed: Allowed,
    /// Allowed TLS versions and cipher suites.
    pub spoken: TlsVersions,
}

impl Accept {
    /// Requires no certificate from callers.
    pub fn anybody(own: Own) -> Accept {
        Accept { own, ca: None, crl: None, allowed: Allowed::All, spoken: TlsVersions::default() }
    }

    pub(super) fn files(&self) -> Vec<PathBuf> {
        let always = [self.own.cert.clone(), self.own.key.clone()];
        always.into_iter().chain(self.ca.clone()).chain(self.crl.clone()).collect()
    }

    pub(super) fn config(&self) -> Result<ServerConfig, TlsError> {
        let fault = |error: rustls::Error| TlsError::new(&self.own.cert, error);
        let provider = Arc::new(self.spoken.provider());
        let (chain, key) = self.own.read()?;
        let builder = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(self.spoken.versions())
            .map_err(fault)?;
        let builder = match &self.ca {
            None => builder.with_no_client_auth(),
            Some(ca) => {
                let checked = check::callers(ca, self.crl.as_deref(), &self.allowed, &provider)?;
                builder.with_client_cert_verifier(checked)
            }
        };
        builder.with_single_cert(chain, key).map_err(fault)
    }
}

/// The TLS settings of the client ports.
#[derive(Debug)]
pub struct Tls {
    config: Reloading<ServerConfig>,
    names_users: bool,
}

impl Tls {
    /// Reads the files. `names_users` says whether the common name of a client's certificate identifies a user.
    ///
    /// # Errors
    /// The file and its error.
    pub fn open(accept: Accept, names_users: bool) -> Result<Tls, TlsError> {
        let config = Reloading::new(accept.files(), move || {
            let mut config = accept.config()?;
            config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
            Ok(config)
        })?;
        Ok(Tls { config, names_users })
    }

    /// The TLS configuration with the current certificates.
    pub fn config(&self) -> Arc<ServerConfig> {
        self.config.get()
    }

    /// Whether the common name of a client's certificate identifies a user.
    pub fn names_users(&self) -> bool {
        self.names_users
    }
}
