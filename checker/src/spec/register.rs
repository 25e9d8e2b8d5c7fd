//! Registers by key: read, write, and compare-and-set. A register is absent until it is first written.
//!
//! If responses tell the number of writes (`version`) or the revision of the latest write, these must fit too. They
//! determine most of the order.

use std::sync::Arc;

use rustc_hash::FxHashSet;

use super::SequentialSpec;
use crate::budget::{Budget, Stop};
use crate::linearizability::Call;
use crate::linearizability::unique::{self, Access, RegisterEffect};

/// A separate register for each key.
#[derive(Clone, Copy, Debug, Default)]
pub struct Register {
    /// Whether states count writes. Leave this out if no response tells a version; it would only distinguish states
    /// unnecessarily.
    pub versions: bool,
}

/// The state of one register.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct RegisterState {
    /// The value; `None` before the first write.
    pub value: Option<i64>,
    /// Number of writes; stays 0 if versions are not counted.
    pub version: i64,
    /// Revision of the latest write, or a lower bound.
    pub revision: Revision,
}

/// The known facts about the revision of a register's latest write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Revision {
    /// It is exactly this revision.
    Exactly(i64),
    /// It is greater than this revision.
    Above(i64),
}

impl Default for Revision {
    fn default() -> Revision {
        Revision::Above(0)
    }
}

impl Revision {
    fn fits(self, found: i64) -> bool {
        match self {
            Revision::Exactly(revision) => revision == found,
            Revision::Above(floor) => found > floor,
        }
    }

    fn floor(self) -> i64 {
        match self {
            Revision::Exactly(revision) | Revision::Above(revision) => revision,
        }
    }
}

/// One operation on one register.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RegisterOp {
    /// The register.
    pub key: Arc<str>,
    /// The action.
    pub action: Action,
}

/// An action on a register.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Reads the register, with the result; `None` for an absent register.
    Read(Option<Found>),
    /// Writes the register.
    Write {
        /// The value.
        value: i64,
        /// The revision of the write, if the response told it.
        rev: Option<i64>,
    },
    /// Writes `new` if the register holds `old`, where `None` means absent.
    Cas {
        /// The expected value.
        old: Option<i64>,
        /// The new value.
        new: i64,
        /// Whether the value was written; `None` if unknown.
        swapped: Option<bool>,
        /// The revision of the swap, if the response told it.
        rev: Option<i64>,
    },
}

/// The result of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Found {
    /// The value.
    pub value: i64,
    /// Revision of the latest write, if the response told it.
    pub mod_revision: Option<i64>,
    /// Number of writes, if the response told it.
    pub version: Option<i64>,
}

impl Register {
    fn written(self, state: &RegisterState, value: i64, rev: Option<i64>) -> Option<RegisterState> {
        let floor = state.revision.floor();
        let revision = match rev {
            Some(rev) if rev <= floor => return None,
            Some(rev) => Revision::Exactly(rev),
            // Lower bounds would distinguish states that no response can distinguish.
            None if self.versions => Revision::Above(floor),
            None => Revision::default(),
        };
        let version = if self.versions { state.version + 1 } else { 0 };
        Some(RegisterState { value: Some(value), version, revision })
    }
}

/// Converts a call for the check of unique values; `None` if it also has a revision or version.
fn access(call: &Call<RegisterOp>) -> Option<Access> {
    let did = match call.op.action {
        Action::Read(Some(Found { mod_revision: Some(_), .. } | Found { version: Some(_), .. })) => {
            return None;
        }
        Action::Read(found) => RegisterEffect::Read(found.map(|found| found.value)),
        Action::Write { rev: Some(_), .. } | Action::Cas { rev: Some(_), .. } => return None,
        Action::Write { value, rev: None } => RegisterEffect::Wrote(value),
        Action::Cas { old, swapped: Some(false), rev: None, .. } => RegisterEffect::Refused(old),
        Action::Cas { old, new, swapped: Some(true) | None, rev: None } => RegisterEffect::Swapped(old, new),
    };
    Some(Access { id: call.id, did, invoked: call.invoked, returned: call.returned })
}

