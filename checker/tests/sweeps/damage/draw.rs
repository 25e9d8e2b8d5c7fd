//! The random choices of one history, with keys and values that are easily confused.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::operation::number;
use crate::support::random_histories::rng;

/// Key 1 with element 23 reads like key 12 with element 3.
const COLLIDING: [i128; 6] = [23, 3, 2, 123, 1, 12];
const TEXTS: [&str; 8] = ["a", "ab", "b", "1/a", "a b", "x,y", "q\"", "é"];
pub(crate) const KEYS: [[&str; 2]; 6] = [
    ["x", "y"],
    ["1", "12"],
    ["a", "a/1"],
    ["k", "K"],
    ["1", "01"],
    ["18446744073709551616", "18446744073709551617"],
];
/// Number of values that [`Draw::value`] repeats.
const REPEATED: usize = 4;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Values {
    From(i128),
    Colliding,
    Texts,
    WithNull,
}

pub(crate) struct Draw {
    rng: ChaCha8Rng,
    pub values: Values,
    fresh: usize,
    pub keys: [&'static str; 2],
}

impl Draw {
    pub(crate) fn new(seed: u64) -> Draw {
        let mut draw = Draw { rng: rng(seed), values: Values::Texts, fresh: 0, keys: KEYS[0] };
        draw.keys = draw.pick(&KEYS);
        draw.values = match draw.below(32) {
            0..6 => Values::From(1),
            6..9 => Values::From(0),
            9..15 => Values::Colliding,
            15..19 => Values::From(1 << 64),
            19..25 => Values::From(draw.pick(&[1 << 53, (1 << 63) - 2, -(1 << 63) - 2, -(1 << 70)])),
            25..31 => Values::Texts,
            _ => Values::WithNull,
        };
        draw
    }

    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.rng.random_range(0..end)
    }

    pub(crate) fn chance(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }

    pub(crate) fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }

    /// Like [`Draw::pick`]; `None` if there is no choice.
    pub(crate) fn any<T>(&mut self, all: impl IntoIterator<Item = T>) -> Option<T> {
        let mut all: Vec<T> = all.into_iter().collect();
        (!all.is_empty()).then(|| all.swap_remove(self.below(all.len())))
    }

    pub(crate) fn value(&mut self) -> Value {
        let place = self.below(REPEATED);
        self.nth(place)
    }

    /// Returns a value that this function has not returned before.
    pub(crate) fn fresh(&mut self) -> Value {
        self.fresh += 1;
        self.nth(self.fresh - 1)
    }

    /// Returns a small positive number that this function has not returned before.
    pub(crate) fn serial(&mut self) -> usize {
        self.fresh += 1;
        self.fresh
    }

    /// Returns a value that the history may have, or a similar one.
    pub(crate) fn similar(&mut self) -> Value {
        let place = self.below(self.fresh.max(REPEATED) + 1);
        self.nth(place)
    }

    fn nth(&self, place: usize) -> Value {
        match self.values {
            Values::From(first) => number(first + place as i128),
            Values::Colliding => number(COLLIDING.get(place).copied().unwrap_or(300 + place as i128)),
            Values::Texts => {
                TEXTS.get(place).map_or_else(|| format!("v{place}").into(), |text| (*text).into())
            }
            Values::WithNull if place == 1 => Value::Null,
            Values::WithNull => number(place as i128 + 1),
        }
    }
}
