//! The events that a store has shown in its undisturbed episodes.

use super::episode::Episode;
use super::settings::Settings;
use super::situation::Events;
use crate::point::{Event, Point, Role};
use evidence::steps::{SeenEvent, SeenKind, SeenNode};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// More kinds of events in one episode are mostly files with random names.
const EVENTS_MAX: usize = 32;
const PATTERN_BYTES_MAX: usize = 200;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Watched(Vec<Watch>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Watch {
    settings: Settings,
    episode: Episode,
    events: Vec<Event>,
    /// Those of the watch before. One watch may miss an event, and a new build of the store may lack it for good.
    earlier: Vec<Event>,
}

/// Whether a step can wait for it.
fn is_usable(event: &Event) -> bool {
    let Point::Disk { file, .. } = &event.point else { return event.point == Point::Send(None) };
    (1..=PATTERN_BYTES_MAX).contains(&file.len()) && !file.contains(['[', ']']) && !file.contains("**")
}

/// Gives the events of an episode their roles. `first_actor` and `shared` are the words that its steps have for these nodes.
pub(super) fn events_of(
    episode: Episode,
    seen: &[SeenEvent],
    [first_actor, shared]: [&str; 2],
) -> Vec<Event> {
    let is = |node: &SeenNode, word: &str| node.name == word || node.roles.iter().any(|role| role == word);
    let is_electoral = episode == Episode::Election;
    let is_call = |event: &&SeenEvent| matches!(event.kind, SeenKind::Disk { .. });
    let candidate = seen.iter().filter(is_call).map(|event| &event.node).find(|node| !is(node, first_actor));
    let role = |node: &SeenNode| match candidate {
        Some(candidate) if is_electoral && candidate.name == node.name => Some(Role::Actor),
        Some(_) if is_electoral && !is(node, first_actor) => Some(Role::Shared),
        _ if is_electoral => None,
        _ if is(node, shared) => Some(Role::Shared),
        _ => is(node, first_actor).then_some(Role::Actor),
    };
    let mut events = Vec::new();
    for SeenEvent { node, kind, .. } in seen {
        let Some(at) = role(node) else { continue };
        let point = match kind {
            SeenKind::Disk { call, file } => Point::Disk { call: *call, file: file.clone() },
            SeenKind::Send { to } if role(to).is_some_and(|peer| peer != at) => Point::Send(None),
            // The calibration has the types of a program's messages.
            SeenKind::Send { .. } | SeenKind::Message { .. } => continue,
        };
        let event = Event { point, at, is_electoral };
        if !events.contains(&event) {
            events.push(event);
        }
    }
    events
}

impl Watched {
    pub(super) fn has(&self, settings: &Settings, episode: Episode) -> bool {
        self.0.iter().any(|watch| watch.settings == *settings && watch.episode == episode)
    }

    pub(super) fn add(&mut self, settings: Settings, episode: Episode, mut events: Vec<Event>) {
        events.retain(is_usable);
        events.truncate(EVENTS_MAX);
        let last =
            self.0.extract_if(.., |watch| watch.settings == settings && watch.episode == episode).next();
        let earlier = last.map(|watch| watch.events).unwrap_or_default();
        self.0.push(Watch { settings, episode, events, earlier });
    }

    pub(super) fn merge(&mut self, other: Watched) {
        for Watch { settings, episode, events, earlier } in other.0 {
            self.add(settings.clone(), episode, earlier);
            self.add(settings, episode, events);
        }
    }

    /// The events that a store with these settings should have; without settings, all.
    pub(super) fn events(&self, settings: Option<&Settings>) -> Events {
        let mut all = Events::new();
        for watch in self.0.iter().filter(|watch| settings.is_none_or(|own| own.includes(&watch.settings))) {
            let events = all.entry(watch.episode).or_default();
            for event in watch.events.iter().chain(&watch.earlier) {
                if !events.contains(event) {
                    events.push(event.clone());
                }
            }
        }
        all
    }

    /// The number of kinds of calls that these settings add to the default ones.
    pub(super) fn added_by(&self, settings: &Settings) -> usize {
        let points = |settings: &Settings| {
            let events = self.events(Some(settings)).into_iter();
            let points = events
                .flat_map(|(episode, events)| events.into_iter().map(move |event| (episode, event.point)));
            points.collect::<BTreeSet<_>>().len()
        };
        points(settings).saturating_sub(points(&Settings::default()))
    }
}

/// The first call to the disk of a node that stands for election.
pub(super) fn candidacy(events: &Events) -> Option<Point> {
    let mut of_election = events.get(&Episode::Election)?.iter();
    of_election
        .find(|event| event.at == Role::Actor && event.point.is_of_disk())
        .map(|event| event.point.clone())
}
