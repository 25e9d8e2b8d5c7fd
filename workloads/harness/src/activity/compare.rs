//! Reads the states of the nodes, and compares them with each other.

use super::lines::Lines;
use super::performer::Failure;
use super::runner::{Activities, Control, Runner};
use crate::completion::is_service;
use crate::wait::REFUSED_PAUSE;
use crate::{Completion, Wanted};
use checker::history::event::What;
use evidence::activity::{Change, Difference, Occasion};
use futures_util::future::join_all;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The time between two readings that must be the same. A clock with seconds shows in it.
pub(super) const STILL: Duration = Duration::from_millis(1050);
/// The time that healthy nodes get to print the same.
const CONTROL_LIMIT: Duration = Duration::from_secs(6);
/// The timeout of the requests that a comparison sends.
const DEADLINE: Duration = Duration::from_secs(5);
/// The event of a history whose healthy nodes have printed the same.
const AGREES: &str = "same-state";
const ATTEMPTS_SHOWN: usize = 8;

/// The state of each member, by its name.
pub(super) type Reading = BTreeMap<String, Lines>;

/// What the steps of a scenario mean for the comparisons.
#[derive(Clone, Copy)]
pub(crate) enum StateUse {
    Unused,
    Needed,
    /// They begin from a crash image, whose history has the control.
    Adopted,
}

/// The end of a wait for a reading.
pub(super) enum Awaited {
    Met(Reading),
    /// The wrong reading that stayed the same for all of the store's time.
    Lasting(Reading),
    /// With the reason.
    Undecided(String),
}

/// The first node that differs from most others, the node that it is compared with, and the difference.
fn dissent(reading: &Reading) -> Option<(&String, &String, Change)> {
    let support = |lines: &Lines| reading.values().filter(|other| *other == lines).count();
    let (peer, usual) = reading.iter().rev().max_by_key(|(_, lines)| support(lines))?;
    let (node, lines) = reading.iter().find(|(_, lines)| *lines != usual)?;
    Some((node, peer, usual.change_to(lines)))
}

/// The first node whose state differs between two readings.
pub(super) fn first_change<'a>(before: &'a Reading, after: &Reading) -> Option<(&'a String, Change)> {
    before.iter().find_map(|(node, lines)| {
        after.get(node).filter(|later| *later != lines).map(|later| (node, lines.change_to(later)))
    })
}

pub(super) fn is_restless(change: &Change) -> String {
    format!("`state` changes by itself, as in the line `{}`", change.example())
}

impl Runner {
    pub(super) async fn read(&self) -> Result<Reading, Failure> {
        let read = |(index, name)| async move {
            self.activities.performer.state(index).await.map(|text| (name, Lines::of(&text)))
        };
        let readings =
            self.around.stop.run_until_cancelled(join_all((self.around.members)().into_iter().map(read)));
        readings.await.ok_or_else(|| Failure::indeterminate("the run was stopped"))?.into_iter().collect()
    }

    /// Sends a request of this kind to each member. Returns whether one was served, and none has an unknown outcome.
    pub(super) async fn send(&self, kind: &str) -> bool {
        let Some(orders) = &self.around.orders else { return false };
        let calls = |kind: &str, node| {
            Arc::clone(orders).calls(&Wanted::of_kind(kind), node, DEADLINE, &self.around.stop)
        };
        let members = (self.around.members)().into_iter();
        let calls: Vec<_> = members
            .flat_map(|(node, _)| calls(kind, node.0).or_else(|_| calls("any", node.0)))
            .flatten()
            .collect();
        let ends = join_all(calls).await;
        ends.iter().flatten().any(is_service)
            && ends.iter().flatten().all(|end| !matches!(end, Completion::Info(_)))
    }

    /// Has the store serve a new write, which earlier requests with unknown outcomes should not overtake. Returns whether it has.
    pub(super) async fn write(&self) -> bool {
        let end = Instant::now() + self.activities.patience;
        while !self.send("write").await {
            if Instant::now() >= end || self.around.stop.is_cancelled() {
                return false;
            }
            sleep(REFUSED_PAUSE).await;
        }
        true
    }

    /// A `state` that comes with Assay is compared only beside activities, so that other runs do not pay for it.
    pub(crate) fn needs_control(&self, steps: Option<StateUse>) -> bool {
        let Activities { offer, mixed, .. } = &*self.activities;
        offer.has_state
            && self.around.orders.is_some()
            && match steps {
                Some(StateUse::Adopted) => false,
                Some(StateUse::Needed) => true,
                Some(StateUse::Unused) | None => offer.has_own_state || !mixed.is_empty(),
            }
    }

