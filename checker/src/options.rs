//! The options of a check.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::Serialize;

#[cfg(doc)]
use crate::isolation::levels;

/// The options of a check.
#[derive(Clone, Debug)]
pub struct Options {
    /// Wall-clock limit for all checks together. Results that are undecided by then are unknown.
    pub time_limit: Duration,
    /// Maximum number of configurations that an exact search may hold at once, over all threads.
    pub states_max: usize,
    /// Maximum memory, in bytes, that a search may add to the memory of the process at the start of the check; `None`
    /// for no limit.
    pub memory_max: Option<u64>,
    /// The engine that searches for an order of the operations.
    pub engine: Engine,
    /// Number of threads for independent parts.
    pub threads: usize,
    /// Number of operations that must have succeeded for a verdict, in addition to a twentieth of all invoked ones.
    /// Histories of other tools need only one. In any case some writes and some reads must have succeeded; 0 disables
    /// all these requirements.
    pub ok_min: u64,
    /// Whether other processes also wrote to the store, to other keys. Revisions that no operation of the history
    /// explains are then attributed to them. A history that records this itself does not need the option.
    pub shared_store: bool,
    /// The consistency level of transactions, registers or sets, one of [`levels::named`]; `None` for the one in the history's
    /// header, or else the strongest one that the history can show.
    pub model: Option<&'static str>,
    /// Whether the check of linearizability reports an anomaly for each key, and not only the first few.
    pub reports_each_key: bool,
    /// Whether the check with a model's steps goes on after an anomaly, and counts all answers that the model refuses.
    pub measures_harm: bool,
    /// Stops all checks soon after it is set.
    pub cancel: Cancel,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            time_limit: Duration::from_secs(60),
            states_max: 4_000_000,
            memory_max: None,
            engine: Engine::default(),
            threads: std::thread::available_parallelism().map_or(1, usize::from),
            ok_min: 30,
            shared_store: false,
            model: None,
            reports_each_key: false,
            measures_harm: false,
            cancel: Cancel::default(),
        }
    }
}

/// An engine that searches for an order of the operations that explains their responses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Engine {
    /// This crate's engine.
    #[default]
    Assay,
    /// stateright's `LinearizabilityTester`: for small histories, and to test the other engine.
    Stateright,
}

/// A request to stop, shared by all clones.
#[derive(Clone, Debug, Default)]
pub struct Cancel(Arc<AtomicBool>);

impl Cancel {
    /// Requests the stop.
    pub fn cancel(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Returns whether the stop was requested.
    pub fn is_cancelled(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}
