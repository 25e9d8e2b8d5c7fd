//! The default amounts of the additions to a counter.
//!
//! A total proves a lost or doubled addition only if no selection of the unanswered additions explains it. So the amounts are large
//! and random, and few of the large ones go unanswered.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;

/// Maelstrom's largest amount. Every large one is above it.
const SMALL_MAX: i64 = 5;
const LARGE_MAX: i64 = 1_000_000;
/// Bounds the sum of the sizes of all large amounts. A signed counter of 32 bits then has room for 50 million small ones.
const BUDGET: i64 = 2_000_000_000;
/// The search for a linearization tries each selection of the large additions without an outcome.
const LINEARIZABLE_OPEN_MAX: usize = 6;
/// The first additions mostly subtract, so that the total passes zero. The later ones mostly add, so that a run of lost or doubled
/// ones does not cancel out.
const FALLING_ADDITIONS: u64 = 16;
/// One in this number of additions goes against that direction.
const AGAINST_EVERY: u32 = 4;
/// Weight of the latest draw in the moving average of the additions in flight.
const AVERAGE_WEIGHT: f64 = 1.0 / 32.0;

pub(super) struct Amounts {
    has_negatives: bool,
    /// The rest of [`BUDGET`].
    left: i64,
    drawn: u64,
    /// Number of large additions without an outcome.
    open: usize,
    open_max: usize,
    /// The large amounts whose clients still wait, and the moving average of their number.
    in_flight: BTreeSet<i64>,
    usual_in_flight: f64,
    /// The nodes that have failed a request since they last acknowledged an addition.
    failing: BTreeSet<usize>,
}

impl Amounts {
    pub(super) fn new(has_negatives: bool, is_linearizable: bool) -> Amounts {
        let open_max = if is_linearizable { LINEARIZABLE_OPEN_MAX } else { usize::MAX };
        Amounts {
            has_negatives,
            left: BUDGET,
            drawn: 0,
            open: 0,
            open_max,
            in_flight: BTreeSet::new(),
            usual_in_flight: 0.0,
            failing: BTreeSet::new(),
        }
    }

    /// `None` if no further addition can be large.
    pub(super) fn draw(&mut self, node: Option<usize>, rng: &mut ChaCha8Rng) -> Option<i64> {
        // Such an addition will probably go unanswered, and equal amounts have the fewest sums.
        if node.is_some_and(|node| self.failing.contains(&node)) || self.is_stalled() {
            return Some(1);
        }
        // The square lets the amounts fall slowly: to 1,000 after about 120,000 additions.
        let largest = self.left * LARGE_MAX / BUDGET * self.left / BUDGET;
        if largest <= SMALL_MAX || self.open >= self.open_max {
            return None;
        }
        let size = rng.random_range(SMALL_MAX + 1..=largest);
        self.left -= size;
        self.open += 1;
        self.drawn += 1;
        let is_negative =
            self.has_negatives && rng.random_ratio(1, AGAINST_EVERY) != (self.drawn <= FALLING_ADDITIONS);
        let amount = if is_negative { -size } else { size };
        self.in_flight.insert(amount);
        Some(amount)
    }

    /// Whether far more additions wait than usual. Also updates the average.
    fn is_stalled(&mut self) -> bool {
        let in_flight = self.in_flight.len() as f64;
        self.usual_in_flight += (in_flight - self.usual_in_flight) * AVERAGE_WEIGHT;
        in_flight > 2.0 * self.usual_in_flight + 1.0
    }

    /// Takes the certain outcome of an addition.
    pub(super) fn settle(&mut self, amount: i64, has_effect: bool) {
        self.give_up(amount);
        if amount.abs() > SMALL_MAX {
            self.open = self.open.saturating_sub(1);
            self.left += if has_effect { 0 } else { amount.abs() };
        }
    }

    /// Notes that the client of an addition waits no longer.
    pub(super) fn give_up(&mut self, amount: i64) {
        self.in_flight.remove(&amount);
    }

    pub(super) fn set_failing(&mut self, node: usize, is_failing: bool) {
        if is_failing {
            self.failing.insert(node);
        } else {
            self.failing.remove(&node);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    fn rng() -> ChaCha8Rng {
        ChaCha8Rng::seed_from_u64(1)
    }

    /// Draws until no amount is large any more. No addition gets an answer.
    fn unanswered(amounts: &mut Amounts) -> impl Iterator<Item = i64> {
        let mut rng = rng();
        std::iter::from_fn(move || amounts.draw(None, &mut rng).inspect(|amount| amounts.give_up(*amount)))
    }

    #[test]
    fn stalled_store_gets_equal_amounts_but_not_a_slow_one() {
        let mut amounts = Amounts::new(false, false);
        let mut rng = rng();
        let mut waiting: Vec<i64> = (0..9).filter_map(|_| amounts.draw(None, &mut rng)).collect();
        assert_eq!(waiting[2..], [1; 7]);
        for at in (0..9).cycle().take(200) {
            amounts.settle(waiting[at], true);
            waiting[at] = amounts.draw(None, &mut rng).unwrap();
        }
        assert!(waiting.iter().all(|amount| *amount > SMALL_MAX), "{waiting:?}");
    }

    #[test]
    fn amounts_stay_large_for_long_and_their_sum_fits_32_bits() {
        let all: Vec<i64> = unanswered(&mut Amounts::new(false, false)).collect();
        assert!(all.iter().sum::<i64>() <= BUDGET && BUDGET < i32::MAX.into());
        assert!(all[5000..5100].iter().any(|amount| *amount > 100_000));
        assert!(all[100_000..100_100].iter().any(|amount| *amount > 1000));
    }

    #[test]
    fn failing_node_gets_equal_amounts() {
        let mut amounts = Amounts::new(false, false);
        let mut rng = rng();
        amounts.set_failing(1, true);
        assert_eq!(amounts.draw(Some(1), &mut rng), Some(1));
        assert!(amounts.draw(Some(0), &mut rng) > Some(SMALL_MAX));
        amounts.set_failing(1, false);
        assert!(amounts.draw(Some(1), &mut rng) > Some(SMALL_MAX));
    }

    #[test]
    fn linearizable_counter_has_few_open_large_additions() {
        let mut amounts = Amounts::new(false, true);
        let mut rng = rng();
        let open: Vec<i64> = unanswered(&mut amounts).collect();
        assert_eq!(open.len(), LINEARIZABLE_OPEN_MAX);
        amounts.settle(open[0], true);
        assert!(amounts.draw(None, &mut rng).is_some());
    }

    #[test]
    fn total_passes_zero_and_later_additions_do_not_cancel() {
        let all: Vec<i64> = unanswered(&mut Amounts::new(true, false)).take(1016).collect();
        let (first, later) = all.split_at(FALLING_ADDITIONS as usize);
        assert!(first.iter().sum::<i64>() < 0 && later.iter().any(|amount| *amount < 0));
        assert!(later.chunks(100).all(|run| run.iter().sum::<i64>() > LARGE_MAX));
    }
}
