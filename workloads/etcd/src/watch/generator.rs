//! Generates writes, watches from estimated revisions, and compactions.

use super::{WatchOp, everything};
use crate::{Generator, WatchPace};
use checker::watch::{Change, WatchRequest};
use parking_lot::Mutex;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

const KEYS: u64 = 8;
const WINDOW_MS: Range<u64> = 200..3_000;
/// The same for watches that should outlast a fault: one in [`LONG_ONE_IN`].
const LONG_WINDOW_MS: Range<u64> = 8_000..40_000;
const LONG_ONE_IN: u32 = 4;
/// One of this many watches starts far in the future.
const FAR_ONE_IN: u32 = 8;
/// Maximum number of simultaneous watches. They also use at most two thirds of the processes. The number is limited
/// because each watch may receive every event. At most half of them may be long, so that there are always some short
/// ones.
const WATCHES_MAX: usize = 20;
/// Number of planned watches that may exceed that limit, which random watches reach most of the time. A planned watch is
/// of no use later. They get at most half of the remaining processes.
const PLANNED_MAX: usize = 3;
/// A start revision that the store must refuse, without an effect on other watches.
const INVALID: i64 = -1;
/// Number of invalid watches at the start of a run that has any. etcd accepts them only until its first compaction
/// (issue 20693), which may come after a second.
const INVALID_FIRST: u32 = 3;
/// Time between two compactions: this many seconds times a random power of two.
const COMPACT_EVERY_S: u64 = 1;
const COMPACT_DOUBLINGS: u32 = 5;
/// Maximum time until the first compaction, in s.
const FIRST_COMPACTION_S: u64 = 8;
/// Maximum number of remembered ends of watches, for later continuation.
const RESUMED_MAX: usize = 64;

/// Observed data for the generator's choices.
#[derive(Debug, Default)]
pub(super) struct Known {
    /// The latest known revision.
    pub(super) newest: i64,
    /// The latest revision for which a compaction was requested.
    pub(super) compacted: i64,
    /// The revision of the latest acknowledged deletion.
    pub(super) deleted: i64,
    /// Watches that continue where earlier ones ended.
    pub(super) ended: VecDeque<WatchRequest>,
    /// Number of active watches, and how many of them are long.
    under_way: usize,
    pub(super) long: usize,
}

impl Known {
    pub(super) fn at(revision: i64) -> Known {
        Known { newest: revision, compacted: revision, ..Known::default() }
    }

    /// Adds a watch that continues where another one ended.
    pub(super) fn resume(&mut self, asked: WatchRequest) {
        if self.ended.len() < RESUMED_MAX {
            self.ended.push_back(asked);
        }
    }

    pub(super) fn count(&mut self, window: Duration, begins: bool) {
        let is_long = window.as_millis() >= u128::from(LONG_WINDOW_MS.start);
        for (count, counts) in [(&mut self.under_way, true), (&mut self.long, is_long)] {
            match (counts, begins) {
                (false, _) => {}
                (true, true) => *count += 1,
                (true, false) => *count -= 1,
            }
        }
    }
}

#[derive(Clone, Debug)]
pub struct WatchGenerator {
    rng: ChaCha8Rng,
    known: Arc<Mutex<Known>>,
    value: i64,
    base: i64,
    pace: WatchPace,
    /// Whether some watches begin at an invalid revision. In stores that accept it, other watches then lose events, which
    /// hides rarer mistakes. So only half of all seeds have them.
    draws_invalid: bool,
    /// Number of the next watches that are invalid.
    invalid_due: u32,
    /// Number of operations until the next compaction.
    compact_in: u64,
    pub(super) others_compact: bool,
    /// The next operations, chosen before.
    planned: VecDeque<Planned>,
}

/// An operation that follows a deletion, a compaction or an invalid watch at once. Its revision is chosen when it is due.
#[derive(Clone, Copy, Debug)]
enum Planned {
    /// Compacts at the latest revision, or at that of the latest deletion.
    Compact,
    /// Watches from this distance above the compacted revision.
    Watch(i64),
}

