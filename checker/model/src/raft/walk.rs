//! Random walks, which reach states that are too far from the initial state for an exhaustive search.

use super::cache::WorkerCache;
use super::cluster::{Buffers, ClusterState, action};
use super::properties::sometimes;
use super::tables::Tables;
use super::{Act, Bounds, Counterexample};
use parking_lot::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};
use std::thread;
use std::time::{Duration, Instant};

/// The settings of random walks.
#[derive(Clone, Debug)]
pub struct Walks {
    /// The bounds of the model.
    pub bounds: Bounds,
    /// The random seed. Each walk depends only on the seed and its own number.
    pub seed: u64,
    /// Maximum number of steps of each walk.
    pub steps_max: usize,
    /// Number of walks.
    pub walks_max: u64,
    /// Time limit.
    pub time_max: Option<Duration>,
    /// Number of threads.
    pub threads: usize,
}

/// The result of random walks.
#[derive(Clone, Debug)]
pub struct WalkReport {
    /// Number of walks.
    pub walks: u64,
    /// Total number of steps.
    pub steps: u64,
    /// The duration.
    pub elapsed: Duration,
    /// The number of the walk that violated a property, with the counterexample.
    pub counterexample: Option<(u64, Counterexample)>,
    /// The behaviour that must occur at least once, and whether it did.
    pub sometimes: Vec<(&'static str, bool)>,
}

/// The SplitMix64 random number generator: small, and equal on all platforms.
pub(super) struct SplitMix64(pub(super) u64);

impl SplitMix64 {
    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut x = self.0;
        x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        let word = x ^ (x >> 31);
        ((u128::from(word) * limit as u128) >> 64) as usize
    }
}

/// Maximum number of acts tried until one has an effect.
const TRIES: usize = 12;
/// Number of newest messages that count as fresh.
const FRESH: usize = 6;

/// The random preferences of one walk. They differ between walks, so that each walk concentrates on other behaviour.
struct Preferences {
    /// If both are possible, one in this many steps is not the arrival of a message.
    own_acts: usize,
    /// In this many of ten arrivals, a fresh message is preferred.
    fresh: usize,
    /// A node that receives no messages, from the first step up to (not including) the second.
    isolated: Option<(u8, usize, usize)>,
    /// One in this many possible elections takes place. With longer leaderships, clients make more progress.
    campaigns: usize,
    /// For each kind of act by clients, operators or power failures, whether this walk excludes it.
    excluded: [bool; KINDS],
}

const KINDS: usize = 7;

/// Returns the kind of an act, if a walk can exclude it.
fn kind(act: &Act) -> Option<usize> {
    match act {
        Act::Receive(_) | Act::Campaign | Act::Persist => None,
        Act::Reboot => Some(0),
        Act::Put { .. } => Some(1),
        Act::Read { .. } => Some(2),
        Act::Snapshot => Some(3),
        Act::Reconfigure(_) => Some(4),
        Act::Transfer(_) => Some(5),
        Act::Beat => Some(6),
    }
}

impl Preferences {
    fn draw(rng: &mut SplitMix64, nodes: u64, steps_max: usize) -> Preferences {
        let own_acts = [2, 4, 4, 8][rng.below(4)];
        let fresh = [0, 5, 9][rng.below(3)];
        let deaf = (rng.below(2) == 0).then(|| {
            let node =
                u8::try_from(rng.below(usize::try_from(nodes).expect("few nodes"))).expect("few nodes");
            let from = rng.below(steps_max.max(1));
            (node, from, from + 1 + rng.below(steps_max.max(1)))
        });
        let campaigns = [1, 1, 4, 20][rng.below(4)];
        let never = std::array::from_fn(|_| rng.below(4) == 0);
        Preferences { own_acts, fresh, isolated: deaf, campaigns, excluded: never }
    }

    /// Returns whether a node's own act may happen now.
    fn allow(&self, act: &Act, rng: &mut SplitMix64) -> bool {
        match act {
            Act::Campaign => self.campaigns == 1 || rng.below(self.campaigns) == 0,
            other => kind(other).is_none_or(|kind| !self.excluded[kind]),
        }
    }

    fn receives(&self, node: u8, step: usize) -> bool {
        self.isolated.is_none_or(|(deaf, from, until)| node != deaf || !(from..until).contains(&step))
    }
}

struct Shared<'a> {
    walks: &'a Walks,
    next: AtomicU64,
    taken: AtomicU64,
    steps: AtomicU64,
    marks: AtomicU8,
    over: AtomicBool,
    /// The violation in the walk with the lowest number.
    found: Mutex<Option<(u64, Counterexample)>>,
    begun: Instant,
}

