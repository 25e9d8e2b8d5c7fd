//! The workload of a run: a built-in one or that of a model, with its settings.

use super::WorkloadName::{self, Broadcast, GCounter, GSet, Idempotency, PnCounter};
use super::generated::Generated;
use super::{Mix, Sender};
use crate::model::Model;
use checker::isolation::levels::STRONGEST;
use checker::quorum_levels::QuorumLevel;
use checker::workloads::BANK_WITH_DEBT;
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
    /// Judges the history in place of the built-in checks, or beside them.
    pub model: Option<Model>,
    /// The levels to check, of which none implies another; empty for the workload's own guarantee.
    pub levels: Vec<&'static str>,
}

/// The built-in checks of a workload, by which a run decides whether to wait for lagging nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Guarantee {
    /// The checker's name of the workload; `None` for the requests of a model.
    pub(crate) workload: Option<&'static str>,
    level: Option<&'static str>,
    pub(crate) is_of_transactions: bool,
    /// Whether these checks take part in the verdict. A model may replace them.
    pub(crate) decides: bool,
}

impl Guarantee {
    pub(crate) fn may_lag(self) -> bool {
        self.workload.is_some_and(|workload| checker::outlook::may_lag(workload, self.level))
    }

    /// Without consensus, nodes may differ by unanswered writes even if none lags.
    pub(crate) fn may_differ(self) -> bool {
        self.may_lag() || self.workload.is_some() && self.level.and_then(QuorumLevel::named).is_some()
    }
}

impl Chosen {
    pub fn new(name: WorkloadName, mix: Mix) -> Chosen {
        Chosen { source: Source::BuiltIn(name), mix, model: None, levels: Vec::new() }
    }

    pub fn name(&self) -> &'static str {
        match self.source {
            Source::BuiltIn(GSet) if !self.levels.is_empty() => "set",
            Source::BuiltIn(_) if self.mix.allows_debt => BANK_WITH_DEBT,
            Source::BuiltIn(name) => name.name(),
            Source::Model(name, _) => name,
        }
    }

    pub fn built_in(&self) -> Option<WorkloadName> {
        if let Source::BuiltIn(name) = self.source { Some(name) } else { None }
    }

    /// The workload in the header of the history.
    pub fn judged_as(&self) -> &'static str {
        let built_in = self.built_in_checks().unwrap_or(Model::NAME);
        self.model.as_ref().map_or(built_in, |model| model.scenario(built_in))
    }

    fn built_in_checks(&self) -> Option<&'static str> {
        Some(match self.built_in()? {
            GSet | Broadcast if !self.levels.is_empty() => "set",
            GCounter | PnCounter if !self.levels.is_empty() => "linearizable-counter",
            _ if self.mix.allows_debt => BANK_WITH_DEBT,
            name => name.judged_as(),
        })
    }

    pub(crate) fn guarantee(&self) -> Guarantee {
        Guarantee {
            workload: self.built_in_checks(),
            level: self.levels.first().copied(),
            is_of_transactions: self.built_in().is_some_and(WorkloadName::has_levels),
            decides: self.built_in().is_some() && self.has_built_in_checks(),
        }
    }

    /// Whether its checks can judge a store that is restored from a backup.
    pub fn can_be_restored(&self) -> bool {
        self.model.is_none() && self.built_in_checks().is_some_and(checker::workloads::can_be_restored)
    }

    pub fn has_built_in_checks(&self) -> bool {
        self.model.as_ref().is_none_or(Model::keeps_built_in)
    }

    /// Why the two cannot run side by side on one store.
    pub fn collision(&self, other: &Chosen) -> Option<&'static str> {
        let both =
            |is: fn(WorkloadName) -> bool| [self, other].iter().all(|one| one.built_in().is_some_and(is));
        if self.model.is_some() || other.model.is_some() {
            Some("a model takes a run of its own")
        } else if both(|name| matches!(name, GSet | Broadcast | GCounter | PnCounter | Idempotency))
            || both(WorkloadName::has_levels)
        {
            Some("the store could not tell their reads apart")
        } else {
            None
        }
    }

    pub(crate) fn create(&self, seed: u64, nodes: &[String]) -> Box<dyn Sender> {
        match &self.source {
            Source::BuiltIn(name) => {
                let mut mix = self.mix.clone();
                // The session guarantees need to know which addition a read shows.
                if self.levels.iter().any(|level| QuorumLevel::named(level).is_some()) {
                    mix.adds_per_element = None;
                }
                mix.is_linearizable |= self.levels.contains(&STRONGEST);
                name.create(&mix)
            }
            Source::Model(_, model) => {
                let Mix { first_key, settings, .. } = &self.mix;
                let start = json!({ "type": "start", "seed": seed, "nodes": nodes, "first_key": first_key, "settings": settings });
                let judges_whole = self.model.as_ref().is_some_and(Model::judges_whole_history);
                Box::new(Generated::new(model, &start, judges_whole))
            }
        }
    }
}
