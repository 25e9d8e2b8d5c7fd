//! Finds the highest rate at which an objective holds, with its uncertainty.
//!
//! The rate is doubled until the objective breaks, and the interval is bisected. Near that edge the outcome is a matter of chance. So
//! the search moves away from it in both directions, until one rate holds in every measurement and one breaks in every measurement.

use super::summary::{BenchResults, Quantiles};
use serde::{Deserialize, Serialize};

/// Bisection ends when the upper rate is at most this factor above the lower one. It is also the first step away from the edge.
const NARROW: f64 = 1.04;
/// Number of measurements in which each of the two reported rates must have the same outcome.
const REPEATS: usize = 5;
/// Maximum number of measurements per rate that are ignored because they are invalid.
const EXCUSED_MAX: usize = 2;
/// Maximum number of rates in the search for the edge.
const RATES_MAX: u32 = 32;
/// After so many rates with both outcomes, the edge is blurred. Then bisection ends, and the first step away from the edge is larger.
const MIXED_MAX: usize = 2;
const BLURRED: f64 = 1.1;
/// The search moves away from the edge by at most this factor.
const DISTANCE_MAX: f64 = 3.6;
/// One break at a lower rate may be a hiccup of the machine. More show that the rate is not the cause.
const LOWER_BREAKS_MAX: usize = 1;

/// Result of a run at one rate.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Probe {
    /// Due operations per second.
    pub rate: f64,
    /// Successful operations per second.
    pub per_s: f64,
    /// Share of failed operations.
    pub errors: f64,
    /// Response times.
    pub response: Quantiles,
    /// Whether the objective held.
    pub kept: bool,
    /// Why the run is invalid, for example because the generator was late; empty if it is valid.
    #[serde(default)]
    pub invalid: Vec<String>,
}

impl Probe {
    /// Extracts the result from a run at this rate.
    pub fn of(rate: f64, results: &BenchResults) -> Probe {
        let all = &results.all;
        let errors = all.failed as f64 / (all.ok + all.failed).max(1) as f64;
        let invalid = results.invalid.clone();
        Probe { rate, per_s: results.per_s, errors, response: all.response, kept: false, invalid }
    }
}

/// The measurements at one rate.
#[derive(Clone, Debug)]
pub struct AtRate<'a> {
    pub rate: f64,
    pub probes: Vec<&'a Probe>,
}

impl AtRate<'_> {
    /// Number of valid measurements in which the objective held.
    pub fn kept(&self) -> usize {
        self.probes.iter().filter(|probe| probe.invalid.is_empty() && probe.kept).count()
    }

    /// Number of valid measurements in which it did not.
    pub fn broken(&self) -> usize {
        self.probes.iter().filter(|probe| probe.invalid.is_empty() && !probe.kept).count()
    }

    pub fn invalid(&self) -> usize {
        self.probes.len() - self.kept() - self.broken()
    }

    /// The least, the median and the greatest value of a figure.
    pub fn spread(&self, figure: fn(&Probe) -> f64) -> [f64; 3] {
        let mut values: Vec<f64> = self.probes.iter().map(|probe| figure(probe)).collect();
        values.sort_by(f64::total_cmp);
        [0, values.len() / 2, values.len().saturating_sub(1)]
            .map(|at| values.get(at).copied().unwrap_or_default())
    }
}

/// Result of a search.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Found {
    /// A rate at which the objective held in every measurement; `None` if there is none.
    pub rate: Option<f64>,
    /// A higher rate at which it held in none; `None` if there is none.
    pub broken_at: Option<f64>,
    /// All measurements, in order.
    pub probes: Vec<Probe>,
}

