//! Reads `situations/first.toml`, which lists the situations that a search plays before the others.

use super::disturbance::{Disturbance, Moment};
use super::episode::Episode;
use super::exposure::Exposure;
use super::situation::Protocol;
use crate::acts::{Direction, Mishap, Stage, Victim};
use crate::point::{Point, Role};
use crate::situations::{Scope, Table, table};
use cluster::faults::Fault;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use strum::IntoEnumIterator;

#[derive(Deserialize)]
struct Row {
    #[serde(rename = "if")]
    only_if: Value,
    then: Vec<String>,
}

/// By the name of their episode.
static ROWS: LazyLock<BTreeMap<String, Vec<Row>>> =
    LazyLock::new(|| toml::from_str(include_str!("../../situations/first.toml")).expect("a test reads it"));

impl Protocol {
    /// Its exposure does not count. `is_special` tells whether a plain write lacks its event.
    pub(super) fn first_exposures(
        &self,
        is_special: bool,
        stage: &Stage<'_>,
        scope: &Scope<'_>,
    ) -> Vec<Exposure> {
        // The larger cluster adds only what a minority of two can do.
        if stage.minority() > 1 && stage.space.sizes.contains(&3) && self.episode != Episode::StrandedRequests
        {
            return Vec::new();
        }
        if self.disturbance == Disturbance::Watch {
            return vec![Exposure::Reads];
        }
        let scope = scope.with(self.conditions(is_special, stage));
        let rows = ROWS.get(self.episode.name()).into_iter().flatten();
        let names = rows
            .filter(|row| scope.holds(&row.only_if).expect("a test tries each"))
            .flat_map(|row| &row.then);
        let named =
            |name: &String| Exposure::iter().find(|one| one.name() == name).expect("a test tries each");
        names.map(|name| self.next_best(named(name), stage)).collect()
    }

    /// For a store that allows no chosen candidate, or no single witness.
    fn next_best(&self, exposure: Exposure, stage: &Stage<'_>) -> Exposure {
        let has_crash = self.disturbance.mishap(stage) != Mishap::None;
        match exposure {
            // A majority of the stale node and the witness may elect either.
            Exposure::StaleCandidate if !exposure.fits(self.disturbance, stage) => {
                self.next_best(Exposure::Witness, stage)
            }
            Exposure::Witness | Exposure::LeadsNext if has_crash && !stage.has_witnesses() => Exposure::Reads,
            _ => exposure,
        }
    }

    fn conditions(&self, is_special: bool, stage: &Stage<'_>) -> Table {
        let Protocol { moment, disturbance, .. } = self;
        let event = moment.event();
        let is_call = |names: &[&str]| event.is_some_and(|event| event.point.is_call(names));
        let (at, call) = match (moment, event.map(|event| &event.point)) {
            (_, Some(Point::Disk { call, .. })) => ("call", call.name),
            (_, Some(Point::Send(_))) => ("send", ""),
            (Moment::Answers(_), _) => ("answer", ""),
            (Moment::Messages(_), _) => ("messages", ""),
            (_, None) => ("end", ""),
        };
        let role = match event.map(|event| event.at) {
            Some(Role::Actor) => "leader",
            Some(Role::Shared) => "witness",
            Some(Role::Any) | None => "any",
        };
        let is_after = matches!(moment, Moment::After(_));
        // A rename or a send has published something, while the other calls have not happened yet.
        let publishes = is_call(&["rename"]) || event.is_some_and(|event| event.point == Point::Send(None));
        // A kill keeps all that was written, which is the harder case unless a sync is missing.
        let is_kill =
            stage.allows(Fault::POWER_LOSS) && stage.allows(Fault::KILL) && !is_call(&["sync", "write"]);
        let crash =
            if is_kill { Disturbance::Kill(Victim::Stopped) } else { Disturbance::Crash(Victim::Stopped) };
        let messages = if let Moment::Messages(messages) = moment { Some(messages) } else { None };
        table([
            ("at", at.into()),
            ("call", call.into()),
            ("role", role.into()),
            ("after", is_after.into()),
            ("disturbance", disturbance.to_string().into()),
            ("telling", (event.is_some() && is_after == publishes).into()),
            ("crash", (*disturbance == crash).into()),
            ("replaces", (is_special && is_call(&["rename", "unlink", "truncate", "sync"])).into()),
            ("towards", messages.is_some_and(|kind| kind.direction == Direction::ToActor).into()),
            ("electoral", messages.is_some_and(|kind| kind.is_electoral()).into()),
        ])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_name_episodes_and_exposures_that_exist() {
        for (episode, rows) in &*ROWS {
            assert!(Episode::iter().any(|one| one.name() == episode), "{episode}");
            for exposure in rows.iter().flat_map(|row| &row.then) {
                assert!(Exposure::iter().any(|one| one.name() == exposure), "{exposure}");
            }
        }
    }
}
