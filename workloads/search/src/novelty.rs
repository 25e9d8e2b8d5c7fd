//! Prefers the rounds with faults, settings and pairs of them that no round has had, and avoids those that have led to findings.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use run::request::Request;

/// More candidates would let the rare faults crowd out the frequent ones, which have their weights for a reason.
const CANDIDATES: u64 = 4;

#[derive(Default)]
pub(super) struct Tried {
    /// The features of the rounds so far, in pairs. A feature is also paired with itself.
    pairs: BTreeSet<[String; 2]>,
    /// For each fault and setting, the number of its rounds with a verdict, and of those with a finding.
    findings: BTreeMap<String, [u64; 2]>,
}

fn faults_and_settings(round: &Request) -> impl Iterator<Item = String> {
    let faults = round.faults.names.iter().flat_map(|names| names.split(',')).map(str::to_owned);
    faults.chain(round.store.env.iter().map(|(name, value)| format!("{name}={value}")))
}

fn pairs(round: &Request) -> Vec<[String; 2]> {
    // The number of nodes is no feature, since the rare numbers must stay rare.
    let features: BTreeSet<String> =
        faults_and_settings(round).chain([round.workload().to_owned()]).collect();
    let with_later = |one: &String| {
        features.range(one.clone()..).map(|other| [one.clone(), other.clone()]).collect::<Vec<_>>()
    };
    features.iter().flat_map(with_later).collect()
}

impl Tried {
    pub(super) fn add(&mut self, round: &Request) {
        self.pairs.extend(pairs(round));
    }

    pub(super) fn add_verdict(&mut self, round: &Request, has_finding: bool) {
        for feature in faults_and_settings(round) {
            let [rounds, findings] = self.findings.entry(feature).or_default();
            *rounds += 1;
            *findings += u64::from(has_finding);
        }
    }

    /// The highest share of findings among the rounds of one of its features, in tenths. A frequent bug would hide the others.
    fn suspicion(&self, round: &Request) -> u64 {
        let counts = faults_and_settings(round).filter_map(|feature| self.findings.get(&feature));
        counts.map(|[rounds, findings]| 10 * findings / (rounds + 1)).max().unwrap_or(0)
    }

    /// The first of the most novel candidates.
    pub(super) fn choose(&self, draw: impl Fn(u64) -> Request) -> u64 {
        (0..CANDIDATES).rev().max_by_key(|candidate| self.novelty(&draw(*candidate))).unwrap_or_default()
    }

    /// Whether a feature is new, how little it is suspect, and the percentage of new pairs. A count would favour rounds with many faults.
    fn novelty(&self, round: &Request) -> (bool, Reverse<u64>, usize) {
        let all = pairs(round);
        let new: Vec<_> = all.iter().filter(|pair| !self.pairs.contains(*pair)).collect();
        (
            new.iter().any(|[one, other]| one == other),
            Reverse(self.suspicion(round)),
            100 * new.len() / all.len(),
        )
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
        for (faults, has_finding) in
            [("a,b", true), ("a,c", true), ("b", false), ("b,c", false), ("c,d", false)]
        {
            tried.add_verdict(&round(faults), has_finding);
        }
        assert_eq!(
            chosen(&tried, ["a,d", "a,c", "c", "a"]),
            2,
            "a fault that has led to findings is avoided"
        );
        assert_eq!(chosen(&tried, ["d", "a,e", "c", "a"]), 1, "but a new fault still gets its turn");
    }
}