impl Found {
    pub fn at(&self, rate: f64) -> AtRate<'_> {
        AtRate { rate, probes: self.probes.iter().filter(|probe| probe.rate == rate).collect() }
    }

    /// All rates that were measured, ascending.
    pub fn rates(&self) -> Vec<AtRate<'_>> {
        let mut rates: Vec<f64> = self.probes.iter().map(|probe| probe.rate).collect();
        rates.sort_by(f64::total_cmp);
        rates.dedup();
        rates.into_iter().map(|rate| self.at(rate)).collect()
    }

    /// The median of a time at each of the [rates](Found::rates). A higher rate makes no store faster, so neighbouring rates that say
    /// otherwise get the median of all their measurements. Source: Ayer et al., the pool-adjacent-violators algorithm.
    pub fn rising(&self, time: fn(&Probe) -> f64) -> Vec<f64> {
        let median = |at: &AtRate<'_>| at.spread(time)[1];
        let mut pools: Vec<(AtRate<'_>, usize)> = Vec::new();
        for mut pool in self.rates() {
            let mut rates = 1;
            while let Some((lower, count)) = pools.pop_if(|(lower, _)| median(lower) > median(&pool)) {
                pool.probes.extend(lower.probes);
                rates += count;
            }
            pools.push((pool, rates));
        }
        pools.iter().flat_map(|(pool, rates)| std::iter::repeat_n(median(pool), *rates)).collect()
    }

    /// For a search that has not come to its end: the highest rate that has always kept the objective, and the next that never has.
    pub fn so_far(&self) -> [Option<f64>; 2] {
        let rates = self.rates();
        let lower =
            self.rate.or(rates.iter().rfind(|at| at.kept() > 0 && at.broken() == 0).map(|at| at.rate));
        let upper = rates.iter().find(|at| Some(at.rate) > lower && at.broken() > 0 && at.kept() == 0);
        [lower, upper.map(|at| at.rate)]
    }

    /// Number of measurements below the found rate that broke the objective.
    pub fn lower_breaks(&self) -> usize {
        self.rates().iter().filter(|one| Some(one.rate) < self.rate).map(AtRate::broken).sum()
    }

    /// Reasons why the two rates may not be the capacity of the store.
    pub fn doubts(&self) -> Vec<String> {
        let mut doubts = Vec::new();
        if let Some(upper) = self.broken_at.map(|rate| self.at(rate)).filter(|upper| upper.broken() == 0) {
            let reasons = upper.probes.iter().filter_map(|probe| probe.invalid.first());
            let doubt = |reason| format!("the store may not be the limit at {:.0}/s: {reason}", upper.rate);
            doubts.extend(reasons.take(1).map(doubt));
        }
        let breaks: usize = self.rates().iter().map(AtRate::broken).sum();
        if self.rate.is_some() && self.broken_at.is_none() && breaks > LOWER_BREAKS_MAX {
            doubts.push("the objective broke now and then, but at no rate every time; look for stalls of the store or the machine".to_owned());
        } else if self.lower_breaks() > LOWER_BREAKS_MAX {
            doubts.push(format!(
                "{} measurements at lower rates broke the objective, so the rate is not the only cause; look for stalls of the store or the machine",
                self.lower_breaks()
            ));
        }
        doubts
    }
}

/// Searches from `start`, up to `rate_max` operations per second. `probe` measures a rate; its second argument requests a
/// measurement of full length. It returns `None` to end the search.
pub fn search(start: f64, rate_max: f64, mut probe: impl FnMut(f64, bool) -> Option<Probe>) -> Found {
    let mut search = Search { probe: &mut probe, rate_max, found: Found::default() };
    search.run(start.min(rate_max));
    search.found
}

/// Each method returns `None` if the search is to end.
struct Search<'a> {
    probe: &'a mut dyn FnMut(f64, bool) -> Option<Probe>,
    rate_max: f64,
    found: Found,
}

