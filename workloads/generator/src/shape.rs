//! The settings of a generator.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// A bank gets new accounts when so many of its transfers have no outcome. More of them might explain a lost or doubled transfer, and
/// the checker could no longer try all their selections for each read.
pub const OPEN_TRANSFERS_MAX: usize = 12;

/// The order in which a generator draws its random numbers. Released seeds fix both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Draws {
    OfEtcd,
    /// Of programs and adapters.
    OfProtocol,
}

/// The settings of a [`Source`](super::Source). The defaults are those of programs and adapters.
#[derive(Clone, Debug)]
pub struct Shape {
    pub draws: Draws,
    pub weights: Weights,
    /// Number of keys or accounts in use at a time.
    pub keys: usize,
    pub first_key: u64,
    /// Number of uses after which a key is replaced.
    pub uses_per_key: u64,
    /// Number of writes after which a key is replaced. If it is set, uses do not count.
    pub writes_per_key: Option<u32>,
    /// Whether each key in use is drawn twice as often as the one before.
    pub is_skewed: bool,
    /// Maximum number of steps of a transaction.
    pub steps: usize,
    /// Maximum size of an addition or a transfer.
    pub amount: i64,
}

impl Shape {
    pub fn new(weights: Weights) -> Shape {
        Shape {
            draws: Draws::OfProtocol,
            weights,
            keys: 5,
            first_key: 0,
            uses_per_key: 100,
            writes_per_key: None,
            is_skewed: false,
            steps: 4,
            amount: 5,
        }
    }

    pub fn of_etcd(weights: Weights) -> Shape {
        Shape { draws: Draws::OfEtcd, ..Shape::new(weights) }
    }

    pub fn accounts(&self) -> usize {
        self.keys.max(2)
    }
}

/// How often each kind of request or step is drawn.
#[derive(Clone, Debug)]
pub enum Weights {
    /// At least one weight is positive.
    Table(Vec<(&'static str, u32)>),
    /// Two kinds, and the probability of the first.
    Coin([&'static str; 2], f64),
}

impl Weights {
    pub fn draw(&self, rng: &mut ChaCha8Rng) -> &'static str {
        let table = match self {
            Weights::Table(table) => table,
            Weights::Coin(kinds, first) => return kinds[usize::from(!rng.random_bool(*first))],
        };
        let mut left = rng.random_range(0..table.iter().map(|(_, weight)| weight).sum::<u32>());
        for &(kind, weight) in table {
            if left < weight {
                return kind;
            }
            left -= weight;
        }
        unreachable!("the number is below the sum of the weights")
    }
}
