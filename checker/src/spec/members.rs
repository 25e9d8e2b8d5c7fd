//! Sets of numbers with add, remove and contains. Each element is an independent part.

use super::SequentialSpec;

/// A set, initially empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct Members;

/// One operation on one element.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MembersOp {
    /// The element as text, after the set's name and a slash.
    pub element: String,
    /// The action.
    pub action: MembersAction,
}

/// An action on an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MembersAction {
    /// Adds it. If the response told it: whether the element was new.
    Add(Option<bool>),
    /// Removes it. If the response told it: whether the element was present.
    Remove(Option<bool>),
    /// Tests whether it is present, with the answer.
    Contains(bool),
}

impl MembersAction {
    pub(super) fn is_read(self) -> bool {
        match self {
            MembersAction::Contains(_) => true,
            MembersAction::Add(changed) | MembersAction::Remove(changed) => changed == Some(false),
        }
    }
}

impl Members {
    /// Returns whether the element is present after an action; `None` if its answer is wrong.
    pub(super) fn after(there: bool, action: MembersAction) -> Option<bool> {
        match action {
            MembersAction::Add(new) => new.is_none_or(|new| new != there).then_some(true),
            MembersAction::Remove(was) => was.is_none_or(|was| was == there).then_some(false),
            MembersAction::Contains(found) => (found == there).then_some(there),
        }
    }
}

impl SequentialSpec for Members {
    /// Whether the element is present.
    type State = bool;
    type Op = MembersOp;

    fn init(&self) -> bool {
        false
    }

    fn step(&self, there: &bool, op: &MembersOp) -> Option<bool> {
        Members::after(*there, op.action)
    }

    fn read_only(&self, op: &MembersOp) -> bool {
        op.action.is_read()
    }

    fn touches<'a>(&self, op: &'a MembersOp, parts: &mut Vec<&'a str>) -> bool {
        parts.push(&op.element);
        true
    }

    fn observes(&self, op: &MembersOp, _write: &MembersOp) -> bool {
        !matches!(op.action, MembersAction::Add(None) | MembersAction::Remove(None))
    }

    fn describe(&self, there: &bool) -> String {
        if *there { "there" } else { "not there" }.to_owned()
    }
}
