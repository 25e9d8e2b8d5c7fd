//! Lists that only grow at their end: each read is compared with the longest earlier read.
//!
//! Every read is a prefix of the final list, so each element that was read has a fixed position. An element is
//! certainly in the list once its append was acknowledged or a read has returned it. Elements that were certainly
//! present when an append began precede the appended element; those that were certainly present when a read began are
//! part of its result. A transaction also sees its own reads and appends. For single reads and appends, these
//! conditions are complete.
//!
//! Only the check of the whole history covers transactions that are ordered on each list but not across lists, reads of
//! another transaction's intermediate state, lists to which an element is appended twice, and lists that were dropped
//! because they had not been used for long.

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::held::{Object, ObjectCheck, TrackedObjects, Violation};
use crate::decode::steps_of;
use crate::history::{OpId, Operation, Outcome};

/// A check of lists that runs while the history is recorded.
pub type Lists = ObjectCheck<ListState>;

/// The known state of one list.
#[derive(Debug, Default)]
pub struct ListState {
    elements: FxHashMap<i64, Appended>,
    /// The longest version that was read.
    order: Vec<i64>,
    /// Elements that are certainly in the list, in the order in which that became known, each with the operation that
    /// proved it.
    sure: Vec<(i64, OpId)>,
    /// For each entry of `sure`, up to the first without a position: the length of the shortest list that contains this
    /// element and all entries before it.
    reach: Vec<usize>,
}

/// An element whose append has begun.
#[derive(Debug)]
struct Appended {
    by: OpId,
    /// Length of `sure` when the append began.
    floor: usize,
    sure: bool,
    /// Its position, and the read that showed it first.
    place: Option<(usize, OpId)>,
    failed: bool,
}

enum ListOp {
    Append(i64),
    /// The elements found; `None` without a response.
    Read(Option<Vec<i64>>),
}

impl Object for ListState {
    fn invoked(held: &mut TrackedObjects<ListState>, operation: &Operation) {
        let asked = operation.value.read();
        let Some(steps) = steps(operation, &asked) else {
            // The operation may append anything.
            held.give_up_all("all lists");
            return;
        };
        for (name, step) in steps {
            let Some((list, floor)) = held.begin(name, operation.id) else { continue };
            if let ListOp::Append(element) = step {
                let appended = Appended { by: operation.id, floor, sure: false, place: None, failed: false };
                if list.elements.insert(element, appended).is_some() {
                    held.give_up(name);
                }
            }
        }
    }

    fn ended(held: &mut TrackedObjects<ListState>, operation: &Operation) -> Option<Result<(), Violation>> {
        let asked = operation.value.read();
        let asked = steps(operation, &asked)?;
        let names = asked.iter().map(|(name, _)| *name);
        let floors: Vec<(&str, usize)> =
            names.filter_map(|name| Some((name, held.end(name, operation.id)?))).collect();
        if floors.is_empty() {
            return None;
        }
        Some(match &operation.outcome {
            Outcome::Ok { value, .. } => {
                let value = value.read();
                let Some(answered) = steps(operation, &value).filter(|answered| answer(&asked, answered))
                else {
                    asked.iter().for_each(|(name, _)| held.give_up(name));
                    return None;
                };
                contradiction(operation.id, &answered)
                    .and_then(|()| take(held, operation.id, &answered, &floors))
            }
            Outcome::Fail { .. } => asked.iter().try_for_each(|(name, step)| match (held.get(name), step) {
                (Some(list), ListOp::Append(element)) => Violation::of(name, list.failed(*element)),
                (_, ListOp::Append(_) | ListOp::Read(_)) => Ok(()),
            }),
            Outcome::Info { .. } => Ok(()),
        })
    }

    fn sure(&self) -> usize {
        self.sure.len()
    }

    fn size(&self) -> usize {
        self.elements.len()
    }
}

/// Checks the reads of a transaction that has returned, and records its appends. `floors` has the length of each list's
/// `sure` when the transaction began.
fn take(
    held: &mut TrackedObjects<ListState>,
    id: OpId,
    steps: &[(&str, ListOp)],
    floors: &[(&str, usize)],
) -> Result<(), Violation> {
    for (name, step) in steps {
        let floor = floors.iter().find(|(other, _)| other == name);
        if let (Some(list), Some((_, floor)), ListOp::Read(Some(found))) = (held.get(name), floor, step) {
            Violation::of(name, list.read(id, found, *floor))?;
        }
    }
    for (name, step) in steps {
        if let (Some(list), ListOp::Append(element)) = (held.get(name), step) {
            list.make_sure(*element, id);
        }
    }
    Ok(())
}

impl ListState {
    fn make_sure(&mut self, element: i64, by: OpId) {
        if let Some(appended) = self.elements.get_mut(&element)
            && !appended.sure
        {
            appended.sure = true;
            self.sure.push((element, by));
        }
        while let Some((next, _)) = self.sure.get(self.reach.len())
            && let Some((place, _)) = self.elements.get(next).and_then(|next| next.place)
        {
            let before = self.reach.last().copied().unwrap_or(0);
            self.reach.push(before.max(place + 1));
        }
    }

