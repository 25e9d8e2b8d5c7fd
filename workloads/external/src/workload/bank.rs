//! `bank`: transfers between accounts, and reads of all accounts. An account that was never written has the balance that
//! the requests name, so the store needs no preparation.
//!
//! Balances prove a lost or doubled transfer only if no selection of the unanswered ones explains them. So the amounts are large and
//! random, and the load moves on to a new bank, with new accounts, before many of its transfers are unanswered.

use super::{Mix, ProtocolWorkload, Request, Sender};
use crate::protocol::error_code::{PRECONDITION_FAILED, name};
use crate::protocol::message::Body;
use checker::history::event::OpError;
use generator::{OPEN_TRANSFERS_MAX, Source};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};
use std::ops::Range;

pub(super) const BANK: ProtocolWorkload = ProtocolWorkload {
    name: "bank",
    about: "transfers keep the total, overdraw no account, and are not lost",
    judged_as: "bank",
    has_levels: false,
    weights: &[("transfer", 1), ("balances", 1)],
    settings: &["keys", "amount"],
    create: |mix| Box::new(Bank::new(mix)),
};

/// Number of the largest transfers that empty a new account. Few, so that transfers race for its last funds.
const TRANSFERS_COVERED: i64 = 4;

/// The default of the largest amount. All funds of five accounts then fit the 24 bits of a `float`.
const AMOUNT: i64 = 100_000;
/// Amounts up to this identify no transfer, so their load keeps its accounts.
const SMALL_MAX: i64 = 5;
/// One transfer in this many takes the last known balance or 1 more, which a random large amount would hardly ever do.
const EXACT_EVERY: u32 = 8;

struct Bank {
    source: Source,
    tries_exact_amounts: bool,
    /// The accounts of each bank. The load uses the last one.
    banks: Vec<Range<usize>>,
    /// The arguments of its transfers without an outcome.
    open: Vec<Value>,
    /// Its balances in the last read.
    balances: Value,
    /// The account from which the next write after healing takes, counted from its first one.
    payer: usize,
}

impl Bank {
    fn new(mix: &Mix) -> Bank {
        let mut shape = mix.shape(BANK.weights);
        shape.amount = mix.amount.map_or(AMOUNT, i64::from);
        let first = mix.first_key as usize;
        let accounts = first..first + shape.accounts();
        Bank {
            banks: vec![accounts],
            source: Source::new(shape),
            tries_exact_amounts: mix.amount.is_none(),
            open: Vec::new(),
            balances: Value::Null,
            payer: 0,
        }
    }

    fn initial(&self) -> i64 {
        TRANSFERS_COVERED * self.source.shape.amount
    }

    fn current(&self) -> usize {
        self.banks.len() - 1
    }

    fn accounts(&self) -> Range<usize> {
        self.banks[self.current()].clone()
    }

    fn open_next_bank(&mut self) {
        let first = self.accounts().end;
        self.banks.push(first..first + self.source.shape.accounts());
        self.open.clear();
    }

    fn transfer(&self, from: usize, to: usize, amount: i64) -> Request {
        let [from, to] = [from, to].map(|account| self.accounts().start + account);
        let message = json!({ "type": "transfer", "from": from, "to": to, "amount": amount, "initial": self.initial() });
        Request::new(
            "transfer",
            key(self.current()),
            json!({ "from": from, "to": to, "amount": amount }),
            message,
        )
    }

    fn read(&self, bank: usize) -> Request {
        let accounts: Vec<usize> = self.banks[bank].clone().collect();
        let message = json!({ "type": "balances", "accounts": accounts, "initial": self.initial() });
        Request { read_only: true, result: balances, ..Request::new("read", key(bank), Value::Null, message) }
    }

