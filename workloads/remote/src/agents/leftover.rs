//! Things that a killed run has left behind.

use checker::render::shell_word;
use cluster::linux::tool::run;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::process::Command;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leftover {
    pub place: String,
    /// Its kind and name, such as `folder /var/tmp/assay-x1`.
    pub what: String,
    /// A line for `sh` that removes it at `place`.
    pub command: String,
    /// Why an attempt to remove it has failed.
    pub failure: Option<String>,
}

impl Leftover {
    /// A leftover on this machine.
    pub fn new(what: String, command: String) -> Leftover {
        Leftover { place: "this machine".to_owned(), what, command, failure: None }
    }

    /// The names of mount points in the folder end with `.disk`.
    pub(crate) fn folder(path: &Path) -> Leftover {
        let word = shell_word(&path.to_string_lossy());
        Leftover::new(
            format!("folder {}", path.display()),
            format!("umount -l {word}/*.disk 2>/dev/null; rm -rf {word}"),
        )
    }

    /// Runs the command on this machine.
    pub async fn remove(&mut self) {
        let removed = run(Command::new("sh").args(["-c", &self.command]), "").await;
        self.failure = removed.err().map(|error| error.to_string());
    }

    /// Tells the user of a removal that a run has tried by itself.
    pub(crate) fn warn(&self) {
        let Leftover { place, what, command, failure } = self;
        match failure {
            None => tracing::warn!("{place}: removed the {what}, which a killed run had left"),
            Some(why) => tracing::warn!("{place}: the {what} stays ({why}); remove it with `{command}`"),
        }
    }
}
