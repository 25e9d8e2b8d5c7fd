//! The workload of a run: a built-in one or that of a model, with its settings.

use super::{Mix, Workload, WorkloadName};
use crate::model::{Generated, Model};
use serde_json::json;

/// Where the requests come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    BuiltIn(WorkloadName),
    /// With the name of the workload.
    Model(&'static str, Model),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chosen {
    pub source: Source,
    pub mix: Mix,
    /// Judges the history in place of the built-in checks.
    pub model: Option<Model>,
}

impl Chosen {
    pub fn new(name: WorkloadName, mix: Mix) -> Chosen {
        Chosen { source: Source::BuiltIn(name), mix, model: None }
    }

    pub fn name(&self) -> &'static str {
        match self.source {
            Source::BuiltIn(name) => name.name(),
            Source::Model(name, _) => name,
        }
    }

    pub fn built_in(&self) -> Option<WorkloadName> {
        if let Source::BuiltIn(name) = self.source { Some(name) } else { None }
    }

    /// The workload in the header of the history.
    pub fn judged_as(&self) -> &'static str {
        let built_in = self.built_in().map_or(Model::NAME, WorkloadName::judged_as);
        self.model.as_ref().map_or(built_in, Model::judged_as)
    }

    pub(crate) fn create(&self, seed: u64, nodes: &[String]) -> Box<dyn Workload> {
        match &self.source {
            Source::BuiltIn(name) => name.create(&self.mix),
            Source::Model(_, model) => {
                let Mix { first_key, settings, .. } = &self.mix;
                let start = json!({ "type": "start", "seed": seed, "nodes": nodes, "first_key": first_key, "settings": settings });
                Box::new(Generated::new(model, &start))
            }
        }
    }
}
