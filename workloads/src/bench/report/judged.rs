//! The figures of a benchmark together with its verdict.

use judge::{Check, Conclusion, FaultResult};
use load::{BenchResults, Judged, Outcome};
use report::inert_line;
use serde::Serialize;

/// The content of a benchmark's `results.json`. Apart from the figures, the fields are as in the results of a run.
#[derive(Debug, Default, Serialize)]
pub(crate) struct JudgedBench {
    pub verdict: Conclusion,
    /// The main reason for the verdict.
    pub sentence: String,
    pub reasons: Vec<String>,
    pub checks: Vec<Check>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub objectives: Vec<Judged>,
    pub proofs: Vec<FaultResult>,
    pub notes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// The entry of `invalid` that is about the generator's lag.
    #[serde(skip)]
    pub lag: Option<String>,
    /// The entries of `invalid` that are about the generator, the adapters or the route to the store.
    #[serde(skip)]
    pub route_flaws: Vec<String>,
    /// The entry of `notes` that is about the failovers.
    #[serde(skip)]
    pub failovers: Option<String>,
    /// The estimated bytes that the user's own requests have written to a running store.
    #[serde(skip)]
    pub written_bytes: u64,
    /// The processes behind the endpoints of a running store.
    #[serde(skip)]
    pub listeners: Vec<u32>,
    #[serde(flatten)]
    pub figures: BenchResults,
}

impl JudgedBench {
    /// A line for each objective. One that the user has not written has a line only if it is not met.
    pub(super) fn objective_lines(&self) -> impl Iterator<Item = String> {
        let shown = self.objectives.iter().filter(|one| !one.is_implied || one.outcome != Outcome::Met);
        shown.map(|Judged { objective, outcome, sentence, .. }| {
            let outcome = match outcome {
                Outcome::Met => "met",
                Outcome::Undecided => "undecided",
                Outcome::Missed => "missed",
            };
            inert_line(&format!("{objective} is {outcome}: {sentence}"))
        })
    }
}
