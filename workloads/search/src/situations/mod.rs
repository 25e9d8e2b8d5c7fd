//! Situations: a few requests and faults in a chosen order, after which the cluster is whole again. Many share one start of the cluster.
//!
//! ```text
//! textbook, then draw -> acts -> write -> steps
//! ```

mod act;
mod cast;
mod draw;
mod script;
mod stage;
#[cfg(test)]
mod tests;
mod textbook;
mod write;

use crate::episode_run::EpisodeRun;
use crate::episodes::Episode;
use act::Situation;
use draw::Visited;
use harness::scenario::{Reach, Step, shrink};
use judge::Results;
use judge::SITUATIONS;
use rand_chacha::ChaCha8Rng;
use run::setup::scenario_file::BYTES_MAX;
pub(super) use stage::Stage;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use textbook::Chapter;

/// A narrow promise rules out most candidates. After so many draws in vain, it is taken to allow none.
const DRAWS_MAX: usize = 100;
/// Leaves room in a scenario file for the last situation, and for the settings.
const ROUND_BYTES: usize = BYTES_MAX * 3 / 4;

#[derive(Default)]
pub(super) struct Situations {
    /// By the number of nodes.
    textbooks: BTreeMap<usize, Progress>,
    visited: Visited,
    /// The situations of the rounds in progress, with their steps, by the seed of the round.
    playing: BTreeMap<u64, Vec<(Situation, Episode)>>,
}

#[derive(Default)]
struct Progress {
    /// The situations of the textbook that rounds have got. It grows when rounds show further types of messages.
    begun: BTreeSet<Situation>,
    is_complete: bool,
}

impl Situations {
    /// The number of the textbook's situations for so many nodes that rounds have got; `None` if they have got all.
    pub(super) fn progress(&self, nodes: usize) -> Option<usize> {
        self.textbooks
            .get(&nodes)
            .map_or(Some(0), |progress| (!progress.is_complete).then_some(progress.begun.len()))
    }

    /// Takes note of the events that the situations of a round have waited for in vain.
    pub(super) fn learn(&mut self, seed: u64, episode_runs: &[EpisodeRun]) {
        let played = self.playing.remove(&seed).unwrap_or_default();
        for ((situation, episode), episode_run) in
            played.iter().zip(episode_runs).filter(|(_, episode_run)| episode_run.is_complete())
        {
            let is_missed = |(step, (_, result)): (&Step, &(f64, Reach))| {
                matches!(step, Step::Await(_))
                    && *result == Reach::Skipped
                    && shrink::as_optional(step) != *step
            };
            self.visited
                .note_episode_run(situation, !episode.steps().iter().zip(&episode_run.played).any(is_missed));
        }
    }

    /// Returns the steps of at most `count` situations; none if the store's promise allows none.
    pub(super) fn next_round(
        &mut self,
        stage: &Stage<'_>,
        seed: u64,
        count: usize,
        rng: &mut ChaCha8Rng,
    ) -> Vec<Episode> {
        let mut chapters = textbook::chapters(stage);
        for chapter in &mut chapters {
            chapter.retain(|situation| write::steps(stage, situation, "", rng).is_some());
        }
        chapters.retain(|chapter| !chapter.is_empty());
        let progress = self.textbooks.entry(stage.members.len()).or_default();
        let mut unplayed = interleaved(&chapters);
        unplayed.retain(|situation| !progress.begun.contains(situation));
        // Drawn situations would delay the textbook for another number of nodes.
        let has_one_size = stage.space.sizes.is_empty();
        let count = if has_one_size || progress.is_complete || unplayed.is_empty() {
            count
        } else {
            count.min(unplayed.len())
        };
        let mut round: Vec<Episode> = Vec::new();
        let mut bytes = 0;
        while round.len() < count && bytes < ROUND_BYTES {
            let key = format!("k{}", round.len() + 1);
            let found = (0..DRAWS_MAX).find_map(|_| {
                let candidates = match unplayed.pop_front() {
                    Some(situation) => {
                        progress.begun.insert(situation.clone());
                        vec![situation]
                    }
                    None => self.visited.candidates(stage, &chapters, rng),
                };
                candidates
                    .into_iter()
                    .rev()
                    .find_map(|acts| Some((write::steps(stage, &acts, &key, rng)?, acts)))
            });
            let Some((steps, acts)) = found else { break };
            self.visited.add(&acts);
            bytes += steps.steps().iter().map(|step| step.to_string().len()).sum::<usize>();
            self.playing.entry(seed).or_default().push((acts, steps.clone()));
            round.push(steps);
        }
        progress.is_complete |= unplayed.is_empty();
        round
    }
}

/// The number of situations in a run, and of those that reached every step.
pub(super) fn counts(results: &Results) -> [u64; 2] {
    SITUATIONS.map(|name| results.checks.iter().filter_map(|check| check.counts.get(name)).sum())
}

/// Takes the numbers of [`counts`]. About half of the situations reach every step if they fit the store.
pub(super) fn were_futile([played, reached]: [u64; 2]) -> bool {
    reached * 8 < played
}

/// The first situation of each chapter, then the second, so that even a short search asks each question.
fn interleaved(chapters: &[Chapter]) -> VecDeque<Situation> {
    let longest = chapters.iter().map(Vec::len).max().unwrap_or(0);
    (0..longest).flat_map(|at| chapters.iter().filter_map(move |chapter| chapter.get(at).cloned())).collect()
}
