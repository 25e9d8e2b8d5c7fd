//! Accounts whose initial balance is known. Totals alone miss a store that loses whole transfers.
//!
//! The argument of a read names that balance, as in `{"initial": 20}`. With `"final": true`, the read came after all
//! transfers and after the nodes had time to agree.

use std::collections::BTreeMap;

use super::context::Context;
use super::losses::doubt;
use crate::history::OpId;
use crate::verdict::{Anomaly, AnomalyKind, Verdict};
use crate::witness::witness;

/// The transfers of one account.
#[derive(Default)]
struct Change {
    /// Bounds of their sum. Transfers with unknown outcome may count or not.
    least: i128,
    most: i128,
    /// The sum of the acknowledged ones.
    acknowledged: i128,
    transfers: usize,
}

/// Checks that the transfers explain the balances of the final reads.
pub(super) fn check(context: Context<'_>, reads: &[(OpId, BTreeMap<String, i64>)]) -> Verdict {
    let initial = |id: OpId| {
        let asked = context.operation(id).value.read();
        asked["initial"].as_i64().filter(|_| asked["final"] == true).map(i128::from)
    };
    let mut finals =
        reads.iter().filter_map(|(id, balances)| Some((*id, initial(*id)?, balances))).peekable();
    let Some(mut changes) = finals.peek().and_then(|_| changes(context)) else { return Verdict::Valid };
    let mut is_empty = changes.values().any(|change| change.acknowledged != 0);
    for (id, initial, balances) in finals {
        for (account, balance) in balances {
            let Change { least, most, transfers, .. } = *changes.entry(account.clone()).or_default();
            is_empty &= i128::from(*balance) == initial;
            let (least, most) = (initial + least, initial + most);
            if !(least..=most).contains(&i128::from(*balance)) {
                let expected = if least == most { least.to_string() } else { format!("{least} to {most}") };
                let sentence = format!(
                    "every acknowledged transfer takes effect once, so the {transfers} transfers of account {account} \
                     leave {expected}, but {id} read {balance} at the end"
                );
                let witness = witness(context.history, &[], &[id], Vec::new());
                return Verdict::of(vec![Anomaly { kind: AnomalyKind::WrongAnswer, sentence, witness }]);
            }
        }
    }
    let what = "whether transfers were kept: every account ends at its initial balance, and only unanswered transfers \
                explain that";
    if is_empty { doubt(context, Verdict::Valid, what.to_owned()) } else { Verdict::Valid }
}

fn changes(context: Context<'_>) -> Option<BTreeMap<String, Change>> {
    let mut changes: BTreeMap<String, Change> = BTreeMap::new();
    for transfer in context.history.operations().iter().filter(|call| call.f == "transfer" && !call.is_fail())
    {
        let asked = transfer.value.read();
        let amount = i128::from(asked["amount"].as_i64()?);
        for (side, amount) in [("from", -amount), ("to", amount)] {
            let change = changes.entry(asked[side].as_u64()?.to_string()).or_default();
            change.least += if transfer.is_ok() { amount } else { amount.min(0) };
            change.most += if transfer.is_ok() { amount } else { amount.max(0) };
            change.acknowledged += if transfer.is_ok() { amount } else { 0 };
            change.transfers += 1;
        }
    }
    Some(changes)
}
