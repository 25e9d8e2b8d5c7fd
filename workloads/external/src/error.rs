//! Errors that keep a run from beginning or ending.

use std::path::PathBuf;
use std::{fmt, io};

/// Why a run could not be done.
#[derive(Debug)]
pub enum RunError {
    /// The program cannot be run. The text names the remedy.
    Program(PathBuf, String),
    /// The settings are impossible. The text names the remedy.
    Setting(String),
    /// The history or a folder cannot be written.
    Io(io::Error),
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RunError::Program(program, why) => write!(f, "{}: {why}", program.display()),
            RunError::Setting(why) => f.write_str(why),
            RunError::Io(error) => write!(f, "the history cannot be written: {error}"),
        }
    }
}

impl std::error::Error for RunError {}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> RunError {
        RunError::Io(error)
    }
}
