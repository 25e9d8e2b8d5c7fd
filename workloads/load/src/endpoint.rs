//! The address of a server, and the settings for TLS and authentication.

use super::http2::Peer;
use hyper_util::rt::TokioIo;
use proto::etcdserverpb::auth_client::AuthClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{AuthenticateRequest, StatusRequest};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, InconsistentKeys, RootCertStore};
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::transport::{Channel, Endpoint as TonicEndpoint};

const CONNECT_LIMIT: Duration = Duration::from_secs(2);

/// TLS settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Security {
    /// File with the trusted CA certificates, in PEM.
    pub ca: Option<PathBuf>,
    /// Files with the client's certificate and its key, in PEM.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// Whether every server certificate is accepted.
    pub accept_any_certificate: bool,
}

impl Security {
    /// Reads the files.
    ///
    /// # Errors
    /// A text for the user that names the file.
    pub fn open(&self) -> Result<Arc<ClientConfig>, String> {
        let provider = Arc::new(tls::provider());
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| format!("no version of TLS can be spoken: {error}"))?;
        let builder = if self.accept_any_certificate {
            builder
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(tls::Anybody { provider: Arc::clone(&provider) }))
        } else {
            let Some(ca) = &self.ca else {
                return Err("https endpoints need --cacert FILE, or --insecure-skip-tls-verify; without TLS write http://".into());
            };
            let mut roots = RootCertStore::empty();
            for certificate in certificates(ca)? {
                roots.add(certificate).map_err(|error| format!("{}: {error}", ca.display()))?;
            }
            builder.with_root_certificates(roots)
        };
        let mut config = match &self.identity {
            None => builder.with_no_client_auth(),
            Some((certificate, key)) => {
                let wrong = |error: &dyn fmt::Display| format!("{}: {error}", key.display());
                let own = PrivateKeyDer::from_pem_file(key).map_err(|error| wrong(&error))?;
                let own = provider.key_provider.load_private_key(own).map_err(|error| wrong(&error))?;
                let identity = CertifiedKey::new(certificates(certificate)?, own);
                // Only the server judges the certificate. rustls cannot parse those of version 1, which etcd accepts.
                if identity.keys_match() == Err(InconsistentKeys::KeyMismatch.into()) {
                    return Err(wrong(&format!("it is not the key of {}", certificate.display())));
                }
                builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
            }
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Arc::new(config))
    }
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let wrong = |error: &dyn fmt::Display| format!("{}: {error}", file.display());
    let read = CertificateDer::pem_file_iter(file).map_err(|error| wrong(&error))?;
    let read: Vec<_> = read.collect::<Result<_, _>>().map_err(|error| wrong(&error))?;
    if read.is_empty() { Err(wrong(&"it holds no certificate in PEM")) } else { Ok(read) }
}

/// TLS settings for one server.
#[derive(Clone, Debug)]
pub struct Encryption {
    /// Shared by all servers.
    pub(super) config: Arc<ClientConfig>,
    /// The name that the server's certificate must be valid for.
    pub(super) name: ServerName<'static>,
}

impl Encryption {
    /// The TLS configuration.
    pub fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.config)
    }

    /// The name that the server's certificate must be valid for.
    pub fn name(&self) -> ServerName<'static> {
        self.name.clone()
    }
}

/// A server and how to connect to it.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// The URL as given by the user.
    pub url: String,
    /// The resolved address.
    pub address: SocketAddr,
    /// Authority and token for requests.
    pub peer: Peer,
    /// TLS settings; `None` for plain text.
    pub encryption: Option<Encryption>,
}

impl PartialEq for Endpoint {
    fn eq(&self, other: &Endpoint) -> bool {
        (&self.url, self.address, &self.peer) == (&other.url, other.address, &other.peer)
    }
}

impl Endpoint {
    /// Parses `http://HOST:PORT` or `HOST:PORT`, and resolves the host.
    ///
    /// # Errors
    /// A text for the user.
    pub fn parse(url: &str) -> Result<Endpoint, String> {
        Endpoint::secure(url, &Security::default())
    }

