//! Strings by key with get, put and append, as in the labs of MIT 6.824 and Porcupine's key-value logs. A key without a
//! write holds the empty string.
mod overlooked;
mod pieces;
mod text;

use std::collections::BTreeSet;
use std::sync::Arc;

use rustc_hash::FxHashSet;

use super::SequentialSpec;
use crate::budget::{Budget, Stop};
use crate::history::OpId;
use crate::linearizability::{Call, unique};
use pieces::PieceMatch;

pub use text::Text;

/// A separate string for each key.
#[derive(Clone, Debug, Default)]
pub struct Strings {
    /// All distinct strings that are put or appended ("pieces"), sorted. Empty if one of them is a prefix of another;
    /// otherwise each string that is read can be split into its pieces. A piece's number is its index.
    pieces: Vec<String>,
    /// Pieces that are written to the same key more than once.
    again: FxHashSet<(Arc<str>, String)>,
}

impl Strings {
    /// Collects the strings that these operations write.
    pub fn of<'a>(ops: impl IntoIterator<Item = &'a StringOp>) -> Strings {
        let (mut pieces, mut once) = (BTreeSet::new(), FxHashSet::default());
        let mut again = FxHashSet::default();
        for op in ops {
            if let StringAction::Put(piece) | StringAction::Append(piece) = &op.action
                && !piece.is_empty()
            {
                pieces.insert(piece.clone());
                if !once.insert((&op.key, piece)) {
                    again.insert((op.key.clone(), piece.clone()));
                }
            }
        }
        let pieces: Vec<String> = pieces.into_iter().collect();
        let ambiguous = pieces.array_windows().any(|[one, next]| next.starts_with(one));
        if ambiguous {
            return Strings::default();
        }
        Strings { pieces, again }
    }

    fn number(&self, piece: &str) -> Option<i64> {
        self.pieces.binary_search_by(|known| known.as_str().cmp(piece)).ok().map(|at| at as i64)
    }

    /// Splits a string into its pieces, with their numbers; `None` if that is not possible.
    fn taken_apart<'a>(&self, mut found: &'a str) -> Option<Vec<(&'a str, i64)>> {
        let mut all = Vec::new();
        while !found.is_empty() {
            // No piece is a prefix of another, so the piece that starts the rest is the last one that does not sort
            // after it.
            let number = self.pieces.partition_point(|piece| piece.as_str() <= found).checked_sub(1)?;
            let rest = found.strip_prefix(&self.pieces[number])?;
            all.push((&found[..found.len() - rest.len()], number as i64));
            found = rest;
        }
        Some(all)
    }
}

impl Strings {
    /// Completes a set of conflicting operations: adds the first get that shows each append in the set, and the writes
    /// of all pieces that the set's gets show.
    fn close(&self, calls: &[Call<StringOp>], ids: &mut FxHashSet<OpId>) {
        let mut unseen: FxHashSet<&str> = FxHashSet::default();
        for call in calls.iter().filter(|call| ids.contains(&call.id)) {
            if let StringAction::Append(piece) = &call.op.action {
                unseen.insert(piece);
            }
        }
        let mut seen: FxHashSet<&str> = FxHashSet::default();
        for call in calls.iter().filter(|call| call.returned.is_some()) {
            let StringAction::Get(found) = &call.op.action else { continue };
            let pieces = self.taken_apart(found).unwrap_or_default();
            let shows = pieces.iter().filter(|(piece, _)| unseen.remove(piece)).count();
            if shows > 0 || ids.contains(&call.id) {
                ids.insert(call.id);
                seen.extend(pieces.iter().map(|(piece, _)| *piece));
            }
        }
        for call in calls {
            if let StringAction::Put(piece) | StringAction::Append(piece) = &call.op.action
                && seen.contains(piece.as_str())
            {
                ids.insert(call.id);
            }
        }
    }
}

/// One operation on one string.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StringOp {
    /// The string.
    pub key: Arc<str>,
    /// The action.
    pub action: StringAction,
}