/// Stands for every value of a write with unknown outcome that no response mentions.
const UNSEEN: i64 = i64::MIN;

/// Returns the value that an operation with unknown outcome may have written.
fn unknown_write(call: &mut Call<RegisterOp>) -> Option<&mut i64> {
    match &mut call.op.action {
        Action::Write { value, .. } if call.returned.is_none() => Some(value),
        Action::Cas { new, swapped: None, .. } if call.returned.is_none() => Some(new),
        Action::Read(_) | Action::Write { .. } | Action::Cas { .. } => None,
    }
}

fn compared(call: &Call<RegisterOp>) -> Option<i64> {
    match call.op.action {
        Action::Read(found) => found.map(|found| found.value),
        Action::Cas { old, .. } => old,
        Action::Write { .. } => None,
    }
}

/// Replaces the values of writes with unknown outcome by one common value, if they are not in `seen`. `None` if fewer
/// than two writes become equal that way.
fn alike(mut calls: Vec<Call<RegisterOp>>, seen: &FxHashSet<i64>) -> Option<Vec<Call<RegisterOp>>> {
    let mut count = 0;
    for value in calls.iter_mut().filter_map(unknown_write).filter(|value| !seen.contains(value)) {
        *value = UNSEEN;
        count += 1;
    }
    (count > 1 && !seen.contains(&UNSEEN)).then_some(calls)
}

impl SequentialSpec for Register {
    type State = RegisterState;
    type Op = RegisterOp;

    fn init(&self) -> RegisterState {
        RegisterState::default()
    }

    fn step(&self, state: &RegisterState, op: &RegisterOp) -> Option<RegisterState> {
        match op.action {
            Action::Read(None) => state.value.is_none().then_some(*state),
            Action::Read(Some(found)) => {
                let fits = state.value == Some(found.value)
                    && found.version.is_none_or(|version| !self.versions || version == state.version)
                    && found.mod_revision.is_none_or(|revision| state.revision.fits(revision));
                fits.then_some(*state)
            }
            Action::Write { value, rev } => self.written(state, value, rev),
            Action::Cas { old, new, swapped, rev } => {
                let equal = state.value == old;
                if swapped.is_some_and(|swapped| swapped != equal) {
                    return None;
                }
                if equal { self.written(state, new, rev) } else { Some(*state) }
            }
        }
    }

    fn read_only(&self, op: &RegisterOp) -> bool {
        match op.action {
            Action::Read(_) | Action::Cas { swapped: Some(false), .. } => true,
            Action::Write { .. } | Action::Cas { swapped: Some(true) | None, .. } => false,
        }
    }

