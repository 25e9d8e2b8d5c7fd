//! Decides queues and stacks whose elements are put in only once, however many operations overlap.
//!
//! The *stay* of an element is the time in which it is certainly inside: from the return of its put to the invocation of
//! its take. Elements without a stay can come out at once and disturb nothing. An operation finds nothing only at a time
//! that no stay covers.
//!
//! **Queue.** An element must precede another one if it was put in before the other's put began, or taken before the
//! other's take began. Both relations are interval orders. So every cycle in their union contains two elements that must
//! precede each other, and without such a pair there is an order. (Henzinger, Sezgin and Vafeiadis, "Aspect-oriented
//! linearizability proofs", CONCUR 2013.)
//!
//! **Stack.** Where no stay covers a time, the elements before and after it are independent. Where stays overlap without
//! a gap, the stack is never empty, so one element lies below all others: its put may precede the returns of all other
//! puts, and its take may follow the invocations of all other takes. Any element that can do this may be the lowest one,
//! since an order with another one can be changed so that this one comes first. It is removed, and the rest is decided in
//! the same way.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::maxima::Maxima;
use super::{Discipline, QueueAction, QueueOp};
use crate::budget::{Budget, Stop};
use crate::history::OpId;
use crate::linearizability::Call;
use crate::linearizability::unique::{Answer, Conflict};

/// The time of something that does not happen.
const NEVER: u64 = u64::MAX;

/// An element, with the times between which it was put in and taken.
#[derive(Clone, Copy, Debug)]
struct Stay {
    put: usize,
    take: Option<usize>,
    put_from: u64,
    put_until: u64,
    take_from: u64,
    take_until: u64,
}

impl Stay {
    fn new(calls: &[Call<QueueOp>], put: usize, take: Option<usize>) -> Stay {
        let put_from = calls[put].invoked;
        let take_until = take.and_then(|take| calls[take].returned).unwrap_or(NEVER);
        let put_until = calls[put].returned.unwrap_or(NEVER).min(take_until);
        let take_from = take.map_or(NEVER, |take| calls[take].invoked.max(put_from));
        Stay { put, take, put_from, put_until, take_from, take_until }
    }

    fn has_stay(&self) -> bool {
        self.put_until < self.take_from
    }
}

/// Decides the calls on one queue or stack; `None` if they do not allow it.
pub(super) fn decide(
    discipline: Discipline,
    calls: &[Call<QueueOp>],
    budget: &Budget,
) -> Result<Option<Answer>, Stop> {
    if discipline == Discipline::Any {
        return Ok(None);
    }
    let mut pace = budget.pace();
    let mut puts: FxHashMap<i64, usize> = FxHashMap::default();
    let mut takes: FxHashMap<i64, usize> = FxHashMap::default();
    let mut emptied = Vec::new();
    let mut unknown = Vec::new();
    let mut twice = None;
    for (index, call) in calls.iter().enumerate() {
        pace.step()?;
        match call.op.action {
            QueueAction::Put(element) if puts.insert(element, index).is_some() => return Ok(None),
            QueueAction::Put(_) => {}
            QueueAction::Take(Some(element)) => {
                twice = takes.insert(element, index).map(|other| (element, other, index)).or(twice);
            }
            QueueAction::Take(None) => emptied.push(index),
            QueueAction::TakeUnknown => unknown.push(index),
        }
    }
    if let Some((element, one, other)) = twice {
        return Ok(Some(illegal(calls, puts.get(&element).copied().into_iter().chain([one, other]))));
    }
    if discipline == Discipline::Lifo && !unknown.is_empty() {
        return Ok(None);
    }
    for (element, take) in &takes {
        match puts.get(element) {
            None => return Ok(Some(illegal(calls, [*take]))),
            Some(put) if calls[*take].returned < Some(calls[*put].invoked) => {
                return Ok(Some(illegal(calls, [*put, *take])));
            }
            Some(_) => {}
        }
    }
    let mut elements: Vec<Stay> = puts
        .iter()
        .map(|(element, put)| Stay::new(calls, *put, takes.get(element).copied()))
        // A put without an answer need not have happened.
        .filter(|element| element.take.is_some() || calls[element.put].returned.is_some())
        .collect();
    elements.sort_by_key(|element| (element.put_until, element.put));
    if !unknown.is_empty() && !assign(&mut elements, calls, &unknown) {
        return Ok(None);
    }
    let conflict = match discipline {
        Discipline::Fifo => swapped(&elements).map(Vec::from),
        Discipline::Lifo => without_lowest(&elements, budget)?,
        Discipline::Any => None,
    };
    let conflict = conflict.map(|elements| (elements, None)).or_else(|| {
        let stays = Stays::new(&elements);
        emptied.iter().find_map(|empty| Some((stays.covering(&calls[*empty])?, Some(*empty))))
    });
    Ok(match conflict {
        None => Some(Answer::Legal),
        // Operations without an answer may have taken other elements.
        Some(_) if !unknown.is_empty() => None,
        Some((elements, empty)) => {
            let of_elements = elements.into_iter().flat_map(|element| [Some(element.put), element.take]);
            Some(illegal(calls, of_elements.chain([empty]).flatten()))
        }
    })
}

/// Reports calls that no order can contain together.
fn illegal(calls: &[Call<QueueOp>], together: impl IntoIterator<Item = usize>) -> Answer {
    let mut together: Vec<usize> = together.into_iter().collect();
    together.sort();
    let last = together.iter().copied().max_by_key(|call| calls[*call].returned).unwrap_or_default();
    // A drain consists of several calls.
    let mut ids: Vec<OpId> = together.into_iter().map(|call| calls[call].id).collect();
    ids.dedup();
    Answer::Illegal(Conflict { ids, culprit: calls[last].id })
}

