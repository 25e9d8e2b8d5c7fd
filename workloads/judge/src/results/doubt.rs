//! Reasons why a run proves less than it should.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A reason that makes the verdict of a run at best `unknown`, even if all checks passed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Doubt {
    /// Kind of the doubt.
    pub kind: DoubtKind,
    /// Explanation in one sentence.
    pub sentence: String,
}

impl Doubt {
    /// Creates a doubt.
    pub fn new(kind: DoubtKind, sentence: impl Into<String>) -> Doubt {
        Doubt { kind, sentence: sentence.into() }
    }
}

/// The kinds of doubt. None of them is evidence against the store. They are reported apart from anomalies and from
/// checks that could not decide.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::Display,
    strum::IntoStaticStr,
    strum::EnumIter,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum DoubtKind {
    /// The store was unavailable: the cluster did not start, or no member answered.
    NoStore,
    /// A planned fault did not take effect, or there is no evidence that it did.
    FaultWithoutEffect,
    /// The hosts cannot inject a fault that the user has promised.
    FaultUnavailable,
    /// A fault could not be undone, or there is no evidence that it was.
    NotHealed,
    /// After healing, the members did not agree in time.
    NotSettled,
    /// Too few writes succeeded to reveal an error.
    HardlyAnyWrite,
    /// The store served too small a share of the load.
    HardlyServed,
    /// Responses violated the API's contract, so their meaning is unknown.
    MalformedAnswers,
    /// The run was interrupted.
    Interrupted,
    /// The load was stopped before it could fill a running store.
    StoreFull,
    /// The harness itself failed.
    HarnessError,
}

impl DoubtKind {
    /// The name used in `results.json` and `junit.xml`.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use strum::IntoEnumIterator;

    #[test]
    fn a_kind_has_one_name_everywhere() {
        for kind in DoubtKind::iter() {
            assert_eq!(serde_json::to_value(kind).unwrap(), kind.name());
        }
    }
}
