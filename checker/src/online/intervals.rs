//! Sets of keys, as intervals in key order.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::spec::kv_types::KeyRange;

/// A set of keys: disjoint intervals, each from its start key to an exclusive end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Intervals(BTreeMap<String, UpperBound>);

/// The end of an interval. The derived order is intended: an unbounded interval ends last.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum UpperBound {
    Before(String),
    Never,
}

/// Converts a range to an interval; `None` if it is empty.
fn interval(keys: &KeyRange) -> Option<(String, UpperBound)> {
    let start = keys.key.clone();
    let end = match keys.end.as_deref() {
        // A key followed by a zero byte is its direct successor.
        None | Some("") => UpperBound::Before(format!("{start}\0")),
        Some("\0") => UpperBound::Never,
        Some(end) => UpperBound::Before(end.to_owned()),
    };
    (UpperBound::Before(start.clone()) < end).then_some((start, end))
}

impl Intervals {
    pub(super) fn add(&mut self, keys: &KeyRange) {
        let Some((mut start, mut end)) = interval(keys) else { return };
        for (other, other_end) in self.touching(&start, &end) {
            self.0.remove(&other);
            start = start.min(other);
            end = end.max(other_end);
        }
        self.0.insert(start, end);
    }

    pub(super) fn add_all(&mut self, other: &Intervals) {
        for (start, end) in &other.0 {
            let end = match end {
                UpperBound::Before(end) => end.clone(),
                UpperBound::Never => "\0".to_owned(),
            };
            self.add(&KeyRange { key: start.clone(), end: Some(end) });
        }
    }

    pub(super) fn remove(&mut self, keys: &KeyRange) {
        let Some((start, end)) = interval(keys) else { return };
        for (other, other_end) in self.touching(&start, &end) {
            self.0.remove(&other);
            if other < start {
                self.0.insert(other, UpperBound::Before(start.clone()));
            }
            if let UpperBound::Before(end) = &end
                && other_end > UpperBound::Before(end.clone())
            {
                self.0.insert(end.clone(), other_end);
            }
        }
    }

    /// Returns whether a range and this set have a key in common.
    pub(super) fn meets(&self, keys: &KeyRange) -> bool {
        interval(keys).is_some_and(|(start, end)| {
            self.touching(&start, &end).iter().any(|(other, other_end)| {
                UpperBound::Before(other.clone()) < end && *other_end > UpperBound::Before(start.clone())
            })
        })
    }

    /// Returns the intervals that overlap the given one or are directly adjacent to it.
    fn touching(&self, start: &str, end: &UpperBound) -> Vec<(String, UpperBound)> {
        let before = self.0.range::<str, _>((Bound::Unbounded, Bound::Included(start))).next_back();
        let after = self.0.range::<str, _>((Bound::Excluded(start), Bound::Unbounded));
        let inside = after.take_while(|(other, _)| UpperBound::Before((*other).clone()) <= *end);
        let reaches =
            |(_, other_end): &(&String, &UpperBound)| **other_end >= UpperBound::Before(start.to_owned());
        let reaching = before.into_iter().filter(reaches);
        reaching.chain(inside).map(|(key, end)| (key.clone(), end.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAMES: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

    fn range(key: &str, end: Option<&str>) -> KeyRange {
        KeyRange { key: key.into(), end: end.map(String::from) }
    }

    /// Returns all ranges over a few names, including empty and inverted ones.
    fn ranges() -> Vec<KeyRange> {
        let ends = NAMES.iter().map(|name| Some(*name)).chain([None, Some("\0")]);
        ends.flat_map(|end| NAMES.map(|name| range(name, end))).collect()
    }

    #[test]
    fn interval_set_contains_added_and_not_removed_values() {
        // Compares every combination of three steps with a check of each single key.
        let has = |keys: &KeyRange, name: &str| crate::spec::kv::covers(keys, name);
        let ranges = ranges();
        for first in &ranges {
            for second in &ranges {
                for third in ranges.iter().step_by(5) {
                    let mut set = Intervals::default();
                    set.add(first);
                    set.add(second);
                    set.remove(third);
                    for name in NAMES {
                        let held = (has(first, name) || has(second, name)) && !has(third, name);
                        let meets = set.meets(&range(name, None));
                        assert_eq!(meets, held, "{first:?} {second:?} {third:?} {name}");
                    }
                    let mut again = Intervals::default();
                    again.add_all(&set);
                    assert_eq!(again, set);
                }
            }
        }
    }

    #[test]
    fn adjacent_ranges_do_not_overlap() {
        let mut set = Intervals::default();
        set.add(&range("b", Some("d")));
        for (keys, meets) in [
            (range("a", Some("b")), false),
            (range("d", None), false),
            (range("d", Some("\0")), false),
            (range("c", None), true),
            (range("a", Some("\0")), true),
            (range("c", Some("b")), false),
        ] {
            assert_eq!(set.meets(&keys), meets, "{keys:?}");
        }
        set.remove(&range("a", Some("\0")));
        assert_eq!(set, Intervals::default());
    }
}
