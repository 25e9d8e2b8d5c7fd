//! Splices the acts of situations, and changes their parts.

use crate::acts::{Act, Company, Late, Mishap, Stage, Stop, Takeover, Victim, Work};
use crate::point::Event;
use rand::RngExt;
use rand::seq::{IndexedMutRandom, IndexedRandom};
use rand_chacha::ChaCha8Rng;

/// Numbers of changed parts in a variation.
const CHANGES: [usize; 5] = [0, 1, 1, 2, 3];

/// The beginning of one situation, and the end of another. The first act of each only prepares its cluster.
pub(super) fn splice(mut head: Vec<Act>, tail: &[Act], rng: &mut ChaCha8Rng) -> Vec<Act> {
    head.truncate(rng.random_range(head.len().min(2)..=head.len()));
    let changes_sides = rng.random_bool(0.5);
    let last = tail.len() - 1;
    for act in &tail[rng.random_range(last.min(1)..=last)..] {
        head.push(Act { side: if changes_sides { act.side.other() } else { act.side }, ..act.clone() });
    }
    head
}

/// `events` are those that the store has shown.
pub(super) fn vary(acts: &mut [Act], stage: &Stage<'_>, events: &[Event], rng: &mut ChaCha8Rng) {
    for _ in 0..choose(&CHANGES, rng) {
        change(acts.choose_mut(rng).expect("a situation has acts"), stage, events, rng);
    }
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
