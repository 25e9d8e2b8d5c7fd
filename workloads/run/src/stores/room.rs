//! Keeps a load well below the room of a store that Assay has not started.
//!
//! A full store refuses the writes of all its clients, or evicts their keys. Each kind of store has a [`Gauge`] that tells its size, and
//! each write is charged to a [`WriteBudget`] before it is sent.

use crate::runner::collected::SharedCollected;
use async_trait::async_trait;
use harness::Flag;
use judge::Incident;
use load::WriteBudget;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// A load writes only while each member stays below this share of its quota. The rest is for the store's own clients.
const PERCENT_MAX: u64 = 75;
const POLL: Duration = Duration::from_millis(250);
/// The size of a store may lack the writes of this last period: they may be in flight, or wait for the store's next batch.
const SIZE_LAG: Duration = Duration::from_secs(3);
const STOPPED: &str = "Assay stopped writing, so that the store does not run full";

/// What a member has told. Sizes are in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Reading {
    pub has_answered: bool,
    pub size: Option<u64>,
    pub quota: Option<u64>,
    /// How the member says that it is full, with the remedy.
    pub alarm: Option<&'static str>,
}

#[async_trait]
pub(crate) trait Gauge: Send {
    /// A reading of each member, with its name.
    async fn read(&mut self) -> Vec<(String, Reading)>;
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Terms {
    /// The value of `--quota`.
    pub given: Option<u64>,
    /// The number of processes that share the room.
    pub parts: usize,
    /// The bytes that a load may write if neither the store nor the user tells a quota.
    pub blind_bytes: u64,
    /// Time between two readings while much room is left.
    pub pause_max: Duration,
    /// How the user makes room.
    pub remedy: &'static str,
}

/// The bytes that may still be written, and the message for a load that needs more.
#[derive(Debug)]
struct Room {
    bytes: u64,
    reason: String,
    /// Whether the size of the store is known. Otherwise all writes of the load count against the room.
    is_measured: bool,
}

pub(crate) struct Guard {
    pub budget: Arc<WriteBudget>,
    /// Why a store that answers can take no write at all.
    pub refusal: Option<String>,
}

impl Guard {
    /// Takes the first readings. The follower must run, or the budget stays as it is.
    pub(crate) async fn start(mut gauge: Box<dyn Gauge>, terms: Terms) -> (Guard, Follower) {
        let budget = Arc::<WriteBudget>::default();
        let readings = gauge.read().await;
        let room = room(&readings, terms);
        let refusal = (has_answer(&readings) && room.bytes == 0).then(|| room.reason.clone());
        let mut follower = Follower { gauge, terms, budget: Arc::downgrade(&budget), due_at: None };
        follower.grant(&budget, &room, 0);
        (Guard { budget, refusal }, follower)
    }
}

/// Ends a run whose write was refused.
pub(crate) fn stop_run(reason: &str, collected: &SharedCollected, stop: &Flag) {
    let incidents = &mut collected.lock().observed.incidents;
    if !stop.is_cancelled() {
        incidents.push(Incident::StoreFull(reason.to_owned()));
        stop.cancel();
    }
}

pub(crate) struct Follower {
    gauge: Box<dyn Gauge>,
    terms: Terms,
    budget: Weak<WriteBudget>,
    /// The charges from which on half of the measured room is spent.
    due_at: Option<u64>,
}

impl Follower {
    /// Keeps the budget up to date until it is dropped.
    pub(crate) async fn run(mut self) {
        let mut charges = VecDeque::new();
        let mut visible = 0;
        let mut last_reading = Instant::now();
        loop {
            tokio::time::sleep(POLL).await;
            let Some(budget) = self.budget.upgrade() else { return };
            let now = Instant::now();
            charges.push_back((now, budget.charged()));
            while let Some(&(_, charged)) = charges.front().filter(|(at, _)| now - *at >= SIZE_LAG) {
                visible = charged;
                charges.pop_front();
            }
            if now - last_reading >= self.terms.pause_max
                || self.due_at.is_some_and(|due| budget.charged() >= due)
            {
                last_reading = now;
                let readings = self.gauge.read().await;
                // A silent store keeps the rest of its last budget.
                if has_answer(&readings) {
                    self.grant(&budget, &room(&readings, self.terms), visible);
                }
            }
        }
    }

