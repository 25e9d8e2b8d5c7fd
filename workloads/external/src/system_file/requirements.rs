//! The software that a store requires, and the commands that install it.

use checker::render::shell_word;
use nix::unistd::geteuid;
use regex_lite::{Captures, Regex};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::path::{Path, PathBuf};

pub(crate) const OWN_PROGRAMS: &str = "name the folder of your own server with --env PROGRAMS=FOLDER";

/// A table `[[requires]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Requirement {
    pub(crate) name: String,
    pub(crate) check: String,
    install: String,
    #[serde(default, rename = "server-only")]
    pub(crate) server_only: bool,
    /// The store's files that `check` and `install` read.
    #[serde(default)]
    pub(crate) files: Vec<String>,
    /// For a store that is built in: the command that writes its files into the current folder.
    #[serde(skip)]
    pub(crate) export: Option<String>,
}

impl Requirement {
    pub(crate) fn remedy(&self, place: &str, variables: &BTreeMap<String, String>) -> String {
        let beside = if self.files.is_empty() {
            String::new()
        } else {
            format!(" beside a copy of {}", self.files.join(", "))
        };
        format!("{place} lacks {}; install with `{}`{beside}", self.name, expanded(&self.install, variables))
    }

    /// The install command for a shell in any folder. The system file is in `folder`.
    pub(crate) fn command(&self, folder: &Path, variables: &BTreeMap<String, String>) -> String {
        let install = expanded(&self.install, variables);
        if self.files.is_empty() {
            return install;
        }
        let copy = self.export.clone().unwrap_or_else(|| {
            let paths = self.files.iter().map(|name| shell_word(&folder.join(name).to_string_lossy()));
            format!("cp {} .", paths.collect::<Vec<_>>().join(" "))
        });
        format!(
            r#"(set -e; sources=$(mktemp -d); trap 'rm -rf "$sources"' EXIT; cd "$sources"; {copy}; {install})"#
        )
    }
}

/// The folder for servers and libraries that the system's package manager does not install. That of root is readable for
/// the users that servers run as.
pub(crate) fn packages() -> PathBuf {
    let own = named("HOME").filter(|_| !is_real_root()).map(|home| home.join(".local/share/assay"));
    let folder = named("ASSAY_PACKAGES").or(own).unwrap_or_else(packages_on_hosts);
    std::path::absolute(&folder).unwrap_or(folder)
}

/// The same on other machines, where the home of this user means nothing.
pub(crate) fn packages_on_hosts() -> PathBuf {
    named("ASSAY_PACKAGES").unwrap_or_else(|| "/opt/assay".into())
}

fn named(variable: &str) -> Option<PathBuf> {
    env::var_os(variable).filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// An ordinary user is root in the user namespace of a run, but does not own the root folder there.
pub(crate) fn is_real_root() -> bool {
    use std::os::unix::fs::MetadataExt;
    geteuid().is_root() && Path::new("/").metadata().is_ok_and(|folder| folder.uid() == 0)
}

/// Makes a command independent of the file's variables, so that it can be pasted into any shell. A value that a shell
/// would interpret is assigned before the command; others are put in place.
pub(crate) fn expanded(command: &str, variables: &BTreeMap<String, String>) -> String {
    let is_plain = |value: &str| {
        !value.is_empty()
            && value.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./:+".contains(letter))
    };
    let variable = Regex::new(r"\$(?:(\w+)|\{(\w+)(\})?)").expect("the pattern is valid");
    let mut assignments = BTreeSet::new();
    let command = variable.replace_all(command.trim(), |found: &Captures<'_>| {
        let name = found.get(1).or(found.get(2)).map_or("", |name| name.as_str());
        // `${NAME%.*}` and the like are left to the shell.
        let is_whole = found.get(1).or(found.get(3)).is_some();
        match variables.get(name) {
            Some(value) if is_whole && is_plain(value) => return value.clone(),
            Some(value) => drop(assignments.insert(format!("{name}={}; ", shell_word(value)))),
            None => {}
        }
        found[0].to_owned()
    });
    assignments.into_iter().chain([command.into_owned()]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_stay_data_in_the_install_command() {
        let variables =
            [("A", "1.2"), ("B", "x'; rm y")].map(|(name, value)| (name.into(), value.into())).into();
        assert_eq!(expanded("get $A ${A}b $AB $HOME", &variables), "get 1.2 1.2b $AB $HOME");
        assert_eq!(expanded("get \"$B\"", &variables), r#"B="x'; rm y"; get "$B""#);
        assert_eq!(expanded("get ${A%.*}", &variables), "A=1.2; get ${A%.*}");
    }
}
