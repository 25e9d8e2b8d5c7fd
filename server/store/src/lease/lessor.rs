//! The leader's clock for the expiry of leases.
//!
//! It reads no clock itself: the time is an argument. Every lease has one entry in a heap, ordered by the time of its
//! next check. A renewal only changes the lease's deadline; if an entry comes up before the deadline, it is put back.
//! So a renewal costs one map lookup, and a scan costs only as much as the entries that are due.

use super::schedule::{BatchNumber, Outdated, Schedule};
use super::{Change, Leases};
use crate::proto::internal::LeaseCheckpoint;
use raft::rare;
use rustc_hash::{FxHashMap, FxHashSet};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::{Duration, Instant};

/// A scan that comes this much after the previous one was delayed, because the process was paused or the machine was
/// overloaded. Renewals that arrived in the meantime may still be waiting, so that scan expires no lease.
const SCAN_DELAY_MAX: Duration = Duration::from_secs(1);
/// Number of heap entries of ended leases above which the heap is rebuilt.
const STALE_MAX: usize = 1024;

/// The result of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renewal {
    /// The lease was renewed for its whole TTL, beginning at the given time.
    Renewed {
        /// The TTL in seconds.
        ttl_s: i64,
    },
    /// The lease was renewed on this member, but the client may hear of it only once a checkpoint is withdrawn.
    Checkpointed(Outdated),
    /// The lease has expired and is being revoked. If that fails, it can be renewed again.
    Ending,
    /// The lease does not exist.
    Unknown,
    /// This member does not lead, as far as it knows.
    NotLeader,
}

/// The clock of all leases, which runs only while this member leads.
#[derive(Debug, Default)]
pub struct Lessor {
    timers: Option<LeaseTimers>,
    last_scan: Option<Instant>,
    /// Total number of leases found expired.
    pub expired: u64,
    /// Total number of renewals.
    pub renewed: u64,
}

/// The data that only a leader has.
#[derive(Debug)]
struct LeaseTimers {
    term: u64,
    leases: FxHashMap<i64, LeaseTimer>,
    heap: BinaryHeap<Reverse<(Instant, i64)>>,
    /// `None` until the leader has [inherited](Lessor::inherit) the checkpoints, and if it writes none.
    checkpoints: Option<Schedule>,
}

#[derive(Debug)]
struct LeaseTimer {
    ttl_s: i64,
    deadline: Instant,
    /// Time of the lease's heap entry. An entry with another time belongs to an earlier lease with the same id.
    queued: Instant,
    /// Whether the lease is being revoked.
    ending: bool,
}

/// The deadline after `ttl_s` seconds. A TTL beyond the range of time becomes a deadline that no process reaches.
fn deadline_after(now: Instant, ttl_s: i64) -> Instant {
    let ttl = Duration::from_secs(u64::try_from(ttl_s).unwrap_or(0));
    now.checked_add(ttl).unwrap_or_else(|| now + Duration::from_secs(u32::MAX.into()))
}

impl Lessor {
    /// The term that this member leads, as far as the lessor knows.
    pub fn term(&self) -> Option<u64> {
        self.timers.as_ref().map(|timers| timers.term)
    }

    /// Starts to lead `term`: every lease is restarted with its whole TTL.
    pub fn promote(&mut self, term: u64, leases: &Leases, now: Instant) {
        let mut office =
            LeaseTimers { term, leases: FxHashMap::default(), heap: BinaryHeap::new(), checkpoints: None };
        for (id, lease) in leases.iter() {
            let ttl_s = lease.ttl_s;
            planted!(PromotionHalvesTtl => let ttl_s = ttl_s / 2);
            office.add(id, ttl_s, now);
        }
        self.timers = Some(office);
        self.last_scan = None;
    }

    /// Whether [`inherit`](Self::inherit) was called in this term.
    pub fn has_inherited(&self) -> bool {
        self.timers.as_ref().is_some_and(|timers| timers.checkpoints.is_some())
    }

