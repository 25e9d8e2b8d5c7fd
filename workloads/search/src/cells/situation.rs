//! The product of episodes, moments, disturbances and exposures.

use super::disturbance::{Disturbance, Moment};
use super::episode::Episode;
use super::exposure::Exposure;
use crate::acts::{Act, Mishap, Stage, Victim};
use crate::point::{Event, Point};
use crate::situations::{CELLS, Instance, Scope, Template};
use crate::topics::Topic;
use cluster::faults::Fault;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use strum::IntoEnumIterator;

/// The events that a store has shown in each episode, in their order.
pub(super) type Events = BTreeMap<Episode, Vec<Event>>;

/// The part of a cell that its steps express.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Situation {
    Protocol(Protocol),
    BuiltIn(Arc<Instance>),
    /// From a file of the user.
    Own(Arc<Instance>),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Protocol {
    pub(super) episode: Episode,
    pub(super) moment: Moment,
    pub(super) disturbance: Disturbance,
    pub(super) exposure: Exposure,
    is_first: bool,
}

impl Situation {
    pub(super) fn of_files(stage: &Stage<'_>, own: &[Template]) -> Vec<Situation> {
        let instances = |template: &Template| template.instances(stage).into_iter().flatten().map(Arc::new);
        let own = own.iter().flat_map(instances).map(Situation::Own);
        own.chain(CELLS.iter().flat_map(instances).map(Situation::BuiltIn)).collect()
    }

    /// `None` unless it comes from a file.
    pub(super) fn instance(&self) -> Option<&Instance> {
        match self {
            Situation::Protocol(_) => None,
            Situation::BuiltIn(instance) | Situation::Own(instance) => Some(instance),
        }
    }

    pub(super) fn topic(&self) -> Topic {
        match self {
            Situation::Protocol(Protocol { disturbance: Disturbance::Activities { .. }, .. }) => {
                Topic::Activities
            }
            Situation::Protocol(_) => Topic::Core,
            Situation::BuiltIn(instance) | Situation::Own(instance) => instance.topic,
        }
    }

    /// A guess at its time, if a short situation takes `each`.
    pub(super) fn takes(&self, each: Duration) -> Duration {
        self.instance().map_or(each, |instance| each * (1 + instance.recoveries) + instance.waits)
    }

    /// Some may be beyond the store's promise.
    pub(super) fn of_protocol(stage: &Stage<'_>, events: &Events) -> Vec<Situation> {
        let mut all = Vec::new();
        let of_write = events.get(&Episode::Write).map_or(&[][..], Vec::as_slice);
        let scope = Scope::of(stage);
        for episode in Episode::iter() {
            let mut add = |moment: &Moment, disturbance, exposures: Vec<Exposure>| {
                let is_usual = |event: &Event| of_write.iter().any(|usual| usual.point == event.point);
                let plain = Protocol {
                    episode,
                    moment: moment.clone(),
                    disturbance,
                    exposure: Exposure::Reads,
                    is_first: false,
                };
                let firsts = plain.first_exposures(!moment.event().is_some_and(is_usual), stage, &scope);
                let exposed =
                    |exposure| Protocol { exposure, is_first: firsts.contains(&exposure), ..plain.clone() };
                all.extend(exposures.into_iter().map(exposed).map(Situation::Protocol));
            };
            if episode.watched_as() == Some(episode) && stage.space.shows_calls {
                add(&Moment::End, Disturbance::Watch, vec![Exposure::Reads]);
            }
            for moment in moments(episode, stage, events) {
                let mut disturbances = moment.disturbances(stage);
                if episode.is_return() && moment == Moment::End {
                    disturbances.push(Disturbance::Crash(Victim::Rival));
                }
                for disturbance in disturbances {
                    add(
                        &moment,
                        disturbance,
                        Exposure::iter().filter(|one| one.fits(disturbance, stage)).collect(),
                    );
                }
            }
        }
        all
    }

    /// Whether it is among the first that a search plays.
    pub(super) fn is_first(&self) -> bool {
        match self {
            Situation::Protocol(protocol) => protocol.is_first,
            Situation::BuiltIn(instance) | Situation::Own(instance) => instance.is_first,
        }
    }

