//! When a leader writes the remaining time of each lease to the log.
//!
//! A renewal must first withdraw the lease's checkpoint, which costs a write. So a lease that is kept alive gets no
//! checkpoint, and the checkpoints of the others become rarer with time.

use rustc_hash::FxHashMap;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Checkpoints are in whole seconds, so an earlier one would repeat the last.
const INTERVAL_MIN: Duration = Duration::from_secs(1);
/// etcd's only interval.
const INTERVAL_MAX: Duration = Duration::from_secs(300);

/// The number of a batch of checkpoints within a term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchNumber(u64);

/// A checkpoint of this term that would let the next leader forget a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outdated {
    /// It may still enter the log, and then behind its withdrawal.
    InFlight,
    /// It can be withdrawn.
    Written(BatchNumber),
}

#[derive(Debug, Default)]
pub(super) struct Schedule {
    leases: FxHashMap<i64, Slot>,
    /// One entry for each lease. A renewal leaves it in place; an entry that comes up early is put back.
    queue: BTreeSet<(Instant, i64)>,
    newest: BatchNumber,
    is_in_flight: bool,
}

#[derive(Debug)]
struct Slot {
    /// When this leader started the lease's timer, or last renewed it.
    started: Instant,
    due: Instant,
    queued: Instant,
    /// The last batch with a checkpoint of the lease, unless that was withdrawn.
    batch: Option<BatchNumber>,
}

impl Schedule {
    /// Adds a lease. An inherited checkpoint is repeated at once, because it holds for only one change of leader.
    pub(super) fn add(&mut self, id: i64, now: Instant, is_inherited: bool) {
        self.remove(id);
        let due = if is_inherited { now } else { now + INTERVAL_MIN };
        self.leases.insert(id, Slot { started: now, due, queued: due, batch: None });
        self.queue.insert((due, id));
    }

    pub(super) fn remove(&mut self, id: i64) {
        if let Some(slot) = self.leases.remove(&id) {
            self.queue.remove(&(slot.queued, id));
        }
    }

    /// Postpones the next checkpoint by half of the TTL. etcd's clients renew a lease after a third.
    pub(super) fn renew(&mut self, id: i64, ttl_s: i64, now: Instant) -> Option<Outdated> {
        let slot = self.leases.get_mut(&id)?;
        slot.started = now;
        slot.due = now + (Duration::from_secs(ttl_s.unsigned_abs()) / 2).clamp(INTERVAL_MIN, INTERVAL_MAX);
        let batch = slot.batch?;
        Some(if self.is_in_flight && batch == self.newest {
            Outdated::InFlight
        } else {
            Outdated::Written(batch)
        })
    }

    /// Begins a batch of up to `max` leases that are due. Each is due again after a quarter of its timer's age, so the log
    /// has about four fifths of that age.
    pub(super) fn begin_batch(&mut self, now: Instant, max: usize) -> Vec<i64> {
        self.newest.0 += 1;
        let mut ids = Vec::new();
        while ids.len() < max
            && let Some(&(queued, id)) = self.queue.first()
            && queued <= now
        {
            self.queue.pop_first();
            let slot = self.leases.get_mut(&id).expect("the queue has only existing leases");
            if slot.due <= now {
                slot.due = now + ((now - slot.started) / 4).clamp(INTERVAL_MIN, INTERVAL_MAX);
                slot.batch = Some(self.newest);
                ids.push(id);
            }
            slot.queued = slot.due;
            self.queue.insert((slot.due, id));
        }
        self.is_in_flight = !ids.is_empty();
        ids
    }

    pub(super) fn end_batch(&mut self) {
        self.is_in_flight = false;
    }

    pub(super) fn note_withdrawn(&mut self, id: i64, batch: BatchNumber) {
        if let Some(slot) = self.leases.get_mut(&id) {
            slot.batch.take_if(|last| *last == batch);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: Duration = Duration::from_secs(1);

    #[test]
    fn only_leases_without_renewals_get_checkpoints() {
        let (start, mut schedule) = (Instant::now(), Schedule::default());
        schedule.add(1, start, false);
        schedule.add(2, start, false);
        let mut written = Vec::new();
        for second in 0..20 {
            let now = start + second * S;
            if second % 3 == 0 {
                assert_eq!(schedule.renew(2, 9, now), None);
            }
            written.extend(schedule.begin_batch(now, 10).into_iter().map(|id| (id, second)));
            schedule.end_batch();
        }
        assert_eq!(written, [1, 2, 3, 4, 5, 7, 9, 12, 15, 19].map(|second| (1, second)));
    }

    #[test]
    fn withdrawal_covers_only_the_checkpoints_before_it() {
        let (start, mut schedule) = (Instant::now(), Schedule::default());
        schedule.add(1, start, true);
        assert_eq!(schedule.begin_batch(start, 10), [1]);
        assert_eq!(schedule.renew(1, 2, start), Some(Outdated::InFlight));
        schedule.end_batch();
        assert_eq!(schedule.renew(1, 2, start), Some(Outdated::Written(BatchNumber(1))));
        assert_eq!(schedule.begin_batch(start + S, 10), [1]);
        schedule.end_batch();
        schedule.note_withdrawn(1, BatchNumber(1));
        assert_eq!(schedule.renew(1, 2, start + S), Some(Outdated::Written(BatchNumber(2))));
        schedule.note_withdrawn(1, BatchNumber(2));
        assert_eq!(schedule.renew(1, 2, start + S), None);
    }
}
