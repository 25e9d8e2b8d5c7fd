//! The thread that applies committed entries and answers requests. The Raft thread may take its place for a few quick
//! entries while there is no other work.

use super::images;
use super::outside::Step;
use super::queue::Queue;
use super::shared::{Event, Shared};
use crate::disk::{Files, Images};
use crate::error::ApiError;
use crate::lease::Change;
use crate::mvcc::Scrub;
use crate::replica::{Answers, Applier, Batch, Decided, ImagePolicy, command_bytes};
use crate::runtime::Thread;
use crate::state_machine::StateMachine;
use parking_lot::{Mutex, RwLockWriteGuard};
use raft::{Entry, LogIndex, Message, SnapshotMeta};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::sync::oneshot::error::TryRecvError;

/// Size of commands in bytes at which a batch ends. Decoded, a command may take twenty times as much.
const BATCH_BYTES: usize = 1 << 20;
/// Retry interval of a scrub while an image pins the state.
const SCRUB_RETRY: Duration = Duration::from_millis(20);
/// Maximum size of the entries that the Raft thread applies itself. More of them are worth a thread switch.
const QUICK_BYTES_MAX: usize = 16 << 10;
/// Duration above which a batch counts as slow. As in etcd.
const SLOW_BATCH: Duration = Duration::from_millis(100);

/// A command for the apply thread.
#[derive(Debug)]
pub(super) enum Work {
    /// Apply these entries.
    Entries(Vec<Entry>),
    /// Serve these reads once their index is applied.
    Reads(Decided),
    /// Refuse these proposals, unless an entry that was applied before has answered them.
    Lost(Vec<u64>),
    /// Replace the state by this image.
    Install(SnapshotMeta),
    /// Pin the state for this `InstallSnapshot` message.
    Pin(Message),
    Stop,
}

pub(super) struct ApplyWorker<F: Files> {
    pub(super) shared: Arc<Shared>,
    pub(super) applier: Applier,
    pub(super) images: Images<F>,
    pub(super) snapshots: Snapshots,
    /// Version of the last roster that was published.
    pub(super) roster_version: u64,
    /// Last entry that was read from the disk at the start.
    pub(super) recovered: LogIndex,
}

/// Writes images in the background, one at a time.
#[derive(Debug)]
pub(super) struct Snapshots {
    policy: ImagePolicy,
    /// Returns the size of its image in bytes, if that delays the next one.
    writer: Option<Thread<Option<u64>>>,
}

impl Snapshots {
    pub(super) fn new(policy: ImagePolicy) -> Snapshots {
        Snapshots { policy, writer: None }
    }

    /// Whether no image is being written. Records the size of the last one.
    fn is_idle(&mut self) -> bool {
        match self.writer.as_mut().map(Thread::try_output) {
            Some(Err(TryRecvError::Empty)) => return false,
            Some(Ok(Some(bytes))) => self.policy.set_image_bytes(bytes),
            Some(Ok(None) | Err(TryRecvError::Closed)) | None => {}
        }
        self.writer = None;
        true
    }
}

/// Does the queued work until the node stops. After an error the node must stop.
///
/// Work is taken from the queue by the owner of the lock. So while the queue is empty and the lock is free, all earlier
/// work is done.
pub(super) fn run<F: Files>(
    worker: &Mutex<ApplyWorker<F>>,
    queue: &Queue<Work>,
) -> Result<(), images::LoadError> {
    let mut work = Vec::new();
    let mut scrub = Some(Scrub::Done);
    while let Some(left) = scrub {
        queue.wait(match left {
            Scrub::Done => None,
            Scrub::More => Some(Instant::now()),
            Scrub::Pinned => Some(Instant::now() + SCRUB_RETRY),
        });
        let mut worker = worker.lock();
        queue.take_now(&mut work);
        scrub = worker.carry_out(&mut work)?;
    }
    Ok(())
}

impl<F: Files> ApplyWorker<F> {
    /// Does this work, and part of a pending scrub. Returns what is left of it; `None` if the node stops.
    pub(super) fn carry_out(&mut self, work: &mut Vec<Work>) -> Result<Option<Scrub>, images::LoadError> {
        let mut answers = Answers::default();
        let mut entries = Vec::new();
        for item in work.drain(..) {
            match item {
                Work::Entries(more) if entries.is_empty() => entries = more,
                Work::Entries(more) => entries.extend(more),
                Work::Reads(decided) => self.applier.wait(decided, &mut answers),
                Work::Lost(numbers) => {
                    self.apply(std::mem::take(&mut entries), &mut answers);
                    let refused = numbers.into_iter().map(|number| (number, ApiError::NoLeader));
                    self.shared.refuse(refused.collect());
                }
                Work::Install(meta) => {
                    self.apply(std::mem::take(&mut entries), &mut answers);
                    self.install(meta, &mut answers)?;
                }
                Work::Pin(message) => {
                    let image = Box::new(self.shared.state.read().begin_image());
                    let meta = Box::new(self.applier.meta().clone());
                    self.shared.events.push(Event::Pinned { message: Box::new(message), meta, image });
                }
                Work::Stop => {
                    if let Some(writer) = self.snapshots.writer.take() {
                        writer.join();
                    }
                    return Ok(None);
                }
            }
        }
        self.apply(entries, &mut answers);
        self.shared.answer(&mut answers);
        Ok(Some(self.scrub()))
    }

