//! Registers that are written at an expected version, and logs that are appended to at an expected offset.

use std::sync::Arc;

use rustc_hash::FxHashSet;

use super::SequentialSpec;
use super::shared::SharedList;
use crate::linearizability::Call;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Expected {
    Any,
    Absent,
    Version(i64),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Action {
    /// Writes or appends a value.
    Write(i64),
    Delete,
    /// Finds that the expectation is wrong.
    Refuse,
    /// Finds the value of a register, or none.
    Read(Option<i64>),
    /// Finds the element at an offset of a log, or none.
    ReadAt(usize, Option<i64>),
    ReadAll(Vec<i64>),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ConditionalOp {
    pub(crate) key: Arc<str>,
    pub(crate) action: Action,
    pub(crate) expected: Expected,
    /// The value that other answers show at the expected version, if versions are opaque.
    pub(crate) expected_value: Option<i64>,
    /// The version or offset in the answer.
    pub(crate) answered: Option<i64>,
    /// Whether a read or refusal tells nothing new about a version. The search then needs to try only one place for it.
    pub(crate) is_settled: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Version {
    Is(i64),
    /// No answer has told it yet. The list is sorted.
    NoneOf(Vec<i64>),
}

impl Version {
    fn allows(&self, version: i64) -> bool {
        match self {
            Version::Is(known) => *known == version,
            Version::NoneOf(others) => !others.contains(&version),
        }
    }

    fn without(mut self, version: i64) -> Option<Version> {
        if let Version::NoneOf(others) = &mut self
            && let Err(at) = others.binary_search(&version)
        {
            others.insert(at, version);
        }
        (self != Version::Is(version)).then_some(self)
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct VersionedRegister {
    /// Whether each write adds 1 to the version. Otherwise, a new value gets any other version.
    pub(crate) counts: bool,
    /// The counted version of a new register. If it is 1, an absent register has version 0.
    pub(crate) first: i64,
    pub(crate) initial: Option<i64>,
}

type Register = Option<(i64, Version)>;

impl VersionedRegister {
    fn step_absent(&self, op: &ConditionalOp) -> Option<Register> {
        let is_met = !matches!(op.expected, Expected::Version(version) if version != 0 || self.first == 0);
        let first = if self.counts { Version::Is(self.first) } else { self.unknown() };
        match op.action {
            Action::Write(value) => is_met.then_some(Some((value, first))),
            Action::Delete => Some(None),
            Action::Read(None) if op.expected == Expected::Any => Some(None),
            Action::Refuse | Action::Read(None) => (!is_met).then_some(None),
            _ => None,
        }
    }

    fn step_present(&self, held: i64, version: Version, op: &ConditionalOp) -> Option<Register> {
        let version = match (&op.action, op.expected) {
            (Action::Refuse, Expected::Version(expected)) => version.without(expected)?,
            (Action::Refuse, _) | (_, Expected::Any) => version,
            (_, Expected::Version(expected))
                if version.allows(expected) && op.expected_value.is_none_or(|value| value == held) =>
            {
                Version::Is(expected)
            }
            _ => return None,
        };
        Some(Some(match (&op.action, version) {
            (Action::Delete, _) => return Some(None),
            (Action::Refuse, version) => (held, version),
            (Action::Read(found), version) if *found == Some(held) => (held, version),
            (Action::Write(value), Version::Is(old)) if self.counts => {
                (*value, Version::Is(old.wrapping_add(1)))
            }
            // An ETag may be a hash of the value.
            (Action::Write(value), Version::Is(old)) if *value != held => {
                (*value, self.unknown().without(old)?)
            }
            (Action::Write(value), _) => (*value, self.unknown()),
            _ => return None,
        }))
    }

    /// Any version but that of an absent register.
    fn unknown(&self) -> Version {
        Version::NoneOf(vec![self.first - 1])
    }
}

impl SequentialSpec for VersionedRegister {
    type State = Register;
    type Op = ConditionalOp;

    fn init(&self) -> Register {
        self.initial.map(|value| (value, self.unknown()))
    }

    fn step(&self, state: &Register, op: &ConditionalOp) -> Option<Register> {
        let next = match state.clone() {
            None => self.step_absent(op)?,
            Some((held, version)) => self.step_present(held, version, op)?,
        };
        match (next, op.answered) {
            (Some((value, version)), Some(answered)) => {
                version.allows(answered).then_some(Some((value, Version::Is(answered))))
            }
            (next, _) => Some(next),
        }
        .map(|next| if self.read_only(op) { state.clone() } else { next })
    }

    fn read_only(&self, op: &ConditionalOp) -> bool {
        // Reads and refusals narrow down an unknown version.
        let knows_versions = op.is_settled || self.counts && self.initial.is_none();
        match op.action {
            Action::Read(_) => knows_versions || op.answered.is_none(),
            Action::Refuse => knows_versions,
            _ => false,
        }
    }

    fn touches<'a>(&self, op: &'a ConditionalOp, parts: &mut Vec<&'a str>) -> bool {
        parts.push(&op.key);
        true
    }

    fn observes(&self, _op: &ConditionalOp, write: &ConditionalOp) -> bool {
        matches!(write.action, Action::Write(_) | Action::Delete)
    }

    /// Leaves out the unanswered writes at versions at which another write won.
    fn fewer(&self, calls: &[Call<ConditionalOp>]) -> Option<Vec<Call<ConditionalOp>>> {
        let winners =
            calls.iter().filter(|call| call.returned.is_some() && matches!(call.op.action, Action::Write(_)));
        let taken: FxHashSet<_> =
            winners.map(|call| call.op.expected).filter(|at| *at != Expected::Any).collect();
        let kept = calls.iter().filter(|call| call.returned.is_some() || !taken.contains(&call.op.expected));
        Some(Vec::from_iter(kept.cloned())).filter(|kept| kept.len() < calls.len())
    }

    fn describe(&self, state: &Register) -> String {
        match state {
            None => "absent".to_owned(),
            Some((value, Version::Is(version))) => format!("{value} at version {version}"),
            Some((value, Version::NoneOf(_))) => format!("{value} at a new version"),
        }
    }
}

/// Stores count positions differently, so the fields hold those of the first append.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConditionalLog {
    /// 0 for the length, with -1 for any; or -1 for the last offset.
    pub(crate) expected: i64,
    /// 0 for the offset, or 1 for the new length.
    pub(crate) answered: i64,
}

impl SequentialSpec for ConditionalLog {
    type State = SharedList;
    type Op = ConditionalOp;

    fn init(&self) -> SharedList {
        SharedList::default()
    }

    fn step(&self, log: &SharedList, op: &ConditionalOp) -> Option<SharedList> {
        let length = log.len() as i64;
        let is_met = match op.expected {
            Expected::Any => true,
            Expected::Absent => log.is_empty(),
            Expected::Version(position) => {
                position < self.expected.min(0) || position == length + self.expected
            }
        };
        match &op.action {
            Action::Write(element) if is_met && op.answered.is_none_or(|at| at == length + self.answered) => {
                let mut longer = log.clone();
                longer.push(*element);
                Some(longer)
            }
            Action::Refuse if !is_met => Some(log.clone()),
            Action::ReadAt(offset, found) if log.get(*offset) == *found => Some(log.clone()),
            Action::ReadAll(found) if found.len() == log.len() && log.iter().eq(found.iter().copied()) => {
                Some(log.clone())
            }
            _ => None,
        }
    }

    fn read_only(&self, op: &ConditionalOp) -> bool {
        !matches!(op.action, Action::Write(_))
    }

    fn touches<'a>(&self, op: &'a ConditionalOp, parts: &mut Vec<&'a str>) -> bool {
        parts.push(&op.key);
        true
    }

    fn observes(&self, _op: &ConditionalOp, _write: &ConditionalOp) -> bool {
        true
    }

    fn describe(&self, log: &SharedList) -> String {
        format!("{log:?}")
    }
}
