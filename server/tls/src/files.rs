//! Reads certificates, keys and lists of revoked certificates from PEM files.

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use std::{fmt, fs};

const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// Why TLS cannot be used.
#[derive(Debug)]
pub struct TlsError {
    file: PathBuf,
    why: String,
}

impl TlsError {
    pub(super) fn new(file: &Path, why: impl fmt::Display) -> TlsError {
        TlsError { file: file.into(), why: why.to_string() }
    }
}

impl fmt::Display for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.file.display(), self.why)
    }
}

impl std::error::Error for TlsError {}

/// The certificate and the private key of one side, as PEM files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Own {
    /// The certificate, followed by the intermediate ones up to its authority.
    pub cert: PathBuf,
    /// The private key of the first certificate.
    pub key: PathBuf,
}

/// A certificate with its chain, and its private key.
pub(super) type Identity = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

impl Own {
    pub(super) fn read(&self) -> Result<Identity, TlsError> {
        let key = PrivateKeyDer::from_pem_slice(&read_key_file(&self.key)?)
            .map_err(|error| TlsError::new(&self.key, error))?;
        Ok((read_pem_items(&self.cert, "certificate")?, key))
    }

    /// Creates a self-signed certificate in `dir`, valid for `years`, unless there already is one.
    ///
    /// # Errors
    /// If the files cannot be created.
    pub fn made_in(dir: &Path, hosts: &[String], years: u32) -> Result<Own, TlsError> {
        let own = Own { cert: dir.join("cert.pem"), key: dir.join("key.pem") };
        if own.cert.exists() && own.key.exists() {
            return Ok(own);
        }
        let fault = |why: &dyn fmt::Display| TlsError::new(dir, why);
        let mut params = rcgen::CertificateParams::new(hosts).map_err(|error| fault(&error))?;
        let now = SystemTime::now();
        (params.not_before, params.not_after) = (now.into(), (now + YEAR * years).into());
        let key = rcgen::KeyPair::generate().map_err(|error| fault(&error))?;
        let made = params.self_signed(&key).map_err(|error| fault(&error))?;
        let write = || -> io::Result<()> {
            fs::create_dir_all(dir)?;
            fs::write(&own.cert, made.pem())?;
            let mut options = fs::File::options();
            std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
            let mut file = options.write(true).create(true).truncate(true).open(&own.key)?;
            io::Write::write_all(&mut file, key.serialize_pem().as_bytes())
        };
        write().map_err(|error| fault(&error))?;
        Ok(own)
    }
}

/// Returns the system's list of authorities, from the variable `SSL_CERT_FILE` or from where Go looks for it.
pub fn system_authorities() -> Option<PathBuf> {
    const PLACES: [&str; 6] = [
        "/etc/ssl/certs/ca-certificates.crt",
        "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem",
        "/etc/pki/tls/cacert.pem",
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
        "/etc/ssl/cert.pem",
    ];
    let named = std::env::var_os("SSL_CERT_FILE").map(PathBuf::from);
    named.into_iter().chain(PLACES.map(PathBuf::from)).find(|file| file.is_file())
}

pub(super) fn authorities(file: &Path) -> Result<Arc<RootCertStore>, TlsError> {
    let mut roots = RootCertStore::empty();
    for root in read_pem_items(file, "certificate")? {
        roots.add(root).map_err(|error| TlsError::new(file, error))?;
    }
    Ok(Arc::new(roots))
}

/// Reads lists of revoked certificates: PEM, or a single list in DER format.
pub(super) fn revoked(file: &Path) -> Result<Vec<CertificateRevocationListDer<'static>>, TlsError> {
    let bytes = read_key_file(file)?;
    // A DER sequence begins with this byte, which is not the beginning of a PEM file.
    if bytes.first() == Some(&0x30) {
        return Ok(vec![bytes.into()]);
    }
    read_pem_items(file, "list of revoked certificates")
}

/// Reads a file with keys, certificates or revocations, of at most 64 MiB: a device such as `/dev/zero` has no end.
pub fn read_key_file(file: &Path) -> Result<Vec<u8>, TlsError> {
    const BYTES_MAX: u64 = 64 << 20;
    let mut bytes = Vec::new();
    match fs::File::open(file).and_then(|opened| opened.take(BYTES_MAX + 1).read_to_end(&mut bytes)) {
        Ok(read) if read as u64 <= BYTES_MAX => Ok(bytes),
        Ok(_) => {
            Err(TlsError::new(file, "it is larger than 64 MiB: name the file of a key or a certificate"))
        }
        Err(error) => Err(TlsError::new(file, error)),
    }
}

fn read_pem_items<T: PemObject>(file: &Path, what: &str) -> Result<Vec<T>, TlsError> {
    let found = T::pem_slice_iter(&read_key_file(file)?).collect::<Result<Vec<T>, _>>();
    match found.map_err(|error| TlsError::new(file, error))? {
        found if found.is_empty() => Err(TlsError::new(file, format!("it has no {what} in PEM form"))),
        found => Ok(found),
    }
}
