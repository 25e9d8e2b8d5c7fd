//! Numbers the parts of states, and caches the effects of acts.
//!
//! The state of a cluster consists of a few numbers: one for each node, one for the observer and one for each message.
//! The effect of an act depends only on one node's state. There are thousands of node states but millions of cluster
//! states, so nearly every transition is a table lookup; [`raft::Raft::step`] runs only the first time.
//!
//! Each part has one hash for each renaming of the nodes. The sum of the parts' hashes for one renaming is a hash of
//! the renamed cluster state, so the smallest of these sums identifies a state together with all symmetric ones.

use super::action::Act;
use super::bounds::{Bounds, position};
use super::local::Node;
use super::observer::ObserverState;
use parking_lot::{Mutex, MutexGuard};
use raft::{NodeId, Rename};
use rustc_hash::FxHashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// Returns a hash of a value that is the same in every run of one build.
pub(super) fn content_hash<T: Hash>(value: &T) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Number of renamings: all permutations of three nodes.
pub(super) const RENAMINGS: usize = 6;

/// One hash for each renaming.
pub(super) type Hashes = [u64; RENAMINGS];

pub(super) fn add(sum: &mut Hashes, part: &Hashes) {
    for (sum, part) in sum.iter_mut().zip(part) {
        *sum = sum.wrapping_add(*part);
    }
}

pub(super) fn take(sum: &mut Hashes, part: &Hashes) {
    for (sum, part) in sum.iter_mut().zip(part) {
        *sum = sum.wrapping_sub(*part);
    }
}

/// The renamings of a model's nodes. Without symmetry there is only the identity.
#[derive(Clone, Debug)]
pub(super) struct Renamings(Vec<Vec<u64>>);

impl Renamings {
    /// Creates all renamings of clusters with up to three nodes, unless `symmetry` is off or the membership changes.
    pub(super) fn new(bounds: &Bounds, symmetry: bool) -> Renamings {
        let identity: Vec<u64> = (1..=bounds.nodes).collect();
        if !symmetry || bounds.nodes > 3 || bounds.reconfigs > 0 {
            return Renamings(vec![identity]);
        }
        let longer = |names: Vec<u64>| {
            let free: Vec<u64> = identity.iter().filter(|id| !names.contains(id)).copied().collect();
            free.into_iter().map(move |id| [names.clone(), vec![id]].concat())
        };
        let mut all = vec![Vec::new()];
        for _ in 0..bounds.nodes {
            all = all.into_iter().flat_map(longer).collect();
        }
        Renamings(all)
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn name(&self, renaming: usize, id: NodeId) -> NodeId {
        NodeId(self.0[renaming][position(id)])
    }

    fn hashes<T: Clone + Hash + Rename>(&self, value: &T) -> Hashes {
        let mut hashes = [0; RENAMINGS];
        for (at, hash) in hashes.iter_mut().enumerate().take(self.count()) {
            let mut renamed = value.clone();
            renamed.rename(&|id| self.name(at, id));
            *hash = content_hash(&renamed);
        }
        for at in self.0.len()..RENAMINGS {
            hashes[at] = hashes[at - self.0.len()];
        }
        hashes
    }
}

pub(super) struct Part<T> {
    pub(super) value: T,
    pub(super) hashes: Hashes,
}

/// All parts of one kind, by number. Shared by all workers.
pub(super) struct Pool<T>(Mutex<Numbered<T>>);

/// The number of each content hash, and the parts by number.
type Numbered<T> = (FxHashMap<u64, u32>, Vec<Arc<Part<T>>>);

impl<T: Clone + Hash + Rename> Pool<T> {
    fn new() -> Pool<T> {
        Pool(Mutex::new((FxHashMap::default(), Vec::new())))
    }

    pub(super) fn number(&self, value: T, renamings: &Renamings) -> u32 {
        let hash = content_hash(&value);
        if let Some(number) = self.lock().0.get(&hash) {
            return *number;
        }
        let hashes = renamings.hashes(&value);
        let mut pool = self.lock();
        let next = u32::try_from(pool.1.len()).expect("fewer than 2^32 parts");
        let number = *pool.0.entry(hash).or_insert(next);
        if number == next {
            pool.1.push(Arc::new(Part { value, hashes }));
        }
        number
    }

    fn lock(&self) -> MutexGuard<'_, Numbered<T>> {
        self.0.lock()
    }

    pub(super) fn later(&self, known: usize) -> Vec<Arc<Part<T>>> {
        self.lock().1[known..].to_vec()
    }

    fn len(&self) -> usize {
        self.lock().1.len()
    }
}

pub(super) struct Tables {
    pub(super) bounds: Bounds,
    pub(super) renamings: Renamings,
    pub(super) nodes: Pool<Node>,
    pub(super) acts: Pool<Act>,
    pub(super) observer: Pool<ObserverState>,
}

impl Tables {
    pub(super) fn new(bounds: Bounds, symmetry: bool) -> Tables {
        let renamings = Renamings::new(&bounds, symmetry);
        Tables { bounds, renamings, nodes: Pool::new(), acts: Pool::new(), observer: Pool::new() }
    }

    /// Returns the number of distinct node states, acts and observer states.
    pub(super) fn sizes(&self) -> [usize; 3] {
        [self.nodes.len(), self.acts.len(), self.observer.len()]
    }
}
