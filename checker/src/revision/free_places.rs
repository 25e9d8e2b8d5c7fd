//! Finds places for the puts that no response reports, as input for planning the keys.

use super::candidates::{Candidates, KeyCandidates, STEPS_OF_A_TRY};
use super::implied_writes::Link;
use super::plan::{Places, PlannedPut, WindowPlan};
use super::step::Step;
use crate::budget::{Pace, Stop};

/// Maximum number of revisions examined for a free place between two puts of a key.
const ROOM_LOOK: usize = 4096;

/// Plans the keys that are written only by single-key requests.
pub(super) fn planned(candidates: &Candidates<'_>, pace: &mut Pace<'_>) -> Result<WindowPlan, Stop> {
    let mut plan = WindowPlan::default();
    if !candidates.range_writers.is_empty() {
        return Ok(plan);
    }
    let mut made: Vec<i64> = candidates.pinned_at.keys().copied().collect();
    let answered =
        candidates.order.iter().map(|index| &candidates.steps[*index]).filter(|step| step.is_write());
    made.extend(answered.map(|step| step.rev));
    made.sort_unstable();
    let places = FreePlaces { candidates, made };
    for KeyCandidates { key, steps, .. } in &candidates.by_key {
        let free = steps.iter().filter(|index| !candidates.pinned.contains_key(index));
        let unplaced: Option<Vec<PlannedPut<'_>>> = free
            .map(|&index| {
                let Step { request, invoked, .. } = &candidates.steps[index];
                let (written, link) = Link::of(request)?;
                (written == key).then_some(PlannedPut { step: index, invoked: *invoked, link })
            })
            .collect();
        if let Some(unplaced) = unplaced {
            pace.steps(STEPS_OF_A_TRY * (1 + unplaced.len()))?;
            plan.add(key, &unplaced, &candidates.implied, &places);
        }
    }
    Ok(plan)
}

struct FreePlaces<'a> {
    candidates: &'a Candidates<'a>,
    /// Revisions with a known creator, sorted.
    made: Vec<i64>,
}

impl Places for FreePlaces<'_> {
    fn room(&self, key: &str, after: i64, before: i64, most: usize) -> usize {
        let open = |revision: &i64| {
            self.made.binary_search(revision).is_err()
                && !self.candidates.evidence.excludes_write(key, *revision)
                && self.candidates.evidence.of(*revision).is_empty()
        };
        // Latest first: responses more often rule out a write soon after an earlier write of the key.
        (after + 1..before).rev().take(ROOM_LOOK).filter(open).take(most).count()
    }

    fn begun_before(&self, revision: i64) -> u64 {
        let proves = |index: &usize| self.candidates.steps[*index].proves() < revision;
        self.candidates.first_return[self.candidates.order.partition_point(proves)]
    }
}
