//! Where a store is, and the variables of its system file.

use crate::error::Error;
use crate::named::NamedRequest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The variables that every driver reads.
pub(crate) const COMMON_VARIABLES: [&str; 8] =
    ["LOGIN", "PASSWORD", "TLS", "TLS_CA", "TLS_CERT", "TLS_KEY", "TLS_NAME", "HOSTS"];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub struct Address {
    /// A name, or an IP address without brackets.
    pub host: String,
    pub port: u16,
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Address { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

impl FromStr for Address {
    type Err = Error;

    fn from_str(text: &str) -> Result<Address, Error> {
        let parts = text.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let (host, port) = parts.ok_or_else(|| Error::setting(format!("`{text}` is not HOST:PORT")))?;
        Ok(Address { host: host.trim_matches(['[', ']']).to_owned(), port })
    }
}

/// It has no `Debug`, since it holds passwords.
#[derive(Clone, Default, Deserialize, Serialize)]
pub struct Settings {
    /// At least one.
    pub nodes: Vec<Address>,
    /// Begins the name of every key or table. It has only lower-case letters, digits and `_`.
    pub namespace: String,
    /// Whether the store was running before, and so may hold the data of others.
    pub is_guest: bool,
    /// The names of the run's workloads. They tell requests apart that look alike, such as the `read` of a set and of a counter.
    pub workloads: Vec<String>,
    pub variables: BTreeMap<String, String>,
    /// In the order of their names.
    pub requests: Vec<NamedRequest>,
}

impl Settings {
    /// `None` also for an empty value.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// # Errors
    /// If the value is neither a yes nor a no. No value is a no.
    pub fn flag(&self, name: &str) -> Result<bool, Error> {
        match self.variable(name) {
            Some("yes" | "true") => Ok(true),
            Some("no" | "false") | None => Ok(false),
            Some(other) => Err(Error::setting(format!("{name}={other}: write yes or no"))),
        }
    }

    pub fn login(&self) -> Option<&str> {
        self.variable("LOGIN")
    }

    pub fn password(&self) -> Option<&str> {
        self.variable("PASSWORD")
    }

    /// The address of a server that the store has announced. `HOSTS` has `NAME=IP` for names that only its nodes can resolve.
    pub fn announced(&self, host: &str, port: u16) -> Address {
        let pairs = self.variable("HOSTS").unwrap_or_default().split_whitespace();
        let known = pairs.filter_map(|pair| pair.split_once('=')).find(|(name, _)| *name == host);
        Address { host: known.map_or(host, |(_, address)| address).to_owned(), port }
    }
}
