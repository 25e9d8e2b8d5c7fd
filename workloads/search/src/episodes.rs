//! The scenarios that a search draws. They consist of episodes, each of which makes sense without the others.

use harness::scenario::Step;
use run::request::{Faults, Request, ScenarioName};
use run::setup::scenario_draft::{DRAWN, ScenarioDraft};
use run::setup::scenario_file::ScenarioFile;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Episode(Vec<Step>);

impl Episode {
    pub fn of(step: impl Into<Step>) -> Episode {
        Episode(vec![step.into()])
    }

    pub(crate) fn of_all(steps: Vec<Step>) -> Episode {
        Episode(steps)
    }

    pub fn step(&mut self, step: impl Into<Step>) {
        self.0.push(step.into());
    }

    pub fn steps(&self) -> &[Step] {
        &self.0
    }
}

/// Replaces the faults and the time of the load by these episodes.
pub(crate) fn set_episodes(request: &mut Request, episodes: &[Episode]) {
    set_episodes_with(request, &Map::new(), episodes);
}

/// The same with further keys of the scenario file.
pub(crate) fn set_episodes_with(request: &mut Request, keys: &Map<String, Value>, episodes: &[Episode]) {
    let mut draft = ScenarioDraft::default();
    draft.set("optional", true);
    if !keys.contains_key("rate") {
        draft.set("rate", request.load.rate.map_or(0, |rate| rate.per_s()));
    }
    keys.iter().for_each(|(key, value)| draft.set(key, value.clone()));
    set_steps(request, DRAWN, draft.text(episodes.iter().map(Episode::steps)));
}

/// Replaces the faults and the time of the load by the scenario of a file with this text.
pub(crate) fn set_steps(request: &mut Request, name: &str, text: String) {
    request.load.scenario = Some(ScenarioName::File(name.into()));
    request.load.scenario_text = Some(text);
    request.load.time_limit = None;
    request.faults = Faults::default();
}

/// Empty unless a search has drawn the steps.
pub(crate) fn episodes_of(request: &Request) -> Vec<Episode> {
    drawn_file(request).iter().flat_map(ScenarioFile::paragraphs).map(Episode).collect()
}

/// The episode of each line of the drawn steps, by the number of the line.
pub(crate) fn episodes_of_lines(request: &Request) -> BTreeMap<usize, usize> {
    let lines = drawn_file(request).map(|file| file.lines).unwrap_or_default();
    let episodes = lines.chunk_by(|line, next| next.number <= line.number + 1).enumerate();
    episodes.flat_map(|(episode, lines)| lines.iter().map(move |line| (line.number, episode))).collect()
}

fn drawn_file(request: &Request) -> Option<ScenarioFile> {
    if request.load.scenario != Some(ScenarioName::File(DRAWN.into())) {
        return None;
    }
    ScenarioFile::parse(DRAWN, request.load.scenario_text.as_ref()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::testbed::gate::Handling;
    use harness::scenario::Break;

    #[test]
    fn episodes_are_read_back() {
        let mut episodes = vec![Episode::of(Step::sleep_ms(1)); 2];
        episodes[1].step(Break::intercept(Handling::Hold, Some("a\n\n]\x7f"), "n1", "all"));
        assert_eq!(episodes_of(&Request::default()), []);
        assert_eq!(episodes_of(&Request::default().with(|round| set_episodes(round, &episodes))), episodes);
    }
}
