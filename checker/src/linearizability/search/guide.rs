//! Lets a narrow search follow a guessed order of the writes.
//!
//! The search then holds about one configuration and knows its future, so a problem with costly steps can fetch them in bulk. A
//! wrong guess costs only time: it counts as dropped configurations, so the search goes back and tries without it.

use super::super::frontier::{Bit, Frontier};
use super::super::table::{Class, Problem, SEVERAL, StateId};
use super::{OpenCalls, Search, invoked};

/// Number of steps at which a walk ends.
const WALK_STEPS_MAX: usize = 1024;
/// The guess may lead to this many dead ends, and to one more in [`RETURNS_PER_FAILURE`] returns. More cost more than it saves.
const FAILURES_MAX: u64 = 2;
const RETURNS_PER_FAILURE: u64 = 1000;

/// An invoked write that has a rank in the guessed order.
#[derive(Clone, Copy, Debug)]
pub(super) struct RankedWrite {
    rank: usize,
    bit: Bit,
}

#[derive(Default)]
pub(super) struct Guide {
    /// The calls by rank, each with the first return among it and the later ones.
    order: Vec<(usize, u64)>,
    /// By call.
    ranks: Vec<Option<usize>>,
    failures: u64,
    /// The states before the writes of the last walk, which began at the rank `walk_start`.
    walk: Vec<StateId>,
    walk_start: usize,
}

impl Guide {
    pub(super) fn new(problem: &dyn Problem) -> Guide {
        let mut order: Vec<(usize, u64)> = problem.guessed_order().iter().map(|call| (*call, 0)).collect();
        let mut ranks = vec![None; if order.is_empty() { 0 } else { problem.calls() }];
        let mut first_return = u64::MAX;
        for (rank, (call, deadline)) in order.iter_mut().enumerate().rev() {
            first_return = first_return.min(problem.returned(*call).unwrap_or(u64::MAX));
            *deadline = first_return;
            ranks[*call] = Some(rank);
        }
        Guide { order, ranks, ..Guide::default() }
    }

    pub(super) fn is_trusted(&self, done: u64) -> bool {
        !self.order.is_empty() && self.failures <= FAILURES_MAX + done / RETURNS_PER_FAILURE
    }

    pub(super) fn count_failure(&mut self) {
        self.failures += 1;
    }

    pub(super) fn open(&self, window: &mut OpenCalls, call: usize, bit: Bit) {
        if let Some(&Some(rank)) = self.ranks.get(call) {
            let at = window.ranked.partition_point(|other| other.rank < rank);
            window.ranked.insert(at, RankedWrite { rank, bit });
        }
    }

    pub(super) fn close(&self, window: &mut OpenCalls, call: usize) {
        if let Some(&Some(rank)) = self.ranks.get(call) {
            window.ranked.retain(|other| other.rank > rank);
        }
    }
}

impl Search<'_> {
    /// Collects in `after` the configurations that explain a return with the next writes of the guess.
    pub(super) fn follow_guess(
        &mut self,
        window: &OpenCalls,
        before: &Frontier,
        (event, returns): (usize, usize),
        after: &mut Frontier,
    ) {
        after.clear();
        let returning = self.bits[returns];
        for index in (0..before.len()).filter(|index| before.is_alive(*index)) {
            let mut state = before.state(index);
            self.load(before.row(index));
            self.apply_reads(state, window);
            for write in &window.ranked {
                if returning.is_set(&self.row) {
                    break;
                }
                if write.bit.is_set(&self.row) {
                    continue;
                }
                self.walk(window, event, state, write.rank);
                let class = self.transitions.problem().class(self.guide.order[write.rank].0);
                let Some(next) = self.transitions.step(state, class).filter(|next| next & SEVERAL == 0)
                else {
                    break;
                };
                state = next;
                write.bit.set(&mut self.row);
                self.apply_reads(state, window);
            }
            if returning.is_set(&self.row) && after.len() < self.width {
                self.add_after(after, state, returning);
            }
        }
    }

    /// Announces the writes from a rank on, each with the reads that may come just before it, unless the last walk has
    /// covered them. Walks get longer while the search keeps to them.
    fn walk(&mut self, window: &OpenCalls, event: usize, state: StateId, rank: usize) {
        let guide = &mut self.guide;
        let kept_to = rank.checked_sub(guide.walk_start).filter(|at| guide.walk.get(*at) == Some(&state));
        let length = match kept_to {
            Some(at) if at + 1 < guide.walk.len() => return,
            Some(_) => 2 * guide.walk.len(),
            None => 2,
        };
        let problem = self.transitions.problem();
        let mut later = invoked(&self.events[event..]).take(WALK_STEPS_MAX).peekable();
        let mut reads: Vec<usize> = window.reads.iter().map(|read| read.call).collect();
        let mut batches = vec![vec![problem.class(guide.order[rank].0)]];
        let mut steps = 0;
        for &[(previous, _), (write, deadline)] in guide.order[rank..].array_windows().take(length - 1) {
            while let Some(call) = later.next_if(|call| problem.invoked(*call) <= deadline) {
                reads.extend(problem.is_read_only(problem.class(call)).then_some(call));
            }
            reads.retain(|read| problem.returned(*read) >= Some(problem.invoked(previous)));
            let mut batch: Vec<Class> = reads.iter().map(|read| problem.class(*read)).collect();
            batch.sort_unstable();
            batch.dedup();
            batch.insert(0, problem.class(write));
            steps += batch.len();
            batches.push(batch);
            if steps >= WALK_STEPS_MAX || later.peek().is_none() {
                break;
            }
        }
        guide.walk = self.transitions.problem_mut().walk(state, batches);
        guide.walk_start = rank;
    }
}
