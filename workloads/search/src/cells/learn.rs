//! Takes from a round that has ended which of its situations arose, and what they showed of the store.

use super::ledger::Tally;
use super::situation::{Events, Situation};
use super::turns::{Cells, Entry, FAILURES_MAX, Playing, Setup};
use super::watched::events_of;
use crate::episode_run::EpisodeRun;
use crate::message_profile::MessageProfile;
use crate::situations::takeover;
use cluster::faults::Fault;
use evidence::steps::Reach;
use harness::scenario::{Step, shrink};
use judge::{Fact, Results};
use run::request::Request;
use run::setup::rounds::Space;
use std::path::Path;
use std::time::Duration;

/// The sums of a round.
#[derive(Debug, Default)]
pub(crate) struct Lesson {
    pub(crate) played: u64,
    pub(crate) arose: u64,
    /// The situation in which its anomaly came.
    pub(crate) at_anomaly: Option<String>,
}

/// The first step whose demand was not met; `None` if the situation arose.
fn unmet<'a>(entry: &'a Entry, run: &EpisodeRun) -> Option<&'a Step> {
    let is_optional =
        |step: &Step| matches!(step, Step::Await(_) | Step::Break(_)) && shrink::as_optional(step) == *step;
    let mut steps = entry.steps.steps().iter().enumerate();
    steps.find(|(at, step)| !run.has_reached(*at) && !is_optional(step)).map(|(_, step)| step)
}

impl Cells {
    /// Forgets a round that the search itself has cut off.
    pub(crate) fn take_back(&mut self, seed: u64) {
        self.playing.remove(&seed);
    }

    /// Whether the round of this seed fills a disk, at which a node may stop.
    pub(crate) fn fills_disk(&self, seed: u64) -> bool {
        let entries = self.playing.get(&seed).into_iter().flat_map(|round| &round.entries);
        let mut steps = entries.flat_map(|entry| entry.steps.steps());
        steps.any(|step| step.named_fault() == Some(Fault::FULL_DISK))
    }

    /// Takes note of a round whose lack of a verdict says nothing against the store.
    pub(crate) fn note_tolerated(&mut self, seed: u64) {
        if let Some(Playing { setup, entries }) = self.playing.remove(&seed) {
            entries
                .iter()
                .for_each(|entry| self.count(&setup, entry, Tally { tries: 1, ..Tally::default() }));
        }
    }

    /// Takes note of a round without a verdict. Returns whether its settings get no further one.
    pub(crate) fn note_failure(&mut self, seed: u64, lacks_evidence: bool) -> bool {
        let Some(Playing { setup, entries }) = self.playing.remove(&seed) else { return false };
        if lacks_evidence {
            self.needs_load.insert(setup.workload.clone());
        } else {
            // The next round should not be the same.
            let in_vain = Tally { tries: 1, ..Tally::default() };
            entries.iter().for_each(|entry| self.ledger.add(&entry.name, &setup.name(), in_vain));
        }
        // The breadth comes first, but a workload that always fails must not take the time of the others.
        let is_first = self.rounds.get(&setup.workload).is_some_and(|topics| topics.len() == 1);
        if is_first && self.retried.insert(setup.workload.clone()) {
            self.rounds.remove(&setup.workload);
        }
        let failures = self.failures.entry(setup.turn).or_default();
        *failures += 1;
        *failures >= FAILURES_MAX
    }