impl Generator for WatchGenerator {
    type Op = WatchOp;

    fn next(&mut self) -> WatchOp {
        match self.planned.pop_front() {
            Some(Planned::Compact) => {
                let known = self.known.lock();
                let at_deletion = self.rng.random_ratio(3, 4) && known.deleted > known.compacted;
                return WatchOp::Compact(if at_deletion { known.deleted } else { known.newest.max(1) });
            }
            Some(Planned::Watch(above)) if self.has_room_for_planned() => {
                let from = (self.known.lock().compacted + above).max(0);
                return self.watch_from(Some(from));
            }
            Some(Planned::Watch(_)) | None => {}
        }
        self.compact_in = self.compact_in.saturating_sub(1);
        if self.compact_in == 0 {
            self.compact_in = self.until_compaction();
            if self.rng.random_ratio(3, 4) {
                // A deletion, a compaction right after it, and watches from that revision and its neighbours.
                let above = self.rng.random_range(-1..2);
                self.planned = [Planned::Compact, Planned::Watch(0), Planned::Watch(above)].into();
                let key = format!("w{}", self.rng.random_range(0..KEYS));
                return WatchOp::Write(vec![Change::Delete { key }]);
            }
            return self.compact();
        }
        match self.rng.random_range(0..1000) {
            0..60 if self.has_room() => {
                let op = self.watch_from((self.invalid_due > 0).then_some(INVALID));
                if matches!(&op, WatchOp::Watch { asked, .. } if asked.from == INVALID) {
                    self.invalid_due = self.invalid_due.saturating_sub(1);
                    // Valid watches at the same time, which must get all their events. One of them is likely to reach
                    // the same member.
                    self.planned = [1; PLANNED_MAX].map(Planned::Watch).into();
                }
                op
            }
            0..200 => {
                // The store rejects two writes of the same key in a transaction.
                let first = self.rng.random_range(0..KEYS);
                let count = self.rng.random_range(2..4);
                WatchOp::Write((0..count).map(|step| self.act((first + 3 * step) % KEYS)).collect())
            }
            _ => {
                let key = self.rng.random_range(0..KEYS);
                WatchOp::Write(vec![self.act(key)])
            }
        }
    }

    /// A watch from the first revision tells where other clients have compacted the store, and so where the final watch can begin.
    fn last_looks(&self) -> Vec<WatchOp> {
        let asked = WatchRequest { from: self.base + 1, ..everything() };
        Vec::from_iter(self.others_compact.then_some(WatchOp::Final(asked)))
    }

    fn final_reads(&self) -> Vec<WatchOp> {
        // The compacted revision itself is still available.
        let from = self.known.lock().compacted.max(self.base + 1);
        vec![WatchOp::Final(WatchRequest { from, ..everything() })]
    }
}

impl WatchGenerator {
    pub(super) fn new(rng: ChaCha8Rng, known: Arc<Mutex<Known>>, pace: WatchPace) -> WatchGenerator {
        let base = known.lock().newest;
        let draws_invalid = rng.clone().random();
        let mut generator = WatchGenerator {
            rng,
            known,
            value: 0,
            base,
            pace,
            draws_invalid,
            invalid_due: if draws_invalid { INVALID_FIRST } else { 0 },
            compact_in: 0,
            others_compact: false,
            planned: VecDeque::new(),
        };
        // Short runs have compactions too.
        generator.compact_in = generator.until_compaction().min(FIRST_COMPACTION_S * pace.per_s).max(1);
        generator
    }

    pub(super) fn without_compaction(self) -> WatchGenerator {
        WatchGenerator { compact_in: u64::MAX, ..self }
    }

    fn watches_max(&self) -> usize {
        (self.pace.processes * 2 / 3).clamp(1, WATCHES_MAX)
    }

    fn has_room(&self) -> bool {
        self.known.lock().under_way < self.watches_max()
    }

    fn has_room_for_planned(&self) -> bool {
        let spare = self.pace.processes.saturating_sub(self.watches_max()) / 2;
        self.known.lock().under_way < self.watches_max() + spare.min(PLANNED_MAX)
    }

