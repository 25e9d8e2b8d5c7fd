//! Sets that only grow: each read is compared with the elements that were certainly present, and with all earlier
//! reads.
//!
//! The reads of one set form a chain. They divide its elements into groups, in the order in which these can have been
//! added. A read contains whole groups and at most a part of the next one. It must also contain every element that was
//! acknowledged or read before the read began, or before the addition of one of its elements began. If each element is
//! added only once, this is equivalent to linearizability (see `checks/set` for the argument), so the check is complete
//! for the sets that are held.
//!
//! Only the check of the whole history covers sets that were dropped because they had not been used for long, and sets
//! to which an element is added twice.

use rustc_hash::{FxHashMap, FxHashSet};

use super::held::{Object, ObjectCheck, TrackedObjects, Violation};
use crate::history::{OpId, Operation, Outcome};

/// A check of sets that runs while the history is recorded.
pub type Sets = ObjectCheck<SetState>;

/// The known state of one set.
#[derive(Debug, Default)]
pub struct SetState {
    elements: FxHashMap<i64, Added>,
    /// Elements that are certainly in the set, in the order in which that became known, each with the operation that
    /// proved it.
    sure: Vec<(i64, OpId)>,
    /// The elements that were read, grouped in the order in which they were added, as far as the reads tell.
    groups: Vec<Vec<i64>>,
}

/// An element whose addition has begun.
#[derive(Debug)]
struct Added {
    by: OpId,
    /// Length of `sure` when the addition began.
    floor: usize,
    sure: bool,
    /// A read that contains it.
    read: Option<OpId>,
    failed: bool,
}

impl Object for SetState {
    fn invoked(held: &mut TrackedObjects<SetState>, operation: &Operation) {
        let Some((name, asked)) = asked(operation) else { return };
        let Some((set, floor)) = held.begin(name, operation.id) else { return };
        if let SetRequest::Add(element) = asked {
            let added = Added { by: operation.id, floor, sure: false, read: None, failed: false };
            if set.elements.insert(element, added).is_some() {
                held.give_up(name);
            }
        }
    }

    fn ended(held: &mut TrackedObjects<SetState>, operation: &Operation) -> Option<Result<(), Violation>> {
        let (name, asked) = asked(operation)?;
        let floor = held.end(name, operation.id)?;
        let set = held.get(name)?;
        let why = match (asked, &operation.outcome) {
            (SetRequest::Add(element), Outcome::Ok { .. }) => {
                set.make_sure(element, operation.id);
                None
            }
            (SetRequest::Add(element), Outcome::Fail { .. }) => set.failed(element),
            (SetRequest::Read, Outcome::Ok { value, .. }) => match value.parse() {
                Ok(found) => set.read(operation.id, found, floor),
                Err(_) => {
                    held.give_up(name);
                    return None;
                }
            },
            (_, Outcome::Info { .. }) | (SetRequest::Read, Outcome::Fail { .. }) => None,
        };
        Some(Violation::of(name, why))
    }

    fn sure(&self) -> usize {
        self.sure.len()
    }

    fn size(&self) -> usize {
        self.elements.len()
    }
}

impl SetState {
    fn make_sure(&mut self, element: i64, by: OpId) {
        if let Some(added) = self.elements.get_mut(&element)
            && !added.sure
        {
            added.sure = true;
            self.sure.push((element, by));
        }
    }

    fn failed(&mut self, element: i64) -> Option<String> {
        let added = self.elements.get_mut(&element)?;
        added.failed = true;
        let reader = added.read?;
        Some(format!("a failed operation took effect: {element} of {} is in the read {reader}", added.by))
    }

    /// Checks a read. `floor` is the length of `sure` when it began.
    fn read(&mut self, id: OpId, found: Vec<i64>, floor: usize) -> Option<String> {
        let mut has = FxHashSet::default();
        let mut floor = (floor, None);
        for element in &found {
            if !has.insert(*element) {
                return Some(format!("duplicate element: {id} has {element} twice"));
            }
            let Some(added) = self.elements.get_mut(element) else {
                return Some(format!("phantom element: {id} has {element}, which no client had added"));
            };
            if added.failed {
                let by = added.by;
                return Some(format!("a failed operation took effect: {id} has {element} of {by}"));
            }
            added.read.get_or_insert(id);
            if added.floor > floor.0 {
                floor = (added.floor, Some(added.by));
            }
        }
        let missing = self.sure[..floor.0].iter().find(|(element, _)| !has.contains(element));
        if let Some((element, told)) = missing {
            let later = floor.1.map(|by| format!(" of {by}, which {id} has,")).unwrap_or_default();
            return Some(format!(
                "missing element: {element} is not in {id}, although {told} had \
                 told of it before that{later} began"
            ));
        }
        if let Some((lacks, has)) = self.cut(&has) {
            return Some(format!(
                "forked reads: {id} has {has} and not {lacks}, \
                 and a read before it has {lacks} and not {has}"
            ));
        }
        found.iter().for_each(|element| self.make_sure(*element, id));
        None
    }

    /// Splits the groups at the end of a read. If the read does not fit the chain, returns an element that it lacks and
    /// one that it contains, such that an earlier read has them the other way round.
    fn cut(&mut self, has: &FxHashSet<i64>) -> Option<(i64, i64)> {
        let mut lacks: Option<i64> = None;
        let mut at = 0;
        let mut left = has.len();
        while at < self.groups.len() {
            let (inside, outside): (Vec<i64>, Vec<i64>) =
                self.groups[at].iter().partition(|element| has.contains(element));
            left -= inside.len();
            if let (Some(lacks), Some(has)) = (lacks, inside.first()) {
                return Some((lacks, *has));
            }
            lacks = lacks.or(outside.first().copied());
            if !inside.is_empty() && !outside.is_empty() {
                self.groups[at] = inside;
                at += 1;
                self.groups.insert(at, outside);
            }
            at += 1;
        }
        if left > 0 {
            let grouped: FxHashSet<i64> = self.groups.iter().flatten().copied().collect();
            let mut fresh: Vec<i64> = has.difference(&grouped).copied().collect();
            fresh.sort_unstable();
            if let Some(lacks) = lacks {
                return Some((lacks, fresh[0]));
            }
            self.groups.push(fresh);
        }
        None
    }
}

#[derive(Clone, Copy)]
enum SetRequest {
    Add(i64),
    Read,
}

/// Returns the set of an operation and its request; `None` if only the check of the whole history handles it.
fn asked(operation: &Operation) -> Option<(&str, SetRequest)> {
    let asked = match operation.f.as_str() {
        "add" => SetRequest::Add(operation.value.as_i64()?),
        "read" => SetRequest::Read,
        _ => return None,
    };
    Some((operation.key.as_deref().unwrap_or_default(), asked))
}
