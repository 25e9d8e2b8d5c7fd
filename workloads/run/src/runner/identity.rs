//! The versions, images, files and settings that a run has tested.

use super::collected::SharedCollected;
use super::fingerprint::fingerprint;
use cluster::testbed::{self, Testbed, Version};
use external::Identity;
use judge::{Fact, VersionChange, Versions};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::SystemTime;

/// Parts of the names of settings whose values are hidden.
const SECRET_NAMES: [&str; 12] =
    ["pass", "pw", "secret", "token", "key", "cookie", "cred", "auth", "salt", "licen", "private", "login"];
/// A longer value may be a token under any name.
const VALUE_CHARS_MAX: usize = 19;

/// Adds the programs that the servers run, if they are processes of this machine.
pub async fn state(identity: Identity, testbed: Option<&Testbed>, collected: &SharedCollected) {
    // By name, with the path to read. The link of a process still leads to a program that was replaced.
    let mut files: BTreeMap<PathBuf, PathBuf> =
        identity.files.iter().map(|path| (path.clone(), path.clone())).collect();
    if let Some(testbed) = testbed
        && identity.images.is_empty()
    {
        for node in testbed.indexes() {
            let links =
                testbed.pids(node).await.into_iter().map(|pid| PathBuf::from(format!("/proc/{pid}/exe")));
            files.extend(links.filter_map(|link| Some((fs::read_link(&link).ok()?, link))));
        }
    }
    let describe = move || {
        files
            .iter()
            .filter_map(|(name, path)| Some((name.display().to_string(), fingerprint(path)?)))
            .collect()
    };
    let files: Vec<(String, String)> = tokio::task::spawn_blocking(describe).await.unwrap_or_default();
    identity.settings.iter().for_each(|(name, value)| secrets::learn_variable(name, value));
    let settings: BTreeSet<String> =
        identity.settings.iter().map(|(name, value)| setting(name, value)).collect();
    let tested = |part: &str, values: Vec<String>| {
        (!values.is_empty()).then(|| Fact::Tested { part: part.to_owned(), values })
    };
    let facts = [
        tested("version", by_value(&identity.versions)),
        tested("image", by_value(&identity.images)),
        (!files.is_empty()).then_some(Fact::Files { files }),
        tested("settings", settings.into_iter().collect()),
    ];
    let failures = identity.failures.iter().map(|why| format!("the store's version is unknown: {why}"));
    let mut collected = collected.lock();
    facts.into_iter().flatten().for_each(|fact| collected.state(fact));
    collected.notes.extend(failures);
}

/// The upgrades and rollbacks of a run that began at `started`; `None` if it had none.
pub(super) fn versions(testbed: &Testbed, started: SystemTime) -> Option<Fact> {
    let versions = testbed.versions();
    let [old, new] = versions.names();
    let change = |&testbed::VersionChange { at, node, to }: &_| VersionChange {
        at_ms: at.duration_since(started).unwrap_or_default().as_millis() as u64,
        node: testbed.node(node).name.clone(),
        is_rollback: to == Version::Old,
    };
    let changes: Vec<_> = versions.changes.iter().map(change).collect();
    (!changes.is_empty()).then_some(Fact::Versions(Versions { old, new, changes }))
}

/// Each value once, with its nodes if they differ.
fn by_value(of_nodes: &[(String, String)]) -> Vec<String> {
    let mut nodes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (node, value) in of_nodes {
        nodes.entry(value).or_default().push(node);
    }
    if nodes.len() == 1 {
        return nodes.into_keys().map(str::to_owned).collect();
    }
    nodes.iter().map(|(value, nodes)| format!("{value} on {}", nodes.join("+"))).collect()
}

fn setting(name: &str, value: &str) -> String {
    format!("{name}={}", if may_be_secret(name, value) { "<hidden>" } else { value })
}

/// Only paths, addresses and short, plain values are safe to show, since URLs and lists of options may hold passwords.
pub fn may_be_secret(name: &str, value: &str) -> bool {
    let is_plain = value.len() <= VALUE_CHARS_MAX
        && !value.contains("--")
        && value.chars().all(|letter| letter.is_ascii_alphanumeric() || " .,_-+".contains(letter));
    let are_addresses = value
        .split([' ', ','])
        .all(|word| word.parse::<IpAddr>().is_ok() || word.parse::<SocketAddr>().is_ok());
    (!is_plain && !are_addresses || SECRET_NAMES.iter().any(|part| name.to_lowercase().contains(part)))
        && !secrets::recognise::is_path(value)
        && !secrets::is_setting(name, value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_may_be_secrets_are_hidden() {
        assert_eq!(setting("ISOLATION", "repeatable read"), "ISOLATION=repeatable read");
        assert_eq!(setting("TLS_KEY", "/etc/db/key.pem"), "TLS_KEY=/etc/db/key.pem");
        assert!(!may_be_secret("PEERS", "172.29.77.11 172.29.77.12:7000,[::1]:7000"));
        for (name, value) in [
            ("Root_Password", "a"),
            ("URL", "db://a:b@c"),
            ("ARGS", "--requirepass a"),
            ("X", "0123456789abcdef0123"),
        ] {
            assert_eq!(setting(name, value), format!("{name}=<hidden>"));
        }
    }

    #[test]
    fn nodes_are_named_only_if_they_differ() {
        let all = [("n1", "7"), ("n2", "7"), ("n3", "8")].map(|(node, value)| (node.into(), value.into()));
        assert_eq!(by_value(&all[..2]), ["7"]);
        assert_eq!(by_value(&all), ["7 on n1+n2", "8 on n3"]);
    }
}
