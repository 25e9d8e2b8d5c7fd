//! Predicts the next write from the order in which a member received its requests: a member that cannot make progress
//! queues requests and forwards them in that order later.
//!
//! So if many steps without a response took effect much later, their order is known, except for how the queues of
//! several members interleave. The prediction only decides which steps are tried first.

use rustc_hash::FxHashMap;

use super::candidates::{Candidates, STEPS_OF_A_TRY, UsedSteps};
use super::conflicts::Creation;
use super::cursor::Creator;
use crate::budget::{Pace, Stop};
use crate::spec::kv::Store;

/// Number of revisions examined before and after the current one to find each member's position.
const AROUND_MAX: i64 = 512;
/// Maximum number of steps of one member that are tried at a revision.
const TRIED_MAX: usize = 8;
/// Maximum number of free steps examined to find them.
const LOOKED_AT_MAX: usize = 1024;

/// The position of one member's queue: the nearest revisions before and after the current one that are known or chosen
/// to have been created by a step of this member, each with the step's invocation time.
#[derive(Clone, Copy, Debug, Default)]
struct QueuePosition {
    last: Option<(i64, u64)>,
    next: Option<(i64, u64)>,
    /// The next unreported revision that is known to belong to this member: its queue must have reached that step by
    /// then.
    due: Option<i64>,
}

/// The positions of all members before an unreported revision.
struct QueuePositions {
    of: FxHashMap<u32, QueuePosition>,
    /// Later revisions with a known creator, sorted.
    known: Vec<i64>,
}

impl QueuePositions {
    fn of(&self, member: u32) -> QueuePosition {
        self.of.get(&member).copied().unwrap_or_default()
    }

    /// Returns how many revisions in `[from, to)` have no known creator.
    fn room(&self, from: i64, to: i64) -> i64 {
        to - from - self.known.partition_point(|known| *known < to) as i64
    }
}

/// Steps of one member that may be next.
struct MemberQueue {
    member: u32,
    queue_position: QueuePosition,
    steps: Vec<usize>,
    /// Whether the queue must advance now to reach its due revision in time.
    urgent: bool,
}