    /// The fault under whose name a run records the crash at the end of its episode.
    pub(super) fn final_crash(&self, stage: &Stage<'_>) -> Option<Fault> {
        let Situation::Protocol(Protocol { moment: Moment::End, disturbance, .. }) = self else {
            return None;
        };
        match disturbance.mishap(stage) {
            Mishap::None | Mishap::Pause | Mishap::Silence | Mishap::Activities { .. } => None,
            Mishap::PowerLoss(Victim::All) => Some(Fault::POWER_LOSS_ALL),
            Mishap::PowerLoss(_) => Some(Fault::POWER_LOSS),
            Mishap::Restart(Victim::All) => Some(Fault::KILL_ALL),
            Mishap::Restart(_) => Some(Fault::KILL),
            Mishap::Damage(fault) => Some(fault),
        }
    }

    /// The episode whose events it records.
    pub(super) fn watches(&self) -> Option<Episode> {
        match self {
            Situation::Protocol(Protocol { episode, disturbance: Disturbance::Watch, .. }) => Some(*episode),
            Situation::Protocol(_) | Situation::BuiltIn(_) | Situation::Own(_) => None,
        }
    }

    /// Its row and its column in the map of a search.
    pub(super) fn place(&self) -> [String; 2] {
        match self {
            Situation::Protocol(protocol) => {
                [protocol.episode.name(), protocol.disturbance.kind()].map(String::from)
            }
            Situation::BuiltIn(instance) | Situation::Own(instance) => {
                let row = match (self, instance.fault) {
                    (Situation::BuiltIn(_), Some(fault)) => format!("the edges of {}", fault.family()),
                    _ => instance.path.rsplit('/').next().unwrap_or_default().to_owned(),
                };
                let is_long = matches!(instance.topic, Topic::Quiet | Topic::Loaded | Topic::FullDisk);
                [row, if is_long { "long fault" } else { "fault" }.to_owned()]
            }
        }
    }

    /// The fault of the catalogue that it stands for, if its steps record another.
    pub(super) fn stands_for(&self, stage: &Stage<'_>) -> Option<String> {
        let Situation::Protocol(Protocol { moment, disturbance, .. }) = self else { return None };
        let call = match &moment.event()?.point {
            Point::Disk { call, .. } => call.name,
            Point::Send(_) => "send",
        };
        match disturbance.mishap(stage) {
            Mishap::Restart(Victim::Stopped) => Some(format!("syscall-kill-at-{call}")),
            Mishap::PowerLoss(Victim::Stopped) => Some(format!("disk-power-loss-at-{call}")),
            _ => None,
        }
    }
}

fn moments(episode: Episode, stage: &Stage<'_>, events: &Events) -> Vec<Moment> {
    let mut moments = vec![Moment::End];
    if episode == Episode::SecondReign {
        moments.extend([2, 1, 3].map(Moment::Answers));
    }
    let mut own: Vec<Event> =
        episode.watched_as().and_then(|watched| events.get(&watched)).cloned().unwrap_or_default();
    if episode == Episode::Requests {
        own = own.into_iter().map(|event| Event::anywhere(event.point)).collect();
    }
    for messages in episode.messages(stage) {
        own.extend(messages.name.clone().map(|name| Event::anywhere(Point::Send(Some(name)))));
        moments.push(Moment::Messages(messages));
    }
    for event in own {
        for moment in [Moment::Before(event.clone()), Moment::After(event)] {
            if !moments.contains(&moment) {
                moments.push(moment);
            }
        }
    }
    moments
}

impl Protocol {
    /// `None` if the store has no such episode.
    pub(super) fn acts(&self, stage: &Stage<'_>) -> Option<Vec<Act>> {
        let mut acts = self.episode.acts(stage, self.disturbance.stop(&self.moment))?;
        if self.disturbance != Disturbance::Watch {
            let leader = self.episode.leader(acts.last()?.side);
            acts.extend(self.exposure.acts(stage, self.episode, leader, self.disturbance));
        }
        Some(acts)
    }
}

/// Its name in results and in the ledger.
impl fmt::Display for Situation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Situation::BuiltIn(instance) | Situation::Own(instance) => f.write_str(&instance.name),
            Situation::Protocol(Protocol { episode, disturbance: Disturbance::Watch, .. }) => {
                write!(f, "{}, watched", episode.name())
            }
            Situation::Protocol(Protocol { episode, moment, disturbance, exposure, .. }) => {
                write!(f, "{}, {disturbance} {moment}, then {}", episode.name(), exposure.name())
            }
        }
    }
}
