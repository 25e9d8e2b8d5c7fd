//! The open-loop schedule: due times of operations.

use std::fmt;
use std::str::FromStr;

/// Operations per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate(u64);

impl Rate {
    /// No operation is ever due.
    pub const ZERO: Rate = Rate(0);

    /// Creates a rate of `per_s` operations per second; `None` for 0.
    pub fn new(per_s: u64) -> Option<Rate> {
        (per_s > 0).then_some(Rate(per_s))
    }

    /// Operations per second.
    pub fn per_s(self) -> u64 {
        self.0
    }

    /// An equal share for each of `n` users, at least 1 per second.
    pub fn share(self, n: usize) -> Rate {
        self.part(1, n as u64)
    }

    pub fn part(self, weight: u64, of: u64) -> Rate {
        let share = self.0.saturating_mul(weight) / of.max(1);
        Rate(share.max(1).min(self.0))
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Rate, String> {
        let per_s: u64 =
            text.parse().map_err(|_| "write a whole number of operations per second".to_string())?;
        Rate::new(per_s).ok_or_else(|| "a rate of 0 would never do anything: write 1 or more".to_string())
    }
}

/// Due time of operation `n`, in ns from the start. It depends only on the rate, so a stalled server cannot delay later
/// operations. Source: Tene, "How NOT to Measure Latency".
pub fn due_ns(n: u64, rate: Rate) -> u64 {
    if rate == Rate::ZERO {
        return u64::MAX;
    }
    let ns = u128::from(n) * 1_000_000_000 / u128::from(rate.per_s());
    u64::try_from(ns).expect("the run is shorter than 584 years")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_due_evenly_whatever_happened_before() {
        for (n, per_s, want) in
            [(0, 300, 0), (1, 1000, 1_000_000), (300, 300, 1_000_000_000), (1, 3, 333_333_333)]
        {
            assert_eq!(due_ns(n, Rate::new(per_s).unwrap()), want, "operation {n} at {per_s}/s");
        }
    }

    #[test]
    fn a_rate_is_a_positive_whole_number() {
        assert_eq!("250".parse::<Rate>().unwrap().per_s(), 250);
        assert!("0".parse::<Rate>().unwrap_err().contains("never do anything"));
        assert!("fast".parse::<Rate>().is_err());
        assert_eq!(Rate::new(10).unwrap().share(3).per_s(), 3);
        assert_eq!(Rate::new(2).unwrap().share(3).per_s(), 1);
    }
}
