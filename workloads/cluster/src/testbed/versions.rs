//! Tracks the version of the store that each node runs.

use crate::NodeIndex;
use serde_json::Value;
use std::time::SystemTime;

/// Every node begins with the old version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    Old,
    New,
}

/// The condition under which a store supports a rollback to the old version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rollback {
    /// Only until the last member is upgraded, since the store then changes its formats.
    WhileMixed,
    Always,
}

#[derive(Clone, Copy, Debug)]
pub struct VersionChange {
    pub at: SystemTime,
    pub node: NodeIndex,
    pub to: Version,
}

#[derive(Clone, Debug, Default)]
pub struct Versions {
    /// Oldest first. Each has the time at which the node's previous process had ended.
    pub changes: Vec<VersionChange>,
    /// The evidence of the old and of the new version; see [`Database::version`](super::Database::version).
    shown: [Value; 2],
}

impl Versions {
    /// Names the old and the new version by the first part of their evidence that differs.
    pub fn names(&self) -> [String; 2] {
        let [old, new] = &self.shown;
        let variables = old.as_object().into_iter().flatten().map(|(part, _)| part.as_str());
        // The program may be only an interpreter, so it comes last.
        let mut parts = ["version", "image"]
            .into_iter()
            .chain(variables.filter(|part| !["program", "command"].contains(part)));
        let part = parts.find(|part| !old[part].is_null() && old[part] != new[part]).unwrap_or("program");
        let name = |shown: &Value, otherwise: &str| match shown[part].as_str() {
            Some(text) if ["version", "image", "program"].contains(&part) => text.to_owned(),
            Some(text) => format!("{part}={text}"),
            None => otherwise.to_owned(),
        };
        [name(old, "the old version"), name(new, "the new version")]
    }

    pub(super) fn of(&self, node: NodeIndex) -> Version {
        self.changes.iter().rfind(|change| change.node == node).map_or(Version::Old, |change| change.to)
    }

    /// Adds a server's evidence to the version that its node runs.
    pub(crate) fn note_shown(&mut self, node: NodeIndex, shown: &Value) {
        let version = self.of(node);
        for (part, value) in shown.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null()) {
            self.shown[version as usize][part] = value.clone();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn versions_are_named_by_the_part_that_differs() {
        let of_program = |program: &str, version: &str| json!({"program": program, "version": version});
        let of_variable = |release: &str| json!({"program": "/bin/python", "RELEASE": release});
        for (shown, names) in [
            ([of_program("/a", "1.0"), of_program("/b", "1.1")], ["1.0", "1.1"]),
            ([of_program("/a", "1.0"), of_program("/b", "1.0")], ["/a", "/b"]),
            ([of_variable("1"), of_variable("2")], ["RELEASE=1", "RELEASE=2"]),
            ([of_program("/a", "1.0"), Value::Null], ["1.0", "the new version"]),
        ] {
            assert_eq!(Versions { shown, changes: Vec::new() }.names(), names);
        }
    }
}
