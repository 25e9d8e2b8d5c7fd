//! The user's own situations: the files in the folder `situations` beside the store's file.

use super::instance::names_of;
use super::scope::{Scope, Table, matches};
use super::template::{Template, expand, usage};
use crate::acts::Stage;
use crate::episodes::{Episode, set_episodes_with};
use checker::text_file;
use cluster::faults::{Fault, Target};
use harness::scenario::{Check, Mistake, Step};
use run::failure::Failure;
use run::request::Request;
use run::setup::resolve;
use run::setup::rounds::Space;
use run::setup::scenario_draft::DRAWN;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

const FOLDER: &str = "situations";
const VIRTUAL_TIME: &str = "--virtual-time";

/// A store that no file of the user describes has it in the working folder.
pub(crate) fn folder(request: &Request) -> PathBuf {
    let store = &request.store;
    let file = store.program.iter().chain(&store.compose_file).chain(&store.system_file).next();
    let beside = if store.ready_store().is_some() { None } else { file.and_then(|file| file.parent()) };
    beside.unwrap_or(Path::new("")).join(FOLDER)
}

/// Reads each `*.toml` of a folder, which may be missing.
pub(crate) fn read(folder: &Path) -> Result<Vec<Template>, Failure> {
    let unreadable = |path: &Path, error: io::Error| Failure::Usage(format!("{}: {error}", path.display()));
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(folder).map_err(|error| unreadable(folder, error))?;
    let paths: BTreeSet<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    let read_file = |path: &PathBuf| {
        let text = text_file::read_configuration(path).map_err(|error| unreadable(path, error))?;
        // A carriage return would become a part of the commands.
        Template::parse(&path.to_string_lossy(), &text.replace("\r\n", "\n"))
    };
    paths
        .iter()
        .filter(|path| path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("toml")))
        .map(read_file)
        .collect()
}

impl Template {
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    pub(crate) fn file_name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    pub(crate) fn repeat(&self) -> usize {
        self.repeat
    }

    /// Finds the mistakes in its conditions and steps, also in those that this store would leave out.
    pub(crate) fn check(&self, stage: &Stage<'_>) -> Result<(), Failure> {
        let in_file = |why: Mistake| usage(&self.path, &why);
        let is_known = |pattern: &&String| {
            pattern.starts_with("custom-") || Fault::all().any(|fault| matches(pattern, &fault.to_string()))
        };
        if let Some(pattern) = self.faults.iter().find(|pattern| !is_known(pattern)) {
            return Err(in_file(Mistake(format!(
                r#"`faults`: no fault is named `{pattern}`; write a name of `assay list`, or one such as "kill-*""#
            ))));
        }
        let of_stage = Scope::of(stage);
        let example = Fault::Kill(Target::One);
        let scope = if self.faults.is_empty() {
            of_stage.with(Table::new())
        } else {
            of_stage.with_target(stage, example, stage.members.first().map(String::as_str))
        };
        let vocabulary = names_of(stage);
        for row in &self.rows {
            let scope =
                scope.with(row.iter().map(|(name, value)| (name.clone(), scope.fill(value))).collect());
            let conditions =
                [&self.only_if, &self.first_if, &self.loaded_if].into_iter().chain(row.get("if"));
            for condition in conditions {
                scope.holds(condition).map_err(in_file)?;
            }
            // Conditions may keep a step from a cluster that lacks its nodes.
            let has_conditions = self.only_if != true
                || row.contains_key("if")
                || self.steps.iter().any(|(_, step)| step.contains_key("if"));
            let mut check = Check::new(&vocabulary);
            for (line, step) in &self.steps {
                let mut step = step.clone();
                let mut check_step = || {
                    step.remove("if").map(|conditions| scope.holds(&conditions)).transpose()?;
                    for table in expand([&step], &scope)? {
                        let step = Step::parse(table.into())?;
                        if !has_conditions && self.faults.is_empty() {
                            check.step(&step)?;
                        }
                    }
                    Ok(())
                };
                check_step().map_err(|why| usage(&format!("{}:{line}", self.path), &why))?;
            }
        }
        Ok(())
    }

    pub(crate) fn needs_virtual_time(&self) -> bool {
        self.settings
            .get("needs")
            .and_then(Value::as_array)
            .is_some_and(|needs| needs.contains(&VIRTUAL_TIME.into()))
    }

    /// The workload and the members for which it is written; `None` if the search has no such rounds.
    pub(crate) fn setup(&self, space: &Space) -> Option<(String, Vec<String>)> {
        let has = |name: &str| space.workload_names().find(|other| other == name);
        let workload = match self.settings.get("workload") {
            Some(name) => has(name.as_str()?)?,
            None => has("lin-kv").or_else(|| space.workload_names().next())?,
        };
        let members = match self.settings.get("nodes").and_then(Value::as_u64).map(|count| count as usize) {
            Some(count) if count != space.members.len() => space
                .sizes
                .contains(&count)
                .then(|| (1..=count).map(|number| format!("n{number}")).collect())?,
            Some(_) | None => space.members.clone(),
        };
        Some((workload, members))
    }

    /// Gives a round these episodes, and the settings of the file.
    pub(crate) fn set_episodes(&self, round: &mut Request, episodes: &[Episode]) {
        round.clock.virtual_time |= self.needs_virtual_time();
        set_episodes_with(round, &self.settings, episodes);
    }

    /// # Errors
    /// `Usage` for a mistake in its settings, and `Unknown` if the command lacks a flag of its `needs`.
    pub(crate) fn check_settings(&self, mut round: Request) -> Result<(), Failure> {
        self.set_episodes(&mut round, &[Episode::of(Step::sleep_ms(1))]);
        // The message begins with the name of the drawn steps, and perhaps with one of their lines.
        let rename = |text: String| {
            let of_line = |rest: &str| {
                rest.trim_start_matches(|letter: char| letter == ':' || letter.is_numeric()).trim().to_owned()
            };
            text.strip_prefix(DRAWN).map_or_else(|| text.clone(), of_line)
        };
        resolve(round).map(drop).map_err(|failure| match failure.map(rename) {
            Failure::Usage(why) => Failure::Usage(format!("{}: {why}", self.path)),
            Failure::Unknown(why) => Failure::Unknown(format!("it {why}")),
        })
    }
}
