//! Encrypted connections, of clients and between members. This crate serves the programs `assay-server` and `assay`,
//! and is not meant for use as a library.
//!
//! For every new connection, changed certificate files are read again, so renewing a certificate needs no restart. If
//! the new files are invalid, an error is logged, and the old certificates stay in use.
mod accept;
mod ca_leaf;
mod call;
mod check;
mod der;
mod files;
mod reloading;
mod subject;
#[cfg(test)]
mod tests;
mod versions;

pub use accept::{Accept, Tls};
pub use call::PeerTls;
pub use check::{Allowed, Anybody};
pub use files::{Own, TlsError, read_key_file, system_authorities};
pub use subject::common_name;
pub use versions::TlsVersions;

/// The cryptography of every connection.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but AWS-LC would add a large C library to every build"
)]
pub fn provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}
