//! Prefers the rounds with faults, settings and pairs of them that no round has had.

use crate::request::Request;
use std::collections::BTreeSet;

/// More candidates would let the rare faults crowd out the frequent ones, which have their weights for a reason.
const CANDIDATES: u64 = 4;

/// The features of the rounds so far, in pairs. A feature is also paired with itself.
#[derive(Default)]
pub(super) struct Tried(BTreeSet<[String; 2]>);

fn pairs(round: &Request) -> Vec<[String; 2]> {
    let faults = round.faults.names.iter().flat_map(|names| names.split(',')).map(str::to_owned);
    let settings = round.store.env.iter().map(|(name, value)| format!("{name}={value}"));
    // The number of nodes is no feature, since the rare numbers must stay rare.
    let features: BTreeSet<String> = faults.chain(settings).chain([round.workload().to_owned()]).collect();
    let with_later = |one: &String| {
        features.range(one.clone()..).map(|other| [one.clone(), other.clone()]).collect::<Vec<_>>()
    };
    features.iter().flat_map(with_later).collect()
}

impl Tried {
    pub(super) fn add(&mut self, round: &Request) {
        self.0.extend(pairs(round));
    }

    /// The first of the most novel candidates.
    pub(super) fn choose(&self, draw: impl Fn(u64) -> Request) -> u64 {
        (0..CANDIDATES).rev().max_by_key(|candidate| self.novelty(&draw(*candidate))).unwrap_or_default()
    }

    /// Whether a feature is new, and the percentage of new pairs. A count would favour rounds with many faults.
    fn novelty(&self, round: &Request) -> (bool, usize) {
        let all = pairs(round);
        let new: Vec<_> = all.iter().filter(|pair| !self.0.contains(*pair)).collect();
        (new.iter().any(|[one, other]| one == other), 100 * new.len() / all.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_faults_come_before_new_pairs() {
        let round = |faults: &str| Request::default().with(|round| round.faults.names = Some(faults.into()));
        let mut tried = Tried::default();
        let chosen = |tried: &Tried, all: [&str; 4]| tried.choose(|at| round(all[at as usize]));
        assert_eq!(chosen(&tried, ["a", "a,b", "c", "d"]), 0);
        ["a,b", "c", "d"].iter().for_each(|faults| tried.add(&round(faults)));
        assert_eq!(chosen(&tried, ["a,b", "a,c", "c", "b"]), 1);
        assert_eq!(chosen(&tried, ["a,b", "a,c,d", "a,b,e", "b"]), 2);
    }
}
