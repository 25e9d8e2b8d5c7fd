//! Queues and stacks of numbers, by key. Taking an element removes it.

mod contents;
mod distinct;
pub(crate) mod drains;
mod maxima;

use std::sync::Arc;

pub use self::contents::Contents;
use super::SequentialSpec;
use crate::budget::{Budget, Stop};
use crate::linearizability::{Call, unique};

/// Which element is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Discipline {
    /// The oldest: a queue.
    Fifo,
    /// The newest: a stack.
    Lifo,
    /// Any: an unordered queue, or bag.
    Any,
}

/// A separate queue or stack for each key, initially empty.
#[derive(Clone, Copy, Debug)]
pub struct Queue {
    /// Which element is taken.
    pub discipline: Discipline,
}

/// One operation on one queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QueueOp {
    /// The queue.
    pub key: Arc<str>,
    /// The action.
    pub action: QueueAction,
}

/// An action on a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum QueueAction {
    /// Adds an element.
    Put(i64),
    /// Takes this element; `None` if the queue was empty.
    Take(Option<i64>),
    /// Takes an unknown element, if there is one.
    TakeUnknown,
}

impl SequentialSpec for Queue {
    type State = Contents;
    type Op = QueueOp;

    fn init(&self) -> Contents {
        Contents::default()
    }

    fn step(&self, state: &Contents, op: &QueueOp) -> Option<Contents> {
        let mut next = state.clone();
        match op.action {
            QueueAction::Put(element) => next.put(self.discipline, element),
            QueueAction::Take(None) => return (state.len() == 0).then_some(next),
            QueueAction::Take(Some(element)) => _ = next.take(self.discipline, element, 0)?,
            // A step must lead to a single state, so the element of a bag stays and counts as never taken.
            QueueAction::TakeUnknown => _ = next.take_next(self.discipline),
        }
        Some(next)
    }

    fn read_only(&self, op: &QueueOp) -> bool {
        match op.action {
            QueueAction::Take(None) => true,
            QueueAction::Put(_) | QueueAction::Take(Some(_)) => false,
            QueueAction::TakeUnknown => self.discipline == Discipline::Any,
        }
    }

    fn touches<'a>(&self, op: &'a QueueOp, parts: &mut Vec<&'a str>) -> bool {
        parts.push(&op.key);
        true
    }

    fn observes(&self, op: &QueueOp, write: &QueueOp) -> bool {
        match self.element(write) {
            // Without the take, its element would still be in the queue.
            None => true,
            // An element is removed from the history together with all operations on it.
            written => self.element(op) == written,
        }
    }

    fn element(&self, op: &QueueOp) -> Option<i64> {
        match op.action {
            QueueAction::Put(element) | QueueAction::Take(Some(element)) => Some(element),
            QueueAction::Take(None) | QueueAction::TakeUnknown => None,
        }
    }

    fn shortcut(&self, calls: &[Call<QueueOp>], budget: &Budget) -> Result<Option<unique::Answer>, Stop> {
        distinct::decide(self.discipline, calls, budget)
    }

    fn describe(&self, state: &Contents) -> String {
        if state.len() == 0 { "empty".to_owned() } else { format!("{:?}", state.iter().collect::<Vec<_>>()) }
    }
}
