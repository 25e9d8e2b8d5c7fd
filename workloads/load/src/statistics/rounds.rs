//! Compares two systems that were measured in rounds: one run of each, right after the other.
//!
//! Each round gives one ratio, so a slow phase of the machine cancels out. A phase that begins or ends within a round gives an outlier,
//! so the estimate is a trimmed mean.

use super::compare::{Comparison, Rules, Verdict, compare, conclude};
use super::correlation::mean;
use super::sample::{Metric, Run, Values};
use super::student;

/// The numbers of rounds after which a comparison may first end, and must end, unless the user names one.
pub const ROUNDS_MIN: usize = 6;
pub const ROUNDS_MAX: usize = 40;
/// A comparison is evaluated after every round, and so has many chances for a false alarm. Up to [`ROUNDS_MAX`], they are worth about
/// this many independent ones: Pocock, "Group Sequential Methods in the Design and Analysis of Clinical Trials".
const CHANCES: f64 = 5.0;
/// One round in this many is left out at each end.
const TRIMMED_ONE_IN: usize = 5;
/// The least standard deviation of the logarithm of a ratio. Runs that agree more closely do so by the rounding of their times.
const DEVIATION_MIN: f64 = 0.01;

/// Compares the runs with the same index, metric by metric. Returns nothing if there are none.
pub fn compare_rounds(before: &[Run], after: &[Run], rules: Rules) -> Vec<Comparison> {
    if before.len() < 2 {
        return compare(before, after, rules);
    }
    let [before, after] = [before, after].map(|runs| runs.iter().map(Run::values).collect::<Vec<_>>());
    compare_values(&before, &after, rules)
}

fn compare_values(before: &[Values], after: &[Values], rules: Rules) -> Vec<Comparison> {
    conclude(
        Metric::ALL.into_iter().map(|metric| compare_metric(before, after, metric, rules)).collect(),
        rules,
    )
}

fn compare_metric(before: &[Values], after: &[Values], metric: Metric, rules: Rules) -> Comparison {
    let logs = |runs: &[Values]| runs.iter().map(|run| run[metric as usize].ln()).collect::<Vec<_>>();
    let [ours, theirs] = [before, after].map(logs);
    let differences: Vec<f64> = ours.iter().zip(&theirs).map(|(before, after)| after - before).collect();
    let rounds = differences.len() as f64;
    let base = Trimmed::of(&ours).mean;
    let Trimmed { mean: shift, error, degrees } = Trimmed::of(&differences);
    let mut comparison = Comparison {
        metric,
        before: base.exp(),
        after: Trimmed::of(&theirs).mean.exp(),
        ratio: shift.exp(),
        interval: (0.0, f64::INFINITY),
        p: 1.0,
        effective: (rounds, rounds),
        verdict: Verdict::Undecided,
    };
    // A run without a success has no figures.
    if differences.iter().all(|difference| difference.is_finite()) {
        let margin = student::quantile(rules.alpha, degrees) * error;
        // A system that is slow in only a few of its runs must not pass, so the interval has the plain mean too.
        let plain = mean(&differences);
        comparison.after = (base + shift).exp();
        comparison.interval = ((shift - margin).min(plain).exp(), (shift + margin).max(plain).exp());
        comparison.p = (CHANCES * student::tail(shift.abs() / error, degrees)).min(1.0);
    }
    comparison
}

struct Trimmed {
    mean: f64,
    /// The standard error of the mean.
    error: f64,
    degrees: usize,
}

