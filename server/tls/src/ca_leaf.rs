//! Accepts client and server certificates with `CA:TRUE`, which `openssl req -x509` creates by default.
//!
//! The rustls library always refuses them, while Go's library accepts them, so existing etcd clusters use them. They
//! are accepted here if an authority has signed them directly; a self-signed certificate is its own authority.

use super::der::{SEQUENCE, element, tagged};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, Error, RootCertStore};

const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const OCTET_STRING: u8 = 0x04;
const OBJECT_IDENTIFIER: u8 = 0x06;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;
const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
/// `id-ce-extKeyUsage`, 2.5.29.37.
const KEY_PURPOSES: &[u8] = &[0x55, 0x1d, 0x25];
/// `anyExtendedKeyUsage`, 2.5.29.37.0.
const ANY_PURPOSE: &[u8] = &[0x55, 0x1d, 0x25, 0];

/// The purpose for which a certificate is presented: `id-kp-serverAuth` or `id-kp-clientAuth`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose {
    Server,
    Client,
}

impl Purpose {
    fn id(self) -> &'static [u8] {
        match self {
            Purpose::Server => &[0x2b, 6, 1, 5, 5, 7, 3, 1],
            Purpose::Client => &[0x2b, 6, 1, 5, 5, 7, 3, 2],
        }
    }
}

/// Whether rustls refused a certificate only because it has `CA:TRUE`.
pub(super) fn is_ca_as_leaf_error(error: &Error) -> bool {
    let Error::InvalidCertificate(CertificateError::Other(other)) = error else { return false };
    matches!(other.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity))
}

/// Checks that an authority has signed a certificate, and that it is currently valid for `purpose`.
///
/// # Errors
/// [`Error::InvalidCertificate`].
pub(super) fn verify(
    certificate: &CertificateDer<'_>,
    authorities: &RootCertStore,
    purpose: Purpose,
    now: UnixTime,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<(), Error> {
    let parsed = Certificate::parse(certificate).ok_or(CertificateError::BadEncoding)?;
    if now.as_secs() < parsed.from {
        return Err(CertificateError::NotValidYet.into());
    }
    if now.as_secs() > parsed.until {
        return Err(CertificateError::Expired.into());
    }
    if !parsed.purposes.is_empty()
        && !parsed.purposes.iter().any(|id| [purpose.id(), ANY_PURPOSE].contains(id))
    {
        return Err(CertificateError::InvalidPurpose.into());
    }
    let mut issuers =
        authorities.roots.iter().filter(|root| root.subject.as_ref() == parsed.issuer).peekable();
    if issuers.peek().is_none() {
        return Err(CertificateError::UnknownIssuer.into());
    }
    let is_signed = issuers.any(|root| parsed.is_signed_by(&root.subject_public_key_info, algorithms));
    if is_signed { Ok(()) } else { Err(CertificateError::BadSignature.into()) }
}

struct Certificate<'a> {
    /// The signed part.
    signed: &'a [u8],
    algorithm: &'a [u8],
    signature: &'a [u8],
    issuer: &'a [u8],
    /// Start and end of the validity, in Unix seconds.
    from: u64,
    until: u64,
    /// The allowed purposes of the key; empty if there is no restriction.
    purposes: Vec<&'a [u8]>,
}

impl<'a> Certificate<'a> {
    /// RFC 5280, section 4.1.
    fn parse(mut der: &'a [u8]) -> Option<Certificate<'a>> {
        let mut certificate = tagged(SEQUENCE, &mut der)?;
        let whole = certificate;
        let mut body = tagged(SEQUENCE, &mut certificate)?;
        let signed = &whole[..whole.len() - certificate.len()];
        let algorithm = tagged(SEQUENCE, &mut certificate)?;
        let signature = bits(&mut certificate)?;
        if body.first() == Some(&VERSION) {
            element(&mut body)?;
        }
        tagged(INTEGER, &mut body)?;
        tagged(SEQUENCE, &mut body)?;
        let issuer = tagged(SEQUENCE, &mut body)?;
        let mut validity = tagged(SEQUENCE, &mut body)?;
        let (from, until) = (time(&mut validity)?, time(&mut validity)?);
        let mut purposes = Vec::new();
        while let Some((tag, mut contents)) = element(&mut body) {
            if tag == EXTENSIONS {
                let mut extensions = tagged(SEQUENCE, &mut contents)?;
                while let Some(extension) = tagged(SEQUENCE, &mut extensions) {
                    purposes.extend(purposes_in(extension));
                }
            }
        }
        Some(Certificate { signed, algorithm, signature, issuer, from, until, purposes })
    }

    fn is_signed_by(&self, mut key: &[u8], algorithms: &WebPkiSupportedAlgorithms) -> bool {
        let (Some(kind), Some(key)) = (tagged(SEQUENCE, &mut key), bits(&mut key)) else { return false };
        let fits = algorithms.all.iter().filter(|algorithm| {
            algorithm.signature_alg_id().as_ref() == self.algorithm
                && algorithm.public_key_alg_id().as_ref() == kind
        });
        fits.into_iter().any(|algorithm| algorithm.verify_signature(key, self.signed, self.signature).is_ok())
    }
}

fn purposes_in(mut extension: &[u8]) -> Vec<&[u8]> {
    let mut purposes = Vec::new();
    if tagged(OBJECT_IDENTIFIER, &mut extension) == Some(KEY_PURPOSES) {
        while let Some((tag, mut contents)) = element(&mut extension) {
            if tag == OCTET_STRING {
                let mut list = tagged(SEQUENCE, &mut contents).unwrap_or_default();
                purposes.extend(std::iter::from_fn(|| tagged(OBJECT_IDENTIFIER, &mut list)));
            }
        }
    }
    purposes
}

/// Reads a bit string that consists of whole bytes.
fn bits<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    match tagged(BIT_STRING, input)?.split_first()? {
        (0, bytes) => Some(bytes),
        _ => None,
    }
}