    /// Takes note of a round with a verdict, which has ended in this folder. The store's time for a failover goes into the space.
    pub(crate) fn learn(
        &mut self,
        space: &mut Space,
        profile: &MessageProfile,
        round: &Request,
        results: &Results,
        folder: &Path,
    ) -> Lesson {
        let mut lesson = Lesson::default();
        let Some(Playing { setup, entries }) = round.seed.and_then(|seed| self.playing.remove(&seed)) else {
            return lesson;
        };
        self.failures.remove(&setup.turn);
        let runs = EpisodeRun::all(round, folder);
        // The first episode only waits for the store, and the last one ends the open requests.
        let entry_of = |episode: usize| episode.clamp(1, entries.len()) - 1;
        let at_anomaly = EpisodeRun::of_anomaly(&runs, results).map(entry_of);
        let at_witness = EpisodeRun::of_witness(&runs, results).map(entry_of);
        for (at, (entry, run)) in entries.iter().zip(runs.iter().skip(1)).enumerate() {
            let is_finding = at_anomaly == Some(at);
            if !is_finding && !run.is_complete() {
                continue;
            }
            let unmet = unmet(entry, run);
            let arose = is_finding || unmet.is_none();
            let took_ms = (run.took_s() * 1e3) as u32;
            self.count(
                &setup,
                entry,
                Tally { tries: 1, arose: arose.into(), findings: is_finding.into(), took_ms },
            );
            lesson.played += 1;
            lesson.arose += u64::from(arose);
            if is_finding {
                // A write may be lost long before a request misses it.
                lesson.at_anomaly = Some(match at_witness.filter(|first| *first < at) {
                    Some(first) => format!("{}; or a later one, up to {}", entries[first].name, entry.name),
                    None => entry.name.clone(),
                });
                *self.findings.entry(setup.turn.clone()).or_default() += 1;
            }
            tracing::debug!(
                arose,
                took_ms,
                is_finding,
                setup = setup.name(),
                unmet = unmet.map(ToString::to_string),
                "{}",
                entry.name
            );
            let Some(situation) = &entry.situation else { continue };
            let stage = self.stage(space, profile, &setup, &Events::new());
            let takeover = takeover(&stage);
            if arose {
                self.stood_for.extend(situation.stands_for(&stage));
                self.has_outlasted_timers |= situation.instance().is_some_and(|one| one.outlasts_timers);
                self.has_played_activities |=
                    situation.instance().is_some_and(|one| one.topic == crate::topics::Topic::Activities);
                if let Situation::Own(instance) = situation {
                    self.arisen_files.insert(instance.path.clone());
                }
            }
            if arose && let Some(episode) = situation.watches() {
                let events = events_of(episode, &run.events, entry.cast.each_ref().map(String::as_str));
                self.ledger.watched.add(setup.settings.clone(), episode, events);
            }
            let wait = entry.steps.steps().iter().position(|step| *step == takeover);
            // After a missed step, the rest of a situation is skipped.
            let wait = wait.filter(|wait| !space.shows_messages && (0..*wait).all(|at| run.has_played(at)));
            if let Some(played) = wait.and_then(|wait| run.played.get(wait)) {
                self.note_takeover(space, *played);
            }
        }
        lesson
    }

    /// Counts a restart from a crash image.
    pub(crate) fn note_branch(&mut self, label: &str, has_arisen: bool, is_finding: bool) {
        let tally = Tally { tries: 1, arose: has_arisen.into(), findings: is_finding.into(), took_ms: 0 };
        self.note(["crash images".to_owned(), "image".to_owned()], label, tally);
    }

    fn count(&mut self, setup: &Setup, entry: &Entry, tally: Tally) {
        if entry.situation.is_some() {
            let is_new_here =
                self.map.area(entry.place.clone()).played.get(&entry.name).is_none_or(|own| own.arose == 0);
            self.map.repeated +=
                usize::from(tally.arose > 0 && is_new_here && self.ledger.has_arisen(&entry.name));
            self.ledger.add(&entry.name, &setup.name(), tally);
            self.note(entry.place.clone(), &entry.name, tally);
        }
    }

    fn note(&mut self, place: [String; 2], name: &str, tally: Tally) {
        self.of_rows.entry(place[0].clone()).or_default().add(tally);
        self.map.area(place).played.entry(name.to_owned()).or_default().add(tally);
    }

    /// Takes note of a failover in a round of any kind. A store may rightly refuse one, as when no standby is up to date.
    pub(crate) fn note_failovers(&mut self, facts: &[Fact]) {
        if facts.iter().any(|fact| matches!(fact, Fact::Failovers { times_ms, .. } if !times_ms.is_empty())) {
            self.map.has_seen_failover = Some(true);
        }
    }

    fn note_takeover(&mut self, space: &mut Space, (took_s, result): (f64, Reach)) {
        let has_come = result == Reach::Reached;
        if has_come {
            let took = Duration::from_secs_f64(took_s);
            self.failover_ms = self.failover_ms.max(Some(took.as_millis() as u32));
            self.ledger.failover_ms = self.failover_ms;
            space.note_failover(took);
        }
        if has_come || result == Reach::Skipped {
            self.map.has_seen_failover = self.map.has_seen_failover.max(Some(has_come));
        }
    }
}