impl Trimmed {
    /// Takes at least two values.
    fn of(values: &[f64]) -> Trimmed {
        let count = values.len();
        // Trimming would leave too few of the first rounds.
        let cut = (count - 2) / TRIMMED_ONE_IN;
        let mut sorted = values.to_vec();
        sorted.sort_by(f64::total_cmp);
        let kept = &sorted[cut..count - cut];
        let degrees = kept.len() - 1;
        let winsorized: Vec<f64> = (0..count).map(|at| sorted[at.clamp(cut, cut + degrees)]).collect();
        let centre = mean(&winsorized);
        let squares: f64 = winsorized.iter().map(|value| (value - centre).powi(2)).sum();
        let deviation = (squares / degrees as f64).sqrt().max(DEVIATION_MIN);
        Trimmed { mean: mean(kept), error: deviation / (kept.len() as f64).sqrt(), degrees }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    /// Rounds of two runs of 12 s that fit into ten minutes.
    const ROUNDS: usize = 25;
    const TRIALS: u64 = 200;

    /// A machine on which the median of a run varies by 3 %, and its tail by 8 % more.
    struct Machine {
        rng: ChaCha8Rng,
        /// The chance that a neighbour starts or stops between two runs. While it runs, the median is 50 % higher and the tail twice as high again.
        switches: f64,
        is_busy: bool,
    }

    impl Machine {
        fn noise(&mut self, deviation: f64) -> f64 {
            (deviation * ((0..12).map(|_| self.rng.random::<f64>()).sum::<f64>() - 6.0)).exp()
        }

        fn run(&mut self, slowdown: f64) -> Values {
            self.is_busy ^= self.rng.random_bool(self.switches);
            let [median, tail] = if self.is_busy { [1.5, 2.0] } else { [1.0, 1.0] };
            let p50 = slowdown * median * self.noise(0.03);
            let p99 = p50 * 3.0 * tail * self.noise(0.08);
            [1000.0, p50, p99, p99 * 4.0 * self.noise(0.4)]
        }
    }

    /// Adds rounds until a regression of 10 % is found or ruled out. Returns how many trials find one, and how many pass.
    fn trials(switches: f64, slowdown: impl Fn(usize) -> f64) -> [u64; 2] {
        let rules = Rules { effect_min: 0.1, ..Rules::default() };
        let [mut found, mut passed] = [0, 0];
        for seed in 0..TRIALS {
            let mut machine = Machine { rng: ChaCha8Rng::seed_from_u64(seed), switches, is_busy: false };
            let mut sides = [Vec::new(), Vec::new()];
            for round in 1..=ROUNDS {
                for side in [round % 2, 1 - round % 2] {
                    sides[side].push(machine.run(if side == 1 { slowdown(round) } else { 1.0 }));
                }
                if round < ROUNDS_MIN {
                    continue;
                }
                let compared = compare_values(&sides[0], &sides[1], rules);
                if compared.iter().any(|one| one.verdict == Verdict::Worse) {
                    found += 1;
                    break;
                }
                if compared.iter().all(|one| !one.metric.must_be_decided() || one.rules_out_regression(rules))
                {
                    passed += 1;
                    break;
                }
            }
        }
        println!(
            "a neighbour switches with {switches}: of {TRIALS}, {found} find a regression and {passed} pass"
        );
        [found, passed]
    }

    #[test]
    fn store_passes_against_itself() {
        let [found, passed] = trials(0.0, |_| 1.0);
        assert!(found <= TRIALS / 50 && passed >= TRIALS * 9 / 10, "{found} {passed}");
    }

    #[test]
    fn neighbour_that_comes_and_goes_raises_no_alarm() {
        for switches in [0.1, 0.5] {
            let [found, _] = trials(switches, |_| 1.0);
            assert!(found <= TRIALS / 50, "{found}");
        }
    }

    #[test]
    fn slowdown_of_a_fifth_is_found_and_does_not_pass() {
        assert_eq!(trials(0.0, |_| 1.2), [TRIALS, 0]);
        let [found, passed] = trials(0.1, |_| 1.2);
        assert!(found >= TRIALS * 9 / 10 && passed == 0, "{found} {passed}");
        // This neighbour is far stronger than the slowdown, and may by chance hit only the baseline. The interval allows that 1 %.
        let [found, passed] = trials(0.5, |_| 1.2);
        assert!(found >= TRIALS / 4 && passed <= TRIALS / 100, "{found} {passed}");
    }

    #[test]
    fn store_that_is_slow_in_some_runs_does_not_pass() {
        assert_eq!(trials(0.0, |round| if round.is_multiple_of(5) { 3.0 } else { 1.0 })[1], 0);
    }
}
