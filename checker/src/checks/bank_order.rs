//! Searches one order of all transfers, refusals and reads of a bank.
//!
//! Each read may fit some selection of the open transfers, and yet two reads contradict each other: a transfer shows, vanishes and shows
//! again.

use std::time::Duration;

use super::balances::changes;
use super::context::Context;
use super::linearizable;
use super::sums::Range;
use crate::decode::bank::Bank;
use crate::linearizability::{Call, Decision, decide_part};
use crate::spec::bank::{Accounts, BankOp};
use crate::verdict::Verdict;

/// Each transfer without an answer can double the work, so the search is only tried. The banks of a history share this time.
const SEARCH_TIME: Duration = Duration::from_secs(2);

/// `starts` are the possible initial balances. Returns `None` if they are not known exactly, or the search gives up.
pub(super) fn check(
    context: Context<'_>,
    bank: &Bank,
    starts: &[Vec<Range>],
    allows_debt: bool,
    banks: usize,
) -> Option<Verdict> {
    let calls = calls(context, bank, allows_debt);
    let budget = context.budget.part(SEARCH_TIME.div_f64(banks as f64));
    let names: Vec<String> = (0..bank.accounts.len()).map(|account| bank.name(account).to_owned()).collect();
    let mut refuted = None;
    for start in starts {
        let initial =
            start.iter().map(|(least, most)| (least == most).then_some(*least)).collect::<Option<_>>()?;
        let spec = Accounts { names: names.clone(), initial, allows_debt };
        match decide_part(&spec, &calls, &budget).decision {
            Decision::Legal => return Some(Verdict::Valid),
            Decision::Undecided { .. } => return None,
            Decision::Illegal(_) => refuted = refuted.or(Some(spec)),
        }
    }
    Some(linearizable::order(context, &refuted?, calls))
}

/// In the order of their invocations.
fn calls(context: Context<'_>, bank: &Bank, allows_debt: bool) -> Vec<Call<BankOp>> {
    fn with<Op>(call: &Call<Op>, op: BankOp) -> Call<BankOp> {
        Call { id: call.id, op, invoked: call.invoked, returned: call.returned }
    }
    let reads = bank.reads.iter().map(|read| {
        with(read, BankOp::Read(read.op.balances.iter().map(|balance| i128::from(*balance)).collect()))
    });
    let transfers = bank.transfers.iter().flatten().map(|call| {
        with(
            call,
            BankOp::Transfer {
                changes: changes(&call.op).collect(),
                is_acknowledged: call.returned.is_some(),
            },
        )
    });
    let mut calls: Vec<_> = reads.chain(transfers).collect();
    if !allows_debt {
        calls.extend(bank.refused.iter().filter_map(|call| {
            let refusal = BankOp::Refusal { account: call.op.from?, amount: call.op.amount.into() };
            Some(Call { returned: Some(context.operation(call.id).ended()?.i), ..with(call, refusal) })
        }));
    }
    calls.sort_by_key(|call| call.invoked);
    calls
}
