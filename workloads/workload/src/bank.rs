//! `bank`: transfers between accounts, each a guarded transaction, and reads of all accounts at once.
//!
//! Every account starts with the same balance, represented by an absent key. A transfer reads two accounts, and writes
//! both if neither has changed. Transfers that would overdraw an account are not executed.

use super::{
    Completion, Definition, Invocation, Phase, Space, Workload,
    list::{self},
    operations,
};
use crate::{
    driver::{Client, DriverError, revision},
    generator::{Purpose, Shape, Source, Weights, rng},
    seeded::Seeded,
};
use checker::history::event::OpError;
use proto::{
    etcdserverpb::{
        PutRequest, RangeRequest, RequestOp, TxnRequest, request_op::Request, response_op::Response,
    },
    mvccpb::KeyValue,
};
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

/// One operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BankOp {
    /// Reads all accounts, with one range or with a transaction of one range per account.
    Read {
        /// Whether to use one range.
        whole: bool,
    },
    /// Transfers an amount.
    Transfer {
        /// Source account.
        from: usize,
        /// Destination account.
        to: usize,
        /// Amount.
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
                Ok((value, rev)) => Completion::Ok { value, rev: Some(rev) },
                Err(error) => Completion::of_read_error(&error),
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
    match kvs {
        [] => Ok((initial, 0)),
        [kv] => Ok((super::number(&kv.value)?, kv.mod_revision)),
        more => Err(DriverError::Malformed { text: format!("{} pairs for one key", more.len()) }),
    }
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
        let range = |number: &usize| {
            let key = self.space.key(&account(*number)).into();
            RequestOp { request: Some(Request::RequestRange(RangeRequest { key, ..Default::default() })) }
        };
        let request = TxnRequest { success: accounts.iter().map(range).collect(), ..TxnRequest::default() };
        let answer = client.txn(request).await?;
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
            found.extend(
                accounts
                    .iter()
                    .zip(balances)
                    .map(|(number, (balance, _))| (account(*number), json!(balance))),
            );
            return Ok((found.into(), rev));
        }
        let range = RangeRequest {
            key: self.space.prefix().to_owned().into(),
            range_end: self.space.end().into(),
            ..RangeRequest::default()
        };
        let answer = client.range(range).await?;
        for kv in &answer.kvs {
            let name = self.space.strip(&kv.key)?;
            found.insert(name, json!(super::number(&kv.value)?));
        }
        Ok((found.into(), revision(answer.header.as_ref())?))
    }

    async fn transfer(&self, (from, to): (usize, usize), amount: i64, client: &mut Client) -> Completion {
        let read = match self.balances(&[from, to], client).await {
            Ok((balances, _)) => balances,
            Err(error) => return Completion::of_read_error(&error),
        };
        let fail =
            |kind: &str, text: &str| Completion::Fail(OpError { kind: kind.into(), text: text.into() });
        let [(source, source_mod), (target, target_mod)] = read[..] else {
            return fail("malformed", "two accounts were asked for");
        };
        if source < amount {
            return fail("funds", "the account holds less");
        }
        let put = |number: usize, balance: i64| RequestOp {
            request: Some(Request::RequestPut(PutRequest {
                key: self.space.key(&account(number)).into(),
                value: balance.to_string().into(),
                ..PutRequest::default()
            })),
        };
        let request = TxnRequest {
            compare: vec![
                list::unchanged(&self.space, &account(from), source_mod),
                list::unchanged(&self.space, &account(to), target_mod),
            ],
            success: vec![put(from, source - amount), put(to, target + amount)],
            failure: Vec::new(),
        };
        match client
            .txn(request)
            .await
            .and_then(|answer| Ok((answer.succeeded, revision(answer.header.as_ref())?)))
        {
            Ok((true, rev)) => Completion::Ok { value: Value::Null, rev: Some(rev) },
            Ok((false, _)) => fail("guard", "an account changed after it was read"),
            Err(error) => Completion::of_write_error(&error),
        }
    }
}