/// Reads a time as Unix seconds: `YYMMDDhhmmssZ` for the years 1950 to 2049, or `YYYYMMDDhhmmssZ`.
fn time(input: &mut &[u8]) -> Option<u64> {
    let (tag, text) = element(input)?;
    let text = std::str::from_utf8(text).ok()?.strip_suffix('Z')?;
    let text = match tag {
        UTC_TIME => format!("{}{text}", if text < "50" { "20" } else { "19" }),
        GENERALIZED_TIME => text.to_string(),
        _ => return None,
    };
    if text.len() != 14 || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let time = chrono::NaiveDateTime::parse_from_str(&text, "%Y%m%d%H%M%S").ok()?;
    // A start before 1970 is treated as 1970.
    Some(u64::try_from(time.and_utc().timestamp()).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{
        BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    };

    fn params(name: &str, purposes: &[ExtendedKeyUsagePurpose]) -> CertificateParams {
        let mut params = CertificateParams::new(["localhost".to_string()]).expect("a name");
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.extended_key_usages = purposes.to_vec();
        params
    }

    fn roots(certificate: &CertificateDer<'static>) -> RootCertStore {
        let mut roots = RootCertStore::empty();
        roots.add(certificate.clone()).expect("an authority");
        roots
    }

    #[test]
    fn authority_that_signed_the_certificate_decides() {
        let algorithms = crate::provider().signature_verification_algorithms;
        let [key, other_key] = [(); 2].map(|()| KeyPair::generate().expect("a key"));
        let own = params("a", &[]).self_signed(&key).expect("a certificate");
        let impostor = params("a", &[]).self_signed(&other_key).expect("a certificate");
        let stranger = params("b", &[]).self_signed(&other_key).expect("a certificate");
        let authority = params("a", &[]);
        let issuer = Issuer::from_params(&authority, &key);
        let client = [ExtendedKeyUsagePurpose::ClientAuth];
        let signed = params("c", &client).signed_by(&other_key, &issuer).expect("a certificate");
        let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(1_700_000_000));
        let check = |certificate: &rcgen::Certificate, purpose, now| {
            verify(certificate.der(), &roots(own.der()), purpose, now, &algorithms)
        };
        assert_eq!(check(&own, Purpose::Client, now), Ok(()));
        assert_eq!(check(&own, Purpose::Server, now), Ok(()));
        assert_eq!(check(&signed, Purpose::Client, now), Ok(()));
        assert_eq!(check(&signed, Purpose::Server, now), Err(CertificateError::InvalidPurpose.into()));
        assert_eq!(check(&impostor, Purpose::Client, now), Err(CertificateError::BadSignature.into()));
        assert_eq!(check(&stranger, Purpose::Client, now), Err(CertificateError::UnknownIssuer.into()));
        // rcgen's certificates are valid from 1975 to 4096.
        let late = UnixTime::since_unix_epoch(std::time::Duration::from_secs(100_000_000_000));
        assert_eq!(check(&own, Purpose::Client, late), Err(CertificateError::Expired.into()));
        let first_s = Certificate::parse(own.der()).expect("a certificate").from;
        let at = |seconds| UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds));
        assert_eq!(check(&own, Purpose::Client, at(first_s)), Ok(()));
        assert_eq!(check(&own, Purpose::Client, at(first_s - 1)), Err(CertificateError::NotValidYet.into()));
        for cut in 0..own.der().len() {
            assert!(Certificate::parse(&own.der()[..cut]).is_none());
        }
    }

    #[test]
    fn times_are_seconds_since_1970() {
        let seconds = |tag, text: &str| {
            let mut der = vec![tag, text.len() as u8];
            der.extend_from_slice(text.as_bytes());
            time(&mut &der[..])
        };
        assert_eq!(seconds(UTC_TIME, "700101000000Z"), Some(0));
        assert_eq!(seconds(UTC_TIME, "240301000001Z"), Some(1_709_251_201));
        assert_eq!(seconds(GENERALIZED_TIME, "20000229235959Z"), Some(951_868_799));
        assert_eq!(seconds(GENERALIZED_TIME, "21000301000000Z"), Some(4_107_542_400));
        assert_eq!(seconds(UTC_TIME, "241301000000Z"), None);
        assert_eq!(seconds(UTC_TIME, "2403010000Z"), None);
    }
}
