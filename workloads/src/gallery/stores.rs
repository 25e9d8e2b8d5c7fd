//! The published findings in the ready stores, as their `findings.toml` lists them.

use super::{Case, Subject};
use crate::{catalogue::Entry, failure::Failure, words::unquote};
use serde::Deserialize;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Findings {
    #[serde(default)]
    finding: Vec<Finding>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Finding {
    name: String,
    what: String,
    source: String,
    kind: Kind,
    /// Arguments of `assay run`.
    run: String,
    /// Further arguments, with which the run must be valid.
    control: String,
    shown_by: Vec<String>,
}

/// How a finding relates to its source.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Kind {
    Bug,
    Setting,
    Similar,
}

pub(crate) fn cases(store: &Entry) -> Vec<Case> {
    let Findings { finding } = toml::from_str(store.findings).expect("a test reads all findings");
    let case = |finding: Finding| {
        let words = [vec!["--store".to_owned(), store.name.to_owned()], unquote(&finding.run)].concat();
        let control = [words.clone(), unquote(&finding.control)].concat();
        Case {
            name: format!("{}/{}", store.name, finding.name),
            what: finding.what,
            kind: match finding.kind {
                Kind::Bug => "bug",
                Kind::Setting => "setting",
                Kind::Similar => "similar",
            },
            source: finding.source,
            affected: vec![Subject { release: String::new(), change: String::new(), words }],
            control: Subject { release: String::new(), change: finding.control, words: control },
            shown_by: finding.shown_by,
            sign: None,
        }
    };
    finding.into_iter().map(case).collect()
}

/// The commands that install what the store lacks on this machine: with its defaults, and with the variables of each of
/// these cases.
pub(crate) fn install_commands(store: &Entry, cases: &[Case]) -> Result<Vec<String>, Failure> {
    let failure = |error: program::SystemError| Failure::Unknown(error.to_string());
    let mut commands = Vec::new();
    let subjects = cases.iter().flat_map(|case| case.affected.iter().chain([&case.control]));
    for variables in std::iter::once(Vec::new()).chain(subjects.map(Subject::variables)) {
        let mut file = store.system_file();
        variables.into_iter().try_for_each(|(name, value)| file.set(name, value)).map_err(failure)?;
        for (_, command) in file.missing() {
            if !commands.contains(&command) {
                commands.push(command);
            }
        }
    }
    Ok(commands)
}

impl Subject {
    /// The values of `--env`.
    fn variables(&self) -> Vec<(&str, &str)> {
        let flags = self.words.windows(2).filter(|pair| pair[0] == "--env");
        flags.filter_map(|pair| pair[1].split_once('=')).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::STORES;

    #[test]
    fn findings_set_only_variables_of_their_store_and_have_a_control() {
        for store in STORES {
            let mut file = store.system_file();
            for case in cases(store) {
                assert_ne!(case.affected[0].words, case.control.words, "{}", case.name);
                assert!(!case.shown_by.is_empty() && case.source.starts_with("https://"), "{}", case.name);
                for (name, value) in case.control.variables() {
                    assert_eq!(file.set(name, value), Ok(()), "{}", case.name);
                }
            }
        }
    }
}
