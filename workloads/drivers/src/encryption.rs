//! The TLS settings of a driver.

use crate::error::Error;
use crate::settings::Settings;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore};
use std::path::{Path, PathBuf};
use std::sync::Arc;

#[derive(Clone, Debug)]
pub struct Encryption {
    pub(crate) config: Arc<ClientConfig>,
    /// The name that certificates must have, in place of the host.
    name: Option<String>,
}

impl Encryption {
    /// `None` without TLS. `TLS` is `yes`, `no` or `unverified`, and a file in `TLS_CA` or `TLS_CERT` implies `yes`.
    ///
    /// # Errors
    /// If a file cannot be used.
    pub fn of(settings: &Settings) -> Result<Option<Encryption>, Error> {
        let has_files = settings.variable("TLS_CA").or(settings.variable("TLS_CERT")).is_some();
        let verifies = match settings.variable("TLS") {
            None if !has_files => return Ok(None),
            Some("no" | "false") => return Ok(None),
            None | Some("yes" | "true") => true,
            Some("unverified") => false,
            Some(other) => return Err(Error::setting(format!("TLS={other}: write yes, no or unverified"))),
        };
        let provider = Arc::new(tls::provider());
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| Error::setting(error.to_string()))?;
        let builder = if verifies {
            builder.with_root_certificates(authorities(settings)?)
        } else {
            let verifier = tls::Anybody { provider: Arc::clone(&provider) };
            builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier))
        };
        let config = match (settings.variable("TLS_CERT"), settings.variable("TLS_KEY")) {
            (None, None) => builder.with_no_client_auth(),
            (Some(certificate), Some(file)) => {
                let wrong = |why: &dyn std::fmt::Display| Error::setting(format!("{file}: {why}"));
                let key =
                    PrivateKeyDer::from_pem_slice(&read(Path::new(file))?).map_err(|why| wrong(&why))?;
                let key = provider.key_provider.load_private_key(key).map_err(|why| wrong(&why))?;
                // The certificate is sent unparsed, since servers accept version 1 and rustls does not.
                let own = CertifiedKey::new(certificates(Path::new(certificate))?, key);
                builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own)))
            }
            _ => return Err(Error::setting("TLS_CERT and TLS_KEY belong together; set the other one")),
        };
        Ok(Some(Encryption {
            config: Arc::new(config),
            name: settings.variable("TLS_NAME").map(str::to_owned),
        }))
    }

    pub(crate) fn server_name(&self, host: &str) -> Result<ServerName<'static>, Error> {
        let name = self.name.as_deref().unwrap_or(host);
        ServerName::try_from(name.to_owned())
            .map_err(|_| Error::setting(format!("no certificate can have the name `{name}`; set TLS_NAME")))
    }
}

fn authorities(settings: &Settings) -> Result<RootCertStore, Error> {
    let file = settings.variable("TLS_CA").map(PathBuf::from).or_else(tls::system_authorities);
    let file = file.ok_or_else(|| {
        Error::setting("this machine has no list of authorities; name a file with --cacert or TLS_CA")
    })?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates(&file)?);
    Ok(roots)
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(file)?).collect();
    let all = all.ok().filter(|all| !all.is_empty());
    all.ok_or_else(|| Error::setting(format!("{}: it has no certificate in PEM form", file.display())))
}

fn read(file: &Path) -> Result<Vec<u8>, Error> {
    tls::read_key_file(file).map_err(|error| Error::setting(error.to_string()))
}