impl Candidates<'_> {
    /// Returns steps with unknown outcome that may be next in line for the store's next revision, the most likely last.
    ///
    /// # Errors
    /// [`Stop`] if the budget of `pace` ends before.
    pub(super) fn next_queued(
        &self,
        store: &mut Store,
        position: usize,
        made: &[Creation],
        used: &UsedSteps,
        pace: &mut Pace<'_>,
    ) -> Result<Vec<usize>, Stop> {
        let revision = store.rev() + 1;
        let queue_positions = self.queue_positions(revision, position, made);
        let mut queues = self.queues(&queue_positions, position, used);
        let tries: usize = queues.iter().map(|queue| queue.steps.len()).sum();
        pace.steps(STEPS_OF_A_TRY * tries)?;
        self.find_urgent(&mut queues, &queue_positions, store);
        // Urgent lines come first, then the line that made the previous revision, then lines without a due revision.
        queues.sort_by_key(|MemberQueue { queue_position, urgent, .. }| {
            let goes_on = queue_position.last.is_some_and(|(last, _)| last == revision - 1);
            (!urgent, !goes_on, queue_position.due.is_some())
        });
        // A switch to another member's queue is more likely than a skipped step within one queue.
        let likely: Vec<Vec<usize>> = queues.iter().map(|queue| self.writing_now(queue, store)).collect();
        let turns = (0..TRIED_MAX).flat_map(|turn| likely.iter().filter_map(move |steps| steps.get(turn)));
        let mut queue: Vec<usize> = turns.copied().collect();
        queue.reverse();
        Ok(queue)
    }

    /// Returns, for each member, the unused steps that were invoked between its known ones.
    fn queues(
        &self,
        queue_positions: &QueuePositions,
        position: usize,
        used: &UsedSteps,
    ) -> Vec<MemberQueue> {
        // For members without a known write, only the steps invoked since the last response are considered.
        let since = position.checked_sub(1).map_or(0, |before| self.invoked(self.order[before]));
        let after =
            |queue_position: &QueuePosition| queue_position.last.map_or(since, |(_, invoked)| invoked);
        let least = queue_positions.of.values().map(after).min().map_or(since, |least| least.min(since));
        let from = self.free.partition_point(|index| self.invoked(*index) <= least);
        let to = self.begun(position).max(from);
        let mut queues: Vec<MemberQueue> = Vec::new();
        for &index in self.free[from..to].iter().take(LOOKED_AT_MAX) {
            let member = self.steps[index].member;
            let queue_position = queue_positions.of(member);
            let at = self.invoked(index);
            if at <= after(&queue_position)
                || queue_position.next.is_some_and(|(_, invoked)| at >= invoked)
                || used.contains_key(&index)
            {
                continue;
            }
            match queues.iter_mut().find(|queue| queue.member == member) {
                Some(queue) => queue.steps.push(index),
                None => {
                    queues.push(MemberQueue { member, queue_position, steps: vec![index], urgent: false })
                }
            }
        }
        queues
    }

    /// Marks the lines that leave no room for others before their due revision.
    fn find_urgent(&self, queues: &mut [MemberQueue], queue_positions: &QueuePositions, store: &mut Store) {
        queues.sort_by_key(|queue| queue.queue_position.due.unwrap_or(i64::MAX));
        let mut needed = 0;
        for at in 0..queues.len() {
            let Some(due) = queues[at].queue_position.due else { return };
            let room = queue_positions.room(store.rev() + 1, due);
            needed += self.count_writes(&queues[at].steps, room, store);
            if needed >= room {
                queues[..=at].iter_mut().for_each(|queue| queue.urgent = true);
            }
        }
    }

    /// Returns how many revisions the steps would create one after the other. Counting stops at `enough`.
    fn count_writes(&self, steps: &[usize], enough: i64, store: &mut Store) -> i64 {
        let before = store.mark();
        let mut done = 0;
        for index in steps {
            if store.rev() - before.rev() >= enough {
                break;
            }
            self.try_step(*index, store);
            done += 1;
        }
        let writes = store.rev() - before.rev();
        for index in &steps[..done] {
            store.take_back(&self.steps[*index].request, before);
        }
        store.go_back(before);
        writes
    }

    /// Returns the first steps of a line that would write something now.
    fn writing_now(&self, queue: &MemberQueue, store: &mut Store) -> Vec<usize> {
        let writes = |index: &usize| self.count_writes(&[*index], 1, store) > 0;
        queue.steps.iter().copied().filter(writes).take(TRIED_MAX).collect()
    }

    fn try_step(&self, index: usize, store: &mut Store) {
        store.set_compacted(self.compacted_before(index));
        // A rejected request writes nothing.
        let _ = store.apply(&self.steps[index].request);
        store.set_compacted(0);
    }

    fn queue_positions(&self, revision: i64, position: usize, made: &[Creation]) -> QueuePositions {
        let mut queue_positions: FxHashMap<u32, QueuePosition> = FxHashMap::default();
        let chosen = made.iter().rev().filter_map(|made| match made.by {
            Creator::Step(index) => Some((made.revision, index)),
            Creator::Other => None,
        });
        let answered = self.order[..position].iter().rev().filter(|index| self.steps[**index].is_write());
        let answered = answered.map(|index| (self.steps[*index].rev, *index));
        let is_near = |(at, _): &(i64, usize)| revision - at < AROUND_MAX;
        for (at, index) in chosen.take_while(is_near).chain(answered.take_while(is_near)) {
            let last = &mut queue_positions.entry(self.steps[index].member).or_default().last;
            *last = (*last).max(Some((at, self.invoked(index))));
        }
        let mut known = Vec::new();
        for (at, index) in
            self.known_after(revision, position).take_while(|(at, _)| at - revision < AROUND_MAX)
        {
            known.push(at);
            // A step that began after all earlier ones had finished says nothing about the queue.
            if self.invoked(index) < self.first_return(position) {
                let queue_position = queue_positions.entry(self.steps[index].member).or_default();
                queue_position.next.get_or_insert((at, self.invoked(index)));
                if self.is_pinned(index) {
                    queue_position.due.get_or_insert(at);
                }
            }
        }
        QueuePositions { of: queue_positions, known }
    }
}
