//! The requirements of a system file on this machine: programs, libraries and memory. Checked before anything starts.

use crate::{SystemError, SystemFile};
use cluster::testbed::{Script, last_lines};
use nix::unistd::geteuid;
use regex_lite::{Captures, Regex};
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    env, io,
    path::{Path, PathBuf},
    process::Stdio,
    thread,
    time::{Duration, Instant},
};

pub(crate) const OWN_PROGRAMS: &str = "name the folder of your own server with --env PROGRAMS=FOLDER";

/// A table `[[requires]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Requirement {
    name: String,
    pub(crate) check: String,
    install: String,
    #[serde(default, rename = "server-only")]
    pub(crate) server_only: bool,
    /// The store's files that `check` and `install` read.
    #[serde(default)]
    files: Vec<String>,
    /// For a store that is built in: the command that writes its files into the current folder.
    #[serde(skip)]
    export: Option<String>,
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
    fn command(&self, folder: &Path, variables: &BTreeMap<String, String>) -> String {
        let install = expanded(&self.install, variables);
        if self.files.is_empty() {
            return install;
        }
        let copy = self.export.clone().unwrap_or_else(|| {
            let paths = self.files.iter().map(|name| quoted(&folder.join(name).to_string_lossy()));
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

impl SystemFile {
    /// The name of each requirement whose check fails, with the command that installs it.
    #[doc(hidden)]
    pub fn missing(&self) -> Vec<(&str, String)> {
        let variables = self.common_variables();
        let server =
            self.own_server().and_then(|server| Some((&*server.program, server.install(&variables)?)));
        let server = server.filter(|_| self.wrong_server().is_some());
        let unmet = self.requires.iter().filter(|requirement| !self.meets(requirement));
        let own =
            unmet.map(|requirement| (&*requirement.name, requirement.command(self.folder(), &variables)));
        own.chain(server.map(|(name, install)| (name, expanded(install, &variables)))).collect()
    }

    /// Names the command that writes the files of this built-in store into the current folder.
    #[doc(hidden)]
    pub fn set_export(&mut self, command: &str) {
        self.requires.iter_mut().for_each(|requirement| requirement.export = Some(command.to_owned()));
    }

    fn meets(&self, requirement: &Requirement) -> bool {
        if self.built_in.is_empty() || requirement.files.is_empty() {
            return self.failure(&requirement.check).is_none();
        }
        let mut copy = self.clone();
        tempfile::tempdir().is_ok_and(|folder| {
            copy.unpack(folder.path()).is_ok() && copy.failure(&requirement.check).is_none()
        })
    }

    fn wrong_server(&self) -> Option<String> {
        self.failure(&self.own_server()?.check(self.version.as_deref()))
    }

    /// Checks a server that no command installs.
    ///
    /// # Errors
    /// If it is absent, or has another version.
    #[doc(hidden)]
    pub fn check_programs(&self) -> Result<(), SystemError> {
        let server = self.own_server().filter(|server| server.install(&self.environment).is_none());
        server
            .and_then(|_| self.wrong_server())
            .map_or(Ok(()), |why| Err(SystemError(format!("{why}; {OWN_PROGRAMS}"))))
    }

    /// Checks that this machine can run the store with this many nodes.
    ///
    /// # Errors
    /// The text names what is missing, and how to get it.
    #[doc(hidden)]
    pub fn check_machine(&self, nodes: usize) -> Result<(), SystemError> {
        let missing = self.missing();
        if !missing.is_empty() {
            let (names, commands): (Vec<&str>, Vec<String>) = missing.into_iter().unzip();
            let (names, commands) = (names.join(", "), commands.join("\n  "));
            let choice =
                self.wrong_server().map(|why| format!("\nor {OWN_PROGRAMS} ({why})")).unwrap_or_default();
            return Err(SystemError(format!("not installed: {names}. Install with:\n  {commands}{choice}")));
        }
        self.check_programs()?;
        let needed = self.memory.as_ref().map_or(0, |each| each.0.saturating_mul(nodes as u64));
        match harness::memory::available() {
            Some(available) if available < needed => Err(SystemError(format!(
                "{nodes} nodes need {} MiB of memory, but only {} MiB are available; free some, or use fewer --nodes",
                needed >> 20,
                available >> 20
            ))),
            Some(_) | None => Ok(()),
        }
    }

    /// The output of a check that fails.
    fn failure(&self, check: &str) -> Option<String> {
        let mut script = Script::default();
        script.text = self.with_path(check);
        script.folder = self.folder().to_owned();
        script.variables = self.common_variables();
        let mut command = script.command();
        let output = tempfile::NamedTempFile::new().ok();
        let stdout = output.as_ref().and_then(|file| file.reopen().ok()).map_or(Stdio::null(), Stdio::from);
        let started = command.stdin(Stdio::null()).stdout(stdout).stderr(Stdio::null()).spawn();
        let Ok(mut child) = started else { return Some("sh cannot be run".to_owned()) };
        let deadline = Instant::now() + self.start_limit();
        while Instant::now() < deadline && matches!(child.try_wait(), Ok(None)) {
            thread::sleep(Duration::from_millis(5));
        }
        // Without effect on a check that has ended.
        let _ = child.kill();
        let has_failed = !child.wait().is_ok_and(|status| status.success());
        has_failed
            .then(|| last_lines(&output.and_then(|file| io::read_to_string(file).ok()).unwrap_or_default()))
    }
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
            Some(value) => drop(assignments.insert(format!("{name}={}; ", quoted(value)))),
            None => {}
        }
        found[0].to_owned()
    });
    assignments.into_iter().chain([command.into_owned()]).collect()
}

fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn file(folder: &Path, more: &str) -> SystemFile {
        let path = folder.join("store.toml");
        fs::write(&path, format!("port = 5\nstart = 'x'\nadapter = 'y'\n{more}")).unwrap();
        SystemFile::read(&path).unwrap()
    }

    #[test]
    fn failed_check_names_the_install_command() {
        let folder = tempfile::tempdir().unwrap();
        let text = "path = 'bin-$VERSION'\n[environment]\nVERSION = '2'\n\
                    [[requires]]\nname = 'the server'\ncheck = 'my-server'\ninstall = 'get my-server=$VERSION'";
        let mut file = file(folder.path(), text);
        fs::create_dir(folder.path().join("bin-2")).unwrap();
        std::os::unix::fs::symlink("/bin/sh", folder.path().join("bin-2/my-server")).unwrap();
        assert_eq!(file.check_machine(3), Ok(()));
        file.set("VERSION", "3").unwrap();
        let error = file.check_machine(3).unwrap_err().to_string();
        assert_eq!(error, "not installed: the server. Install with:\n  get my-server=3");
    }

    #[test]
    fn server_is_installed_from_the_files_of_the_store() {
        let folder = tempfile::Builder::new().prefix("it's $HOME").tempdir().unwrap();
        let text = "environment.TO = ''\n[[requires]]\nname = 'it'\nfiles = ['source']\n\
                    check = 'cmp source \"$TO\"'\ninstall = 'mv source \"$TO\"'";
        let mut file = file(folder.path(), text);
        file.set("TO", folder.path().join("installed").to_str().unwrap()).unwrap();
        fs::write(folder.path().join("source"), "1").unwrap();
        std::process::Command::new("sh").args(["-c", &file.missing()[0].1]).status().unwrap();
        assert_eq!(file.missing(), []);
    }

    #[test]
    fn too_little_memory_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(file(folder.path(), "memory = '1KiB'").check_machine(3), Ok(()));
        let error = file(folder.path(), "memory = '1000000GiB'").check_machine(3).unwrap_err();
        assert!(error.to_string().starts_with("3 nodes need 3072000000 MiB of memory"), "{error}");
    }

    #[test]
    fn values_stay_data_in_the_install_command() {
        let variables =
            [("A", "1.2"), ("B", "x'; rm y")].map(|(name, value)| (name.into(), value.into())).into();
        assert_eq!(expanded("get $A ${A}b $AB $HOME", &variables), "get 1.2 1.2b $AB $HOME");
        assert_eq!(expanded("get \"$B\"", &variables), r#"B='x'\''; rm y'; get "$B""#);
        assert_eq!(expanded("get ${A%.*}", &variables), "A='1.2'; get ${A%.*}");
    }
}
