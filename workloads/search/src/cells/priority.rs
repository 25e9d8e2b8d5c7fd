//! The claim of a situation to its next try.

use super::ledger::Tally;
use crate::score::Claim;

/// The ranges of the shares, as their inverses: of the basic situations, and of the others. The others are spread out, so that the
/// basic ones are played again among them.
const BASIC: [f64; 2] = [1.0, 1.5];
const OTHERS: [f64; 2] = [4.0, 12.0];
/// The unit of the rest is a try in which the situation arose. This is one in vain, and one under other settings or workloads.
const IN_VAIN: f64 = 0.75;
const ELSEWHERE: f64 = 0.3;
/// A situation that has never arisen in so many tries is taken for impossible, until all others have had several.
const TRIES_MAX: u32 = 3;
const FUTILE: f64 = 5.0;
/// A finding ends its round, and would hide the cells after it.
const FINDING: f64 = 10.0;
const SUSPICION: f64 = 5.0;

pub(super) struct Standing {
    pub(super) is_first: bool,
    /// From 0 to 1, and the same for a situation throughout a search.
    pub(super) lot: f64,
    /// Rounds in progress count as tries in which it arose.
    pub(super) here: Tally,
    pub(super) elsewhere: Tally,
    /// The share of its episode's tries that had a finding in this search.
    pub(super) suspicion: f64,
    /// The mean time of all situations.
    pub(super) usual_ms: f64,
}

impl Standing {
    pub(super) fn tries(&self) -> u32 {
        self.here.tries.saturating_add(self.elsewhere.tries)
    }

    pub(super) fn claim(&self) -> Claim {
        let of_tries = |tally: Tally| {
            f64::from(tally.arose) + f64::from(tally.tries.saturating_sub(tally.arose)) * IN_VAIN
        };
        let [least, most] = if self.is_first { BASIC } else { OTHERS };
        let mut all = self.here;
        all.add(self.elsewhere);
        let is_futile = self.here.arose == 0 && self.here.tries >= TRIES_MAX;
        let penalty = if is_futile { FUTILE } else { 0.0 } + if all.findings > 0 { FINDING } else { 0.0 };
        // A wait costs no CPU time, so the cost grows more slowly than the time.
        let relative_time = f64::from(all.took_ms) / f64::from(all.tries) / self.usual_ms;
        let cost = if relative_time.is_normal() { relative_time.sqrt().clamp(1.0, 2.0) } else { 1.0 };
        let tries =
            of_tries(self.here) + of_tries(self.elsewhere) * ELSEWHERE + self.suspicion * SUSPICION + penalty;
        Claim { had: tries * cost, cost, share: 1.0 / (least + (most - least) * self.lot) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untried_basics_come_first_and_cells_with_findings_last() {
        let score = |is_first, [tries, arose, findings]: [u32; 3]| {
            let here = Tally { tries, arose, findings, took_ms: tries * 1000 };
            Standing {
                is_first,
                lot: 0.5,
                here,
                elsewhere: Tally::default(),
                suspicion: 0.0,
                usual_ms: 1000.0,
            }
            .claim()
            .score()
        };
        let in_order = [
            score(true, [0, 0, 0]),
            score(true, [1, 0, 0]),
            score(true, [1, 1, 0]),
            score(false, [0, 0, 0]),
            score(true, [3, 3, 0]),
            score(true, [3, 0, 0]),
            score(true, [1, 1, 1]),
        ];
        assert!(in_order.is_sorted(), "{in_order:?}");
    }
}
