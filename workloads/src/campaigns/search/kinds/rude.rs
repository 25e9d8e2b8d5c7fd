//! Rounds in which the store has only its clients and its neighbours against it.

use super::dice::Dice;
use crate::campaigns::turns::Turn;
use crate::run::setup::promise;
use crate::run::setup::rounds::VALUE_BYTES;
use harness::scenario::{Break, Request, Step};

const TURNS: usize = 8;
/// Large values, and long transactions beside short ones. A round gets some of these settings.
pub(super) const LOAD: [(&str, u32); 2] = [(VALUE_BYTES, 5000), ("steps", 20)];

pub(super) fn faults(dice: &Dice<'_>) -> impl Iterator<Item = &'static str> {
    promise::ALWAYS.split(',').filter(|fault| dice.allows(fault))
}

pub(super) fn turns(dice: &mut Dice<'_>) -> Vec<Turn> {
    let faults: Vec<&str> = faults(dice).collect();
    let mut turns = vec![Turn::of(Step::sleep_ms(500))];
    for _ in 0..dice.turns(TURNS) {
        let fault = dice.choose(&faults).parse().expect("it is in the catalogue");
        let mut turn = Turn::of(Break::fault(fault, None, None).named("victim"));
        if dice.chance(0.5) {
            turn.step(Request::new("any", "victim").count(5..=40).left_open());
            if dice.chance(0.5) {
                turn.step(Step::sleep_ms(1..=100));
                turn.step(Step::abort("all"));
            }
        }
        turn.step(Step::sleep_ms(500..=2000));
        turn.step(Step::heal("all"));
        turn.step(Step::sleep_ms(200));
        turns.push(turn);
    }
    turns
}
