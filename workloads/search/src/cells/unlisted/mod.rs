//! The rounds of situations that nobody wrote. They are drawn from those that have arisen, and keep to the promise as those do.
//!
//! ```text
//! a situation that arose -> spliced with another -> some parts changed -> more writes -> a link that loses a part of its traffic
//! ```

mod links;
mod vary;

use super::episode::Episode as Of;
use super::fill::{Order, ROUND_BYTES, SITUATIONS_MAX, has_fault};
use super::situation::{Events, Situation};
use super::turns::{Cells, Entry, Setup};
use super::watched::{events_of, is_usable};
use crate::acts::{Company, Stage};
use crate::episode_run::EpisodeRun;
use crate::point::{Event, Point};
use crate::topics::Topic;
use evidence::steps::SeenKind;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::time::Duration;

const TRIAL: &str = "writes until the store does something new";
/// The chance of each further change.
const CHANCE: f64 = 0.5;
/// A narrow promise rules out most draws.
const DRAWS_MAX: usize = 16 * SITUATIONS_MAX;
/// So many bursts of writes take as long as a short situation.
const BURSTS_EACH: u32 = 2;

fn known_events(stage: &Stage<'_>, watched: &Events) -> Vec<Event> {
    let of_messages = stage.message_types.iter().map(|name| Event::anywhere(Point::Send(Some(name.clone()))));
    let all: BTreeSet<Event> = watched.values().flatten().cloned().chain(of_messages).collect();
    all.into_iter().collect()
}

impl Cells {
    /// `None` if no situation has arisen, or if the promise allows no other.
    pub(super) fn unlisted_entries(
        &mut self,
        order: &Order<'_>,
        setup: &Setup,
        rng: &mut ChaCha8Rng,
    ) -> Option<Vec<Entry>> {
        let watched = self.ledger.watched.events(Some(&setup.settings));
        let stage = self.stage(order.space, order.profile, setup, &watched);
        let events = known_events(&stage, &watched);
        let mut parents =
            [Situation::of_files(&stage, &self.own), Situation::of_protocol(&stage, &watched)].concat();
        parents.retain(|one| {
            one.topic() == Topic::Core && one.watches().is_none() && self.ledger.has_arisen(&one.to_string())
        });
        let mut entries = Vec::new();
        let mut took = Duration::ZERO;
        let mut bytes = 0;
        for _ in 0..DRAWS_MAX {
            let key = format!("k{}", entries.len() + 1);
            let Some((entry, bursts)) = self.draw(&stage, &parents, &events, &key, rng) else { continue };
            took += order.each * (1 + bursts as u32 / BURSTS_EACH);
            bytes += entry.bytes();
            if took > order.length[0] || bytes > ROUND_BYTES || entries.len() == SITUATIONS_MAX {
                break;
            }
            entries.push(entry);
        }
        if entries.is_empty() {
            return None;
        }
        // It comes last, since its writes slow down the situations after it.
        let has_time = order.length[1] >= order.length[0] * 2;
        entries.extend(has_time.then(|| self.trial_of_writes(&stage, &events, rng)).flatten());
        Some(entries)
    }

    /// Returns a situation, and the number of its further bursts of writes.
    fn draw(
        &self,
        stage: &Stage<'_>,
        parents: &[Situation],
        events: &[Event],
        key: &str,
        rng: &mut ChaCha8Rng,
    ) -> Option<(Entry, usize)> {
        let parent = parents.choose(rng)?;
        let listed = Entry::of(parent, stage, key, &mut rng.clone())?;
        let mut name = format!("a variation of \"{parent}\"");
        let mut bursts = 0;
        let mut entry = match parent {
            Situation::Protocol(protocol) => {
                let mut acts = protocol.acts(stage)?;
                if rng.random_bool(CHANCE)
                    && let other @ Situation::Protocol(tail) = parents.choose(rng)?
                {
                    acts = vary::splice(acts, &tail.acts(stage)?, rng);
                    name = format!("a splice of \"{parent}\" and \"{other}\"");
                }
                vary::vary(&mut acts, stage, events, rng);
                if rng.random_bool(CHANCE) {
                    bursts = self.writes.lengthen(&mut acts, rng);
                }
                Entry::of_acts(&acts, stage, key, rng)?
            }
            Situation::BuiltIn(_) | Situation::Own(_) => listed.clone(),
        };
        if rng.random_bool(CHANCE)
            && let Some(steps) = links::with_lossy_link(&entry.steps, stage, rng)
        {
            entry.steps = steps;
            name += ", with a lossy link";
        }
        let is_new = has_fault(&entry) && entry.steps != listed.steps;
        is_new.then_some((Entry { name, situation: None, ..entry }, bursts))
    }

    fn trial_of_writes(&mut self, stage: &Stage<'_>, known: &[Event], rng: &mut ChaCha8Rng) -> Option<Entry> {
        let with = |company| {
            let (bursts, acts) = self.writes.next_trial(company)?;
            let entry = Entry::of_acts(&acts, stage, "many", rng)?;
            Some(Entry { name: TRIAL.to_owned(), bursts_on_trial: Some(bursts), ..entry })
        };
        let entry = [Company::Majority, Company::All].into_iter().find_map(with)?;
        self.writes.begin_trial(known);
        Some(entry)
    }

    /// Takes note of a situation that was played to its end.
    pub(super) fn learn_unlisted(&mut self, entry: &Entry, run: &EpisodeRun) {
        let Some(bursts) = entry.bursts_on_trial else { return };
        let mut seen = events_of(Of::ManyWrites, &run.events, entry.cast.each_ref().map(String::as_str));
        seen.retain(is_usable);
        seen.extend(run.events.iter().filter_map(|event| match &event.kind {
            SeenKind::Message { name, .. } => Some(Event::anywhere(Point::Send(Some(name.clone())))),
            SeenKind::Disk { .. } | SeenKind::Send { .. } => None,
        }));
        self.writes.end_trial(bursts, seen);
    }
}
