//! Values that scripts such as `prepare` and `setup` hand to later scripts on all nodes.
//!
//! A script prints them, because its output is the only channel that all kinds of hosts have.

use cluster::NodeIndex;
use std::collections::BTreeMap;
use std::fmt;

/// The variables that Assay sets over those of `[environment]`.
pub(crate) const OWN_VARIABLES: [&str; 7] = ["NODE", "NUMBER", "IP", "IPS", "PORT", "DATA", "ASSAY"];

/// For each variable, the last value of each node that has exported one.
#[derive(Debug, Default)]
pub(crate) struct Exports(BTreeMap<String, BTreeMap<NodeIndex, String>>);

/// A line of output that begins as an export, but is none.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ExportError {
    Malformed(String),
    Reserved(String),
}

impl fmt::Display for ExportError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExportError::Malformed(line) => write!(
                f,
                "it printed `{line}`; write `assay-export NAME=VALUE`, with a name of letters, digits and `_`"
            ),
            ExportError::Reserved(name) => {
                write!(f, "it exports `{name}`, but Assay sets that variable; choose another name")
            }
        }
    }
}

impl Exports {
    /// Takes the exports from the output of a script on a node.
    pub(crate) fn collect(&mut self, node: NodeIndex, output: &str) -> Result<(), ExportError> {
        secrets::learn_exports(output);
        for line in output.lines() {
            let Some(assignment) = line.strip_prefix(secrets::EXPORT) else { continue };
            let (name, value) = assignment
                .split_once('=')
                .filter(|(name, value)| is_name(name) && !value.contains('\0'))
                .ok_or_else(|| ExportError::Malformed(line.to_owned()))?;
            if OWN_VARIABLES.contains(&name) || ["JOINS", "PEER"].contains(&name) {
                return Err(ExportError::Reserved(name.to_owned()));
            }
            self.0.entry(name.to_owned()).or_default().insert(node, value.to_owned());
        }
        Ok(())
    }

    /// The values of several nodes are listed as in `$IPS`: in the order of the nodes, separated by spaces.
    pub(crate) fn variables(&self) -> impl Iterator<Item = (String, String)> {
        self.0.iter().map(|(name, values)| {
            let values: Vec<&str> = values.values().map(String::as_str).collect();
            (name.clone(), values.join(" "))
        })
    }
}

fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| !first.is_ascii_digit())
        && text.chars().all(|character| character.is_ascii_alphanumeric() || character == '_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_values_are_listed_in_the_order_of_the_nodes() {
        let mut exports = Exports::default();
        exports.collect(NodeIndex(1), "assay-export IDS=old\nexport OTHER=1").unwrap();
        exports.collect(NodeIndex(0), "created\nassay-export IDS=a\r\nassay-export KEY=x=\n").unwrap();
        exports.collect(NodeIndex(1), "+ echo assay-export IDS=c\nassay-export IDS=b").unwrap();
        let variables: Vec<String> =
            exports.variables().map(|(name, value)| format!("{name}:{value}")).collect();
        assert_eq!(variables, ["IDS:a b", "KEY:x="]);
    }

    #[test]
    fn wrong_names_are_refused() {
        let collect = |line: &str| Exports::default().collect(NodeIndex(0), line);
        for line in ["assay-export KEY", "assay-export =1", "assay-export 1A=1", "assay-export A-B=1"] {
            assert_eq!(collect(line), Err(ExportError::Malformed(line.to_owned())));
        }
        assert_eq!(collect("assay-export IP=1"), Err(ExportError::Reserved("IP".to_owned())));
    }
}
