//! Checks independent objects that are identified by name. Only the most recently used ones are held, so that memory
//! does not grow with their number.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};

use rustc_hash::{FxHashMap, FxHashSet, FxHasher};

use super::pairing::{Paired, Pairing};
use super::{Check, OnlineProgress};
use crate::history::event::Event;
use crate::history::{OpId, Operation};
use crate::render::{invocation, moment, who};

/// Maximum number of objects held. Beyond that, the least recently used ones are dropped.
const OBJECTS_MAX: usize = 64;

/// The state held for one object, and the check of operations on such objects.
pub trait Object: Default + Send {
    /// Records the invocation of an operation.
    fn invoked(held: &mut TrackedObjects<Self>, operation: &Operation);

    /// Checks an operation that has ended; `None` if its objects are not checked.
    fn ended(held: &mut TrackedObjects<Self>, operation: &Operation) -> Option<Result<(), Violation>>;

    /// Returns the number of elements that are certainly in the object.
    fn sure(&self) -> usize;

    /// Returns the number of elements held.
    fn size(&self) -> usize;
}

/// A violated guarantee.
pub struct Violation {
    pub(super) name: String,
    /// The guarantee and the observation that violates it.
    pub(super) why: String,
}

impl Violation {
    /// Returns an error for an object if there is a reason for one.
    pub(super) fn of(name: &str, why: Option<String>) -> Result<(), Violation> {
        why.map_or(Ok(()), |why| Err(Violation { name: name.to_owned(), why }))
    }
}

/// The objects being checked, by name.
#[derive(Debug)]
pub struct TrackedObjects<T> {
    objects: BTreeMap<String, TrackedObject<T>>,
    /// Hashes of the names of dropped objects. Later operations on them are not checked.
    forgotten: FxHashSet<u64>,
    given_up: BTreeSet<String>,
    /// Whether an operation may have changed any object, so that nothing can be checked any more.
    blind: bool,
    /// Counts accesses to objects.
    now: u64,
    /// The largest total size so far, updated whenever an object is dropped.
    size_max: usize,
}

#[derive(Debug, Default)]
struct TrackedObject<T> {
    object: T,
    /// The value of `now` at the last access.
    touched: u64,
    /// Open operations on the object, each with the number of elements that were certainly present when it began.
    open: FxHashMap<OpId, usize>,
}

impl<T: Object> TrackedObjects<T> {
    /// Starts an operation on an object. Returns the object and the number of elements that are certainly in it; `None`
    /// if the object is not checked. An object that has not been used before is empty.
    pub(super) fn begin(&mut self, name: &str, id: OpId) -> Option<(&mut T, usize)> {
        if self.blind || self.given_up.contains(name) || self.forgotten.contains(&hash_of(name)) {
            return None;
        }
        if !self.objects.contains_key(name) {
            self.forget_one();
            self.objects.insert(name.to_owned(), TrackedObject::default());
        }
        self.now += 1;
        let one = self.objects.get_mut(name)?;
        let floor = one.object.sure();
        one.touched = self.now;
        one.open.insert(id, floor);
        Some((&mut one.object, floor))
    }

    pub(super) fn get(&mut self, name: &str) -> Option<&mut T> {
        self.objects.get_mut(name).map(|one| &mut one.object)
    }

    /// Ends an operation on an object. Returns the number of elements that were certainly present when it began; `None`
    /// if the object is not checked.
    pub(super) fn end(&mut self, name: &str, id: OpId) -> Option<usize> {
        self.now += 1;
        let one = self.objects.get_mut(name)?;
        one.touched = self.now;
        one.open.remove(&id)
    }

    /// Stops checking an object here; the check of the whole history still covers it.
    pub(super) fn give_up(&mut self, name: &str) {
        self.objects.remove(name);
        self.given_up.insert(name.to_owned());
    }

    /// Stops checking all objects here. `name` stands for all of them in the report.
    pub(super) fn give_up_all(&mut self, name: &str) {
        self.blind = true;
        self.objects.clear();
        self.given_up.insert(name.to_owned());
    }

    /// If too many objects are held, drops the least recently used one without open operations.
    fn forget_one(&mut self) {
        if self.objects.len() < OBJECTS_MAX {
            return;
        }
        let at_rest = self.objects.iter().filter(|(_, one)| one.open.is_empty());
        let oldest = at_rest.min_by_key(|(_, one)| one.touched).map(|(name, _)| name.clone());
        if let Some(name) = oldest {
            self.size_max = self.size_max.max(self.size());
            self.objects.remove(&name);
            self.forgotten.insert(hash_of(&name));
        }
    }

    fn size(&self) -> usize {
        self.objects.values().map(|one| one.object.size() + one.open.len()).sum()
    }
}

impl<T> Default for TrackedObjects<T> {
    fn default() -> TrackedObjects<T> {
        TrackedObjects {
            objects: BTreeMap::new(),
            forgotten: FxHashSet::default(),
            given_up: BTreeSet::new(),
            blind: false,
            now: 0,
            size_max: 0,
        }
    }
}

/// A check of such objects that runs while the history is recorded.
#[derive(Debug)]
pub struct ObjectCheck<T> {
    pairing: Pairing,
    held: TrackedObjects<T>,
    decided: u64,
}

impl<T> Default for ObjectCheck<T> {
    fn default() -> ObjectCheck<T> {
        ObjectCheck { pairing: Pairing::default(), held: TrackedObjects::default(), decided: 0 }
    }
}

impl<T> ObjectCheck<T> {
    /// Starts a check.
    pub fn new() -> ObjectCheck<T> {
        ObjectCheck::default()
    }
}

impl<T: Object> Check for ObjectCheck<T> {
    fn event(&mut self, event: &Event) -> Option<String> {
        let operation = match self.pairing.event(event)? {
            Paired::Invoked(operation) => {
                T::invoked(&mut self.held, operation);
                return None;
            }
            Paired::Ended(operation) => operation,
        };
        let judged = T::ended(&mut self.held, &operation)?;
        self.decided += 1;
        let Violation { name, why } = judged.err()?;
        let ended = operation.ended().unwrap_or(operation.invoked);
        Some(format!(
            "{why}; `{}` of {} on {name}, seen at {}",
            invocation(&operation),
            who(&operation),
            moment(ended.t)
        ))
    }

    fn seen(&self) -> OnlineProgress {
        let held_max = self.held.size_max.max(self.held.size());
        OnlineProgress { decided: self.decided, held_max, given_up: self.held.given_up.clone() }
    }
}

/// Returns the hash of a name, which is kept after the object was dropped.
fn hash_of(name: &str) -> u64 {
    let mut hasher = FxHasher::default();
    name.hash(&mut hasher);
    hasher.finish()
}
