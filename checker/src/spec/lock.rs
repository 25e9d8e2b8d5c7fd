//! Locks by key that know their holder, and give each one a higher fencing token.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::SequentialSpec;
use crate::linearizability::Call;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Lock;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LockState {
    holder: Option<i64>,
    /// The highest token that an answer told.
    token: Option<i128>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LockOp {
    pub(crate) key: Arc<str>,
    pub(crate) action: LockAction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum LockAction {
    Acquire {
        holder: i64,
        token: Option<i128>,
    },
    Release {
        holder: i64,
    },
    /// A refused `acquire`.
    FindHeld,
    /// A refused `release`.
    FindNotHeldBy(i64),
}

impl SequentialSpec for Lock {
    type State = LockState;
    type Op = LockOp;

    fn init(&self) -> LockState {
        LockState::default()
    }

    fn step(&self, state: &LockState, op: &LockOp) -> Option<LockState> {
        match op.action {
            LockAction::Acquire { holder, token } => {
                let is_legal = state.holder.is_none() && (token.is_none() || token > state.token);
                is_legal.then_some(LockState { holder: Some(holder), token: token.or(state.token) })
            }
            LockAction::Release { holder } => {
                (state.holder == Some(holder)).then_some(LockState { holder: None, ..*state })
            }
            LockAction::FindHeld => state.holder.is_some().then_some(*state),
            LockAction::FindNotHeldBy(holder) => (state.holder != Some(holder)).then_some(*state),
        }
    }

    fn read_only(&self, op: &LockOp) -> bool {
        matches!(op.action, LockAction::FindHeld | LockAction::FindNotHeldBy(_))
    }

    fn touches<'a>(&self, op: &'a LockOp, parts: &mut Vec<&'a str>) -> bool {
        parts.push(&op.key);
        true
    }

    /// The calls of one holder are removed together, and with them the refusals that it may explain.
    fn observes(&self, op: &LockOp, write: &LockOp) -> bool {
        let holder = |op: &LockOp| match op.action {
            LockAction::Acquire { holder, .. } | LockAction::Release { holder } => Some(holder),
            LockAction::FindNotHeldBy(holder) => Some(holder),
            LockAction::FindHeld => None,
        };
        holder(op).is_none() || holder(op) == holder(write)
    }

    /// Limits the calls without an answer, which would otherwise be tried at every later step.
    fn alike(&self, calls: &[Call<LockOp>]) -> Option<Vec<Call<LockOp>>> {
        #[derive(Default)]
        struct Counts {
            acquires: usize,
            releases: usize,
            acknowledged_releases: usize,
        }
        let (mut holders, mut last_grant) = (FxHashMap::<i64, Counts>::default(), 0);
        for call in calls {
            match call.op.action {
                LockAction::Acquire { holder, .. } => {
                    holders.entry(holder).or_default().acquires += 1;
                    last_grant = last_grant.max(call.returned.map_or(0, |_| call.invoked));
                }
                LockAction::Release { holder } => {
                    let counts = holders.entry(holder).or_default();
                    counts.releases += 1;
                    counts.acknowledged_releases += usize::from(call.returned.is_some());
                }
                LockAction::FindHeld | LockAction::FindNotHeldBy(_) => {}
            }
        }
        let limit = |call: &Call<LockOp>| match (call.op.action, call.returned) {
            // A holder that never releases the lock is its last one.
            (LockAction::Acquire { holder, .. }, None) if holders[&holder].releases == 0 => {
                Some(Call { invoked: call.invoked.max(last_grant), ..call.clone() })
            }
            (LockAction::Release { holder }, None) => {
                (holders[&holder].acquires > holders[&holder].acknowledged_releases).then(|| call.clone())
            }
            _ => Some(call.clone()),
        };
        let mut calls: Vec<Call<LockOp>> = calls.iter().filter_map(limit).collect();
        calls.sort_by_key(|call| call.invoked);
        Some(calls)
    }

    fn describe(&self, state: &LockState) -> String {
        let held = if state.holder.is_some() { "held" } else { "free" };
        state.token.map_or_else(|| held.to_owned(), |token| format!("{held}, last token {token}"))
    }
}
