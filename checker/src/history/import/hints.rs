//! What the import learned about a file beyond its operations. Other readings start from it.

use std::any::Any;
use std::sync::Arc;

use super::super::History;
use super::super::assemble::Opaque;

/// The beginning of the error of a call whose status is a word that may well mean success.
pub(super) const UNKNOWN_STATUS: &str = "unknown status";

/// The traits of a file that its operations no longer show.
#[derive(Clone, Debug, Default)]
pub(super) struct Hints {
    /// A field that changes what calls mean, in a way that no check knows.
    pub(super) condition: Option<Condition>,
    /// Whether the user named the workload.
    pub(super) workload_given: bool,
    /// Whether the file names the object of any call.
    pub(super) has_keys: bool,
    /// Fields of unknown meaning that may name the object of each call.
    pub(super) columns: Vec<Column>,
    /// The field that names the object of each call, if it is not called `key`.
    pub(super) objects: Option<Column>,
    pub(super) addition_answers: AdditionAnswers,
    /// Whether the name of a field says that locks give fencing tokens.
    pub(super) names_fences: bool,
}

impl Opaque for Hints {}

impl Hints {
    /// Returns the hints that the import left with a history.
    pub(super) fn of(history: &History) -> &Hints {
        static NONE: Hints = Hints {
            condition: None,
            workload_given: false,
            has_keys: false,
            columns: Vec::new(),
            objects: None,
            addition_answers: AdditionAnswers::MayRepeat,
            names_fences: false,
        };
        let hints = history.hints.as_deref().map(|hints| hints as &dyn Any);
        hints.and_then(<dyn Any>::downcast_ref).unwrap_or(&NONE)
    }

    pub(super) fn attach(self, history: &mut History) {
        history.hints = Some(Arc::new(self));
    }
}

/// The meaning of the answers to additions on counters. If calls differ, the last variant counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AdditionAnswers {
    /// They may repeat the argument, as in Jepsen's histories.
    #[default]
    MayRepeat,
    /// They may also be the new totals, recorded in the place of the argument.
    MayReplace,
    /// They are no arguments, but may be the number of changed rows instead of a total.
    Apart,
    /// The total before the addition.
    Previous,
    /// The total after the addition.
    New,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    /// Values disappear after a time.
    Expiry(String),
    /// Writes happen only if something else is true.
    Guard(String),
    /// Some calls may do what others may not.
    Licence(String),
    /// No read has an answer, and this field may hold them.
    Answers(String),
}

/// A field that every call of a file has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Column {
    pub(super) name: String,
    /// The distinct values.
    pub(super) names: Vec<String>,
    /// The place of each call's value in `names`.
    pub(super) of_calls: Vec<u32>,
}
