//! The data that a run collects for its results.

use super::kept::Kept;
use super::spec::RunSpec;
use super::store::PreparedStore;
use judge::{Fact, NodeResult};
use judge::{Incident, Observations, VERSION};
use parking_lot::Mutex;
use std::sync::Arc;

/// State collected during a run. It is kept outside the run's task, so a panic does not lose it.
#[derive(Default)]
pub struct Collected {
    pub(crate) system: Option<String>,
    /// Replaces the command that repeats the run.
    pub(crate) command: Option<String>,
    pub(crate) nodes: Vec<NodeResult>,
    pub(crate) observed: Observations,
    pub(crate) usage: Option<String>,
    pub(crate) speed: Option<super::speed_probe::Speed>,
    pub(crate) notes: Vec<String>,
    pub(crate) facts: Vec<Fact>,
    /// Whether the store leaves its servers running at its end, and hands them over in `kept`.
    pub(crate) keeps_cluster: bool,
    pub(crate) kept: Option<Kept>,
}

pub(crate) type SharedCollected = Arc<Mutex<Collected>>;

impl Collected {
    pub(crate) fn new(store: &dyn PreparedStore, spec: &RunSpec) -> SharedCollected {
        let observed =
            Observations { v: VERSION, terms: spec.terms(store.terms(spec)), ..Observations::default() };
        Arc::new(Mutex::new(Collected { observed, ..Collected::default() }))
    }

    /// Adds a fact and its note.
    pub(crate) fn state(&mut self, fact: Fact) {
        self.notes.push(fact.to_string());
        self.facts.push(fact);
    }

    pub fn no_store(&mut self, why: String) {
        self.observed.incidents.push(Incident::NoStore(why));
    }

    pub fn set_nodes(&mut self, nodes: Vec<NodeResult>) {
        self.observed.nodes = nodes.iter().map(|node| node.name.clone()).collect();
        self.nodes = nodes;
    }

    /// A cluster that never came up has nothing to show.
    pub fn wants_cluster(&self) -> bool {
        self.keeps_cluster && !self.observed.phases.is_empty() && !self.observed.has_lost_host()
    }
}