/// An action on a string.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum StringAction {
    /// Reads this string.
    Get(String),
    /// Replaces the string.
    Put(String),
    /// Appends to the string.
    Append(String),
}

impl SequentialSpec for Strings {
    type State = Text;
    type Op = StringOp;

    fn init(&self) -> Text {
        Text::default()
    }

    fn step(&self, state: &Text, op: &StringOp) -> Option<Text> {
        match &op.action {
            StringAction::Get(found) => state.is(found).then(|| state.clone()),
            StringAction::Put(value) => Some(Text::from(value.as_str())),
            StringAction::Append(more) => Some(state.with(more)),
        }
    }

    fn read_only(&self, op: &StringOp) -> bool {
        matches!(op.action, StringAction::Get(_))
    }

    fn touches<'a>(&self, op: &'a StringOp, parts: &mut Vec<&'a str>) -> bool {
        parts.push(&op.key);
        true
    }

    fn observes(&self, op: &StringOp, write: &StringOp) -> bool {
        self.without(op, write).is_none_or(|without| without != *op)
    }

    fn without(&self, op: &StringOp, write: &StringOp) -> Option<StringOp> {
        let StringAction::Get(found) = &op.action else { return Some(op.clone()) };
        let (piece, appends) = match &write.action {
            StringAction::Get(_) => return Some(op.clone()),
            StringAction::Put(piece) => (piece, false),
            StringAction::Append(piece) => (piece, true),
        };
        if piece.is_empty() {
            return appends.then(|| op.clone());
        }
        let pieces = self.taken_apart(found)?;
        // If the piece was written more than once, it is unknown which write a read shows.
        if self.again.contains(&(op.key.clone(), piece.clone()))
            && pieces.iter().any(|(other, _)| other == piece)
        {
            return None;
        }
        match pieces.iter().filter(|(other, _)| other == piece).count() {
            0 => Some(op.clone()),
            1 if appends => {
                let rest =
                    pieces.into_iter().map(|(other, _)| other).filter(|other| other != piece).collect();
                Some(StringOp { key: op.key.clone(), action: StringAction::Get(rest) })
            }
            _ => None,
        }
    }

    fn shortcut(&self, calls: &[Call<StringOp>], budget: &Budget) -> Result<Option<unique::Answer>, Stop> {
        if self.pieces.is_empty() {
            return Ok(None);
        }
        let mut ids: FxHashSet<OpId> = match pieces::read(self, calls) {
            PieceMatch::Unclear => match overlooked::overlooked(self, calls) {
                Some(ids) => ids.into_iter().collect(),
                None => return Ok(None),
            },
            PieceMatch::Contradiction(ids) => ids.into_iter().collect(),
            PieceMatch::Registers { alternatives, alone } => {
                let mut conflicts = Vec::with_capacity(alternatives.len());
                for accesses in &alternatives {
                    match unique::decide(accesses, budget)? {
                        None => return Ok(None),
                        Some(unique::Answer::Legal) => return Ok(Some(unique::Answer::Legal)),
                        Some(unique::Answer::Illegal(conflict)) => conflicts.push(conflict.ids),
                    }
                }
                match conflicts.as_slice() {
                    [one] if alone => one.iter().copied().collect(),
                    // The writers were identified with the help of other operations, or the alternatives fail for
                    // different reasons.
                    _ => calls.iter().map(|call| call.id).collect(),
                }
            }
        };
        self.close(calls, &mut ids);
        let last = calls.iter().filter(|call| ids.contains(&call.id)).max_by_key(|call| call.returned);
        let Some(culprit) = last.map(|call| call.id) else { return Ok(None) };
        let mut ids: Vec<OpId> = ids.into_iter().collect();
        ids.sort();
        Ok(Some(unique::Answer::Illegal(unique::Conflict { ids, culprit })))
    }

    fn describe(&self, state: &Text) -> String {
        format!("{state:?}")
    }
}
