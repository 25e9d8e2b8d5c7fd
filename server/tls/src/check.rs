//! Checks certificates: the signing authority, revocation, and allowed names.

use super::ca_leaf::{self, Purpose};
use super::{TlsError, common_name, files};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme,
};
use std::fmt;
use std::path::Path;
use std::sync::Arc;

/// Requirements for a caller's certificate, in addition to the authority's signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Allowed {
    /// No further requirement.
    All,
    /// Its common name must be one of these.
    CommonNames(Vec<String>),
    /// It must be valid for one of these hosts.
    Hosts(Vec<String>),
}

impl Allowed {
    fn allows(&self, certificate: &CertificateDer<'_>) -> Result<(), Error> {
        let allowed = match self {
            Allowed::All => true,
            Allowed::CommonNames(names) => common_name(certificate).is_some_and(|name| names.contains(&name)),
            Allowed::Hosts(hosts) => {
                let parsed = ParsedCertificate::try_from(certificate)?;
                let is_good = |host: &String| {
                    ServerName::try_from(host.as_str())
                        .is_ok_and(|name| verify_server_name(&parsed, &name).is_ok())
                };
                hosts.iter().any(is_good)
            }
        };
        if allowed {
            return Ok(());
        }
        let name = common_name(certificate).unwrap_or_default();
        let why = Arc::new(NotAllowed(name));
        Err(Error::InvalidCertificate(CertificateError::Other(rustls::OtherError(why))))
    }
}

/// The error for a certificate of the right authority with a name that is not allowed.
struct NotAllowed(String);

impl fmt::Debug for NotAllowed {
    /// The library prints errors of other crates with `Debug`, so this uses the text of `Display`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for NotAllowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the certificate of {:?} is not among those that are allowed", self.0)
    }
}

impl std::error::Error for NotAllowed {}

pub(super) fn callers(
    ca: &Path,
    crl: Option<&Path>,
    allowed: &Allowed,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let roots = files::authorities(ca)?;
    let mut builder = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
    if let Some(crl) = crl {
        // As in etcd, a certificate is valid if no list mentions it.
        builder = builder
            .with_crls(files::revoked(crl)?)
            .only_check_end_entity_revocation()
            .allow_unknown_revocation_status();
    }
    let authority_verifier = builder.build().map_err(|error| TlsError::new(crl.unwrap_or(ca), error))?;
    let has_crl = crl.is_some();
    Ok(Arc::new(ClientVerifier {
        authority_verifier,
        roots,
        has_crl,
        allowed: allowed.clone(),
        provider: provider.clone(),
    }))
}

pub(super) fn servers(
    ca: &Path,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<dyn ServerCertVerifier>, TlsError> {
    let roots = files::authorities(ca)?;
    let builder = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider.clone());
    let authority_verifier = builder.build().map_err(|error| TlsError::new(ca, error))?;
    Ok(Arc::new(ServerVerifier { authority_verifier, roots, provider: provider.clone() }))
}

#[derive(Debug)]
struct ClientVerifier {
    authority_verifier: Arc<dyn ClientCertVerifier>,
    roots: Arc<RootCertStore>,
    /// With a list of revoked certificates, only the library's result counts.
    has_crl: bool,
    allowed: Allowed,
    provider: Arc<CryptoProvider>,
}

/// Implements the signature checks that are the same in all verifiers: the owner of a certificate must also have its
/// private key. Uses the algorithms of `provider`.
macro_rules! signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let algorithms = &self.provider.signature_verification_algorithms;
            verify_tls12_signature(message, certificate, signed, algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let algorithms = &self.provider.signature_verification_algorithms;
            verify_tls13_signature(message, certificate, signed, algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.provider.signature_verification_algorithms.supported_schemes()
        }
    };
}

impl ClientCertVerifier for ClientVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.authority_verifier.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match self.authority_verifier.verify_client_cert(end_entity, intermediates, now) {
            Err(error) if ca_leaf::is_ca_as_leaf_error(&error) && !self.has_crl => {
                let algorithms = &self.provider.signature_verification_algorithms;
                ca_leaf::verify(end_entity, &self.roots, Purpose::Client, now, algorithms)?;
            }
            verified => _ = verified?,
        }
        self.allowed.allows(end_entity)?;
        Ok(ClientCertVerified::assertion())
    }

    signatures!();
}

#[derive(Debug)]
struct ServerVerifier {
    authority_verifier: Arc<WebPkiServerVerifier>,
    roots: Arc<RootCertStore>,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.authority_verifier.verify_server_cert(end_entity, intermediates, name, ocsp, now) {
            Err(error) if ca_leaf::is_ca_as_leaf_error(&error) => {
                let algorithms = &self.provider.signature_verification_algorithms;
                ca_leaf::verify(end_entity, &self.roots, Purpose::Server, now, algorithms)?;
                verify_server_name(&ParsedCertificate::try_from(end_entity)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verified => verified,
        }
    }

    signatures!();
}

/// Verifies the certificates of called members. A member that is not allowed to call must not receive any data either.
#[derive(Debug)]
pub(super) struct PeerVerifier {
    /// Checks the signature and the host name.
    pub(super) authority_verifier: Arc<dyn ServerCertVerifier>,
    pub(super) allowed: Allowed,
    pub(super) provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for PeerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified =
            self.authority_verifier.verify_server_cert(end_entity, intermediates, host, ocsp, now)?;
        self.allowed.allows(end_entity)?;
        Ok(verified)
    }

    signatures!();
}

/// Accepts any certificate whose owner has its private key, for servers with self-signed certificates. The connection
/// is encrypted, but the server is not authenticated.
#[derive(Debug)]
pub struct Anybody {
    /// Used to verify that the owner has the private key.
    pub provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Anybody {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    signatures!();
}