    /// Shortens the leases to the previous leader's checkpoints, and begins to schedule new ones. Must be called after
    /// the first entry of the term is applied to `leases`, and before the first renewal.
    pub fn inherit(&mut self, leases: &Leases, now: Instant) {
        let Some(timers) = &mut self.timers else { return };
        let schedule = timers.checkpoints.insert(Schedule::default());
        for (&id, timer) in &mut timers.leases {
            let inherited_s = leases.get(id).and_then(|lease| lease.inherited_s);
            schedule.add(id, now, inherited_s.is_some());
            if let Some(deadline) = inherited_s.map(|remaining_s| deadline_after(now, remaining_s))
                && deadline < timer.deadline
            {
                (timer.deadline, timer.queued) = (deadline, deadline);
                timers.heap.push(Reverse((deadline, id)));
            }
        }
    }

    /// Returns up to `max` checkpoints that are due. They count as in flight until [`end_batch`](Self::end_batch).
    pub fn begin_batch(&mut self, term: u64, now: Instant, max: usize) -> Vec<LeaseCheckpoint> {
        let ids = self.schedule(term).map(|schedule| schedule.begin_batch(now, max)).unwrap_or_default();
        let checkpoint = |id| {
            let (ttl_s, remaining) = self.remaining(id, now)?;
            let rounded_up = remaining.as_secs() + u64::from(remaining.subsec_nanos() > 0);
            Some(LeaseCheckpoint { id, remaining_s: i64::try_from(rounded_up.max(1)).unwrap_or(ttl_s) })
        };
        ids.into_iter().filter_map(checkpoint).collect()
    }

    /// The command with the last batch of checkpoints is in the log, or never will be in this term.
    pub fn end_batch(&mut self, term: u64) {
        if let Some(schedule) = self.schedule(term) {
            schedule.end_batch();
        }
    }

    /// The withdrawal of these checkpoints is committed.
    pub fn note_withdrawn(&mut self, term: u64, checkpoints: &[(i64, BatchNumber)]) {
        if let Some(schedule) = self.schedule(term) {
            checkpoints.iter().for_each(|&(id, batch)| schedule.note_withdrawn(id, batch));
        }
    }

    fn schedule(&mut self, term: u64) -> Option<&mut Schedule> {
        self.timers.as_mut().filter(|timers| timers.term == term)?.checkpoints.as_mut()
    }

    /// Stops the clock, because this member no longer leads.
    pub fn demote(&mut self) {
        self.timers = None;
    }

    /// Records granted and ended leases. Changes that [`promote`](Self::promote) has already seen do no harm if they
    /// are in order.
    pub fn note(&mut self, changes: &[Change], now: Instant) {
        let Some(timers) = &mut self.timers else { return };
        for change in changes {
            match *change {
                Change::Granted { id, ttl_s } if timers.leases.contains_key(&id) => {
                    planted!(WriteRenewsLease => { timers.add(id, ttl_s, now); continue });
                    tracing::debug!(id, ttl_s, "a lease is known before it is granted");
                }
                Change::Granted { id, ttl_s } => timers.add(id, ttl_s, now),
                Change::Ended { id } => timers.remove(id),
            }
        }
        timers.drop_stale_entries();
    }

    /// Renews a lease from `now` on, which must not be before the renewal arrived. Since then, the caller must have had
    /// its leadership of `term` confirmed.
    pub fn renew(&mut self, term: u64, id: i64, now: Instant) -> Renewal {
        let Some(timers) = self.timers.as_mut().filter(|timers| timers.term == term) else {
            return Renewal::NotLeader;
        };
        match timers.leases.get_mut(&id) {
            None => Renewal::Unknown,
            Some(lease) if lease.ending => {
                rare!(RenewalWhileEnding);
                Renewal::Ending
            }
            Some(lease) => {
                planted!(RenewalForgotten => return Renewal::Renewed { ttl_s: lease.ttl_s });
                lease.deadline = lease.deadline.max(deadline_after(now, lease.ttl_s));
                let schedule = timers.checkpoints.as_mut();
                if let Some(outdated) = schedule.and_then(|schedule| schedule.renew(id, lease.ttl_s, now)) {
                    return Renewal::Checkpointed(outdated);
                }
                self.renewed += 1;
                Renewal::Renewed { ttl_s: lease.ttl_s }
            }
        }
    }

    /// A lease's TTL in seconds and its remaining time, which is 0 if it has expired. `None` if this member does not
    /// lead or the lease does not exist.
    pub fn remaining(&self, id: i64, now: Instant) -> Option<(i64, Duration)> {
        let lease = self.timers.as_ref()?.leases.get(&id)?;
        planted!(TtlNeverFalls => return Some((lease.ttl_s, Duration::from_secs(lease.ttl_s.unsigned_abs()))));
        Some((lease.ttl_s, lease.deadline.saturating_duration_since(now)))
    }

