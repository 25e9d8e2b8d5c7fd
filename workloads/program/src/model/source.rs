//! Finds and starts a model.

use super::{
    process::Process,
    ready::{self, MODEL_LIBRARY},
};
use crate::executable;
use checker::{
    CheckReport, History, Options,
    user_model::{self, Failure, Session},
};
use std::{
    env, fs, io,
    path::{Path, PathBuf},
    process::Command,
    sync::{Arc, OnceLock},
};

/// A ready model, a program, a file of Python, or a command for `sh`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Model {
    text: String,
    /// Its working directory.
    folder: PathBuf,
    /// Whether it judges, and whether it generates.
    abilities: Arc<OnceLock<Result<(bool, bool), Failure>>>,
}

impl Model {
    /// The workload of a user's model: in the header of its history, and as its name unless a file gives one.
    pub const NAME: &'static str = "model";

    pub fn new(text: &str, folder: &Path) -> Model {
        Model { text: text.to_owned(), folder: Path::new(".").join(folder), abilities: Arc::default() }
    }

    pub fn ready(name: &str) -> Option<Model> {
        ready::text(name).map(|_| Model::new(name, Path::new("")))
    }

    /// As the user wrote it.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The paths that may be its files: the whole text, and each word of a command.
    pub fn files(&self) -> Vec<PathBuf> {
        let words = self.text.split_whitespace().chain([self.text()]);
        words.filter(|_| ready::text(&self.text).is_none()).map(|word| self.folder.join(word)).collect()
    }

    /// The name of a ready model, or else [`Model::NAME`].
    pub fn judged_as(&self) -> &'static str {
        ready::ready_models().map(|(name, _)| name).find(|name| *name == self.text).unwrap_or(Model::NAME)
    }

    /// Fails unless the model starts, and has a guarantee.
    pub fn must_judge(&self) -> Result<(), Failure> {
        let lack = || Failure(format!("{} has neither `step` nor `judge`; define one of them", self.text));
        self.abilities()?.0.then_some(()).ok_or_else(lack)
    }

    pub fn generates(&self) -> Result<bool, Failure> {
        Ok(self.abilities()?.1)
    }

    fn abilities(&self) -> Result<(bool, bool), Failure> {
        let ask = || {
            let session = self.connect(&Options::default())?;
            Ok((session.can("step") || session.can("judge"), session.can("generate")))
        };
        self.abilities.get_or_init(ask).clone()
    }

    pub fn check(&self, history: &History, options: &Options) -> CheckReport {
        user_model::check(history, options, &|| self.connect(options))
    }

    pub(crate) fn connect(&self, options: &Options) -> Result<Session, Failure> {
        let failure = |why: &dyn std::fmt::Display| Failure(format!("{}: {why}", self.text));
        // Python has read these files once it answers.
        let library = tempfile::tempdir().map_err(|why| failure(&why))?;
        let process =
            self.command(library.path()).and_then(|command| Process::start(command, options.cancel.clone()));
        Session::open(Box::new(process.map_err(|why| failure(&why))?), options.time_limit)
            .map_err(|why| failure(&why))
    }

    fn command(&self, library: &Path) -> io::Result<Command> {
        fs::write(library.join("assay_model.py"), MODEL_LIBRARY)?;
        let mut file = std::path::absolute(self.folder.join(&self.text))?;
        if let Some(text) = ready::text(&self.text) {
            file = library.join(format!("{}.py", self.text));
            fs::write(&file, text)?;
        }
        let is_python = file.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("py"));
        let words = match executable::check(&file) {
            Ok(_) => vec![file],
            Err(_) if is_python && file.is_file() => vec!["python3".into(), file],
            Err(why) if file.exists() => {
                return Err(io::Error::other(format!(
                    "{why}. If it is source code, name the built program or a command"
                )));
            }
            Err(_) if self.text.contains(char::is_whitespace) => {
                vec!["sh".into(), "-c".into(), self.text.clone().into()]
            }
            Err(_) => {
                let names = Vec::from_iter(ready::ready_models().map(|(name, _)| name)).join(", ");
                return Err(io::Error::other(format!(
                    "there is no such file; build it, or name a program, a command, or one of {names}"
                )));
            }
        };
        let mut path = env::var_os("PYTHONPATH").unwrap_or_default();
        path.push(if path.is_empty() { "" } else { ":" });
        path.push(library);
        let mut command = Command::new(&words[0]);
        // Otherwise the order of a set, and with it the requests of a seed, would differ between runs.
        command
            .args(&words[1..])
            .current_dir(&self.folder)
            .env("PYTHONPATH", path)
            .env("PYTHONHASHSEED", "0");
        Ok(command)
    }
}
