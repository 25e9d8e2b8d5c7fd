//! Rounds in which the store has only its clients and its neighbours against it.

use super::dice::Dice;
use crate::episodes::Episode;
use harness::scenario::{Break, Request, Step};
use run::setup::promise;
use run::setup::rounds::VALUE_BYTES;

const EPISODES: usize = 8;
/// Large values, and long transactions beside short ones. A round gets some of these settings.
pub(super) const LOAD: [(&str, u32); 2] = [(VALUE_BYTES, 5000), ("steps", 20)];

pub(super) fn faults(dice: &Dice<'_>) -> impl Iterator<Item = &'static str> {
    promise::ALWAYS.split(',').filter(|fault| dice.allows(fault))
}

pub(super) fn episodes(dice: &mut Dice<'_>) -> Vec<Episode> {
    let faults: Vec<&str> = faults(dice).collect();
    let mut episodes = vec![Episode::of(Step::sleep_ms(500))];
    for _ in 0..dice.episodes(EPISODES) {
        let fault = dice.choose(&faults).parse().expect("it is in the catalogue");
        let mut episode = Episode::of(Break::fault(fault, None, None).named("victim"));
        if dice.chance(0.5) {
            episode.step(Request::new("any", "victim").count(5..=40).left_open());
            if dice.chance(0.5) {
                episode.step(Step::sleep_ms(1..=100));
                episode.step(Step::abort("all"));
            }
        }
        episode.step(Step::sleep_ms(500..=2000));
        episode.step(Step::heal("all"));
        episode.step(Step::sleep_ms(200));
        episodes.push(episode);
    }
    episodes
}
