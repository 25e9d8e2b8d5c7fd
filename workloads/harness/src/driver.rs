//! The interface between a phase and its store.

use crate::Flag;
use crate::activity::Activities;
use async_trait::async_trait;
use checker::history::event::What;
use checker::history::recorder::Recorder;
use cluster::faults::Fault;
use cluster::testbed::Testbed;
use std::sync::Arc;
use std::time::Duration;

/// The store of a run, as the loop sees it.
#[async_trait]
pub trait Driver: Send + Sync {
    /// `None` for a store that the run has not started.
    fn testbed(&self) -> Option<&Arc<Testbed>>;

    /// Time limit for the store to answer after healing.
    fn final_limit(&self, had_faults: bool) -> Duration;

    /// Time for which the next fault waits until every node serves again and [`Driver::recovered`] succeeds; `None` if
    /// it does not wait.
    fn recovery_limit(&self) -> Option<Duration> {
        None
    }

    /// Succeeds if the store could survive another fault. The error tells what it lacks.
    async fn recovered(&self) -> Result<(), String> {
        Ok(())
    }

    /// `None` if the store has neither activities nor a `state`.
    fn activities(&self) -> Option<Arc<Activities>> {
        None
    }

    /// A script of the user that must succeed on each member at the end.
    fn final_check(&self) -> Option<&str> {
        None
    }

    /// Whether the first crash of a server ends the load. Otherwise it goes on while any server runs.
    fn ends_at_crash(&self) -> bool {
        false
    }

    /// The name of a fault's events in the history.
    fn event_name(&self, fault: Fault) -> String {
        fault.family().to_string()
    }

    /// Does whatever belongs beside the load, and returns when `until` is set.
    async fn beside_load(&self, _recorders: &[Arc<Recorder>], _until: &Flag) {}

    /// Waits until the nodes agree, and returns what it observed.
    async fn settle(&self, _limit: Duration) -> Result<Vec<What>, Unsettled> {
        Ok(Vec::new())
    }
}

/// Why the nodes do not agree.
#[derive(Debug)]
pub struct Unsettled {
    pub why: String,
    /// The node whose log may show the cause.
    pub node: Option<String>,
}
