//! Names the anomaly of a lock whose fencing tokens do not grow.

use super::context::Context;
use super::linearizable::AnomalyNames;
use super::queue::describe_takes;
use crate::linearizability::{Call, Part};
use crate::spec::lock::{Lock, LockAction, LockOp};
use crate::verdict::{Anomaly, AnomalyKind};
use crate::witness::Shrunk;

pub(super) struct Tokens;

impl AnomalyNames<Lock> for Tokens {
    fn broken(&self, context: Context<'_>, part: &Part<LockOp>, _: &Shrunk<Lock>) -> Option<Anomaly> {
        let token = |call: &Call<LockOp>| match call.op.action {
            LockAction::Acquire { token, .. } => token,
            LockAction::Release { .. } | LockAction::FindHeld | LockAction::FindNotHeldBy(_) => None,
        };
        let mut granted: Vec<&Call<LockOp>> =
            part.calls.iter().filter(|call| token(call).is_some()).collect();
        granted.sort_by_key(|call| (token(call), std::cmp::Reverse(call.invoked)));
        let is_wrong = |pair: &&[&Call<LockOp>]| {
            token(pair[0]) == token(pair[1]) || pair[1].returned < Some(pair[0].invoked)
        };
        let [later, earlier] = granted.windows(2).find(is_wrong)? else { return None };
        let sentence = format!(
            "fencing token did not grow: {}, and then {}",
            describe_takes(context, earlier.id),
            describe_takes(context, later.id)
        );
        Some(context.anomaly(AnomalyKind::NotLinearizable, sentence, &[earlier.id, later.id]))
    }
}
