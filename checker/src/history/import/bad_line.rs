//! The error of the parsers of single lines.

/// What is wrong with a line, and the remedy. The reader adds the file and the number of the line.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct BadLine(pub(super) String);

impl<T: Into<String>> From<T> for BadLine {
    fn from(sentence: T) -> BadLine {
        BadLine(sentence.into())
    }
}
