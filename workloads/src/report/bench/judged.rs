//! The figures of a benchmark together with its verdict.

use crate::load::BenchResults;
use crate::report::results::{Check, Conclusion, FaultResult};
use serde::Serialize;

pub(crate) const OBJECTIVE: &str = "objective";

/// The content of a benchmark's `results.json`. Apart from the figures, the fields are as in the results of a run.
#[derive(Debug, Serialize)]
pub(crate) struct JudgedBench {
    pub verdict: Conclusion,
    /// The main reason for the verdict.
    pub sentence: String,
    pub reasons: Vec<String>,
    pub checks: Vec<Check>,
    pub proofs: Vec<FaultResult>,
    pub notes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    #[serde(flatten)]
    pub figures: BenchResults,
}

impl JudgedBench {
    /// The outcome of `--require` in a few words, and the parts of it that were missed.
    pub(super) fn objective(&self) -> Option<(String, Vec<&String>)> {
        let check = self.checks.iter().find(|check| check.name == OBJECTIVE)?;
        let outcome = match check.verdict {
            Conclusion::Valid => "met",
            Conclusion::Unknown => "undecided",
            Conclusion::Anomaly => "missed",
        };
        let misses = check.anomalies.iter().map(|anomaly| &anomaly.sentence).chain(&check.reasons);
        Some((format!("{} is {outcome}", check.decided_by), misses.collect()))
    }
}
