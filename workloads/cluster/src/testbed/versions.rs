//! Which of a store's two versions each node runs.

use crate::NodeIndex;
use serde_json::Value;
use std::time::SystemTime;

/// Every node begins with the old one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    Old,
    New,
}

/// When a store promises that a node can go back to the old version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rollback {
    /// Only as long as some member has never run the new version. Such stores change their formats after the last upgrade.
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
    /// In their order. A change counts from the moment at which the node's old process has ended.
    pub changes: Vec<VersionChange>,
    /// What the servers have shown of the old and of the new version.
    shown: [Value; 2],
}

impl Versions {
    /// The names of the old and of the new version, as far as servers have shown them.
    pub fn names(&self) -> [String; 2] {
        let [old, new] = &self.shown;
        let variables = old.as_object().into_iter().flatten().map(|(part, _)| part.as_str());
        // The program may be only an interpreter, so it comes last.
        let mut parts = ["version", "image"].into_iter().chain(variables.filter(|part| *part != "program"));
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

    /// Remembers the parts that a server has shown of the version that its node runs.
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