    /// Returns up to `max` expired leases in the order of their deadlines, which must then be revoked. They cannot be
    /// renewed until they are revoked or [given back](Self::give_back).
    pub fn take_expired(&mut self, now: Instant, max: usize) -> Vec<i64> {
        let before = self.last_scan.replace(now);
        if before.is_some_and(|before| now.saturating_duration_since(before) > SCAN_DELAY_MAX) {
            rare!(ScanDelayed);
            self.last_scan = None;
            return Vec::new();
        }
        planted!(NothingExpires => return Vec::new());
        let Some(timers) = &mut self.timers else { return Vec::new() };
        let mut expired = Vec::new();
        while expired.len() < max
            && let Some(Reverse((queued, id))) = timers.heap.peek().copied()
            && queued <= now
        {
            timers.heap.pop();
            let Some(lease) = timers.leases.get_mut(&id).filter(|lease| lease.queued == queued) else {
                continue;
            };
            assert!(queued <= lease.deadline, "lease {id} is checked after its deadline");
            if lease.deadline > now {
                lease.queued = lease.deadline;
                timers.heap.push(Reverse((lease.deadline, id)));
            } else if !lease.ending {
                lease.ending = true;
                expired.push(id);
            }
        }
        self.expired += expired.len() as u64;
        expired
    }

    /// The command to revoke these leases failed: they are checked again.
    pub fn give_back(&mut self, ids: &[i64]) {
        let Some(timers) = &mut self.timers else { return };
        for id in ids {
            if let Some(lease) = timers.leases.get_mut(id).filter(|lease| lease.ending) {
                rare!(ExpiryRefused);
                lease.ending = false;
                planted!(RefusedExpiryForgotten => continue);
                lease.queued = lease.deadline;
                timers.heap.push(Reverse((lease.deadline, *id)));
            }
        }
    }

    /// For searches and tests. `leading` is the term that this member leads: the timers of an earlier term may be out of
    /// date. All changes of `leases` must be [noted](Self::note).
    ///
    /// # Panics
    /// If the timers differ from the leases, or a lease would never be checked.
    pub fn audit(&self, leading: Option<u64>, leases: &Leases) {
        let Some(timers) = self.timers.as_ref().filter(|timers| Some(timers.term) == leading) else { return };
        let queued: FxHashSet<(Instant, i64)> = timers.heap.iter().map(|entry| entry.0).collect();
        for (id, lease) in leases.iter() {
            let Some(timer) = timers.leases.get(&id) else { panic!("lease {id} has no timer") };
            let (timed, granted) = (timer.ttl_s.max(1), lease.ttl_s);
            assert!(timed == granted, "lease {id} has a TTL of {granted} s, but its timer one of {timed} s");
            let is_queued = timer.queued <= timer.deadline && queued.contains(&(timer.queued, id));
            assert!(is_queued || timer.ending, "lease {id} is not checked at its deadline");
        }
        let (timed, granted) = (timers.leases.len(), leases.len());
        assert!(timed == granted, "the lessor has {timed} timers for {granted} leases");
    }
}

impl LeaseTimers {
    fn add(&mut self, id: i64, ttl_s: i64, now: Instant) {
        let deadline = deadline_after(now, ttl_s);
        self.leases.insert(id, LeaseTimer { ttl_s, deadline, queued: deadline, ending: false });
        self.heap.push(Reverse((deadline, id)));
        if let Some(schedule) = &mut self.checkpoints {
            schedule.add(id, now, false);
        }
    }

    fn remove(&mut self, id: i64) {
        self.leases.remove(&id);
        if let Some(schedule) = &mut self.checkpoints {
            schedule.remove(id);
        }
    }

