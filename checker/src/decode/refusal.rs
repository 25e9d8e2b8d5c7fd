//! Errors that say something about the state of an object. Any other `fail` says only that there was no effect.

use crate::history::{Operation, Outcome};

/// A definite error with its reason. The names are those of Maelstrom's errors 22 and 20.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    PreconditionFailed,
    KeyDoesNotExist,
}

impl Operation {
    /// Whether it is a read that has found its object, or has found that there is none.
    pub(crate) fn is_answered_read(&self) -> bool {
        self.f == "read" && (self.is_ok() || Refusal::of(self) == Some(Refusal::KeyDoesNotExist))
    }
}

impl Refusal {
    /// Returns the refusal of an operation. Separators and letter case do not matter.
    pub(crate) fn of(operation: &Operation) -> Option<Refusal> {
        let Outcome::Fail { error, .. } = &operation.outcome else { return None };
        let letters =
            || error.kind.bytes().filter(u8::is_ascii_alphanumeric).map(|byte| byte.to_ascii_lowercase());
        let names = [
            ("preconditionfailed", Refusal::PreconditionFailed),
            ("keydoesnotexist", Refusal::KeyDoesNotExist),
        ];
        names.into_iter().find(|(name, _)| letters().eq(name.bytes())).map(|(_, refusal)| refusal)
    }
}
