//! Runs `assay` in a temporary folder.

use super::program::{assay_command, example};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Output, Stdio};

pub struct Folder(tempfile::TempDir);

impl Default for Folder {
    fn default() -> Folder {
        Folder::new()
    }
}

impl Folder {
    pub fn new() -> Folder {
        Folder(tempfile::tempdir().unwrap())
    }

    pub fn join(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.join(name), text).expect(name);
    }

    pub fn write_program(&self, name: &str, text: &str) {
        self.write(name, text);
        fs::set_permissions(self.join(name), fs::Permissions::from_mode(0o755)).expect(name);
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.join(name)).expect(name)
    }

    /// The results in the folder `out`. If there are none, the failure shows the output of the run.
    pub fn results(&self, out: &str, run: &Finished) -> Value {
        serde_json::from_slice(&fs::read(self.join(out).join("results.json")).expect(&run.text)).unwrap()
    }

    /// Spaces separate the arguments. `@` stands for the folder of the example programs.
    pub fn command(&self, line: &str) -> Command {
        let words = line.split_whitespace().map(|word| word.strip_prefix('@').map_or(word.into(), example));
        let mut command = assay_command();
        command.args(words).current_dir(&self.0).env("NO_COLOR", "1").stdin(Stdio::null());
        command
    }

    pub fn run(&self, line: &str) -> Finished {
        finish(&mut self.command(line))
    }
}

pub fn finish(command: &mut Command) -> Finished {
    println!("{command:?}");
    command.output().expect("assay starts").into()
}

pub struct Finished {
    pub status: ExitStatus,
    pub stdout: String,
    pub stderr: String,
    /// Both outputs.
    pub text: String,
}

impl From<Output> for Finished {
    fn from(Output { status, stdout, stderr }: Output) -> Finished {
        let [stdout, stderr] = [stdout, stderr].map(|bytes| String::from_utf8(bytes).expect("text"));
        Finished { status, text: format!("{stdout}{stderr}"), stdout, stderr }
    }
}

impl Finished {
    #[track_caller]
    pub fn exits(self, code: i32) -> Finished {
        assert_eq!(self.status.code(), Some(code), "{}", self.text);
        self
    }

    /// Asserts that one of the outputs has `part`.
    #[track_caller]
    pub fn says(self, part: &str) -> Finished {
        assert!(self.text.contains(part), "`{part}` is not in:\n{}", self.text);
        self
    }

    /// Asserts that the standard output has `part`.
    #[track_caller]
    pub fn prints(self, part: &str) -> Finished {
        assert!(self.stdout.contains(part), "`{part}` is not on stdout:\n{}", self.text);
        self
    }

    /// Asserts a usage error with this reason.
    #[track_caller]
    pub fn refuses(self, reason: &str) -> Finished {
        assert!(self.stderr.contains(reason), "`{reason}` is not on stderr:\n{}", self.text);
        self.exits(2)
    }
}
