//! Chooses the keys of operations, with YCSB's distributions and constants.
//!
//! Sources: Gray et al., "Quickly Generating Billion-Record Synthetic Databases" (SIGMOD 1994) for the zipfian
//! generator; YCSB's generators for all constants. Here, `zipfian` is the true distribution over the existing keys. The
//! distribution that YCSB calls `zipfian` in its workloads is `scrambled`.

use rand::{Rng, RngExt};
use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

/// YCSB's exponent.
pub(super) const THETA: f64 = 0.99;
const THETAS: RangeInclusive<f64> = 0.01..=5.0;
/// Number of items of the scrambled distribution, independent of the number of keys.
const SCRAMBLED_ITEMS: u64 = 10_000_000_000;
/// Share of the keys that are hot, and share of the operations on them.
const HOT_DATA: f64 = 0.2;
const HOT_OPERATIONS: f64 = 0.8;
/// This percentage of the operations goes to the following share of the keys.
const EXPONENTIAL_PERCENTILE: f64 = 95.0;
const EXPONENTIAL_SHARE: f64 = 0.857_142_857_1;

/// How keys are chosen. A number is the exponent of Zipf's law.
#[derive(Clone, Copy, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Distribution {
    /// All keys are equally likely.
    #[default]
    Uniform,
    /// One key after the other.
    Sequential,
    /// True zipfian distribution over the existing keys; key 0 is the most frequent.
    Zipfian(f64),
    /// Zipfian over 10^10 items that are hashed onto the keys. With YCSB's exponent, the most frequent key gets 3.78 % for any number of
    /// keys.
    Scrambled(f64),
    /// Zipfian, with the newest key as the most frequent one.
    Latest(f64),
    /// 80 % of the operations on 20 % of the keys.
    Hotspot,
    /// The probability falls exponentially with the key's age.
    Exponential,
}

impl Distribution {
    pub const ALL: [Distribution; 7] = [
        Distribution::Uniform,
        Distribution::Sequential,
        Distribution::Zipfian(THETA),
        Distribution::Scrambled(THETA),
        Distribution::Latest(THETA),
        Distribution::Hotspot,
        Distribution::Exponential,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Distribution::Uniform => "uniform",
            Distribution::Sequential => "sequential",
            Distribution::Zipfian(_) => "zipfian",
            Distribution::Scrambled(_) => "scrambled",
            Distribution::Latest(_) => "latest",
            Distribution::Hotspot => "hotspot",
            Distribution::Exponential => "exponential",
        }
    }
}

impl fmt::Display for Distribution {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Distribution::Zipfian(theta) | Distribution::Scrambled(theta) | Distribution::Latest(theta)
                if theta != THETA =>
            {
                write!(f, "{}:{theta}", self.name())
            }
            _ => f.write_str(self.name()),
        }
    }
}

impl FromStr for Distribution {
    type Err = String;

