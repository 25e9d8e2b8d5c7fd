//! The allowed TLS versions and cipher suites: etcd's `--cipher-suites`, `--tls-min-version` and `--tls-max-version`.

use rustls::crypto::CryptoProvider;
use rustls::version::{TLS12, TLS13};
use rustls::{CipherSuite, SupportedProtocolVersion};

/// TLS 1.2 cipher suites of Go that this server does not support, because they lack forward secrecy, or their ciphers
/// are broken or easily misused. The flag may name them, but they are never offered.
const NEVER_OFFERED: &[&str] = &[
    "TLS_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
];

/// The allowed TLS versions, and the cipher suites of TLS 1.2. Those of TLS 1.3 are always allowed, as in etcd.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsVersions {
    versions: Vec<&'static SupportedProtocolVersion>,
    /// `None` stands for all secure suites.
    suites: Option<Vec<CipherSuite>>,
}

impl Default for TlsVersions {
    fn default() -> TlsVersions {
        TlsVersions { versions: vec![&TLS13, &TLS12], suites: None }
    }
}

impl TlsVersions {
    /// Parses the flags; an empty value stands for the default.
    ///
    /// # Errors
    /// The flag and its error.
    pub fn parse(suites: &[String], min: &str, max: &str) -> Result<TlsVersions, (&'static str, String)> {
        let version = |text: &str, default| match text {
            "" => Ok(default),
            "TLS1.2" => Ok(2),
            "TLS1.3" => Ok(3),
            _ => Err(format!("{text:?} is neither TLS1.2 nor TLS1.3")),
        };
        let min = version(min, 2).map_err(|problem| ("tls-min-version", problem))?;
        let max = version(max, 3).map_err(|problem| ("tls-max-version", problem))?;
        if max < min {
            return Err(("tls-max-version", "it is below --tls-min-version".into()));
        }
        let versions = [(3, &TLS13), (2, &TLS12)];
        let versions = versions.into_iter().filter(|(minor, _)| (min..=max).contains(minor));
        let suites = match suites {
            [] => None,
            _ if min == 3 => {
                let problem = "those of TLS 1.3 cannot be chosen, and --tls-min-version leaves no other";
                return Err(("cipher-suites", problem.into()));
            }
            names => Some(parse_suites(names).map_err(|problem| ("cipher-suites", problem))?),
        };
        Ok(TlsVersions { versions: versions.map(|(_, version)| version).collect(), suites })
    }

    pub(super) fn versions(&self) -> &[&'static SupportedProtocolVersion] {
        &self.versions
    }

    pub(super) fn provider(&self) -> CryptoProvider {
        let mut provider = crate::provider();
        if let Some(named) = &self.suites {
            provider
                .cipher_suites
                .retain(|suite| suite.version() == &TLS13 || named.contains(&suite.suite()));
        }
        provider
    }
}

/// The supported suites among these names.
fn parse_suites(names: &[String]) -> Result<Vec<CipherSuite>, String> {
    let known: Vec<(String, CipherSuite)> = (crate::provider().cipher_suites.iter())
        .filter(|suite| suite.version() == &TLS12)
        .map(|suite| (format!("{:?}", suite.suite()), suite.suite()))
        .collect();
    let mut suites = Vec::new();
    for name in names {
        // Older versions of Go, and so older manifests, omit the hash.
        let whole = if name.ends_with("CHACHA20_POLY1305") { format!("{name}_SHA256") } else { name.clone() };
        match known.iter().find(|(known, _)| *known == whole) {
            Some((_, suite)) => suites.push(*suite),
            None if NEVER_OFFERED.contains(&name.as_str()) => {}
            None => return Err(format!("{name:?} is no cipher suite of TLS 1.2")),
        }
    }
    if suites.is_empty() {
        let names: Vec<&str> = known.iter().map(|(name, _)| name.as_str()).collect();
        return Err(format!("none of these cipher suites is supported; name one of {}", names.join(", ")));
    }
    Ok(suites)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GCM: &str = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";

    fn parse(suites: &[&str], min: &str, max: &str) -> Result<TlsVersions, String> {
        let suites: Vec<String> = suites.iter().map(|name| name.to_string()).collect();
        TlsVersions::parse(&suites, min, max).map_err(|(flag, problem)| format!("{flag}: {problem}"))
    }

    #[test]
    fn only_named_and_secure_suites_are_offered() {
        assert_eq!(parse(&[], "", ""), Ok(TlsVersions::default()));
        let named = [GCM, "TLS_RSA_WITH_AES_128_CBC_SHA", "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305"];
        let spoken = parse(&named, "TLS1.2", "").unwrap().provider().cipher_suites;
        let of_12: Vec<_> = spoken.iter().filter(|suite| suite.version() == &TLS12).collect();
        assert_eq!((of_12.len(), spoken.len() - of_12.len()), (2, 3));
        assert_eq!(parse(&[], "TLS1.3", "").unwrap().versions(), [&TLS13]);
        assert_eq!(parse(&[], "", "TLS1.2").unwrap().versions(), [&TLS12]);
    }

    #[test]
    fn invalid_tls_flags_are_refused_by_name() {
        for (suites, min, max, problem) in [
            (&[][..], "TLS1.1", "", "tls-min-version: \"TLS1.1\""),
            (&[], "", "1.3", "tls-max-version: \"1.3\""),
            (&[], "TLS1.3", "TLS1.2", "tls-max-version: it is below"),
            (&[GCM], "TLS1.3", "", "cipher-suites: those of TLS 1.3"),
            (&["TLS_MAGIC"], "", "", "cipher-suites: \"TLS_MAGIC\" is no"),
            (&["TLS_RSA_WITH_RC4_128_SHA"], "", "", "cipher-suites: none of these cipher suites"),
        ] {
            let error = parse(suites, min, max).unwrap_err();
            assert!(error.starts_with(problem), "{error} is not {problem}");
        }
    }
}