impl Search<'_> {
    fn run(&mut self, start: f64) -> Option<()> {
        let [low, high] = self.find_edge(start)?;
        let Some(low) = low else {
            self.found.broken_at = high;
            return Some(());
        };
        let first_step = if self.is_blurred() { BLURRED } else { NARROW };
        for rate in steps(first_step).map(|factor| low / factor) {
            if self.is_unanimous(rate, true)? {
                self.found.rate = Some(rate);
                break;
            }
        }
        // Without an upper rate, the objective has mostly held at the maximum. Without a lower one, there is no result to bound.
        let Some((high, _)) = high.zip(self.found.rate) else { return Some(()) };
        let kept = self.found.probes.iter().filter(|probe| probe.kept && probe.invalid.is_empty());
        let high = kept.map(|probe| probe.rate).fold(high, f64::max);
        let rate_max = self.rate_max;
        for rate in steps(first_step).map(|factor| high * factor).take_while(|rate| *rate <= rate_max) {
            self.is_unanimous(rate, false)?;
            // Invalid measurements end the ascent too, since a higher rate makes them no better.
            if self.found.at(rate).kept() == 0 {
                self.found.broken_at = Some(rate);
                break;
            }
        }
        Some(())
    }

    /// Two rates, of which the lower mostly holds and the upper mostly does not.
    fn find_edge(&mut self, mut rate: f64) -> Option<[Option<f64>; 2]> {
        let [mut low, mut high] = [None; 2];
        for _ in 0..RATES_MAX {
            if self.mostly_holds(rate)? {
                low = Some(rate)
            } else {
                high = Some(rate)
            }
            rate = match (low, high) {
                (Some(low), Some(high)) if high / low > NARROW && !self.is_blurred() => (low * high).sqrt(),
                (Some(low), None) if low < self.rate_max => (low * 2.0).min(self.rate_max),
                (None, Some(high)) if high >= 2.0 => high / 2.0,
                _ => break,
            };
        }
        Some([low, high])
    }

    fn is_blurred(&self) -> bool {
        self.found.rates().iter().filter(|at| at.kept() > 0 && at.broken() > 0).count() >= MIXED_MAX
    }

    /// After a first measurement that does not hold, the best of three decides. An invalid one never counts as success.
    fn mostly_holds(&mut self, rate: f64) -> Option<bool> {
        loop {
            let at = self.measure(rate, false)?;
            let against = at.broken() + at.invalid().saturating_sub(EXCUSED_MAX);
            if at.kept() > against || against >= 2 {
                return Some(at.kept() > against);
            }
        }
    }

    /// Whether all measurements at this rate have the outcome `kept`. Only those of full length can show that it holds, while a rate
    /// that breaks in a short time breaks in a long one too.
    fn is_unanimous(&mut self, rate: f64, kept: bool) -> Option<bool> {
        let earlier = self.found.at(rate);
        let [needed, excused] =
            if kept { [earlier.kept() + REPEATS, earlier.invalid()] } else { [REPEATS, 0] };
        loop {
            let at = self.found.at(rate);
            let [agreeing, contrary] = if kept { [at.kept(), at.broken()] } else { [at.broken(), at.kept()] };
            if contrary > 0 || at.invalid() - excused > EXCUSED_MAX * (agreeing + 1) {
                return Some(false);
            }
            if agreeing >= needed {
                return Some(true);
            }
            self.measure(rate, kept)?;
        }
    }

    fn measure(&mut self, rate: f64, is_long: bool) -> Option<AtRate<'_>> {
        self.found.probes.push((self.probe)(rate, is_long)?);
        Some(self.found.at(rate))
    }
}