    /// Parses `uniform`, `zipfian` or `zipfian:1.2`.
    fn from_str(text: &str) -> Result<Distribution, String> {
        let (name, exponent) = text.split_once(':').unzip();
        let name = name.unwrap_or(text);
        let named = Distribution::ALL.into_iter().find(|known| known.name() == name).ok_or_else(|| {
            let names = Distribution::ALL.map(Distribution::name).join(", ");
            format!("there is no distribution `{name}`; known are {names}")
        })?;
        let Some(exponent) = exponent else { return Ok(named) };
        match (named, exponent.parse().ok().filter(|theta| THETAS.contains(theta))) {
            (Distribution::Zipfian(_), Some(theta)) => Ok(Distribution::Zipfian(theta)),
            (Distribution::Scrambled(_), Some(theta)) => Ok(Distribution::Scrambled(theta)),
            (Distribution::Latest(_), Some(theta)) => Ok(Distribution::Latest(theta)),
            _ => Err(format!(
                "`{text}`: only zipfian, scrambled and latest take an exponent, from {} to {}, as in zipfian:1.2",
                THETAS.start(),
                THETAS.end()
            )),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Zipfian {
    items: u64,
    theta: f64,
    /// The sum of the weights of all items, and of the first two.
    zeta: f64,
    zeta_2: f64,
    eta: f64,
}

impl Zipfian {
    pub(super) fn new(items: u64) -> Zipfian {
        Zipfian::with_exponent(items, THETA)
    }

    fn with_exponent(items: u64, theta: f64) -> Zipfian {
        // Gray's formulas divide by 1 - theta.
        let theta = if (theta - 1.0).abs() < 1e-6 { 1.0 - 1e-6 } else { theta };
        let mut zipfian = Zipfian { items: 0, theta, zeta: 0.0, zeta_2: 1.0 + 0.5f64.powf(theta), eta: 0.0 };
        zipfian.grow(items.max(1));
        zipfian
    }

    /// Increases the number of items; does nothing if there are already more.
    fn grow(&mut self, items: u64) {
        /// Beyond this many items, the integral differs from the sum by less than 1e-9.
        const SUMMED_MAX: u64 = 10_000;
        if items <= self.items {
            return;
        }
        let rest = 1.0 - self.theta;
        let summed = items.min(self.items + SUMMED_MAX);
        let integral = |to: u64| (to as f64 + 0.5).powf(rest) / rest;
        self.zeta += (self.items + 1..=summed).map(|i| 1.0 / (i as f64).powf(self.theta)).sum::<f64>();
        self.zeta += integral(items) - integral(summed);
        self.eta = (1.0 - (2.0 / items as f64).powf(rest)) / (1.0 - self.zeta_2 / self.zeta);
        self.items = items;
    }

    /// Draws an item; item 0 is the most likely.
    pub(super) fn draw(&self, rng: &mut impl Rng) -> u64 {
        let u: f64 = rng.random();
        let uz = u * self.zeta;
        if uz < 1.0 {
            return 0;
        }
        if uz < self.zeta_2 {
            return 1.min(self.items - 1);
        }
        let alpha = 1.0 / (1.0 - self.theta);
        let item = self.items as f64 * (self.eta * u - self.eta + 1.0).powf(alpha);
        (item as u64).min(self.items - 1)
    }
}

/// YCSB's hash: FNV-1a over the eight bytes of a number in little-endian order, without the sign.
pub(super) fn fnv(number: u64) -> u64 {
    let mut hash = 0xCBF2_9CE4_8422_2325u64;
    for byte in number.to_le_bytes() {
        hash = (hash ^ u64::from(byte)).wrapping_mul(1_099_511_628_211);
    }
    hash.cast_signed().unsigned_abs()
}

/// Draws keys as numbers from 0.
#[derive(Clone, Debug)]
pub(super) struct Keys {
    distribution: Distribution,
    zipfian: Zipfian,
    next: u64,
    step: u64,
}

impl Keys {
    /// Creates the generator for one of `workers` workers. There are `count` keys at first.
    pub(super) fn new(distribution: Distribution, count: u64, worker: usize, workers: usize) -> Keys {
        let zipfian = match distribution {
            Distribution::Scrambled(theta) => Zipfian::with_exponent(SCRAMBLED_ITEMS, theta),
            Distribution::Zipfian(theta) | Distribution::Latest(theta) => {
                Zipfian::with_exponent(count, theta)
            }
            _not_zipfian => Zipfian::new(1),
        };
        Keys { distribution, zipfian, next: worker as u64, step: workers as u64 }
    }

    pub(super) fn draw(&mut self, count: u64, rng: &mut impl Rng) -> u64 {
        let count = count.max(1);
        match self.distribution {
            Distribution::Uniform => rng.random_range(0..count),
            Distribution::Sequential => {
                let key = self.next % count;
                self.next += self.step;
                key
            }
            Distribution::Zipfian(_) => {
                self.zipfian.grow(count);
                self.zipfian.draw(rng)
            }
            Distribution::Scrambled(_) => fnv(self.zipfian.draw(rng)) % count,
            Distribution::Latest(_) => {
                self.zipfian.grow(count);
                count - 1 - self.zipfian.draw(rng).min(count - 1)
            }
            Distribution::Hotspot => {
                let hot = ((count as f64 * HOT_DATA) as u64).max(1);
                if hot == count || rng.random_bool(HOT_OPERATIONS) {
                    rng.random_range(0..hot)
                } else {
                    rng.random_range(hot..count)
                }
            }
            Distribution::Exponential => loop {
                let gamma = -(1.0 - EXPONENTIAL_PERCENTILE / 100.0).ln() / (count as f64 * EXPONENTIAL_SHARE);
                let age = (-(1.0 - rng.random::<f64>()).ln() / gamma) as u64;
                if age < count {
                    return count - 1 - age;
                }
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    const DRAWS: usize = 1_000_000;
    /// As YCSB has precomputed it.
    const SCRAMBLED_ZETA: f64 = 26.469_028_201_783_02;

    fn shares(distribution: Distribution, count: u64) -> Vec<f64> {
        let mut rng = ChaCha8Rng::seed_from_u64(11);
        let mut keys = Keys::new(distribution, count, 0, 1);
        let mut drawn = vec![0u32; usize::try_from(count).unwrap()];
        for _ in 0..DRAWS {
            drawn[usize::try_from(keys.draw(count, &mut rng)).unwrap()] += 1;
        }
        drawn.into_iter().map(|n| f64::from(n) / DRAWS as f64).collect()
    }

    /// Checks that a measured share is within five standard deviations of the expected one.
    fn assert_share(got: f64, want: f64, what: &str) {
        let sigma = (want * (1.0 - want) / DRAWS as f64).sqrt();
        assert!((got - want).abs() < 5.0 * sigma, "{what}: {got:.5}, should be {want:.5}, sigma {sigma:.6}");
    }

    #[test]
    fn the_hottest_keys_get_the_shares_that_ycsb_publishes() {
        for count in [1000, 100_000] {
            let scrambled = shares(Distribution::Scrambled(THETA), count);
            // 1/zeta, plus the items that hash to the same key: the rest of the probability, spread evenly.
            let hottest = 1.0 / SCRAMBLED_ZETA;
            let want = hottest + (1.0 - hottest) / count as f64;
            let at = usize::try_from(fnv(0) % count).unwrap();
            let got = scrambled[at];
            assert!((got - want).abs() < 0.002, "{count} keys: {got:.4}, should be near {want:.4}");
            assert!(scrambled.iter().all(|&share| share <= got), "another key is hotter");
        }
        assert_share(
            shares(Distribution::Zipfian(THETA), 1000)[0],
            1.0 / Zipfian::new(1000).zeta,
            "true, 1e3",
        );
        assert!((1.0 / Zipfian::new(1000).zeta - 0.129).abs() < 0.001);
        assert!((1.0 / Zipfian::new(100_000).zeta - 0.078).abs() < 0.001);
    }

    #[test]
    fn latest_and_hotspot_have_the_expected_shares() {
        let latest = shares(Distribution::Latest(THETA), 1000);
        assert_share(latest[999], 1.0 / Zipfian::new(1000).zeta, "the newest");
        let hot: f64 = shares(Distribution::Hotspot, 1000)[..200].iter().sum();
        assert_share(hot, 0.8, "hot keys");
        let exponential = shares(Distribution::Exponential, 1000);
        // 95 % fall on 85.7 % of the keys, relative to the draws that hit an existing key.
        let newest: f64 = exponential[1000 - 857..].iter().sum();
        assert!((newest - 0.95 / (1.0 - 0.05f64.powf(1.0 / EXPONENTIAL_SHARE))).abs() < 0.002, "{newest}");
    }

    #[test]
    fn exponent_can_be_set() {
        for text in ["zipfian:0.5", "zipfian:1", "zipfian:1.5"] {
            let Ok(distribution @ Distribution::Zipfian(theta)) = text.parse() else { panic!("{text}") };
            assert_eq!(distribution.to_string(), text);
            let zeta = |items: u32| (1..=items).map(|rank| f64::from(rank).powf(-theta)).sum::<f64>();
            let drawn = shares(distribution, 1000);
            assert_share(drawn[0], 1.0 / zeta(1000), text);
            // Gray's method is exact only for the first two keys.
            assert!((drawn[..100].iter().sum::<f64>() - zeta(100) / zeta(1000)).abs() < 0.02, "{text}");
        }
        assert!((Zipfian::new(SCRAMBLED_ITEMS).zeta - SCRAMBLED_ZETA).abs() < 1e-6);
        assert!(
            ["uniform:1", "latest:0", "scrambled:x"].iter().all(|text| text.parse::<Distribution>().is_err())
        );
    }

    #[test]
    fn incremental_zeta_equals_computed_zeta() {
        let mut grown = Zipfian::new(10);
        grown.grow(1000);
        let fresh = Zipfian::new(1000);
        assert!((grown.zeta - fresh.zeta).abs() < 1e-9 && (grown.eta - fresh.eta).abs() < 1e-9);
    }

    #[test]
    fn the_hash_is_ycsbs() {
        // `Utils.fnvhash64(0)` and `Utils.fnvhash64(1)` of YCSB.
        assert_eq!(fnv(0), 6_284_781_860_667_377_211);
        assert_eq!(fnv(1), 8_517_097_267_634_966_620);
    }

    #[test]
    fn workers_share_a_sequence() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut drawn: Vec<u64> = Vec::new();
        for worker in 0..2 {
            let mut keys = Keys::new(Distribution::Sequential, 10, worker, 2);
            drawn.extend((0..5).map(|_| keys.draw(10, &mut rng)));
        }
        drawn.sort_unstable();
        assert_eq!(drawn, (0..10).collect::<Vec<_>>());
    }
}
