//! Checks that this machine has the programs, libraries and memory for a system file, before anything starts.

use super::SystemFile;
use super::requirements::{OWN_PROGRAMS, Requirement, expanded};
use crate::toml_file::SystemError;
use cluster::testbed::{Script, last_lines};
use std::process::Stdio;
use std::time::{Duration, Instant};
use std::{io, thread};

impl SystemFile {
    /// The name of each requirement whose check fails, with the command that installs it.
    pub fn missing(&self) -> Vec<(&str, String)> {
        let variables = self.common_variables();
        let server =
            self.own_server().and_then(|server| Some((&*server.program, server.install(&variables)?)));
        let server = if self.wrong_server().is_some() { server } else { None };
        let unmet = self.requires.iter().filter(|requirement| !self.meets(requirement));
        let own =
            unmet.map(|requirement| (&*requirement.name, requirement.command(self.folder(), &variables)));
        own.chain(server.map(|(name, install)| (name, expanded(install, &variables)))).collect()
    }

    /// Names the command that writes the files of this built-in store into the current folder.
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
    pub fn check_programs(&self) -> Result<(), SystemError> {
        let server = self.own_server().filter(|server| server.install(&self.environment).is_none());
        server
            .and_then(|_| self.wrong_server())
            .map_or(Ok(()), |why| Err(SystemError(format!("{why}; {OWN_PROGRAMS}"))))
    }

    /// Whether a check of the installed software names this variable.
    pub fn software_depends_on(&self, variable: &str) -> bool {
        let of_server = self.own_server().map(|server| server.check(self.version.as_deref()));
        let mut checks = self.requires.iter().map(|requirement| &requirement.check).chain(&of_server);
        checks.any(|check| self.with_path(check).contains(variable))
    }

    /// Checks that this machine can run the store with this many nodes.
    ///
    /// # Errors
    /// The text names what is missing, and how to get it.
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
        if let Some(upgraded) = self.upgraded() {
            upgraded.check_machine(nodes).map_err(|why| SystemError(format!("[upgrade]: {why}")))?;
        }
        self.check_memory(nodes)
    }

    /// The part of [`SystemFile::check_machine`] that starts no script.
    ///
    /// # Errors
    /// If the nodes need more memory than is available.
    pub fn check_memory(&self, nodes: usize) -> Result<(), SystemError> {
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
        let script = Script {
            text: self.with_path(check),
            folder: self.folder().to_owned(),
            variables: self.common_variables(),
            ..Script::default()
        };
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::path::Path;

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
        assert!(file.software_depends_on("VERSION") && !file.software_depends_on("SYNC"));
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
}