/// Lets takes without an answer take the elements that an element taken later has passed in the queue. Returns whether
/// there are enough such takes.
fn assign(elements: &mut [Stay], calls: &[Call<QueueOp>], unknown: &[usize]) -> bool {
    // The element and the time at which it must be gone. `elements` are sorted by the return of their puts.
    let mut missing: Vec<(u64, usize)> = Vec::new();
    let mut by_put: Vec<usize> = (0..elements.len()).filter(|at| elements[*at].take.is_some()).collect();
    by_put.sort_by_key(|at| elements[*at].put_from);
    let mut gone = NEVER;
    for at in (0..elements.len()).rev() {
        while let Some(later) =
            by_put.last().filter(|later| elements[at].put_until < elements[**later].put_from)
        {
            gone = gone.min(elements[*later].take_until);
            by_put.pop();
        }
        if elements[at].take.is_none() && gone < NEVER {
            missing.push((gone, at));
        }
    }
    missing.sort();
    let mut takes = unknown.to_vec();
    takes.sort_by_key(|take| calls[*take].invoked);
    if missing.len() > takes.len() {
        return false;
    }
    for ((_, at), take) in missing.into_iter().zip(takes) {
        elements[at] = Stay::new(calls, elements[at].put, Some(take));
    }
    elements.sort_by_key(|element| (element.put_until, element.put));
    true
}

/// Returns two elements that must precede each other in a queue. `elements` are sorted by the return of their puts.
fn swapped(elements: &[Stay]) -> Option<[Stay; 2]> {
    let mut by_put: Vec<&Stay> = elements.iter().collect();
    by_put.sort_by_key(|element| element.put_from);
    let mut sooner = elements.iter().peekable();
    // Of the elements that were put in before, the one whose take begins last.
    let mut last: Option<&Stay> = None;
    for element in by_put {
        while let Some(before) = sooner.next_if(|before| before.put_until < element.put_from) {
            if last.is_none_or(|last| last.take_from < before.take_from) {
                last = Some(before);
            }
        }
        if let Some(last) = last.filter(|last| element.take_until < last.take_from) {
            return Some([*last, *element]);
        }
    }
    None
}

/// Returns elements of a stack of which none can lie below all others, although the stack is never empty between them.
/// `elements` are sorted by the return of their puts.
fn without_lowest(elements: &[Stay], budget: &Budget) -> Result<Option<Vec<Stay>>, Stop> {
    let mut pace = budget.pace();
    let stays: Vec<Stay> = elements.iter().copied().filter(Stay::has_stay).collect();
    let mut left: BTreeSet<usize> = (0..stays.len()).collect();
    let mut takes = Maxima::new(stays.iter().map(|stay| stay.take_from));
    let mut puts = Maxima::new(stays.iter().enumerate().map(|(at, stay)| (Reverse(stay.put_from), at)));
    let mut ranges = Vec::new();
    ranges.push(0..stays.len());
    while let Some(range) = ranges.pop() {
        let Some(&first) = left.range(range.clone()).next() else { continue };
        // The stays that overlap without a gap, and the last invocation of their takes.
        let mut together = first..first + 1;
        let mut until = 0;
        while let Some(later) = takes.of(together.clone()).filter(|later| *later > until) {
            pace.step()?;
            until = later;
            together.end = first + stays[first..range.end].partition_point(|stay| stay.put_until < until);
        }
        let mut put_early = Vec::new();
        while let Some((Reverse(put_from), at)) = puts.of(together.clone())
            && put_from <= stays[first].put_until
        {
            pace.step()?;
            puts.set(at, None);
            put_early.push(at);
        }
        if put_early.iter().all(|at| stays[*at].take_until < until) {
            return Ok(Some(left.range(together).map(|at| stays[*at]).collect()));
        }
        for at in put_early {
            if stays[at].take_until >= until {
                left.remove(&at);
                takes.set(at, None);
            } else {
                puts.set(at, Some((Reverse(stays[at].put_from), at)));
            }
        }
        ranges.extend([together.end..range.end, together]);
    }
    Ok(None)
}

/// The times at which something is certainly inside.
struct Stays {
    /// The elements with a stay, sorted by its begin.
    elements: Vec<Stay>,
    /// For each of them the latest end of a stay up to there.
    until: Vec<u64>,
}

impl Stays {
    fn new(elements: &[Stay]) -> Stays {
        let elements: Vec<Stay> = elements.iter().copied().filter(Stay::has_stay).collect();
        let longest = |until: &mut u64, element: &Stay| {
            *until = element.take_from.max(*until);
            Some(*until)
        };
        let until = elements.iter().scan(0, longest).collect();
        Stays { elements, until }
    }

    /// Returns elements whose stays cover the whole time of a call; `None` if there is a gap.
    fn covering(&self, call: &Call<QueueOp>) -> Option<Vec<Stay>> {
        let end = call.returned?;
        let (mut at, mut covering) = (call.invoked, Vec::new());
        loop {
            // Of the stays that began before, the longest.
            let begun = self.elements.partition_point(|element| element.put_until < at);
            let until = *self.until.get(begun.checked_sub(1)?)?;
            if until <= at {
                return None;
            }
            let first = self.until.partition_point(|other| *other < until);
            covering.push(self.elements[first]);
            if until > end {
                return Some(covering);
            }
            at = until;
        }
    }
}
