//! What the import learned about a file beyond its operations. Other readings start from it.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::super::assemble::Opaque;
use super::super::{History, OpId};
use super::guards::Effect;
use super::rewrites::Rewrites;

/// The beginning of the error of a call whose status is a word that may well mean success.
pub(super) const UNKNOWN_STATUS: &str = "unknown status";

/// The traits of a file that its operations no longer show.
#[derive(Clone, Debug, Default)]
pub(super) struct Hints {
    pub(super) author: Author,
    /// The calls whose outcome was set by `--map`.
    pub(super) stated: BTreeSet<OpId>,
    /// `--map doubts=none` and `--map values=exact`.
    pub(super) has_no_doubts: bool,
    pub(super) has_exact_values: bool,
    pub(super) rewrites: Rewrites,
    /// The name of the field with the key.
    pub(super) key_field: Option<String>,
    /// The name or path of the field with the answers, if `--map` can name another.
    pub(super) answer_field: Option<String>,
    /// The calls in last lines that may have been cut off.
    pub(super) cut: Vec<OpId>,
    /// The fields that change what calls mean, in a way that no check knows.
    pub(super) conditions: Vec<Condition>,
    /// The fields with versions that the checks compare.
    pub(super) versions: Vec<String>,
    /// Whether the user named the workload, or the file leaves no doubt about it.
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
    pub(super) fn of(history: &History) -> &Hints {
        static NONE: Hints = Hints {
            author: Author::Run,
            stated: BTreeSet::new(),
            has_no_doubts: false,
            has_exact_values: false,
            rewrites: Rewrites::NONE,
            key_field: None,
            answer_field: None,
            cut: Vec::new(),
            conditions: Vec::new(),
            versions: Vec::new(),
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

    pub(super) fn edit(history: &mut History, change: impl FnOnce(&mut Hints, &mut History)) {
        let mut hints = Hints::of(history).clone();
        change(&mut hints, history);
        hints.attach(history);
    }
}

/// Returns the original answer of a rewritten call. A witness prints it after the call's number.
pub(crate) fn original(history: &History, call: OpId) -> Option<&str> {
    Hints::of(history).rewrites.originals.get(&call).map(String::as_str)
}

/// The recorder of a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Author {
    /// The run that is being judged, so no flag of `assay check` applies.
    #[default]
    Run,
    /// Assay, Jepsen, or another tool whose format defines the outcomes.
    Tool,
    /// A user's own program, even if it writes the same fields.
    User,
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
    /// A field in written values that seems to be no data.
    InValue(String),
    /// This function has one more argument than its spec takes.
    Argument(&'static str),
    /// A setting of the mapping names a field that this function does not take, or none does.
    Unused { setting: &'static str, field: String, f: Option<String> },
}

impl Condition {
    pub(super) fn of(effect: Effect, field: &str) -> Option<Condition> {
        match effect {
            Effect::Metadata => None,
            Effect::Expiry => Some(Condition::Expiry(field.to_owned())),
            Effect::Licence => Some(Condition::Licence(field.to_owned())),
            _ => Some(Condition::Guard(field.to_owned())),
        }
    }
}

/// Where a further field of a call stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// In the object that describes the request, such as Porcupine's `Input`.
    Input,
    Invocation,
    /// In a line with a whole call, so it may belong to the request or to the answer.
    Call,
    /// In the argument, so it may be data.
    Value,
    Answer,
}

impl Place {
    pub(super) fn is_request(self) -> bool {
        matches!(self, Place::Input | Place::Invocation)
    }
}

/// How an event was written.
#[derive(Clone, Debug, Default)]
pub(super) struct Source {
    pub(super) is_whole: bool,
    /// Whether the file or the mapping says `info`, so that this outcome is no guess.
    pub(super) is_info: bool,
    /// Whether `--map` has set the outcome.
    pub(super) is_stated: bool,
    /// Whether the type is another word than Jepsen's four, or is missing.
    pub(super) has_own_type: bool,
    /// The original value, if the import has rewritten it; see [`original`].
    pub(super) original: Option<String>,
    /// The further fields at [`Place::Input`].
    pub(super) inputs: Vec<String>,
    /// The versions and flags that stood in the answer, beside its value.
    pub(super) unwrapped: Vec<(String, String)>,
}

impl Source {
    pub(super) fn place(&self, field: &str, is_request: bool) -> Place {
        match () {
            () if !is_request => Place::Answer,
            () if self.inputs.iter().any(|input| input == field) => Place::Input,
            () if self.is_whole => Place::Call,
            () => Place::Invocation,
        }
    }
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
