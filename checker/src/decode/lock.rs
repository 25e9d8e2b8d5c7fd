//! Decodes the holders, refusals and fencing tokens of locks.

use super::objects::key;
use super::refusal::Refusal;
use crate::history::{History, Operation};
use crate::linearizability::Call;
use crate::spec::lock::{LockAction, LockOp};

/// Answers that tell a success, if every `acquire` gets the same one.
const STATUSES: [i128; 4] = [0, 1, 200, 201];

/// Returns the fencing token that an `acquire` was answered with.
pub(crate) fn token(operation: &Operation) -> Option<i128> {
    let answer = operation.answer().filter(|_| operation.f == "acquire")?;
    answer.as_str().map_or_else(|| answer.to_string().parse(), str::parse).ok()
}

/// Returns whether the numbers that `acquire` was answered with are fencing tokens, and not a status or the holder.
pub(crate) fn has_tokens(history: &History) -> bool {
    let tokens = || history.operations().iter().filter_map(|operation| Some((operation, token(operation)?)));
    !STATUSES.into_iter().any(|status| tokens().all(|(_, token)| token == status))
        && !tokens().all(|(acquire, _)| acquire.answer() == Some(&acquire.value))
        && !tokens().all(|(acquire, token)| history.client_of(acquire) == Some(token.to_string()))
}

/// Decodes a history of `mutex` with its tokens. Any client may release the lock, so all count as one holder.
pub(crate) fn fenced(history: &History) -> Vec<Call<LockOp>> {
    calls(history, |operation| (!operation.is_fail()).then(|| action(operation, 0, token(operation))))
}

/// Decodes a history of `try-lock`.
pub(crate) fn with_holders(history: &History) -> Vec<Call<LockOp>> {
    let has_tokens = has_tokens(history);
    calls(history, |operation| {
        let holder = history.codes().number(&operation.value.read());
        if is_refused(operation) {
            return Some(if operation.f == "acquire" {
                LockAction::FindHeld
            } else {
                LockAction::FindNotHeldBy(holder)
            });
        }
        (!operation.is_fail()).then(|| action(operation, holder, token(operation).filter(|_| has_tokens)))
    })
}

/// Returns whether the store said that the lock is held, or to a `release` that this holder does not have it. A lock that
/// does not exist has no holder.
pub(crate) fn is_refused(operation: &Operation) -> bool {
    match Refusal::of(operation) {
        Some(Refusal::PreconditionFailed) => true,
        Some(Refusal::KeyDoesNotExist) => operation.f == "release",
        None => false,
    }
}

fn action(operation: &Operation, holder: i64, token: Option<i128>) -> LockAction {
    if operation.f == "acquire" {
        LockAction::Acquire { holder, token }
    } else {
        LockAction::Release { holder }
    }
}

fn calls(history: &History, action: impl Fn(&Operation) -> Option<LockAction>) -> Vec<Call<LockOp>> {
    let call =
        |operation| Some(Call::new(operation, LockOp { action: action(operation)?, key: key(operation) }));
    history.operations().iter().filter_map(call).collect()
}