    fn until_compaction(&mut self) -> u64 {
        let seconds = COMPACT_EVERY_S << self.rng.random_range(0..=COMPACT_DOUBLINGS);
        (self.pace.per_s * seconds).max(1)
    }

    /// Keeps a few or many revisions.
    fn compact(&mut self) -> WatchOp {
        let left = if self.rng.random() {
            self.rng.random_range(20..200)
        } else {
            self.rng.random_range(200..20_000)
        };
        WatchOp::Compact((self.known.lock().newest - left).max(1))
    }

    fn act(&mut self, key: u64) -> Change {
        let key = format!("w{key}");
        if self.rng.random_ratio(1, 5) {
            return Change::Delete { key };
        }
        self.value += 1;
        Change::Put { key, value: self.value }
    }

    fn watch_from(&mut self, from: Option<i64>) -> WatchOp {
        let long_max = self.watches_max() / 2;
        let rng = &mut self.rng;
        let mut known = self.known.lock();
        // Long watches usually cover few keys, because all their events are kept in memory.
        // Usually from later than the end of the watch, so that it must get nothing.
        let far = from.is_none() && rng.random_ratio(1, FAR_ONE_IN);
        let (windows, widths) = if (far || rng.random_ratio(1, LONG_ONE_IN)) && known.long < long_max {
            (LONG_WINDOW_MS, 4..9)
        } else {
            (WINDOW_MS, 0..10)
        };
        let window = Duration::from_millis(rng.random_range(windows));
        let progress = rng.random_ratio(1, 3);
        known.count(window, true);
        if from.is_none()
            && !far
            && rng.random()
            && let Some(asked) = known.ended.pop_front()
        {
            return WatchOp::Watch { asked, window, progress };
        }
        let random = match rng.random_range(0..100) {
            _ if far => known.newest + rng.random_range(10_000..1_000_000),
            0..25 => 0,
            // Others may have compacted the history before the base revision.
            25..55 => (known.newest - rng.random_range(0..60)).max(self.base),
            // The oldest available revision.
            55..63 => known.compacted.max(self.base),
            63..70 if self.draws_invalid => INVALID,
            63..70 => 0,
            70..80 => rng.random_range(self.base..=known.newest.max(self.base)),
            _ => known.newest + rng.random_range(1..40),
        };
        let (key, end) = match rng.random_range(widths) {
            0..5 => ("w".into(), "x".into()),
            5..8 => (format!("w{}", rng.random_range(0..KEYS)), String::new()),
            _ => (
                format!("w{}", rng.random_range(0..KEYS / 2)),
                format!("w{}", rng.random_range(KEYS / 2..KEYS)),
            ),
        };
        let asked = WatchRequest {
            key,
            end,
            from: from.unwrap_or(random),
            no_put: rng.random_ratio(1, 12),
            no_delete: rng.random_ratio(1, 12),
            prev_kv: rng.random_ratio(3, 5),
            fragment: rng.random_ratio(1, 5),
        };
        WatchOp::Watch { asked, window, progress }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::watch::Watch;
    use crate::{Space, Workload};
    use std::collections::BTreeSet;

    #[test]
    fn watches_start_at_past_current_and_future_revisions() {
        let workload = Watch::new(Space::new("", "watch"), 1, WatchPace { per_s: 300, processes: 9 });
        workload.known.lock().newest = 500;
        let mut generator = WatchGenerator { draws_invalid: true, ..workload.generator(7) };
        let mut values = BTreeSet::new();
        let mut old = 0;
        let mut now = 0;
        let mut future = 0;
        let mut several = 0;
        let (mut newest, mut invalid) = (0, 0);
        for _ in 0..20_000 {
            let op = generator.next();
            if let WatchOp::Watch { window, .. } = &op {
                workload.known.lock().count(*window, false);
            }
            match op {
                WatchOp::Write(acts) => {
                    let keys: BTreeSet<&str> = acts.iter().map(Change::key).collect();
                    assert_eq!(keys.len(), acts.len(), "{acts:?}");
                    several += usize::from(acts.len() > 1);
                    for act in &acts {
                        if let Change::Put { value, .. } = act {
                            assert!(values.insert(*value), "{value} twice");
                        }
                    }
                }
                WatchOp::Watch { asked, .. } => match asked.from {
                    INVALID => invalid += 1,
                    0 => now += 1,
                    1..=500 => old += 1,
                    _ => future += 1,
                },
                WatchOp::Compact(revision) => {
                    assert!((1..=500).contains(&revision));
                    newest += usize::from(revision == 500);
                }
                WatchOp::Final(_) => panic!("only at the end"),
            }
        }
        assert!(newest > 0, "{newest} compactions at the newest revision");
        assert!(invalid > 30, "{invalid} watches from an invalid revision");
        assert!(old > 300 && now > 100 && future > 100 && several > 1000, "{old} {now} {future} {several}");
    }

    #[test]
    fn planned_watches_may_exceed_the_watch_limit() {
        let workload = Watch::new(Space::new("", "watch"), 1, WatchPace { per_s: 300, processes: 30 });
        *workload.known.lock() = Known { under_way: WATCHES_MAX, ..Known::at(500) };
        let mut generator = workload.generator(7);
        let ops: Vec<WatchOp> = (0..100_000).map(|_| generator.next()).collect();
        let first = ops.iter().position(|op| matches!(op, WatchOp::Watch { .. })).expect("a watch, seed 7");
        let [compaction, WatchOp::Watch { asked, .. }, WatchOp::Watch { .. }] = &ops[first - 1..first + 2]
        else {
            panic!("seed 7: {:?}", &ops[first - 1..first + 2]);
        };
        assert_eq!((compaction, asked.from), (&WatchOp::Compact(500), 500), "seed 7");
    }

    #[test]
    fn runs_with_invalid_watches_begin_with_them() {
        let mut with_invalid = 0;
        for seed in 1..=20 {
            let workload = Watch::new(Space::new("", "watch"), 1, WatchPace { per_s: 300, processes: 30 });
            let mut generator = workload.generator(seed).without_compaction();
            let starts: Vec<i64> = (0..2_000)
                .filter_map(|_| match generator.next() {
                    WatchOp::Watch { asked, .. } => Some(asked.from),
                    _ => None,
                })
                .collect();
            if starts.contains(&INVALID) {
                with_invalid += 1;
                assert_eq!(starts[..12], [INVALID, 2, 2, 2].repeat(3), "seed {seed}");
            }
        }
        assert!((5..=15).contains(&with_invalid), "{with_invalid} of the seeds 1 to 20");
    }

    #[test]
    fn without_compaction_the_store_keeps_its_history() {
        let pace = WatchPace { per_s: 100, processes: 10 };
        let workload = Watch::new(Space::new("", "watch"), 1, pace).without_compaction();
        let mut generator = workload.generator(7);
        assert!((0..60_000).all(|_| !matches!(generator.next(), WatchOp::Compact(_))), "seed 7");
    }

    #[test]
    fn watches_and_compactions_do_not_depend_on_the_rate() {
        for per_s in [10, 3_000] {
            let workload = Watch::new(Space::new("", "watch"), 1, WatchPace { per_s, processes: 10 });
            let mut generator = workload.generator(7);
            let ops: Vec<WatchOp> = (0..per_s * 600).map(|_| generator.next()).collect();
            let watches: Vec<_> = ops.iter().filter(|op| matches!(op, WatchOp::Watch { .. })).collect();
            assert_eq!(watches.len(), 8, "six random and two planned ones never ended, at {per_s} per s");
            assert!(workload.known.lock().long <= 3, "{watches:?}");
            let compactions = ops.iter().filter(|op| matches!(op, WatchOp::Compact(_))).count();
            // Expected for 600 s with 1 to 32 s between compactions.
            assert!((19..300).contains(&compactions), "{compactions} at {per_s} per s");
        }
    }
}
