//! The sums that a selection of some amounts can have.

/// The least and the greatest value.
pub(super) type Range = (i128, i128);

/// Ascending ranges with gaps between them. There is at least one.
#[derive(Clone)]
pub(super) struct Sums(Vec<Range>);

impl Sums {
    pub(super) fn new(range: Range) -> Sums {
        Sums(vec![range])
    }

    /// Adds an amount that may be part of each sum or not. That can double the number of ranges.
    pub(super) fn add(&mut self, amount: i128) {
        let ranges = &mut self.0;
        let shifted: Vec<Range> =
            ranges.iter().map(|(least, most)| (least + amount, most + amount)).collect();
        ranges.extend(shifted);
        ranges.sort();
        ranges.dedup_by(|next, range| {
            let joins = next.0 - range.1 <= 1;
            if joins {
                range.1 = range.1.max(next.1);
            }
            joins
        });
    }

    pub(super) fn count_ranges(&self) -> usize {
        self.0.len()
    }

    pub(super) fn bounds(&self) -> Range {
        (self.0[0].0, self.0[self.0.len() - 1].1)
    }

    pub(super) fn contains(&self, sum: i128) -> bool {
        self.0.iter().any(|(least, most)| (*least..=*most).contains(&sum))
    }

    /// Returns the nearest sums below and above a value that lies in a gap.
    pub(super) fn gap_around(&self, value: i128) -> Option<Range> {
        let mut gaps = self.0.array_windows().map(|[one, next]| (one.1, next.0));
        gaps.find(|(below, above)| *below < value && value < *above)
    }
}