    /// Learns from the healthy store which comparisons its `state` allows. Only the first call of a run does anything.
    pub(crate) async fn control(&self) {
        if self.activities.control.get().is_some() {
            return;
        }
        let mut control = Control::Unusable("the store served no write before the first fault".to_owned());
        let end = self.write().await.then(|| Instant::now() + CONTROL_LIMIT);
        let mut earlier = None;
        let mut readings = 0;
        // A slow `state` gets its two readings too.
        while control != Control::Agrees && end.is_some_and(|end| readings < 2 || Instant::now() < end) {
            readings += 1;
            if earlier.is_some() {
                sleep(STILL).await;
            }
            let reading = self.read().await;
            control = match (&earlier, &reading) {
                (_, Err(failure)) => Control::Unusable(failure.text.clone()),
                (Some(Ok(before)), Ok(now)) => match (first_change(before, now), dissent(now)) {
                    (Some((_, change)), _) => Control::Unusable(is_restless(&change)),
                    (None, Some((.., change))) => Control::Differs(change.example()),
                    (None, None) => Control::Agrees,
                },
                (None | Some(Err(_)), Ok(_)) => {
                    Control::Unusable("`state` has answered only once".to_owned())
                }
            };
            earlier = Some(reading);
        }
        if let (Control::Agrees, Some((_, node))) = (&control, (self.around.members)().first()) {
            self.record(node, AGREES, Value::Null);
        }
        match &control {
            Control::Agrees => {}
            Control::Differs(line) => {
                self.leave_out(
                    "diverged",
                    &format!("healthy nodes print different states, as in the line `{line}`"),
                );
            }
            Control::Unusable(why) => self.leave_out("changed-by-restart and diverged", why),
        }
        self.activities.control.get_or_init(|| control);
    }

    /// Takes the result of the control from the history of a crash image.
    pub(crate) fn adopt(&self, events: &[What]) {
        if events.iter().any(|event| matches!(event, What::Observe { f, .. } if f == AGREES)) {
            self.activities.control.get_or_init(|| Control::Agrees);
        }
    }

    pub(super) fn leave_out(&self, checks: &str, why: &str) {
        if !self.around.stop.is_cancelled() {
            self.seen.lock().exercised.untested.insert(format!("{checks}, since {why}"));
        }
    }

    /// Reads until a reading is right. Each change of the state renews the store's time, since a node may be catching up.
    pub(super) async fn await_reading(
        &self,
        lack: &str,
        is_right: &(dyn Fn(&Reading) -> bool + Sync),
    ) -> Awaited {
        let patience = self.activities.patience;
        let mut latest = self.read().await;
        let mut changed = Instant::now();
        let mut wait = self.around.waits.data(patience, &self.around.stop);
        while !latest.as_ref().is_ok_and(is_right) && wait.goes_on(lack, false).await {
            let reading = self.read().await;
            if reading.as_ref().ok() != latest.as_ref().ok() {
                changed = Instant::now();
                wait.note_progress();
            }
            latest = reading;
        }
        match latest {
            Ok(reading) if is_right(&reading) => Awaited::Met(reading),
            Ok(reading) if changed.elapsed() >= patience => Awaited::Lasting(reading),
            Ok(_) if wait.is_cut_short() => Awaited::Undecided("the run has ended early".to_owned()),
            Ok(_) => Awaited::Undecided("`state` kept changing".to_owned()),
            Err(failure) => Awaited::Undecided(failure.text),
        }
    }

    pub(super) fn must_agree(&self) -> bool {
        self.activities.control.get() == Some(&Control::Agrees) && (self.around.members)().len() > 1
    }

    pub(super) async fn await_agreement(&self) -> Awaited {
        let awaited =
            self.await_reading("the nodes print different states", &|now| dissent(now).is_none()).await;
        if let Awaited::Met(_) = awaited {
            let seen = &mut *self.seen.lock();
            seen.exercised.agreements += 1;
            seen.agreed_s = self.now_s();
        }
        awaited
    }

    /// Compares the nodes of a store that has healed, and has served writes since.
    pub(crate) async fn compare_nodes(&self) {
        if !self.must_agree() || !self.seen.lock().exercised.differences.is_empty() {
            return;
        }
        match self.await_agreement().await {
            Awaited::Met(_) => {}
            Awaited::Lasting(reading) => self.note_divergence(&reading),
            Awaited::Undecided(why) => self.leave_out("diverged", &why),
        }
    }

    pub(super) fn note_divergence(&self, reading: &Reading) {
        let Some((node, peer, change)) = dissent(reading) else { return };
        let span_s = [self.seen.lock().agreed_s, self.now_s()];
        self.note_difference(node, Occasion::Replica(peer.clone()), change, span_s);
    }

    /// Ends the steps too, since later comparisons would only wait for the same difference.
    pub(super) fn note_difference(&self, node: &str, occasion: Occasion, change: Change, span_s: [f64; 2]) {
        let seen = &mut *self.seen.lock();
        let since_s = if let Occasion::Replica(_) = occasion { seen.agreed_s } else { seen.kept_s };
        let attempts = &seen.attempts[seen.attempts.partition_point(|attempt| attempt.span_s[1] < since_s)..];
        seen.exercised.differences.push(Difference {
            node: node.to_owned(),
            occasion,
            change,
            span_s,
            lasted_s: self.activities.patience.as_secs(),
            activities: attempts.iter().map(|attempt| attempt.name.clone()).collect(),
            attempts: attempts[attempts.len().saturating_sub(ATTEMPTS_SHOWN)..].to_vec(),
        });
        self.around.waits.wind_up.cancel();
    }
}
