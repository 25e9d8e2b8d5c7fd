//! Measures the error rates of comparisons that are looked at after each pair of runs.
//!
//! `ASSAY_TRIALS=N` sets the number of comparisons in each row.

use super::compare::{Rules, Verdict, compare};
use super::estimate::Design;
use super::sample::Run;
use crate::resources::CpuUse;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const TRIALS: u64 = 20;
const PAIRS_MAX: usize = 12;
const INTERVALS: usize = 8;
const REQUESTS: usize = 40;
/// The share of the requests that take the slow path, and its factor.
const SLOW_SHARE: f64 = 0.05;
const SLOW_PATH: f64 = 3.0;

/// Standard deviations are of the logarithm of a time.
struct Machine {
    rng: ChaCha8Rng,
    /// Between the starts of one system.
    luck: f64,
    is_busy: bool,
}

impl Machine {
    fn noise(&mut self, deviation: f64) -> f64 {
        // Source: Box and Muller.
        let radius = (-2.0 * (1.0 - self.rng.random::<f64>()).ln()).sqrt();
        (deviation * radius * (std::f64::consts::TAU * self.rng.random::<f64>()).cos()).exp()
    }

    /// A busy neighbour makes the slices uneven, and lets a tenth of the requests wait for up to 20 times their own time.
    fn slices(&mut self, [fast, slow]: [f64; 2]) -> Vec<(u64, u64)> {
        let level = 1e6 * self.noise(if self.is_busy { 0.2 } else { 0.03 });
        let request = |_| {
            let path = if self.rng.random_bool(SLOW_SHARE) { SLOW_PATH * slow } else { fast };
            let waits = self.is_busy && self.rng.random_bool(0.1);
            let wait_ns = if waits { self.rng.random_range(0.0..2e7) } else { 0.0 };
            ((level * path * self.noise(0.05) + wait_ns) as u64, 1)
        };
        (0..REQUESTS).map(request).collect()
    }

    /// `slowdown` is that of the second system's fast and slow requests.
    fn pair(&mut self, slowdown: [f64; 2]) -> [Run; 2] {
        let factors = [[1.0; 2], slowdown].map(|paths| {
            let luck = self.noise(self.luck);
            paths.map(|factor| factor * luck)
        });
        let mut runs = [Run::default(), Run::default()];
        for _ in 0..INTERVALS {
            self.is_busy ^= self.rng.random_bool(if self.is_busy { 0.15 } else { 0.05 });
            let cpu = Some(CpuUse { busy_share: f64::from(self.is_busy), ..CpuUse::default() });
            for (run, factors) in runs.iter_mut().zip(factors) {
                let mut interval = Run::new([(REQUESTS as f64, self.slices(factors))]).intervals.remove(0);
                interval.cpu = cpu;
                run.intervals.push(interval);
            }
        }
        runs
    }
}

/// Adds pairs until a regression of 10 % in the figure is found or ruled out. Returns how many trials find one, and how many pass.
fn trials(count: u64, figure: &str, luck: f64, slowdown: [f64; 2]) -> [u64; 2] {
    let rules = Rules { sizes: format!("{figure}:10%").parse().unwrap(), ..Rules::default() };
    let [mut found, mut passed] = [0, 0];
    for seed in 0..count {
        let mut machine = Machine { rng: ChaCha8Rng::seed_from_u64(seed), luck, is_busy: false };
        let [mut before, mut after] = [Vec::new(), Vec::new()];
        for pairs in 1..=PAIRS_MAX {
            let [one, other] = machine.pair(slowdown);
            before.push(one);
            after.push(other);
            match compare([&before, &after], Design::Slices, &rules.at_look(pairs))[0].verdict {
                Verdict::Undecided => continue,
                Verdict::Worse => found += 1,
                Verdict::Better | Verdict::Same | Verdict::NoWorse => passed += 1,
            }
            break;
        }
    }
    println!(
        "{figure}, starts differ by {luck}, slowdown {slowdown:?}: of the seeds below {count}, {found} find a regression, {passed} pass"
    );
    [found, passed]
}

fn count() -> u64 {
    std::env::var("ASSAY_TRIALS").map_or(TRIALS, |text| text.parse().expect("a number"))
}

#[test]
fn change_of_exactly_the_size_is_seldom_decided() {
    let rows = [("p50", 0.0), ("p50", 0.03), ("p50", 0.2), ("p97", 0.0), ("p97", 0.03), ("p97", 0.2)];
    let outcomes = rows.map(|(figure, luck)| trials(count(), figure, luck, [1.1; 2]));
    for end in 0..2 {
        let wrong: u64 = outcomes.iter().map(|outcome| outcome[end]).sum();
        assert!(wrong * 100 <= count() * rows.len() as u64, "{outcomes:?}");
    }
}

#[test]
fn same_store_passes_and_slower_one_does_not() {
    for (figure, slower) in [("p50", [1.2; 2]), ("p97", [1.0, 1.2])] {
        let [found, passed] = trials(count(), figure, 0.01, [1.0; 2]);
        assert!(found == 0 && passed * 10 >= count() * 7, "{found} {passed}");
        let [found, passed] = trials(count(), figure, 0.01, slower);
        assert!(found * 10 >= count() * 7 && passed == 0, "{found} {passed}");
    }
}
