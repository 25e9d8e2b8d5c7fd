//! A scenario that may show a finding, with the settings of its runs.

use crate::episodes::{Episode, set_episodes, set_steps};
use cluster::faults::Fault;
use harness::scenario::{Check, Step, Vocabulary, shrink};
use judge::{Results, fault_label};
use run::request::{Flag, Request, flags_of};
use run::runner::{SCENARIO, may_be_secret, varied};
use run::setup::activities::NONE;
use run::setup::scenario_draft::ScenarioDraft;
use run::setup::scenario_file::SETTINGS;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

/// If a failure needs luck, its scenario repeats its steps.
pub(super) const REPEATS: [u32; 3] = [1, 4, 16];
/// The most steps that a try executes, unless one play of its candidate has more.
pub(super) const STEPS_MAX: usize = 400;
const ABOUT_CHARS: usize = 110;
/// The flags on which a failure may depend, and which a file cannot set. The values of the second list are paths, which may change.
const NEEDED_FLAGS: [&str; 6] =
    ["disk-model", "availability", "value-padding", "auth", "plant", "activities"];
const NEEDED_FILES: [&str; 4] = ["workload-file", "generator", "model", "upgrade-from"];

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Draft {
    pub(super) steps: Vec<Step>,
    pub(super) repeat: u32,
    pub(crate) request: Request,
    /// The names of the nodes.
    pub(super) nodes: Vec<String>,
    /// Whether each step may be skipped.
    pub(super) is_optional: bool,
    pub(super) needs_virtual_time: bool,
}

/// The name of a fault in a signature.
pub(crate) fn label(fault: Fault) -> String {
    fault_label(&fault.to_string()).to_owned()
}

/// All drafts once, and then with more and more repetitions, as far as these are not too long.
pub(super) fn with_repeats(drafts: &[Draft]) -> Vec<Draft> {
    let all = REPEATS
        .into_iter()
        .flat_map(|repeat| drafts.iter().map(move |draft| Draft { repeat, ..draft.clone() }));
    all.filter(|draft| draft.repeat == 1 || draft.steps.len() * draft.repeat as usize <= STEPS_MAX).collect()
}

/// The request of a run that plays these drafts in turn, each so often. They have the settings of the first.
pub(super) fn played_in_turn(drafts: &[&Draft], plays: u32, seed_offset: u64) -> Request {
    let turn: Vec<Episode> =
        drafts.iter().map(|draft| Episode::of_all(draft.with_recovery().steps)).collect();
    let steps: usize = turn.iter().map(|episode| episode.steps().len()).sum();
    let episodes = vec![turn; (STEPS_MAX / steps).min(plays as usize).max(1)].concat();
    drafts[0].run("", seed_offset).with(|run| set_episodes(run, &episodes))
}

impl Draft {
    /// `results` are those of the run from which it is taken.
    pub(crate) fn new(request: &Request, steps: Vec<Step>, results: &Results) -> Draft {
        Draft {
            steps,
            repeat: 1,
            request: request.clone(),
            nodes: results.nodes.iter().map(|node| node.name.clone()).collect(),
            is_optional: true,
            needs_virtual_time: request.clock.virtual_time,
        }
    }

    pub(super) fn with_steps(&self, steps: Vec<Step>) -> Draft {
        Draft { steps, ..self.clone() }
    }

    pub(super) fn on_virtual_time(&self) -> Draft {
        Draft { request: self.request.with(|run| run.clock.virtual_time = true), ..self.clone() }
    }

    /// A repetition, or the next candidate, must find a whole cluster.
    pub(super) fn with_recovery(&self) -> Draft {
        let mut steps = self.steps.clone();
        if !self.faults().is_empty() && !matches!(steps.last(), Some(Step::Recovery(_))) {
            steps.pop_if(|last| *last == Step::heal("all"));
            steps.extend([Step::heal("all"), Step::recovery()]);
        }
        self.with_steps(steps)
    }

    /// Removes the steps at some positions. A shell command stays, since it may undo another. A draft that `is_played` with others
    /// must leave them a whole cluster.
    pub(super) fn without(&self, is_removed: &dyn Fn(usize) -> bool, is_played: bool) -> Option<Draft> {
        let may_go = |at| is_removed(at) && !matches!(self.steps[at], Step::Run { .. });
        shrink::without(&self.steps, &may_go, is_played || self.repeat > 1)
            .map(|steps| self.with_steps(steps))
    }

    fn has_messages(&self) -> bool {
        self.request.store.program.is_some()
    }

    /// Their [labels](label).
    pub(crate) fn faults(&self) -> BTreeSet<String> {
        shrink::faults(&self.steps, self.has_messages()).map(label).collect()
    }

    /// Removes the faults with some labels. `None` if no step is left.
    pub(crate) fn without_faults(&self, is_removed: &dyn Fn(&str) -> bool) -> Option<Draft> {
        let stand_in = self.nodes.first().map_or("any", String::as_str);
        shrink::without_faults(&self.steps, &|fault| is_removed(&label(fault)), self.has_messages(), stand_in)
            .map(|steps| self.with_steps(steps))
    }

