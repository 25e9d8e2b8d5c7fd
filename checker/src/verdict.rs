//! The results of checks and their evidence.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use serde::Serialize;

pub use crate::anomaly_kind::AnomalyKind;
use crate::budget::{Budget, Stop};
use crate::history::lint::Problem;
use crate::history::{Fault, OpId, Operation};
use crate::isolation::levels::Levels;
use crate::symptom::Symptom;

/// The result of a check, or of all checks of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(tag = "verdict", content = "because", rename_all = "snake_case")]
pub enum Verdict {
    /// No check found a violation.
    #[default]
    Valid,
    /// Undecided. This is never a weaker form of valid.
    Unknown(Vec<Why>),
    /// A guarantee was violated.
    Anomaly(Vec<Anomaly>),
}

impl Verdict {
    /// Returns the worse of two verdicts: anomaly before unknown before valid. Reasons and anomalies are combined.
    #[must_use]
    pub fn merge(self, other: Verdict) -> Verdict {
        match (self, other) {
            (Verdict::Anomaly(mut left), Verdict::Anomaly(right)) => {
                left.extend(right);
                Verdict::Anomaly(left)
            }
            (worse @ Verdict::Anomaly(_), Verdict::Unknown(_) | Verdict::Valid)
            | (Verdict::Unknown(_) | Verdict::Valid, worse @ Verdict::Anomaly(_)) => worse,
            (Verdict::Unknown(mut left), Verdict::Unknown(right)) => {
                left.extend(right);
                Verdict::Unknown(left)
            }
            (unsure @ Verdict::Unknown(_), Verdict::Valid)
            | (Verdict::Valid, unsure @ Verdict::Unknown(_)) => unsure,
            (Verdict::Valid, Verdict::Valid) => Verdict::Valid,
        }
    }

    /// Returns an anomaly verdict, or valid if there are no anomalies.
    pub fn of(anomalies: Vec<Anomaly>) -> Verdict {
        if anomalies.is_empty() { Verdict::Valid } else { Verdict::Anomaly(anomalies) }
    }

    /// Returns an unknown verdict with one reason.
    pub fn unknown(why: Why) -> Verdict {
        Verdict::Unknown(vec![why])
    }

    /// Returns `valid`, `unknown` or `anomaly`.
    pub fn name(&self) -> &'static str {
        match self {
            Verdict::Valid => "valid",
            Verdict::Unknown(_) => "unknown",
            Verdict::Anomaly(_) => "anomaly",
        }
    }

    /// Returns whether it is [`Verdict::Valid`].
    pub fn is_valid(&self) -> bool {
        matches!(self, Verdict::Valid)
    }

    /// Changes every text that is shown to people.
    pub(crate) fn each_text(&mut self, change: impl Fn(&mut String)) {
        match self {
            Verdict::Valid => {}
            Verdict::Unknown(whys) => {
                for why in whys {
                    if let Why::NotObserved { what } | Why::EngineCannot { what } = why {
                        change(what);
                    }
                }
            }
            Verdict::Anomaly(anomalies) => {
                for Anomaly { sentence, witness, .. } in anomalies {
                    let texts = witness.because.iter_mut().chain(&mut witness.states);
                    texts.chain([sentence]).for_each(&change);
                }
            }
        }
    }

    pub(crate) fn anomalies_mut(&mut self) -> Option<&mut Vec<Anomaly>> {
        match self {
            Verdict::Anomaly(anomalies) => Some(anomalies),
            Verdict::Valid | Verdict::Unknown(_) => None,
        }
    }

    /// Returns the anomalies, if there are any.
    pub fn anomalies(&self) -> &[Anomaly] {
        match self {
            Verdict::Anomaly(anomalies) => anomalies,
            Verdict::Valid | Verdict::Unknown(_) => &[],
        }
    }
}

/// Why a check could not decide.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "why", rename_all = "snake_case")]
pub enum Why {
    /// The history violates an assumption of the check.
    Assumption(Problem),
    /// Time ran out.
    TimeLimit {
        /// The limit, in ms.
        limit_ms: u64,
        /// The progress until then.
        reached: Progress,
    },
    /// The search needed more states than allowed.
    StateLimit {
        /// The limit.
        limit: u64,
        /// The progress until then.
        reached: Progress,
    },
    /// The check needed more memory than allowed.
    MemoryLimit {
        /// The limit, in bytes beyond the memory at the start.
        limit_bytes: u64,
        /// The progress until then.
        reached: Progress,
    },
    /// The caller cancelled the check.
    Cancelled {
        /// The progress until then.
        reached: Progress,
    },
    /// There are too many ways in which operations with unknown outcome may have taken effect.
    Ambiguous {
        /// The progress until then.
        reached: Progress,
    },
    /// Information that the check needs was not observed.
    NotObserved {
        /// The missing information.
        what: String,
    },
    /// The selected engine cannot judge this workload.
    EngineCannot {
        /// The reason.
        what: String,
    },
}

