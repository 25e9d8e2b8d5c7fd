//! Plans which operations with unknown outcome made the puts of a key that its versions prove to be missing.
//!
//! Each key is a small constraint problem: a known number of puts is missing between two responses that show the key,
//! and each put must find the value that it requires. The replay considers all keys and revisions at once, so it would
//! try the same few operations in thousands of equivalent places. A plan is only a hint on what to try first. It
//! ignores conflicts between keys that need the same revision.

use rustc_hash::{FxHashMap, FxHashSet};

use super::implied_writes::{Gap, ImpliedWrites, Link};

/// Maximum number of search steps before a key is left without a plan.
const TRIES_MAX: u32 = 20_000;
/// A key is planned only if it has at most this many candidate operations and places between known puts.
const OPERATIONS_MAX: usize = 64;
const PLACES_MAX: usize = 1_000;

/// Where an operation should take effect: between two revisions, both exclusive, and its turn among the planned
/// operations of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Window {
    pub(super) after: i64,
    pub(super) before: i64,
    pub(super) turn: usize,
}

/// Operations with unknown outcome on the planned keys, each with its window; `None` if the operation is not needed.
#[derive(Debug, Default)]
pub(super) struct WindowPlan {
    keys: FxHashSet<String>,
    windows: FxHashMap<usize, Option<Window>>,
}

/// An operation with unknown outcome.
pub(super) struct PlannedPut<'a> {
    pub(super) step: usize,
    pub(super) invoked: u64,
    pub(super) link: Link<'a>,
}

/// Free places for missing puts, as limited by the rest of the history.
pub(super) trait Places {
    /// Returns how many revisions between `after` and `before`, both exclusive, can be unreported puts of a key; at
    /// most `most`.
    fn room(&self, key: &str, after: i64, before: i64, most: usize) -> usize;
    /// Returns a time: an operation that took effect before the revision was invoked earlier than this.
    fn begun_before(&self, revision: i64) -> u64;
}

impl WindowPlan {
    /// Plans a key if its problem is small enough and has a solution.
    pub(super) fn add(
        &mut self,
        key: &str,
        unplaced: &[PlannedPut<'_>],
        implied: &ImpliedWrites<'_>,
        places: &impl Places,
    ) {
        if unplaced.len() > OPERATIONS_MAX {
            return;
        }
        let Some(gaps) = implied.gaps(key) else { return };
        let missing = gaps.iter().fold(0, |sum: usize, gap| sum.saturating_add(gap.missing));
        let places_count: usize = gaps.iter().map(|gap| gap.puts.len()).sum();
        if missing > unplaced.len() || places_count > PLACES_MAX {
            return;
        }
        let rooms: Vec<Vec<Room>> = gaps.iter().map(|gap| Room::all_of(key, gap, places)).collect();
        let mut search = PlanSearch {
            unplaced,
            gaps: &gaps,
            rooms: &rooms,
            dead: FxHashSet::default(),
            tries: 0,
            placed: Vec::new(),
        };
        if !search.solve_gap(0, 0) {
            return;
        }
        let placed = std::mem::take(&mut search.placed);
        self.keys.insert(key.to_owned());
        self.windows.extend(unplaced.iter().map(|candidate| (candidate.step, None)));
        for (turn, (candidate, after, before)) in placed.into_iter().enumerate() {
            self.windows.insert(unplaced[candidate].step, Some(Window { after, before, turn }));
        }
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.keys.contains(key)
    }

    /// Returns whether the plan lets a step create a revision; `true` if the step is not planned.
    pub(super) fn allows(&self, step: usize, revision: i64) -> bool {
        match self.windows.get(&step) {
            None => true,
            Some(window) => window.is_some_and(|window| window.after < revision && revision < window.before),
        }
    }

    pub(super) fn window(&self, step: usize) -> Option<Window> {
        self.windows.get(&step).copied().flatten()
    }
}

/// The room between two known puts of a key.
struct Room {
    after: i64,
    before: i64,
    size: usize,
    begun_before: u64,
}

impl Room {
    fn all_of(key: &str, gap: &Gap<'_>, places: &impl Places) -> Vec<Room> {
        let after = std::iter::once(gap.after).chain(gap.puts.iter().map(|(revision, _)| *revision));
        after
            .zip(&gap.puts)
            .map(|(after, (before, _))| Room {
                after,
                before: *before,
                size: places.room(key, after, *before, gap.missing),
                begun_before: places.begun_before(*before),
            })
            .collect()
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Planner<'a> {
    gap: usize,
    room: usize,
    /// Puts still missing in the gap.
    missing: usize,
    /// Puts that still fit in the room.
    size: usize,
    /// Bit set of the candidates used.
    used: u64,
    /// The value of the key, if known.
    holds: Option<&'a str>,
}

struct PlanSearch<'a> {
    unplaced: &'a [PlannedPut<'a>],
    gaps: &'a [Gap<'a>],
    rooms: &'a [Vec<Room>],
    /// States without a solution.
    dead: FxHashSet<Planner<'a>>,
    tries: u32,
    /// The placed candidates in order, each with the revisions between which it lies.
    placed: Vec<(usize, i64, i64)>,
}

impl<'a> PlanSearch<'a> {
    fn solve_gap(&mut self, gap: usize, used: u64) -> bool {
        let Some(found) = self.gaps.get(gap) else { return true };
        let size = self.rooms[gap].first().map_or(0, |room| room.size);
        self.solve(Planner { gap, room: 0, missing: found.missing, size, used, holds: found.holds })
    }

    fn solve(&mut self, state: Planner<'a>) -> bool {
        self.tries += 1;
        if self.tries > TRIES_MAX || self.dead.contains(&state) {
            return false;
        }
        let Planner { gap, room, missing, size, used, holds } = state;
        let Some(here) = self.rooms[gap].get(room) else {
            return missing == 0 && self.solve_gap(gap + 1, used);
        };
        let after = here.after;
        let before = here.before;
        let begun_before = here.begun_before;
        if missing > 0 && size > 0 {
            for (at, candidate) in self.unplaced.iter().enumerate() {
                if used & (1 << at) != 0 || candidate.invoked >= begun_before || !candidate.link.finds(holds)
                {
                    continue;
                }
                self.placed.push((at, after, before));
                let (used, holds) = (used | 1 << at, Some(candidate.link.leaves));
                if self.solve(Planner { missing: missing - 1, size: size - 1, used, holds, ..state }) {
                    return true;
                }
                self.placed.pop();
            }
        }
        let size = self.rooms[gap].get(room + 1).map_or(0, |next| next.size);
        let (_, link) = &self.gaps[gap].puts[room];
        let found = link.as_ref().is_none_or(|link| link.finds(holds));
        let holds = link.as_ref().map(|link| link.leaves);
        if found && self.solve(Planner { room: room + 1, size, holds, ..state }) {
            return true;
        }
        self.dead.insert(state);
        false
    }
}