    fn failed(&mut self, element: i64) -> Option<String> {
        let appended = self.elements.get_mut(&element)?;
        appended.failed = true;
        let (_, reader) = appended.place?;
        Some(format!("a failed operation took effect: {element} of {} is in the read {reader}", appended.by))
    }

    /// Checks a read. `floor` is the length of `sure` when it began.
    fn read(&mut self, id: OpId, found: &[i64], floor: usize) -> Option<String> {
        let mut both = self.order.iter().zip(found).enumerate();
        if let Some((place, (known, other))) = both.find(|(_, (known, other))| known != other) {
            return Some(format!(
                "reads of a list disagree: {id} has {other} at place {place}, where a read before it has {known}"
            ));
        }
        for element in found.iter().skip(self.order.len()) {
            if let Some(wrong) = self.place(id, *element) {
                return Some(wrong);
            }
        }
        let reached = |reach: &usize| *reach <= found.len();
        let here = self.reach.partition_point(reached);
        let (element, told) = *self.sure[..floor].get(here)?;
        Some(format!(
            "missing element: {element} is not in {id}, although {told} had told \
             of it before that began"
        ))
    }

    /// Assigns the next position to an element that no earlier read contained.
    fn place(&mut self, id: OpId, element: i64) -> Option<String> {
        let Some(appended) = self.elements.get_mut(&element) else {
            return Some(format!("phantom element: {id} has {element}, which no client had appended"));
        };
        let by = appended.by;
        if appended.failed {
            return Some(format!("a failed operation took effect: {id} has {element} of {by}"));
        }
        if appended.place.is_some() {
            return Some(format!("{element} was appended once, but {id} has it twice"));
        }
        if let Some((before, told)) = self.sure[..appended.floor].get(self.reach.len()) {
            return Some(format!(
                "elements out of order: {id} has {element} of {by} and \
                 before it no {before}, of which {told} had told before {by} began"
            ));
        }
        appended.place = Some((self.order.len(), id));
        self.order.push(element);
        self.make_sure(element, id);
        None
    }
}

/// Checks that a transaction sees its own earlier reads and appends.
fn contradiction(id: OpId, steps: &[(&str, ListOp)]) -> Result<(), Violation> {
    // For each list, the last read (if any) and the appends since then.
    let mut known: FxHashMap<&str, (Option<&[i64]>, Vec<i64>)> = FxHashMap::default();
    for (name, step) in steps {
        let (read, own) = known.entry(name).or_default();
        match step {
            ListOp::Append(element) => own.push(*element),
            ListOp::Read(None) => {}
            ListOp::Read(Some(found)) => {
                let fits = match read {
                    Some(before) => found.strip_prefix(*before) == Some(own.as_slice()),
                    None => found.ends_with(own),
                };
                if !fits {
                    let why = format!(
                        "a transaction contradicts itself: {id} reads {found:?} after {:?} \
                         and its own {own:?}",
                        read.unwrap_or_default()
                    );
                    return Violation::of(name, Some(why));
                }
                (*read, *own) = (Some(found.as_slice()), Vec::new());
            }
        }
    }
    Ok(())
}

/// Returns whether the steps of a response match those of the request.
fn answer(asked: &[(&str, ListOp)], answered: &[(&str, ListOp)]) -> bool {
    let same = |((name, asked), (other, answered)): (&(&str, ListOp), &(&str, ListOp))| {
        name == other
            && match (asked, answered) {
                (ListOp::Append(asked), ListOp::Append(answered)) => asked == answered,
                (ListOp::Read(_), ListOp::Read(_)) => true,
                (ListOp::Append(_) | ListOp::Read(_), _) => false,
            }
    };
    asked.len() == answered.len() && asked.iter().zip(answered).all(same)
}

/// Returns the steps of a transaction with their lists; `None` if only the check of the whole history handles them.
fn steps<'a>(operation: &Operation, value: &'a Value) -> Option<Vec<(&'a str, ListOp)>> {
    if operation.f != "txn" {
        return None;
    }
    let step = |(name, key, argument): (&str, &'a str, &Value)| match (name, argument) {
        ("append", element) => Some((key, ListOp::Append(element.as_i64()?))),
        ("r", Value::Null) if operation.is_ok() => Some((key, ListOp::Read(Some(Vec::new())))),
        ("r", Value::Null) => Some((key, ListOp::Read(None))),
        ("r", Value::Array(found)) => {
            Some((key, ListOp::Read(Some(found.iter().map(Value::as_i64).collect::<Option<_>>()?))))
        }
        _ => None,
    };
    steps_of(operation, value).ok()?.into_iter().map(step).collect()
}
