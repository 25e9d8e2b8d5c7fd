//! The data that a run collects for its results.

use super::kept::Kept;
use super::spec::RunSpec;
use super::store::Store;
use crate::judge::{Incident, Observations, VERSION};
use crate::report::{Fact, NodeResult};
use parking_lot::Mutex;
use std::sync::Arc;

/// State collected during a run. It is kept outside the run's task, so a panic does not lose it.
#[derive(Default)]
pub(crate) struct Collected {
    pub(super) system: Option<String>,
    pub(super) nodes: Vec<NodeResult>,
    pub(super) observed: Observations,
    pub(super) usage: Option<String>,
    pub(super) speed: Option<super::speed_probe::Speed>,
    pub(super) notes: Vec<String>,
    pub(super) facts: Vec<Fact>,
    /// Whether the store leaves its servers running at its end, and hands them over in `kept`.
    pub(super) keeps_cluster: bool,
    pub(super) kept: Option<Kept>,
}

pub(crate) type SharedCollected = Arc<Mutex<Collected>>;

pub(super) fn lock(collected: &SharedCollected) -> parking_lot::MutexGuard<'_, Collected> {
    collected.lock()
}

impl Collected {
    pub(super) fn new(store: &dyn Store, spec: &RunSpec) -> SharedCollected {
        let observed =
            Observations { v: VERSION, terms: spec.terms(store.terms(spec)), ..Observations::default() };
        Arc::new(Mutex::new(Collected { observed, ..Collected::default() }))
    }

    /// Adds a fact and its note.
    pub(super) fn state(&mut self, fact: Fact) {
        self.notes.push(fact.to_string());
        self.facts.push(fact);
    }

    pub(super) fn no_store(&mut self, why: String) {
        self.observed.incidents.push(Incident::NoStore(why));
    }

    pub(super) fn set_nodes(&mut self, nodes: Vec<NodeResult>) {
        self.observed.nodes = nodes.iter().map(|node| node.name.clone()).collect();
        self.nodes = nodes;
    }

    /// A cluster that never came up has nothing to show.
    pub(super) fn wants_cluster(&self) -> bool {
        self.keeps_cluster && !self.observed.phases.is_empty() && !self.observed.has_lost_host()
    }
}
