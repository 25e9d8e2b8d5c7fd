//! Compares runs of two systems, metric by metric.

use super::bootstrap::draw;
use super::correlation::correlation_time;
use super::sample::{Metric, Run};
use super::student;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use std::fmt;

const DRAWS: usize = 1000;
/// With so many degrees of freedom, Student's distribution is the normal one.
const NORMAL_DEGREES: usize = 1000;

/// Criteria for a difference.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Rules {
    /// Probability of a false alarm over all metrics together.
    pub alpha: f64,
    /// Smallest relevant change, as a share such as 0.05.
    pub effect_min: f64,
    /// Seed of the random samples.
    pub seed: u64,
}

impl Default for Rules {
    fn default() -> Rules {
        Rules { alpha: 0.01, effect_min: 0.05, seed: 1 }
    }
}

/// Result of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// The second system is better by more than the smallest relevant change.
    Better,
    /// The second system is worse by more than the smallest relevant change.
    Worse,
    /// Any difference is below the smallest relevant change.
    Same,
    /// More or longer runs are needed.
    Undecided,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verdict::Better => "better",
            Verdict::Worse => "worse",
            Verdict::Same => "same",
            Verdict::Undecided => "undecided",
        })
    }
}

/// The comparison of one metric.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Comparison {
    pub metric: Metric,
    /// Value of the first system.
    pub before: f64,
    /// Value of the second system.
    pub after: f64,
    /// Value of the second system divided by that of the first.
    pub ratio: f64,
    /// Confidence interval of the ratio. The true ratio lies beyond either end with a probability of at most alpha.
    pub interval: (f64, f64),
    /// Probability of such a difference by chance, corrected for the number of metrics.
    pub p: f64,
    /// Effective number of independent intervals or rounds of the first and the second system.
    pub effective: (f64, f64),
    /// The result.
    pub verdict: Verdict,
}

impl Comparison {
    /// Whether the confidence interval excludes a relevant change for the worse.
    pub fn rules_out_regression(&self, rules: Rules) -> bool {
        let (low, high) = self.interval;
        let most = 1.0 + rules.effect_min;
        if self.metric.more_is_better() { low >= 1.0 / most } else { high <= most }
    }
}

/// Compares runs of two systems, metric by metric. Returns nothing if either has no data.
pub fn compare(before: &[Run], after: &[Run], rules: Rules) -> Vec<Comparison> {
    let usable = |runs: &[Run]| runs.iter().any(|run| !run.seconds.is_empty());
    if !usable(before) || !usable(after) {
        return Vec::new();
    }
    // Each side has its own random stream.
    let draws = |runs: &[Run], side: u64| {
        let mut rng = ChaCha8Rng::seed_from_u64(rules.seed);
        rng.set_stream(side);
        draw(runs, block(runs), DRAWS, &mut rng)
    };
    let (a, b) = (draws(before, 1), draws(after, 2));
    let compare_metric = |metric: Metric| {
        let of =
            |draws: &[[f64; Metric::ALL.len()]]| draws.iter().map(|draw| draw[metric as usize]).collect();
        let (a, b): (Vec<f64>, Vec<f64>) = (of(&a), of(&b));
        compare_metric((before, &a), (after, &b), metric, rules)
    };
    conclude(Metric::ALL.into_iter().map(compare_metric).collect(), rules)
}

/// Corrects the p-values for the number of metrics, and gives each metric its verdict.
pub(super) fn conclude(mut compared: Vec<Comparison>, rules: Rules) -> Vec<Comparison> {
    correct(&mut compared);
    for comparison in &mut compared {
        comparison.verdict = verdict(comparison, rules);
    }
    compared
}

/// Length of the bootstrap blocks, in intervals: at least the correlation time, and at least the usual length for this
/// number of intervals.
fn block(runs: &[Run]) -> usize {
    let times = Metric::ALL
        .into_iter()
        .flat_map(|metric| runs.iter().map(move |run| correlation_time(&run.series(metric))));
    let longest = times.fold(1.0, f64::max);
    longest.max((intervals(runs) as f64 / runs.len() as f64).cbrt()).ceil() as usize
}

