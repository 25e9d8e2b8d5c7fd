//! Checks the histories of a benchmark.

use crate::{
    cli::Failure,
    load::Checked,
    report::{Conclusion, WorkloadResult},
    runner,
};
use checker::History;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

/// Time limit for the check of one history.
const CHECK_LIMIT: Duration = Duration::from_secs(120);

/// The result of checking one or more histories.
#[derive(Default)]
pub(super) struct Finding {
    verdict: Conclusion,
    operations: u64,
    reasons: Vec<String>,
}

impl Finding {
    /// Checks a history, and draws its witnesses next to it.
    pub(super) fn of(path: &Path) -> Result<Finding, Failure> {
        let history =
            History::load(path).map_err(|error| Failure::Unknown(format!("{}: {error}", path.display())))?;
        let options = checker::Options { time_limit: CHECK_LIMIT, ..checker::Options::default() };
        let mut result = WorkloadResult { name: String::new(), ..WorkloadResult::default() };
        runner::judge(&history, &options, &mut result, path.parent());
        let mut reasons = Vec::new();
        for check in &result.checks {
            let anomalies = check.anomalies.iter().map(|anomaly| &anomaly.sentence);
            reasons.extend(anomalies.chain(&check.reasons).map(|text| format!("{}: {text}", check.name)));
        }
        Ok(Finding { verdict: result.verdict, operations: history.operations().len() as u64, reasons })
    }

    /// Checks the history of each named worker by itself, since each has its own clock. A missing one gives `unknown`.
    pub(super) fn of_workers(histories: Vec<(String, Result<PathBuf, Failure>)>) -> Finding {
        let mut all = Finding::default();
        for (name, history) in histories {
            let named = |one: Finding| Finding {
                reasons: one.reasons.iter().map(|reason| format!("{name}: {reason}")).collect(),
                ..one
            };
            let one = history.and_then(|path| Finding::of(&path)).map(named);
            let one =
                one.unwrap_or_else(|failure| Finding::unknown(format!("keys are unchecked: {failure}")));
            all.verdict = all.verdict.max(one.verdict);
            all.operations += one.operations;
            all.reasons.extend(one.reasons);
        }
        all
    }

    pub(super) fn unknown(reason: String) -> Finding {
        Finding { verdict: Conclusion::Unknown, operations: 0, reasons: vec![reason] }
    }

    pub(super) fn checked(self, keys: u64) -> Checked {
        let Finding { verdict, operations, reasons } = self;
        Checked { verdict: verdict.to_string(), status: verdict.exit_code(), keys, operations, reasons }
    }
}
