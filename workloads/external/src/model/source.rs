//! Finds and starts a model.

use super::process::Process;
use super::ready::{self, MODEL_LIBRARY};
use crate::executable;
use checker::user_model::{self, Failure, Session};
use checker::{CheckReport, History, Options};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, OnceLock};
use std::{env, fs, io};

/// A ready model, a program, a file of Python, or a command for `sh`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Model {
    text: String,
    /// Its working directory.
    folder: PathBuf,
    abilities: Arc<OnceLock<Result<Abilities, Failure>>>,
    /// `None` if only this model can judge the workload.
    usual: Option<UsualChecks>,
    /// Whether the usual checks run too.
    keeps_checks: bool,
}

/// The messages that a model answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Abilities {
    step: bool,
    judge: bool,
    generate: bool,
}

/// The checks that a workload would have without the model.
#[derive(Clone, Debug, PartialEq, Eq)]
enum UsualChecks {
    BuiltIn,
    Model(Box<Model>),
}

impl Model {
    /// The workload of a user's model: in the header of its history, and as its name unless a file gives one.
    pub const NAME: &'static str = "model";

    pub fn new(text: &str, folder: &Path) -> Model {
        Model {
            text: text.to_owned(),
            folder: Path::new(".").join(folder),
            abilities: Arc::default(),
            usual: None,
            keeps_checks: false,
        }
    }

    /// The same model for a built-in workload.
    #[must_use]
    pub fn over_built_in(self) -> Model {
        Model { usual: Some(UsualChecks::BuiltIn), ..self }
    }

    /// The same model for a workload that already has one.
    #[must_use]
    pub fn over(self, other: Model) -> Model {
        if self.folder.join(&self.text) == other.folder.join(&other.text) {
            return Model { usual: other.usual, keeps_checks: other.keeps_checks, ..self };
        }
        Model { keeps_checks: other.keeps_checks, usual: Some(UsualChecks::Model(Box::new(other))), ..self }
    }

    /// Lets the usual checks run too, if `is_wanted`.
    #[must_use]
    pub fn keeping_checks(mut self, is_wanted: bool) -> Model {
        self.keeps_checks |= is_wanted;
        if let Some(UsualChecks::Model(other)) = &mut self.usual {
            **other = other.as_ref().clone().keeping_checks(is_wanted);
        }
        self
    }

    pub fn replaces_checks(&self) -> bool {
        self.usual.is_some() && !self.keeps_checks
    }

    pub fn keeps_checks(&self) -> bool {
        self.kept().is_some()
    }

    pub fn keeps_built_in(&self) -> bool {
        self.kept().is_some_and(|kept| match kept {
            UsualChecks::BuiltIn => true,
            UsualChecks::Model(other) => other.keeps_built_in(),
        })
    }

    fn kept(&self) -> Option<&UsualChecks> {
        if self.keeps_checks { self.usual.as_ref() } else { None }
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

    /// The workload in the header of a history. The built-in checks need their own name there.
    pub fn scenario(&self, built_in: &'static str) -> &'static str {
        if self.keeps_built_in() { built_in } else { self.judged_as() }
    }

    /// Fails unless the model starts, and has a guarantee.
    pub fn must_judge(&self) -> Result<(), Failure> {
        let lack = || Failure(format!("{} has neither `step` nor `judge`; define one of them", self.text));
        let Abilities { step, judge, .. } = self.abilities()?;
        (step || judge).then_some(()).ok_or_else(lack)
    }

    pub fn generates(&self) -> Result<bool, Failure> {
        Ok(self.abilities()?.generate)
    }

    pub(crate) fn judges_whole_history(&self) -> bool {
        self.abilities().is_ok_and(|abilities| abilities.judge)
    }

    fn abilities(&self) -> Result<Abilities, Failure> {
        let ask = || {
            let session = self.connect(&Options::default())?;
            Ok(Abilities {
                step: session.can("step"),
                judge: session.can("judge"),
                generate: session.can("generate"),
            })
        };
        self.abilities.get_or_init(ask).clone()
    }

    /// The report includes the checks that the model keeps.
    pub fn check(&self, history: &History, options: &Options) -> CheckReport {
        let mut own = user_model::check(history, options, &|| self.connect(options));
        let mut all = match self.kept() {
            None => return own,
            Some(UsualChecks::BuiltIn) => checker::check(history, options),
            Some(UsualChecks::Model(other)) => other.check(history, options),
        };
        // The usual checks may have this name too.
        for result in own.results.iter_mut().filter(|result| result.check == "linearizable") {
            result.check = "linearizable-by-model";
        }
        all.verdict = all.verdict.merge(own.verdict);
        all.problems.extend(own.problems);
        all.results.extend(own.results);
        all.elapsed += own.elapsed;
        all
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
