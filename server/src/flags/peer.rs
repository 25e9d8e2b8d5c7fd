//! etcd's flags for encrypted connections between members.

use clap::Args;
use std::path::PathBuf;

/// Certificates for connections between members; reloaded when they change.
#[derive(Clone, Debug, Args)]
pub struct PeerFlags {
    /// This member's certificate chain for peers, and the key of its first certificate: PEM files, reloaded when they
    /// change.
    #[arg(long, env = "ETCD_PEER_CERT_FILE", value_name = "FILE")]
    pub peer_cert_file: Option<PathBuf>,

    /// See --peer-cert-file.
    #[arg(long, env = "ETCD_PEER_KEY_FILE", value_name = "FILE")]
    pub peer_key_file: Option<PathBuf>,

    /// Authorities that sign the members' certificates. Only members with such a certificate are accepted. Default: any
    /// caller is accepted, and the system's authorities must have signed the certificates of the members that are called.
    #[arg(long, env = "ETCD_PEER_TRUSTED_CA_FILE", value_name = "FILE")]
    pub peer_trusted_ca_file: Option<PathBuf>,

    /// Accept only members with a certificate signed by --peer-trusted-ca-file. That flag alone has the same effect.
    #[arg(long, env = "ETCD_PEER_CLIENT_CERT_AUTH", value_name = "BOOL", default_value_t = false, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub peer_client_cert_auth: bool,

    /// Generate a self-signed certificate for peers in the data directory. Traffic between members is encrypted, but
    /// members are not authenticated.
    #[arg(long, env = "ETCD_PEER_AUTO_TLS", value_name = "BOOL", default_value_t = false, num_args = 0..=1, require_equals = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub peer_auto_tls: bool,

    /// This member's certificate for connections to other members. Default: --peer-cert-file.
    #[arg(long, env = "ETCD_PEER_CLIENT_CERT_FILE", value_name = "FILE")]
    pub peer_client_cert_file: Option<PathBuf>,

    /// See --peer-client-cert-file.
    #[arg(long, env = "ETCD_PEER_CLIENT_KEY_FILE", value_name = "FILE")]
    pub peer_client_key_file: Option<PathBuf>,

    /// Revoked member certificates: a list in PEM or DER format.
    #[arg(long, env = "ETCD_PEER_CRL_FILE", value_name = "FILE")]
    pub peer_crl_file: Option<PathBuf>,

    /// Accept connections only from members whose certificate has one of these common names.
    #[arg(long, env = "ETCD_PEER_CERT_ALLOWED_CN", value_name = "NAMES", value_delimiter = ',')]
    pub peer_cert_allowed_cn: Vec<String>,

    /// Accept connections only from members whose certificate is valid for one of these hosts.
    #[arg(long, env = "ETCD_PEER_CERT_ALLOWED_HOSTNAME", value_name = "HOSTS", value_delimiter = ',')]
    pub peer_cert_allowed_hostname: Vec<String>,
}
