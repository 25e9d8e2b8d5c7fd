//! Rounds that crash or cut off nodes at the kinds of sends and calls to the disk that the store is seen to make.

use super::dice::Dice;
use crate::episodes::Episode;
use crate::events;
use crate::point::Point;
use cluster::faults::{DiskTrouble, Fault, PowerLoss};
use harness::scenario::{self, Break, Step};
use judge::Results;
use report::figures;
use run::request::Request;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

const EPISODES: usize = 6;
const KINDS_MAX: usize = 200;
const WITHIN: Duration = Duration::from_secs(3);
const WATCH_MS: u64 = 2000;

/// The points that rounds have shown.
#[derive(Default)]
pub(super) struct CrashPoints(BTreeMap<Point, Known>);

struct Known {
    /// The latest round that showed it. Many points occur only under some settings.
    round: Request,
    sightings: u64,
    tries: u64,
}

impl CrashPoints {
    pub(super) fn points(&self) -> impl Iterator<Item = &Point> {
        self.0.keys()
    }

    pub(super) fn learn_calls(&mut self, round: &Request, folder: &Path) {
        Point::of_calls(folder).into_iter().for_each(|point| self.add(point, round, 1));
    }

    pub(super) fn learn_sends(&mut self, round: &Request, results: &Results) {
        // Situations have no load, and a long round has its own deadline and clock.
        if round.load.scenario.is_some() || round.faults.fault_time.is_some() {
            return;
        }
        let mut types = figures::message_types(results).peekable();
        if types.peek().is_none() {
            self.add(Point::Send(None), round, results.total().total());
        }
        types.for_each(|(name, count)| self.add(Point::Send(Some(name)), round, count));
    }

    fn add(&mut self, point: Point, round: &Request, sightings: u64) {
        if self.0.len() < KINDS_MAX || self.0.contains_key(&point) {
            // Other kinds of rounds aim at messages too.
            let tries = u64::from(matches!(point, Point::Send(Some(_))));
            let known = self.0.entry(point).or_insert(Known { round: round.clone(), sightings: 0, tries });
            known.round.clone_from(round);
            known.sightings += sightings;
        }
    }

    /// Chooses the point with the fewest tries, and among those the rarest. Returns it with a round that has shown it.
    pub(super) fn next(&mut self) -> Option<(Point, Request)> {
        let (point, known) = self.0.iter_mut().min_by_key(|(_, known)| (known.tries, known.sightings))?;
        known.tries += 1;
        Some((point.clone(), known.round.clone()))
    }
}

/// Makes the step of a fault on a node.
type Hit = fn(&str) -> Break;

/// The steps that end a node, each with the fault that it needs.
const CRASHES: [(&str, Hit); 2] = [
    ("kill-one", |node| Break::kill(node)),
    ("disk-power-loss", |node| Break::fault(Fault::Disk(DiskTrouble::PowerLoss), Some(node.into()), None)),
];
const OUTAGES: [(&str, Hit); 2] = [
    ("kill-all", |_| Break::kill("all")),
    ("disk-power-loss-all", |_| Break::fault(Fault::Power(PowerLoss::All), None, None)),
];
/// The same for steps that leave the node running. Its next message then comes late, or never.
const CUTS: [(&str, Hit); 2] = [
    ("partition-one", |node| Break::isolate(node)),
    ("partition-bridge", |node| Break::cut(node, ["any", &format!("!{node}")])),
];

fn allowed(dice: &Dice<'_>, hits: &[(&str, Hit)]) -> Vec<Hit> {
    hits.iter().filter(|(fault, _)| dice.allows(fault)).map(|(_, hit)| *hit).collect()
}

pub(super) fn are_possible(dice: &Dice<'_>) -> bool {
    !allowed(dice, &CRASHES).is_empty()
}

/// A round that looks for calls. Crash points must be possible.
pub(super) fn tour(dice: &Dice<'_>) -> Vec<Episode> {
    vec![events::tour(allowed(dice, &CRASHES)[0]("any"), WATCH_MS)]
}

pub(super) fn episodes(dice: &mut Dice<'_>, point: &Point) -> Vec<Episode> {
    let crashes = allowed(dice, &CRASHES);
    let outages = allowed(dice, &OUTAGES);
    let cuts = if dice.nodes > 1 { allowed(dice, &CUTS) } else { Vec::new() };
    let crash = dice.choose(&crashes);
    let cut_share = if matches!(point, Point::Send(_)) { 0.4 } else { 0.1 };
    let mut episodes = vec![Episode::of(Step::sleep_ms(300))];
    for _ in 0..dice.episodes(EPISODES) {
        let mut episode = Episode::default();
        let event = point.event(dice.chance(0.5)).within(WITHIN);
        if dice.chance(0.3) {
            // The call then falls into a recovery or a catch-up.
            episode.step(crash("any").named("victim"));
            episode.step(Step::sleep_ms(100..=2000));
            episode.step(Step::start("victim"));
            episode.step(event.at("victim"));
        } else {
            episode.step(event.named("victim"));
        }
        if !cuts.is_empty() && dice.chance(cut_share) {
            episode.step(dice.choose(&cuts)("victim").for_ms(100..=1000));
        } else {
            let hit = if !outages.is_empty() && dice.chance(0.2) { dice.choose(&outages) } else { crash };
            episode.step(hit("victim").for_ms(10..=200));
        }
        episode.step(Step::recovery());
        if dice.space.overlap_max > 1 && dice.nodes == 3 && dice.allows("partition-one") && dice.chance(0.3) {
            rely_on_victim(&mut episode, crash);
        }
        episodes.push(episode);
    }
    episodes
}

/// Makes the victim the only current copy in a majority, after another restart.
fn rely_on_victim(episode: &mut Episode, crash: Hit) {
    let write = || scenario::Request::write("victim").until_ok(Duration::from_secs(5));
    episode.step(Break::isolate(["any", "!victim"]).named("behind"));
    episode.step(write());
    episode.step(Break::isolate(["!victim", "!behind"]));
    episode.step(crash("victim").for_ms(10));
    episode.step(write());
    episode.step(Step::heal("all"));
}
