//! `bank`: transfers between accounts, each a guarded transaction, and reads of all accounts at once.
//!
//! Every account starts with the same balance, represented by an absent key. A transfer reads two accounts, and writes
//! both if neither has changed. Transfers that would overdraw an account are not executed.
//!
//! Many unanswered transfers would explain any balances, so after some of them the load moves on to a new bank.

use super::{Completion, Definition, Invocation, Phase, Space, Workload, list, operations, request};
use crate::Generator;
use crate::driver::{Client, DriverError, revision};
use generator::{OPEN_TRANSFERS_MAX, Purpose, Shape, Source, Weights, rng};
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use proto::mvccpb::KeyValue;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// etcd's default limit for the operations of a transaction.
const RANGES_MAX: usize = 128;

pub(crate) const DEFINITION: Definition = Definition {
    name: "bank",
    about: "transfers between accounts and reads of all of them; the total is kept",
    judged_as: "bank",
    by_default: true,
    phase: Phase::Writes,
    lasts: false,
    processes_min: 1,
    online: None,
    operations: |setup| operations(Bank::new(setup.space, shape()), setup.seed),
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Bank {
    space: Space,
    shape: Shape,
    /// Number of unanswered transfers in all banks.
    unanswered: Arc<AtomicUsize>,
}

/// Draws the operations, each with the number of its bank.
pub struct Teller {
    source: Source,
    rng: ChaCha8Rng,
    unanswered: Arc<AtomicUsize>,
    bank: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BankOp {
    /// Reads all accounts, with one range or with a transaction of one range per account.
    Read {
        /// Whether to use one range.
        whole: bool,
    },
    /// A final read of a later bank. It names the initial balance, since such a bank may have had no other read.
    Closing,
    Transfer {
        from: usize,
        to: usize,
        amount: i64,
    },
}

pub(crate) fn shape() -> Shape {
    Shape { keys: 8, amount: 60, ..Shape::of_etcd(Weights::Coin(["balances", "transfer"], 0.4)) }
}

impl Bank {
    /// Creates the workload with its keys in `space`.
    pub(crate) fn new(space: Space, shape: Shape) -> Bank {
        Bank { space, shape, unanswered: Arc::default() }
    }
}

impl Generator for Teller {
    type Op = (usize, BankOp);

    fn next(&mut self) -> Self::Op {
        self.bank = self.unanswered.load(Ordering::Relaxed) / OPEN_TRANSFERS_MAX;
        let op = match self.source.transfer(&mut self.rng) {
            Some((from, to, amount)) => BankOp::Transfer { from, to, amount },
            None => BankOp::Read { whole: self.rng.random() },
        };
        (self.bank, op)
    }

    fn final_reads(&self) -> Vec<Self::Op> {
        let of_first = [true, false].map(|whole| (0, BankOp::Read { whole }));
        of_first.into_iter().chain((1..=self.bank).map(|bank| (bank, BankOp::Closing))).collect()
    }
}

impl Workload for Bank {
    type Op = (usize, BankOp);
    type Generator = Teller;

    fn generator(&self, seed: u64) -> Teller {
        let source = Source::new(self.shape.clone());
        Teller { source, rng: rng(seed, Purpose::Bank), unanswered: Arc::clone(&self.unanswered), bank: 0 }
    }

    fn invocation(&self, (bank, op): &Self::Op) -> Invocation {
        let key = (*bank > 0).then(|| format!("bank-{}", bank + 1));
        match op {
            BankOp::Read { .. } => Invocation { f: "read", key, value: Value::Null },
            BankOp::Closing => {
                Invocation { f: "read", key, value: json!({"initial": initial(&self.shape), "final": true}) }
            }
            BankOp::Transfer { from, to, amount } => {
                let value = json!({"from": account(*from), "to": account(*to), "amount": amount});
                Invocation { f: "transfer", key, value }
            }
        }
    }

    async fn execute(&self, (bank, op): &Self::Op, client: &mut Client) -> Completion {
        let later = Space::new(self.space.prefix(), &(bank + 1).to_string());
        let accounts = Accounts { space: if *bank == 0 { &self.space } else { &later }, shape: &self.shape };
        let BankOp::Transfer { from, to, amount } = *op else {
            return match accounts.read(*op != BankOp::Read { whole: false }, client).await {
                Ok((value, rev)) => Completion::Ok(value, Some(rev)),
                Err(error) => error.of_read(),
            };
        };
        let completion = accounts.transfer((from, to), amount, client).await;
        self.unanswered.fetch_add(usize::from(matches!(completion, Completion::Info(_))), Ordering::Relaxed);
        completion
    }
}

fn account(number: usize) -> String {
    format!("a{number}")
}

/// The balance, and the revision that guards a later write.
fn balance(kvs: &[KeyValue], initial: i64) -> Result<(i64, i64), DriverError> {
    let Some(kv) = request::only_pair(kvs)? else { return Ok((initial, 0)) };
    Ok((super::number(&kv.value)?, kv.mod_revision))
}

/// The balance of a new account. It does not cover two of the largest transfers.
fn initial(shape: &Shape) -> i64 {
    shape.amount * 5 / 3
}

/// The keys of one bank.
struct Accounts<'a> {
    space: &'a Space,
    shape: &'a Shape,
}

impl Accounts<'_> {
    /// Reads the balances of some accounts at a single revision.
    async fn balances(
        &self,
        accounts: &[usize],
        client: &mut Client,
    ) -> Result<(Vec<(i64, i64)>, i64), DriverError> {
        let range = |number: &usize| Request::RequestRange(request::get(&self.space.key(&account(*number))));
        let answer = client.txn(request::txn(Vec::new(), accounts.iter().map(range))).await?;
        let malformed = || DriverError::Malformed { text: "ranges were answered as something else".into() };
        if answer.responses.len() != accounts.len() {
            return Err(malformed());
        }
        let mut balances = Vec::new();
        for response in &answer.responses {
            let Some(Response::ResponseRange(range)) = &response.response else { return Err(malformed()) };
            balances.push(balance(&range.kvs, initial(self.shape))?);
        }
        Ok((balances, revision(answer.header.as_ref())?))
    }

    async fn read(&self, whole: bool, client: &mut Client) -> Result<(Value, i64), DriverError> {
        let mut found: Map<String, Value> =
            (0..self.shape.accounts()).map(|number| (account(number), json!(initial(self.shape)))).collect();
        if !whole && found.len() <= RANGES_MAX {
            let accounts: Vec<usize> = (0..self.shape.accounts()).collect();
            let (balances, rev) = self.balances(&accounts, client).await?;
            for (number, (balance, _)) in balances.into_iter().enumerate() {
                found.insert(account(number), json!(balance));
            }
            return Ok((found.into(), rev));
        }
        // The keys of later banks begin with a digit, and so come before all accounts.
        let answer = client.range(request::range(&self.space.key("a"), self.space.end())).await?;
        for kv in &answer.kvs {
            let name = self.space.strip(&kv.key)?;
            found.insert(name, json!(super::number(&kv.value)?));
        }
        Ok((found.into(), revision(answer.header.as_ref())?))
    }

    async fn transfer(&self, (from, to): (usize, usize), amount: i64, client: &mut Client) -> Completion {
        let read = match self.balances(&[from, to], client).await {
            Ok((balances, _)) => balances,
            Err(error) => return error.of_read(),
        };
        let [(source, source_mod), (target, target_mod)] = read[..] else {
            return Completion::failed("malformed", "two accounts were asked for");
        };
        if source < amount {
            return Completion::failed("funds", "the account holds less");
        }
        let unchanged = |number, revision| list::unchanged(self.space, &account(number), revision);
        let put = |number, balance| request::put(&self.space.key(&account(number)), balance);
        let compare = vec![unchanged(from, source_mod), unchanged(to, target_mod)];
        match request::put_if(client, compare, vec![put(from, source - amount), put(to, target + amount)])
            .await
        {
            Ok(Some(rev)) => Completion::Ok(Value::Null, Some(rev)),
            Ok(None) => Completion::failed("guard", "an account changed after it was read"),
            Err(error) => error.of_write(),
        }
    }
}