    /// An amount at the limit of what the account held.
    fn exact_amount(&self, from: usize, rng: &mut ChaCha8Rng) -> Option<i64> {
        if !self.tries_exact_amounts || !rng.random_ratio(1, EXACT_EVERY) {
            return None;
        }
        let balance = self.balances[(self.accounts().start + from).to_string()].as_i64()?;
        // A broken store may answer any number.
        let funds = self.initial() * self.accounts().len() as i64;
        (1..=funds).contains(&balance).then(|| balance + rng.random_range(0..=1))
    }

    fn settle(&mut self, request: &Request) {
        if let Some(at) = self.open.iter().position(|open| *open == request.value) {
            self.open.swap_remove(at);
        }
    }
}

/// The name of a bank in the history. The first has none.
fn key(bank: usize) -> Option<String> {
    (bank > 0).then(|| format!("bank-{}", bank + 1))
}

impl Sender for Bank {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let Some((from, to, amount)) = self.source.transfer(rng) else { return self.read(self.current()) };
        if self.source.shape.amount <= SMALL_MAX {
            return self.transfer(from, to, amount);
        }
        if self.open.len() >= OPEN_TRANSFERS_MAX {
            self.open_next_bank();
        }
        let transfer = self.transfer(from, to, self.exact_amount(from, rng).unwrap_or(amount));
        self.open.push(transfer.value.clone());
        transfer
    }

    /// All these transfers go the same way, so that they do not cancel each other in the final reads.
    fn last_write(&mut self) -> Request {
        self.transfer(self.payer, (self.payer + 1) % self.accounts().len(), 1)
    }

    fn any_write(&mut self) -> Request {
        self.open_next_bank();
        self.transfer(0, 1, 1)
    }

    fn on_ok(&mut self, request: &Request, result: &Value) {
        self.settle(request);
        if request.read_only && request.key == key(self.current()) {
            self.balances = result.clone();
        }
    }

    fn on_fail(&mut self, request: &Request, error: &OpError) {
        self.settle(request);
        let accounts = self.accounts();
        if error.kind == name(PRECONDITION_FAILED) && request.value["from"] == accounts.start + self.payer {
            self.payer = (self.payer + 1) % accounts.len();
        }
    }

    fn first_reads(&self) -> Vec<Request> {
        let changed = |request: &Request, answer: &Body| {
            let all = answer.get("balances")?.as_array()?.iter();
            Some(all.filter(|balance| **balance != request.body["initial"]).cloned().collect())
        };
        vec![Request { result: changed, ..self.read(0) }]
    }

    fn final_reads(&self) -> Vec<Request> {
        let value = json!({ "initial": self.initial(), "final": true });
        (0..self.banks.len()).map(|bank| Request { value: value.clone(), ..self.read(bank) }).collect()
    }
}

fn balances(request: &Request, answer: &Body) -> Option<Value> {
    let accounts = request.body["accounts"].as_array()?;
    let balances = answer.get("balances")?.as_array()?;
    let fits = accounts.len() == balances.len() && balances.iter().all(Value::is_i64);
    let by_account = accounts.iter().map(Value::to_string).zip(balances.iter().cloned());
    fits.then(|| by_account.collect::<Map<_, _>>().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use std::collections::BTreeMap;

    #[test]
    fn no_bank_has_many_unanswered_transfers_and_each_is_read_at_the_end() {
        let mut bank = Bank::new(&Mix::default());
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let mut unanswered: BTreeMap<Option<String>, usize> = BTreeMap::new();
        for number in 0..2000 {
            match bank.next(rng) {
                request if request.read_only => {}
                request if number % 10 == 0 => *unanswered.entry(request.key).or_default() += 1,
                request => bank.on_ok(&request, &Value::Null),
            }
        }
        assert!(
            unanswered.len() > 5 && unanswered.values().all(|count| *count <= OPEN_TRANSFERS_MAX),
            "seed 1"
        );
        let reads = bank.final_reads();
        assert!(unanswered.keys().all(|key| reads.iter().any(|read| read.key == *key)), "seed 1");
    }
}
