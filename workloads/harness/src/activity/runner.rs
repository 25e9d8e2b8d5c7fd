//! Performs activities, and records them.

use super::performer::{Failure, Offer, Performer};
use crate::ordered::Orders;
use crate::{Flag, Waits};
use checker::history::event::What;
use checker::history::recorder::{Record, Recorder};
use cluster::NodeIndex;
use cluster::testbed::last_lines;
use evidence::activity::{Attempt, Exercised};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The greatest `$SEED` that is drawn. Small enough for the arithmetic of any shell.
pub const SEED_MAX: u32 = 999_999;
/// Random stream of the activities beside a load.
const STREAM: u64 = 0x6163_7469_7669_7479;
/// The longest pause between two of them.
const PAUSE_MAX: Duration = Duration::from_millis(600);
const OUTPUT_CHARS: usize = 300;

/// Asks the store why it has not recovered; `None` if it has.
pub(crate) type Recovery<'a> = &'a (dyn Fn() -> BoxFuture<'a, Option<String>> + Sync);

/// The activities of a running store. All phases of a run share them.
pub struct Activities {
    pub(super) performer: Box<dyn Performer>,
    pub(super) offer: Offer,
    /// Those that run beside the load.
    pub(super) mixed: Vec<String>,
    seed: u64,
    /// The time for which a difference must last.
    pub(super) patience: Duration,
    pub(super) control: OnceLock<Control>,
}

/// What `state` has shown on the healthy store, before any activity or fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Control {
    Agrees,
    /// The nodes differ in lines like this one, as shards do.
    Differs(String),
    /// With the reason why no comparison is possible.
    Unusable(String),
}

impl Activities {
    /// `patience` is the time that the store gets to recover from a fault.
    pub fn new(
        performer: Box<dyn Performer>,
        offer: Offer,
        mixed: Vec<String>,
        seed: u64,
        patience: Duration,
    ) -> Arc<Activities> {
        Arc::new(Activities { performer, offer, mixed, seed, patience, control: OnceLock::new() })
    }
}

/// The parts of a phase that activities use.
pub(crate) struct Surroundings {
    /// The current members, with their names.
    pub(crate) members: Box<dyn Fn() -> Vec<(NodeIndex, String)> + Send + Sync>,
    /// At least one.
    pub(crate) recorders: Vec<Arc<Recorder>>,
    /// `None` if the phase cannot send single requests. It compares no states then.
    pub(crate) orders: Option<Arc<dyn Orders>>,
    pub(crate) waits: Waits,
    pub(crate) stop: Flag,
}

/// The activities of one phase.
pub(crate) struct Runner {
    pub(super) activities: Arc<Activities>,
    pub(super) around: Surroundings,
    pub(super) seen: Mutex<Seen>,
}

#[derive(Default)]
pub(super) struct Seen {
    pub(super) exercised: Exercised,
    pub(super) attempts: Vec<Attempt>,
    /// The end of the latest activity that may still take effect.
    pub(super) unsettled: Option<Instant>,
    /// Set once a control has shown that restarts change the state.
    pub(super) why_incomparable: Option<String>,
    /// By the clock of the history: the latest agreement of all nodes, and the latest restart that has kept the state.
    pub(super) agreed_s: f64,
    pub(super) kept_s: f64,
}

impl Runner {
    pub(crate) fn new(activities: Arc<Activities>, around: Surroundings) -> Arc<Runner> {
        Arc::new(Runner { activities, around, seen: Mutex::default() })
    }

    pub(crate) fn take_record(&self) -> Exercised {
        std::mem::take(&mut self.seen.lock().exercised)
    }

    pub(super) fn now_s(&self) -> f64 {
        self.around.recorders[0].now_ns() as f64 / 1e9
    }

    pub(super) fn record(&self, node: &str, f: &str, value: Value) {
        let what = What::Observe { node: node.to_owned(), f: f.to_owned(), value };
        // The recorders report the error again when the phase ends.
        if let Err(error) = self.around.recorders.record(what) {
            tracing::error!(%error, "an event of `{f}` is missing from a history");
        }
    }

    /// Returns the end of the activity's output. `node` comes with its name.
    pub(crate) async fn perform(
        &self,
        name: &str,
        (index, node): (NodeIndex, String),
        seed: u32,
    ) -> Result<String, Failure> {
        let begun_s = self.now_s();
        let work = self.activities.performer.perform(name, index, seed);
        let Some(outcome) = self.around.stop.run_until_cancelled(work).await else {
            return Err(Failure::indeterminate("the run was stopped"));
        };
        let output = last_lines(outcome.as_ref().unwrap_or_else(|failure| &failure.text));
        let output = format!("{output:.OUTPUT_CHARS$}");
        let span_s = [begun_s, self.now_s()];
        let attempt = Attempt {
            name: name.to_owned(),
            node,
            seed,
            span_s,
            ok: outcome.is_ok(),
            output: output.clone(),
        };
        self.record(&attempt.node, "activity", json!(attempt));
        let seen = &mut *self.seen.lock();
        let tally = seen.exercised.tallies.entry(name.to_owned()).or_default();
        match &outcome {
            Ok(_) => tally.succeeded += 1,
            Err(failure) => {
                tally.first_failure.get_or_insert_with(|| attempt.clone());
                seen.unsettled = seen.unsettled.max((!failure.is_definite).then(Instant::now));
            }
        }
        seen.attempts.push(attempt);
        outcome.map(|_| output)
    }

    /// Performs the mixed activities one at a time, at random times and nodes. Each has its turn before any has a second.
    /// If they are barred, they are only listed.
    pub(crate) async fn mix(&self, is_barred: bool, until: &Flag) {
        let mut names: Vec<&String> = self.activities.mixed.iter().collect();
        for name in &names {
            self.seen.lock().exercised.tallies.entry((*name).clone()).or_default();
        }
        let mut rng = ChaCha8Rng::seed_from_u64(self.activities.seed);
        rng.set_stream(STREAM);
        while !names.is_empty() && !is_barred {
            names.shuffle(&mut rng);
            for name in &names {
                let pause = sleep(PAUSE_MAX.mul_f64(rng.random()));
                if until.run_until_cancelled(pause).await.is_none() {
                    return;
                }
                let Some(node) = (self.around.members)().choose(&mut rng).cloned() else { continue };
                // It may fail under faults, and the tally has the failure.
                let _ = self.perform(name, node, rng.random_range(0..=SEED_MAX)).await;
            }
        }
    }
}