/// Compares one metric, given the runs and the bootstrap samples of each side.
fn compare_metric(
    (before, a): (&[Run], &[f64]),
    (after, b): (&[Run], &[f64]),
    metric: Metric,
    rules: Rules,
) -> Comparison {
    let first = value_over_all_runs(before, metric);
    let second = value_over_all_runs(after, metric);
    let ratio = second / first;
    let scale = correction([before, after], metric, rules.alpha);
    let logs = a.iter().zip(b).map(|(a, b)| ratio.ln() + ((b / a).ln() - ratio.ln()) * scale);
    let mut logs: Vec<f64> = logs.filter(|log| log.is_finite()).collect();
    logs.sort_by(f64::total_cmp);
    let mut comparison = Comparison {
        metric,
        before: first,
        after: second,
        ratio,
        interval: (0.0, f64::INFINITY),
        p: 1.0,
        effective: (effective(before, metric), effective(after, metric)),
        verdict: Verdict::Undecided,
    };
    if logs.len() == DRAWS {
        let at = |q: f64| logs[((q * DRAWS as f64) as usize).min(DRAWS - 1)].exp();
        comparison.interval = (at(rules.alpha / 2.0), at(1.0 - rules.alpha / 2.0));
        let below = logs.iter().filter(|log| **log <= 0.0).count();
        let above = logs.iter().filter(|log| **log >= 0.0).count();
        comparison.p = (2.0 * (below.min(above) + 1) as f64 / (DRAWS + 1) as f64).min(1.0);
    }
    comparison
}

fn value_over_all_runs(runs: &[Run], metric: Metric) -> f64 {
    let seconds: Vec<_> = runs.iter().flat_map(|run| &run.seconds).collect();
    super::sample::values(&seconds, &mut Vec::new())[metric as usize]
}

fn intervals(runs: &[Run]) -> usize {
    runs.iter().map(|run| run.seconds.len()).sum()
}

fn effective(runs: &[Run], metric: Metric) -> f64 {
    runs.iter().map(|run| run.seconds.len() as f64 / correlation_time(&run.series(metric))).sum()
}

/// Factor by which the spread of the samples must be widened. With few independent parts (runs, or blocks of a single
/// run), drawing with replacement underestimates the variance. The variance is also only estimated, so Student's
/// distribution replaces the normal one.
fn correction(sides: [&[Run]; 2], metric: Metric, alpha: f64) -> f64 {
    let parts = sides.map(|runs| match runs {
        [run] => (run.seconds.len() as f64 / (2.0 * correlation_time(&run.series(metric)))).max(1.5),
        runs => runs.len() as f64,
    });
    let missed = parts.map(|n| (n / (n - 1.0)).sqrt()).into_iter().fold(1.0, f64::max);
    let degrees = (parts[0] + parts[1] - 2.0).round().max(1.0) as usize;
    // The smallest p-value is multiplied by the number of metrics.
    let p = alpha / (2 * Metric::ALL.len()) as f64;
    missed * student::quantile(p, degrees) / student::quantile(p, NORMAL_DEGREES)
}

/// Holm's correction: the smallest of `n` p-values is multiplied by `n`, the next one by `n - 1` and so on, and none
/// becomes smaller than the previous one.
fn correct(compared: &mut [Comparison]) {
    let mut order: Vec<usize> = (0..compared.len()).collect();
    order.sort_by(|a, b| compared[*a].p.total_cmp(&compared[*b].p));
    let mut least = 0.0f64;
    for (rank, at) in order.iter().enumerate() {
        let corrected = compared[*at].p * (compared.len() - rank) as f64;
        least = least.max(corrected.min(1.0));
        compared[*at].p = least;
    }
}