    /// The size of the store includes the first `visible` bytes of the charges.
    fn grant(&mut self, budget: &WriteBudget, room: &Room, visible: u64) {
        let base = if room.is_measured { visible } else { 0 };
        let share = room.bytes / self.terms.parts as u64;
        budget.limit(base + share, format!("{STOPPED}: {}", room.reason));
        self.due_at = room.is_measured.then_some(base + share / 2);
    }
}

fn has_answer(readings: &[(String, Reading)]) -> bool {
    readings.iter().any(|(_, reading)| reading.has_answered)
}

/// The room of the fullest member. A member that does not tell its quota is taken to have the smallest one of the others.
fn room(members: &[(String, Reading)], Terms { given, blind_bytes, remedy, .. }: Terms) -> Room {
    let mb = |bytes: u64| format!("{:.1} MB", bytes as f64 / 1e6);
    let unmeasured = |bytes, reason| Room { bytes, reason, is_measured: false };
    if let Some((name, alarm)) = members.iter().find_map(|(name, reading)| Some((name, reading.alarm?))) {
        return unmeasured(0, format!("{name} is full, and {alarm}"));
    }
    let Some(smallest) = members.iter().filter_map(|(_, reading)| reading.quota).chain(given).min() else {
        let bound = if blind_bytes > 0 {
            format!(", so a load writes at most {}", mb(blind_bytes))
        } else {
            String::new()
        };
        return unmeasured(
            blind_bytes,
            format!("the store tells no quota{bound}; name the size that it can take with --quota BYTES"),
        );
    };
    let limit = |quota: u64| (u128::from(quota) * u128::from(PERCENT_MAX) / 100) as u64;
    let of_member = |(name, reading): &(String, Reading)| {
        let size = reading.size?;
        let quota = reading.quota.unwrap_or(smallest).min(given.unwrap_or(u64::MAX));
        let reason = format!(
            "further writes could take {name} beyond {PERCENT_MAX} % of its quota of {}, from {} at the last reading; {remedy}, or \
             choose a smaller load",
            mb(quota),
            mb(size)
        );
        Some(Room { bytes: limit(quota).saturating_sub(size), reason, is_measured: true })
    };
    members.iter().filter_map(of_member).min_by_key(|room| room.bytes).unwrap_or_else(|| match given {
        Some(_) => unmeasured(
            limit(smallest),
            format!(
                "the store does not tell its size, and further writes could add more than {PERCENT_MAX} % of {}; raise --quota, or \
                 choose a smaller load",
                mb(smallest)
            ),
        ),
        None => unmeasured(
            blind_bytes,
            "the store does not tell its size; name the bytes that it can still take with --quota".to_owned(),
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TERMS: Terms =
        Terms { given: None, parts: 1, blind_bytes: 0, pause_max: Duration::ZERO, remedy: "" };

    #[test]
    fn unknown_room_is_small_unless_a_quota_is_given() {
        let members = [("a".to_owned(), Reading { has_answered: true, ..Reading::default() })];
        let terms = Terms { blind_bytes: 20, ..TERMS };
        assert_eq!(room(&members, terms).bytes, 20);
        assert_eq!(room(&members, Terms { given: Some(400), ..terms }).bytes, 300);
    }

    #[test]
    fn room_is_that_of_the_fullest_member() {
        let told = |size, quota| Reading { has_answered: true, size, quota, alarm: None };
        let empty = told(Some(100), Some(1000));
        for (readings, given, bytes, reason) in [
            ([empty, told(Some(700), Some(1000))], None, 50, "take b"),
            ([empty, told(Some(800), None)], None, 0, "take b"),
            ([empty, Reading::default()], None, 650, "take a"),
            ([empty, empty], Some(400), 200, "take a"),
            ([empty, empty], Some(u64::MAX), 650, "take a"),
            ([empty, Reading { alarm: Some("says so"), ..empty }], None, 0, "b is full"),
            ([told(Some(100), None); 2], None, 0, "tells no quota"),
            ([told(Some(100), None); 2], Some(400), 200, "take a"),
            ([told(None, Some(1000)); 2], None, 0, "does not tell its size"),
            ([told(None, None); 2], Some(400), 300, "does not tell its size"),
        ] {
            let members: Vec<_> = ["a", "b"].map(str::to_owned).into_iter().zip(readings).collect();
            let room = room(&members, Terms { given, ..TERMS });
            assert!(room.bytes == bytes && room.reason.contains(reason), "{readings:?} {given:?}: {room:?}");
        }
    }
}