impl Walks {
    /// Runs the walks in the order of their numbers.
    pub fn run(&self) -> WalkReport {
        let tables = Tables::new(self.bounds.clone(), false);
        let shared = Shared {
            walks: self,
            next: AtomicU64::new(0),
            taken: AtomicU64::new(0),
            steps: AtomicU64::new(0),
            marks: AtomicU8::new(0),
            over: AtomicBool::new(false),
            found: Mutex::new(None),
            begun: Instant::now(),
        };
        thread::scope(|scope| {
            for _ in 0..self.threads.max(1) {
                scope.spawn(|| shared.work(&mut WorkerCache::new(&tables)));
            }
        });
        let marks = shared.marks.load(Relaxed);
        let seen = sometimes(&self.bounds).into_iter().map(|(bit, name)| (name, marks & bit != 0));
        WalkReport {
            walks: shared.taken.load(Relaxed),
            steps: shared.steps.load(Relaxed),
            elapsed: shared.begun.elapsed(),
            sometimes: seen.collect(),
            counterexample: shared.found.into_inner(),
        }
    }
}

impl Shared<'_> {
    fn work(&self, cache: &mut WorkerCache<'_>) {
        while !self.over.load(Relaxed) {
            let number = self.next.fetch_add(1, Relaxed);
            if number >= self.walks.walks_max
                || self.walks.time_max.is_some_and(|limit| self.begun.elapsed() >= limit)
            {
                return;
            }
            if let Some(found) = self.walk(number, cache) {
                let mut best = self.found.lock();
                if best.as_ref().is_none_or(|(other, _)| number < *other) {
                    *best = Some((number, found));
                }
                self.over.store(true, Relaxed);
            }
            self.taken.fetch_add(1, Relaxed);
        }
    }

    fn walk(&self, number: u64, cache: &mut WorkerCache<'_>) -> Option<Counterexample> {
        let mut rng = SplitMix64(self.walks.seed ^ number.wrapping_mul(0xd605_1d87_92d5_a4b1));
        let mut cluster = ClusterState::first(cache);
        let mut room = ClusterState::default();
        let mut buffers = Buffers::default();
        let mut acts = Vec::new();
        let mut marks = 0;
        let mut taken: Vec<(raft::NodeId, u32)> = Vec::new();
        let mut found = None;
        let preferences = Preferences::draw(&mut rng, self.walks.bounds.nodes, self.walks.steps_max);
        // The newest messages, the latest last.
        let mut fresh: Vec<u32> = Vec::new();
        let mut stuck = false;
        while taken.len() < self.walks.steps_max && found.is_none() {
            cluster.acts(cache, &mut acts);
            let network = cluster.network.len();
            if network > 0 && !stuck {
                let mut place = 0;
                acts.retain(|(_, act)| {
                    place += 1;
                    place <= network || preferences.allow(cache.act(*act), &mut rng)
                });
            }
            let mut moved = false;
            for _ in 0..TRIES {
                let own = acts.len() - network;
                let arrival = network > 0 && (own == 0 || rng.below(preferences.own_acts) > 0);
                let range = if arrival { 0..network } else { network..acts.len() };
                if range.is_empty() {
                    break;
                }
                let mut place = range.start + rng.below(range.len());
                if arrival && rng.below(10) < preferences.fresh && !fresh.is_empty() {
                    let wanted = fresh[rng.below(fresh.len())];
                    place = cluster.network.iter().position(|message| *message == wanted).unwrap_or(place);
                }
                let (at, act) = acts[place];
                if arrival && !preferences.receives(at, taken.len()) {
                    continue;
                }
                let Some(next) = cluster.successor(cache, &mut buffers, at, act) else { continue };
                taken.push((next.node(), act));
                marks |= next.marks;
                found = next.broken.clone();
                next.build(&mut room);
                moved = true;
                break;
            }
            if !moved {
                if stuck {
                    break;
                }
                // Only excluded acts are possible, so allow them.
                stuck = true;
                continue;
            }
            stuck = false;
            fresh.extend(room.network.iter().filter(|message| !cluster.network.contains(message)));
            fresh.drain(..fresh.len().saturating_sub(FRESH));
            std::mem::swap(&mut cluster, &mut room);
        }
        self.steps.fetch_add(taken.len() as u64, Relaxed);
        self.marks.fetch_or(marks, Relaxed);
        let broken = found?;
        let actions = taken.into_iter().map(|(node, act)| action(cache, node, act)).collect();
        Some(Counterexample { actions, broken })
    }
}
