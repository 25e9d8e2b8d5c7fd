//! Logs by key: elements are appended at the end, never move, and are read by offset.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::SequentialSpec;
use super::shared::SharedList;
use crate::linearizability::Call;

/// A separate log for each key, initially empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct Log;

/// One operation on one log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LogOp {
    /// The log.
    pub key: Arc<str>,
    /// The action.
    pub action: LogAction,
}

/// An action on a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LogAction {
    /// Appends an element.
    Append {
        /// The element.
        element: i64,
        /// Its offset, if the response told it; 0 for the first element.
        offset: Option<u64>,
    },
    /// Reads the element at an offset.
    Read {
        /// The offset.
        offset: u64,
        /// The element found; `None` if the log ends before the offset.
        found: Option<i64>,
    },
}

impl SequentialSpec for Log {
    type State = SharedList;
    type Op = LogOp;

    fn init(&self) -> SharedList {
        SharedList::default()
    }

    fn step(&self, state: &SharedList, op: &LogOp) -> Option<SharedList> {
        match op.action {
            LogAction::Append { element, offset } => {
                if offset.is_some_and(|offset| offset != state.len() as u64) {
                    return None;
                }
                let mut next = state.clone();
                next.push(element);
                Some(next)
            }
            LogAction::Read { offset, found } => {
                let held = usize::try_from(offset).ok().and_then(|offset| state.get(offset));
                (held == found).then(|| state.clone())
            }
        }
    }

    fn read_only(&self, op: &LogOp) -> bool {
        matches!(op.action, LogAction::Read { .. })
    }

    fn touches<'a>(&self, op: &'a LogOp, parts: &mut Vec<&'a str>) -> bool {
        parts.push(&op.key);
        true
    }

    fn observes(&self, op: &LogOp, _write: &LogOp) -> bool {
        match op.action {
            LogAction::Append { offset, .. } => offset.is_some(),
            LogAction::Read { found, .. } => found.is_some(),
        }
    }

    /// Gives each unanswered append the offset at which its element was read. Those that no read has found can only fill gaps, so they
    /// become equal.
    fn fewer(&self, calls: &[Call<LogOp>]) -> Option<Vec<Call<LogOp>>> {
        let mut offsets = FxHashMap::default();
        for call in calls {
            if let LogAction::Read { offset, found: Some(element) } = call.op.action {
                offsets.insert(element, offset);
            }
        }
        let mut calls = calls.iter().any(|call| call.returned.is_none()).then(|| calls.to_vec())?;
        let mut filler = None;
        for call in calls.iter_mut().filter(|call| call.returned.is_none()) {
            if let LogAction::Append { element, offset: offset @ None } = &mut call.op.action {
                match offsets.get(element) {
                    Some(read_at) => *offset = Some(*read_at),
                    None => *element = *filler.get_or_insert(*element),
                }
            }
        }
        Some(calls)
    }

    fn describe(&self, state: &SharedList) -> String {
        format!("{state:?}")
    }
}