    /// Like [`Endpoint::parse`], and also accepts `https://HOST:PORT`.
    ///
    /// # Errors
    /// A text for the user.
    pub fn secure(url: &str, security: &Security) -> Result<Endpoint, String> {
        let (is_encrypted, authority) = match url.split_once("://") {
            None => (false, url),
            Some(("http", authority)) => (false, authority),
            Some(("https", authority)) => (true, authority),
            Some((scheme, _)) => {
                return Err(format!("`{url}`: `{scheme}` is not supported, only http and https"));
            }
        };
        let authority = authority.trim_end_matches('/');
        let addresses = authority
            .to_socket_addrs()
            .map_err(|error| format!("`{url}` is no endpoint ({error}): write http://HOST:PORT"))?;
        let address =
            addresses.into_iter().next().ok_or_else(|| format!("`{url}`: the host has no address"))?;
        let encryption = if is_encrypted {
            let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
            let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())
                .map_err(|error| format!("`{url}`: no certificate can name this host: {error}"))?;
            Some(Encryption { config: security.open()?, name })
        } else {
            None
        };
        let peer = Peer { tls: is_encrypted, ..Peer::plain(authority) };
        Ok(Endpoint { url: url.to_owned(), address, peer, encryption })
    }

    /// Creates a tonic channel, which connects at its first use.
    ///
    /// # Errors
    /// If the address gives no valid URL.
    pub(super) fn channel(&self) -> Result<Channel, String> {
        // The connector below does the encryption, so tonic gets a plain URL.
        let endpoint = TonicEndpoint::from_shared(format!("http://{}", self.address))
            .map_err(|error| format!("{}: {error}", self.url))?
            .tcp_nodelay(true)
            .initial_stream_window_size(1 << 20)
            .initial_connection_window_size(16 << 20)
            .connect_timeout(CONNECT_LIMIT);
        let Some(Encryption { config, name }) = self.encryption.clone() else {
            return Ok(endpoint.connect_lazy());
        };
        let (address, connector) = (self.address, TlsConnector::from(config));
        let connect = move |_: http::Uri| {
            let (connector, name) = (connector.clone(), name.clone());
            async move {
                let stream = TcpStream::connect(address).await?;
                stream.set_nodelay(true)?;
                Ok::<_, io::Error>(TokioIo::new(connector.connect(name, stream).await?))
            }
        };
        Ok(endpoint.connect_with_connector_lazy(tower::service_fn(connect)))
    }

    /// Adds the user's token, if any, to a request's metadata.
    ///
    /// # Errors
    /// If the token is not a valid metadata value.
    pub(super) fn authorize(&self, metadata: &mut MetadataMap) -> Result<(), String> {
        if let Some(token) = &self.peer.token {
            let value = MetadataValue::try_from(token.as_str())
                .map_err(|error| format!("{}: its token cannot be sent: {error}", self.url))?;
            metadata.insert("token", value);
        }
        Ok(())
    }

    /// Whether this member reports itself as the leader; false if it does not answer.
    pub async fn is_leader(&self) -> bool {
        let Ok(channel) = self.channel() else { return false };
        let status = async { MaintenanceClient::new(channel).status(StatusRequest {}).await };
        let Ok(Ok(answer)) = tokio::time::timeout(CONNECT_LIMIT, status).await else { return false };
        let status = answer.into_inner();
        status.header.is_some_and(|header| header.member_id == status.leader)
    }

    /// Requests an auth token for this user, which later requests carry.
    ///
    /// # Errors
    /// A text for the user.
    pub async fn log_in(&mut self, name: &str, password: &str) -> Result<(), String> {
        let request = AuthenticateRequest { name: name.to_owned(), password: password.to_owned() };
        let mut client = AuthClient::new(self.channel()?);
        let answer = tokio::time::timeout(CONNECT_LIMIT * 5, client.authenticate(request)).await;
        let answer = answer.map_err(|_| format!("{}: no answer to the authentication", self.url))?;
        let answer = answer.map_err(|status| {
            format!(
                "{}: {name}: {}; correct --user, or leave it out if the store has no users",
                self.url,
                status.message()
            )
        })?;
        self.peer.token = Some(answer.into_inner().token);
        Ok(())
    }
}

/// Why a server is unreachable.
#[derive(Debug, thiserror::Error)]
#[error("{url} cannot be reached: {error}")]
pub struct Unreachable {
    /// URL of the endpoint.
    pub url: String,
    pub error: io::Error,
}

/// Checks that every endpoint accepts connections.
///
/// # Errors
/// The first endpoint that does not.
pub fn check_reachable(endpoints: &[Endpoint]) -> Result<(), Unreachable> {
    for endpoint in endpoints {
        std::net::TcpStream::connect_timeout(&endpoint.address, CONNECT_LIMIT)
            .map_err(|error| Unreachable { url: endpoint.url.clone(), error })?;
    }
    Ok(())
}
