//! etcd's flags for encrypted connections: one group for clients and one for peers.

use super::{Mistakes, Url};
use crate::flags::Flags;
use crate::tls::{Allowed, Own, system_authorities};
use std::path::PathBuf;

/// The encryption of one kind of port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transport {
    /// The certificate of the port.
    pub certificate: Certificate,
    /// The authorities that must have signed the callers' certificates; `None` if callers need no certificate.
    pub ca: Option<PathBuf>,
    /// The list of revoked certificates.
    pub crl: Option<PathBuf>,
    /// Further restrictions on the callers' certificates.
    pub allowed: Allowed,
    /// For clients: whether a certificate's common name identifies a user. Unused for peers.
    pub names_users: bool,
    /// The certificate that a member uses when it calls another member, if it differs from the port's.
    pub caller: Option<Own>,
}

/// The source of a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Certificate {
    /// From files.
    Files(Own),
    /// Self-signed, generated in the data directory.
    SelfSigned {
        /// Validity in years.
        years: u32,
    },
}

struct Group<'a> {
    cert: (&'static str, &'a Option<PathBuf>),
    key: (&'static str, &'a Option<PathBuf>),
    ca: (&'static str, &'a Option<PathBuf>),
    auth: (&'static str, bool),
    auto: (&'static str, bool),
    crl: (&'static str, &'a Option<PathBuf>),
    names: (&'static str, &'a [String]),
    hosts: (&'static str, &'a [String]),
    caller: [(&'static str, &'a Option<PathBuf>); 2],
}

/// Parses the encryption of the client ports `listen` and the metrics ports `metrics`.
pub(super) fn client(
    flags: &Flags,
    listen: &[Url],
    metrics: &[Url],
    mistakes: &mut Mistakes,
) -> Option<Transport> {
    let group = Group {
        cert: ("cert-file", &flags.cert_file),
        key: ("key-file", &flags.key_file),
        ca: ("trusted-ca-file", &flags.trusted_ca_file),
        auth: ("client-cert-auth", flags.client_cert_auth),
        auto: ("auto-tls", flags.auto_tls),
        crl: ("client-crl-file", &flags.client_crl_file),
        names: ("", &[]),
        hosts: ("client-cert-allowed-hostname", &flags.client_cert_allowed_hostname),
        caller: [("", &None), ("", &None)],
    };
    let listen = listen.iter().map(|url| ("listen-client-urls", url));
    let mut urls = listen.chain(metrics.iter().map(|url| ("listen-metrics-urls", url)));
    group.transport(flags.self_signed_cert_validity, urls.find(|(_, url)| url.tls), mistakes)
}

/// Parses the encryption between members. `urls` are their peer URLs with the flags that contain them.
pub(super) fn peer(
    flags: &Flags,
    urls: &[(&'static str, Url)],
    mistakes: &mut Mistakes,
) -> Option<Transport> {
    let group = Group {
        cert: ("peer-cert-file", &flags.peer.peer_cert_file),
        key: ("peer-key-file", &flags.peer.peer_key_file),
        ca: ("peer-trusted-ca-file", &flags.peer.peer_trusted_ca_file),
        auth: ("peer-client-cert-auth", flags.peer.peer_client_cert_auth),
        auto: ("peer-auto-tls", flags.peer.peer_auto_tls),
        crl: ("peer-crl-file", &flags.peer.peer_crl_file),
        names: ("peer-cert-allowed-cn", &flags.peer.peer_cert_allowed_cn),
        hosts: ("peer-cert-allowed-hostname", &flags.peer.peer_cert_allowed_hostname),
        caller: [
            ("peer-client-cert-file", &flags.peer.peer_client_cert_file),
            ("peer-client-key-file", &flags.peer.peer_client_key_file),
        ],
    };
    let url = urls.iter().find(|(_, url)| url.tls);
    let transport =
        group.transport(flags.self_signed_cert_validity, url.map(|(flag, url)| (*flag, url)), mistakes);
    if let (Some((flag, url)), Some(Transport { certificate: Certificate::Files(_), ca: None, .. })) =
        (url, &transport)
        && system_authorities().is_none()
    {
        let problem = format!(
            "{} needs --peer-trusted-ca-file: who signs the members' certificates; this machine has no list of \
             authorities",
            url.text
        );
        mistakes.add(flag, problem);
    }
    transport
}

impl Group<'_> {
    /// Builds the transport from the flags. `encrypted` is an https URL, if there is one: then a certificate is
    /// required.
    fn transport(
        &self,
        years: u32,
        encrypted: Option<(&'static str, &Url)>,
        mistakes: &mut Mistakes,
    ) -> Option<Transport> {
        let certificate = match certificate_files(self.cert, self.key, mistakes) {
            Some(own) => Some(Certificate::Files(own)),
            None if self.auto.1 && self.cert.1.is_none() && self.key.1.is_none() => {
                Some(Certificate::SelfSigned { years })
            }
            None => None,
        };
        self.check_callers(mistakes);
        if let (Some((flag, url)), None, None, None) = (encrypted, &certificate, self.cert.1, self.key.1) {
            let cert = self.cert.0;
            let key = self.key.0;
            let auto = self.auto.0;
            mistakes.add(flag, format!("{} needs --{cert} and --{key}, or --{auto}", url.text));
        }
        let [caller_cert, caller_key] = self.caller;
        let allowed = match (self.names.1, self.hosts.1) {
            ([], []) => Allowed::All,
            ([], hosts) => Allowed::Hosts(hosts.to_vec()),
            (names, _) => Allowed::CommonNames(names.to_vec()),
        };
        Some(Transport {
            certificate: certificate?,
            ca: self.ca.1.clone(),
            crl: self.crl.1.clone(),
            allowed,
            names_users: self.auth.1,
            caller: certificate_files(caller_cert, caller_key, mistakes),
        })
    }

    /// Flags that restrict the callers' certificates require the authorities that sign them.
    fn check_callers(&self, mistakes: &mut Mistakes) {
        let restrictions = [
            (self.auth.0, self.auth.1),
            (self.crl.0, self.crl.1.is_some()),
            (self.names.0, !self.names.1.is_empty()),
            (self.hosts.0, !self.hosts.1.is_empty()),
        ];
        for (flag, _) in restrictions.into_iter().filter(|(_, is_given)| *is_given && self.ca.1.is_none()) {
            mistakes.add(flag, format!("--{} must say who signs the callers' certificates", self.ca.0));
        }
        if !self.names.1.is_empty() && !self.hosts.1.is_empty() {
            mistakes.add(self.names.0, format!("give this or --{}, not both", self.hosts.0));
        }
    }
}

/// A certificate and its key, which must be given together.
fn certificate_files(
    (cert_flag, cert): (&'static str, &Option<PathBuf>),
    (key_flag, key): (&'static str, &Option<PathBuf>),
    mistakes: &mut Mistakes,
) -> Option<Own> {
    match (cert, key) {
        (Some(cert), Some(key)) => return Some(Own { cert: cert.clone(), key: key.clone() }),
        (None, None) => {}
        (Some(_), None) => mistakes.add(key_flag, format!("it belongs to --{cert_flag}; give both")),
        (None, Some(_)) => mistakes.add(cert_flag, format!("it belongs to --{key_flag}; give both")),
    }
    None
}