    /// Rebuilds the heap once it has many entries of ended leases.
    fn drop_stale_entries(&mut self) {
        if self.heap.len() <= 2 * self.leases.len() + STALE_MAX {
            return;
        }
        let leases = &self.leases;
        let known = |entry: &Reverse<(Instant, i64)>| {
            leases.get(&entry.0.1).is_some_and(|lease| lease.queued == entry.0.0)
        };
        self.heap.retain(known);
        self.heap.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: Duration = Duration::from_secs(1);

    fn leases(ttls: &[(i64, i64)]) -> Leases {
        let mut leases = Leases::default();
        for (id, ttl_s) in ttls {
            leases.grant(*id, *ttl_s, raft::types::LogIndex::ZERO).expect("new ids");
        }
        leases
    }

    /// Scans every 100 ms until `until_ms`. Returns the expired leases with the times at which they were found.
    fn scan(lessor: &mut Lessor, start: Instant, from_ms: u64, until_ms: u64) -> Vec<(u64, i64)> {
        let mut found = Vec::new();
        for ms in (from_ms..=until_ms).step_by(100) {
            let ids = lessor.take_expired(start + Duration::from_millis(ms), 100);
            found.extend(ids.into_iter().map(|id| (ms, id)));
        }
        found
    }

    #[test]
    fn leases_expire_in_order_unless_renewed() {
        let start = Instant::now();
        let mut lessor = Lessor::default();
        assert_eq!(lessor.renew(7, 1, start), Renewal::NotLeader);
        lessor.promote(7, &leases(&[(1, 2), (2, 3), (3, 4)]), start);
        lessor.note(&[Change::Granted { id: 4, ttl_s: 2 }], start + S);
        assert_eq!(lessor.renew(7, 1, start + S), Renewal::Renewed { ttl_s: 2 });
        assert_eq!(lessor.renew(7, 9, start), Renewal::Unknown);
        assert_eq!(lessor.renew(6, 1, start), Renewal::NotLeader);
        assert_eq!(lessor.remaining(1, start + S), Some((2, 2 * S)));
        lessor.note(&[Change::Ended { id: 3 }], start + S);
        assert_eq!(scan(&mut lessor, start, 0, 5000), [(3000, 1), (3000, 2), (3000, 4)]);
        assert_eq!(lessor.renew(7, 1, start + 4 * S), Renewal::Ending);
        lessor.give_back(&[1]);
        lessor.audit(Some(7), &leases(&[(1, 2), (2, 3), (4, 2)]));
        assert_eq!(lessor.renew(7, 1, start + 4 * S), Renewal::Renewed { ttl_s: 2 });
        assert_eq!(scan(&mut lessor, start, 5000, 7000), [(6000, 1)]);
    }

    #[test]
    fn a_new_leader_gives_every_lease_its_whole_time() {
        let start = Instant::now();
        let held = leases(&[(1, 2)]);
        let mut lessor = Lessor::default();
        lessor.promote(1, &held, start);
        lessor.demote();
        assert_eq!(scan(&mut lessor, start, 0, 3000), []);
        lessor.promote(2, &held, start + 3 * S);
        assert_eq!(scan(&mut lessor, start, 3000, 6000), [(5000, 1)]);
    }

    #[test]
    #[should_panic = "lease 2 has no timer"]
    fn audit_finds_a_grant_that_was_not_noted() {
        let mut lessor = Lessor::default();
        lessor.promote(1, &leases(&[(1, 2)]), Instant::now());
        lessor.audit(Some(1), &leases(&[(1, 2), (2, 2)]));
    }

    #[test]
    fn delayed_scan_expires_no_lease() {
        let start = Instant::now();
        let mut lessor = Lessor::default();
        lessor.promote(1, &leases(&[(1, 2)]), start);
        assert_eq!(scan(&mut lessor, start, 0, 500), []);
        assert_eq!(lessor.take_expired(start + 9 * S, 10), [0; 0]);
        // Delayed renewals could arrive now.
        assert_eq!(scan(&mut lessor, start, 9100, 9100), [(9100, 1)]);
    }

    #[test]
    fn ended_leases_leave_no_heap_entries() {
        let start = Instant::now();
        let mut lessor = Lessor::default();
        lessor.promote(1, &Leases::default(), start);
        for round in 0..10_000 {
            let now = start + Duration::from_millis(round);
            lessor.note(&[Change::Granted { id: 1, ttl_s: 60 }, Change::Ended { id: 1 }], now);
        }
        let timers = lessor.timers.as_ref().expect("it leads");
        assert!(timers.leases.is_empty());
        assert!(timers.heap.len() <= STALE_MAX + 1, "{} entries", timers.heap.len());
    }
}
