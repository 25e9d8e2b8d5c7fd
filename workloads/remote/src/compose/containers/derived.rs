//! The compose file of a run, and the calls of compose on it.

use super::super::host::Project;
use super::files::Variables;
use cluster::ClusterError;
use parking_lot::Mutex;
use serde_json::Value;
use std::ffi::OsStr;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug)]
pub(super) struct Derived {
    pub(super) project: Project,
    /// It holds the secrets of the user's files, so it is in the project's private folder.
    file: PathBuf,
    /// The folder of the user's files.
    folder: PathBuf,
    /// Compose reads the values of some secrets only when it creates a container.
    variables: Variables,
    content: Mutex<Value>,
}

impl Derived {
    pub(super) fn new(
        project: Project,
        folder: PathBuf,
        variables: Variables,
    ) -> Result<Derived, ClusterError> {
        let file = project.make_folder()?.join("compose.json");
        Ok(Derived { project, file, folder, variables, content: Mutex::default() })
    }

    pub(super) fn content(&self) -> Value {
        self.content.lock().clone()
    }

    /// Changes the file. A compose that runs meanwhile reads the old or the new one.
    pub(super) fn edit(&self, change: impl FnOnce(&mut Value)) -> Result<(), ClusterError> {
        let mut content = self.content.lock();
        change(&mut content);
        let new = self.file.with_extension("new");
        // JSON is YAML.
        let written = fs::write(&new, format!("{content:#}\n")).and_then(|()| fs::rename(&new, &self.file));
        written.map_err(ClusterError::io(format!("writing {}", self.file.display())))
    }

    pub(super) async fn compose(&self, arguments: &[&str], limit: Duration) -> Result<(), ClusterError> {
        let mut all: Vec<&OsStr> = vec!["--project-directory".as_ref(), self.folder.as_ref()];
        all.extend::<[&OsStr; 2]>(["--file".as_ref(), self.file.as_ref()]);
        all.extend(arguments.iter().map(OsStr::new));
        self.project.compose_with(all, &self.variables, limit).await.map(drop)
    }
}
