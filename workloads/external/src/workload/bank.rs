//! `bank`: transfers between accounts, and reads of all accounts. An account that was never written has the balance that
//! the requests name, so the store needs no preparation.

use super::{ProtocolWorkload, Request, Sender};
use crate::protocol::error_code::{PRECONDITION_FAILED, name};
use crate::protocol::message::Body;
use checker::history::event::OpError;
use generator::Source;
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};

pub(super) const BANK: ProtocolWorkload = ProtocolWorkload {
    name: "bank",
    about: "transfers keep the total, overdraw no account, and are not lost",
    judged_as: "bank",
    has_levels: false,
    weights: &[("transfer", 1), ("balances", 1)],
    settings: &["keys", "amount"],
    create: |mix| {
        let source = Source::new(mix.shape(BANK.weights));
        let accounts = source.shape.accounts();
        Box::new(Bank { first: mix.first_key as usize, source, accounts, payer: 0 })
    },
};

/// Number of the largest transfers that empty a new account. Few, so that transfers race for its last funds.
const TRANSFERS_COVERED: i64 = 4;

struct Bank {
    first: usize,
    source: Source,
    accounts: usize,
    /// The account from which the next write after healing takes.
    payer: usize,
}

impl Bank {
    fn initial(&self) -> i64 {
        TRANSFERS_COVERED * self.source.shape.amount
    }

    fn transfer(&self, from: usize, to: usize, amount: i64) -> Request {
        let (from, to) = (self.first + from, self.first + to);
        let message = json!({ "type": "transfer", "from": from, "to": to, "amount": amount, "initial": self.initial() });
        Request::new("transfer", None, json!({ "from": from, "to": to, "amount": amount }), message)
    }

    fn read(&self) -> Request {
        let accounts: Vec<usize> = (self.first..self.first + self.accounts).collect();
        let message = json!({ "type": "balances", "accounts": accounts, "initial": self.initial() });
        Request { read_only: true, result: balances, ..Request::new("read", None, Value::Null, message) }
    }
}

impl Sender for Bank {
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        match self.source.transfer(rng) {
            Some((from, to, amount)) => self.transfer(from, to, amount),
            None => self.read(),
        }
    }

    /// All these transfers go the same way, so that they do not cancel each other in the final reads.
    fn last_write(&mut self) -> Request {
        self.transfer(self.payer, (self.payer + 1) % self.accounts, 1)
    }

    fn any_write(&mut self) -> Request {
        let from = self.accounts;
        self.accounts += 2;
        self.transfer(from, from + 1, 1)
    }

    fn on_fail(&mut self, request: &Request, error: &OpError) {
        if error.kind == name(PRECONDITION_FAILED) && request.value["from"] == self.first + self.payer {
            self.payer = (self.payer + 1) % self.accounts;
        }
    }

    fn first_reads(&self) -> Vec<Request> {
        let changed = |request: &Request, answer: &Body| {
            let all = answer.get("balances")?.as_array()?.iter();
            Some(all.filter(|balance| **balance != request.body["initial"]).cloned().collect())
        };
        vec![Request { result: changed, ..self.read() }]
    }

    fn final_reads(&self) -> Vec<Request> {
        vec![Request { value: json!({ "initial": self.initial(), "final": true }), ..self.read() }]
    }
}

fn balances(request: &Request, answer: &Body) -> Option<Value> {
    let accounts = request.body["accounts"].as_array()?;
    let balances = answer.get("balances")?.as_array()?;
    let fits = accounts.len() == balances.len() && balances.iter().all(Value::is_i64);
    let by_account = accounts.iter().map(Value::to_string).zip(balances.iter().cloned());
    fits.then(|| by_account.collect::<Map<_, _>>().into())
}
