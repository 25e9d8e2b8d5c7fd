//! Finds the runs of a series at which a figure has changed.
//!
//! Each run starts as a level of its own. The two neighbouring levels that differ least are merged, until all differences are both
//! relevant and unlikely by chance. A single run that stands out from both its neighbours is no level.

use super::compare::Rules;
use super::correlation::{correlation_time, mean, variance};
use super::metric::Metric;
use super::sample::Run;
use super::student;
use std::fmt;

/// The noise between runs is assumed to be at least this share, and that assumption weighs as much as so many degrees of freedom.
/// Without it, two runs that agree by chance would make any third one a change.
const NOISE_ASSUMED: f64 = 0.025;
const ASSUMED_DEGREES: usize = 4;
/// The median distance between two normal variables, in standard deviations.
const MEDIAN_DISTANCE: f64 = 0.954;
/// Added to a share of errors, so that it has a logarithm, and a few errors more are no large factor.
const ERRORS_OFFSET: f64 = 0.01;

/// A figure that is followed over time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Figure {
    Of(Metric),
    /// The share of failed operations.
    Errors,
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Figure::Of(metric) => metric.fmt(f),
            Figure::Errors => f.write_str("errors"),
        }
    }
}

impl Figure {
    pub const ALL: [Figure; 4] =
        [Figure::Of(Metric::Throughput), Figure::Of(Metric::P50), Figure::Of(Metric::P99), Figure::Errors];

    /// Its value over these runs, which is the mean of theirs.
    pub fn value(self, runs: &[Run]) -> f64 {
        let of = |run: &Run| match self {
            Figure::Of(metric) => run.value(metric),
            Figure::Errors => run.total().failed as f64 / run.total().count().max(1.0),
        };
        runs.iter().map(of).sum::<f64>() / runs.len() as f64
    }

    fn log(self, value: f64) -> f64 {
        match self {
            // A run without a success has the value 0.
            Figure::Of(_) => value.max(1e-6).ln(),
            Figure::Errors => (value + ERRORS_OFFSET).ln(),
        }
    }

    /// The standard error of the logarithm, as far as one run shows it.
    fn error(self, run: &Run) -> f64 {
        match self {
            Figure::Of(metric) => {
                let logs: Vec<f64> =
                    run.series(metric).into_iter().filter(|value| *value > 0.0).map(f64::ln).collect();
                if logs.is_empty() {
                    0.0
                } else {
                    (variance(&logs) * correlation_time(&logs) / logs.len() as f64).sqrt()
                }
            }
            Figure::Errors => {
                let failed = run.total().failed.max(1) as f64;
                failed.sqrt() / (failed + ERRORS_OFFSET * run.total().count())
            }
        }
    }
}

/// A step from one level of a figure to the next.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    pub figure: Figure,
    /// Index of the first point of the new level.
    pub at: usize,
    /// The means of the two levels.
    pub before: f64,
    pub after: f64,
}

impl Change {
    pub fn is_worse(&self) -> bool {
        (self.after < self.before) == matches!(self.figure, Figure::Of(metric) if metric.more_is_better())
    }
}

/// The changes in a series, in their order. Each point has one run or several.
pub fn changes(points: &[&[Run]], rules: &Rules) -> Vec<Change> {
    let mut all: Vec<Change> =
        Figure::ALL.into_iter().flat_map(|figure| changes_of(figure, points, rules)).collect();
    all.sort_by_key(|change| change.at);
    all
}

