//! The error of the checks that follow the faults.

/// A sentence on a service that the cluster lacks although all faults have ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Stall(pub(crate) String);

impl<T: Into<String>> From<T> for Stall {
    fn from(sentence: T) -> Stall {
        Stall(sentence.into())
    }
}
