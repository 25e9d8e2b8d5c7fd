//! The workloads of programs and adapters, with their settings, levels and models.

use crate::failure::Failure;
use crate::request::Request;
use crate::request::model::{self, refused};
use checker::isolation::levels::{STRONGEST, implies};
use checker::quorum_levels::QuorumLevel;
use program::{Chosen, Mix, Model, Source, Subject, SystemFile, Tables, WorkloadName, ready_models};
use std::collections::BTreeMap;

impl Request {
    /// The workloads of each run, with their settings: those of --workload, or else all that the files have.
    pub(crate) fn protocol_workloads(&self, subject: &Subject) -> Result<Vec<Vec<Chosen>>, Failure> {
        let tables = self.tables(subject.system_file().map(|(file, _)| file))?;
        let mut known = WorkloadName::ALL.map(WorkloadName::name).to_vec();
        for name in ready_models().map(|(name, _)| name).chain(tables.names()) {
            known.extend((!known.contains(&name)).then_some(name));
        }
        let known = known.join(", ");
        let mut defaults = tables.names();
        // A ready store keeps the runs and folders that it was released with.
        if self.store.ready_store().is_some() && self.load.workload_file.is_none() {
            defaults.retain(|name| Model::ready(name).is_none());
        }
        let names = match self.workload() {
            "all" => self.workload_of_model()?.map_or(defaults, |name| vec![name]),
            names => names.split(',').map(str::trim).collect(),
        };
        if names.is_empty() {
            return Err(Failure::Usage(format!("{} needs --workload, one of {known}", self.store.flag())));
        }
        let choose = |name: &str| {
            let unknown = || {
                Failure::Usage(format!("--workload: programs have no workload `{name}`; there are {known}"))
            };
            let mut chosen = self.choose(&tables, name).ok_or_else(unknown)?;
            // Releases have run any built-in workload, so those only get a note.
            if chosen.built_in().is_none()
                && let Some(text) = self.unserved(subject, &chosen)
            {
                return Err(Failure::Usage(text));
            }
            if let Some(name) = chosen.built_in() {
                chosen.mix = chosen.mix.with(name, &self.overrides());
                if chosen.has_built_in_checks() {
                    // A named level replaces the one that the name `set` implies.
                    let levels = self.levels(subject, name)?;
                    if !levels.is_empty() {
                        chosen.levels = levels;
                    }
                }
            }
            Ok(((chosen.built_in().is_none(), chosen.built_in(), chosen.name()), chosen))
        };
        let mut all = BTreeMap::new();
        for names in names {
            let run: BTreeMap<_, _> =
                names.split('+').map(str::trim).map(choose).collect::<Result<_, Failure>>()?;
            let (order, run): (Vec<_>, Vec<_>) = run.into_iter().unzip();
            for (at, one) in run.iter().enumerate() {
                let of_pods = subject.stateful_set().map(|_| "a StatefulSet has fresh keys for only one");
                if let Some((other, why)) =
                    run[..at].iter().find_map(|other| Some((other, one.collision(other).or(of_pods)?)))
                {
                    return Err(Failure::Usage(format!(
                        "--workload: {} and {} cannot run side by side, since {why}; separate them by a comma",
                        other.name(),
                        one.name()
                    )));
                }
            }
            all.insert(order, run);
        }
        Ok(all.into_values().collect())
    }

    /// See [`Chosen::levels`].
    fn levels(&self, subject: &Subject, workload: WorkloadName) -> Result<Vec<&'static str>, Failure> {
        let mut levels: Vec<&str> = Vec::new();
        if workload.has_levels() {
            for level in self.maelstrom.consistency_models.iter() {
                if let Some(level) = QuorumLevel::named(level) {
                    return Err(Failure::Usage(format!(
                        "--consistency-models: {}",
                        level.refusal(workload.name())
                    )));
                }
                if !levels.iter().any(|other| implies(other, level)) {
                    levels.retain(|other| !implies(level, other));
                    levels.push(level);
                }
            }
        }
        if !levels.is_empty() {
            return Ok(levels);
        }
        let promised = subject.system_file().and_then(|(file, _)| file.promises.get(&workload));
        let level = self.guarantee.level.or(promised.map(|level| level.0));
        if let Some(level) = level.and_then(QuorumLevel::named) {
            if !workload.has_quorum_levels() {
                return Err(Failure::Usage(format!(
                    "--level or [promises]: {}",
                    level.refusal(workload.name())
                )));
            }
            return Ok(vec![level.name]);
        }
        if let Some(level) = level.filter(|level| *level != STRONGEST && !workload.has_levels()) {
            let text = format!(
                "--level or [promises]: the level {level} is for transactions; {workload} does not have it, \
                 so leave out one of them. Registers and sets have read-after-write and session-guarantees"
            );
            return Err(Failure::Usage(text));
        }
        let replaces_promise =
            workload.has_quorum_levels() && promised.is_some_and(|promised| Some(promised.0) != level);
        Ok(if workload.takes_level() || replaces_promise { Vec::from_iter(level) } else { Vec::new() })
    }

    /// Names a workload that a ready store does not list. The user's own adapter may answer more than its file lists.
    pub(crate) fn unserved(&self, subject: &Subject, chosen: &Chosen) -> Option<String> {
        let (file, _) = subject.system_file()?;
        let names = file.tables().names();
        let workload = chosen.name();
        let is_served = chosen
            .built_in()
            .map_or(names.contains(&workload) || Model::ready(workload).is_none(), |name| file.serves(name));
        if self.store.ready_store().is_none() || is_served || self.replay.is_some() {
            return None;
        }
        Some(format!(
            "--workload: {} has no workload `{workload}`; choose from {}",
            subject.name(),
            names.join(", ")
        ))
    }

    /// The settings of the workloads: those of the workload file, or else those of the system file.
    pub(crate) fn tables(&self, system: Option<&SystemFile>) -> Result<Tables, Failure> {
        match &self.load.workload_file {
            Some(file) => {
                Tables::read(file).map_err(|error| Failure::Usage(format!("--workload-file: {error}")))
            }
            None => Ok(system.map(SystemFile::tables).unwrap_or_default()),
        }
    }

    /// The name of the workload that --model or --generator brings.
    pub(crate) fn workload_of_model(&self) -> Result<Option<&'static str>, Failure> {
        let Some(model) = self.guarantee.model.as_ref().map(model::tried).transpose()? else {
            return Ok(None);
        };
        Ok((self.guarantee.generator.is_some() || model.generates().map_err(refused)?)
            .then(|| model.judged_as()))
    }

    /// A workload of the tables, with the programs of --model and --generator.
    pub(crate) fn choose(&self, tables: &Tables, name: &str) -> Option<Chosen> {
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
