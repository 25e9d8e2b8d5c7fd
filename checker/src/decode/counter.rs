//! Decodes counters. An addition may have returned a total.

use serde_json::Value;

use super::objects::{key, op};
use super::{Answered, Decoded, decode, unknown, wrong};
use crate::history::codes::whole;
use crate::history::conventions::{Totals, answered};
use crate::history::lint::ProblemKind;
use crate::history::numbers::is_integer;
use crate::history::{History, Operation};
use crate::linearizability::Call;
use crate::spec::counter::{Addition, CounterAction, CounterOp};
use crate::workloads::Spec;

fn number(operation: &Operation, value: &Value) -> Result<i64, ProblemKind> {
    whole(value).ok_or_else(|| wrong(operation, format!("{value} is not a whole number of 64 bits")))
}

/// Decodes a history of counters: `add` and `read`.
pub fn counter(history: &History) -> Decoded<CounterOp> {
    let mut decoded = decode(history, |operation, asked, answered| {
        let action = match (operation.f.as_str(), answered) {
            ("add", Answered::Ok { value, .. })
                if whole(value).is_none() && (value.is_u64() || value.as_str().is_some_and(is_integer)) =>
            {
                return Err(wrong(operation, format!("the total {value} has more than 64 bits")));
            }
            ("add", _) => CounterAction::Add(number(operation, asked)?),
            // A counter that is a key of a store is absent until its first addition.
            ("read", Answered::Ok { value, .. }) if value.is_null() => CounterAction::Read(0),
            ("read", Answered::Ok { value, .. }) => CounterAction::Read(number(operation, value)?),
            ("read", Answered::No) => CounterAction::Read(0),
            _ => return Err(unknown(operation)),
        };
        op(CounterOp { key: key(operation), action })
    });
    decoded.accept_absent_reads(history);
    decoded
}

/// Decodes a history of counters like [`counter`], with the totals that additions returned.
pub(crate) fn additions(history: &History) -> Decoded<Addition> {
    let Decoded { calls, serializable, failed, problems } = counter(history);
    let totals = totals(history);
    let typed = |call: Call<CounterOp>| {
        let (amount, total) = match call.op.action {
            CounterAction::Read(found) => (0, call.returned.map(|_| found)),
            CounterAction::Add(amount) => (amount, totals.after(history.operation(call.id))),
        };
        let op = Addition { key: call.op.key, amount, total };
        Call { id: call.id, op, invoked: call.invoked, returned: call.returned }
    };
    let all = |calls: Vec<Call<CounterOp>>| calls.into_iter().map(typed).collect();
    Decoded { calls: all(calls), serializable: all(serializable), failed: all(failed), problems }
}

pub(crate) fn totals(history: &History) -> Totals {
    let tells_more =
        || history.operations().iter().filter_map(answered).any(|(amount, answer)| amount != answer);
    match history.conventions().totals {
        Totals::OfSpec if history.spec() == Spec::LinearizableCounter && tells_more() => Totals::New,
        totals => totals,
    }
}
