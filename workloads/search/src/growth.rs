//! How the coverage of a search grew over time.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Beyond this number, neighbouring steps are joined.
const STEPS_MAX: usize = 200;

/// For each name, the end of the first round that covered it.
pub(super) type FirstTimes = BTreeMap<String, f64>;

/// All times are in s from the start of the search.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Growth {
    pub(super) steps: Vec<Step>,
    pub(super) workloads: FirstTimes,
    pub(super) faults: FirstTimes,
    pub(super) message_types: FirstTimes,
    /// When each held for the first time.
    pub(super) assertions: FirstTimes,
}

/// The rounds that ended since the step before.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Step {
    pub(super) at_s: f64,
    pub(super) rounds: u64,
    pub(super) faults: u64,
}

impl Growth {
    pub(super) fn add_steps(&mut self, steps: impl IntoIterator<Item = Step>) {
        self.steps.extend(steps);
        self.steps.sort_by(|one, other| one.at_s.total_cmp(&other.at_s));
        while self.steps.len() > STEPS_MAX {
            // Joining the closest pair keeps the steps spread over the whole search.
            let span =
                |at: &usize| self.steps[*at].at_s - at.checked_sub(2).map_or(0.0, |at| self.steps[at].at_s);
            let closest = (1..self.steps.len()).min_by(|one, other| span(one).total_cmp(&span(other)));
            let at = closest.unwrap_or(1) - 1;
            let earlier = self.steps.remove(at);
            self.steps[at].rounds += earlier.rounds;
            self.steps[at].faults += earlier.faults;
        }
    }

    /// Adds the growth of a worker, which has searched at the same time.
    pub(super) fn add(&mut self, other: Growth) {
        self.add_steps(other.steps);
        for (own, more) in [
            (&mut self.workloads, other.workloads),
            (&mut self.faults, other.faults),
            (&mut self.message_types, other.message_types),
            (&mut self.assertions, other.assertions),
        ] {
            for (name, at_s) in more {
                own.entry(name).and_modify(|first| *first = first.min(at_s)).or_insert(at_s);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_search_keeps_its_sums_in_few_even_steps() {
        let mut growth = Growth::default();
        for at_s in 1..=2000 {
            growth.add_steps([Step { at_s: at_s.into(), rounds: 1, faults: 2 }]);
        }
        assert_eq!(growth.steps.len(), STEPS_MAX);
        assert_eq!(growth.steps.iter().map(|step| step.faults).sum::<u64>(), 4000);
        assert!(growth.steps.iter().all(|step| step.rounds <= 30), "{growth:?}");
    }
}
