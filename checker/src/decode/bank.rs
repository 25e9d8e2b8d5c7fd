//! Decodes transfers, and reads of all accounts. Each key is a bank of its own.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Refusal, unknown, wrong};
use crate::history::codes::whole;
use crate::history::lint::{Problem, ProblemKind};
use crate::history::{History, Operation};
use crate::linearizability::Call;

/// The operations on one bank, in the order of their invocations.
#[derive(Debug, Default)]
pub(crate) struct Bank {
    /// The accounts that any read shows, with their places in [`Read::balances`].
    pub(crate) accounts: BTreeMap<String, usize>,
    pub(crate) reads: Vec<Call<Read>>,
    /// The transfers that did not fail; `None` for one without `from`, `to` and a whole `amount`.
    pub(crate) transfers: Vec<Option<Call<Transfer>>>,
    /// The transfers that were refused since the balance was too low.
    pub(crate) refused: Vec<Call<Transfer>>,
}

#[derive(Debug)]
pub(crate) struct Read {
    /// An account without a balance holds nothing.
    pub(crate) balances: Vec<i64>,
    /// The balance with which each account began. A read names it, as in `{"initial": 20, "final": true}`, if it comes after
    /// all transfers and after the nodes had time to agree.
    pub(crate) initial: Option<i64>,
}

#[derive(Debug)]
pub(crate) struct Transfer {
    /// `None` for an account that no read shows.
    pub(crate) from: Option<usize>,
    pub(crate) to: Option<usize>,
    pub(crate) amount: i64,
}

pub(crate) fn banks(history: &History) -> Result<Vec<Bank>, Vec<Problem>> {
    let mut banks: BTreeMap<Option<&str>, Bank> = BTreeMap::new();
    for operation in history.operations() {
        let bank = banks.entry(operation.key.as_deref()).or_default();
        let decoded = match operation.f.as_str() {
            "read" => bank.add_read(operation),
            "transfer" => Ok(()),
            _ => Err(unknown(operation)),
        };
        decoded.map_err(|kind| vec![Problem { line: None, kind }])?;
    }
    for transfer in history.operations().iter().filter(|call| call.f == "transfer") {
        let bank = banks.entry(transfer.key.as_deref()).or_default();
        let call = bank.transfer(&transfer.value.read()).map(|decoded| Call::new(transfer, decoded));
        if !transfer.is_fail() {
            bank.transfers.push(call);
        } else if Refusal::of(transfer) == Some(Refusal::PreconditionFailed) {
            bank.refused.extend(call);
        }
    }
    for Bank { accounts, reads, .. } in banks.values_mut() {
        reads.iter_mut().for_each(|read| read.op.balances.resize(accounts.len(), 0));
    }
    Ok(banks.into_values().collect())
}

impl Bank {
    fn add_read(&mut self, operation: &Operation) -> Result<(), ProblemKind> {
        let Some(answer) = operation.answer() else { return Ok(()) };
        let malformed =
            || wrong(operation, format!("a read answers the balance of each account, not {answer}"));
        let found: BTreeMap<String, Value> = answer.parse().map_err(|_| malformed())?;
        let mut balances = Vec::with_capacity(found.len());
        for (account, balance) in found.into_iter().filter(|(_, balance)| !balance.is_null()) {
            let next = self.accounts.len();
            let place = *self.accounts.entry(account).or_insert(next);
            balances.resize(balances.len().max(place + 1), 0);
            balances[place] = whole(&balance).ok_or_else(malformed)?;
        }
        let asked = operation.value.read();
        let initial = if asked["final"] == true { asked["initial"].as_i64() } else { None };
        self.reads.push(Call::new(operation, Read { balances, initial }));
        Ok(())
    }

    fn transfer(&self, asked: &Value) -> Option<Transfer> {
        let place = |side: &str| match asked.get(side)? {
            Value::String(name) => Some(self.accounts.get(name).copied()),
            name => Some(self.accounts.get(&name.to_string()).copied()),
        };
        Some(Transfer { from: place("from")?, to: place("to")?, amount: whole(asked.get("amount")?)? })
    }

    pub(crate) fn name(&self, place: usize) -> &str {
        self.accounts.iter().find(|(_, other)| **other == place).map_or("", |(name, _)| name)
    }
}
