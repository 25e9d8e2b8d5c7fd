//! Fields that make calls depend on something that no check knows, such as a time to live.

use super::super::{History, Json, OpId};
use super::arguments;
use super::guards::{effect, noun};
use super::hints::{Condition, Hints};
use crate::workloads::Spec;

pub(crate) struct Findings {
    pub(crate) any: bool,
    /// Whether a read found a value that was never written.
    pub(crate) phantom: bool,
    pub(crate) culprits: Vec<OpId>,
}

/// A fact that the history lacks.
pub(crate) struct Doubt {
    /// Completes the sentence "nothing shows ...".
    pub(crate) what: String,
    /// Whether it may explain the anomalies.
    pub(crate) explains: bool,
}

/// Returns the doubts that the fields of a history cast on the findings.
pub(crate) fn doubts(history: &History, findings: &Findings) -> Vec<Doubt> {
    const DOUBTS_MAX: usize = 8;
    let mut conditions = Hints::of(history).conditions.clone();
    conditions
        .extend(history.origin().unknown_fields.iter().filter_map(|name| Condition::of(effect(name), name)));
    conditions.extend(arguments::unread(history));
    conditions.dedup();
    conditions.iter().filter_map(|condition| doubt(history, condition, findings)).take(DOUBTS_MAX).collect()
}

fn takes_versions(history: &History) -> bool {
    matches!(history.spec(), Spec::Register | Spec::Strings | Spec::Log | Spec::Append)
        && history.origin().is_foreign()
}

fn remedy(history: &History, field: &str) -> String {
    let version = match noun(field).filter(|_| takes_versions(history)) {
        Some(noun) => format!("--map version={field} if it is the {noun} that a write expects, or "),
        None => String::new(),
    };
    format!(
        "no check knows `{field}`. Judge it with --model, or pass {version}--map ignore={field} if it decides nothing"
    )
}

fn doubt(history: &History, condition: &Condition, findings: &Findings) -> Option<Doubt> {
    let (what, explains) = match condition {
        // Only what is not there can have expired.
        Condition::Expiry(field) => (
            format!("which values had expired: {}", remedy(history, field)),
            history.spec().is_conditional() || found_nothing(history, &findings.culprits),
        ),
        // No condition explains a value that was never written.
        Condition::Guard(field) | Condition::InValue(field) => (
            format!("whether calls kept to their conditions: {}", remedy(history, field)),
            !findings.phantom || matches!(condition, Condition::InValue(_)),
        ),
        Condition::Argument(f) => (
            format!(
                "what the last argument of `{f}` means; name the arguments with --map, or judge them with --model"
            ),
            true,
        ),
        Condition::Unused { setting, field, f } => {
            let calls = f.as_ref().map_or("these calls".to_owned(), |f| format!("`{f}`"));
            let version = if *setting == "expected" && takes_versions(history) {
                format!("--map version={field} if it is a version or position, or ")
            } else {
                String::new()
            };
            let what = format!(
                "whether calls kept to `{field}`: the spec {} has no use for --map {setting}={field} in {calls}. Judge it with \
                 --model, or replace the setting by {version}--map ignore={field} if it decides nothing",
                history.header().scenario
            );
            (what, !findings.phantom)
        }
        Condition::Licence(field) if findings.any => (
            format!(
                "whether `{field}` allows the answers, which would otherwise be wrong: {}",
                remedy(history, field)
            ),
            true,
        ),
        Condition::Answers(field) => {
            (format!("what reads found; if `{field}` holds it, pass --map result={field}"), true)
        }
        Condition::Licence(_) => return None,
    };
    Some(Doubt { what, explains })
}

/// Returns whether a wrong answer is that there was nothing, or that a lock was free.
fn found_nothing(history: &History, culprits: &[OpId]) -> bool {
    let mut answers = culprits.iter().filter_map(|id| history.operation(*id).answer());
    matches!(history.spec(), Spec::Mutex | Spec::TryLock) || answers.any(Json::is_null)
}
