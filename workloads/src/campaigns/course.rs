//! How far a run has played each turn of its drawn steps.

use super::turns::turns_of_lines;
use crate::report::Results;
use crate::request::Request;
use crate::run::folder::RunFolder;
use harness::scenario::{Executed, Reach};
use std::path::Path;

#[derive(Debug, Default)]
pub(crate) struct Course {
    steps: usize,
    /// The duration in s and the result of each step that has ended.
    pub(crate) played: Vec<(f64, Reach)>,
    /// By the clock of the history.
    pub(crate) end_s: f64,
    /// Whether one of its faults has not touched the store.
    has_missed: bool,
}

impl Course {
    /// One for each turn of the run in this folder.
    pub(crate) fn all(request: &Request, folder: &Path) -> Vec<Course> {
        Course::of_trail(request, &RunFolder::at(folder).steps())
    }

    fn of_trail(request: &Request, trail: &[Executed]) -> Vec<Course> {
        let turns = turns_of_lines(request);
        let mut all: Vec<Course> = Vec::new();
        for turn in turns.values() {
            all.resize_with(turn + 1, Course::default);
            all[*turn].steps += 1;
        }
        let mut now_s = None;
        for step in trail {
            let Some(course) = turns.get(&step.line).map(|turn| &mut all[*turn]) else { continue };
            let Some(end_s) = step.ended_s else {
                course.has_missed = true;
                continue;
            };
            course.played.push((end_s - now_s.replace(end_s).unwrap_or(end_s), step.result));
            course.end_s = end_s;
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

    pub(crate) fn has_reached_all(&self) -> bool {
        self.is_complete()
            && !self.has_missed
            && self.played.iter().all(|(_, result)| *result == Reach::Reached)
    }

    pub(crate) fn took_s(&self) -> f64 {
        self.played.iter().map(|(took_s, _)| took_s).sum()
    }

    /// The turn in which the wrong answer came. If only the final reads show it, that is the turn in which its witness begins. Without a
    /// witness, it is the last turn that has begun.
    pub(crate) fn of_anomaly(all: &[Course], results: &Results) -> Option<usize> {
        let (.., anomaly) = results.clearest_anomaly()?;
        let during = |time_s: f64| all.iter().position(|course| course.has_begun() && course.end_s >= time_s);
        let of_witness = anomaly.span_s.and_then(|[from_s, to_s]| during(to_s).or_else(|| during(from_s)));
        of_witness.or_else(|| all.iter().rposition(Course::has_begun))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaigns::turns::{Turn, set_turns};
    use crate::report::{Anomaly, Check};
    use crate::run::folder::RunFolder;
use harness::scenario::Step;

    #[test]
    fn turns_have_their_steps_and_the_anomaly_has_its_turn() {
        let turn = Turn::of_all(vec![Step::sleep_ms(1); 2]);
        let request = Request::default().with(|run| set_turns(run, &vec![turn; 4]));
        let results = [Reach::Reached, Reach::Reached, Reach::Skipped, Reach::Reached, Reach::Stopped];
        let lines = turns_of_lines(&request).into_keys().zip(results).zip(1..);
        let executed =
            |((line, result), end_s): (_, u8)| Executed { line, ended_s: Some(end_s.into()), result };
        let all = Course::of_trail(&request, &lines.map(executed).collect::<Vec<_>>());
        let states: Vec<_> =
            all.iter().map(|one| [one.has_begun(), one.is_complete(), one.has_reached_all()]).collect();
        assert_eq!(states, [[true; 3], [true, true, false], [true, false, false], [false; 3]]);
        for (span_s, turn) in [(Some([1.5, 3.5]), 1), (Some([1.5, 9.0]), 0), (Some([8.0, 9.0]), 2), (None, 2)]
        {
            let anomalies = vec![Anomaly { span_s, ..Anomaly::default() }];
            let results =
                Results { checks: vec![Check { anomalies, ..Check::default() }], ..Results::default() };
            assert_eq!(Course::of_anomaly(&all, &results), Some(turn), "{span_s:?}");
        }
    }
}