    pub(crate) fn with_milder_faults(&self, choose: &dyn Fn(Fault) -> Option<Fault>) -> Option<Draft> {
        shrink::with_milder_faults(&self.steps, choose).map(|steps| self.with_steps(steps))
    }

    /// The variables under `[vary]` that do not have their defaults.
    pub(crate) fn variables(&self) -> Vec<(String, String)> {
        varied(&self.request).unwrap_or_default()
    }

    pub(crate) fn without_variables(&self, removed: &[(String, String)]) -> Draft {
        let request = self.request.with(|run| run.store.env.retain(|variable| !removed.contains(variable)));
        Draft { request, ..self.clone() }
    }

    /// Those that run beside the load.
    pub(super) fn activities(&self) -> Vec<&str> {
        let names = self.request.load.activities.iter().flat_map(|names| names.split(','));
        names.filter(|name| *name != NONE).collect()
    }

    pub(super) fn with_activities(&self, names: &[&str]) -> Draft {
        let names = (!names.is_empty()).then(|| names.join(","));
        Draft { request: self.request.with(|run| run.load.activities = names), ..self.clone() }
    }

    /// Whether its steps give each role that they use, as far as those of the larger draft do. The results of a run do not list the
    /// nodes of further groups, so a step that names one is wrong in both.
    pub(super) fn may_replace(&self, larger: &Draft) -> bool {
        let nodes = self.nodes.clone();
        let vocabulary =
            Vocabulary { members: nodes.len(), nodes, lack: Arc::new(|_| None), has_own_client: false };
        let first_mistake = |draft: &Draft| {
            let mut check = Check::new(&vocabulary);
            draft.steps.iter().find(|step| check.step(step).is_err()).cloned()
        };
        first_mistake(self).is_none_or(|step| first_mistake(larger) == Some(step))
    }

    /// The request of a run that plays it so often.
    pub(crate) fn played(&self, plays: u32, seed_offset: u64) -> Request {
        played_in_turn(&[self], plays, seed_offset)
    }

    /// The request of a run. Its seed is that of the finding plus `seed_offset`.
    pub(super) fn run(&self, about: &str, seed_offset: u64) -> Request {
        self.request.with(|run| {
            set_steps(run, SCENARIO, self.text(about));
            run.seed = run.seed.map(|earlier| earlier.wrapping_add(seed_offset));
            run.series.is_of_search = true;
        })
    }

    /// The line of the step at this position, in the text.
    pub(super) fn line_of(&self, at: usize) -> usize {
        self.text("").lines().count() - self.steps.len() + at
    }

    pub(super) fn text(&self, about: &str) -> String {
        let Draft { request, steps, repeat, is_optional, needs_virtual_time, .. } = self;
        let mut file = ScenarioDraft::default();
        file.set("about", &*judge::words::cut(about, ABOUT_CHARS));
        let mut needs = if *needs_virtual_time { vec!["--virtual-time".to_owned()] } else { Vec::new() };
        for Flag { name, value } in flags_of(request) {
            if name != "env" && SETTINGS.contains(&&*name) {
                let typed = |text: String| text.parse::<u32>().map_or(Value::String(text), Value::from);
                file.set(&name, value.map_or(true.into(), typed));
            } else if NEEDED_FLAGS.contains(&&*name) && value.as_deref() != Some(NONE) {
                needs.push(value.map_or(format!("--{name}"), |value| format!("--{name} {value}")));
            } else if NEEDED_FILES.contains(&&*name) {
                needs.push(format!("--{name}"));
            }
        }
        // A run of optional steps needs a fault for its verdict.
        if *is_optional && !self.faults().is_empty() {
            file.set("optional", true);
        }
        let mut variables = Map::new();
        for (name, value) in &request.store.env {
            // A file that is meant to be committed must hold no password.
            if may_be_secret(name, value) {
                needs.push(format!("--env {name}"));
            } else {
                variables.insert(name.clone(), value.clone().into());
            }
        }
        if !variables.is_empty() {
            file.set("env", variables);
        }
        if !needs.is_empty() {
            file.set("needs", needs);
        }
        if *repeat > 1 {
            file.set("repeat", *repeat);
        }
        file.text([&steps[..]])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use run::failure::Failure;
    use run::setup::resolve;
    use std::assert_matches;

    #[test]
    fn file_names_the_settings_that_it_cannot_hold() {
        let request = |flags: &str| {
            let words = format!("run --program /bin/cat --virtual-time {flags}");
            Request::of_command(&words.split_whitespace().map(str::to_owned).collect::<Vec<_>>()).unwrap()
        };
        let found_with = "--env READ_KEYS=local --env CACHE=on --disk-model posix";
        let text = Draft::new(&request(found_with), vec![Step::sleep_ms(1)], &Results::default()).text("");
        assert!(text.contains(r#"env = { CACHE = "on" }"#) && !text.contains("local"), "{text}");
        let resolve = |flags| resolve(request(flags).with(|run| set_steps(run, "f", text.clone())));
        resolve(found_with).unwrap();
        for (flags, missing) in
            [("--disk-model posix", "--env READ_KEYS"), ("--env READ_KEYS=x", "--disk-model")]
        {
            let failure = resolve(flags).unwrap_err();
            assert_matches!(&failure, Failure::Unknown(why) if why.contains(missing));
        }
    }
}
