//! Statistics of the random variation between runs of the same program.

/// Assumed standard deviation of the logarithm of a run's times on an idle machine. It is used together with that of
/// the baseline runs...
const DEVIATION: f64 = 0.08;
/// ...with the weight of this many runs.
const DEVIATION_RUNS: f64 = 3.0;
/// One-sided quantiles of Student's t distribution at 0.9975, by degrees of freedom from 1 on; the last one is used for
/// all higher degrees. An unchanged program exceeds them in one of 400 runs.
const STUDENT: [f64; 20] = [
    127.3, 14.09, 7.45, 5.60, 4.77, 4.32, 4.03, 3.83, 3.69, 3.58, 3.50, 3.43, 3.37, 3.33, 3.29, 3.25, 3.22,
    3.20, 3.17, 3.15,
];
/// Maximum probability that all faults of a run take longer than every earlier one by chance.
const CHANCE_MAX: f64 = 0.001;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Judgement {
    Alike,
    /// The run looks worse, but the difference may be chance.
    Undecided(String),
    /// The run is worse: the anomaly's kind and a sentence.
    Worse(&'static str, String),
}

impl Judgement {
    /// Whether it is significant if `now` values all exceed `before` others: by chance, this is one of all ways to
    /// choose them.
    pub(super) fn could_be_told(now: usize, before: usize) -> bool {
        let ways: f64 = (1..=now).map(|n| (before + n) as f64 / n as f64).product();
        ways * CHANCE_MAX > 1.0
    }
}

/// Logarithms of a run's times and of its machine's yardstick.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Level {
    pub ln_ms: f64,
    pub ln_machine: Option<f64>,
}

impl Level {
    /// Difference to the mean of earlier runs, minus the part that a slower machine explains. A machine that seems faster
    /// adds nothing, since its measurement varies, too.
    pub(super) fn excess(&self, before: &[Level]) -> Option<f64> {
        let unexplained = self.ln_ms - self.ln_machine? - mean(&relative(before)?);
        let times: Vec<f64> = before.iter().map(|level| level.ln_ms).collect();
        Some(unexplained.min(self.ln_ms - mean(&times)))
    }
}

fn relative(levels: &[Level]) -> Option<Vec<f64>> {
    levels.iter().map(|level| Some(level.ln_ms - level.ln_machine?)).collect()
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len().max(1) as f64
}

/// Upper limit of the excess of one more run of the same program: a prediction interval. With few runs, the deviation
/// is shrunk towards the assumed one.
pub(super) fn chance_limit(before: &[Level]) -> f64 {
    let values = relative(before).unwrap_or_default();
    let (runs, mean) = (values.len() as f64, mean(&values));
    let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
    let freedom = DEVIATION_RUNS + (runs - 1.0).max(0.0);
    let deviation = ((DEVIATION_RUNS * DEVIATION.powi(2) + squares) / freedom).sqrt();
    let student = STUDENT[(freedom as usize).clamp(1, STUDENT.len()) - 1];
    student * deviation * (1.0 + 1.0 / runs.max(1.0)).sqrt()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn levels(values: &[f64]) -> Vec<Level> {
        values.iter().map(|ln_ms| Level { ln_ms: *ln_ms, ln_machine: Some(0.0) }).collect()
    }

    #[test]
    fn chance_limit_follows_the_spread_of_runs() {
        let factor = |values: &[f64]| chance_limit(&levels(values)).exp();
        assert!(factor(&[1.0]) > 2.0);
        assert!((1.2..1.5).contains(&factor(&[1.0, 1.02, 0.99])));
        assert!((1.1..1.35).contains(&factor(&[1.0, 1.02, 0.99, 1.01, 0.98])));
        assert!(factor(&[1.0, 1.5, 0.7, 1.2, 0.9]) > 2.0);
    }

    #[test]
    fn a_slow_machine_explains_a_slow_run() {
        let before = levels(&[1.0, 1.0, 1.0]);
        let busy = Level { ln_ms: 1.7, ln_machine: Some(0.7) };
        assert!(busy.excess(&before).is_some_and(|excess| excess.abs() < 1e-9));
        assert_eq!(Level { ln_machine: None, ..busy }.excess(&before), None);
        let faster = Level { ln_ms: 1.4, ln_machine: Some(-0.5) };
        assert!(faster.excess(&before).is_some_and(|excess| (excess - 0.4).abs() < 1e-9));
    }

    #[test]
    fn few_faults_tell_nothing() {
        assert!(!Judgement::could_be_told(1, 20) && !Judgement::could_be_told(3, 5));
        assert!(Judgement::could_be_told(3, 18) && Judgement::could_be_told(4, 12));
    }
}
