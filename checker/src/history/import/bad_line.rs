//! Errors in single lines of an imported file.

use std::path::Path;

use super::super::file::{ReadError, ReadErrorKind};

/// The error in a line, and the remedy. The reader adds the file and the number of the line.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct BadLine(pub(super) String);

impl<T: Into<String>> From<T> for BadLine {
    fn from(sentence: T) -> BadLine {
        BadLine(sentence.into())
    }
}

/// Returns an error that names the file and the line. With line 0, it names only the file.
pub(super) fn foreign(path: &Path, line: u64, why: String) -> ReadError {
    ReadError::new(path, line, ReadErrorKind::Foreign(why))
}