    fn touches<'a>(&self, op: &'a RegisterOp, parts: &mut Vec<&'a str>) -> bool {
        parts.push(&op.key);
        true
    }

    fn observes(&self, op: &RegisterOp, write: &RegisterOp) -> bool {
        let written = match write.action {
            Action::Read(_) => return false,
            Action::Write { value, .. } => value,
            Action::Cas { new, .. } => new,
        };
        match &op.action {
            Action::Read(None) => false,
            // A version counts every write.
            Action::Read(Some(found)) => {
                found.value == written || found.version.is_some() || found.mod_revision.is_some()
            }
            Action::Write { rev, .. } => rev.is_some(),
            Action::Cas { old, swapped: Some(true), rev, .. } => *old == Some(written) || rev.is_some(),
            // The register must have held another value, which may have been this one.
            Action::Cas { swapped: Some(false), .. } => true,
            // Without `write` the swap could not have happened, and its new value may have been observed.
            Action::Cas { old, swapped: None, .. } => *old == Some(written),
        }
    }

    fn weaken(&self, op: &RegisterOp) -> RegisterOp {
        let action = match &op.action {
            Action::Read(found) => {
                let bare = |found: &Found| Found { value: found.value, mod_revision: None, version: None };
                Action::Read(found.as_ref().map(bare))
            }
            Action::Write { value, .. } => Action::Write { value: *value, rev: None },
            Action::Cas { old, new, swapped, .. } => {
                Action::Cas { old: *old, new: *new, swapped: *swapped, rev: None }
            }
        };
        RegisterOp { key: op.key.clone(), action }
    }

    fn shortcut(&self, calls: &[Call<RegisterOp>], budget: &Budget) -> Result<Option<unique::Answer>, Stop> {
        let accesses: Option<Vec<Access>> = calls.iter().map(access).collect();
        accesses.map_or(Ok(None), |accesses| unique::decide(&accesses, budget))
    }

    fn alike(&self, calls: &[Call<RegisterOp>]) -> Option<Vec<Call<RegisterOp>>> {
        alike(calls.to_vec(), &calls.iter().filter_map(compared).collect())
    }

    /// Removes the swaps with unknown outcome that no response shows, not even indirectly.
    fn fewer(&self, calls: &[Call<RegisterOp>]) -> Option<Vec<Call<RegisterOp>>> {
        let (mut unknown, mut kept): (Vec<_>, Vec<_>) = calls.iter().cloned().partition(|call| {
            call.returned.is_none() && matches!(call.op.action, Action::Cas { swapped: None, .. })
        });
        let mut seen: FxHashSet<i64> = kept.iter().filter_map(compared).collect();
        loop {
            let is_seen =
                |call: &mut Call<RegisterOp>| unknown_write(call).is_some_and(|new| seen.contains(new));
            let more: Vec<Call<RegisterOp>> = unknown.extract_if(.., is_seen).collect();
            if more.is_empty() {
                break;
            }
            seen.extend(more.iter().filter_map(compared));
            kept.extend(more);
        }
        kept.sort_by_key(|call| call.invoked);
        alike(kept, &seen)
    }

    fn place(&self, op: &RegisterOp) -> Option<i64> {
        match op.action {
            Action::Write { rev, .. } | Action::Cas { swapped: Some(true), rev, .. } => rev,
            Action::Read(_) | Action::Cas { .. } => None,
        }
    }

    fn describe(&self, state: &RegisterState) -> String {
        let Some(value) = state.value else { return "absent".to_owned() };
        let mut text =
            if value == UNSEEN { "a value of unknown outcome".to_owned() } else { format!("{value}") };
        if self.versions {
            text.push_str(&format!(", version {}", state.version));
        }
        if let Revision::Exactly(revision) = state.revision {
            text.push_str(&format!(", mod revision {revision}"));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::OpId;
    use crate::linearizability::{Decision, decide_part};

    /// A write, then operations with unknown outcome, then another write, and a read that tells the number of writes.
    fn after_a_silence(unknown: impl Iterator<Item = Action>, version: i64) -> Vec<Call<RegisterOp>> {
        let found = Found { value: 50, mod_revision: Some(900), version: Some(version) };
        let write = |value, rev| (Action::Write { value, rev: Some(rev) }, true);
        let actions = std::iter::once(write(1, 10))
            .chain(unknown.map(|action| (action, false)))
            .chain([write(50, 900), (Action::Read(Some(found)), true)]);
        let call = |(at, (action, answered)): (usize, (Action, bool))| {
            let op = RegisterOp { key: "k".into(), action };
            let at = at as u64;
            Call { id: OpId(at as u32), op, invoked: 2 * at, returned: answered.then_some(2 * at + 1) }
        };
        actions.enumerate().map(call).collect()
    }

    /// Forty distinct operations have more subsets than a search can try.
    #[test]
    fn unobserved_unknown_writes_are_interchangeable() {
        let decide = |calls: Vec<Call<RegisterOp>>| {
            decide_part(&Register { versions: true }, &calls, &Budget::endless()).decision
        };
        let writes = || (100..120).map(|value| Action::Write { value, rev: None });
        let swap = |old| Action::Cas { old: Some(old), new: old + 100, swapped: None, rev: None };
        assert_eq!(decide(after_a_silence(writes().chain((100..120).map(swap)), 13)), Decision::Legal);
        assert_eq!(decide(after_a_silence(writes(), 22)), Decision::Legal);
        assert!(matches!(decide(after_a_silence(writes(), 23)), Decision::Illegal(_)));
    }
}
