//! Rounds in which the store has only its clients and its neighbours against it.

use super::dice::Dice;
use crate::campaigns::turns::{Turn, quoted};
use crate::run::setup::promise;
use crate::run::setup::rounds::VALUE_BYTES;

const TURNS: usize = 8;
/// Large values, and long transactions beside short ones. A round gets some of these settings.
pub(super) const LOAD: [(&str, u32); 2] = [(VALUE_BYTES, 5000), ("steps", 20)];

pub(super) fn faults(dice: &Dice<'_>) -> impl Iterator<Item = &'static str> {
    promise::ALWAYS.split(',').filter(|fault| dice.allows(fault))
}

pub(super) fn turns(dice: &mut Dice<'_>) -> Vec<Turn> {
    let faults: Vec<&str> = faults(dice).collect();
    let mut opening = Turn::default();
    opening.step(r#"sleep = "500ms""#);
    let mut turns = vec![opening];
    for _ in 0..TURNS {
        let mut turn = Turn::default();
        turn.step(format!(r#"fault = {}, as = "victim""#, quoted(dice.choose(&faults))));
        if dice.chance(0.5) {
            turn.step(r#"request = "any", to = "victim", count = "5..40", wait = false"#);
            if dice.chance(0.5) {
                turn.step(r#"sleep = "1ms..100ms""#);
                turn.step(r#"abort = "all""#);
            }
        }
        turn.step(r#"sleep = "500ms..2s""#);
        turn.step(r#"heal = "all""#);
        turn.step(r#"sleep = "200ms""#);
        turns.push(turn);
    }
    turns
}