    fn apply(&mut self, entries: Vec<Entry>, answers: &mut Answers) {
        let shared = self.shared.clone();
        let mut rest = entries.into_iter();
        while rest.len() > 0 {
            let mut bytes = 0;
            let fits = |entry: &&[Entry]| {
                let has_room = bytes < BATCH_BYTES;
                bytes += command_bytes(entry);
                has_room
            };
            let count = rest.as_slice().chunks(1).take(shared.tuning.batch_entries).take_while(fits).count();
            let entries: Vec<Entry> = rest.by_ref().take(count).collect();
            self.snapshots.policy.count(command_bytes(&entries));
            let batch = Batch::prepare(entries);
            let begun = Instant::now();
            self.apply_batch(shared.state.write(), batch, answers);
            if begun.elapsed() >= SLOW_BATCH {
                shared.metrics.slow_apply.inc();
            }
            self.maybe_write_image();
        }
    }

    /// Applies the entries if that certainly takes only microseconds. Otherwise returns them.
    pub(super) fn apply_quickly(&mut self, entries: Vec<Entry>) -> Result<(), Vec<Entry>> {
        let bytes = command_bytes(&entries);
        if entries.len() > self.shared.tuning.quick_entries || bytes > QUICK_BYTES_MAX {
            return Err(entries);
        }
        let batch = Batch::prepare(entries);
        let shared = self.shared.clone();
        // A long read may hold the state.
        match shared.state.try_write().filter(|_| batch.is_quick()) {
            Some(state) => {
                self.snapshots.policy.count(bytes);
                self.apply_batch(state, batch, &mut Answers::default());
                self.maybe_write_image();
                Ok(())
            }
            None => Err(batch.into_entries()),
        }
    }

    fn apply_batch(
        &mut self,
        mut state: RwLockWriteGuard<'_, StateMachine>,
        batch: Batch,
        answers: &mut Answers,
    ) {
        // New entries leave the memory soon. Recovered ones are there all at once, so copies would raise the peak.
        state.copy_medium_values(self.applier.applied() >= self.recovered);
        state.record_events(self.shared.hub.is_watched());
        let term = self.applier.meta().term;
        self.applier.apply(&mut state, batch, answers);
        let (news, revision) = (state.take_effects(), state.kv().revision());
        RwLockWriteGuard::unlock_fair(state);
        // The leases must be updated before the result becomes visible.
        self.shared.leases.note(&news.leases);
        for change in &news.leases {
            match change {
                Change::Granted { .. } => self.shared.metrics.leases_granted.inc(),
                Change::Ended { .. } => self.shared.metrics.leases_revoked.inc(),
            }
        }
        self.shared.hub.publish(revision, news.events);
        self.publish_applied();
        if self.applier.meta().term != term {
            self.shared.leases.term_begun.notify_one();
        }
        self.shared.answer(answers);
    }

    fn publish_applied(&mut self) {
        self.publish();
        let applied = self.applier.applied();
        self.shared.status.set_applied(applied);
        self.shared.metrics.proposals_applied.set(applied.0);
    }

    /// Publishes those values of the state that are read very often.
    fn publish(&mut self) {
        let state = self.shared.state.read();
        self.shared.observe(Step::Applied(&state));
        self.shared.auth_enabled.store(state.auth().enabled, Relaxed);
        self.shared.size_bytes.store(state.kv().size_bytes(), Relaxed);
        if state.roster_version() == self.roster_version {
            return;
        }
        self.roster_version = state.roster_version();
        let roster = Arc::new(state.roster().clone());
        drop(state);
        *self.shared.roster.write() = roster.clone();
        self.shared.events.push(Event::Roster(roster));
    }

    fn scrub(&self) -> Scrub {
        let mut state = self.shared.state.write();
        let scrub = state.scrub(self.shared.tuning.scrub_budget);
        self.shared.size_bytes.store(state.kv().size_bytes(), Relaxed);
        RwLockWriteGuard::unlock_fair(state);
        scrub
    }

    fn install(&mut self, meta: SnapshotMeta, answers: &mut Answers) -> Result<(), images::LoadError> {
        let index = meta.index;
        self.shared.metrics.image_installs.inc();
        let state = images::load(&self.images, index, &self.shared.options.roster)?;
        let mut current = self.shared.state.write();
        let revision = state.kv().revision();
        let old = std::mem::replace(&mut *current, state);
        current.inherit_pool(&old);
        #[cfg(feature = "plant")]
        current.set_plant(self.shared.options.plant);
        drop(current);
        // This member may have been elected while the image was loaded, and then has timers for the old state's leases.
        self.shared.leases.lessor.lock().demote();
        // Watches continue with the history of the new state.
        self.shared.hub.publish(revision, Vec::new());
        drop(old); // may be large, so drop it after releasing the lock
        // The version counter of the new state cannot be compared with the old one.
        self.roster_version = u64::MAX;
        self.applier.installed(meta, answers);
        self.shared.observe(Step::ImageInstalled);
        self.publish_applied();
        self.snapshots.policy.restart(index);
        self.shared.metrics.image_installs.sub(1);
        tracing::info!(node = %self.shared.options.id, index = index.0, "installed a snapshot image");
        Ok(())
    }

    fn maybe_write_image(&mut self) {
        if !self.snapshots.is_idle() || !self.snapshots.policy.is_due(self.applier.applied()) {
            return;
        }
        let image = self.shared.state.read().begin_image();
        let meta = self.applier.meta().clone();
        self.snapshots.policy.restart(meta.index);
        let (shared, images) = (self.shared.clone(), self.images.clone());
        let write = async move {
            let bytes = images::write(&shared, &images, meta, image).await.unwrap_or_else(|error| {
                tracing::error!(%error, "cannot write a snapshot image; the log is kept");
                None
            });
            bytes.filter(|_| shared.tuning.weighs_images)
        };
        match Thread::spawn("image", write) {
            Ok(writer) => self.snapshots.writer = Some(writer),
            Err(error) => tracing::error!(%error, "cannot start a thread"),
        }
    }
}
