//! How far a run has played each episode of its drawn steps.

use super::episodes::episodes_of_lines;
use evidence::steps::{Executed, Reach, SeenEvent};
use judge::Results;
use run::folder::RunFolder;
use run::request::Request;
use std::path::Path;

#[derive(Debug, Default)]
pub(crate) struct EpisodeRun {
    steps: usize,
    /// The duration in s and the result of each step that has ended.
    pub(crate) played: Vec<(f64, Reach)>,
    /// By the clock of the history.
    pub end_s: f64,
    /// The positions of its faults that have not touched the store.
    missed: Vec<usize>,
    /// The events that its steps have watched.
    pub(crate) events: Vec<SeenEvent>,
}

impl EpisodeRun {
    /// One for each episode of the run in this folder.
    pub(crate) fn all(request: &Request, folder: &Path) -> Vec<EpisodeRun> {
        EpisodeRun::of_trail(request, &RunFolder::at(folder).steps())
    }

    fn of_trail(request: &Request, trail: &[Executed]) -> Vec<EpisodeRun> {
        let episodes = episodes_of_lines(request);
        let mut all: Vec<EpisodeRun> = Vec::new();
        for episode in episodes.values() {
            all.resize_with(episode + 1, EpisodeRun::default);
            all[*episode].steps += 1;
        }
        let mut now_s = None;
        for step in trail {
            let Some(episode) = episodes.get(&step.line) else { continue };
            let episode_run = &mut all[*episode];
            let Some(end_s) = step.ended_s else {
                episode_run
                    .missed
                    .push(episodes.range(..step.line).filter(|(_, other)| *other == episode).count());
                continue;
            };
            episode_run.played.push((end_s - now_s.replace(end_s).unwrap_or(end_s), step.result));
            episode_run.end_s = end_s;
            episode_run.events.extend_from_slice(&step.events);
        }
        all
    }

    pub(crate) fn has_begun(&self) -> bool {
        !self.played.is_empty()
    }

    /// Whether it came to its end, perhaps with some steps skipped.
    pub(crate) fn is_complete(&self) -> bool {
        self.played.len() == self.steps
            && self.played.iter().all(|(_, result)| matches!(result, Reach::Reached | Reach::Skipped))
    }

    /// Whether the step at this position was executed in full.
    pub(crate) fn has_played(&self, at: usize) -> bool {
        self.played.get(at).is_some_and(|(_, result)| *result == Reach::Reached)
    }

    /// The same, and a fault must have touched the store.
    pub(crate) fn has_reached(&self, at: usize) -> bool {
        self.has_played(at) && !self.missed.contains(&at)
    }

    pub(crate) fn took_s(&self) -> f64 {
        self.played.iter().map(|(took_s, _)| took_s).sum()
    }

    /// The episode in which the wrong answer came. If only the final reads show it, that is the episode in which its witness begins. Without a
    /// witness, it is the last episode that has begun.
    pub(crate) fn of_anomaly(all: &[EpisodeRun], results: &Results) -> Option<usize> {
        let (.., anomaly) = results.clearest_anomaly()?;
        let during = |time_s: f64| EpisodeRun::at(all, time_s);
        let of_witness = anomaly.span_s.and_then(|[from_s, to_s]| during(to_s).or_else(|| during(from_s)));
        of_witness.or_else(|| all.iter().rposition(EpisodeRun::has_begun))
    }

    /// The episode in which the witness of the anomaly begins.
    pub(crate) fn of_witness(all: &[EpisodeRun], results: &Results) -> Option<usize> {
        EpisodeRun::at(all, results.clearest_anomaly()?.2.span_s?[0])
    }

    fn at(all: &[EpisodeRun], time_s: f64) -> Option<usize> {
        all.iter().position(|episode_run| episode_run.has_begun() && episode_run.end_s >= time_s)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::episodes::{Episode, set_episodes};
    use harness::scenario::Step;
    use judge::{Anomaly, Check};

    #[test]
    fn episodes_have_their_steps_and_the_anomaly_has_its_episode() {
        let episode = Episode::of_all(vec![Step::sleep_ms(1); 2]);
        let request = Request::default().with(|run| set_episodes(run, &vec![episode; 4]));
        let results = [Reach::Reached, Reach::Reached, Reach::Skipped, Reach::Reached, Reach::Stopped];
        let lines = episodes_of_lines(&request).into_keys().zip(results).zip(1..);
        let executed = |((line, result), end_s): (_, u8)| Executed {
            line,
            ended_s: Some(end_s.into()),
            result,
            events: Vec::new(),
        };
        let all = EpisodeRun::of_trail(&request, &lines.map(executed).collect::<Vec<_>>());
        let states: Vec<_> = all
            .iter()
            .map(|one| [one.has_begun(), one.is_complete(), one.has_reached(0) && one.has_reached(1)])
            .collect();
        assert_eq!(states, [[true; 3], [true, true, false], [true, false, false], [false; 3]]);
        for (span_s, first, episode) in [
            (Some([1.5, 3.5]), Some(0), 1),
            (Some([1.5, 9.0]), Some(0), 0),
            (Some([8.0, 9.0]), None, 2),
            (None, None, 2),
        ] {
            let anomalies = vec![Anomaly { span_s, ..Anomaly::default() }];
            let results =
                Results { checks: vec![Check { anomalies, ..Check::default() }], ..Results::default() };
            assert_eq!(EpisodeRun::of_anomaly(&all, &results), Some(episode), "{span_s:?}");
            assert_eq!(EpisodeRun::of_witness(&all, &results), first, "{span_s:?}");
        }
    }
}
