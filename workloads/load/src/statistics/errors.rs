//! Compares the share of errors of each kind of operation. A store that refuses an operation answers it fast, so
//! throughput and latency may hide that.

use super::compare::{Rules, Verdict};
use super::correlation::correlation_time;
use super::sample::{Outcomes, Run};
use super::student;
use serde::Serialize;
use std::collections::BTreeSet;

/// Smallest relevant change of a share of errors. A relative change means little if there were hardly any errors.
const CHANGE_MIN: f64 = 0.001;

/// The comparison of the errors of one kind of operation.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ErrorComparison {
    /// Name of the operation.
    pub operation: String,
    /// Share of these operations that failed in the first system, from 0 to 1.
    pub before: f64,
    /// The same for the second system.
    pub after: f64,
    /// Confidence interval of `after - before`. All kinds of operations together have the confidence 1 - alpha.
    pub interval: (f64, f64),
    /// The result.
    pub verdict: Verdict,
}

impl ErrorComparison {
    /// Whether the share has risen by a relevant amount, even if that may be chance.
    pub fn has_risen(&self) -> bool {
        self.after - self.before > CHANGE_MIN
    }
}

/// Compares the errors of each kind of operation that both systems received.
pub fn compare_errors(before: &[Run], after: &[Run], rules: &Rules) -> Vec<ErrorComparison> {
    let operations: BTreeSet<&String> = before.iter().flat_map(|run| run.outcomes.keys()).collect();
    let p = rules.alpha / (2 * operations.len().max(1)) as f64;
    let compare = |operation: &String| {
        let one = Share::of(before, operation)?;
        let other = Share::of(after, operation)?;
        let pooled = one.total.plus(other.total).error_share();
        let deviation = (one.variance(pooled) + other.variance(pooled)).sqrt();
        let margin =
            student::quantile(p, (one.parts + other.parts - 2.0).round().max(1.0) as usize) * deviation;
        let (before, after) = (one.total.error_share(), other.total.error_share());
        let interval = ((after - before - margin).max(-1.0), (after - before + margin).min(1.0));
        let verdict = Verdict::of(interval.0, interval.1, (rules.sizes.usual() * before).max(CHANGE_MIN));
        Some(ErrorComparison { operation: operation.clone(), before, after, interval, verdict })
    };
    operations.into_iter().filter_map(compare).collect()
}

/// One system's share of errors. Errors come in bursts, so its variance is estimated from parts that are independent:
/// whole runs, or the intervals of a single run with their correlation.
struct Share {
    total: Outcomes,
    /// Effective number of independent parts.
    parts: f64,
    /// Variance of the share, as the differences between the parts show it.
    spread: f64,
}

impl Share {
    /// Returns `None` if the runs have no such operation.
    fn of(runs: &[Run], operation: &str) -> Option<Share> {
        let sum = |parts: &[Outcomes]| parts.iter().copied().fold(Outcomes::default(), Outcomes::plus);
        let runs: Vec<&Vec<Outcomes>> = runs.iter().filter_map(|run| run.outcomes.get(operation)).collect();
        let totals: Vec<Outcomes> = runs.iter().map(|intervals| sum(intervals)).collect();
        let total = Some(sum(&totals)).filter(|total| total.count() > 0.0)?;
        let parts = if runs.len() == 1 { runs[0] } else { &totals };
        let residuals: Vec<f64> =
            parts.iter().map(|part| part.failed as f64 - total.error_share() * part.count()).collect();
        let correlation = if runs.len() == 1 { correlation_time(&residuals) } else { 1.0 };
        let count = parts.len() as f64;
        // The variance of a ratio estimator: Cochran, "Sampling Techniques", 3.12.
        let squares: f64 = residuals.iter().map(|residual| residual.powi(2)).sum();
        let spread = correlation * squares / total.count().powi(2) * count / (count - 1.0).max(1.0);
        Some(Share { total, parts: count / correlation, spread })
    }

    /// Parts may agree by chance, so the variance is at least that of independent errors with the probability `pooled`.
    fn variance(&self, pooled: f64) -> f64 {
        self.spread.max(pooled * (1.0 - pooled) / self.total.count())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A run of intervals with 1,000 gets that succeed and 1,000 puts, of which the given numbers fail.
    fn run(failed: &[u64]) -> Run {
        let outcomes = |failed: u64| Outcomes { ok: 1000 - failed, failed };
        let puts = failed.iter().copied().map(outcomes).collect();
        let outcomes = [("get".to_owned(), vec![outcomes(0); failed.len()]), ("put".to_owned(), puts)].into();
        Run { outcomes, ..Run::default() }
    }

    #[test]
    fn errors_are_judged_for_each_operation() {
        let runs = |failed: &[u64]| failed.iter().map(|failed| run(&[*failed; 10])).collect::<Vec<_>>();
        let burst = [[0; 9].as_slice(), &[500]].concat();
        for (before, after, verdict) in [
            (runs(&[0]), runs(&[0]), Verdict::Same),
            (runs(&[0]), runs(&[1000]), Verdict::Worse),
            (runs(&[0, 0, 0]), runs(&[20, 22, 19]), Verdict::Worse),
            (runs(&[100, 98, 103]), runs(&[10, 11, 9]), Verdict::Better),
            (runs(&[0, 0, 0]), runs(&[0, 0, 900]), Verdict::Undecided),
            (runs(&[0]), vec![run(&burst)], Verdict::Undecided),
            (runs(&[0, 0, 0]), vec![run(&[1]), run(&[0; 10]), run(&[0; 10])], Verdict::Same),
        ] {
            let compared = compare_errors(&before, &after, &Rules::default());
            let verdicts: Vec<_> = compared.iter().map(|one| (one.operation.as_str(), one.verdict)).collect();
            assert_eq!(verdicts, [("get", Verdict::Same), ("put", verdict)], "{compared:?}");
        }
    }
}
