//! Draws situations that no list has: variations of cells, and chains of disturbances.

use super::act::{Act, Company, Late, Mishap, Side, Stop, Takeover, Victim, Work};
use super::stage::Stage;
use crate::point::Event;
use rand::RngExt;
use rand::seq::{IndexedMutRandom, IndexedRandom};
use rand_chacha::ChaCha8Rng;

/// The share of the situations that are no variation of a cell.
const FREE_SHARE: f64 = 0.25;
/// Numbers of changed parts in a variation. With none, only the state of the store and the ranges of the steps differ.
const CHANGES: [usize; 6] = [0, 0, 1, 1, 2, 3];

/// `events` are those that the store has shown.
pub(crate) fn vary(
    stage: &Stage<'_>,
    mut base: Vec<Act>,
    events: &[Event],
    rng: &mut ChaCha8Rng,
) -> Vec<Act> {
    if rng.random_bool(FREE_SHARE) {
        return chain(stage, events, rng);
    }
    for _ in 0..choose(&CHANGES, rng) {
        change(base.choose_mut(rng).expect("a situation has acts"), stage, events, rng);
    }
    base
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
        change(&mut act, stage, events, rng);
        situation.push(act);
        if rng.random_bool(0.7) {
            side = side.other();
        }
    }
    situation
}

fn change(act: &mut Act, stage: &Stage<'_>, events: &[Event], rng: &mut ChaCha8Rng) {
    use Company::{All, Majority, Minority, OtherMajority, OtherMinority};
    match rng.random_range(0..if stage.has_leader() { 8 } else { 7 }) {
        0 => act.company = choose(&[All, Majority, OtherMajority, Minority, OtherMinority], rng),
        1 | 2 => act.mishap = mishap(stage, rng),
        3 => act.work = work(rng),
        4 | 5 => act.stop = stop(stage, events, rng),
        6 => act.late = choose(&[Late::NotYet, Late::BeforeWork, Late::AfterWork], rng),
        _ => {
            act.takeover =
                choose(&[Takeover::None, Takeover::Elected, Takeover::Forced, Takeover::CaughtUp], rng)
        }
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
