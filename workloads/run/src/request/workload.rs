//! The source of a run's operations: a preset, steps, or a workload with its settings and its model.

use super::model::{self, refused};
use super::{Request, ScenarioName};
use crate::failure::Failure;
use etcd::scenario::Scenario;
use external::{Chosen, Mix, Model, Source, SystemFile, Tables};

impl Request {
    pub(crate) fn built_in_scenario(&self) -> Option<Scenario> {
        match self.load.scenario {
            Some(ScenarioName::BuiltIn(scenario)) => Some(scenario),
            Some(ScenarioName::File(_) | ScenarioName::Test) | None => None,
        }
    }

    /// Whether the run begins with steps, from a file or a test.
    pub fn has_steps(&self) -> bool {
        self.load.scenario.is_some() && self.built_in_scenario().is_none()
    }

    pub fn is_driven_by_test(&self) -> bool {
        self.load.scenario == Some(ScenarioName::Test)
    }

    /// The same without the steps of its scenario.
    pub(crate) fn remove_steps(&mut self) {
        if self.has_steps() {
            self.load.scenario = None;
            self.load.scenario_text = None;
        }
    }

    /// The settings of the workloads: those of the workload file, or else those of the system file.
    pub fn tables(&self, system: Option<&SystemFile>) -> Result<Tables, Failure> {
        match &self.load.workload_file {
            Some(file) => {
                Tables::read(file).map_err(|error| Failure::Usage(format!("--workload-file: {error}")))
            }
            None => Ok(system.map(SystemFile::tables).unwrap_or_default()),
        }
    }

    /// The name of the workload that --model or --generator brings.
    pub fn workload_of_model(&self) -> Result<Option<&'static str>, Failure> {
        let Some(model) = self.guarantee.model.as_ref().map(model::tried).transpose()? else {
            return Ok(None);
        };
        Ok((self.guarantee.generator.is_some() || model.generates().map_err(refused)?)
            .then(|| model.judged_as()))
    }

    /// A workload of the tables, with the programs of --model and --generator.
    pub fn choose(&self, tables: &Tables, name: &str) -> Option<Chosen> {
        let mut chosen = match &self.guarantee.model {
            Some(model) => self.choose_with(model, tables, name)?,
            None => tables.choose(name)?,
        };
        chosen.model = chosen.model.map(|model| model.keeping_checks(self.guarantee.keep_checks));
        Some(chosen)
    }

    fn choose_with(&self, model: &Model, tables: &Tables, name: &str) -> Option<Chosen> {
        let own = Chosen {
            source: Source::Model(Model::NAME, model.clone()),
            mix: Mix::default(),
            model: None,
            levels: Vec::new(),
        };
        let mut chosen = tables.choose(name).or((name == Model::NAME).then_some(own))?;
        if let Source::Model(_, generator) = &mut chosen.source
            && let Some(given) =
                self.guarantee.generator.as_ref().or((model.generates() == Ok(true)).then_some(model))
        {
            generator.clone_from(given);
        }
        let model = match chosen.model.take() {
            Some(other) => model.clone().over(other),
            None if chosen.built_in().is_some() => model.clone().over_built_in(),
            None => model.clone(),
        };
        Some(Chosen { model: Some(model), ..chosen })
    }
}
