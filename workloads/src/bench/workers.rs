//! Tells the workers of a benchmark how to reach its store.

use crate::bench::request::BenchArgs;
use crate::workers::StoreAccess;
use std::fs;
use std::path::PathBuf;

use run::failure::Failure;

impl BenchArgs {
    /// The settings with which workers reach the store at these endpoints. Only a store that was already running has users.
    pub(super) fn store(&self, urls: Vec<String>, is_guest: bool) -> Result<StoreAccess, Failure> {
        let read = |file: &PathBuf| {
            fs::read_to_string(file).map_err(|error| Failure::Usage(format!("{}: {error}", file.display())))
        };
        let security = self.access.security();
        Ok(StoreAccess {
            urls,
            leader_only: self.target_leader,
            ca: security.ca.as_ref().map(read).transpose()?,
            identity: match &security.identity {
                Some((certificate, key)) => Some((read(certificate)?, read(key)?)),
                None => None,
            },
            accept_any_certificate: security.accept_any_certificate,
            is_guest,
            quota: self.access.quota,
            user: self.access.credentials()?.filter(|_| is_guest),
        })
    }
}
