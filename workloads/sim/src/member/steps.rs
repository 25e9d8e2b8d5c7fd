//! Follows the steps of a node: checks its reads, and collects its effects.

use super::Effects;
use super::digest::Digester;
use super::reads::OpenReads;
use crate::time::{Micros, SimTime};
use parking_lot::Mutex;
use raft::{LogIndex, NodeId};
use server::node::stepped::{Observer, Step};
use server::replica::Input;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

#[derive(Clone, Default)]
pub(super) struct Steps(Arc<Inner>);

#[derive(Default)]
struct Inner {
    /// The last entry that any member has found committed.
    committed: AtomicU64,
    /// Whether `seen` has changed since the last report. Most steps change nothing.
    has_news: AtomicBool,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    effects: Effects,
    digester: Digester,
    reads: OpenReads,
    /// The last entries of the newest image and of the oldest one that is kept.
    written_image: Option<(LogIndex, LogIndex)>,
}

impl Steps {
    pub(super) fn observer(&self, id: NodeId, time: SimTime) -> Observer {
        let inner = self.0.clone();
        Box::new(move |step| {
            if !matches!(step, Step::Input(input) if !matches!(input, Input::Read { .. })) {
                inner.has_news.store(true, Relaxed);
                inner.seen.lock().note(step, id, time.us(), LogIndex(inner.committed.load(Relaxed)));
            }
        })
    }

    pub(super) fn set_committed(&self, committed: LogIndex) {
        self.0.committed.store(committed.0, Relaxed);
    }

    /// Adds the effects since the last call. `applied` returns the last applied entry, unless the apply thread has work.
    ///
    /// # Panics
    /// If a read still waits for an entry that is applied.
    pub(super) fn report(&self, effects: &mut Effects, applied: impl FnOnce() -> Option<LogIndex>) {
        if !self.0.has_news.load(Relaxed) {
            return;
        }
        self.0.has_news.store(false, Relaxed);
        let mut seen = self.0.seen.lock();
        let Effects { committed, digests, has_new_image, violation, .. } = std::mem::take(&mut seen.effects);
        (effects.committed, effects.digests, effects.has_new_image) = (committed, digests, has_new_image);
        effects.violation = effects.violation.take().or(violation);
        if let Some(applied) = applied() {
            seen.reads.assert_served_up_to(applied);
        }
    }

    pub(super) fn take_written_image(&self) -> Option<(LogIndex, LogIndex)> {
        self.0.seen.lock().written_image.take()
    }

    pub(super) fn has_read_older_than(&self, time_us: Micros) -> bool {
        self.0.seen.lock().reads.has_older_than(time_us)
    }
}

impl Seen {
    fn note(&mut self, step: Step<'_>, id: NodeId, now_us: Micros, committed: LogIndex) {
        match step {
            Step::Input(Input::Read { number }) => self.reads.add(*number, now_us, committed),
            Step::Rejected(error) if error.is_violation() => {
                self.effects.violation.get_or_insert_with(|| format!("{id}: raft refused an input: {error}"));
            }
            Step::Input(_) | Step::Rejected(_) => {}
            Step::Committed(entries) => self.effects.committed.extend_from_slice(entries),
            Step::Applied(state) => self.effects.digests.push((state.applied(), self.digester.digest(state))),
            Step::Decided(decided) => self.reads.decide(decided),
            Step::Served(numbers, applied) => {
                numbers.iter().for_each(|number| self.reads.serve(*number, applied))
            }
            Step::Refused(number) => self.reads.refuse(number),
            Step::ImageWritten { index, oldest } => {
                self.written_image = Some((index, oldest));
                self.effects.has_new_image = true;
            }
            Step::ImageInstalled => {
                self.digester = Digester::default();
                self.effects.has_new_image = true;
            }
        }
    }
}
