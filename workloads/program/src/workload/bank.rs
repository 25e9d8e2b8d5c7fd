//! `bank`: transfers between accounts, and reads of all accounts. An account that was never written has the balance that
//! the requests name, so the store needs no preparation.

use super::{Definition, Request, Workload, mix::Weights};
use crate::message::Body;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};

pub(super) const BANK: Definition = Definition {
    name: "bank",
    about: "transfers keep the total, and overdraw no account",
    judged_as: "bank",
    has_levels: false,
    weights: &[("transfer", 1), ("balances", 1)],
    settings: &["keys", "amount"],
    create: |mix| {
        Box::new(Bank {
            accounts: mix.keys().max(2),
            amount_max: mix.amount(),
            weights: mix.weights(BANK.weights),
            has_read: false,
        })
    },
};

/// Number of the largest transfers that empty a new account. Few, so that transfers race for its last funds.
const TRANSFERS_COVERED: i64 = 4;

struct Bank {
    accounts: usize,
    amount_max: i64,
    weights: Weights,
    /// The checker takes the total from the first read, so transfers begin after it.
    has_read: bool,
}

impl Bank {
    fn initial(&self) -> i64 {
        TRANSFERS_COVERED * self.amount_max
    }

    fn read(&self) -> Request {
        let accounts: Vec<usize> = (0..self.accounts).collect();
        let message = json!({ "type": "balances", "accounts": accounts, "initial": self.initial() });
        Request { read_only: true, result: balances, ..Request::new("read", None, Value::Null, message) }
    }
}

impl Workload for Bank {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        if self.weights.draw(rng) == "balances" || !self.has_read {
            return self.read();
        }
        let from = rng.random_range(0..self.accounts);
        let to = (from + rng.random_range(1..self.accounts)) % self.accounts;
        let (amount, initial) = (rng.random_range(1..=self.amount_max), self.initial());
        let message =
            json!({ "type": "transfer", "from": from, "to": to, "amount": amount, "initial": initial });
        Request::new("transfer", None, json!({ "from": from, "to": to, "amount": amount }), message)
    }

    fn on_ok(&mut self, _request: &Request, _result: &Value) {
        self.has_read = true;
    }

    /// Balances of an earlier run cause no anomaly.
    fn first_reads(&self) -> Vec<Request> {
        Vec::new()
    }

    fn final_reads(&self) -> Vec<Request> {
        vec![self.read()]
    }
}

fn balances(request: &Request, answer: &Body) -> Option<Value> {
    let (accounts, balances) = (request.body["accounts"].as_array()?, answer.get("balances")?.as_array()?);
    let fits = accounts.len() == balances.len() && balances.iter().all(Value::is_i64);
    let by_account = accounts.iter().map(Value::to_string).zip(balances.iter().cloned());
    fits.then(|| by_account.collect::<Map<_, _>>().into())
}