impl Budget {
    /// Converts a stop to the reason for an unknown verdict.
    pub fn why(&self, stop: Stop, reached: Progress) -> Why {
        match stop {
            Stop::Time => Why::TimeLimit {
                limit_ms: u64::try_from(self.limit.as_millis()).unwrap_or(u64::MAX),
                reached,
            },
            Stop::Memory => Why::MemoryLimit { limit_bytes: self.memory_more, reached },
            Stop::States => Why::StateLimit { limit: self.states_max() as u64, reached },
            Stop::Cancelled => Why::Cancelled { reached },
            Stop::Ambiguous => Why::Ambiguous { reached },
        }
    }
}

/// How far a check got.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Progress {
    /// The part, if the check has parts: a key.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub part: String,
    /// Number of operations decided.
    pub done: u64,
    /// Total number of operations.
    pub of: u64,
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "after {} of {} operations", self.done, self.of)?;
        if self.part.is_empty() { Ok(()) } else { write!(f, " of {}", self.part) }
    }
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Why::Assumption(problem) => problem.fmt(f),
            Why::TimeLimit { limit_ms, reached } => {
                write!(f, "the time limit of {limit_ms} ms was reached {reached}")
            }
            Why::StateLimit { limit, reached } => {
                write!(f, "the limit of {limit} states was reached {reached}")
            }
            Why::MemoryLimit { limit_bytes, reached } => {
                let most = limit_bytes >> 20;
                write!(
                    f,
                    "the limit of {most} MiB of memory was reached {reached}; a higher one may decide it"
                )
            }
            Why::Cancelled { reached } => write!(f, "cancelled {reached}"),
            Why::Ambiguous { reached } => {
                write!(f, "too many ways to explain the operations of unknown outcome, {reached}")
            }
            Why::NotObserved { what } => write!(f, "not observed: {what}"),
            Why::EngineCannot { what } => f.write_str(what),
        }
    }
}

/// A violated guarantee.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Anomaly {
    /// The kind of violation.
    pub kind: AnomalyKind,
    /// One sentence: the guarantee, the observation that violates it, the process, the time and the active faults.
    pub sentence: String,
    /// The evidence.
    pub witness: Witness,
}

/// The evidence of an anomaly, with as few operations as possible.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Witness {
    /// The operations, in order of invocation.
    pub operations: Vec<Operation>,
    /// The operations that contradict the others.
    pub culprits: Vec<OpId>,
    /// The argument, one step per line.
    pub because: Vec<String>,
    /// A longest legal order of operations.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub legal_prefix: Vec<OpId>,
    /// The possible states at the point where the order cannot continue.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub states: Vec<String>,
    /// The faults that were active meanwhile.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Fault>,
    /// For a plain register, what all answers of the key show.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub symptom: Option<Symptom>,
    /// For a user's model, the rules that the history breaks.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub rules: BTreeSet<String>,
}

/// The count of acknowledged writes that no node has any more.
pub const LOST: &str = "lost";
/// The count of acknowledged writes that the final reads lack, but that a later read might have shown.
pub const PERHAPS_LATE: &str = "lost or not yet visible";

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct CheckResult {
    /// The check's name: `linearizable`, `convergence`, ...
    pub check: &'static str,
    /// The verdict.
    #[serde(flatten)]
    pub verdict: Verdict,
    /// The method or engine that decided.
    pub decided_by: &'static str,
    /// The duration.
    #[serde(rename = "elapsed_us", serialize_with = "as_micros")]
    pub elapsed: Duration,
    /// The number of items examined, by kind.
    pub counts: BTreeMap<&'static str, u64>,
    /// By node, the number of acknowledged writes that it lacks at the end, but that another node has or may have.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub lacking: BTreeMap<String, u64>,
    /// The violated and the possible consistency levels, if the check determines them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub levels: Option<Levels>,
}

impl CheckResult {
    /// Whether a final read lacks an acknowledged write.
    pub(crate) fn lacks_writes(&self) -> bool {
        !self.lacking.is_empty() || [LOST, PERHAPS_LATE].iter().any(|name| self.counts.get(name) > Some(&0))
    }
}

/// The results of all checks of a history.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct CheckReport {
    /// The worst of all verdicts.
    #[serde(flatten)]
    pub verdict: Verdict,
    /// Problems of the history itself.
    pub problems: Vec<Problem>,
    /// The result of each check.
    pub results: Vec<CheckResult>,
    /// The total duration.
    #[serde(rename = "elapsed_us", serialize_with = "as_micros")]
    pub elapsed: Duration,
}

pub(crate) fn as_micros<S: serde::Serializer>(elapsed: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u64(u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX))
}
