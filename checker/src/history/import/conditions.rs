//! Fields that make calls depend on something that no check knows, such as a time to live.

use super::super::{History, Json, OpId};
use super::hints::{Condition, Hints};
use crate::workloads::Spec;

/// The anomalies that the checks found.
pub(crate) struct Findings {
    pub(crate) any: bool,
    /// Whether a read found a value that was never written.
    pub(crate) phantom: bool,
    /// The operations with wrong answers.
    pub(crate) culprits: Vec<OpId>,
}

/// What a history does not show.
pub(crate) struct Doubt {
    /// An object of "nothing shows".
    pub(crate) what: String,
    /// Whether it may explain the anomalies.
    pub(crate) explains: bool,
}

/// Returns the doubt that a field of the file casts on the findings, if any.
pub(crate) fn doubt(history: &History, findings: &Findings) -> Option<Doubt> {
    let (what, explains) = match Hints::of(history).condition.as_ref()? {
        // Only what is not there can have expired.
        Condition::Expiry(field) if findings.any && found_nothing(history, &findings.culprits) => {
            (format!("which values had expired: no check knows `{field}`"), true)
        }
        // A write that was refused cannot be read.
        Condition::Guard(field) => (
            format!("whether writes kept to `{field}`, which no check knows; a `cas` is compared"),
            !findings.phantom,
        ),
        Condition::Licence(field) if findings.any => (
            format!(
                "whether `{field}` allows the answers, which would otherwise be wrong: no check knows it"
            ),
            true,
        ),
        Condition::Answers(field) => {
            (format!("what reads found; if `{field}` holds it, call that field `result`"), true)
        }
        Condition::Expiry(_) | Condition::Licence(_) => return None,
    };
    Some(Doubt { what, explains })
}

/// Returns whether a wrong answer is that there was nothing, or that a lock was free.
fn found_nothing(history: &History, culprits: &[OpId]) -> bool {
    let mut answers = culprits.iter().filter_map(|id| history.operation(*id).answer());
    history.spec() == Spec::Mutex || answers.any(Json::is_null)
}
