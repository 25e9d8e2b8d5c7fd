//! Draws variations of cells and chains of disturbances, and prefers the combinations of parts that none has had.

use super::act::{Act, Company, Late, Mishap, Part, Side, Stop, Takeover, Victim, Work};
use super::stage::Stage;
use crate::point::Event;
use rand::RngExt;
use rand::seq::{IndexedMutRandom, IndexedRandom};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};

const CANDIDATES: usize = 3;
/// The share of the situations that are no variation of a cell.
const FREE_SHARE: f64 = 0.25;
/// An end of an act that the store has missed so often, and never reached, stays among the candidates only with this probability.
const MISSES_MAX: u32 = 3;
const FUTILE_SHARE: f64 = 0.1;
/// Numbers of changed parts in a variation. With none, only the state of the store and the ranges of the steps differ.
const CHANGES: [usize; 6] = [0, 0, 1, 1, 2, 3];

/// The pairs of parts that have met in one act, or in two consecutive ones.
#[derive(Default)]
pub(crate) struct Variations {
    pairs: BTreeSet<[Part; 2]>,
    /// For each end of an act, the number of its situations that have waited in vain; `None` once one has reached all its events.
    misses: BTreeMap<Stop, Option<u32>>,
}

fn pairs(situation: &[Act]) -> BTreeSet<[Part; 2]> {
    let mut pairs = BTreeSet::new();
    for (at, act) in situation.iter().enumerate() {
        for later in situation[at..].iter().take(2).flat_map(Act::parts) {
            pairs.extend(act.parts().map(|part| [part, later.clone()]));
        }
    }
    pairs
}

impl Variations {
    pub(crate) fn add(&mut self, situation: &[Act]) {
        self.pairs.extend(pairs(situation));
    }

    pub(crate) fn note_play(&mut self, situation: &[Act], is_reached: bool) {
        for act in situation.iter().filter(|act| act.stop != Stop::AtEnd) {
            let misses = self.misses.entry(act.stop.clone()).or_insert(Some(0));
            *misses = if is_reached { None } else { misses.map(|count| count + 1) };
        }
    }

    fn is_futile(&self, situation: &[Act]) -> bool {
        situation.iter().any(|act| self.misses.get(&act.stop).copied().flatten() >= Some(MISSES_MAX))
    }

    /// Returns some candidates, the one with the most new pairs last. `events` are those that the store has shown.
    pub(crate) fn candidates(
        &self,
        stage: &Stage<'_>,
        base: &[Act],
        events: &[Event],
        rng: &mut ChaCha8Rng,
    ) -> Vec<Vec<Act>> {
        let is_free = rng.random_bool(FREE_SHARE);
        let changes = choose(&CHANGES, rng);
        let draw = |_| {
            if is_free { chain(stage, events, rng) } else { vary(stage, events, base.to_vec(), changes, rng) }
        };
        let mut candidates: Vec<Vec<Act>> = (0..CANDIDATES).map(draw).collect();
        candidates.retain(|situation| !self.is_futile(situation) || rng.random_bool(FUTILE_SHARE));
        candidates.sort_by_cached_key(|situation| pairs(situation).difference(&self.pairs).count());
        candidates
    }
}

fn vary(
    stage: &Stage<'_>,
    events: &[Event],
    mut situation: Vec<Act>,
    changes: usize,
    rng: &mut ChaCha8Rng,
) -> Vec<Act> {
    for _ in 0..changes {
        situation.choose_mut(rng).expect("a situation has acts").set(part(stage, events, rng));
    }
    situation
}

/// The sides mostly act in turn, and each act is stopped somewhere.
fn chain(stage: &Stage<'_>, events: &[Event], rng: &mut ChaCha8Rng) -> Vec<Act> {
    let mut situation = vec![Act::new(Side::First, Company::All, Work::Write)];
    let mut side = Side::First;
    for _ in 0..rng.random_range(2..=4) {
        let company = choose(&[Company::All, Company::Majority, Company::Majority], rng);
        let mut act = Act::new(side, company, work(rng)).until(stop(stage, events, rng));
        let before = situation.last().expect("it has an opening");
        if before.stop.event().is_some() && rng.random_bool(0.7) {
            act.mishap = stage.crash(Victim::Stopped);
        }
        if before.side != side {
            act.takeover = choose(&[Takeover::Elected, Takeover::Elected, Takeover::Forced], rng);
        }
        act.set(part(stage, events, rng));
        situation.push(act);
        if rng.random_bool(0.7) {
            side = side.other();
        }
    }
    situation
}

fn part(stage: &Stage<'_>, events: &[Event], rng: &mut ChaCha8Rng) -> Part {
    use Company::{All, Majority, Minority, OtherMajority, OtherMinority};
    match rng.random_range(0..if stage.has_leader() { 8 } else { 7 }) {
        0 => Part::Company(choose(&[All, Majority, OtherMajority, Minority, OtherMinority], rng)),
        1 | 2 => Part::Mishap(mishap(stage, rng)),
        3 => Part::Work(work(rng)),
        4 | 5 => Part::Stop(stop(stage, events, rng)),
        6 => Part::Late(choose(&[Late::NotYet, Late::BeforeWork, Late::AfterWork], rng)),
        _ => Part::Takeover(choose(
            &[Takeover::None, Takeover::Elected, Takeover::Forced, Takeover::CaughtUp],
            rng,
        )),
    }
}

fn mishap(stage: &Stage<'_>, rng: &mut ChaCha8Rng) -> Mishap {
    use Victim::{Actor, All, Rival, Shared, Stopped};
    let victim = choose(&[Shared, Shared, Actor, Rival, Stopped, All], rng);
    let usual = [Mishap::None, Mishap::Restart(victim), stage.crash(victim), Mishap::Pause, Mishap::Silence];
    choose(&usual.into_iter().chain(stage.damages().map(Mishap::Damage)).collect::<Vec<_>>(), rng)
}

/// Many requests cost as much as several situations.
fn work(rng: &mut ChaCha8Rng) -> Work {
    use Work::{Assorted, Burst, FewWrites, ManyWrites, Mixed, None, Read, Relayed, Write};
    let weights = [
        (None, 2),
        (Read, 5),
        (Write, 6),
        (Relayed, 3),
        (FewWrites, 3),
        (Burst, 2),
        (ManyWrites, 1),
        (Assorted, 1),
        (Mixed, 3),
    ];
    weights.choose_weighted(rng, |(_, weight)| *weight).expect("the weights are positive").0
}

fn stop(stage: &Stage<'_>, events: &[Event], rng: &mut ChaCha8Rng) -> Stop {
    let mut stops = vec![Stop::AtEnd, Stop::AfterAnswers(rng.random_range(1..=8))];
    if let Some(event) = events.choose(rng) {
        stops.extend([Stop::Before, Stop::After].map(|stop| stop(event.clone())));
    }
    if let Some(messages) = stage.messages().choose(rng) {
        stops.extend([Stop::Hold, Stop::Hold, Stop::Copy, Stop::Switch].map(|stop| stop(messages.clone())));
    }
    choose(&stops, rng)
}

fn choose<T: Clone>(values: &[T], rng: &mut ChaCha8Rng) -> T {
    values.choose(rng).expect("there is a choice").clone()
}
