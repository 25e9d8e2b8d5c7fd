//! The compose file of a run, and the calls of compose on it.

use super::super::host::Project;
use super::files::Variables;
use cluster::ClusterError;
use parking_lot::Mutex;
use serde_json::Value;
use std::ffi::OsStr;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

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
    /// The time after 1970 at which this run has taken the project. Older output of its containers is that of earlier runs.
    pub(super) since: Duration,
}

impl Derived {
    pub(super) fn new(
        project: Project,
        folder: PathBuf,
        variables: Variables,
    ) -> Result<Derived, ClusterError> {
        let file = project.make_lasting_folder()?.join("compose.json");
        let since = UNIX_EPOCH.elapsed().unwrap_or_default();
        Ok(Derived { project, file, folder, variables, content: Mutex::default(), since })
    }

    /// The file as an earlier run of the project has left it. It must not have been edited since.
    pub(super) fn earlier(&self) -> Option<Value> {
        serde_json::from_slice(&fs::read(&self.file).ok()?).ok()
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
