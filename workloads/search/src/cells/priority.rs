//! Orders the situations of a round: the one with the fewest proven tries for its cost comes first.

use super::ledger::Tally;

/// The unit of a score is the first try of a basic situation.
const BASIC: f64 = 1.0;
/// The other situations are spread over this range, so that the basic ones are played again among them.
const OTHERS: [f64; 2] = [4.0, 12.0];
/// Each try in which the situation arose, and each in vain.
const AROSE: f64 = 4.0;
const IN_VAIN: f64 = 3.0;
/// A situation that has never arisen in so many tries is taken for impossible, until all others have had several.
const TRIES_MAX: u32 = 3;
const FUTILE: f64 = 20.0;
/// The weight of tries under other settings or workloads.
const ELSEWHERE: f64 = 0.3;
/// A finding ends its round, and would hide the cells after it.
const FINDING: f64 = 40.0;
const SUSPICION: f64 = 20.0;

pub(super) struct Standing {
    pub(super) is_basic: bool,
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
    /// The lowest score comes first.
    pub(super) fn score(&self) -> f64 {
        let of_tries = |tally: Tally| {
            f64::from(tally.arose) * AROSE + f64::from(tally.tries.saturating_sub(tally.arose)) * IN_VAIN
        };
        let rank = if self.is_basic {
            BASIC + self.lot / 2.0
        } else {
            OTHERS[0] + (OTHERS[1] - OTHERS[0]) * self.lot
        };
        let mut all = self.here;
        all.add(self.elsewhere);
        let is_futile = self.here.arose == 0 && self.here.tries >= TRIES_MAX;
        let penalty = if is_futile { FUTILE } else { 0.0 } + if all.findings > 0 { FINDING } else { 0.0 };
        // A wait costs no CPU time, so the cost grows more slowly than the time.
        let relative_time = f64::from(all.took_ms) / f64::from(all.tries) / self.usual_ms;
        let cost = if relative_time.is_normal() { relative_time.sqrt().clamp(0.7, 2.0) } else { 1.0 };
        (rank
            + of_tries(self.here)
            + of_tries(self.elsewhere) * ELSEWHERE
            + self.suspicion * SUSPICION
            + penalty)
            * cost
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untried_basics_come_first_and_cells_with_findings_last() {
        let score = |is_basic, [tries, arose, findings]: [u32; 3]| {
            let here = Tally { tries, arose, findings, took_ms: tries * 1000 };
            Standing {
                is_basic,
                lot: 0.5,
                here,
                elsewhere: Tally::default(),
                suspicion: 0.0,
                usual_ms: 1000.0,
            }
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