fn verdict(comparison: &Comparison, rules: Rules) -> Verdict {
    let (low, high) = comparison.interval;
    let least = 1.0 / (1.0 + rules.effect_min);
    let most = 1.0 + rules.effect_min;
    if comparison.p < rules.alpha && !(least..=most).contains(&comparison.ratio) {
        let better = (comparison.ratio > 1.0) == comparison.metric.more_is_better();
        return if better { Verdict::Better } else { Verdict::Worse };
    }
    if low >= least && high <= most { Verdict::Same } else { Verdict::Undecided }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::RngExt;

    /// A run of 30 s with correlated seconds: rate and latency drift.
    fn run(rng: &mut ChaCha8Rng, rate: f64, slower: f64) -> Run {
        let mut wander = 0.0;
        let seconds: Vec<(f64, Vec<(u64, u64)>)> = (0..30)
            .map(|_| {
                wander = 0.7 * wander + 0.05 * (rng.random::<f64>() - 0.5);
                let per_s = rate * (1.0 + wander);
                let latencies = (0..30).map(|_| {
                    let tail = -(1.0 - rng.random::<f64>()).ln();
                    ((1e6 * slower * (1.0 - wander) * (1.0 + tail)) as u64, 1)
                });
                (per_s, latencies.collect())
            })
            .collect();
        Run::new(seconds)
    }

    #[test]
    fn equal_systems_rarely_differ() {
        let mut rng = ChaCha8Rng::seed_from_u64(42);
        let mut alarms = 0;
        for seed in 0..100 {
            let before = run(&mut rng, 10_000.0, 1.0);
            let after = run(&mut rng, 10_000.0, 1.0);
            // The smallest relevant change is 0, so that only the statistics are tested.
            let compared = compare(&[before], &[after], Rules { effect_min: 0.0, seed, ..Rules::default() });
            let alarmed = compared.iter().any(|one| matches!(one.verdict, Verdict::Better | Verdict::Worse));
            alarms += u32::from(alarmed);
        }
        assert!(alarms <= 5, "{alarms} false alarms in 100");
    }

    #[test]
    fn a_change_is_found_and_has_a_direction() {
        let mut rng = ChaCha8Rng::seed_from_u64(7);
        let mut runs = |rate, slower| (0..5).map(|_| run(&mut rng, rate, slower)).collect::<Vec<_>>();
        let base = runs(10_000.0, 1.0);
        let worse = compare(&base, &runs(8000.0, 1.5), Rules::default());
        assert!(worse.iter().take(3).all(|one| one.verdict == Verdict::Worse), "{worse:?}");
        assert!((worse[0].ratio - 0.8).abs() < 0.05 && (worse[1].ratio - 1.5).abs() < 0.1);
        let better = compare(&base, &runs(12_500.0, 0.6), Rules::default());
        assert!(better.iter().take(3).all(|one| one.verdict == Verdict::Better), "{better:?}");
        let same = compare(&base, &runs(10_050.0, 1.0), Rules { effect_min: 0.2, ..Rules::default() });
        assert!(same.iter().take(2).all(|one| one.verdict == Verdict::Same), "{same:?}");
        assert!(compare(&base, &[], Rules::default()).is_empty());
    }

    #[test]
    fn metrics_are_corrected_by_holms_method() {
        let one = |p| Comparison {
            metric: Metric::P50,
            before: 1.0,
            after: 1.0,
            ratio: 1.0,
            interval: (1.0, 1.0),
            p,
            effective: (1.0, 1.0),
            verdict: Verdict::Same,
        };
        let mut compared = [one(0.01), one(0.04), one(0.03), one(0.9)];
        correct(&mut compared);
        let ps: Vec<f64> = compared.iter().map(|one| (one.p * 1000.0).round() / 1000.0).collect();
        assert_eq!(ps, [0.04, 0.09, 0.09, 0.9]);
    }
}