/// The factors by which the search moves away from the edge, such as 1, 1.04, 1.12, 1.32, 1.8 and 3.4.
fn steps(first: f64) -> impl Iterator<Item = f64> {
    std::iter::successors(Some(1.0), move |factor: &f64| Some(factor * factor * first))
        .take_while(|factor| *factor <= DISTANCE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::interval::histogram;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    /// Simulates a server with one queue and a throughput of `knee` operations per second, with evenly spaced arrivals
    /// for `seconds`. The objective is a p99 below 10 ms.
    fn queue(knee: f64, rate: f64, seconds: f64) -> Probe {
        let mut response = histogram();
        let (mut free, mut done) = (0.0f64, 0);
        for n in 0..(rate * seconds) as u64 {
            let due = n as f64 / rate;
            free = free.max(due) + 1.0 / knee;
            response.saturating_record(((free - due) * 1e9) as u64);
            done += u64::from(free <= seconds);
        }
        let (per_s, response) = (done as f64 / seconds, Quantiles::of(&response));
        Probe {
            rate,
            per_s,
            response,
            kept: response.p99_ms < 10.0 && per_s >= rate * 0.98,
            ..Probe::default()
        }
    }

    #[test]
    fn search_finds_the_maximum_rate_of_a_queue() {
        for (knee, start) in [(3000.0, 100.0), (777.0, 100.0), (50_000.0, 1000.0), (400.0, 10_000.0)] {
            let found =
                search(start, 1e6, |rate, longer| Some(queue(knee, rate, if longer { 8.0 } else { 2.0 })));
            let rate = found.rate.expect("a rate");
            assert!((rate / knee - 1.0).abs() < 0.05, "found {rate}, the knee is {knee}");
            assert!(found.broken_at.is_some_and(|broken| broken > rate && broken / rate < 1.1));
            assert!(found.probes.len() < 45, "{}", found.probes.len());
        }
    }

    #[test]
    fn curve_never_falls() {
        let probe = |(rate, p99_ms)| Probe {
            rate,
            response: Quantiles { p99_ms, ..Quantiles::default() },
            ..Probe::default()
        };
        let probes = [(1.0, 2.0), (2.0, 90.0), (3.0, 4.0), (3.0, 5.0), (4.0, 70.0)].map(probe).into();
        let found = Found { probes, ..Found::default() };
        assert_eq!(found.rising(|probe| probe.response.p99_ms), [2.0, 5.0, 5.0, 70.0]);
    }

    #[test]
    fn late_generator_casts_doubt_on_the_found_rate() {
        let mut late = |rate: f64, _| {
            let invalid = if rate > 3000.0 { vec!["the generator was late".to_owned()] } else { Vec::new() };
            Some(Probe { invalid, ..queue(3000.0, rate, 2.0) })
        };
        let found = search(1000.0, 1e6, &mut late);
        let doubts = found.doubts();
        assert!(found.rate.is_some() && doubts[0].contains("was late"), "{doubts:?}");
        let honest = search(1000.0, 1e6, |rate, _| Some(queue(3000.0, rate, 2.0)));
        assert!(honest.doubts().is_empty());
    }

    #[test]
    fn an_invalid_probe_never_gives_the_rate() {
        // The server handles every rate, but the generator is late above 500/s.
        let found = search(100.0, 1000.0, |rate, _| {
            let invalid = if rate > 500.0 { vec!["the generator was late".to_owned()] } else { Vec::new() };
            Some(Probe { invalid, ..queue(1e6, rate, 1.0) })
        });
        assert!(found.rate.is_some_and(|rate| (400.0..=500.0).contains(&rate)), "{found:?}");
        assert!(!found.doubts().is_empty(), "{found:?}");
    }

    #[test]
    fn invalid_probes_do_not_count_as_violations() {
        let mut tries = 0;
        let found = search(500.0, 1000.0, |rate, _| {
            tries += 1;
            let late = tries % 3 != 0;
            let invalid = if late { vec!["the generator was late".to_owned()] } else { Vec::new() };
            Some(Probe { invalid, ..queue(if late { 1.0 } else { 1e6 }, rate, 1.0) })
        });
        assert_eq!((found.rate, found.broken_at), (Some(1000.0), None));
    }

    #[test]
    fn single_failed_probe_is_ignored_and_rate_max_holds() {
        let mut tries = 0;
        let found = search(100.0, 1000.0, |rate, _| {
            tries += 1;
            let knee = if tries == 3 { 1.0 } else { 1e6 };
            Some(queue(knee, rate, 1.0))
        });
        assert_eq!((found.rate, found.broken_at), (Some(1000.0), None));
        assert_eq!(search(100.0, 1000.0, |_, _| None).rate, None);
        let hopeless = search(100.0, 1000.0, |rate, _| Some(queue(0.5, rate, 10.0)));
        assert_eq!(hopeless.rate, None);
    }

    /// Searches a store whose chance to keep the objective depends on the rate.
    fn search_by_chance(seed: u64, chance: impl Fn(f64) -> f64) -> Found {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        search(100.0, 1e6, |rate, _| {
            Some(Probe { rate, kept: rng.random_bool(chance(rate)), ..Probe::default() })
        })
    }

    #[test]
    fn both_rates_are_unanimous_and_enclose_a_blurred_edge() {
        // The chance is 50 % at 1000/s, 90 % at 900/s and 10 % at 1120/s.
        let chance = |rate: f64| 1.0 / (1.0 + (rate / 1000.0).powi(20));
        let mut enclosed = 0;
        let mut reliable = 0;
        for seed in 0..1000 {
            let found = search_by_chance(seed, chance);
            let [lower, upper] = [found.rate, found.broken_at].map(|rate| found.at(rate.expect("a rate")));
            assert!(lower.kept() >= REPEATS && lower.broken() == 0, "seed {seed}: {found:?}");
            assert!(upper.broken() >= REPEATS && upper.kept() == 0, "seed {seed}: {found:?}");
            enclosed += u32::from((lower.rate..upper.rate).contains(&1000.0));
            reliable += u32::from(chance(lower.rate) > 2.0 / 3.0);
        }
        println!(
            "of 1000 searches, {enclosed} enclose the edge, and {reliable} name a rate that holds two times of three"
        );
        assert!(enclosed >= 950 && reliable >= 850, "{enclosed} {reliable}");
    }

    #[test]
    fn stalls_at_every_rate_give_no_wrong_capacity() {
        let all = (0..1000).map(|seed| search_by_chance(seed, |rate| if rate < 5000.0 { 0.7 } else { 0.0 }));
        let undoubted: Vec<Found> =
            all.filter(|found| found.rate.is_some() && found.doubts().is_empty()).collect();
        let wrong = undoubted.iter().filter(|found| found.broken_at < Some(5000.0)).count();
        println!(
            "of 1000 searches, {} have no doubt, and {wrong} of these a wrong upper rate",
            undoubted.len()
        );
        assert!(wrong <= 20, "{wrong}");
    }

    #[test]
    fn periodic_stall_ends_the_search_soon() {
        for phase in 0..3 {
            let mut count = phase;
            let found = search(100.0, 1e6, |rate, _| {
                count += 1;
                Some(Probe { rate, kept: count % 3 != 0 && rate < 240.0, ..Probe::default() })
            });
            assert!(found.rate.is_none() && found.probes.len() <= 40, "{}", found.probes.len());
        }
    }
}
