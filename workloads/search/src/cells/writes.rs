//! Finds out how many writes it takes until the store does something new, such as a snapshot or a new segment of its log.
//! Only the unlisted situations use that.

use crate::acts::{Act, Company, Side, Stop, Work};
use crate::point::{Event, Point};
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;

/// The numbers of bursts in the trials. The listed situations have one burst, of about a hundred writes. Further ones would slow down the
/// rest of their round, and its checks.
const BURSTS: [usize; 3] = [3, 8, 20];

#[derive(Default)]
pub(super) struct Writes {
    trials: usize,
    /// The calls and messages that were known before the first trial.
    known: BTreeSet<Point>,
    /// The bursts of the first trial with new events, and those events.
    found: Option<(usize, Vec<Event>)>,
}

impl Writes {
    /// The bursts and the acts of the next trial; `None` if none is due. The second side misses the writes if the company leaves it out.
    pub(super) fn next_trial(&self, company: Company) -> Option<(usize, Vec<Act>)> {
        let bursts = *BURSTS.get(self.trials)?;
        let watched = |company, work| Act::new(Side::First, company, work).until(Stop::Watch);
        let mut acts = vec![watched(company, Work::ManyWrites); bursts];
        acts.push(watched(Company::All, Work::None));
        self.found.is_none().then_some((bursts, acts))
    }

    pub(super) fn begin_trial(&mut self, known: &[Event]) {
        if self.trials == 0 {
            self.known = known.iter().map(|event| event.point.clone()).collect();
        }
        self.trials += 1;
    }

    pub(super) fn end_trial(&mut self, bursts: usize, mut seen: Vec<Event>) {
        seen.retain(|event| !self.known.contains(&event.point));
        tracing::debug!(bursts, ?seen, "new events after many writes");
        if !seen.is_empty() && self.found.is_none() {
            self.found = Some((bursts, seen));
        }
    }

    /// Gives a situation that many writes before its own, which then end at one of the new events or as before. Returns the number of the
    /// further bursts.
    pub(super) fn lengthen(&self, acts: &mut Vec<Act>, rng: &mut ChaCha8Rng) -> usize {
        let (Some((bursts, events)), Some(at)) =
            (&self.found, acts.iter().position(|act| act.work == Work::ManyWrites))
        else {
            return 0;
        };
        let Act { side, company, stop, .. } = acts[at].clone();
        let at_event = events
            .choose(rng)
            .into_iter()
            .flat_map(|event| [Stop::Before, Stop::After].map(|stop| stop(event.clone())));
        let stops: Vec<Stop> = at_event.chain([stop]).collect();
        // The first burst keeps the fault and the election with which the act begins.
        acts[at].stop = Stop::AtEnd;
        let burst = Act::new(side, company, Work::ManyWrites);
        let last = burst.clone().until(stops.choose(rng).cloned().unwrap_or_default());
        acts.splice(at + 1..at + 1, vec![burst; bursts - 2].into_iter().chain([last]));
        bursts - 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn writes_grow_until_the_store_does_something_new() {
        let [usual, new] = ["append", "snapshot"].map(|name| Event::anywhere(Point::Send(Some(name.into()))));
        let mut writes = Writes::default();
        let mut acts = vec![Act::new(Side::First, Company::Majority, Work::ManyWrites)];
        let rng = &mut ChaCha8Rng::seed_from_u64(0);
        for (bursts, seen) in BURSTS.into_iter().zip([vec![usual.clone()], vec![usual.clone(), new]]) {
            assert_eq!(writes.lengthen(&mut acts, rng), 0);
            assert_eq!(writes.next_trial(Company::All).map(|(_, acts)| acts.len()), Some(bursts + 1));
            writes.begin_trial(std::slice::from_ref(&usual));
            writes.end_trial(bursts, seen);
        }
        assert_eq!(writes.next_trial(Company::All), None);
        writes.lengthen(&mut acts, rng);
        assert_eq!(acts.len(), BURSTS[1]);
    }
}
