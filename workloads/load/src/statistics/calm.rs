//! Finds the intervals in which other programs left the machine alone.
//!
//! Beside a busy neighbour, the slowest requests are those that waited for a core. These waits are the same for both systems, so they hide
//! a regression, and they are many times as noisy as the store. A selection follows only from the CPU time of other programs, so it favours
//! neither system.

use super::sample::{IntervalSample, Run};

/// The calmest intervals, this share of all, give the level of the other programs at rest. That includes the parts of a store that
/// Assay does not see.
const CALMEST: f64 = 0.1;
/// An interval is calm up to the first of these shares of the machine above that level. The others bound wider selections.
const TOLERANCES: [f64; 3] = [0.1, 0.3, 0.6];
/// From this level on, a neighbour has never rested.
const CROWDED: f64 = 0.35;

/// Tells for each interval of each pair of runs whether it counts.
pub(super) type Selection = Vec<Vec<bool>>;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Calm {
    /// See [`levels`], for each pair of runs.
    levels: Vec<Vec<Option<f64>>>,
    /// The share of the machine that other programs took in the calmest intervals.
    pub others_share: f64,
}

impl Calm {
    /// For runs in [slices](super::Design::Slices).
    pub fn of([before, after]: [&[Run]; 2]) -> Calm {
        let levels: Vec<Vec<Option<f64>>> =
            before.iter().zip(after).map(|(one, other)| levels(one, other)).collect();
        let mut known: Vec<f64> = levels.iter().flatten().flatten().copied().collect();
        known.sort_by(f64::total_cmp);
        let others_share = known.get((known.len() as f64 * CALMEST) as usize).copied().unwrap_or_default();
        Calm { levels, others_share }
    }

    /// From the calm intervals to ever more disturbed ones. None has all intervals.
    pub(super) fn selections(&self) -> Vec<Selection> {
        let up_to = |tolerance: f64| {
            let is_kept =
                |level: &Option<f64>| level.is_none_or(|level| level <= self.others_share + tolerance);
            self.levels.iter().map(|pair| pair.iter().map(is_kept).collect()).collect()
        };
        let mut all: Vec<Selection> = TOLERANCES.map(up_to).into();
        all.dedup();
        all.retain(|selection| selection.iter().flatten().any(|is_kept| !is_kept));
        all
    }

    /// The share of the intervals that are not calm.
    pub fn disturbed_share(&self) -> f64 {
        let calmest = self.selections().into_iter().next().unwrap_or_default().concat();
        calmest.iter().filter(|is_calm| !**is_calm).count() as f64 / calmest.len().max(1) as f64
    }

    /// Whether even the calmest intervals had a busy neighbour.
    pub fn is_crowded(&self) -> bool {
        self.others_share >= CROWDED
    }
}

/// For each interval, the largest share of other programs in it and beside it. A neighbour may begin in the last moments of an
/// interval, and the requests that it delays may end in the next one.
fn levels(one: &Run, other: &Run) -> Vec<Option<f64>> {
    let others = |(one, other): (&IntervalSample, &IntervalSample)| {
        let [one, other] = [one.cpu?, other.cpu?];
        Some((one.busy_share.midpoint(other.busy_share) - one.own_share - other.own_share).max(0.0))
    };
    let shares: Vec<Option<f64>> = one.intervals.iter().zip(&other.intervals).map(others).collect();
    let around = |at: usize| {
        shares[at.saturating_sub(1)..shares.len().min(at + 2)].iter().flatten().copied().reduce(f64::max)
    };
    (0..shares.len()).map(around).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resources::CpuUse;

    /// Each letter is an interval: `n` has a busy neighbour, and `s` a busy store.
    fn calm(letters: &str) -> Calm {
        let interval = |letter| {
            let busy_share = if letter == '.' { 0.2 } else { 0.9 };
            let own_share = if letter == 's' { 0.4 } else { 0.05 };
            IntervalSample {
                cpu: Some(CpuUse { busy_share, own_share, servers_s: None }),
                ..Default::default()
            }
        };
        let runs = [Run { intervals: letters.chars().map(interval).collect(), ..Run::default() }];
        Calm::of([&runs; 2])
    }

    #[test]
    fn only_the_work_of_other_programs_disturbs() {
        let mixed = calm("..ss..nn..");
        let marks: String =
            mixed.selections()[0][0].iter().map(|is_calm| if *is_calm { '.' } else { 'x' }).collect();
        assert_eq!((marks.as_str(), mixed.is_crowded()), (".....xxxx.", false));
        let crowded = calm("nnnnnn");
        assert_eq!((crowded.disturbed_share(), crowded.is_crowded()), (0.0, true));
    }
}