fn changes_of(figure: Figure, points: &[&[Run]], rules: &Rules) -> Vec<Change> {
    if points.len() < 2 {
        return Vec::new();
    }
    let mut values: Vec<f64> = points.iter().map(|runs| figure.value(runs)).collect();
    let logs: Vec<f64> = values.iter().map(|value| figure.log(*value)).collect();
    // The few real steps hardly move the median of all steps. It is worth half as many degrees of freedom as their mean square.
    let between = median(logs.array_windows().map(|[one, next]| (next - one).abs())) / MEDIAN_DISTANCE;
    let assumed = median(points.iter().copied().flatten().map(|run| figure.error(run))).max(NOISE_ASSUMED);
    let observed_degrees = points.len() / 2;
    let degrees = ASSUMED_DEGREES + observed_degrees;
    let squares = ASSUMED_DEGREES as f64 * assumed.max(between / 2.0).powi(2)
        + observed_degrees as f64 * between.powi(2);
    let chances = 2 * Figure::ALL.len() * (points.len() - 1);
    let least = student::quantile(rules.alpha / chances as f64, degrees) * (squares / degrees as f64).sqrt();

    // The noise above includes the outliers. Each gets the value of its nearer neighbour.
    for at in 1..values.len() - 1 {
        values[at] = median(values[at - 1..=at + 1].iter().copied());
    }
    let logs: Vec<f64> = values.iter().map(|value| figure.log(*value)).collect();

    // The starts of the levels, and the end of the last one.
    let mut borders: Vec<usize> = (0..=points.len()).collect();
    loop {
        // A step is a change from a strength of 1 on.
        let strengths = borders.windows(3).map(|three| {
            let [before, after] = [&logs[three[0]..three[1]], &logs[three[1]..three[2]]];
            let needed = least * (1.0 / before.len() as f64 + 1.0 / after.len() as f64).sqrt();
            (mean(after) - mean(before)).abs() / needed.max(rules.sizes.usual().ln_1p())
        });
        match strengths.enumerate().min_by(|(_, one), (_, other)| one.total_cmp(other)) {
            Some((at, strength)) if strength < 1.0 => borders.remove(at + 1),
            Some(_) | None => break,
        };
    }
    let change = |three: &[usize]| Change {
        figure,
        at: three[1],
        before: mean(&values[three[0]..three[1]]),
        after: mean(&values[three[1]..three[2]]),
    };
    borders.windows(3).map(change).collect()
}

/// The lower one of two middle values; 0 if there are none.
fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut sorted: Vec<f64> = values.collect();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len().saturating_sub(1) / 2).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    /// The indexes at which the median changes, in runs that vary by the share `noise` around these times.
    fn found(seed: u64, levels_ms: &[f64], noise: f64) -> Vec<usize> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let run = |ms: &f64| {
            let normal = (0..12).map(|_| rng.random::<f64>()).sum::<f64>() - 6.0;
            Run::new([(100.0, vec![((ms * 1e6 * (noise * normal).exp()) as u64, 100)])])
        };
        let runs: Vec<Run> = levels_ms.iter().map(run).collect();
        let points: Vec<&[Run]> = runs.chunks(1).collect();
        let all = changes(&points, &Rules::default());
        all.iter().filter(|change| change.figure == Figure::Of(Metric::P50)).map(|change| change.at).collect()
    }

    #[test]
    fn change_is_named_at_its_run() {
        for (levels, at) in [
            (vec![1.0, 1.0, 2.0], vec![2]),
            ([[1.0; 6], [1.2; 6]].concat(), vec![6]),
            ([[1.0; 4], [1.5; 4], [1.0; 4]].concat(), vec![4, 8]),
            ([[1.0, 1.0, 2.0, 1.0, 1.0, 1.0], [1.4; 6]].concat(), vec![6]),
        ] {
            let right = (0..200).filter(|seed| found(*seed, &levels, 0.03) == at).count();
            assert!(right >= 180, "{levels:?}: {right} of 200");
        }
    }

    #[test]
    fn outlier_is_no_change() {
        for seed in 0..200 {
            assert_eq!(found(seed, &[1.0, 1.0, 2.0, 1.0, 1.0], 0.01), [0; 0], "seed {seed}");
        }
    }

    #[test]
    fn noise_is_no_change() {
        for (count, noise) in [(3, 0.03), (5, 0.05), (12, 0.1), (40, 0.3)] {
            let alarms = (0..200).filter(|seed| !found(*seed, &vec![1.0; count], noise).is_empty()).count();
            assert!(alarms <= 10, "{count} runs with {noise}: {alarms} of 200");
        }
    }
}
