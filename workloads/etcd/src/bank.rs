//! `bank`: transfers between accounts, each a guarded transaction, and reads of all accounts at once.
//!
//! Every account starts with the same balance, represented by an absent key. A transfer reads two accounts, and writes
//! both if neither has changed. Transfers that would overdraw an account are not executed.

use super::{Completion, Definition, Invocation, Phase, Space, Workload, list, operations, request};
use crate::driver::{Client, DriverError, revision};
use crate::seeded::Seeded;
use generator::{Purpose, Shape, Source, Weights, rng};
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use proto::mvccpb::KeyValue;
use rand::RngExt;
use serde_json::{Map, Value, json};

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
    operations: |setup| operations(Bank::new(setup.space), setup.seed),
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Bank {
    pub(crate) space: Space,
    pub(crate) shape: Shape,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BankOp {
    /// Reads all accounts, with one range or with a transaction of one range per account.
    Read {
        /// Whether to use one range.
        whole: bool,
    },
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
    pub fn new(space: Space) -> Bank {
        Bank { space, shape: shape() }
    }
}

impl Workload for Bank {
    type Op = BankOp;
    type Generator = Seeded<Self::Op>;

    fn generator(&self, seed: u64) -> Self::Generator {
        Seeded {
            source: Source::new(self.shape.clone()),
            rng: rng(seed, Purpose::Bank),
            next: |source, rng| match source.transfer(rng) {
                Some((from, to, amount)) => BankOp::Transfer { from, to, amount },
                None => BankOp::Read { whole: rng.random() },
            },
            final_reads: |_| vec![BankOp::Read { whole: true }, BankOp::Read { whole: false }],
        }
    }

    fn invocation(&self, op: &BankOp) -> Invocation {
        match op {
            BankOp::Read { .. } => Invocation { f: "read", key: None, value: Value::Null },
            BankOp::Transfer { from, to, amount } => {
                let value = json!({"from": account(*from), "to": account(*to), "amount": amount});
                Invocation { f: "transfer", key: None, value }
            }
        }
    }

    async fn execute(&self, op: &BankOp, client: &mut Client) -> Completion {
        match *op {
            BankOp::Read { whole } => match self.read(whole, client).await {
                Ok((value, rev)) => Completion::Ok(value, Some(rev)),
                Err(error) => error.of_read(),
            },
            BankOp::Transfer { from, to, amount } => self.transfer((from, to), amount, client).await,
        }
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

impl Bank {
    /// The balance of a new account. It does not cover two of the largest transfers.
    fn initial(&self) -> i64 {
        self.shape.amount * 5 / 3
    }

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
            balances.push(balance(&range.kvs, self.initial())?);
        }
        Ok((balances, revision(answer.header.as_ref())?))
    }

    async fn read(&self, whole: bool, client: &mut Client) -> Result<(Value, i64), DriverError> {
        let mut found: Map<String, Value> =
            (0..self.shape.accounts()).map(|number| (account(number), json!(self.initial()))).collect();
        if !whole && found.len() <= RANGES_MAX {
            let accounts: Vec<usize> = (0..self.shape.accounts()).collect();
            let (balances, rev) = self.balances(&accounts, client).await?;
            for (number, (balance, _)) in balances.into_iter().enumerate() {
                found.insert(account(number), json!(balance));
            }
            return Ok((found.into(), rev));
        }
        let answer = client.range(request::range(self.space.prefix(), self.space.end())).await?;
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
        let unchanged = |number, revision| list::unchanged(&self.space, &account(number), revision);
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
