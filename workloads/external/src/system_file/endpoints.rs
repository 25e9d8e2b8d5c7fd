//! The table `[endpoints]`: the adapters of a system file as clients of a cluster that is already up.

use crate::SystemError;
use serde::Deserialize;
use std::hash::{BuildHasher, RandomState};

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct EndpointScripts {
    /// A driver needs neither.
    pub(crate) setup: Option<String>,
    pub(crate) cleanup: Option<String>,
    /// Prints the bytes that the store uses, and those that it can take.
    pub(crate) usage: Option<String>,
    /// The variables that the adapter reads. The others are settings of servers.
    #[serde(default)]
    pub(crate) variables: Vec<String>,
}

/// A cluster that the run neither starts nor breaks.
#[derive(Clone, Debug)]
pub struct Endpoints {
    /// Hosts with their ports.
    pub(crate) addresses: Vec<(String, u16)>,
    /// User and password; empty without a login.
    pub(crate) login: (String, String),
    pub(crate) keeps_keys: bool,
    /// Begins the name of every key, table or queue of one run.
    pub(crate) namespace: String,
}

impl Endpoints {
    /// # Errors
    /// If an address is not `HOST:PORT`.
    pub fn new(
        addresses: &[String],
        login: Option<(String, String)>,
        keeps_keys: bool,
    ) -> Result<Endpoints, SystemError> {
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || ".-_:".contains(letter);
        let parse = |address: &String| {
            let (host, port) = address.rsplit_once(':')?;
            let host = host.trim_matches(['[', ']']);
            (!host.is_empty() && host.chars().all(is_plain)).then_some((host.to_owned(), port.parse().ok()?))
        };
        // A URL may hold a password, so the error does not quote it.
        let addresses = addresses.iter().map(parse).collect::<Option<_>>();
        let addresses = addresses
            .ok_or_else(|| SystemError("write HOST:PORT for each, and a login with --user".to_owned()))?;
        Ok(Endpoints { addresses, login: login.unwrap_or_default(), keeps_keys, namespace: String::new() })
    }

    /// It does not follow from the seed, since two runs of one seed may share the cluster.
    pub(crate) fn draw_namespace(&mut self) {
        self.namespace = format!("assay_{:016x}", RandomState::new().hash_one(()));
    }

    pub(crate) fn variables(&self, node: usize) -> [(&'static str, String); 7] {
        let (hosts, ports): (Vec<&str>, Vec<String>) =
            self.addresses.iter().map(|(host, port)| (host.as_str(), port.to_string())).unzip();
        [
            ("IP", hosts[node].to_owned()),
            ("PORT", ports[node].clone()),
            ("IPS", hosts.join(" ")),
            ("PORTS", ports.join(" ")),
            ("NAMESPACE", self.namespace.clone()),
            ("LOGIN", self.login.0.clone()),
            ("PASSWORD", self.login.1.clone()),
        ]
    }
}
